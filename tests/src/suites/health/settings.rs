//! Brokers whose settings differ: a rolling change passes, and a forgotten broker is a finding.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use strandline_harness::cluster::NODES;
use strandline_harness::tools;
use strandline_harness::wait::wait_until;

use super::report::wait_for;
use super::{Site, TIMEOUT};

const PASSWORD: &str = "not-for-reports";

/// Sorted by name, like the findings.
const SHARED: [&str; 3] =
    ["default.leader.zones", "plain.sasl.jaas.config", "sasl.oauthbearer.groups.claim.name"];

pub(super) fn differ(site: &mut Site) -> Result<()> {
    if tools::mixed_program()?.is_some() {
        return beside_the_former_release(site);
    }
    let subjects = SHARED.map(|name| format!("setting {name}"));
    for node in [1, 2] {
        change(site, node)?;
        wait_until("the differences are notices", TIMEOUT, || {
            let health = site.api(3)?.get("/v1/health")?;
            ensure!(differences(&health["findings"]).is_empty(), "too early: {health}");
            Ok(differences(&health["notices"]) == subjects && health["is_healthy"] == true)
        })?;
        site.api(node)?.command("status --check")?.output()?;
    }

    set_grace(site, "1s")?;
    for node in NODES {
        let api = site.api(node)?;
        let found = wait_for(&api, |all| differences(&json!(all)) == subjects)?;
        ensure!(found.iter().all(|it| it["brokers"] == json!([3])), "{found:?}");
        let status = api.command("status --check")?.finish()?;
        ensure!(!status.is_success() && status.all().contains(SHARED[0]), "{}", status.all());
        for text in [status.all(), api.get("/v1/health")?.to_string()] {
            ensure!(!text.contains(PASSWORD), "{text}");
        }
    }

    // What a rollout waits for does not depend on the finding.
    site.cluster.admin(3, "/readyz/synced")?;
    site.api(1)?.command("cluster can-stop 3 --wait 30s")?.output()?;
    change(site, 3)?;
    for node in NODES {
        wait_for(&site.api(node)?, <[Value]>::is_empty)?;
        let health = site.api(node)?.get("/v1/health")?;
        ensure!(differences(&health["notices"]).is_empty(), "{health}");
    }

    site.cluster.stop_one(2)?;
    site.cluster.unset(2, "tier.url")?;
    site.cluster.start_again(2)?;
    let is_store = |it: &Value| it["subject"] == "setting tier.url" && it["brokers"] == json!([2]);
    for node in NODES {
        wait_for(&site.api(node)?, |all| all.iter().any(is_store))?;
    }
    Ok(())
}

/// Broker 2 sends no settings, and can read every report.
fn beside_the_former_release(site: &mut Site) -> Result<()> {
    for node in [1, 3] {
        site.cluster.stop_one(node)?;
        site.cluster.set(node, "num.partitions", "7")?;
        site.cluster.start_again(node)?;
        for node in NODES {
            wait_for(&site.api(node)?, <[Value]>::is_empty)?;
        }
    }
    Ok(())
}

/// One step of the rolling change. The rack and the number of threads may differ.
fn change(site: &mut Site, node: i32) -> Result<()> {
    site.cluster.stop_one(node)?;
    let users = format!("PlainLoginModule required user_alice=\"{PASSWORD}\";");
    for (name, value) in SHARED.into_iter().zip(["a", &users, "groups"]) {
        site.cluster.set(node, name, value)?;
    }
    site.cluster.set(node, "broker.rack", "a")?;
    site.cluster.set(node, "threads", &node.to_string())?;
    site.cluster.start_again(node)?;
    site.cluster.wait_for_live(NODES.len())
}

fn set_grace(site: &Site, time: &str) -> Result<()> {
    let set = format!("cluster.settings.grace={time}");
    let words = ["cluster", "config", "--set", &set, "-b", site.cluster.bootstrap()];
    strandline_harness::broker::Broker::command_line()?.args(words).output().map(drop)
}

fn differences(findings: &Value) -> Vec<&str> {
    let subjects =
        findings.as_array().into_iter().flatten().filter_map(|it| it["subject"].as_str());
    subjects.filter(|subject| subject.starts_with("setting ")).collect()
}
