//! `large-batches`: a batch of the largest size takes every path of a record.
//!
//! It is replicated and compacted, copied by a link, restored from a tail object, read from a
//! segment in the store, and downloaded to the local disk again.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use strandline_client::LATEST;
use strandline_harness::batch::TIMESTAMP;
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::http::metric_sum;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;
use strandline_protocol::record_batch::{RecordBatch, RecordBatchBuilder};

use crate::suite::{Class, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "large-batches",
    about: "a batch of 128 MiB is replicated, compacted, linked, tiered and restored",
    when: When::Full,
    class: Class::Cpu,
    budget_seconds: 180,
    needs: &[],
    inputs: &[],
    run,
};

const BATCH_BYTES: usize = 128 << 20;

const SETTINGS: [(&str, &str); 6] = [
    ("message.max.bytes", "134217728"),
    ("socket.request.max.bytes", "135000000"),
    ("memory", "1GiB"),
    ("journal.file.size", "64MiB"),
    ("tier.tail.interval", "500"),
    ("log.cleaner.backoff.ms", "500"),
];

const TOPIC: &str = "scans";
const TIMEOUT: Duration = Duration::from_secs(300);

/// `ListOffsets`: the first offset on the broker's disk.
const EARLIEST_LOCAL: i64 = -4;

/// Bytes of a batch before its checksum, which the broker changes.
const PATCHED_BYTES: usize = 16;

fn run(run: &mut Run) -> Result<()> {
    let overhead = keyed("large", BATCH_BYTES / 2)?.len() - BATCH_BYTES / 2;
    let large = keyed("large", BATCH_BYTES - overhead - 2)?;
    ensure!((BATCH_BYTES - 2..=BATCH_BYTES).contains(&large.len()), "{} bytes", large.len());
    run.check("replicated, compacted and linked", replicate(run, &large));
    run.check("restored from a tail object, tiered and downloaded", store(run, &large));
    Ok(())
}

fn keyed(key: &str, bytes: usize) -> Result<Bytes> {
    let value = (0..251).collect::<Vec<u8>>().repeat(bytes.div_ceil(251));
    let mut batch = RecordBatchBuilder::default();
    batch.append(TIMESTAMP, Some(key.as_bytes()), Some(&value[..bytes]), &[])?;
    Ok(batch.build()?)
}

fn options(run: &Run, name: &str) -> BrokerOptions {
    let options = BrokerOptions::new(run.dir().join(name)).allow_warnings();
    SETTINGS.iter().fold(options, |options, (name, value)| options.set(name, value))
}

fn command(words: &str) -> Result<()> {
    Broker::command_line()?.args(words.split(' ')).timeout(TIMEOUT).output().map(drop)
}

/// Writes `large` at offset 1, between two records with the same key.
fn write(bootstrap: &str, large: &Bytes) -> Result<()> {
    let (mut wire, small) = (Wire::connect(bootstrap)?, keyed("small", 10)?);
    for batch in [&small, large, &small] {
        wire.produce_anywhere(TOPIC, 0, batch)?;
    }
    Ok(())
}

/// Waits until a fetch at offset 1 has records, which must be `large`.
fn read(bootstrap: &str, large: &Bytes) -> Result<()> {
    let mut records = Vec::new();
    wait_until("the large batch is served", TIMEOUT, || {
        records = Wire::connect(bootstrap)?.fetch(TOPIC, 0, 1, 1 << 20)?.records;
        Ok(!records.is_empty())
    })?;
    ensure!(records[PATCHED_BYTES..] == large[PATCHED_BYTES..], "{} other bytes", records.len());
    Ok(())
}

fn replicate(run: &Run, large: &Bytes) -> Result<()> {
    let mut cluster = Cluster::start(&run.dir().join("three"), &SETTINGS)?;
    let configs = [
        ("cleanup.policy", "compact"),
        ("remote.storage.enable", "false"),
        ("min.insync.replicas", "3"),
        ("min.cleanable.dirty.ratio", "0"),
        ("segment.ms", "1000"),
    ];
    Wire::connect(cluster.bootstrap())?.create_topic_at(TOPIC, &[NODES], &configs)?;
    write(cluster.bootstrap(), large)?;
    wait_until("the first record is compacted away", TIMEOUT, || {
        let mut wire = Wire::connect(cluster.bootstrap())?;
        // Another record ends the segment.
        wire.produce_anywhere(TOPIC, 0, &keyed("small", 10)?)?;
        let first = RecordBatch::parse(&wire.fetch(TOPIC, 0, 0, 1)?.records.into());
        Ok(first.is_ok_and(|first| first.header().base_offset > 0))
    })?;
    read(cluster.bootstrap(), large).context("after compaction")?;
    let mut copy = options(run, "copy").start()?;
    let (from, admin) = (cluster.bootstrap(), copy.admin());
    command(&format!("link create old --from {from} --topics {TOPIC} --admin {admin}"))?;
    wait_until("the link has copied it", TIMEOUT, || {
        Ok(Wire::connect(copy.bootstrap())?.list_offset(TOPIC, 0, LATEST).is_ok_and(|end| end > 2))
    })?;
    read(copy.bootstrap(), large).context("from the copy")?;
    copy.stop()?;
    cluster.stop()
}

fn store(run: &Run, large: &Bytes) -> Result<()> {
    let store = run.dir().join("store").display().to_string();
    let mut broker = options(run, "lost").tier(&store).start()?;
    Wire::connect(broker.bootstrap())?.create_topic(TOPIC, 1, &[("retention.ms", "-1")])?;
    command(&format!("tier snapshot --admin {}", broker.admin()))?;
    write(broker.bootstrap(), large)?;
    wait_until("the newest records are stored", TIMEOUT, || {
        Ok(metric_sum(&broker.metrics()?, "strandline_tier_recovery_point_seconds", &[]) == 0.0)
    })?;
    broker.kill()?;
    let data = run.dir().join("restored");
    command(&format!("cluster restore --yes --from {store} --set data.dir={}", data.display()))?;
    let mut broker = options(run, "restored").tier(&store).start()?;
    read(broker.bootstrap(), large).context("after the restore")?;
    let steps = [
        ("tier.seal.max.age=1000 --config local.retention.ms=1", 3, "from the store"),
        ("local.retention.ms=-2 --config tier.local.copy=true", 0, "after the download"),
    ];
    for (configs, local_start, place) in steps {
        command(&format!("topic alter {TOPIC} --config {configs} -b {}", broker.bootstrap()))?;
        wait_until(&format!("the local log starts at {local_start}"), TIMEOUT, || {
            let mut wire = Wire::connect(broker.bootstrap())?;
            Ok(wire.list_offset(TOPIC, 0, EARLIEST_LOCAL)? == local_start)
        })?;
        broker.stop()?;
        broker.start_again()?;
        read(broker.bootstrap(), large).context(place)?;
    }
    broker.stop()
}
