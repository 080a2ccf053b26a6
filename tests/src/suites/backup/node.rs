//! One machine: a configuration file, a data directory, and the commands that an operator runs there.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;
use serde_json::Value;
use strandline_client::{Client, ClientOptions};
use strandline_harness::command::{Cmd, Finished};
use strandline_harness::http::{get_ok, metric_sum};
use strandline_harness::ports::free_port;
use strandline_harness::process::Process;
use strandline_harness::tools;
use strandline_harness::wire::Wire;

use super::{TIMEOUT, eventually};
use crate::shared::common::strandline;

pub(super) struct Node {
    pub(super) data: PathBuf,
    pub(super) admin_address: String,
    /// By how much the clock of the processes that start from now on is ahead.
    pub(super) days_ahead: u32,
    port: u16,
    process: Option<Process>,
}

impl Node {
    pub(super) fn new(data: PathBuf, port: u16) -> Result<Self> {
        let admin_address = format!("127.0.0.1:{}", free_port()?);
        Ok(Self { data, admin_address, days_ahead: 0, port, process: None })
    }

    pub(super) fn bootstrap(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    pub(super) fn config(&self) -> PathBuf {
        self.data.with_extension("toml")
    }

    /// A command that takes the configuration file.
    pub(super) fn configured(&self, words: &str) -> Result<Cmd> {
        let command = strandline(words)?.arg("--config").arg(self.config());

        if self.days_ahead == 0 {
            return Ok(command);
        }
        let command = command.env("LD_PRELOAD", tools::faketime()?);
        let command = command.env("FAKETIME", format!("+{}d", self.days_ahead));
        Ok(command.env("FAKETIME_DONT_FAKE_MONOTONIC", "1").env("NO_FAKE_STAT", "1"))
    }

    /// A command for the admin port.
    pub(super) fn admin(&self, words: &str) -> Result<Cmd> {
        Ok(strandline(words)?.args(["--admin", &self.admin_address]))
    }

    /// A command that uses the Kafka protocol.
    pub(super) fn client(&self, words: &str) -> Result<Cmd> {
        Ok(strandline(words)?.args(["--bootstrap", &self.bootstrap()]))
    }

    /// The result of a command for the admin port.
    pub(super) fn json(&self, words: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.admin(words)?.args(["--output", "json"]).output()?)?)
    }

    pub(super) fn wire(&self) -> Result<Wire> {
        Wire::connect(&self.bootstrap())
    }

    /// Does something with a new client, which has no stale metadata.
    pub(super) fn with_client<T>(&self, work: impl AsyncFnOnce(&Client) -> Result<T>) -> Result<T> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let client =
            runtime.block_on(Client::connect(&self.bootstrap(), ClientOptions::default()))?;
        runtime.block_on(work(&client))
    }

    /// The id that the cluster has given to the broker.
    pub(super) fn id(&self) -> Result<i32> {
        eventually(|| {
            let metadata = self.with_client(async |client| Ok(client.metadata(None).await?))?;
            let own = metadata.brokers.iter().find(|broker| broker.port == i32::from(self.port));
            Ok(own.context("the broker does not list itself")?.node_id)
        })
    }

    /// Starts the broker without waiting for it. Its log is next to its data directory.
    pub(super) fn spawn(&mut self) -> Result<()> {
        let process = Process::start("the broker", self.configured("server")?)?;
        process.log_to(&self.data.with_extension("log"))?;
        self.process = Some(process);
        Ok(())
    }

    pub(super) fn wait_until_ready(&self) -> Result<()> {
        let process = self.process.as_ref().context("the broker is down")?;
        process.wait_for("it was ready", TIMEOUT, |line| line.starts_with("ready ").then_some(()))
    }

    pub(super) fn wait_for_log(&self, text: &str) -> Result<()> {
        let process = self.process.as_ref().context("the broker is down")?;
        process.wait_for(text, TIMEOUT, |line| line.contains(text).then_some(()))
    }

    /// Starts the broker, and waits until it exits with this reason.
    pub(super) fn start_in_vain(&self, reason: &str) -> Result<()> {
        let server = self.configured("server")?.timeout(TIMEOUT).finish()?;
        ensure!(server.all().contains(reason), "the broker says: {}", server.all());
        Ok(())
    }

    pub(super) fn start(&mut self) -> Result<()> {
        self.spawn()?;
        self.wait_until_ready()
    }

    pub(super) fn kill(&mut self) -> Result<()> {
        self.process.take().context("the broker is down")?.kill()
    }

    /// Stops the broker cleanly.
    pub(super) fn stop(&mut self) -> Result<()> {
        let status = self.process.take().context("the broker is down")?.stop(TIMEOUT)?;
        ensure!(status.success(), "the broker stopped with {status}");
        Ok(())
    }

    /// Kills the broker, and deletes its data.
    pub(super) fn destroy(mut self) -> Result<()> {
        self.kill()?;
        Ok(std::fs::remove_dir_all(&self.data)?)
    }

    /// Kills the broker, and copies its data directory.
    pub(super) fn save_disk(&mut self) -> Result<()> {
        self.kill()?;
        self.copy_disk()
    }

    /// Copies the data directory of a running broker at one moment, as a disk snapshot does.
    pub(super) fn snapshot_disk(&mut self) -> Result<()> {
        self.process.as_mut().context("the broker is down")?.signal(Signal::STOP)?;
        let copied = self.copy_disk();
        self.process.as_mut().context("the broker is down")?.signal(Signal::CONT)?;
        copied
    }

    fn copy_disk(&self) -> Result<()> {
        Cmd::new("cp").arg("-a").arg(&self.data).arg(self.data.with_extension("older")).output()?;
        Ok(())
    }

    /// Kills the broker, and puts that copy in the place of its data directory.
    pub(super) fn revert_disk(&mut self) -> Result<()> {
        self.kill()?;
        std::fs::remove_dir_all(&self.data)?;
        Ok(std::fs::rename(self.data.with_extension("older"), &self.data)?)
    }

    /// Runs `cluster restore`.
    pub(super) fn restore(&self, at_ms: Option<i64>) -> Result<Finished> {
        let at = at_ms.map(|at| format!("--at={at}"));
        self.configured("cluster restore --yes")?.args(at).finish()
    }

    /// Makes a complete restore point, and returns its time.
    pub(super) fn snapshot(&self) -> Result<i64> {
        eventually(|| self.json("tier snapshot"))?["time_ms"].as_i64().context("no time_ms")
    }

    /// Waits until a gauge with these labels is 1.
    pub(super) fn wait_for_gauge(&self, name: &str, labels: &[&str]) -> Result<()> {
        eventually(|| {
            let value = metric_sum(&get_ok(&self.admin_address, "/metrics")?, name, labels);
            ensure!(value == 1.0, "{name} {labels:?} is {value}");
            Ok(())
        })
    }
}
