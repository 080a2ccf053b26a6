//! The disk of a broker is cloned while the broker runs, as a snapshot of a volume is, and a broker starts on the clone. Inode and
//! time of birth of the data directory are the same. The clone must delete nothing that the original needs.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use strandline_harness::batch::{batch, content_hash};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::http::metric_sum;
use strandline_harness::minio::Minio;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::{Wire, batches};

use crate::suites::crash::image::Image;

const TOPIC: &str = "orders";
const DISK_BYTES: u64 = 1 << 30;

/// ListOffsets: the end of the log, and its first offset on the local disk.
const LATEST: i64 = -1;
const EARLIEST_LOCAL: i64 = -4;

/// The original answers within a minute, and the clone looks twice in that time.
const TIMEOUT: Duration = Duration::from_secs(180);

pub(super) fn run(dir: &Path, store: &Minio) -> Result<()> {
    let disk = Image::create(dir, "original", DISK_BYTES)?;
    let mut original = options(disk.path(), store).start()?;
    let configs = [
        ("segment.bytes", "1048576"),
        ("tier.seal.max.age", "1000"),
        ("local.retention.ms", "1"),
        ("retention.ms", "-1"),
    ];
    Wire::connect(original.bootstrap())?.create_topic(TOPIC, 1, &configs)?;
    let written = write(&original, 48)?;
    wait_until("everything is in the store only", TIMEOUT, || {
        let mut wire = Wire::connect(original.bootstrap())?;
        Ok(wire.list_offset(TOPIC, 0, EARLIEST_LOCAL)? == wire.list_offset(TOPIC, 0, LATEST)?)
    })?;
    rustix::fs::sync();
    let cloned = disk.cut("clone")?;
    let mut clone = options(cloned.path(), store).start()?;
    // Whoever owns the history would delete the objects at once.
    let mut wire = Wire::connect(clone.bootstrap())?;
    let end = wire.list_offset(TOPIC, 0, LATEST)?;
    wire.delete_records(TOPIC, 0, end)?;
    wait_until("the clone notices the original", TIMEOUT, || {
        let blocked = ["cause=\"prefix_in_use\""];
        Ok(metric_sum(&clone.metrics()?, "strandline_tier_blocked", &blocked) == 1.0)
    })?;
    ensure!(metric_sum(&original.metrics()?, "strandline_tier_blocked", &[]) == 0.0, "it is, too");
    ensure!(read(&original, written.len())? == written, "the original reads something else");
    clone.stop()?;
    original.stop()?;
    original.check_diagnostics()
}

fn options(disk: &Path, store: &Minio) -> BrokerOptions {
    let options = BrokerOptions::new(disk.join("data"))
        .tier(store.tier("strandline-tests", "cloned"))
        .set("log.retention.check.interval.ms", "200")
        .set("tier.trash.retention", "0")
        .set("tier.orphan.retention", "0");
    options.with_minio()
}

/// Writes batches of 64 KiB and gives their hashes in order.
fn write(broker: &Broker, count: u64) -> Result<Vec<u64>> {
    let mut wire = Wire::connect(broker.bootstrap())?;
    let mut written = Vec::new();
    for at in 0..count {
        let batch = batch(64, 1_008, at);
        let (error, _) = wire.produce(TOPIC, 0, &batch)?;
        ensure!(error == 0, "produce: error {error}");
        written.push(content_hash(&batch));
    }
    Ok(written)
}

fn read(broker: &Broker, count: usize) -> Result<Vec<u64>> {
    let mut wire = Wire::connect(broker.bootstrap())?;
    let (mut offset, mut read, began) = (0, Vec::new(), Instant::now());
    while read.len() < count {
        let fetched = wire.fetch(TOPIC, 0, offset, 4 << 20)?;
        ensure!(fetched.error == 0, "fetch at {offset}: error {}", fetched.error);
        ensure!(began.elapsed() < TIMEOUT, "{} of {count} batches", read.len());
        for batch in batches(&fetched.records) {
            offset = batch.end_offset();
            read.push(content_hash(batch.bytes));
        }
    }
    Ok(read)
}
