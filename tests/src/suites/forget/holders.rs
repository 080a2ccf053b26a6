//! The value of a key with a tombstone is searched for in every file, as somebody would who has
//! found the disks and the bucket.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use serde_json::{Value, json};
use strandline_client::{Offsets, TransactionalProducer};
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;

use crate::suite::Run;
use crate::suites::model::now;
use crate::suites::plans::bucket::{
    key, point, restore, set_legal_hold, site_with_object_lock, version_of,
};
use crate::suites::tenants::site::{BUCKET, OPERATOR, Site, Store, eventually};

const TOPIC: &str = "people";
const NEIGHBOUR: &str = "orders";

/// Nothing is sealed or compacted unless the command or the lag asks for it.
pub(super) const SETTINGS: [(&str, &str); 5] = [
    ("tier.trash.retention", "5s"),
    ("tier.seal.max.age", "3600000"),
    ("log.cleaner.backoff.ms", "300"),
    ("log.cleaner.min.cleanable.ratio", "1"),
    ("erasure.deleted.delay", "1h"),
];

pub(super) fn run(run: &mut Run) -> Result<()> {
    let dir = run.dir().to_owned();
    let mut site = Site::start(&dir.join("cluster"), 3, Store::Versioned, &SETTINGS)?;
    create_topics(&site, "86400000")?;
    run.check("no file or version has the value", everywhere(&site));
    run.check("a broker that is down is named, and cleared later", broker_down(&mut site));
    run.check("an open transaction is named", transaction(&site));
    run.check("a clone is named, also after its deletion", clone(&site));
    run.check("--key deletes nobody else", super::keys::integers(&site));
    run.check("--key finds a key by its schema", super::keys::schemas(&site));
    run.check("--key reports keys that are equal as JSON", super::keys::equal_as_json(&site));
    run.check("a tenant learns who does the rest", super::keys::of_tenant(&site));
    run.check("the operator gets full names", super::keys::full_names(&site));
    run.check("every listed point restores", points_restore(&mut site));
    run.check("a point is named, and brings the value back", held_by_point(&mut site));
    run.check("the log has no errors", site.check_logs(&[]));
    drop(site);
    run.check("the lag alone removes the value", without_command(&dir.join("lag")));
    run.check("Object Lock is named", locked(&dir.join("lock")));
    Ok(())
}

fn create_topics(site: &Site, lag_ms: &str) -> Result<()> {
    let compacted = json!({ "cleanup.policy": "compact", "max.compaction.lag.ms": lag_ms });
    for (name, configs) in
        [(TOPIC, compacted), (NEIGHBOUR, json!({ "tier.seal.max.age": "3600000" }))]
    {
        let topic = json!({ "name": name, "partitions": 3, "configs": configs });
        site.api(OPERATOR).expect(201, "POST /v1/topics", &topic)?;
    }
    Ok(())
}

fn batch(records: &[(&str, Option<&str>)]) -> Result<Bytes> {
    let mut builder = RecordBatchBuilder::new(Codec::Zstd);
    for (key, value) in records {
        builder.append(now(), Some(key.as_bytes()), value.map(str::as_bytes), &[])?;
    }
    Ok(builder.build()?)
}

fn secret(person: &str) -> String {
    format!("address-of-{person}")
}

/// The value shares its batch, its journal file and its tail with records that stay.
fn write(site: &Site, person: &str) -> Result<()> {
    let kafka = site.kafka(OPERATOR)?;
    let friend = format!("friend-of-{person}");
    for partition in 0..3 {
        let records = batch(&[(person, Some(&secret(person))), (&friend, Some(&friend))])?;
        kafka.produce(TOPIC, partition, records)?;
        kafka.produce(NEIGHBOUR, partition, batch(&[(&friend, Some(&friend))])?)?;
    }
    point(site).map(drop)
}

fn delete(site: &Site, person: &str) -> Result<()> {
    for partition in 0..3 {
        eventually(|| site.kafka(OPERATOR)?.produce(TOPIC, partition, batch(&[(person, None)])?))?;
    }
    Ok(())
}

fn forget(site: &Site, flags: &str) -> Result<Value> {
    let words = format!("topic forget {TOPIC} --output json {flags}");
    let ended = site.admin(OPERATOR, words.trim())?.finish()?;
    let result: Value = serde_json::from_str(&ended.stdout).with_context(|| ended.all())?;
    let is_gone = result["gone_before_ms"] == result["before_ms"];
    ensure!(
        ended.is_success() == is_gone && is_gone == (result["holders"] == json!([])),
        "{result}"
    );
    Ok(result)
}

fn expect_holder(site: &Site, kind: &str) -> Result<Value> {
    let result = forget(site, "")?;
    let mut holders = result["holders"].as_array().into_iter().flatten();
    ensure!(holders.any(|holder| holder["kind"] == kind), "no {kind} in {result}");
    Ok(result)
}

fn expect_gone(site: &Site, person: &str) -> Result<()> {
    let found = [site.search_disks(&secret(person))?, site.search_store(&secret(person))?].concat();
    ensure!(found.is_empty(), "the value is still in {found:?}");
    let kafka = site.kafka(OPERATOR)?;
    for partition in 0..3 {
        let mut friends = kafka.values(TOPIC, partition)?;
        friends.retain(|value| value.starts_with("friend"));
        ensure!(friends.contains(&format!("friend-of-{person}")), "{friends:?} are left");
        ensure!(friends == kafka.values(NEIGHBOUR, partition)?, "{friends:?} are left");
    }
    Ok(())
}

