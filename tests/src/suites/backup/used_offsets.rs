//! A restore gives no offset to a second record, and leaves no gap where nothing is lost.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use strandline_client::LATEST;

use super::eventually;
use super::node::Node;
use super::site::Site;
use super::topic::{NOT_TIERED, Topic};

/// What a restore skips at least if it does not know where a partition ended.
pub(super) const ESTIMATE_MIN: i64 = 100_000;

/// The offsets of one batch.
const BATCH: i64 = 20;

/// Starts a broker that uploads only when it is asked to, or stops.
pub(super) fn start(site: &mut Site) -> Result<(Node, Topic)> {
    site.set("tier.tail.interval", "3600000");
    let mut node = site.node()?;
    site.start_until_point(&mut node)?;
    let orders = Topic::create(&node, "orders", &[])?;
    Ok((node, orders))
}

/// Restores and starts a broker, and returns it with the number of offsets that it says are skipped.
fn restore(site: &mut Site, at_ms: Option<i64>) -> Result<(Node, i64)> {
    let mut node = site.node()?;
    let restore = node.configured("cluster restore --yes --output json")?;
    let rows: Value =
        serde_json::from_str(&restore.args(at_ms.map(|at| format!("--at={at}"))).output()?)?;
    node.start()?;
    Ok((node, rows[0]["skipped"].as_i64().context("the report has no skipped offsets")?))
}

pub(super) fn read_as(node: &Node, group: &str, count: i64) -> Result<String> {
    node.client(&format!("consume orders --group {group} --max-records {count}"))?.output()
}

fn committed(node: &Node, group: &str) -> Result<i64> {
    let described = node.client(&format!("group describe {group} --output json"))?;
    let rows: Value = serde_json::from_str(&described.output()?)?;
    rows["offsets"][0]["committed"].as_i64().with_context(|| format!("{group} has {rows}"))
}

pub(super) fn after_crash(site: &mut Site) -> Result<()> {
    let (node, orders) = start(site)?;
    let kept = orders.write(&node, "kept")?;
    read_as(&node, "behind", 5)?;
    read_as(&node, "current", BATCH)?;
    node.snapshot()?;
    orders.write(&node, "lost")?;
    node.destroy()?;
    let (node, skipped) = restore(site, None)?;
    ensure!(skipped == ESTIMATE_MIN, "{skipped} offsets are skipped");
    orders.expect(&node, &kept)?;
    let offsets =
        [eventually(|| committed(&node, "behind"))?, eventually(|| committed(&node, "current"))?];
    ensure!(offsets == [5, BATCH + skipped], "the groups are at {offsets:?}");
    let end = orders.append(&node, "new")?;
    ensure!(end == 2 * BATCH + skipped, "the new records end at {end}");
    let read = node.client(&format!("consume orders --offset {}", 2 * BATCH))?.output()?;
    ensure!(read.lines().count() == 20, "a reader of the lost records gets {read}");
    // This broker is lost before its first restore point, too.
    node.destroy()?;
    let (node, _) = restore(site, None)?;
    let next = eventually(|| node.wire()?.list_offset(orders.0, 0, LATEST))?;
    ensure!(next >= end, "offsets from {next} are used again, up to {end}");
    Ok(())
}

pub(super) fn untiered(site: &mut Site) -> Result<()> {
    let node = site.start()?;
    let orders = Topic::create(&node, "orders", &[NOT_TIERED])?;
    orders.write(&node, "lost")?;
    read_as(&node, "behind", 5)?;
    node.snapshot()?;
    node.destroy()?;
    let (node, _) = restore(site, None)?;
    orders.write(&node, "new")?;
    let next = read_as(&node, "behind", 1)?;
    ensure!(next.trim() == "new-0", "the group continues with {next}");
    Ok(())
}

pub(super) fn after_clean_stop(site: &mut Site) -> Result<()> {
    let (mut node, orders) = start(site)?;
    orders.write(&node, "first")?;
    let at = node.snapshot()?;
    orders.write(&node, "second")?;
    node.stop()?;
    let (mut node, skipped) = restore(site, None)?;
    ensure!(skipped == 0, "{skipped} offsets are skipped although nothing is lost");
    ensure!(orders.append(&node, "third")? == 3 * BATCH, "the records have a gap");
    node.stop()?;
    let (mut node, skipped) = restore(site, Some(at))?;
    ensure!(skipped == 2 * BATCH, "{skipped} offsets are skipped, not the discarded ones");
    node.stop()?;
    // The record of that stop must not outlast the next start.
    node.start()?;
    let end = orders.append(&node, "lost")?;
    node.destroy()?;
    let (node, _) = restore(site, None)?;
    let next = eventually(|| node.wire()?.list_offset(orders.0, 0, LATEST))?;
    ensure!(next >= end, "offsets from {next} are used again, up to {end}");
    Ok(())
}

pub(super) fn cluster_stop(site: &mut Site) -> Result<()> {
    let mut nodes = super::clusters::found(site)?;
    let orders = Topic::create(&nodes[0], "orders", &[])?;
    orders.wait_for_replicas(&nodes)?;
    orders.write(&nodes[0], "first")?;
    nodes[0].snapshot()?;
    nodes.iter_mut().try_for_each(Node::stop)?;
    let (_, skipped) = restore(site, None)?;
    ensure!(skipped == 0, "{skipped} offsets are skipped although nothing is lost");
    Ok(())
}
