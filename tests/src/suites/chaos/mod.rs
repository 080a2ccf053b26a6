//! `chaos`: three brokers with replicated partitions on small disks and a MinIO. They are killed, frozen, cut off from
//! each other, taken for dead, run out of space and lose their store, two faults at a time now and then, and several lose
//! power at once, while Java and librdkafka write and read: nothing that was acknowledged is lost, doubled or out of order.
//! The topic is replicated directly and through a bucket in turns. `STRANDLINE_TEST_PARTS` selects `deliveries`,
//! `names` or `faults`.

mod deliveries;
mod fault;
mod late_names;
mod packed;
pub(super) mod stage;

use anyhow::Result;
use rand::RngExt;
use rand::rngs::SmallRng;
use strandline_harness::apache_kafka::ApacheKafka;
use strandline_harness::clients::Client;
use strandline_harness::cluster::NODES;
use strandline_harness::tools;

use self::fault::Fault;
use self::packed::PackedWitness;
use self::stage::Stage;
use crate::shared::witnesses::{Witnesses, pause};
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "chaos",
    about: "replicated partitions on three brokers: kills, power cuts, full disks, a store that is away",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 480,
    needs: &[
        Need::Root,
        Need::Ext4,
        Need::Nftables,
        Need::Java,
        Need::Python,
        Need::Go,
        Need::Minio,
    ],
    inputs: &[],
    run,
};

/// Milliseconds without a fault, so that clients are served in between.
const CALM: std::ops::Range<u64> = 200..4_000;

/// With this number, both kinds of power cut meet both paths in the short form.
const EPISODES_PER_PATH: usize = 3;

/// Local data goes soon after its upload, so that readers need the store.
pub(super) const CONFIGS: [(&str, &str); 2] =
    [("retention.ms", "-1"), ("local.retention.ms", "2000")];

fn run(run: &mut Run) -> Result<()> {
    for client in [Client::Java, Client::Confluent] {
        client.install()?;
    }
    let selected = std::env::var("STRANDLINE_TEST_PARTS").unwrap_or_default();
    let selects = |part: &str| part.contains(&selected);
    if selects("deliveries") {
        let deliveries = deliveries::run(run);
        run.check("new producers during changes of the leader", deliveries);
    }
    if selects("names") {
        let restarts = late_names::run(run);
        run.check("restarts in an idle cluster with names that lag", restarts);
    }
    if selects("faults") { faults(run) } else { Ok(()) }
}

fn faults(run: &mut Run) -> Result<()> {
    let mut stage = Stage::start(run.dir())?;
    // A cluster with a broker of the former release does not pack.
    let packs = tools::mixed_program()?.is_none();
    let packed = packs.then(|| PackedWitness::start(&stage.cluster, &CONFIGS)).transpose()?;
    let witnesses = Witnesses::start(stage.cluster.bootstrap(), "chaos", &CONFIGS)?;
    let mut random = run.rng(1);
    let episodes = run.amount(20, 60);
    let faults = (0..episodes).try_for_each(|number| {
        if number % EPISODES_PER_PATH == 0 {
            let path = ["direct", "store"][number / EPISODES_PER_PATH % 2];
            run.note(format_args!("replication.path={path}"));
            stage.replicate("chaos", path)?;
        }
        pause(random.random_range(CALM));
        if number % 20 == 10 {
            run.note("a broker loses its journal");
            return stage.replace_journal();
        }
        // Of two brokers and of all, in turns.
        let faults = match number % 5 {
            4 => vec![Fault::power_cut(&mut random, 2 + number / 5 % 2)],
            _ => random_faults(&mut random),
        };
        episode(run, &mut stage, faults, &mut random)
    });
    run.check(format_args!("{episodes} faults"), faults);
    run.check("all replicas get in sync again", stage.cluster.wait_for_sync());
    witnesses.judge(run)?;
    if let Some(packed) = packed
        && let Some(count) = run.attempt("packed batches are intact", packed.judge(&stage.cluster))
    {
        run.note(format_args!("{count} packed batches were acknowledged"));
    }
    run.check("clean stop", stage.cluster.stop());
    if run.is_full() {
        apache_kafka(run, &mut random)?;
    }
    Ok(())
}

/// One fault, or two at the same time.
fn random_faults(random: &mut SmallRng) -> Vec<Fault> {
    let mut faults = vec![Fault::random(random)];
    if random.random_bool(0.3) {
        let other = Fault::random(random);
        if other.goes_with(faults[0]) {
            faults.push(other);
        }
    }
    // A disk is filled through a broker that answers.
    faults.sort_by_key(|fault| !matches!(fault, Fault::FullDisk(_)));
    faults
}

fn episode(run: &Run, stage: &mut Stage, faults: Vec<Fault>, random: &mut SmallRng) -> Result<()> {
    // Shorter and longer than it takes to notice.
    let millis = random.random_range(50..6_000);
    let names: Vec<String> = faults.iter().map(ToString::to_string).collect();
    run.note(format_args!("{} for {millis} ms", names.join(", ")));
    faults.iter().try_for_each(|fault| fault.begin(stage))?;
    pause(millis);
    // First: a broker that cannot hear the metadata's leader does not get ready.
    stage.network.heal()?;
    faults.iter().rev().try_for_each(|fault| fault.end(stage))
}

/// The same witnesses find nothing wrong with Apache Kafka when its brokers are killed.
fn apache_kafka(run: &mut Run, random: &mut SmallRng) -> Result<()> {
    let settings = [("default.replication.factor", "3"), ("min.insync.replicas", "2")];
    let mut brokers = ApacheKafka::start_cluster(&run.dir().join("kafka"), "512m", &settings)?;
    let addresses: Vec<String> = brokers.iter().map(ApacheKafka::bootstrap).collect();
    let witnesses = Witnesses::start(&addresses.join(","), "chaos", &[("retention.ms", "-1")])?;
    for _ in 0..4 {
        pause(random.random_range(CALM));
        let victim = random.random_range(0..NODES.len());
        run.note(format_args!("Apache Kafka's broker {} is killed", victim + 1));
        brokers[victim].kill()?;
        brokers[victim].start_again()?;
        witnesses.wait_for_progress()?;
    }
    witnesses.judge(run)?;
    brokers.iter_mut().try_for_each(ApacheKafka::kill)
}
