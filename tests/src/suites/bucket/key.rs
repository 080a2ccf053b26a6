//! `tier setup --kms-key`, with the KMS that is built into MinIO.

use std::path::Path;

use anyhow::{Result, ensure};
use strandline_harness::minio::Minio;

use super::eventually;
use super::site::{Site, TIERED, admin, create, expect, produce, segments, wait_until_tiered};
use crate::suites::restore::fails;

pub(super) fn run(dir: &Path, mut minio: Minio) -> Result<()> {
    let use_key = |minio: &mut Minio, key| {
        minio.restart_with_key(key)?;
        eventually(|| minio.request("GET", "first?location=", &[], "").map(drop))
    };
    use_key(&mut minio, "cluster")?;
    let site = Site::new(dir, &minio, "encrypted");
    site.tier("setup --yes --kms-key cluster")?.output()?;
    let mut broker = site.broker("first").start()?;
    create(&broker, "t", &TIERED, "before\n")?;
    wait_until_tiered(&broker, "t")?;
    let stored = dir.join("kms/encrypted").join(segments(&broker, "t")?.remove(0)).join("xl.meta");
    let stored = String::from_utf8_lossy(&std::fs::read(stored)?).into_owned();
    ensure!(stored.contains("Kms-Sealed-Key"), "the segment is not encrypted with the key");
    admin(&broker, "tier snapshot")?.output()?;

    use_key(&mut minio, "another")?;
    produce(&broker, "t", "meanwhile\n")?;
    fails(site.tier("check")?, "KMS key")?;
    let status = eventually(|| {
        let status = admin(&broker, "status")?.finish()?.all();
        ensure!(status.contains("KMS key"), "{status}");
        Ok(status)
    })?;
    ensure!(!status.contains("damaged") && !status.contains("tier adopt"), "{status}");
    fails(admin(&broker, "tier verify")?, "KMS key")?;
    fails(site.tier("recover --at 1h --dry-run")?, "KMS key")?;
    ensure!(site.restore("too-early").is_err(), "a restore works without the key");

    use_key(&mut minio, "cluster")?;
    wait_until_tiered(&broker, "t")?;
    admin(&broker, "tier verify")?.output()?;
    admin(&broker, "tier snapshot")?.output()?;
    broker.kill()?;
    expect(&site.restore("second")?, "t", "before\nmeanwhile\n")
}
