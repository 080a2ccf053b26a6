//! Three brokers with the README's configuration lose all their disks, most of them, or their newest data.

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;
use strandline_client::ACKS_LEADER;
use strandline_harness::batch::batch;
use strandline_harness::wire::Wire;
use strandline_protocol::ErrorCode;

use super::node::Node;
use super::promises::expect_failure;
use super::site::{Objects, Site};
use super::topic::{self, NOT_TIERED, ONE_IN_SYNC, SEALED, Topic};
use super::{eventually, links, manual};
use crate::shared::common::strandline;
use crate::suites::admin::Api;

const BROKERS: usize = 3;

/// The timestamp with which ListOffsets returns the log start offset.
const EARLIEST: i64 = -2;

/// Runs the commands of "Restore three brokers" as the manual has them.
pub(super) fn destroyed(site: &mut Site) -> Result<()> {
    let commands = manual::restore_commands()?;
    let [restore, status, describe] = &commands[..] else {
        bail!("the manual has other commands than this check knows: {commands:?}");
    };
    let nodes = found(site)?;
    let orders = Topic::create(&nodes[0], "orders", &[])?;
    let sealed = Topic::create(&nodes[0], "sealed", &[SEALED])?;
    let of_sealed = sealed.write(&nodes[0], "sealed")?;
    site.wait_for_new("segment", &Objects::new())?;
    let records = orders.write(&nodes[0], "first")?;
    nodes[0].snapshot()?;
    nodes.into_iter().try_for_each(Node::destroy)?;

    let mut nodes = vec![site.node()?];
    let restore = restore.replace(manual::CONFIG_FILE, &nodes[0].config().to_string_lossy());
    // Without a terminal, this option is the confirmation.
    strandline(&restore)?.arg("--yes").output()?;
    nodes[0].start()?;
    orders.expect_rejection(&nodes, ErrorCode::NotEnoughReplicas)?;
    orders.expect(&nodes[0], &records)?;
    grow(site, &mut nodes)?;
    for topic in [orders, sealed] {
        topic.wait_for_replicas(&nodes)?;
    }
    ensure!(nodes[1].json(status)?["brokers"].as_array().map(Vec::len) == Some(BROKERS));
    nodes[2].client(&describe.replace("TOPIC", "orders"))?.output()?;
    // It was the only one with the restored records.
    nodes.remove(0).destroy()?;
    sealed.expect(&nodes[0], &of_sealed)?;
    orders.expect(&nodes[0], &records)?;
    let all = orders.write(&nodes[0], "second")?;
    ensure!(all.starts_with(&records), "a write has replaced restored records");
    Ok(())
}

/// New replicas of a partition whose log starts inside a batch.
pub(super) fn deleted_within_batch(site: &mut Site) -> Result<()> {
    let mut nodes = found(site)?;
    eventually(|| nodes[0].client("topic create cut --replication-factor 2")?.output())?;
    let all = nodes.iter().map(Node::bootstrap).collect::<Vec<_>>().join(",");
    eventually(|| Wire::connect(&all)?.produce_anywhere("cut", 0, &batch(10, 100, 1)))?;
    let placement = |node: &Node| Ok::<_, anyhow::Error>(node.wire()?.placements("cut")?.remove(0));
    let ids = nodes.iter().map(Node::id).collect::<Result<Vec<_>>>()?;
    let index_of = |id: i32| ids.iter().position(|of| *of == id).context("no such broker");
    let before = placement(&nodes[0])?.replicas;
    eventually(|| {
        nodes[index_of(placement(&nodes[0])?.leader)?].wire()?.delete_records("cut", 0, 5)
    })?;
    let new = ids.iter().find(|id| !before.contains(id)).context("all have a replica")?;
    let drain = nodes[0].client(&format!("cluster drain {}", before[0]))?;
    drain.timeout(super::TIMEOUT).output()?;
    nodes[index_of(before[1])?].kill()?;
    let leader = &nodes[index_of(*new)?];
    let start = eventually(|| leader.wire()?.list_offset("cut", 0, EARLIEST))?;
    ensure!(start == 5, "on the new replica the log starts at {start}");
    Ok(())
}

/// The high watermark moves after the last write to the leader's journal has been uploaded.
pub(super) fn committed_late(site: &mut Site) -> Result<()> {
    // A restore point would upload the records too.
    site.set("tier.restore.interval", "3600000");
    let mut nodes = found(site)?;
    site.wait_for_new("point", &Objects::new())?;
    let ids = nodes.iter().map(Node::id).collect::<Result<Vec<_>>>()?;
    Topic::create_at(&nodes[0], "held", &ids, &[("min.insync.replicas", "3")])?;
    Topic::create_at(&nodes[0], "free", &ids[..1], &[ONE_IN_SYNC])?;
    Topic("held").write(&nodes[0], "first")?;
    nodes[2].kill()?;
    eventually(|| {
        nodes[0].with_client(async |client| {
            Ok(client.produce_with_acks("held", 0, topic::batch("late")?, ACKS_LEADER).await?)
        })
    })?;
    Topic("free").write(&nodes[0], "witness")?;
    site.wait_for_text("witness-0")?;
    nodes[2].start()?;
    site.wait_for_text("late-0")
}

