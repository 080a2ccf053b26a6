//! A copy that lacks records of its point says so, and exits with status 1.

use anyhow::{Context as _, Result, ensure};

use super::eventually;
use super::node::Node;
use super::promises::expect_failure;
use super::site::Site;
use super::topic::{SEALED, Topic};

const LOST: &str = "a record that is lost";
const MISSING: &str = "20 offsets of orders are not in the object store";

/// Removes every object that has the lost records.
fn lose(site: &Site) -> Result<()> {
    let found = site.find(LOST)?;
    ensure!(!found.is_empty(), "no object has the records");
    Ok(found.iter().try_for_each(|(path, _)| std::fs::remove_file(path))?)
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

/// Nothing but the point before the deletion shows that the topic had further records.
pub(super) fn undelete(site: &mut Site) -> Result<()> {
    let node = start(site)?;
    let orders = Topic::create(&node, "orders", &[])?;
    let kept = orders.write(&node, "kept")?;
    node.snapshot()?;
    orders.write(&node, LOST)?;
    node.snapshot()?;
    // While the store is unavailable, the deletion cannot upload the records as a segment.
    let away = site.dir.join("away");
    std::fs::rename(&site.store, &away)?;
    std::fs::write(&site.store, "")?;
    node.client("topic delete orders")?.output()?;
    std::fs::remove_file(&site.store)?;
    std::fs::rename(&away, &site.store)?;
    lose(site)?;
    eventually(|| node.admin("restore-point list")?.output())?;
    expect_failure(&node.admin("topic undelete orders")?.finish()?, MISSING)?;
    orders.expect(&node, &kept)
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
