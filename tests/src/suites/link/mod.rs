//! `link`: topics that move from Apache Kafka, and between two clusters of this broker, while they are written.
//!
//! Producers, transactions and groups work on the source; brokers on both sides are killed. Then the topics are cut over, or
//! promoted because the source is dead, and failed back. Every record must be where it was, and groups and producers go on here.
//! The full form has three brokers of Kafka, retention that overtakes the link, 1,000 topics, and Kafka 2.8 as a second source.

mod bad_days;
pub(super) mod commands;
mod exactness;
mod failback;
pub(super) mod groups;
pub(super) mod logs;
mod migration;
mod oldest_source;
mod scale;

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};
use strandline_harness::apache_kafka::ApacheKafka;
use strandline_harness::clients::Client;
use strandline_harness::cluster::Cluster;
use strandline_harness::old_kafka::OldKafka;

use self::migration::Source;
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "link",
    about: "topics that move from Apache Kafka while they are written: same offsets, groups go on; failback",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 380,
    needs: &[Need::Java, Need::Kcat, Need::Python, Need::Go, Need::Kafka],
    inputs: &["docs/operations/migrate.md"],
    run,
};

/// The names of checks, and their outcomes.
type Checks = Vec<(String, Result<()>)>;

const PARTITIONS: i32 = 4;

/// Records carry times of 2023: they must not fall to retention.
pub(super) const CONFIGS: [(&str, &str); 1] = [("retention.ms", "-1")];

pub(super) const TIMEOUT: Duration = Duration::from_secs(120);

/// Kafka compacts and deletes at once.
const KAFKA: [(&str, &str); 7] = [
    // A Kafka that is killed would otherwise forget where its logs start.
    ("log.flush.start.offset.checkpoint.interval.ms", "200"),
    ("offsets.topic.num.partitions", "3"),
    ("transaction.state.log.num.partitions", "3"),
    ("log.cleaner.backoff.ms", "500"),
    ("log.initial.task.delay.ms", "0"),
    ("log.retention.check.interval.ms", "500"),
    ("auto.create.topics.enable", "false"),
];

const REPLICATED: [(&str, &str); 2] =
    [("default.replication.factor", "3"), ("min.insync.replicas", "2")];

/// Access rules can be listed, and keep nobody out.
const WITH_RULES: [(&str, &str); 2] =
    [("authorizer.class.name", "acl"), ("super.users", "User:ANONYMOUS")];

fn run(run: &mut Run) -> Result<()> {
    for client in [Client::FranzGo, Client::Confluent, Client::Java] {
        client.install()?;
    }
    if run.is_full() {
        let moved = scale::check(run);
        run.check("1,000 topics and 500 groups move under load", moved);
        let reported = scale::oversize(run);
        run.check("a batch that is too large ends an import", reported);
    }
    // The checks without Apache Kafka mostly wait for the link's timers, so they run beside it.
    let (dir, is_full) = (run.dir().to_owned(), run.is_full());
    std::thread::scope(|scope| {
        let beside = scope.spawn(|| from_strandline(&dir, is_full));
        let moved = from_kafka(run);
        for (name, outcome) in beside.join().ok().context("a check has panicked")?? {
            run.check(name, outcome);
        }
        moved
    })
}

fn from_strandline(dir: &Path, is_full: bool) -> Result<Checks> {
    let mut checks = exactness::check(dir)?;
    let mut cluster = Cluster::start(&dir.join("standby"), &WITH_RULES)?;
    checks.extend(bad_days::check(dir, is_full, &mut cluster)?);
    let failed_back = failback::there_and_back(dir, is_full, &cluster);
    checks.push(("failback saves what never arrived".to_owned(), failed_back));
    checks.push(("clean stop after the failback".to_owned(), cluster.stop()));
    Ok(checks)
}

fn from_kafka(run: &mut Run) -> Result<()> {
    let mut cluster = Cluster::start(&run.dir().join("three"), &[])?;
    if run.is_full() {
        let settings = [&KAFKA[..], &REPLICATED].concat();
        let mut three = ApacheKafka::start_cluster(&run.dir().join("kafkas"), "512m", &settings)?;
        migration::check(
            run,
            "three brokers of Apache Kafka",
            Source::of(&mut three),
            &mut cluster,
        );
    }
    let mut kafka = [ApacheKafka::start(&run.dir().join("kafka"), "512m", &KAFKA)?];
    if !run.is_full() {
        migration::check(run, "Apache Kafka", Source::of(&mut kafka), &mut cluster);
    }
    let noticed = bad_days::lose_records(run, &mut kafka[0], &cluster);
    run.check("a source that has lost records is noticed", noticed);
    run.check("a missed tombstone is noticed", bad_days::lose_tombstone(&kafka[0], &cluster));
    run.check("a missed marker blocks the copy", bad_days::lose_marker(&kafka[0], &cluster));
    drop(kafka);
    run.check("clean stop", cluster.stop());
    if run.is_full() {
        let old = OldKafka::start(&run.dir().join("old-kafka"), &KAFKA)?;
        let mut cluster = Cluster::start(&run.dir().join("three-more"), &[])?;
        let source = Source { bootstrap: old.bootstrap(), victims: &mut [] };
        migration::check(run, "Kafka 2.8", source, &mut cluster);
        run.check("clean stop after Kafka 2.8", cluster.stop());
        drop(old);
        let moved = oldest_source::check(run);
        run.check("topics, transactions and groups move from Kafka 2.1", moved);
    }
    Ok(())
}
