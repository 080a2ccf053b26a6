//! `differential`: the same requests to Apache Kafka and to the broker, all answers compared.
//!
//! Nothing here knows an API: requests are made, written, read and compared by the facts that the codec is
//! generated from, so that a new API is covered as soon as it is advertised.
//!
//! | module | |
//! |---|---|
//! | [`schema`], [`tree`], [`batches`] | any message as a tree of values |
//! | [`written`], `sequences/` | sequences for every state and error |
//! | [`generator`], `values.txt` | random requests, alone and in the written sequences |
//! | [`names`] | ids that differ between the brokers |
//! | [`player`], [`connection`], [`compare`] | sends a sequence to both and compares |
//! | [`rights`] | who may do what, by the users and rules of the suite `security` |
//! | [`known`], `known.txt` | intended differences, with their reasons |
//! | [`detour`] | the same fetches from the bucket or a follower |
//! | [`shrink`] | the shortest sequence that shows a difference |
//!
//! A new API gets random requests at once. To cover its states and errors: sequences in `sequences/`, and rows in
//! `values.txt` for its fields.
//!
//! The short form plays the file about transactions and a few others, which the seed chooses.
//! `STRANDLINE_TEST_SEQUENCES=NAME` plays the files with such a name instead; if it is empty, all
//! are played, and random requests for half a minute. With `STRANDLINE_TEST_KAFKA=HOST:PORT` a
//! running Kafka broker is used.

mod batches;
mod compare;
mod connection;
mod detour;
mod generator;
mod known;
mod names;
mod player;
pub(super) mod rights;
mod schema;
mod shrink;
mod step;
mod tree;
mod written;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom, SliceRandom};
use strandline_harness::apache_kafka::ApacheKafka;
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::reads::Reads;
use strandline_protocol::clock::{Clock as _, SystemClock};

use self::compare::Difference;
use self::detour::{Detour, LEADER};
use self::generator::{Generator, fields_without_values};
use self::known::Known;
use self::names::SCOPES;
use self::player::Player;
use self::schema::Schema;
use self::step::Step;
use self::written::{Sequence, Served};
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "differential",
    about: "the same requests to Apache Kafka and the broker, all answers compared",
    when: When::Always,
    class: Class::Timed,
    budget_seconds: 120,
    needs: &[Need::Kafka],
    inputs: &[],
    run,
};

pub(crate) const BUCKET_SUITE: Suite = Suite {
    name: "differential-bucket",
    about: "the fetches of the suite differential, from the bucket",
    when: When::Full,
    run: |run| fetch_elsewhere(run, Reads::Bucket),
    ..SUITE
};

pub(crate) const FOLLOWERS_SUITE: Suite = Suite {
    name: "differential-followers",
    about: "the fetches of the suite differential, from a follower",
    when: When::Full,
    run: |run| fetch_elsewhere(run, Reads::Followers),
    ..SUITE
};

/// Followers answer only the newer versions, and open transactions hold back uploads.
const LEAST_SHARE: f64 = 0.2;

/// A running Kafka broker to use.
const KAFKA: &str = "STRANDLINE_TEST_KAFKA";

/// Part of the name of a file in `sequences/`: others are left out.
const SEQUENCES: &str = "STRANDLINE_TEST_SEQUENCES";

/// Settings of the Kafka broker beside the usual ones: fewer files, and assignments that do not wait for others.
const KAFKA_SETTINGS: &[(&str, &str)] = &[
    ("log.local.retention.bytes", "-2"),
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
    ("group.consumer.assignment.interval.ms", "0"),
    ("group.consumer.assignor.offload.enable", "false"),
    ("group.share.assignment.interval.ms", "0"),
    ("group.share.assignor.offload.enable", "false"),
    ("group.streams.assignment.interval.ms", "0"),
    ("group.streams.assignor.offload.enable", "false"),
    ("group.streams.initial.rebalance.delay.ms", "0"),
    (
        "group.streams.topology.description.plugin.class",
        "org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin",
    ),
];

/// Files that the short form plays beside the one about transactions.
const ROTATING_FILES: usize = 3;

/// Random requests of one sequence.
const STEPS: usize = 25;

/// Failed sequences after which a run ends.
const FAILURES_MAX: usize = 60;

/// Random requests for a version of an API that had no answer yet.
const TRIES_MAX: usize = 10;

/// Differences shown of one request.
const DIFFERENCES_SHOWN: usize = 40;

