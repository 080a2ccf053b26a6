//! The remedies of the runbook keep what a disk or the store still has.

use anyhow::{Context, Result, ensure};

use super::clusters::{found, grow, start_all};
use super::eventually;
use super::node::Node;
use super::promises::expect_failure;
use super::site::{Objects, Site};
use super::topic::{NOT_TIERED, ONE_IN_SYNC, Topic};

/// Three brokers stop one after another, and the last one loses its disk.
pub(super) fn last_disk(site: &mut Site) -> Result<()> {
    let mut nodes = found(site)?;
    let ids = nodes.iter().map(Node::id).collect::<Result<Vec<_>>>()?;
    let eligible = Topic::create_at(&nodes[0], "eligible", &ids, &[NOT_TIERED])?;
    let longest = Topic::create_at(&nodes[0], "longest", &ids, &[NOT_TIERED, ONE_IN_SYNC])?;
    let stored = Topic::create_at(&nodes[0], "stored", &ids[2..], &[ONE_IN_SYNC])?;
    for topic in [eligible, longest] {
        topic.write(&nodes[0], "first")?;
        topic.wait_for_replicas(&nodes)?;
    }
    nodes[0].stop()?;
    let of_eligible = eligible.write(&nodes[1], "second")?;
    let of_longest = longest.write(&nodes[1], "second")?;
    let of_stored = stored.write(&nodes[1], "in-a-tail")?;
    site.wait_for_text("in-a-tail-0")?;
    nodes[1].stop()?;
    nodes.remove(2).destroy()?;
    start_all(&mut nodes)?;
    eligible.expect(&nodes[0], &of_eligible)?;
    nodes.push(site.start()?);

    let replace = format!("cluster replace {} --unclean", ids[2]);
    let status = nodes[0].admin("cluster status")?.finish()?.all();
    ensure!(status.contains(&replace), "the status names no remedy: {status}");
    // A broker that is still claiming the store would write its owner object into the next one.
    for node in &nodes {
        expect_failure(&node.admin("tier snapshot")?.finish()?, "it has no leader")?;
    }
    // An empty mount point is not a store without tails.
    let aside = site.dir.join("aside");
    std::fs::rename(&site.store, &aside)?;
    expect_failure(&nodes[0].client(&replace)?.finish()?, "cannot recover stored-0")?;
    if site.store.exists() {
        std::fs::remove_dir_all(&site.store)?;
    }
    std::fs::rename(aside, &site.store)?;
    let report = nodes[0].client(&replace)?.finish()?.succeeded()?.all();
    ensure!(report.contains("offsets from the object store"), "it reports: {report}");
    longest.expect(&nodes[0], &of_longest)?;
    stored.expect(&nodes[0], &of_stored)?;
    ensure!(stored.write(&nodes[0], "later")?.starts_with(&of_stored), "offsets are used again");
    Ok(())
}

/// The survivor has the metadata of the last restore point, but not the records of later tails.
pub(super) fn lost_majority(site: &mut Site) -> Result<()> {
    let mut nodes = found(site)?;
    site.wait_for_new("point", &Objects::new())?;
    let orders = Topic::create(&nodes[0], "orders", &[])?;
    orders.write(&nodes[0], "first")?;
    nodes[0].snapshot()?;
    Topic::create(&nodes[0], "after-the-point", &[])?.wait_for_replicas(&nodes)?;
    let mut survivor = nodes.pop().context("no broker")?;
    let lost = format!("{},{}", nodes[0].id()?, nodes[1].id()?);
    survivor.kill()?;
    let records = orders.write(&nodes[0], "in-a-tail")?;
    site.wait_for_text("in-a-tail-0")?;
    nodes.into_iter().try_for_each(Node::destroy)?;

    survivor.configured("cluster recover --yes")?.args(["--lost", &lost]).output()?;
    survivor.start()?;
    orders.expect(&survivor, &records)?;
    let mut nodes = vec![survivor];
    grow(site, &mut nodes)?;
    for id in lost.split(',') {
        nodes[0].client(&format!("cluster replace {id}"))?.output()?;
    }
    ensure!(orders.write(&nodes[0], "later")?.starts_with(&records), "offsets are used again");
    nodes[0].snapshot().map(drop)
}

/// A restore point is made while a partition has no leader.
pub(super) fn uncertain_point(site: &mut Site) -> Result<()> {
    let mut nodes = found(site)?;
    let credits = Topic::create_at(&nodes[0], "credits", &[nodes[2].id()?], &[ONE_IN_SYNC])?;
    credits.write(&nodes[0], "credit")?;
    let certain = nodes[0].snapshot()?;
    nodes.remove(2).destroy()?;
    expect_failure(&nodes[0].admin("tier snapshot")?.finish()?, "credits-0")?;
    expect_failure(&nodes[0].admin("tier drill")?.finish()?, "credits-0")?;
    nodes.into_iter().try_for_each(Node::destroy)?;
    expect_failure(&site.node()?.restore(None)?, "credits-0")?;
    site.restore(Some(certain)).map(drop)
}

/// A restore is rehearsed with the file of a running cluster, which then takes its bucket back.
pub(super) fn rehearsal(site: &mut Site) -> Result<()> {
    let mut nodes = found(site)?;
    let orders = Topic::create(&nodes[0], "orders", &[])?;
    orders.write(&nodes[0], "before")?;
    nodes[0].snapshot()?;
    let mut rehearsal = site.node()?;
    let said = rehearsal.restore(None)?.succeeded()?.all();
    ensure!(said.contains("--copy-of"), "the restore says: {said}");
    rehearsal.start()?;
    let rehearsed = Topic::create_at(&rehearsal, "rehearsed", &[rehearsal.id()?], &[ONE_IN_SYNC])?;
    rehearsed.write(&rehearsal, "test")?;
    rehearsal.snapshot()?;
    rehearsal.destroy()?;

    let records = orders.write(&nodes[0], "meanwhile")?;
    ensure!(!nodes[0].admin("tier snapshot")?.finish()?.is_success(), "it has kept the bucket");
    eventually(|| nodes[0].admin("tier adopt --execute")?.output())?;
    nodes[0].snapshot()?;
    // A broker that starts before the cluster has taken `cluster.join` back is refused.
    nodes.push(eventually(|| site.start())?);
    nodes.into_iter().try_for_each(Node::destroy)?;
    orders.expect(&site.start_restored(None)?, &records)
}