/// The only broker that is left was down while the others uploaded more records.
pub(super) fn stale_survivor(site: &mut Site) -> Result<()> {
    site.set("tier.tail.interval", "3600000");
    let mut nodes = found(site)?;
    let orders = Topic::create(&nodes[0], "orders", &[SEALED])?;
    let scratch = Topic::create(&nodes[0], "scratch", &[NOT_TIERED])?;
    orders.write(&nodes[0], "first")?;
    let of_scratch = scratch.write(&nodes[0], "scratch")?;
    scratch.wait_for_replicas(&nodes)?;
    orders.wait_for_replicas(&nodes)?;
    let own = Topic::create_at(&nodes[0], "own", &[nodes[2].id()?], &[ONE_IN_SYNC])?;
    own.write(&nodes[0], "uploaded")?;
    nodes[0].snapshot()?;
    let of_own = own.write(&nodes[0], "only-on-its-disk")?;
    let mut survivor = nodes.pop().context("no broker")?;
    let lost = format!("{},{}", nodes[0].id()?, nodes[1].id()?);
    survivor.kill()?;
    let records = orders.write(&nodes[0], "second")?;
    expect_failure(&nodes[0].admin("tier snapshot")?.finish()?, "own-0")?;
    nodes.into_iter().try_for_each(Node::destroy)?;

    let recover = survivor.configured("cluster recover --yes")?.args(["--lost", &lost]);
    expect_failure(&recover.finish()?, "own-0 had no working leader")?;
    survivor.start()?;
    own.expect(&survivor, &of_own)?;
    orders.expect(&survivor, &records)?;
    scratch.expect(&survivor, &of_scratch)
}

/// All brokers start from copies of their disks that lack records which the store has.
pub(super) fn older_disks(site: &mut Site) -> Result<()> {
    let mut nodes = found(site)?;
    let orders = Topic::create(&nodes[0], "orders", &[SEALED])?;
    let shared = orders.write(&nodes[0], "shared")?;
    nodes.iter_mut().try_for_each(Node::save_disk)?;
    start_all(&mut nodes)?;
    // The history that is given up is the longer one, so that joining the two would show.
    for _ in 0..3 {
        orders.write(&nodes[0], "given-up")?;
    }
    nodes[0].snapshot()?;
    nodes.iter_mut().try_for_each(Node::revert_disk)?;

    start_all(&mut nodes)?;
    for node in &nodes {
        node.wait_for_gauge("strandline_tier_blocked", &["cause=\"store_ahead\""])?;
    }
    orders.expect_rejection(&nodes, ErrorCode::KafkaStorageError)?;
    orders.expect(&nodes[0], &shared)?;
    eventually(|| nodes[0].admin("tier adopt --execute")?.output())?;
    let records = orders.write(&nodes[0], "kept")?;
    nodes[0].snapshot()?;
    nodes.into_iter().try_for_each(Node::destroy)?;
    orders.expect(&site.start_restored(None)?, &records)
}

/// Makes the metadata log longer.
fn add_entries(node: &Node, count: u32) -> Result<()> {
    (0..count).try_for_each(|number| {
        let alter = format!("topic alter orders --set max.message.bytes={}", 100_000 + number);
        eventually(|| node.client(&alter)?.output()).map(drop)
    })
}

/// Two brokers have continued from disk snapshots. The third has seen more elections than they, so
/// it wins the next one.
pub(super) fn outvoted_history(site: &mut Site) -> Result<()> {
    let mut nodes = found(site)?;
    let orders = Topic::create(&nodes[0], "orders", &[NOT_TIERED])?;
    orders.wait_for_replicas(&nodes)?;
    for node in &nodes {
        let config = std::fs::read_to_string(node.config())?;
        let without_store = config.lines().filter(|line| !line.contains("tier.url"));
        std::fs::write(node.config(), without_store.collect::<Vec<_>>().join("\n"))?;
    }
    nodes[..2].iter_mut().try_for_each(Node::snapshot_disk)?;
    for _ in 0..6 {
        nodes.iter_mut().try_for_each(Node::kill)?;
        start_all(&mut nodes)?;
    }
    nodes[2].kill()?;
    nodes[..2].iter_mut().try_for_each(Node::revert_disk)?;
    start_all(&mut nodes[..2])?;
    let records = orders.write(&nodes[0], "other")?;
    // A vote does not count if the voter has fewer entries than the candidate has recorded for it.
    add_entries(&nodes[0], 100)?;
    nodes[..2].iter_mut().try_for_each(Node::kill)?;

    nodes[1..].iter_mut().try_for_each(Node::spawn)?;
    nodes[1].wait_for_log("a broker has another history")?;
    nodes[0].start()?;
    nodes[1].wait_until_ready()?;
    nodes[2].wait_for_log("the other brokers have another history")?;
    orders.expect(&nodes[1], &records)
}

