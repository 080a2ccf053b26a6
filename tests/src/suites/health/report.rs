//! The report while a fault lasts, and after it.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::cluster::NODES;
use strandline_harness::ports::free_port;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;

use super::{Site, TIMEOUT};
use crate::suites::admin::Api;

/// Waits until the findings are as wanted, and returns them.
pub(super) fn wait_for(api: &Api, is_wanted: impl Fn(&[Value]) -> bool) -> Result<Vec<Value>> {
    let mut findings = Vec::new();
    let waited = wait_until("the report is as expected", TIMEOUT, || {
        findings = serde_json::from_value(api.get("/v1/health")?["findings"].take())?;
        Ok(is_wanted(&findings))
    });
    waited.with_context(|| format!("{findings:?}")).map(|()| findings)
}

fn has(findings: &[Value], kind: &str) -> bool {
    findings.iter().any(|finding| finding["kind"] == kind)
}

pub(super) fn produce(bootstrap: &str, topic: &str, lines: &str) -> Result<()> {
    Broker::command_line()?
        .args(["produce", topic, "-b", bootstrap])
        .input(lines)
        .output()
        .map(drop)
}

pub(super) fn one_broker_loses_the_bucket(site: &mut Site) -> Result<()> {
    let first = site.api(1)?;
    Wire::connect(site.cluster.bootstrap())?.create_topic_at(
        "orders",
        &[[1, 2, 3], [2, 1, 3]],
        &[],
    )?;
    produce(site.cluster.bootstrap(), "orders", "old\n")?;
    first.command("tier snapshot")?.output()?;
    wait_for(&first, <[Value]>::is_empty)?;
    ensure!(first.get("/v1/health")?["restore_point_age_seconds"].is_u64());

    let url = site.minio.tier("health", "first");
    let closed = url.replace(&site.minio.endpoint(), &format!("http://127.0.0.1:{}", free_port()?));
    ensure!(closed != url);
    restart_third(site, &closed)?;
    produce(&site.cluster.address(1)?, "orders", "new\n")?;
    // A point needs the broker only once it leads a partition.
    first.command("tier snapshot")?.output()?;
    Wire::connect(&site.cluster.address(1)?)?.create_topic_at("third", &[[3]], &[])?;
    let names_third = |it: &Value| {
        it["subject"] == "segment_uploads" && it["kind"] == "uploads" && it["brokers"] == json!([3])
    };
    let mut starts = Vec::new();
    for node in NODES {
        let api = site.api(node)?;
        let found =
            wait_for(&api, |all| has(all, "restore_points") && all.iter().any(names_third))?;
        let uploads = found.into_iter().find(|it| it["subject"] == "segment_uploads");
        starts.push(uploads.map(|it| it["since_ms"].clone()));
        ensure!(api.command("status --check")?.output().is_err());
        for words in ["status", "cluster status"] {
            let page = api.command(words)?.output()?;
            ensure!(page.contains("restore_points") && page.contains("on broker 3"), "{page}");
        }
        wait_until("the metric has it", TIMEOUT, || {
            let metrics = site.cluster.admin(node, "/metrics")?;
            Ok(metrics.contains(r#"strandline_health_findings{kind="restore_points"} 1"#))
        })?;
    }
    ensure!(starts.iter().all(|start| *start == starts[0]), "the brokers disagree: {starts:?}");
    let page = site.cluster.admin(2, "/")?;
    ensure!(page.contains("restore_points") && !page.contains("All brokers are up"), "{page}");
    // One of them is not the controller.
    for node in [1, 2] {
        ensure!(site.api(node)?.command("tier drill")?.output().is_err(), "a drill has passed");
    }

    restart_third(site, &url)?;
    wait_for(&first, |all| all.len() == 1 && has(all, "drill"))?;
    first.command("tier drill")?.output()?;
    for node in NODES {
        wait_for(&site.api(node)?, <[Value]>::is_empty)?;
    }
    first.command("status --check")?.output().map(drop)
}

fn restart_third(site: &mut Site, url: &str) -> Result<()> {
    site.cluster.kill(3)?;
    site.cluster.set(3, "tier.url", url)?;
    site.cluster.start_again(3)?;
    site.cluster.wait_for_live(NODES.len())
}

pub(super) fn refused_commits(dir: &Path) -> Result<()> {
    let broker =
        BrokerOptions::new(dir).set("offsets.memory.max", "1MiB").allow_warnings().start()?;
    let api = Api::new(broker.admin());
    api.expect(201, "POST /v1/topics", &json!({ "name": "wide", "partitions": 100 }))?;
    let reset = json!({ "topic": "wide", "to": "earliest" }).to_string();
    let mut groups = 0;
    while api.send(&format!("POST /v1/groups/g{groups}/offsets"), &reset)?.status == 200 {
        groups += 1;
        ensure!(groups < 2_000, "no commit is refused");
    }
    ensure!(groups > 0);
    wait_for(&api, |all| has(all, "refuses_commits"))?;
    for group in 0..groups.min(20) {
        api.expect(204, &format!("DELETE /v1/groups/g{group}"), &Value::Null)?;
    }
    wait_for(&api, <[Value]>::is_empty).map(drop)
}
