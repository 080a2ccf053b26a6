//! A copy that lacks records of its point says so, and exits with status 1.

use anyhow::{Context as _, Result, anyhow, ensure};
use strandline_harness::http::{get_ok, metric_sum};

use super::eventually;
use super::node::Node;
use super::promises::expect_failure;
use super::site::Site;
use super::topic::{ONE_IN_SYNC, SEALED, Topic};
use super::used_offsets::read_as;
use crate::shared::common::remove_objects;

const LOST: &str = "a record that is lost";
const MISSING: &str = "20 offsets of orders are not in the object store";

/// Removes every object that has the lost records.
fn lose(site: &Site) -> Result<()> {
    let found = site.find(LOST)?;
    ensure!(!found.is_empty(), "no object has the records");
    remove_objects(found.into_iter().map(|(path, _)| path))
}

fn take_store_away(site: &Site) -> Result<()> {
    std::fs::rename(&site.store, site.dir.join("away"))?;
    Ok(std::fs::write(&site.store, "")?)
}

fn bring_store_back(site: &Site) -> Result<()> {
    std::fs::remove_file(&site.store)?;
    Ok(std::fs::rename(site.dir.join("away"), &site.store)?)
}

/// Starts a broker that makes no further restore point by itself.
fn start(site: &mut Site) -> Result<Node> {
    let mut node = site.node()?;
    site.start_until_point(&mut node)?;
    Ok(node)
}

pub(super) fn clone(site: &mut Site) -> Result<()> {
    let node = start(site)?;
    // Without a local copy, the broker cannot repair the loss.
    let orders = Topic::create(&node, "orders", &[SEALED])?;
    orders.write(&node, LOST)?;
    node.admin("tier offload orders")?.output()?;
    let at = node.snapshot()?;
    node.admin(&format!("topic clone orders whole --at {at}"))?.output()?;
    lose(site)?;
    expect_failure(&node.admin(&format!("topic clone orders then --at {at}"))?.finish()?, MISSING)?;
    expect_failure(&node.admin("topic clone orders now")?.finish()?, MISSING)?;
    expect_failure(&site.node()?.restore(Some(at))?, MISSING)
}

pub(super) fn undelete(site: &mut Site) -> Result<()> {
    let node = start(site)?;
    let orders = Topic::create(&node, "orders", &[])?;
    let kept = orders.write(&node, "kept")?;
    node.snapshot()?;
    orders.write(&node, LOST)?;
    node.snapshot()?;
    // While the store is unavailable, the deletion cannot upload the records as a segment.
    take_store_away(site)?;
    node.client("topic delete orders")?.output()?;
    bring_store_back(site)?;
    lose(site)?;
    eventually(|| node.admin("restore-point list")?.output())?;
    expect_failure(&node.admin("topic undelete orders")?.finish()?, MISSING)?;
    orders.expect(&node, &kept)
}

/// The leader tells where the topic ended, although no object and no point does.
pub(super) fn long_outage(site: &mut Site) -> Result<()> {
    let node = start(site)?;
    let orders = Topic::create(&node, "orders", &[])?;
    let kept = orders.write(&node, "kept")?;
    node.snapshot()?;
    take_store_away(site)?;
    let end = orders.append(&node, LOST)?;
    node.client("topic delete orders")?.output()?;
    bring_store_back(site)?;
    eventually(|| node.admin("restore-point list")?.output())?;
    expect_failure(&node.admin("topic undelete orders")?.finish()?, MISSING)?;
    orders.expect(&node, &kept)?;
    ensure!(
        orders.append(&node, "new")? == end + 20,
        "the new records do not follow the lost ones"
    );
    Ok(())
}

pub(super) fn no_leader(site: &mut Site) -> Result<()> {
    site.set("tier.tail.interval", "3600000");
    let mut nodes = super::clusters::found(site)?;
    let orders = Topic::create_at(&nodes[0], "orders", &[nodes[2].id()?], &[ONE_IN_SYNC])?;
    let kept = orders.write(&nodes[0], "kept")?;
    nodes[0].snapshot()?;
    let end = orders.append(&nodes[0], LOST)?;
    nodes[2].kill()?;
    eventually(|| nodes[0].client("topic delete orders")?.output())?;
    expect_failure(&nodes[0].admin("topic undelete orders")?.finish()?, "any records of orders-0")?;
    orders.expect(&nodes[0], &kept)?;
    ensure!(
        orders.append(&nodes[0], "new")? >= end + 20,
        "the offsets of the lost records are used again"
    );
    Ok(())
}

