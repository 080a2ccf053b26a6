//! `restore`: three brokers under load are destroyed at a random moment, and come back as one from the bucket alone.
//!
//! A writer appends to a topic, and a group copies it in transactions. Half of the restores go back to the last restore point
//! that was asked for, the others take the newest state. After the restore every partition is a prefix of its
//! history with everything that was acknowledged before the last restore point; the copy has exactly what the offsets of
//! the group say; and the group goes on where it was. Clones and deleted topics go through each restore as well, and a read-only
//! replica follows the cluster before and after it.

mod bad_days;
mod moving;
mod replica;
mod stored_topics;

use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::clients::{Client, From, Span, Topic};
use strandline_harness::cluster::Cluster;
use strandline_harness::command::Cmd;
use strandline_harness::http::metric_sum;
use strandline_harness::minio::Minio;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;

use self::replica::Replica;
use self::stored_topics::StoredTopics;
use super::eos::{Contents, by_partition, compare};
use crate::shared::common::with_arguments as strandline;
use crate::shared::witnesses::pause;
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "restore",
    about: "three brokers are destroyed at random moments and come back from the bucket alone",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 240,
    needs: &[Need::Java, Need::Go, Need::Minio],
    inputs: &[],
    run,
};

const PARTITIONS: i32 = 6;

const LATEST: i64 = -1;

/// Segments go to the store all the time, so that a restore finds records in them and in tail objects.
const CONFIGS: [(&str, &str); 2] = [("retention.ms", "-1"), ("tier.seal.max.age", "1000")];

/// The store has the newest records within half a second, and a new restore point every two seconds.
const INTERVALS: [(&str, &str); 2] =
    [("tier.tail.interval", "500"), ("tier.restore.interval", "2000")];

/// Records a second.
const RATE: u32 = 2_000;

/// Milliseconds until the next event.
const CALM: std::ops::Range<u64> = 0..4_000;

const TIMEOUT: Duration = Duration::from_secs(60);

fn run(run: &mut Run) -> Result<()> {
    for client in [Client::FranzGo, Client::Java] {
        client.install()?;
    }
    let minio = Minio::start(&run.dir().join("minio"))?;
    let mut random = run.rng(1);
    for round in 0..run.amount(1, 20) {
        let restored = destroy_and_restore(run, &minio, round, &mut random);
        run.check(format_args!("destroyed and restored, {round}"), restored);
    }
    let moved = moving::run(run, &minio);
    run.check("a store moves while clients go on, whatever interrupts it", moved);
    bad_days::run(run)?;
    let again = restore_again_and_again(run);
    run.check("everything that was stored is there, one restore after the other", again);
    Ok(())
}

/// `cluster restore` into `data`.
fn restore(data: &Path, arguments: &[&str]) -> Result<Cmd> {
    let data = format!("data.dir={}", data.display());
    Ok(strandline(&["cluster", "restore", "--yes", "--set", &data])?.args(arguments))
}

/// A broker with access to MinIO.
fn broker(data: &Path) -> BrokerOptions {
    BrokerOptions::new(data).allow_warnings().with_minio()
}

fn topic(bootstrap: &str, name: &str) -> Topic {
    Topic { bootstrap: bootstrap.to_owned(), name: name.to_owned() }
}

/// All of a topic that was written without transactions. The client starts much faster than Java's.
fn read(topic: &Topic) -> Result<Contents> {
    by_partition(&Client::FranzGo.read(topic, From::Earliest)?)
}

/// Checks that a command fails, and says why.
pub(super) fn fails(command: Cmd, why: &str) -> Result<()> {
    let finished = command.finish()?;
    ensure!(
        !finished.is_success() && finished.all().contains(why),
        "not `{why}`: {}",
        finished.all()
    );
    Ok(())
}

/// Each partition of `part` is the beginning of that of `whole`.
fn check_prefix(part: &Contents, whole: &Contents) -> Result<()> {
    for (partition, records) in part {
        let is_prefix = whole.get(partition).is_some_and(|whole| whole.starts_with(records));
        ensure!(is_prefix, "the {} records of partition {partition} are no prefix", records.len());
    }
    Ok(())
}

/// Goal: a restore brings back all that the store has, also what came long after the restore point and behind transactions, and
/// nothing of a history that was given up. Each life has one restore point, at its beginning.
fn restore_again_and_again(run: &Run) -> Result<()> {
    let store = run.dir().join("store").display().to_string();
    let mut expected = Contents::new();
    for life in 0..run.amount(3, 8) {
        let data = run.dir().join(format!("life-{life}"));
        if life > 0 {
            let data = format!("data.dir={}", data.display());
            let restore = ["cluster", "restore", "--yes", "--from", &store, "--set", &data];
            Broker::command_line()?.args(restore).output()?;
        }
        let mut options = BrokerOptions::new(&data).tier(&store).allow_warnings();
        for (name, value) in [("tier.tail.interval", "300"), ("tier.restore.interval", "3600000")] {
            options = options.set(name, value);
        }
        let mut broker = options.start()?;
        let from = Topic { bootstrap: broker.bootstrap().to_owned(), name: "history".to_owned() };
        let to = Topic { name: "copy".to_owned(), ..from.clone() };
        if life == 0 {
            let mut wire = Wire::connect(&from.bootstrap)?;
            for topic in [&from, &to] {
                wire.create_topic(&topic.name, PARTITIONS, &CONFIGS)?;
            }
        }
        if !expected.is_empty() {
            compare(&expected, &from).with_context(|| format!("life {life}"))?;
        }
        Broker::command_line()?.args(["tier", "snapshot", "--admin", broker.admin()]).output()?;
        let writer = format!("writer-{life}");
        let write =
            |first| Client::FranzGo.produce(&from, &writer, Span { first, count: 500 }, &["none"]);
        write(0)?;
        let copier = Client::FranzGo.copy_together(&from, &to.name, &writer, 1, "consumer")?;
        copier.wait_for_copy(TIMEOUT)?;
        copier.end()?;
        write(500)?;
        wait_until("the newest records are stored", TIMEOUT, || {
            let age = "strandline_tier_recovery_point_seconds";
            Ok(metric_sum(&broker.metrics()?, age, &[]) == 0.0)
        })?;
        expected = by_partition(&Client::read_committed(&from)?)?;
        broker.kill()?;
    }
    Ok(())
}

