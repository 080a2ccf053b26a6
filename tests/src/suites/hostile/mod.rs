//! `hostile`: bad input against a broker with 256 MiB of memory. Each attack must end in Kafka's
//! error or a closed connection; memory stays within bounds, a well-behaved client beside it is
//! served, and afterwards open files and threads are where they were. Part of them come again without a login, at a
//! listener with TLS and SASL. Others are for the port that serves records over HTTP.

mod attacks;
mod bombs;
mod bystander;
mod crowds;
mod http;
mod latency;
mod resources;
mod secured;

use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use rand::rngs::SmallRng;
use rustix::process::{Resource, Rlimit};
use rustls::ClientConfig;
use strandline_harness::batch::{batch, content_hash};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::wire::Wire;

use crate::suite::{Class, Run, Suite, When};
use bystander::Bystander;
use latency::{Latencies, Rounds};
use resources::Resources;
use secured::Secured;

pub(crate) const SUITE: Suite = Suite {
    name: "hostile",
    about: "random bytes, bombs, idle crowds and slow readers against 256 MiB of memory",
    when: When::Changed,
    class: Class::Timed,
    budget_seconds: 120,
    needs: &[],
    inputs: &[],
    run: |run| attack(run, Rounds::Once),
};

/// The setting `memory` of the broker.
const MEMORY_BYTES: u64 = 256 << 20;

/// Requests of the other client before anything is measured.
const WARMING: usize = 200;

/// The setting `max.unauthenticated.connections` of the broker.
const UNAUTHENTICATED_MAX: usize = 500;

/// The topic that attacks go to.
const TOPIC: &str = "hostile";

/// What an attack may use.
struct Target {
    /// The listener that is attacked, and its TLS.
    address: String,
    tls: Option<Arc<ClientConfig>>,
    /// The listener that serves everybody.
    bootstrap: String,
    full: bool,
    rounds: Rounds,
    rng: SmallRng,
    /// Connections that stay as they are when the attack has ended.
    held: Vec<Wire>,
}

impl Target {
    /// An attacker.
    fn connect(&self) -> Result<Wire> {
        let wire = Wire::connect(&self.address)?;
        std::thread::yield_now();
        let wire = wire.giving_way();
        match &self.tls {
            Some(config) => wire.encrypted(config),
            None => Ok(wire),
        }
    }

    /// A client that is served.
    fn client(&self) -> Result<Wire> {
        Ok(Wire::connect(&self.bootstrap)?.giving_way())
    }

    fn amount<T>(&self, ci: T, full: T) -> T {
        if self.full { full } else { ci }
    }
}

type Attack = fn(&mut Target) -> Result<()>;

const ATTACKS: [(&str, Attack); 18] = [
    ("random bytes", attacks::random_bytes),
    ("lengths of 2 GB and below zero", attacks::absurd_lengths),
    ("truncated frames", attacks::truncated_frames),
    ("announced and never sent", attacks::announced_bytes),
    ("unknown API keys and versions", attacks::unknown_requests),
    ("random bodies for every key", attacks::random_bodies),
    ("array bombs", attacks::array_bombs),
    ("tagged-field bombs", attacks::tagged_field_bombs),
    ("the same again and again", attacks::repetitions),
    ("wrong CRC, magic, lengths, counts", bombs::damaged_batches),
    ("gzip bomb", bombs::gzip),
    ("snappy bomb", bombs::snappy),
    ("lz4 bomb", bombs::lz4),
    ("zstd bomb", bombs::zstd),
    ("idle connections", crowds::idle),
    ("requests never read", crowds::pipelining),
    ("slow reader", crowds::slow_reader),
    ("connections that come and go", crowds::churn),
];

/// Those that need no answer, and so no login.
const WITHOUT_LOGIN: [(&str, Attack); 9] = [
    ("no TLS", attacks::no_tls),
    ("random bytes", attacks::random_bytes),
    ("lengths of 2 GB and below zero", attacks::absurd_lengths),
    ("announced and never sent", attacks::announced_bytes),
    ("unknown API keys and versions", attacks::unknown_requests),
    ("random bodies for every key", attacks::random_bodies),
    ("array bombs", attacks::array_bombs),
    ("tagged-field bombs", attacks::tagged_field_bombs),
    ("connections that never log in", crowds::strangers),
];

/// For the suite `bench`: the same attacks, which may at most double another client's latency.
pub(super) fn compare_latencies(run: &mut Run) -> Result<()> {
    attack(run, Rounds::Compared)
}

