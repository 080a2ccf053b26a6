//! Prometheus with the configuration, the rules and the dashboard of docs/operations, on a running cluster.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use strandline_harness::command::Cmd;
use strandline_harness::machine::{HUB, Machine};
use strandline_harness::process::Process;
use strandline_harness::wait::wait_until;
use strandline_harness::{tools, workspace};

use super::cluster::{Site, TIMEOUT};
use super::{block, operations};

const START_TIMEOUT: Duration = Duration::from_secs(60);

fn promtool() -> Result<PathBuf> {
    Ok(tools::prometheus()?.with_file_name("promtool"))
}

/// The rules are valid, each fires when it should and not on a healthy cluster, and each has
/// an entry in the runbook and a kind of finding.
pub(super) fn check_rules() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let rules = operations("alerts.yml")?;
    std::fs::write(dir.path().join("alerts.yml"), &rules)?;
    std::fs::copy(
        workspace::root().join("tests/monitoring/alerts.yml"),
        dir.path().join("test.yml"),
    )?;
    Cmd::new(promtool()?).dir(dir.path()).args(["check", "rules", "alerts.yml"]).output()?;
    Cmd::new(promtool()?).dir(dir.path()).args(["test", "rules", "test.yml"]).output()?;
    let queues = workspace::root().join("docs/operations/queue-alerts.yml");
    Cmd::new(promtool()?).args(["check", "rules"]).arg(queues).output()?;
    let runbook = operations("runbook.md")?;
    let entries: BTreeSet<&str> =
        runbook.lines().filter_map(|line| line.strip_prefix("## ")).collect();
    let (health, mut alerts) = (operations("health.md")?, BTreeSet::new());
    for line in rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")) {
        let (alert, kind) =
            line.split_once(" # finding: ").with_context(|| format!("{line} has no finding"))?;
        ensure!(
            health.contains(&format!("| `{kind}` |")),
            "there is no finding of the kind {kind}"
        );
        alerts.insert(alert);
    }
    ensure!(entries == alerts, "runbook: {entries:?}, rules: {alerts:?}");
    Ok(())
}

/// Prometheus reads all brokers, no alert fires, and each panel of the dashboard shows something.
pub(super) fn check(dir: &Path, site: &Site, machines: &[Machine]) -> Result<()> {
    let dir = &dir.join("prometheus");
    std::fs::create_dir(dir)?;
    let mut config = block(&operations("README.md")?, "yaml")?;
    for (number, machine) in (1..).zip(machines) {
        config = config.replace(&format!("10.0.0.{number}:"), &format!("{}:", machine.address()));
    }
    config.insert_str(0, "global: {scrape_interval: 2s, evaluation_interval: 2s}\n");
    std::fs::write(dir.join("prometheus.yml"), config)?;
    std::fs::write(dir.join("alerts.yml"), operations("alerts.yml")?)?;
    let prometheus = site.network().command(tools::prometheus()?).dir(dir);
    let address = format!("{HUB}:9090");
    let prometheus = prometheus
        .args(["--config.file", "prometheus.yml", "--storage.tsdb.path", "data"])
        .args(["--web.listen-address", &address]);
    let prometheus = Process::start("Prometheus", prometheus)?;
    prometheus.wait_for("its start", START_TIMEOUT, |line| {
        line.contains("ready to receive web requests").then_some(())
    })?;
    let promtool = promtool()?;
    let query = |expression: &str| {
        let command = site.network().command(&promtool).args(["query", "instant"]);
        let shown = command.args([&format!("http://{address}"), expression]).output()?;
        anyhow::Ok(shown.trim().to_owned())
    };
    // Rates need two samples.
    wait_until("three brokers are read", TIMEOUT, || {
        let up = "count(count_over_time(up{job=\"strandline\"}[1m]) > 2) == 3 and sum(up) == 3";
        Ok(!query(up)?.is_empty())
    })
    .with_context(|| format!("targets: {:?}", query("up")))?;
    let declared = machines[0].run("strandline config --metrics-docs").output()?;
    let expressions = expressions()?;
    for name in names(&(expressions.join("\n") + &operations("alerts.yml")?)) {
        let is_known = declared.contains(&format!("`{}`", name.trim_end_matches("_bucket")));
        ensure!(is_known, "the broker has no metric {name}");
    }
    for expression in expressions {
        let shown = query(&expression).with_context(|| format!("`{expression}`"))?;
        // Nothing has failed, and nobody is in a group.
        let may_be_empty = expression.contains("errors");
        ensure!(may_be_empty || !shown.is_empty(), "`{expression}` shows nothing");
    }
    let firing = query("ALERTS{alertstate=\"firing\"}")?;
    ensure!(firing.is_empty(), "{firing}");
    Ok(())
}

/// The expressions of all panels, for all brokers.
fn expressions() -> Result<Vec<String>> {
    let dashboard: serde_json::Value = serde_json::from_str(&operations("dashboard.json")?)?;
    let panels = dashboard["panels"].as_array().context("a dashboard has panels")?;
    let targets = panels.iter().filter_map(|panel| panel["targets"].as_array()).flatten();
    let expressions = targets.filter_map(|target| target["expr"].as_str());
    Ok(expressions
        .map(|e| e.replace("$instance", ".*").replace("$__rate_interval", "10s"))
        .collect())
}

/// Names of the broker's metrics in `text`.
fn names(text: &str) -> BTreeSet<&str> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words.filter(|word| word.starts_with("strandline_")).collect()
}
