//! Tables in memory, by what they charge to their pools.

use std::ops::Range;

use anyhow::{Result, ensure};
use strandline_harness::broker::Broker;
use strandline_harness::bulk::{commit_all, first_batch, produce_each};
use strandline_harness::http::get_ok;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;

use super::store::{TAILS, write_tails};
use super::{TIMEOUT, broker, metric};
use crate::suite::Run;
use crate::suites::bucket::site::TIERED;
use crate::suites::model::now;

const KAFKA_STORAGE_ERROR: i16 = 56;

fn pool(broker: &Broker, name: &str) -> Result<f64> {
    metric(broker, "memory_used_bytes", &[name])
}

pub(super) fn tail_index_bytes(run: &Run, partitions: i32) -> Result<f64> {
    let broker = broker(run, "index", partitions).start()?;
    write_tails(&broker, partitions)?;
    let bytes = pool(&broker, "indexes")?;
    let each = bytes / f64::from(partitions) / TAILS as f64;
    ensure!(each < 50.0, "a range takes {each} bytes");
    Ok(bytes)
}

pub(super) fn lag_sample_bytes(run: &Run, groups: i32) -> Result<f64> {
    let broker = broker(run, "groups", groups).start()?;
    let (mut wire, topic) = (Wire::connect(broker.bootstrap())?, ("read", 100));
    wire.create_topic(topic.0, topic.1, &[])?;
    for group in (0..groups).map(|number| format!("group-{number}")) {
        wait_until("the offsets are accepted", TIMEOUT, || {
            commit_all(&mut wire, &group, topic, 0)
        })?;
    }
    let is_sampled =
        || Ok(metric(&broker, "memory_used_bytes", &["indexes"])? > 4_000.0 * f64::from(groups));
    wait_until("all groups are sampled", TIMEOUT, is_sampled)?;
    let bytes = pool(&broker, "indexes")?;
    let each = bytes / f64::from(groups * topic.1);
    ensure!(each < 80.0, "the sample of an offset takes {each} bytes");
    Ok(bytes)
}

/// Writes the first batch of each producer, and returns the error codes.
fn write(broker: &Broker, topic: &str, ids: Range<i32>) -> Result<Vec<i16>> {
    let batches = ids.map(|id| first_batch(id.into(), now())).collect::<Result<Vec<_>>>()?;
    produce_each(&mut Wire::connect(broker.bootstrap())?, topic, &batches)
}

/// Also checks that a restart forgets no producer whose records are only in the store, and that
/// expired ones leave the memory.
pub(super) fn producer_bytes(run: &Run, producers: i32) -> Result<f64> {
    let mut broker = broker(run, "producers", producers).start()?;
    let (mut wire, end) = (Wire::connect(broker.bootstrap())?, i64::from(producers));
    wire.create_topic("many", 1, &TIERED)?;
    wire.list_offset("many", 0, -1)?;
    ensure!(write(&broker, "many", 0..producers)?.iter().all(|error| *error == 0));
    wait_until("all is in the store", TIMEOUT, || Ok(wire.list_offset("many", 0, -4)? == end))?;
    broker.kill()?;
    broker.start_again()?;
    ensure!(write(&broker, "many", 0..producers)?.iter().all(|error| *error == 0));
    let after = Wire::connect(broker.bootstrap())?.list_offset("many", 0, -1)?;
    ensure!(after == end, "{} retries were stored twice", after - end);
    wait_until("they are counted", TIMEOUT, || Ok(pool(&broker, "producers")? > 0.0))?;
    let bytes = pool(&broker, "producers")?;
    broker.stop()?;
    broker.start_again_with(|options| options.set("producer.id.expiration.ms", 1_000))?;
    wait_until("they expire", TIMEOUT, || Ok(pool(&broker, "producers")? == 0.0))?;
    Ok(bytes)
}

/// The pool of 64 MiB has room for 13,000 producers.
pub(super) fn flood(run: &Run) -> Result<()> {
    let broker = broker(run, "flood", 0).set("memory", "64MiB").start()?;
    let mut wire = Wire::connect(broker.bootstrap())?;
    for topic in ["flooded", "other"] {
        wire.create_topic(topic, 1, &[])?;
        wire.list_offset(topic, 0, -1)?;
    }
    let errors = write(&broker, "flooded", 0..30_000)?;
    let admitted = errors.iter().take_while(|error| **error == 0).count();
    ensure!((10_000..14_000).contains(&admitted), "{admitted} producers were admitted");
    ensure!(errors[admitted..].iter().all(|error| *error == KAFKA_STORAGE_ERROR));
    ensure!(wire.produce("flooded", 0, &first_batch(0, now())?)? == (0, 0), "a retry is not known");
    ensure!(write(&broker, "other", 0..10)? == [0; 10], "another topic is refused too");
    let is_reported = || Ok(get_ok(broker.admin(), "/v1/health")?.contains("flooded-0"));
    wait_until("the health report names the partition", TIMEOUT, is_reported)
}
