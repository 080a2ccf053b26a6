//! Requests to the object store.

use anyhow::{Result, ensure};
use strandline_harness::batch::batch_at;
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::bulk::produce_to_all;
use strandline_harness::http::{self, get_ok, post};
use strandline_harness::latency::LatencyProxy;
use strandline_harness::minio::Minio;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;

use super::{TIMEOUT, broker, command, metric};
use crate::suite::Run;
use crate::suites::bucket::site::TIERED;
use crate::suites::model::now;

const TOPIC: &str = "grown";

/// The number of tail objects that [`write_tails`] makes.
pub(super) const TAILS: i64 = 20;

/// ListOffsets: the first offset on the local disk.
const EARLIEST_LOCAL: i64 = -4;

const SEALED_SOON: (&str, &str) = ("tier.seal.max.age", "1000");

/// Writes a record to each partition, and uploads it in a tail, [`TAILS`] times.
pub(super) fn write_tails(broker: &Broker, partitions: i32) -> Result<()> {
    let mut wire = Wire::connect(broker.bootstrap())?;
    wire.create_topic(TOPIC, partitions, &[])?;
    for _ in 0..TAILS {
        write_all(&mut wire, TOPIC, partitions)?;
        let (status, text) = post(broker.admin(), "/v1/tier/restore-points")?;
        ensure!(status < 300, "{text}");
    }
    Ok(())
}

fn write_all(wire: &mut Wire, topic: &str, partitions: i32) -> Result<()> {
    wire.list_offset(topic, partitions - 1, -1)?;
    let stored = produce_to_all(wire, topic, partitions, &batch_at(now(), 1, 10, 0))?;
    ensure!(stored == partitions, "{stored} of {partitions} partitions took the record");
    Ok(())
}

/// A restore, a clone and an undelete read the tails with the same code.
pub(super) fn replica_gets(run: &Run, partitions: i32) -> Result<f64> {
    let original = broker(run, "replica", partitions).start()?;
    write_tails(&original, partitions)?;
    let store = original.data().with_file_name("store").display().to_string();
    let replica = BrokerOptions::new(original.data().with_file_name("copy")).read_only(store);
    let replica = replica.start()?;
    let mut wire = Wire::connect(replica.bootstrap())?;
    for partition in 0..partitions {
        let end = wire.list_offset(TOPIC, partition, -1)?;
        ensure!(end == TAILS, "partition {partition} ends at {end}");
    }
    metric(&replica, "tier_requests_total", &["\"get\""])
}

/// Gives each partition of a new topic one segment in the store.
fn write_segments(broker: &Broker, topic: &str, partitions: i32, retention: &str) -> Result<()> {
    let mut wire = Wire::connect(broker.bootstrap())?;
    wire.create_topic(topic, partitions, &[SEALED_SOON, ("retention.ms", retention)])?;
    write_all(&mut wire, topic, partitions)?;
    wait_until("the segments are uploaded", TIMEOUT, || {
        Ok(http::segments(broker.admin(), topic)?.len() >= usize::try_from(partitions)?)
    })
}

/// A partition whose record expires shows that rounds take place.
pub(super) fn idle_requests(run: &Run, partitions: i32) -> Result<f64> {
    let options = broker(run, "idle", partitions).set("log.retention.check.interval.ms", 200);
    let broker = options.start()?;
    write_segments(&broker, TOPIC, partitions, "86400000")?;
    let requests = |jobs: &[&str]| {
        let of = |job| metric(&broker, "tier_job_requests_total", &[job]);
        jobs.iter().copied().map(of).sum::<Result<f64>>()
    };
    // A sweep lists each partition once.
    wait_until("all are swept", TIMEOUT, || Ok(requests(&["sweep"])? >= f64::from(partitions)))?;
    let jobs = ["uploads", "retention", "sweep", "merging"];
    let before = requests(&jobs)?;
    write_segments(&broker, "expiring", 1, "3000")?;
    let mut wire = Wire::connect(broker.bootstrap())?;
    wait_until("the record expires", TIMEOUT, || Ok(wire.list_offset("expiring", 0, -2)? == 1))?;
    Ok(requests(&jobs)? - before)
}

/// Gives a broker a new bucket behind a proxy.
pub(super) fn behind_proxy(
    options: BrokerOptions,
    minio: &Minio,
    bucket: &str,
) -> Result<(BrokerOptions, LatencyProxy)> {
    let address = minio.endpoint().replace("http://", "");
    let proxy = LatencyProxy::start(address.parse()?)?;
    let url = minio.tier(bucket, "tier").replace(&address, &proxy.address().to_string());
    let options = options.tier(url).set("tier.create.bucket", true);
    Ok((options.with_minio(), proxy))
}

/// The fetches of `strandline replay`. Each waits for the store.
pub(super) fn replay_fetches(run: &Run, partitions: i32) -> Result<f64> {
    let broker = broker(run, "replay", partitions).start()?;
    write_segments(&broker, TOPIC, partitions, "-1")?;
    command(&broker, &format!("tier offload {TOPIC} --admin {}", broker.admin()))?;
    let out = broker.data().with_file_name("replayed");
    command(&broker, &format!("replay {TOPIC} --out {}", out.display()))?;
    ensure!(std::fs::read_to_string(out)?.lines().count() == usize::try_from(partitions)?);
    metric(&broker, "request_duration_seconds_count", &["\"Fetch\""])
}

