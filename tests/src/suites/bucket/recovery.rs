//! `tier recover`.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use strandline_harness::batch::{batch, content_hash};
use strandline_harness::minio::{Minio, element};
use strandline_harness::wire::Wire;

use super::eventually;
use super::site::{
    Site, TIERED, admin, create, erase, expect, json, listed, produce, segments, wait_for_erasure,
    wait_until_tiered,
};
use crate::suites::model::now;
use crate::suites::restore::fails;

/// With a segment, an overwrite or two delete markers each, they fill more than a page of a listing.
const PARTITIONS: i32 = 340;

/// A time that is later than everything so far, even in whole seconds.
fn next_second() -> Result<i64> {
    let next = (now() / 1_000 + 1) * 1_000;
    eventually(|| (now() >= next).then_some(next).context("the clock stands still"))
}

pub(super) fn everything(dir: &Path, minio: &Minio) -> Result<()> {
    let site = Site::set_up(dir, minio, "all")?;
    let mut broker = site.broker("first").start()?;
    let mut wire = Wire::connect(broker.bootstrap())?;
    wire.create_topic("wide", PARTITIONS, &TIERED)?;
    let records = |partition: i32| batch(3, 50, partition.unsigned_abs().into());
    for partition in 0..PARTITIONS {
        wire.produce_anywhere("wide", partition, &records(partition))?;
    }
    let at = now();
    create(&broker, "later", &[], "only in a tail\n")?;
    eventually(|| {
        (segments(&broker, "wide")?.len() == PARTITIONS as usize)
            .then_some(())
            .context("not uploaded")
    })?;
    admin(&broker, "tier snapshot")?.output()?;
    broker.kill()?;

    for (key, number) in minio.objects("all")?.iter().zip(0..) {
        let (method, body) = if number % 7 == 0 { ("PUT", "overwritten") } else { ("DELETE", "") };
        minio.request(method, &format!("all/{key}"), &[], body)?;
    }
    minio.delete_objects("all")?;
    fails(site.tier(&format!("recover --yes --at {}", next_second()?))?, "an earlier --at")?;
    let recover = |option: &str| site.tier(&format!("recover --at {at} {option}"));
    fails(recover("")?, "nothing was changed")?;
    let planned: Value = json(recover("--dry-run")?)?;
    ensure!(site.restore("too-early").is_err(), "a restore works without objects");
    ensure!(planned == json::<Value>(recover("--yes")?)?, "it has not followed {planned}");
    let again: Value = json(recover("")?)?;
    ensure!(again["deleted"] == 0 && again["overwritten"] == 0, "the second time: {again}");

    let broker = site.restore("second")?;
    let mut wire = Wire::connect(broker.bootstrap())?;
    for partition in 0..PARTITIONS {
        let read = eventually(|| {
            Some(wire.fetch("wide", partition, 0, 1 << 20)?.records)
                .filter(|it| !it.is_empty())
                .context("no records")
        })?;
        ensure!(
            content_hash(&read) == content_hash(&records(partition)),
            "partition {partition} differs"
        );
    }
    expect(&broker, "later", "only in a tail\n")?;
    // The owner does not return to the first life, which would lock this broker out.
    recover("--yes")?.output()?;
    admin(&broker, "tier snapshot")?.output().map(drop)
}

pub(super) fn while_running(dir: &Path, minio: &Minio) -> Result<()> {
    let site = Site::set_up(dir, minio, "running")?;
    let broker = site.broker("data").start()?;
    create(&broker, "t", &TIERED, "before\n")?;
    wait_until_tiered(&broker, "t")?;
    admin(&broker, "tier snapshot")?.output()?;
    let recover = format!("recover --yes --at {}", now());
    let key = segments(&broker, "t")?.remove(0);
    let original = listed(minio, "running", "Version")?.into_iter().find(|xml| xml.contains(&key));
    let original = original.context("the segment is not listed")?;
    minio.delete_objects("running")?;
    let same_length = "x".repeat(element(&original, "Size")?.parse()?);
    minio.request("PUT", &format!("running/{key}"), &[], &same_length)?;
    produce(&broker, "t", "meanwhile\n")?;
    site.tier(&recover)?.output()?;
    wait_until_tiered(&broker, "t")?;
    expect(&broker, "t", "before\nmeanwhile\n")?;
    admin(&broker, "tier verify")?.output()?;

    // The original expires first, which leaves the overwrite as the oldest version.
    minio.request(
        "DELETE",
        &format!("running/{key}?versionId={}", element(&original, "VersionId")?),
        &[],
        "",
    )?;
    minio.request("PUT", &format!("running/{key}"), &[], "short")?;
    fails(admin(&broker, "tier verify")?, "objects are damaged")?;
    site.tier(&recover)?.output()?;
    admin(&broker, "tier verify")?.output()?;

    for xml in listed(minio, "running", "Version")?.iter().filter(|xml| xml.contains(&key)) {
        let version = format!("running/{key}?versionId={}", element(xml, "VersionId")?);
        minio.request("DELETE", &version, &[], "")?;
    }
    fails(site.tier(&recover)?, "of t-0 is missing")
}