fn run(run: &mut Run) -> Result<()> {
    let running = std::env::var(KAFKA).ok();
    let kafka = match running {
        Some(_) => None,
        None => Some(ApacheKafka::start(&run.dir().join("kafka"), "1g", KAFKA_SETTINGS)?),
    };
    let address =
        running.or_else(|| kafka.as_ref().map(ApacheKafka::bootstrap)).context("no Kafka")?;
    // As a server without a tier: `dev` chooses other defaults.
    let broker = BrokerOptions::new(run.dir().join("strandline"))
        .set("tier.default.enable", false)
        .set("group.streams.initial.rebalance.delay.ms", 0)
        .set("log.local.retention.bytes", -2);
    let mut broker = broker.allow_warnings().start()?;
    let schema = Schema::load()?;
    let mut player = player(&schema, &address, broker.bootstrap())?;
    let served = player.served()?;
    let sequences = written::load(&schema, &served)?;
    let only = std::env::var(SEQUENCES).ok().or_else(|| run.is_full().then(String::new));
    let files = files_to_play(run, &sequences, only.as_deref());
    for sequence in sequences.iter().filter(|sequence| files.contains(&&*sequence.file)) {
        let is_equal = play(run, &mut player, sequence)?;
        run.add_passed(is_equal.into());
    }
    if only.is_some_and(|only| only.is_empty()) {
        for row in player.known().unused().collect::<Vec<_>>() {
            run.fail(format!("no sequence shows the listed difference {row}"));
        }
        random(run, &schema, &mut player, (&sequences, &served))?;
        run.check("coverage", covers(&schema, &player, &served));
    }
    summary(run, &player);
    run.check("diagnostics", broker.check_diagnostics());
    run.check("clean stop", Broker::stop(&mut broker));
    Ok(())
}

fn player<'a>(schema: &'a Schema, kafka: &str, strandline: &str) -> Result<Player<'a>> {
    let started = SystemClock::default().unix_millis();
    let (scope, now) = (format!("{SCOPES}{started:x}"), started - 3_600_000);
    let mut player = Player::new(schema, Known::load()?, (kafka, strandline), (scope, now));
    player.warm_up()?;
    Ok(player)
}

/// Plays every written sequence that has a fetch.
fn fetch_elsewhere(run: &mut Run, reads: Reads) -> Result<()> {
    let kafka = ApacheKafka::start(&run.dir().join("kafka"), "1g", KAFKA_SETTINGS)?;
    let mut cluster =
        reads.start(&run.dir().join("strandline"), &[("min.insync.replicas", "1")])?;
    let schema = Schema::load()?;
    let mut player = player(&schema, &kafka.bootstrap(), &cluster.address(LEADER)?)?;
    let sequences = written::load(&schema, &player.served()?)?;
    player.take_detour(Detour::new(reads, &cluster)?);
    for sequence in &sequences {
        if sequence.round(0).iter().any(|step| step.api == "Fetch") {
            let is_equal = play(run, &mut player, sequence)?;
            run.add_passed(is_equal.into());
        }
    }
    let share = player.detour().context("no detour")?.share()?;
    run.note(format_args!("{reads:?} supplied {:.0}% of the fetched bytes", share * 100.0));
    let is_enough = (share >= LEAST_SHARE).then_some(());
    run.check("the source of the reads", is_enough.context("too few bytes came from there"));
    run.check("clean stop", cluster.stop());
    Ok(())
}

/// The files whose name contains `only`, or else those of the short form.
fn files_to_play<'a>(run: &Run, sequences: &'a [Sequence], only: Option<&str>) -> Vec<&'a str> {
    let all: BTreeSet<&str> = sequences.iter().map(|sequence| &*sequence.file).collect();
    let (mut files, others): (Vec<&str>, Vec<&str>) =
        all.iter().partition(|file| file.contains(only.unwrap_or("transactions")));
    if only.is_none() {
        files.extend(others.sample(&mut run.rng(3), ROTATING_FILES));
    }
    run.note(format_args!("playing {} of {} files: {}", files.len(), all.len(), files.join(", ")));
    files
}

/// Plays all rounds of a sequence, and goes on after each difference.
fn play(run: &mut Run, player: &mut Player<'_>, sequence: &Sequence) -> Result<bool> {
    let mut is_equal = true;
    for round in 0..sequence.rounds() {
        let steps = sequence.round(round);
        // A difference with changing values, such as a text with names in it, is found again and again.
        for _ in 0..steps.len() {
            let Some((index, differences)) = player.play(&steps)? else {
                break;
            };
            run.fail(format!("{}: {}", sequence.title, report(&steps[..=index], &differences)));
            player.known().reported(differences);
            is_equal = false;
        }
    }
    Ok(is_equal)
}