fn attack(run: &mut Run, rounds: Rounds) -> Result<()> {
    raise_open_files()?;
    bombs::prepare();
    let secured = Secured::new(&run.dir().join("certificates"))?;
    let options = BrokerOptions::new(run.dir().join("data"))
        .set("memory", MEMORY_BYTES.to_string())
        .set("max.unauthenticated.connections", UNAUTHENTICATED_MAX)
        .allow_warnings();
    let mut broker = secured.listeners(options).start()?;
    let bootstrap = secured.bootstrap.clone();
    let mut wire = Wire::connect(&bootstrap)?;
    // What is written here is years old, and must be there for as long as the suite runs.
    wire.create_topic(TOPIC, 4, &[("retention.ms", "-1")])?;
    for (name, configs) in bombs::TOPICS {
        wire.create_topic(name, 1, configs)?;
    }
    wire.create_topic(bystander::TOPIC, 1, &[("retention.ms", "-1")])?;
    // Warm, so that the first attack is not compared with the first requests of all.
    Bystander::start(&bootstrap, WARMING)?.served()?;
    secured.create_user()?;
    let slow_body = http::SlowBody::begin(&broker.http()?)?;
    let before = Resources::of(&mut broker)?;
    let target = |run: &Run, at: usize, tls: Option<&Arc<ClientConfig>>| Target {
        address: if tls.is_some() { secured.address.clone() } else { bootstrap.clone() },
        tls: tls.cloned(),
        bootstrap: bootstrap.clone(),
        full: run.is_full(),
        rounds,
        rng: run.rng(at as u64),
        held: Vec::new(),
    };
    for (at, (name, attack)) in ATTACKS.into_iter().enumerate() {
        let mut target = target(run, at, None);
        withstands(run, &mut broker, &before, name, attack, &mut target)?;
    }
    for (at, (name, attack)) in (ATTACKS.len()..).zip(WITHOUT_LOGIN) {
        let mut target = target(run, at, Some(&secured.tls));
        let name = format!("no login: {name}");
        withstands(run, &mut broker, &before, &name, attack, &mut target)?;
    }
    for (at, (name, attack)) in (ATTACKS.len() + WITHOUT_LOGIN.len()..).zip(http::ATTACKS) {
        let mut target = Target { address: broker.http()?, ..target(run, at, None) };
        withstands(run, &mut broker, &before, &format!("HTTP: {name}"), attack, &mut target)?;
    }
    run.check("HTTP: a slow body is refused", slow_body.is_refused());
    // Not over the first connection: that may have been idle for longer than the broker allows.
    let served = Wire::connect(&bootstrap).and_then(|mut wire| still_serves(&mut wire));
    run.check("it still serves", served);
    run.check("users still log in", secured.log_in());
    run.check("diagnostics", broker.check_diagnostics());
    run.check("clean stop", broker.stop());
    Ok(())
}

/// Attacks the broker, and checks what that costs it and another client.
fn withstands(
    run: &mut Run,
    broker: &mut Broker,
    before: &Resources,
    name: &str,
    attack: Attack,
    target: &mut Target,
) -> Result<()> {
    let code_bytes = resources::reset_peak(broker)?;
    let mut settle = || before.wait_until_back(broker);
    let latencies = Latencies::measure(run, name, attack, target, &mut settle)?;
    let peak = resources::peak(broker, code_bytes)?;
    let (check, mib) = (resources::check_peak(peak), peak >> 20);
    run.check(format_args!("{name}: memory"), check);
    run.note(format_args!("{name:<44} peak {mib:>4} MiB, {latencies}"));
    run.check(format_args!("{name}: latency"), latencies.check(target.rounds));
    run.check(
        format_args!("{name}: files, threads and tasks are given back"),
        before.wait_until_back(broker),
    );
    Ok(())
}

/// A record goes in and comes out again.
fn still_serves(wire: &mut Wire) -> Result<()> {
    let sent = batch(1, 512, 1);
    let (error, offset) = wire.produce(TOPIC, 0, &sent)?;
    ensure!(error == 0, "produce: error {error}");
    let fetched = wire.fetch(TOPIC, 0, offset, 1 << 20)?;
    ensure!(fetched.error == 0, "fetch: error {}", fetched.error);
    ensure!(content_hash(&fetched.records) == content_hash(&sent), "another record came back");
    Ok(())
}

/// Enough open files for thousands of connections, here and in the broker that inherits it.
fn raise_open_files() -> Result<()> {
    let wanted = Rlimit { current: Some(20_000), maximum: Some(20_000) };
    let now = rustix::process::getrlimit(Resource::Nofile);
    if now.current.is_some_and(|current| current < 20_000) {
        let maximum = now.maximum.map(|maximum| maximum.max(20_000));
        rustix::process::setrlimit(Resource::Nofile, Rlimit { maximum, ..wanted })
            .context("20,000 open files are needed")?;
    }
    Ok(())
}