/// A legal hold stops the erasure before it has removed the old versions.
pub(super) fn erased(dir: &Path, minio: &Minio) -> Result<()> {
    minio.request("PUT", "erased", &["x-amz-bucket-object-lock-enabled: true"], "")?;
    let (site, at) = (Site::new(dir, minio, "erased"), now());
    let mut broker = site.broker("first").set("tier.tail.interval", "1h").start()?;
    create(
        &broker,
        "gone",
        &[("segment.bytes", "1048576")],
        &format!("{}\n", "secret".repeat(999)).repeat(250),
    )?;
    create(&broker, "kept", &[], "in the same tail\n")?;
    let key = eventually(|| segments(&broker, "gone")?.pop().context("no segment"))?;
    admin(&broker, "tier snapshot")?.output()?;
    let (md5, hold) =
        ("Content-MD5: oK1+ndJbG6HuGA87LDxznw==", "<LegalHold><Status>ON</Status></LegalHold>");
    minio.request("PUT", &format!("erased/{key}?legal-hold="), &[md5], hold)?;
    erase(&broker, "gone")?;
    wait_for_erasure(&broker, "blocked")?;
    broker.kill()?;

    minio.delete_objects("erased")?;
    let plan: Value = json(site.tier(&format!("recover --yes --at {at}"))?)?;
    ensure!(plan["erased"] != 0, "{plan}");
    let again: Value = json(site.tier(&format!("recover --at {at}"))?)?;
    ensure!(again["overwritten"] == 0, "the second time: {again}");
    for xml in listed(minio, "erased", "Version")? {
        let path = format!("erased/{}", element(&xml, "Key")?);
        if element(&xml, "IsLatest")? == "true" {
            ensure!(!minio.request("GET", &path, &[], "")?.contains("secret"), "{path} is back");
        }
    }
    expect(&site.restore("second")?, "kept", "in the same tail\n")
}

pub(super) fn moved(dir: &Path, minio: &Minio) -> Result<()> {
    let site = Site::set_up(dir, minio, "left")?;
    let broker = site.broker("data").start()?;
    admin(&broker, &format!("tier move {}", minio.tier("first", "tier")))?.output()?;
    fails(site.tier("check")?, "has moved to")?;
    minio.delete_objects("left")?;
    fails(site.tier("recover --yes --at 1h")?, "has moved from here")?;
    let listed = minio.request("GET", "left?list-type=2", &[], "")?;
    ensure!(!listed.contains("<Key>"), "a refused recovery has brought objects back: {listed}");
    fails(site.tier("recover --yes --at 1h --take-over")?, "has moved to")
}

/// The recovery comes only after an incomplete restore, and its advice must bring the records back.
pub(super) fn too_late(dir: &Path, minio: &Minio) -> Result<()> {
    let site = Site::set_up(dir, minio, "late")?;
    let mut broker = site.broker("first").start()?;
    create(&broker, "t", &[], "only in a tail\n")?;
    admin(&broker, "tier snapshot")?.output()?;
    broker.kill()?;
    for key in minio.objects("late")?.iter().filter(|key| key.contains("/tails/")) {
        minio.request("DELETE", &format!("late/{key}"), &[], "")?;
    }
    let before = next_second()?;
    next_second()?;
    let restore = |name: &str, options: &str| {
        let (url, data) = (&site.url, site.dir.join(name));
        site.command(&format!(
            "cluster restore --yes --from {url} --set data.dir={} {options}",
            data.display()
        ))
    };
    fails(restore("second", "")?, "tier recover")?;
    let mut broker = site.broker("second").allow_warnings().start()?;
    admin(&broker, "tier snapshot")?.output()?;
    broker.kill()?;
    let advice = site.tier("recover --yes --at 1h")?.finish()?.succeeded()?.stderr;
    ensure!(advice.contains("cluster restore --at"), "{advice}");
    restore("third", &format!("--at {before}"))?.output()?;
    expect(&site.broker("third").start()?, "t", "only in a tail\n")
}

pub(super) fn reused(dir: &Path, minio: &Minio) -> Result<()> {
    let site = Site::set_up(dir, minio, "reused")?;
    for name in ["first", "second"] {
        minio.delete_objects("reused")?;
        let mut broker = site.broker(name).start()?;
        create(&broker, "t", &[], &format!("{name}\n"))?;
        admin(&broker, "tier snapshot")?.output()?;
        broker.kill()?;
    }
    fails(site.tier("recover --yes --at 1h")?, "--take-over")?;
    site.tier("recover --yes --at 1h --take-over")?.output()?;
    expect(&site.restore("third")?, "t", "first\n")
}
