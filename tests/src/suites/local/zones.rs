//! `dev --zones`.

use std::fs;

use anyhow::{Result, ensure};
use strandline_harness::batch::batch;
use strandline_harness::http::{get_ok, metric_sum};
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;

use super::{Dev, Laptop, TIMEOUT};

pub(super) fn run(laptop: &Laptop) -> Result<()> {
    let start =
        |options: &str| Laptop::start(laptop.strandline(&format!("dev --free-ports {options}")));
    for options in ["--zones --ephemeral", "--zones --minio"] {
        let dev = start(options)?;
        laptop
            .client(
                &dev,
                "topic create t --partitions 1 --set replication.path=store --set leader.zones=a",
            )
            .output()?;
        wait_for_store(&dev)?;
        dev.stop()?;
    }
    // The zones are saved, and the second bucket is found on MinIO's new port.
    fs::write(laptop.dir.join("strandline-data/minio/port"), "0")?;
    let dev = start("--nodes 3")?;
    wait_for_store(&dev)?;
    dev.stop()?;
    let refused = laptop.strandline("dev --zones --ephemeral --free-ports --nodes 1").finish()?;
    ensure!(!refused.is_success(), "one broker has started in three zones");
    Ok(())
}

/// Writes until the broker in the zone `a` has replicated through the store.
fn wait_for_store(dev: &Dev) -> Result<()> {
    let mut wire = Wire::connect(dev.all("bootstrap"))?;
    wait_until("records go through the store", TIMEOUT, || {
        wire.produce_anywhere("t", 0, &batch(2, 100_000, 0))?;
        let metrics = get_ok(dev.first("admin"), "/metrics")?;
        Ok(metric_sum(&metrics, "strandline_replication_store_bytes_total", &["\"store\""]) > 0.0)
    })
}