/// No restore point has the offset.
pub(super) fn undeleted_groups(site: &mut Site) -> Result<()> {
    let mut node = start(site)?;
    Topic::create(&node, "orders", &[])?.write(&node, "order")?;
    read_as(&node, "billing", 5)?;
    node.client("topic delete orders")?.output()?;
    node.stop()?;
    node.start()?;
    eventually(|| node.admin("restore-point list")?.output())?;
    node.admin("topic undelete orders")?.output()?;
    let next = read_as(&node, "billing", 1)?;
    ensure!(next.trim() == "order-5", "the group continues with {next}");
    Ok(())
}

/// A deletion repeats an upload that fails at once, so a short outage leaves no gap.
pub(super) fn short_outage(site: &mut Site) -> Result<()> {
    site.set("tier.tail.interval", "3600000");
    let node = start(site)?;
    let orders = Topic::create(&node, "orders", &[])?;
    node.snapshot()?;
    let written = orders.write(&node, "only on the disk")?;
    let failures = || -> Result<f64> {
        let metrics = get_ok(&node.admin_address, "/metrics")?;
        Ok(metric_sum(&metrics, "strandline_tier_request_errors_total", &[]))
    };
    let before = failures()?;
    take_store_away(site)?;
    let deletion = node.client("topic delete orders")?;
    let deletion = std::thread::spawn(|| deletion.output());
    eventually(|| {
        ensure!(failures()? > before, "no request to the store has failed");
        Ok(())
    })?;
    bring_store_back(site)?;
    deletion.join().map_err(|_| anyhow!("the deletion panicked"))??;
    node.admin("topic undelete orders")?.output()?;
    orders.expect(&node, &written)
}

/// A paused topic that a default of the lost brokers tiered is uploaded again when it is resumed.
pub(super) fn resumed(site: &mut Site) -> Result<()> {
    site.set("tier.default.enable", "true");
    let node = start(site)?;
    // A topic that is older than the first point would get the config itself.
    node.snapshot()?;
    let orders = Topic::create(&node, "orders", &[])?;
    orders.write(&node, "before the pause")?;
    node.snapshot()?;
    node.client("topic alter orders --set remote.log.copy.disable=true")?.output()?;
    node.snapshot()?;
    node.destroy()?;
    site.set("tier.default.enable", "false");
    let node = site.start_restored(None)?;
    let resume = "topic alter orders --set remote.log.copy.disable=false";
    eventually(|| node.client(resume)?.output())?;
    let written = orders.write(&node, "after the pause")?;
    node.snapshot()?;
    node.destroy()?;
    orders.expect(&site.start_restored(None)?, &written)
}

/// The records that were uploaded before a pause are promised, unlike the later ones.
pub(super) fn paused(site: &mut Site) -> Result<()> {
    let node = start(site)?;
    Topic::create(&node, "orders", &[])?.write(&node, LOST)?;
    node.snapshot()?;
    node.client("topic alter orders --set remote.log.copy.disable=true")?.output()?;
    let at = node.snapshot()?;
    node.destroy()?;
    lose(site)?;
    expect_failure(&site.node()?.restore(Some(at))?, "20 offsets of orders")
}

pub(super) fn damaged_point(site: &mut Site) -> Result<()> {
    let node = start(site)?;
    let orders = Topic::create(&node, "orders", &[])?;
    orders.write(&node, "first")?;
    node.snapshot()?;
    let before = site.objects("point")?;
    orders.write(&node, "second")?;
    let at = node.snapshot()?;
    let point = site.wait_for_new("point", &before)?.pop_last().context("no point")?;
    std::fs::write(point, "damaged")?;
    let cloned = node.admin(&format!("topic clone orders then --at {at}"))?.finish()?;
    expect_failure(&cloned, "an earlier one was used")?;
    expect_failure(&site.node()?.restore(Some(at))?, "an earlier one was used")
}
