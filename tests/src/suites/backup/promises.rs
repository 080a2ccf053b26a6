//! What the commands say about the backup is true.

use anyhow::{Result, ensure};
use serde_json::json;
use strandline_harness::batch::batch_at;
use strandline_harness::command::Finished;
use strandline_harness::latency::LatencyProxy;
use strandline_harness::minio::Minio;
use strandline_protocol::ErrorCode;

use super::eventually;
use super::node::Node;
use super::site::Site;
use super::topic::{NOT_TIERED, SEALED, Topic};
use super::used_offsets::ESTIMATE_MIN;
use crate::shared::common::remove_objects;
use crate::shared::records::Record;
use crate::suites::model::now;

const DAMAGED: &str = "a record that is damaged";

/// The store is lost while the broker has all records, in sealed segments and in open ones.
pub(super) fn adopted_store(site: &mut Site) -> Result<()> {
    let node = site.start()?;
    let open = Topic::create(&node, "open", &[])?;
    let sealed = Topic::create(&node, "sealed", &[SEALED])?;
    Topic::create(&node, "scratch", &[NOT_TIERED])?.write(&node, "scratch")?;
    open.write(&node, "first")?;
    let of_sealed = sealed.write(&node, "first")?;
    sealed.wait_for_segments(&node)?;
    node.snapshot()?;

    std::fs::rename(&site.store, site.dir.join("lost"))?;
    std::fs::create_dir_all(&site.store)?;
    open.write(&node, "second")?;
    node.wait_for_gauge("strandline_tier_blocked", &["cause=\"store_replaced\""])?;
    node.admin("tier adopt --execute")?.output()?;
    let of_open = open.write(&node, "third")?;
    // It may fail while segments are uploaded again, but its first success is a promise.
    let point = eventually(|| node.json("tier snapshot"))?;
    ensure!(point["not_tiered"] == json!(["scratch"]), "the snapshot says {point}");
    node.destroy()?;
    let node = site.start_restored(None)?;
    open.expect(&node, &of_open)?;
    sealed.expect(&node, &of_sealed)
}

/// The former brokers kept everything because of their file, which the new broker does not have.
pub(super) fn retention(site: &mut Site) -> Result<()> {
    let node = site.start()?;
    let ledger = Topic::create(&node, "ledger", &[SEALED])?;
    let records = ledger.write(&node, "old")?;
    ledger.wait_for_segments(&node)?;
    node.snapshot()?;
    node.destroy()?;
    site.set("log.retention.ms", "1");
    let node = site.start_restored(None)?;
    let wait_until_empty = |topic: Topic| {
        eventually(|| {
            ensure!(topic.read(&node)?.is_empty(), "{} has not expired", topic.0);
            Ok(())
        })
    };
    // This shows that retention has run.
    let expiring = Topic::create(&node, "expiring", &[SEALED, ("retention.ms", "1")])?;
    expiring.append(&node, "new")?;
    wait_until_empty(expiring)?;
    ledger.expect(&node, &records)?;
    node.client("cluster config --unset log.retention.ms")?.output()?;
    wait_until_empty(ledger)
}

/// A topic is created after the last routine point.
pub(super) fn stopped(site: &mut Site) -> Result<()> {
    site.set("tier.tail.interval", "3600000");
    let mut node = site.node()?;
    site.start_until_point(&mut node)?;
    let orders = Topic::create(&node, "orders", &[])?;
    let records = orders.write(&node, "order")?;
    node.stop()?;
    orders.expect(&site.start_restored(None)?, &records)
}

/// A broker starts from an older disk, and the comparison with the store takes several seconds.
pub(super) fn slow_store(site: &mut Site) -> Result<()> {
    let minio = Minio::start(&site.dir.join("minio"))?;
    let address = minio.endpoint().replace("http://", "");
    let proxy = LatencyProxy::start(address.parse()?)?;
    let url = minio.tier("slow", "tier").replace(&address, &proxy.address().to_string());
    site.set("tier.url", &url);
    site.set("tier.create.bucket", "true");
    let mut node = site.start()?;
    let orders = Topic::create(&node, "orders", &[])?;
    orders.write(&node, "shared")?;
    node.snapshot()?;
    node.save_disk()?;
    node.start()?;
    orders.write(&node, "newer")?;
    node.snapshot()?;
    node.revert_disk()?;
    proxy.set_delay_ms(300);
    node.start()?;
    orders.expect_rejection(&[node], ErrorCode::KafkaStorageError)
}

