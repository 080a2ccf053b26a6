//! Topics for which nothing is set survive the loss of a disk, and of all disks.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_protocol::ErrorCode;

use super::clusters::grow;
use super::node::Node;
use super::site::Site;
use super::topic::{NOT_TIERED, Topic};
use super::{eventually, links};
use crate::suites::admin::Api;
use crate::suites::tenants::{self, OPERATOR, Store};

const MIN_ISR: &str = "min.insync.replicas";
const TIERED: &str = "remote.storage.enable";

/// The value that a topic sets itself.
fn own_config(node: &Node, topic: &str, name: &str) -> Result<Option<String>> {
    let page = Api::new(&node.admin_address).get(&format!("/v1/topics/{topic}/configs"))?;
    let mut configs = page["items"].as_array().context("no configs")?.iter();
    let own = configs.find(|it| it["name"] == name && it["is_set"] == true);
    Ok(own.and_then(|it| it["value"].as_str()).map(str::to_owned))
}

fn wait_for_min_isr(node: &Node, topic: Topic) -> Result<()> {
    eventually(|| {
        let minimum = own_config(node, topic.0, MIN_ISR)?;
        ensure!(minimum.as_deref() == Some("2"), "{} has the minimum {minimum:?}", topic.0);
        Ok(())
    })
}

fn start_first(site: &mut Site) -> Result<Node> {
    site.set("cluster.join", &format!("file://{}/join", site.dir.display()));
    site.start()
}

pub(super) fn replicas(site: &mut Site) -> Result<()> {
    let mut nodes = vec![start_first(site)?];
    let early = Topic::create(&nodes[0], "early", &[])?;
    let own = Topic::create(&nodes[0], "own", &[(MIN_ISR, "3")])?;
    let single = Topic::create_at(&nodes[0], "single", &[nodes[0].id()?], &[])?;
    // Neither waits for brokers that may never come.
    own.write(&nodes[0], "alone")?;
    early.write(&nodes[0], "alone")?;
    let at = nodes[0].snapshot()?;
    nodes[0].admin("topic clone early clone")?.output()?;

    grow(site, &mut nodes)?;
    let late = Topic::create(&nodes[0], "late", &[])?;
    ensure!(own_config(&nodes[0], late.0, MIN_ISR)?.as_deref() == Some("2"));
    for topic in [early, Topic("clone"), late] {
        topic.wait_for_replicas(&nodes)?;
        wait_for_min_isr(&nodes[0], topic)?;
    }
    nodes[0].admin(&format!("topic clone early as-it-was --at {at}"))?.output()?;
    Topic("as-it-was").wait_for_replicas(&nodes)?;
    wait_for_min_isr(&nodes[0], Topic("as-it-was"))?;
    let file = site.dir.join("resources.yaml");
    let names = ["early", "own", "single", "clone", "late", "as-it-was"];
    std::fs::write(
        &file,
        json!({ "topics": Value::from_iter(names.map(|it| (it, json!({})))) }).to_string(),
    )?;
    nodes[0].admin("apply --prune --yes")?.arg("--file").arg(file).output()?;
    wait_for_min_isr(&nodes[0], late)?;
    own.wait_for_replicas(&nodes)?;
    ensure!(own_config(&nodes[0], own.0, MIN_ISR)?.as_deref() == Some("3"));
    single.wait_for_replicas(&nodes[..1])?;
    eventually(|| {
        let health = nodes[0].json("status --check")?["health"].take();
        let mut notices = health["notices"].as_array().context("no notices")?.iter();
        let notice = notices.find(|it| it["subject"] == "single_replica");
        ensure!(notice.is_some_and(|it| it["partitions"] == json!(["single-0"])), "{health}");
        Ok(())
    })?;

    let records = early.write(&nodes[0], "replicated")?;
    nodes.remove(0).destroy()?;
    early.expect(&nodes[0], &records)?;
    early.write(&nodes[0], "degraded")?;
    nodes[0].client("topic delete single")?.output()?;
    nodes[0].snapshot()?;
    // The minimum does not fall with the number of brokers, and a restore keeps it.
    ensure!(own_config(&nodes[0], early.0, MIN_ISR)?.as_deref() == Some("2"));
    nodes.into_iter().try_for_each(Node::destroy)?;
    site.set("cluster.join", &format!("file://{}/restored", site.dir.display()));
    early.expect_rejection(&[site.start_restored(None)?], ErrorCode::NotEnoughReplicas)
}

pub(super) fn linked_replicas(site: &mut Site) -> Result<()> {
    let mut nodes = vec![start_first(site)?];
    let (_source, orders) = links::link(site, &nodes[0])?;
    grow(site, &mut nodes)?;
    orders.wait_for_replicas(&nodes)?;
    wait_for_min_isr(&nodes[0], orders)
}