fn destroy_and_restore(run: &Run, minio: &Minio, round: u32, random: &mut SmallRng) -> Result<()> {
    let store = minio.tier("restore", &format!("round-{round}"));
    let settings: Vec<_> = INTERVALS.into_iter().chain([("tier.url", store.as_str())]).collect();
    let mut cluster = Cluster::start(&run.dir().join(format!("three-{round}")), &settings)?;
    let from = Topic { bootstrap: cluster.bootstrap().to_owned(), name: "input".to_owned() };
    let to = Topic { name: "copy".to_owned(), ..from.clone() };
    let mut wire = Wire::connect(&from.bootstrap)?;
    for topic in [&from, &to] {
        wire.create_topic(&topic.name, PARTITIONS, &CONFIGS)?;
    }
    let writer = Client::FranzGo.produce_until_told(&from, "writer", RATE)?;
    let copier = Client::FranzGo.copy_together(&from, &to.name, "first", 2, "consumer")?;
    copier.wait_for_copy(TIMEOUT)?;
    let mut replica = Replica::start(&run.dir().join(format!("replica-{round}")), &store)?;
    pause(random.random_range(CALM));
    let admin = cluster.admin_address(1 + random.random_range(0..3))?.to_owned();
    let topics = StoredTopics::make((&from, &to), &admin, &writer.acknowledged()?, random)?;
    let stored = writer.acknowledged()?;
    strandline(&["tier", "snapshot", "--admin", &admin])?.output()?;
    let snapshot = UNIX_EPOCH.elapsed()?.as_millis().to_string();
    pause(random.random_range(CALM));
    cluster.cut_power()?;
    drop((writer, copier));
    std::fs::remove_dir_all(cluster.data())?;
    let followed = replica.check_alone(minio, &stored).context("the replica")?;

    let data = run.dir().join(format!("one-{round}"));
    let goes_back = random.random_bool(0.5);
    let at = ["--at", &snapshot].into_iter().filter(|_| goes_back);
    let said = restore(&data, &["--from", &store])?.args(at).output().context("restore")?;
    let options = broker(&data).tier(&store);
    let mut broker = INTERVALS
        .into_iter()
        .fold(options, |options, (name, value)| options.set(name, value))
        .start()?;
    let on_restored = |topic: Topic| Topic { bootstrap: broker.bootstrap().to_owned(), ..topic };
    let (from, to) = (on_restored(from), on_restored(to));
    let input = read(&from)?;
    check_stored(&input, &stored).with_context(|| format!("the restore said:\n{said}"))?;
    let (part, whole) = if goes_back { (&input, &followed) } else { (&followed, &input) };
    check_prefix(part, whole).context("what the replica had, and what is restored")?;
    compare(&copied(&input, &from, &to.name)?, &to).context("the copy")?;

    let copier = Client::FranzGo.copy_together(&from, &to.name, "second", 2, "consumer")?;
    wait_until("all is copied", 3 * TIMEOUT, || Ok(copied(&input, &from, &to.name)? == input))
        .with_context(|| copier.diagnostics())?;
    copier.end()?;
    compare(&input, &to).context("the rest of the copy")?;
    replica.check_restored(&broker, &input).context("the replica of the restored cluster")?;
    topics.check(&broker, &input, random)?;
    broker.stop()?;
    broker.check_diagnostics()?;
    // Twenty rounds would fill a small disk.
    [data.as_path(), replica.data()].into_iter().try_for_each(std::fs::remove_dir_all)?;
    Ok(())
}

/// Everything that was acknowledged before the restore point is where it was, and nothing is missing before it.
fn check_stored(input: &Contents, stored: &[(u64, i32, i64)]) -> Result<()> {
    ensure!(!stored.is_empty(), "nothing was written before the restore point");
    for (sequence, partition, offset) in stored {
        let records = input.get(partition).with_context(|| format!("partition {partition}"))?;
        let found = usize::try_from(*offset).ok().and_then(|offset| records.get(offset));
        ensure!(
            found.is_some_and(|record| record.sequence == *sequence),
            "record {sequence} was acknowledged at {partition}-{offset}; there is {found:?}, and the partition has {} records",
            records.len()
        );
    }
    Ok(())
}

/// What the offsets of the group say that it has copied.
fn copied(input: &Contents, from: &Topic, group: &str) -> Result<Contents> {
    let mut wire = Wire::connect(&from.bootstrap)?;
    let mut copied = Contents::new();
    for (partition, offset) in wire.committed_offsets(group, &from.name)? {
        let records = input.get(&partition).map_or(&[][..], Vec::as_slice);
        // The restore moves a group that has read all records past the offsets that it skips.
        let is_at_end = offset == wire.list_offset(&from.name, partition, LATEST)?;
        let count = if is_at_end { records.len() } else { usize::try_from(offset)? };
        ensure!(
            count <= records.len(),
            "the group is at {offset} of partition {partition}, which has {} records",
            records.len()
        );
        copied.extend((count > 0).then(|| (partition, records[..count].to_vec())));
    }
    Ok(copied)
}
