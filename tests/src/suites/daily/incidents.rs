//! `group explain` in the incidents that `incidents.py` stages with librdkafka.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::cluster::Cluster;
use strandline_harness::process::Process;
use strandline_harness::tools;
use strandline_harness::wait::wait_until;

use super::shell::Shell;
use crate::suites::tenants::eventually;

/// A partition counts as stuck after 40 s.
const TIMEOUT: Duration = Duration::from_secs(180);

const PROTOCOLS: [&str; 2] = ["classic", "consumer"];

/// The name of each incident, its cause, and the client that the finding must name.
const INCIDENTS: [(&str, &str, Option<&str>); 5] = [
    ("stuck", "stuck-partition", Some("poisoned")),
    ("transaction", "open-transaction", None),
    ("slow", "slow-member", Some("snail")),
    ("flapping", "flapping-member", Some("restless")),
    ("quota", "quota", Some("limited")),
];

pub(super) fn run(dir: &Path) -> Result<()> {
    // With the default timeouts, a busy machine can let a coordinator's lease expire, and librdkafka
    // prints the retry that follows.
    let timeouts =
        [("broker.heartbeat.interval.ms", "2000"), ("broker.session.timeout.ms", "30000")];
    let mut cluster = Cluster::start(&dir.join("cluster"), &timeouts)?;
    let shell = Shell::new(dir, cluster.bootstrap(), cluster.admin_address(1)?)?;
    shell.run("topic create healthy stuck transaction slow flapping quota --partitions 2")?;
    shell.run("quota set --client-id limited consumer_byte_rate=2KB")?;
    let stage = tools::python_client("incidents")?.arg(cluster.bootstrap());
    let mut stage = Process::start("the incidents", stage)?;
    for ((incident, cause, client), protocol) in
        INCIDENTS.into_iter().flat_map(|incident| PROTOCOLS.map(|protocol| (incident, protocol)))
    {
        let group = format!("{incident}-{protocol}");
        let explained = explained(&shell, &group).with_context(|| stage.lines().join("\n"))?;
        let findings = explained["findings"].as_array().context("no findings")?;
        // Nobody else may be blamed, except that a member that flaps makes the group wait for others.
        let blames_culprit = |finding: &Value| finding["member"]["client"] == json!(client);
        let is_side_effect =
            |finding: &Value| incident == "flapping" && finding["cause"] == "blocked-rebalance";
        ensure!(findings[0]["cause"] == cause, "{explained}");
        ensure!(findings.iter().all(|of| blames_culprit(of) || is_side_effect(of)), "{explained}");
        let is_located = !matches!(incident, "stuck" | "transaction");
        ensure!(
            is_located || (findings.len(), &findings[0]["partition"]) == (1, &json!(1)),
            "{explained}"
        );
    }
    for node in 1..=3 {
        let admin = cluster.admin_address(node)?;
        for protocol in PROTOCOLS {
            let healthy =
                shell.json(&format!("group explain healthy-{protocol} --admin {admin}"))?;
            ensure!(healthy["findings"] == json!([]), "{healthy}");
            ensure!(healthy["rebalances"][0]["member"]["client"] == "steady", "{healthy}");
        }
    }
    eventually(|| clients_and_rates(&shell))?;
    let printed = stage.lines();
    ensure!(printed.is_empty(), "librdkafka prints nothing with Apache Kafka, but: {printed:?}");
    stage.kill()?;
    cluster.stop()
}

/// The first explanation that has a finding.
fn explained(shell: &Shell, group: &str) -> Result<Value> {
    let mut last = Ok(Value::Null);
    let waited = wait_until(group, TIMEOUT, || {
        last = shell.json(&format!("group explain {group}"));
        // A new partition can be without a leader when it is first sampled.
        let is_finding = |cause: &Value| !cause.is_null() && cause != "offline-partition";
        let has_finding = last.as_ref().is_ok_and(|of| is_finding(&of["findings"][0]["cause"]));
        if !has_finding {
            std::thread::sleep(Duration::from_secs(1));
        }
        Ok(has_finding)
    });
    waited.with_context(|| format!("{last:?}"))?;
    last
}

fn clients_and_rates(shell: &Shell) -> Result<()> {
    let throttled = shell.json("client list --throttled")?;
    let is_limited = |client: &Value| {
        client["client_id"] == "limited" && client["software"] == "confluent-kafka-python"
    };
    let clients = throttled.as_array().context("no list")?;
    ensure!(!clients.is_empty() && clients.iter().all(is_limited), "{throttled}");
    let top = shell.json("top -n 1")?;
    let topics = top["topics"].as_array().context("no topics")?;
    let healthy = topics.iter().find(|of| of["topic"] == "healthy").context("no topic")?;
    ensure!(healthy["in_records_per_second"].as_f64() > Some(0.0), "{top}");
    ensure!(top["groups"][0]["lag"].as_i64() > Some(0), "{top}");
    Ok(())
}