/// Whether every version of every API was played.
fn covers(schema: &Schema, player: &Player<'_>, served: &Served) -> Result<()> {
    let mut missing = Vec::new();
    for (key, versions) in served {
        let api = schema::api(schema.request(*key)?);
        let is_missing = |version: &i16| !player.reached.contains_key(&(api.to_owned(), *version));
        missing
            .extend(versions.clone().filter(is_missing).map(|version| format!("{api} {version}")));
    }
    missing.sort();
    ensure!(missing.is_empty(), "nothing was sent for {}", missing.join(", "));
    Ok(())
}

/// Random sequences until the time is over.
fn random(
    run: &mut Run,
    schema: &Schema,
    player: &mut Player<'_>,
    (sequences, served): (&[Sequence], &Served),
) -> Result<()> {
    let keys: Vec<i16> = served.keys().copied().collect();
    let missing = fields_without_values(schema, &keys)?;
    let are_all_known = missing.is_empty().then_some(());
    run.check("values", are_all_known.with_context(|| format!("none for {}", missing.join(", "))));
    let versions = |(key, versions): (&i16, &RangeInclusive<i16>)| {
        let key = *key;
        (versions.start() - 1..=versions.end() + 1).map(move |version| (key, version))
    };
    let mut requests: Vec<(i16, i16)> = served.iter().flat_map(versions).collect();
    requests.sort_unstable();
    let deadline = Instant::now() + Duration::from_secs(run.amount(30, 1200));
    let mut rng = run.rng(1);
    let mut generator = Generator::new(schema, run.rng(2))?;
    player.is_random = true;
    let (mut queue, mut failures): (Vec<(i16, i16)>, usize) = (Vec::new(), 0);
    while Instant::now() < deadline && failures < FAILURES_MAX {
        let sequence = if rng.random_bool(0.5) { &sequences[0] } else { any(sequences, &mut rng)? };
        let mut steps = sequence.round(rng.random_range(0..sequence.rounds()));
        if rng.random_bool(0.5) {
            steps = generator.vary(&steps, &requests)?;
        } else {
            for _ in 0..STEPS {
                if queue.is_empty() {
                    queue.clone_from(&requests);
                    queue.shuffle(&mut rng);
                }
                let (key, version) = queue.pop().context("there are requests")?;
                steps.push(generator.step(key, version)?);
            }
        }
        let Some((index, differences)) = player.play(&steps)? else {
            run.add_passed(1);
            continue;
        };
        let limit = Duration::from_secs(run.amount(5, 20));
        let shortest = shrink::shrink(player, &steps[..=index], &differences[0], limit)?;
        let again = if shortest.is_some() { "" } else { "    (it did not show a second time)" };
        let steps = shortest.unwrap_or_else(|| steps[..=index].to_vec());
        run.fail(format!("{}{again}", report(&steps, &differences)));
        player.known().reported(differences);
        failures += 1;
    }
    for (key, versions) in served {
        let api = schema::api(schema.request(*key)?).to_owned();
        for version in versions.clone() {
            let mut tries = 0;
            while !player.reached.contains_key(&(api.clone(), version)) && tries < TRIES_MAX {
                tries += 1;
                let step = generator.step(*key, version)?;
                if let Some((_, differences)) = player.play(std::slice::from_ref(&step))? {
                    run.fail(report(&[step], &differences));
                    player.known().reported(differences);
                }
            }
        }
    }
    Ok(())
}

fn any<'a>(sequences: &'a [Sequence], rng: &mut SmallRng) -> Result<&'a Sequence> {
    sequences.choose(rng).context("there are sequences")
}

/// What differs, and the requests that show it.
fn report(steps: &[Step], differences: &[Difference]) -> anyhow::Error {
    let mut text = String::new();
    for difference in differences.iter().take(DIFFERENCES_SHOWN) {
        text.push_str(&format!("{difference}\n"));
    }
    for step in steps {
        text.push_str(&format!("    {step}\n"));
    }
    anyhow::anyhow!(text)
}

fn summary(run: &Run, player: &Player<'_>) {
    let errors: usize = player.reached.values().map(BTreeSet::len).sum();
    run.note(format_args!(
        "{} requests; {} versions of APIs; {errors} errors by API and version",
        player.count,
        player.reached.len()
    ));
    let mut by_api: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for ((api, _), errors) in &player.reached {
        by_api.entry(api).or_default().extend(errors);
    }
    for (api, errors) in by_api.iter().filter(|_| run.is_full()) {
        let errors = errors.iter().copied().collect::<Vec<_>>().join(", ");
        run.note(format_args!("{api}: {errors}"));
    }
}
