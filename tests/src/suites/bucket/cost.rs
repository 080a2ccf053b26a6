//! What the bucket and the local disk keep, and what `tier cost` says of it.

use std::path::Path;

use anyhow::{Result, ensure};
use serde_json::Value;
use strandline_harness::batch::{batch, batch_at};
use strandline_harness::minio::{Minio, element};
use strandline_harness::wire::Wire;

use super::eventually;
use super::site::{Site, TIERED, admin, json, listed, wait_until_tiered};
use crate::suites::model::now;

pub(super) fn run(dir: &Path, minio: &Minio) -> Result<()> {
    minio.request("PUT", "cost", &[], "")?;
    let on = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    minio.request("PUT", "cost?versioning=", &[], on)?;
    let options = Site::new(dir, minio, "cost").broker("data").set("tier.restore.interval", "1s");
    let broker = options.set("tier.trash.retention", "2s").start()?;
    let mut wire = Wire::connect(broker.bootstrap())?;
    for (topic, configs) in [("tails", &[][..]), ("kept", &TIERED), ("emptied", &TIERED)] {
        wire.create_topic(topic, 1, configs)?;
        for seed in 0..8 {
            wire.produce_anywhere(topic, 0, &batch_at(now(), 10, 90_000, seed))?;
            admin(&broker, "tier snapshot")?.output()?;
        }
    }
    wait_until_tiered(&broker, "kept")?;
    wait_until_tiered(&broker, "emptied")?;
    admin(&broker, "topic clone kept clone")?.output()?;
    wire.delete_records("emptied", 0, 80)?;
    let counted = eventually(|| {
        let markers = listed(minio, "cost", "DeleteMarker")?;
        ensure!(markers.iter().any(|xml| xml.contains(".segment")), "no segment is deleted yet");
        let sizes = listed(minio, "cost", "Version")?
            .into_iter()
            .map(|xml| Ok(element(&xml, "Size")?.parse::<f64>()?));
        let stored = sizes.sum::<Result<f64>>()? / 1e9;
        let rows: Vec<Value> = json(admin(&broker, "tier cost")?)?;
        let shown: f64 = rows.iter().filter_map(|row| row["gb"].as_f64()).sum();
        ensure!((shown / stored - 1.0).abs() < 0.02, "it shows {shown:.4} GB of {stored:.4}");
        Ok(())
    });
    let removed = eventually(|| {
        let mut tails = listed(minio, "cost", "Version")?;
        tails.retain(|xml| xml.contains(".tail"));
        // Of about 24, a third are still needed.
        ensure!(tails.len() < 16, "tails have {} versions", tails.len());
        let markers = listed(minio, "cost", "DeleteMarker")?;
        ensure!(!markers.iter().any(|xml| xml.contains(".tail")), "tails have delete markers");
        Ok(())
    });
    ensure!(counted.is_ok() && removed.is_ok(), "{counted:?}, {removed:?}");
    Ok(())
}

pub(super) fn future_record(dir: &Path, minio: &Minio) -> Result<()> {
    let broker = Site::new(dir, minio, "future").broker("data").start()?;
    let mut wire = Wire::connect(broker.bootstrap())?;
    wire.create_topic("ahead", 1, &TIERED)?;
    wire.produce_anywhere("ahead", 0, &batch_at(now() + 3_000_000, 1, 10, 0))?;
    wire.produce_anywhere("ahead", 0, &batch(1, 10, 1))?;
    wait_until_tiered(&broker, "ahead")
}