/// Two brokers continue from disk snapshots and write restore points, while the third has
/// acknowledged records that they lack.
pub(super) fn two_histories(site: &mut Site) -> Result<()> {
    let mut others = found(site)?;
    let orders = Topic::create(&others[0], "orders", &[])?;
    orders.wait_for_replicas(&others)?;
    others[0].snapshot()?;
    let stored = |site: &Site| anyhow::Ok(&site.objects("point")? | &site.objects("tail")?);
    let (mut newer, shared) = (others.pop().context("no broker")?, stored(site)?);
    let lost = format!("{},{}", others[0].id()?, others[1].id()?);
    others.iter_mut().try_for_each(Node::snapshot_disk)?;
    let records = orders.write(&newer, "acknowledged")?;
    add_entries(&newer, 20)?;
    newer.snapshot()?;
    newer.save_disk()?;
    others.iter_mut().try_for_each(Node::revert_disk)?;
    // The store must not tell the others that they lack anything.
    (&stored(site)? - &shared).iter().try_for_each(std::fs::remove_file)?;

    start_all(&mut others)?;
    orders.write(&others[0], "other")?;
    add_entries(&others[0], 100)?;
    let points = site.objects("point")?;
    // The point may be incomplete.
    others[0].admin("tier snapshot")?.finish()?;
    site.wait_for_new("point", &points)?;
    newer.start_in_vain("another history")?;
    others.iter_mut().try_for_each(Node::kill)?;
    let words = format!("cluster recover --yes --output json --lost {lost}");
    let recover = |node: &Node| node.configured(&words)?.finish();
    expect_failure(&recover(&newer)?, "nothing was changed")?;

    let config = std::fs::read_to_string(newer.config())?;
    let read_without_store = |node: &mut Node| {
        let without_store = config.lines().filter(|line| !line.contains("tier.url"));
        std::fs::write(node.config(), without_store.collect::<Vec<_>>().join("\n"))?;
        recover(node)?.succeeded()?;
        node.start()?;
        let unclean = "topic alter orders --set unclean.leader.election.enable=true";
        eventually(|| node.client(unclean)?.output())?;
        orders.expect(node, &records)
    };
    read_without_store(&mut newer)?;

    // A broker that has never met the others learns of their history only from its records.
    newer.revert_disk()?;
    std::fs::write(newer.config(), &config)?;
    let report: Value = serde_json::from_str(&recover(&newer)?.stdout)?;
    ensure!(report[0]["missing"] == records.len(), "the report is {report}");
    for part in ["journal", "metadata"] {
        std::fs::remove_dir_all(newer.data.join(part))?;
        std::fs::rename(newer.data.join("superseded").join(part), newer.data.join(part))?;
    }
    read_without_store(&mut newer)
}

/// Two brokers have adopted the bucket with older disks. The third has the longer history, which is
/// kept as the runbook describes.
pub(super) fn minority_history(site: &mut Site) -> Result<()> {
    let mut others = found(site)?;
    let orders = Topic::create(&others[0], "orders", &[SEALED])?;
    orders.wait_for_replicas(&others)?;
    let mut newer = others.pop().context("no broker")?;
    let lost = format!("{},{}", others[0].id()?, others[1].id()?);
    others.iter_mut().try_for_each(Node::snapshot_disk)?;
    orders.write(&newer, "kept")?;
    add_entries(&newer, 300)?;
    let records = orders.write(&newer, "last")?;
    newer.snapshot()?;
    newer.kill()?;
    others.iter_mut().try_for_each(Node::revert_disk)?;

    start_all(&mut others)?;
    others[0].wait_for_gauge("strandline_tier_blocked", &["cause=\"store_ahead\""])?;
    eventually(|| others[0].admin("tier adopt --execute")?.output())?;
    orders.write(&others[0], "given-up")?;
    others[0].snapshot()?;
    others.into_iter().try_for_each(Node::destroy)?;

    let recover = format!("cluster recover --yes --output json --lost {lost}");
    let report: Value = serde_json::from_str(&newer.configured(&recover)?.output()?)?;
    ensure!(report["two_histories"] == true, "the report is {report}");
    newer.start()?;
    newer.admin("tier adopt --execute")?.output()?;
    orders.expect(&newer, &records)?;
    newer.snapshot()?;
    newer.destroy()?;
    orders.expect(&site.start_restored(None)?, &records)
}

