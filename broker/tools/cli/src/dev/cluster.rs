//! `strandline dev --nodes`: several brokers on one machine, each a process of its own.

use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use strandline_dev::{Minio, Stop};
use strandline_node::cluster::{certificates_dir, init};
use strandline_settings::{APPLY_VARIABLE, Settings};
use strandline_transport::Authority;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, ChildStdin};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::node_files::{self, load, node_file};
use super::session::{Ready, Session};
use super::zones;
use crate::output::note;
use crate::serve::Ended;

/// How long brokers get to stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// Time between two checks for brokers that have exited.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Starts brokers 1 to `count` and stops them together.
pub(super) async fn run(
    session: &mut Session<'_>,
    common: &Settings,
    data: &Path,
    count: u32,
    minio: Option<&Minio>,
    stop: &mut Stop,
) -> Result<Ended> {
    let (shown, set) = (data.display(), &session.arguments.set);
    ensure!(
        !data.join("journal").exists(),
        "{shown} belongs to a standalone broker; choose another directory with --data"
    );
    ensure!(
        !node_file(data, count + 1).exists(),
        "{shown} has more than {count} brokers: start all of them, or add --reset"
    );
    fs::create_dir_all(data).with_context(|| format!("cannot create {shown}"))?;
    // The settings are read again, maybe from another directory.
    let data = &data.canonicalize()?;
    (1..=count).try_for_each(|node| node_files::write(set, common, data, (node, count)))?;
    if let Some(minio) = minio {
        zones::follow_minio(data, count, minio).await?;
    }
    if session.arguments.zones {
        zones::add(data, count, minio).await?;
    }
    let first = load(data, 1)?;
    if !certificates_dir(&first).exists() {
        init(&first, Vec::new()).await?;
    }
    let authority = Authority::open(&certificates_dir(&first))?;
    for node in 2..=count {
        let certificates = certificates_dir(&load(data, node)?);
        if !certificates.exists() {
            authority.issue(node.into(), &certificates)?;
        }
    }
    let spawned = (1..=count).map(|node| Broker::spawn(data, node, set));
    let mut brokers = Brokers(spawned.collect::<Result<_>>()?);
    let ended = async {
        let ready = tokio::select! {
            ready = brokers.ready_line() => ready?,
            signal = stop.requested() => return Ok(Ended::DuringStart(signal)),
        };
        let ready = Ready(&ready);
        tokio::select! {
            code = session.attend(&ready, None, &first, stop) => code.map(Ended::With),
            () = brokers.watch(data) => bail!("all brokers have exited"),
        }
    };
    let ended = ended.await;
    note("stopping");
    brokers.stop().await;
    ended
}

struct Broker {
    node: u32,
    process: Child,
    /// The broker stops when this pipe is closed, which also happens if this process is killed.
    alive: Option<ChildStdin>,
}

impl Broker {
    fn spawn(data: &Path, node: u32, set: &[String]) -> Result<Self> {
        let program =
            std::env::current_exe().context("cannot determine the path of this program")?;
        let mut command = tokio::process::Command::new(&program);
        command.args(["dev", "--with-parent", "--node", &node.to_string(), "--data"]).arg(data);
        for name in node_files::overridden_variables(set) {
            command.env_remove(name);
        }
        // Ctrl-C would otherwise stop them before the user's command has cleaned up.
        command.process_group(0).env_remove(APPLY_VARIABLE);
        let process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut process = process.with_context(|| format!("cannot start {}", program.display()))?;
        Ok(Self { node, alive: process.stdin.take(), process })
    }
}

/// The broker processes of a development cluster.
struct Brokers(Vec<Broker>);

impl Brokers {
    /// Waits until all are ready, or one has failed.
    async fn ready_line(&mut self) -> Result<String> {
        let (mut reading, mut lines) = (JoinSet::new(), Vec::new());
        for Broker { node, process, .. } in &mut self.0 {
            let (node, output) = (*node, process.stdout.take().context("it is piped")?);
            reading.spawn(async move { (node, BufReader::new(output).lines().next_line().await) });
        }
        while let Some(read) = reading.join_next().await {
            let (node, line) = read?;
            lines.push((node, line?.with_context(|| format!("broker {node} did not start"))?));
        }
        lines.sort();
        let [bootstrap, admin, registry, http] =
            ["bootstrap", "admin", "registry", "http"].map(|name| {
                lines.iter().map(|(_, line)| Ready(line).get(name)).collect::<Vec<_>>().join(",")
            });
        let pids = lines.iter().map(|(node, line)| format!("{node}:{}", Ready(line).get("pid")));
        let pids = pids.collect::<Vec<_>>().join(",");
        Ok(format!(
            "ready bootstrap={bootstrap} admin={admin} pids={pids} registry={registry} http={http}"
        ))
    }

    /// Reports brokers that exit. They are not restarted automatically.
    async fn watch(&mut self, data: &Path) {
        while !self.0.is_empty() {
            tokio::time::sleep(POLL_INTERVAL).await;
            self.0.retain_mut(|broker| {
                let Ok(Some(status)) = broker.process.try_wait() else {
                    return true;
                };
                let node = broker.node;
                note(format!(
                    "broker {node} has ended ({status}); start it again with: strandline dev \
                     --data {} --node {node}",
                    data.display()
                ));
                false
            });
        }
    }

    async fn stop(&mut self) {
        self.0.iter_mut().for_each(|broker| drop(broker.alive.take()));
        let deadline = Instant::now() + STOP_TIMEOUT;
        for broker in &mut self.0 {
            if tokio::time::timeout_at(deadline, broker.process.wait()).await.is_err() {
                let _ = broker.process.kill().await;
            }
        }
    }
}