/// The command in `words` passes, and fails once a tail object is damaged.
pub(super) fn finds_damage(site: &mut Site, words: &str) -> Result<()> {
    let node = site.start()?;
    write_tails(&node)?;
    node.admin(words)?.output()?;
    damage(site)?;
    expect_failure(&node.admin(words)?.finish()?, "orders")
}

pub(super) fn restore_with_damage(site: &mut Site) -> Result<()> {
    let node = site.start()?;
    let records = write_tails(&node)?;
    node.destroy()?;
    damage(site)?;
    let mut node = site.node()?;
    expect_failure(&node.restore(None)?, ".tail")?;
    node.start()?;
    let is_damaged =
        |record: &Record| record.value.as_ref().is_some_and(|value| value.starts_with(DAMAGED));
    for intact in records.split(is_damaged) {
        let (Some(first), Some(last)) = (intact.first(), intact.last()) else {
            continue;
        };
        let (from, until) = (first.offset, last.offset + 1);
        let consume = format!("consume orders --from-offset {from} --until-offset {until}");
        let found = node.client(&consume)?.output()?;
        let wanted = intact.iter().filter_map(|record| record.value.as_deref());
        ensure!(found.lines().eq(wanted), "offsets {from} to {until} are {found:?}");
    }
    Ok(())
}

/// Writes three tail objects, and returns their records.
fn write_tails(node: &Node) -> Result<Vec<Record>> {
    let (orders, mut records) = (Topic::create(node, "orders", &[])?, Vec::new());
    for text in ["earlier", DAMAGED, "later"] {
        records = orders.write(node, text)?;
        node.snapshot()?;
    }
    Ok(records)
}

/// Changes one byte of a record in the second tail object.
fn damage(site: &Site) -> Result<()> {
    let found = site.find(DAMAGED)?;
    ensure!(!found.is_empty(), "no object has the record");
    for (path, position) in found {
        let mut bytes = std::fs::read(&path)?;
        bytes[position] ^= 1;
        let changed = site.dir.join("changed");
        std::fs::write(&changed, bytes)?;
        std::fs::rename(changed, path)?;
    }
    Ok(())
}

/// Checks that a command has exited with 1, and has named what is damaged.
pub(super) fn expect_failure(finished: &Finished, name: &str) -> Result<()> {
    let (code, said) = (finished.status.and_then(|status| status.code()), finished.all());
    ensure!(code == Some(1) && said.contains(name), "it exits with {code:?}, and says: {said}");
    Ok(())
}

/// The first snapshot has found all objects, which says nothing about the second.
pub(super) fn lost_segments(site: &mut Site) -> Result<()> {
    let mut node = site.start()?;
    let orders = Topic::create(&node, "orders", &[SEALED, ("local.retention.ms", "1")])?;
    orders.write(&node, "first")?;
    orders.wait_for_segments(&node)?;
    eventually(|| {
        let offsets = node.client("tier show orders --output json")?.output()?;
        let offsets: serde_json::Value = serde_json::from_str(&offsets)?;
        ensure!(offsets["local_start"].as_i64() > Some(0), "{offsets}");
        Ok(())
    })?;
    node.snapshot()?;
    // The repair would restore the segments from the tails.
    remove_objects(site.objects("tail")?.into_iter().chain(site.objects("segment")?))?;
    expect_failure(&node.admin("tier snapshot")?.finish()?, "is missing")?;
    expect_failure(&node.admin("tier verify")?.finish()?, "damaged")?;
    node.kill()?;
    node.start()?;
    let report = node.json("status")?["health"]["findings"].to_string();
    ensure!(report.contains("damaged_objects"), "a restart has hidden the damage: {report}");
    Ok(())
}

/// Three tails of one partition are in flight when the cluster is destroyed, and the second has not arrived.
pub(super) fn unfinished_tail(site: &mut Site) -> Result<()> {
    site.set("memory", "4GiB");
    site.set("tier.tail.interval", "3600000");
    let mut node = site.node()?;
    site.start_until_point(&mut node)?;
    let topic = Topic::create(&node, "orders", &[])?;
    topic.write(&node, "first")?;
    node.snapshot()?;
    let (points, mut wire) = (site.objects("point")?, node.wire()?);
    for seed in 0..40 {
        wire.produce_anywhere(topic.0, 0, &batch_at(now(), 1, 1_000_000, seed))?;
        if seed == 20 {
            topic.append(&node, "in the second tail")?;
        }
    }
    node.snapshot()?;
    node.destroy()?;
    let second = site.find("in the second tail")?.into_iter().map(|(path, _)| path);
    second.chain(&site.objects("point")? - &points).try_for_each(std::fs::remove_file)?;
    let node = site.start_restored(None)?;
    // The first batch, and as many as fill the first object.
    let end = eventually(|| node.wire()?.list_offset(topic.0, 0, -1))?;
    ensure!(end == 20 + 17 + ESTIMATE_MIN, "the topic ends at {end}");
    Ok(())
}