pub(super) fn collector_round_trips(run: &Run, minio: &Minio, partitions: i32) -> Result<f64> {
    let bucket = format!("growth-{partitions}");
    let (options, proxy) = behind_proxy(broker(run, "collector", partitions), minio, &bucket)?;
    let options = options.set("log.retention.check.interval.ms", 500);
    let broker =
        options.set("tier.trash.retention", "4s").set("tier.restore.interval", "2s").start()?;
    write_segments(&broker, TOPIC, partitions, "-1")?;
    command(&broker, &format!("topic delete {TOPIC}"))?;
    let deleted = || metric(&broker, "tier_job_requests_total", &["collection"]);
    let left = || {
        Ok::<_, anyhow::Error>(
            minio.objects(&bucket)?.iter().filter(|key| key.ends_with(".segment")).count(),
        )
    };
    proxy.set_delay_ms(50);
    let before = proxy.round_trips();
    // The listing fails if a folder is deleted meanwhile.
    wait_until("the objects are deleted", TIMEOUT, || Ok(left().is_ok_and(|left| left == 0)))?;
    ensure!(deleted()? >= f64::from(partitions), "the deletions are not counted for their job");
    Ok((proxy.round_trips() - before) as f64)
}

/// Each partition has one small segment, and all come due together.
pub(super) fn upload_round_trips(run: &Run, minio: &Minio, partitions: i32) -> Result<f64> {
    let bucket = format!("uploads-{partitions}");
    let (options, proxy) = behind_proxy(broker(run, "uploads", partitions), minio, &bucket)?;
    let broker = options.set("memory", "4GiB").start()?;
    let mut wire = Wire::connect(broker.bootstrap())?;
    wire.create_topic(TOPIC, partitions, &[SEALED_SOON])?;
    wait_until("the broker has made its own first point", TIMEOUT, || {
        // The route fails until the broker has created the bucket.
        let points = get_ok(broker.admin(), "/v1/tier/restore-points");
        Ok(points.is_ok_and(|points| points.contains("time_ms")))
    })?;
    proxy.set_delay_ms(500);
    let before = proxy.round_trips();
    write_all(&mut wire, TOPIC, partitions)?;
    wait_until("the segments are committed", TIMEOUT, || {
        // The listing fails if a folder changes meanwhile.
        let objects = minio.objects(&bucket).unwrap_or_default();
        let segments = objects.iter().filter(|key| key.ends_with(".segment")).count();
        Ok(segments >= usize::try_from(partitions)?
            && metric(&broker, "tier_upload_debt_bytes", &[])? == 0.0)
    })?;
    Ok((proxy.round_trips() - before) as f64)
}

/// Every key is written twice. The memory holds 17,000 keys.
pub(super) fn compacted_bytes(run: &Run, keys: i32) -> Result<f64> {
    let options = broker(run, "compaction", keys).set("log.cleaner.dedupe.buffer.size", "1MiB");
    let broker = options.set("log.cleaner.backoff.ms", 200).start()?;
    let mut wire = Wire::connect(broker.bootstrap())?;
    wire.create_topic(TOPIC, 1, &[&TIERED[..], &[("segment.bytes", "1048576")]].concat())?;
    let mut write = |keys: &[i32]| {
        let mut builder = RecordBatchBuilder::new(Codec::None);
        for key in keys {
            let value = i64::from(*key).wrapping_mul(0x5851_f42d_4c95_7f2d).to_be_bytes();
            builder.append(now(), Some(&key.to_be_bytes()), Some(&value), &[])?;
        }
        wire.produce_anywhere(TOPIC, 0, &builder.build()?).map(drop)
    };
    Vec::from_iter((0..keys).chain(0..keys)).chunks(1_000).try_for_each(&mut write)?;
    let end_of_store = || Wire::connect(broker.bootstrap())?.list_offset(TOPIC, 0, EARLIEST_LOCAL);
    wait_until("all is in the store", TIMEOUT, || Ok(end_of_store()? == i64::from(2 * keys)))?;
    let written = || metric(&broker, "tier_request_bytes_total", &["\"put"]);
    let is_compacted = || {
        let read = command(&broker, &format!("consume {TOPIC} --output json"))?;
        Ok(read.lines().count() == usize::try_from(keys)?)
    };
    let before = written()?;
    let compact = "--set cleanup.policy=compact --set max.compaction.lag.ms=1000";
    command(&broker, &format!("topic alter {TOPIC} {compact}"))?;
    wait_until("each key is left once", TIMEOUT, is_compacted)?;
    let all = written()? - before;
    write(&[keys - 1])?;
    wait_until("the update has replaced its key", TIMEOUT, is_compacted)?;
    let update = written()? - before - all;
    ensure!(keys < 100_000 || update < all / 2.0, "one update wrote {update} of {all} bytes");
    Ok(all)
}