/// Runs `work` on a broker that lacks `tier.url`, and then starts that broker with it.
fn before_bucket<T>(site: &mut Site, work: impl FnOnce(&Node) -> Result<T>) -> Result<(Node, T)> {
    let mut node = site.node()?;
    let config = std::fs::read_to_string(node.config())?;
    let without_store = config.lines().filter(|line| !line.contains("tier.url"));
    std::fs::write(node.config(), without_store.collect::<Vec<_>>().join("\n"))?;
    node.start()?;
    let result = work(&node)?;
    node.stop()?;
    std::fs::write(node.config(), config)?;
    node.start()?;
    Ok((node, result))
}

pub(super) fn new_bucket(site: &mut Site) -> Result<()> {
    // Its local retention has had no effect so far, and must not cost it any record now.
    let configs = [("local.retention.ms", "1"), ("tier.seal.max.age", "1000")];
    let (node, older) = before_bucket(site, |node| {
        Topic::create(node, "scratch", &[NOT_TIERED])?;
        let older = Topic::create(node, "older", &configs)?;
        older.write(node, "before").map(|_| older)
    })?;
    let point = node.json("restore-point create")?;
    ensure!(point["not_tiered"] == json!(["scratch"]), "{point}");
    ensure!(own_config(&node, older.0, TIERED)?.as_deref() == Some("true"));
    older.wait_for_segments(&node)?;
    let records = older.write(&node, "after")?;
    ensure!(records.first().is_some_and(|first| first.offset == 0), "records were deleted");
    eventually(|| node.admin("status --check")?.output())?;
    node.snapshot()?;
    node.destroy()?;
    older.expect(&site.start_restored(None)?, &records)
}

pub(super) fn finalized(site: &mut Site) -> Result<()> {
    site.set("metadata.initial.level", "9");
    let (node, records) = before_bucket(site, |node| {
        Topic::create(node, "scratch", &[NOT_TIERED])?;
        Topic::create(node, "older", &[])?.write(node, "before")
    })?;
    node.snapshot()?;
    eventually(|| {
        let status = node.admin("status --check")?.finish()?;
        let is_named = status.all().contains("older-0") && !status.all().contains("scratch-0");
        ensure!(is_named && !status.is_success(), "the status is: {}", status.all());
        Ok(())
    })?;
    let preview = node.json("cluster upgrade --finalize --dry-run")?["topics_to_tier"].take();
    let is_older = |it: &Value| {
        it["topic"] == "older" && it["bytes"].as_u64() > Some(0) && it["changes_bill"] == false
    };
    ensure!(
        matches!(preview.as_array().map(Vec::as_slice), Some([it]) if is_older(it)),
        "{preview}"
    );
    let text = node.admin("cluster upgrade")?.output()?;
    ensure!(text.contains("  older: ") && text.contains("No tenant's bill changes"), "{text}");
    ensure!(own_config(&node, "older", TIERED)?.is_none(), "it is tiered before the finalizing");

    node.admin("cluster upgrade --finalize")?.output()?;
    node.snapshot()?;
    ensure!(own_config(&node, "older", TIERED)?.as_deref() == Some("true"));
    ensure!(own_config(&node, "scratch", TIERED)?.as_deref() == Some("false"));
    eventually(|| node.admin("status --check")?.output())?;
    node.destroy()?;
    Topic("older").expect(&site.start_restored(None)?, &records)
}

pub(super) fn tenant_bill(site: &mut Site) -> Result<()> {
    let settings = [("metadata.initial.level", "9")];
    let site = tenants::Site::start(&site.dir.join("tenants"), 1, Store::Directory, &settings)?;
    site.create_tenant("acme", None)?;
    let owner = site.api("acme/admin");
    let topic = json!({ "name": "older", "configs": { TIERED: "false" } });
    owner.expect(201, "POST /v1/topics", &topic)?;
    owner.expect(204, "PATCH /v1/topics/older/configs", &json!({ "configs": { TIERED: null } }))?;
    let text = site.admin(OPERATOR, "cluster upgrade")?.output()?;
    let is_billed = |line: &str| line.contains("acme/older: ") && line.ends_with("bill changes");
    ensure!(text.lines().any(is_billed) && text.contains("tiered_byte_hours"), "{text}");
    site.admin(OPERATOR, "cluster upgrade --finalize")?.output()?;
    site.admin(OPERATOR, "restore-point create")?.output()?;
    let configs = owner.get("/v1/topics/older/configs")?;
    let mut items = configs["items"].as_array().context("no configs")?.iter();
    ensure!(items.any(|it| it["name"] == TIERED && it["value"] == "true"), "{configs}");
    Ok(())
}