/// The cluster keeps running during a restore, and has no segment that would tie it to its life.
pub(super) fn locked_out(site: &mut Site) -> Result<()> {
    let nodes = found(site)?;
    let orders = Topic::create(&nodes[0], "orders", &[])?;
    let records = orders.write(&nodes[0], "shared")?;
    nodes[0].snapshot()?;
    let restored = site.start_restored(None)?;
    orders.write(&nodes[0], "given-up")?;
    // The first attempt of a broker loses the store, and the second claims it again.
    for node in nodes.iter().chain(&nodes) {
        ensure!(!node.admin("tier snapshot")?.finish()?.is_success(), "it has made a point");
    }
    restored.snapshot()?;
    nodes.into_iter().chain([restored]).try_for_each(Node::destroy)?;
    orders.expect(&site.start_restored(None)?, &records)
}

/// All brokers stop at once while a producer writes, an hour before their next tails.
pub(super) fn stopped(site: &mut Site) -> Result<()> {
    site.set("tier.tail.interval", "3600000");
    let mut nodes = found(site)?;
    let orders = Topic::create(&nodes[0], "orders", &[])?;
    orders.wait_for_replicas(&nodes)?;
    nodes[0].snapshot()?;
    let mut wire = Wire::connect(&nodes.iter().map(Node::bootstrap).collect::<Vec<_>>().join(","))?;
    let mut produce = || wire.produce_anywhere(orders.0, 0, &topic::batch("order")?);
    let mut last = eventually(&mut produce)?;
    std::thread::scope(|scope| {
        let stops: Vec<_> = nodes.iter_mut().map(|node| scope.spawn(|| node.stop())).collect();
        while let Ok(offset) = produce() {
            last = offset;
        }
        stops.into_iter().try_for_each(|stop| stop.join().expect("a stop does not panic"))
    })?;
    let restored = site.start_restored(None)?;
    let count = i64::try_from(eventually(|| orders.read(&restored))?.len())?;
    ensure!(count > last, "{count} records are restored, but offset {last} was acknowledged");
    Ok(())
}

/// A link creates its topic while the first broker is still alone.
pub(super) fn linked_early(site: &mut Site) -> Result<()> {
    let mut nodes = vec![start_first(site)?];
    let (_source, orders) = links::link(site, &nodes[0])?;
    grow(site, &mut nodes)?;
    orders.wait_for_replicas(&nodes)
}

/// Starts a broker with the manual's settings, and a directory in the place of its bucket.
fn start_first(site: &mut Site) -> Result<Node> {
    let bucket = format!("file://{}", site.dir.display());
    for (name, value) in manual::settings()? {
        site.set(&name, &value.replace("s3://my-bucket", &bucket));
    }
    site.start()
}

/// Starts three such brokers.
pub(super) fn found(site: &mut Site) -> Result<Vec<Node>> {
    let mut nodes = vec![start_first(site)?];
    grow(site, &mut nodes)?;
    Ok(nodes)
}

/// Adds brokers until there are three, and waits until the metadata survives the loss of any.
pub(super) fn grow(site: &mut Site, nodes: &mut Vec<Node>) -> Result<()> {
    while nodes.len() < BROKERS {
        nodes.push(site.start()?);
    }
    let votes = |broker: &&Value| {
        broker["state"] == "up" && (broker["metadata"] == "votes" || broker["metadata"] == "leads")
    };
    nodes.iter().try_for_each(|node| {
        eventually(|| {
            let status = node.json("cluster status")?;
            let brokers = status["brokers"].as_array().context("no brokers")?;
            ensure!(brokers.iter().filter(votes).count() == BROKERS, "the status is {status}");
            Ok(())
        })
    })
}

/// None of them is ready before a majority runs.
pub(super) fn start_all(nodes: &mut [Node]) -> Result<()> {
    nodes.iter_mut().try_for_each(Node::spawn)?;
    nodes.iter().try_for_each(Node::wait_until_ready)
}

/// A part that has not started is not mistaken for one that is not configured.
pub(super) fn waiting(site: &mut Site) -> Result<()> {
    let mut nodes = found(site)?;
    nodes.iter_mut().try_for_each(Node::kill)?;
    nodes[0].spawn()?;
    let api = Api::new(&nodes[0].admin_address);
    let health = eventually(|| api.get("/v1/health"))?;
    ensure!(health["findings"][0]["kind"] == "starting", "{health}");
    for path in ["tier/restore-points", "tier/objects", "tables", "links", "operations"] {
        api.expect(503, &format!("GET /v1/{path}"), &Value::Null)?;
    }
    expect_failure(&nodes[0].admin("status --check")?.finish()?, "not healthy")
}