fn everywhere(site: &Site) -> Result<()> {
    write(site, "ann")?;
    site.admin(OPERATOR, &format!("tier offload {TOPIC}"))?.output()?;
    // This fills the chunk cache.
    for _ in 0..2 {
        ensure!(site.kafka(OPERATOR)?.values(TOPIC, 0)?.contains(&secret("ann")));
    }
    ensure!(site.search_disks(&secret("ann"))?.len() >= 3, "the search misses the journals");
    ensure!(site.search_store(&secret("ann"))?.len() > 3, "the search misses tails or segments");
    let by_key = |key: &str| {
        site.client(
            OPERATOR,
            &format!("topic forget {TOPIC} --key {key} --wait --admin {}", site.admin_address(1)),
        )
    };
    ensure!(!by_key("an")?.finish()?.is_success(), "a key that does not exist is forgotten");
    by_key("ann")?.output()?;
    expect_gone(site, "ann")
}

fn broker_down(site: &mut Site) -> Result<()> {
    write(site, "bob")?;
    site.kill(3)?;
    delete(site, "bob")?;
    let result = expect_holder(site, "broker");
    site.start_again(&[3])?;
    forget(site, &format!("--wait --before {}", result?["before_ms"]))?;
    expect_gone(site, "bob")
}

fn transaction(site: &Site) -> Result<()> {
    write(site, "cyd")?;
    let kafka = site.kafka(OPERATOR)?;
    let start =
        TransactionalProducer::start(Arc::clone(kafka.client()), "open", Duration::from_secs(300));
    let mut producer = kafka.block_on(start)?;
    kafka.block_on(producer.send(TOPIC, 0, batch(&[("other", Some("pending"))])?[..].into()))?;
    delete(site, "cyd")?;
    let result = expect_holder(site, "transaction");
    kafka.block_on(producer.commit("", &Offsets::new(), ""))?;
    // The marker is after that time.
    forget(site, &format!("--wait --before {}", result?["before_ms"]))?;
    ensure!(kafka.values(TOPIC, 0)?.contains(&"pending".to_owned()));
    expect_gone(site, "cyd")
}

fn clone(site: &Site) -> Result<()> {
    write(site, "dan")?;
    site.admin(OPERATOR, &format!("topic clone {TOPIC} copy"))?.output()?;
    delete(site, "dan")?;
    expect_holder(site, "clone")?;
    let result = forget(site, "--wait --except-clones")?;
    ensure!(result["excepted"][0]["kind"] == "clone", "{result}");
    ensure!(site.kafka(OPERATOR)?.values("copy", 0)?.contains(&secret("dan")));
    site.client(OPERATOR, "topic delete copy --yes")?.output()?;
    forget(site, "--wait")?;
    expect_gone(site, "dan")
}

/// From here on, no point expires.
fn points_restore(site: &mut Site) -> Result<()> {
    site.set("tier.trash.retention", "1h");
    (1..=3).try_for_each(|id| site.kill(id))?;
    site.start_again(&[1, 2, 3])?;
    let points = eventually(|| site.api(OPERATOR).column("/v1/tier/restore-points", "time_ms"))?;
    ensure!(!points.is_empty(), "there is no restore point");
    point(site)?;
    for time in points {
        site.admin(OPERATOR, &format!("tier drill --at {time}"))?.output()?;
    }
    Ok(())
}

fn held_by_point(site: &mut Site) -> Result<()> {
    let began = now();
    write(site, "eve")?;
    let before = point(site)?;
    delete(site, "eve")?;
    let result = expect_holder(site, "restore_point")?;
    // The marks of earlier commands have survived the restart.
    let gone_before = result["gone_before_ms"].as_i64().with_context(|| result.to_string())?;
    ensure!(
        gone_before < before && result["holders"][0]["until_ms"].as_i64() > Some(began),
        "{result}"
    );
    ensure!(forget(site, &format!("--before {gone_before}"))?["holders"] == json!([]));
    ensure!(site.search_disks(&secret("eve"))?.is_empty(), "the disks have waited for the point");
    site.check_logs(&[])?;
    restore(site, before)?;
    ensure!(site.kafka(OPERATOR)?.values(TOPIC, 0)?.contains(&secret("eve")));
    Ok(())
}

fn without_command(dir: &Path) -> Result<()> {
    let quick = [("erasure.deleted.delay", "3s"), ("tier.seal.max.age", "2000")];
    let mut site = Site::start(dir, 3, Store::Directory, &[&SETTINGS[..], &quick].concat())?;
    create_topics(&site, "2000")?;
    write(&site, "fay")?;
    site.kill(3)?;
    delete(&site, "fay")?;
    site.start_again(&[3])?;
    eventually(|| expect_gone(&site, "fay"))?;
    site.check_logs(&[])
}

fn locked(dir: &Path) -> Result<()> {
    let (minio, site) = site_with_object_lock(dir, &SETTINGS)?;
    create_topics(&site, "86400000")?;
    write(&site, "gus")?;
    site.admin(OPERATOR, &format!("tier offload {TOPIC}"))?.output()?;
    let segment = key(&minio, ".segment")?;
    let version = version_of(&minio, &segment)?;
    set_legal_hold(&minio, &segment, &version, true)?;
    delete(&site, "gus")?;
    // Restore points keep the object at first.
    eventually(|| expect_holder(&site, "object_lock"))?;
    set_legal_hold(&minio, &segment, &version, false)?;
    forget(&site, "--wait")?;
    let found = crate::suites::tenants::search(&dir.join("minio").join(BUCKET), &[secret("gus")])?;
    ensure!(found.is_empty(), "the value is still in {found:?}");
    Ok(())
}