/// The first of three tails never arrives. An undelete discards the others, also for the next one.
pub(super) fn discarded_tails(site: &mut Site) -> Result<()> {
    site.set("memory", "4GiB");
    site.set("tier.tail.interval", "3600000");
    let mut node = site.node()?;
    site.start_until_point(&mut node)?;
    let topic = Topic::create(&node, "orders", &[])?;
    topic.write(&node, "first")?;
    node.snapshot()?;
    let (points, mut wire) = (site.objects("point")?, node.wire()?);
    topic.append(&node, "in the unfinished tail")?;
    for seed in 0..40 {
        wire.produce_anywhere(topic.0, 0, &batch_at(now(), 10, 100_000, seed))?;
    }
    node.snapshot()?;
    let unfinished = site.find("in the unfinished tail")?.into_iter().map(|(path, _)| path);
    remove_objects(unfinished.chain(&site.objects("point")? - &points))?;
    // Otherwise the deletion would upload a segment with all records.
    node.client("topic alter orders --set remote.log.copy.disable=true")?.output()?;
    let delete_and_undelete = || {
        node.client("topic delete orders")?.output()?;
        node.admin("topic undelete orders")?.output()?;
        eventually(|| node.wire()?.list_offset(topic.0, 0, -1))
    };
    delete_and_undelete()?;
    ensure!(topic.read(&node)?.len() == 20, "records after the unfinished tail have returned");
    let end = node.wire()?.produce_anywhere(topic.0, 0, &batch_at(now(), 280, 10, 0))? + 280;
    topic.delete_records(&node)?;
    ensure!(delete_and_undelete()? == end, "discarded records have returned");
    Ok(())
}

/// The records are only in a tail, which every later point must name, also after a restart.
pub(super) fn paused_uploads(site: &mut Site) -> Result<()> {
    let mut node = site.start()?;
    let topic = Topic::create(&node, "orders", &[])?;
    let uploaded = topic.write(&node, "before the pause")?;
    node.snapshot()?;
    node.client("topic alter orders --set remote.log.copy.disable=true")?.output()?;
    let end = topic.append(&node, "after the pause")?;
    node.snapshot()?;
    node.kill()?;
    site.start_until_point(&mut node)?;
    for command in ["tier drill", "tier snapshot"] {
        let said = eventually(|| node.admin(command)?.output())?;
        ensure!(
            said.contains("(remote.log.copy.disable): orders") && !said.contains("storage.enable"),
            "{command} says: {said}"
        );
    }
    node.destroy()?;
    ensure!(site.find("after the pause")?.is_empty(), "the uploads have continued");
    // Each restored cluster has a backup of its own, which must have the records too.
    let mut node = site.start_restored(None)?;
    for with_time in [false, true] {
        topic.expect(&node, &uploaded)?;
        let at_ms = node.snapshot()?;
        node.destroy()?;
        node = site.start_restored(with_time.then_some(at_ms))?;
    }
    topic.expect(&node, &uploaded)?;
    let next = topic.append(&node, "after the restore")?;
    ensure!(next >= end + 20, "offsets were used again: the topic ends at {next}");
    let point = eventually(|| node.json("tier snapshot"))?;
    ensure!(point["outcome"]["gaps"][0]["offsets"] == 20, "the snapshot says {point}");
    node.client("topic alter orders --set remote.log.copy.disable=false")?.output()?;
    let all = topic.write(&node, "after the end of the pause")?;
    node.snapshot()?;
    node.destroy()?;
    topic.expect(&site.start_restored(None)?, &all)
}

/// A cluster cannot take this setting from its metadata, so the operator has to decide on it.
pub(super) fn static_retention(site: &mut Site) -> Result<()> {
    const NAME: &str = "offsets.retention.minutes";
    let mut node = site.node()?;
    let set = |node: &Node, minutes: u32| {
        let config = std::fs::read_to_string(node.config())?;
        std::fs::write(node.config(), format!("{config}{NAME:?} = \"{minutes}\"\n"))
    };
    set(&node, 100_000)?;
    node.start()?;
    let orders = Topic::create(&node, "orders", &[])?;
    let records = orders.write(&node, "kept")?;
    node.snapshot()?;
    node.destroy()?;
    let mut node = site.restore(None)?;
    node.start_in_vain(&format!("{NAME}=100000"))?;
    set(&node, 60)?;
    node.start()?;
    orders.expect(&node, &records)
}
