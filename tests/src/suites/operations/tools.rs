//! Kafka's tools for operators, and ours.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::json;
use strandline_harness::apache_kafka::{tool, tool_at};
use strandline_harness::broker::Broker;
use strandline_harness::command::Cmd;
use strandline_harness::process::Process;

use super::stage::Stage;

pub(super) const TIMEOUT: Duration = Duration::from_secs(120);

/// Writes a file for kafka-reassign-partitions.sh that moves the first partition of a topic.
pub(in crate::suites) fn write_move(file: &Path, topic: &str, replicas: &[i32]) -> Result<()> {
    let partition = json!({"topic": topic, "partition": 0, "replicas": replicas});
    Ok(std::fs::write(file, json!({"version": 1, "partitions": [partition]}).to_string())?)
}

impl Stage {
    /// The output of one of Kafka's tools.
    pub(in crate::suites) fn kafka(&self, main_class: &str, args: &[&str]) -> Result<String> {
        tool_at(self.bootstrap(), main_class)?.args(args).timeout(TIMEOUT).output()
    }

    /// kafka-reassign-partitions.sh for the only partition of a topic.
    pub(in crate::suites) fn reassign(
        &self,
        topic: &str,
        replicas: &[i32],
        args: &[&str],
    ) -> Result<String> {
        let file = self.dir.join("reassignment.json");
        write_move(&file, topic, replicas)?;
        let file = file.to_string_lossy().into_owned();
        let args = [&["--reassignment-json-file", &*file][..], args].concat();
        self.kafka("reassign.ReassignPartitionsCommand", &args)
    }

    /// kafka-log-dirs.sh: bytes of each replica by broker and partition.
    pub(in crate::suites) fn stored(&self, topic: &str) -> Result<BTreeMap<(i64, String), u64>> {
        let text = self.kafka("LogDirsCommand", &["--describe", "--topic-list", topic])?;
        let described = text.lines().find(|line| line.starts_with('{')).context("no JSON")?;
        let described: serde_json::Value = serde_json::from_str(described)?;
        let mut stored = BTreeMap::new();
        for broker in described["brokers"].as_array().context("brokers")? {
            let id = broker["broker"].as_i64().context("an id")?;
            for dir in broker["logDirs"].as_array().context("directories")? {
                for partition in dir["partitions"].as_array().context("partitions")? {
                    let name = partition["partition"].as_str().context("a name")?.to_owned();
                    stored.insert((id, name), partition["size"].as_u64().context("a size")?);
                }
            }
        }
        Ok(stored)
    }

    /// kafka-replica-verification.sh until its first report: all replicas have the same records.
    pub(in crate::suites) fn verify_replicas(&self, topic: &str) -> Result<()> {
        let command = tool("org.apache.kafka.tools.ReplicaVerificationTool")?;
        let command = command.args(["--broker-list", self.bootstrap(), "--topics-include", topic]);
        let command = command.args(["--time", "-2", "--report-interval-ms", "100"]);
        let mut process = Process::start("kafka-replica-verification", command)?;
        let report = process.wait_for("its report", TIMEOUT, |line| {
            let is_result = ["max lag is", "match"].iter().any(|word| line.contains(word));
            is_result.then(|| line.to_owned())
        })?;
        process.kill()?;
        ensure!(report.contains("max lag is"), "{report}");
        Ok(())
    }

    /// kafka-cluster.sh unregister.
    pub(in crate::suites) fn unregister(&self, broker: i32) -> Result<String> {
        let command = tool("org.apache.kafka.tools.ClusterTool")?.arg("unregister");
        let command = command.args(["--bootstrap-server", self.bootstrap(), "--id"]);
        command.arg(broker.to_string()).timeout(TIMEOUT).output()
    }

    /// `strandline cluster COMMAND BROKER`.
    pub(super) fn cluster_command(&self, command: &str, broker: i32) -> Result<Cmd> {
        let command = Broker::command_line()?.args(["cluster", command, &broker.to_string()]);
        Ok(command.args(["-b", self.bootstrap()]).timeout(TIMEOUT))
    }

    /// Runs [`Self::cluster_command`], which must succeed.
    pub(in crate::suites) fn strandline(&self, command: &str, broker: i32) -> Result<()> {
        self.cluster_command(command, broker)?.finish()?.succeeded().map(drop)
    }
}
