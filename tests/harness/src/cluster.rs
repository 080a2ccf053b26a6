//! Three brokers under test: `strandline dev --nodes 3`, killed and started again one by one.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use rustix::process::{Pid, Signal};

use crate::broker::{Broker, is_error};
use crate::command::Cmd;
use crate::http;
use crate::ports::{free_pair, free_port, free_ports};
use crate::process::Process;
use crate::{tools, workspace};

const START_TIMEOUT: Duration = Duration::from_secs(60);
const STOP_TIMEOUT: Duration = Duration::from_secs(40);

/// Longest wait for a state of the cluster that takes moments.
const STATE_TIMEOUT: Duration = Duration::from_secs(30);

/// What all brokers say, in the directory of the cluster.
const LOG: &str = "brokers.log";

/// The brokers that a cluster begins with.
pub const NODES: [i32; 3] = [1, 2, 3];

/// A cluster on this machine.
#[derive(Debug)]
pub struct Cluster {
    /// What brokers are started with from now on.
    program: PathBuf,
    /// Takes its place for the second broker.
    second_program: Option<PathBuf>,
    data: PathBuf,
    all: Process,
    bootstrap: String,
    admin: BTreeMap<i32, String>,
    pids: BTreeMap<i32, i32>,
    /// Brokers that were started again, each by a command of its own.
    again: BTreeMap<i32, Process>,
    /// Parts of errors that the test expects.
    allowed: Vec<String>,
}

fn value<'a>(line: &'a str, name: &str) -> Option<&'a str> {
    line.split_whitespace().find_map(|word| word.strip_prefix(name))
}

/// A build of the broker's program, with access to MinIO.
fn command_of(program: &Path) -> Cmd {
    Broker::command_of(program).with_minio()
}

impl Cluster {
    /// Starts three brokers on free ports.
    ///
    /// # Errors
    /// When they do not become ready.
    pub fn start(data: &Path, settings: &[(&str, &str)]) -> Result<Self> {
        let program = workspace::broker_program()?;
        let Some(previous) = tools::mixed_program()? else {
            return Self::start_with(&program, data, settings);
        };
        let level = tools::PREVIOUS_LEVEL.to_string();
        let settings = [&[("metadata.initial.level", &*level)], settings].concat();
        let mut cluster = Self::start_with(&program, data, &settings)?;
        cluster.stop_one(NODES[1])?;
        cluster.second_program = Some(previous);
        cluster.start_again(NODES[1])?;
        Ok(cluster)
    }

    /// The same with another build of the program.
    ///
    /// # Errors
    /// When they do not become ready.
    pub fn start_with(program: &Path, data: &Path, settings: &[(&str, &str)]) -> Result<Self> {
        // With port 0, brokers that exist keep their addresses. New ones count up from the first
        // port, in steps of two between brokers.
        let exists = data.join("node-1.toml").exists();
        let listen = format!("127.0.0.1:{}", if exists { 0 } else { free_ports(6)? });
        let mut command = command_of(program)
            .args(["dev", "--nodes", "3", "--listen", &listen, "--data"])
            .arg(data)
            .args(["--set", &format!("admin.listener=127.0.0.1:{}", free_ports(3)?)]);
        for (name, value) in settings {
            command = command.args(["--set".to_owned(), format!("{name}={value}")]);
        }
        let all = Process::start("the cluster", command)?;
        std::fs::create_dir_all(data)?;
        all.log_to(&data.join(LOG))?;
        let line = all.wait_for("it was ready", START_TIMEOUT, |line| {
            line.starts_with("ready ").then(|| line.to_owned())
        })?;
        let bootstrap = value(&line, "bootstrap=").context("a bootstrap address")?.to_owned();
        let admin = value(&line, "admin=").context("admin ports")?.split(',').map(str::to_owned);
        let pids = value(&line, "pids=").context("process ids")?.split(',');
        let pid = |pair: &str| {
            let (node, pid) = pair.split_once(':')?;
            Some((node.parse().ok()?, pid.parse().ok()?))
        };
        Ok(Self {
            program: program.to_owned(),
            second_program: None,
            data: data.to_owned(),
            bootstrap,
            admin: NODES.into_iter().zip(admin).collect(),
            pids: pids.map(pid).collect::<Option<_>>().context("NODE:PID")?,
            again: BTreeMap::new(),
            allowed: Vec::new(),
            all,
        })
    }

    /// The addresses of all brokers.
    #[must_use]
    pub fn bootstrap(&self) -> &str {
        &self.bootstrap
    }

    /// Its data directory.
    #[must_use]
    pub fn data(&self) -> &Path {
        &self.data
    }

    /// Ends a broker with SIGKILL.
    ///
    /// # Errors
    /// When it is dead already.
    pub fn kill(&mut self, node: i32) -> Result<()> {
        match self.again.remove(&node) {
            Some(mut process) => process.kill(),
            None => self.end(node, Signal::KILL),
        }
    }

    /// Stops a broker in an orderly way; the others go on.
    ///
    /// # Errors
    /// When it is dead already, or does not end in time.
    pub fn stop_one(&mut self, node: i32) -> Result<()> {
        let Some(mut process) = self.again.remove(&node) else {
            return self.end(node, Signal::TERM);
        };
        let status = process.stop(STOP_TIMEOUT)?;
        ensure!(status.success(), "broker {node} stopped with {status}");
        Ok(())
    }

    /// Waits until a broker has ended by itself.
    ///
    /// # Errors
    /// When it does not in time, or without an error.
    pub fn wait_for_end(&mut self, node: i32) -> Result<()> {
        if let Some(mut process) = self.again.remove(&node) {
            let status = process.wait_end(STATE_TIMEOUT)?;
            ensure!(!status.success(), "broker {node} ended as if it was told to");
            return Ok(());
        }
        self.pids.remove(&node).context("it is dead")?;
        self.wait_for_report(node)
    }

    /// Ends a broker that was started with all others.
    fn end(&mut self, node: i32, signal: Signal) -> Result<()> {
        let pid = self.pids.remove(&node).and_then(Pid::from_raw).context("it is dead")?;
        rustix::process::kill_process(pid, signal)?;
        self.wait_for_report(node)
    }

    /// The parent of a broker says when it is gone, and its ports with it.
    fn wait_for_report(&self, node: i32) -> Result<()> {
        let ended = format!("broker {node} has ended");
        self.all.wait_for("the end was reported", STATE_TIMEOUT, |line| {
            line.contains(&ended).then_some(())
        })
    }

    /// Stops a broker in the middle of its work, or lets it go on.
    ///
    /// # Errors
    /// When it is dead.
    pub fn freeze(&self, node: i32, frozen: bool) -> Result<()> {
        let signal = if frozen { Signal::STOP } else { Signal::CONT };
        Ok(rustix::process::kill_process(self.pid(node)?, signal)?)
    }

    /// Delays each write of a broker to its disk, until the returned process is stopped.
    ///
    /// # Errors
    /// When the broker is dead, or `strace` cannot be started.
    pub fn slow_disk(&self, node: i32, delay: Duration) -> Result<Process> {
        let calls = "pwrite64,pwritev,pwritev2,fdatasync,fsync";
        let strace = Cmd::new(tools::strace()?)
            .args([
                "-f",
                "-qq",
                "-o",
                "/dev/null",
                "-p",
                &self.pid(node)?.as_raw_nonzero().to_string(),
            ])
            .args(["-e", &format!("trace={calls}")])
            .args(["-e", &format!("inject={calls}:delay_enter={}", delay.as_micros())]);
        Process::start("strace", strace)
    }

    pub(crate) fn pid(&self, node: i32) -> Result<Pid> {
        let again = self.again.get(&node).map(|process| process.pid().cast_signed());
        let pid = again.or_else(|| self.pids.get(&node).copied());
        pid.and_then(Pid::from_raw).context("it is dead")
    }

    /// Starts brokers with another build from now on.
    pub fn use_program(&mut self, program: &Path) {
        program.clone_into(&mut self.program);
    }

    /// The command that starts one broker again.
    #[must_use]
    pub fn start_command(&self, node: i32) -> Cmd {
        let program = self.second_program.as_ref().filter(|_| node == NODES[1]);
        let command =
            command_of(program.unwrap_or(&self.program)).args(["dev", "--node", &node.to_string()]);
        command.arg("--data").arg(&self.data)
    }

    fn settings_file(&self, node: i32) -> PathBuf {
        self.data.join(format!("node-{node}.toml"))
    }

    fn settings(&self, node: i32) -> Result<toml::Table> {
        Ok(std::fs::read_to_string(self.settings_file(node))?.parse()?)
    }

    /// The address of a broker for clients.
    ///
    /// # Errors
    /// When its file does not name it.
    pub fn address(&self, node: i32) -> Result<String> {
        let settings = self.settings(node)?;
        let listener = settings.get("listeners").and_then(toml::Value::as_str);
        let address = listener.and_then(|listener| listener.rsplit('/').next());
        address.map(str::to_owned).context("an address in listeners")
    }

    /// Adds a broker with the settings of the second one, and waits until it is ready.
    ///
    /// # Errors
    /// When it does not become ready.
    pub fn add(&mut self, node: i32) -> Result<()> {
        let data = self.data.join(format!("node-{node}"));
        let (address, admin) = (free_port()?, format!("127.0.0.1:{}", free_port()?));
        let mut settings = self.settings(NODES[1])?;
        for (name, value) in [
            ("node.id", node.to_string()),
            ("data.dir", data.display().to_string()),
            ("listeners", format!("PLAINTEXT://127.0.0.1:{address}")),
            ("admin.listener", admin.clone()),
            ("cluster.listener", format!("127.0.0.1:{}", free_pair()?)),
        ] {
            settings.insert(name.to_owned(), toml::Value::String(value));
        }
        std::fs::write(self.settings_file(node), settings.to_string())?;
        let node_id = node.to_string();
        let command = command_of(&self.program).args(["cluster", "certificate", &node_id, "--out"]);
        let command = command.arg(data.join("certificates")).arg("--config");
        command.arg(self.settings_file(NODES[0])).output()?;
        self.admin.insert(node, admin);
        self.start_again(node)
    }

    /// The UDP port on which a broker listens for the others; the next one is for replication.
    ///
    /// # Errors
    /// When its file does not name it.
    pub fn cluster_port(&self, node: i32) -> Result<u16> {
        let settings = self.settings(node)?;
        let address = settings.get("cluster.listener").and_then(toml::Value::as_str);
        let port = address.and_then(|address| address.rsplit(':').next());
        port.and_then(|port| port.parse().ok()).context("an address in cluster.listener")
    }

    /// Adds a setting to those of a broker that was killed.
    ///
    /// # Errors
    /// When its file cannot be written.
    pub fn set(&self, node: i32, name: &str, value: &str) -> Result<()> {
        let mut settings = self.settings(node)?;
        settings.insert(name.to_owned(), toml::Value::String(value.to_owned()));
        Ok(std::fs::write(self.settings_file(node), settings.to_string())?)
    }

    /// Removes a setting from those of a broker that was killed.
    ///
    /// # Errors
    /// When its file lacks the setting, or cannot be written.
    pub fn unset(&self, node: i32, name: &str) -> Result<()> {
        let mut settings = self.settings(node)?;
        settings.remove(name).with_context(|| format!("{name} is not set"))?;
        Ok(std::fs::write(self.settings_file(node), settings.to_string())?)
    }

    /// Restarts each broker in a zone of its own.
    ///
    /// # Errors
    /// When one does not stop, or does not become ready.
    pub fn spread_over_zones(&mut self) -> Result<()> {
        NODES.into_iter().try_for_each(|node| {
            self.stop_one(node)?;
            self.set(node, "broker.rack", &format!("zone-{node}"))?;
            self.start_again(node)?;
            self.wait_for_live(NODES.len())
        })
    }

    /// Starts a broker that was killed.
    ///
    /// # Errors
    /// When it does not become ready.
    pub fn start_again(&mut self, node: i32) -> Result<()> {
        self.start_together(&[node])
    }

    /// Starts brokers that were killed at the same moment: none is ready without a majority.
    ///
    /// # Errors
    /// When they do not become ready.
    pub fn start_together(&mut self, nodes: &[i32]) -> Result<()> {
        self.start_all_again(nodes, |_, command| command)
    }

    /// Starts brokers that were killed, one right after the other, each by its command as `change` returns it, and waits
    /// until all are ready.
    ///
    /// # Errors
    /// When one does not become ready.
    pub fn start_all_again(
        &mut self,
        nodes: &[i32],
        change: impl Fn(i32, Cmd) -> Cmd,
    ) -> Result<()> {
        for node in nodes {
            let command = change(*node, self.start_command(*node));
            let process = Process::start(&format!("broker {node}"), command)?;
            process.log_to(&self.data.join(LOG))?;
            self.again.insert(*node, process);
        }
        for process in nodes.iter().filter_map(|node| self.again.get(node)) {
            let pid = process.wait_for("it was ready", START_TIMEOUT, |line| {
                line.starts_with("ready ").then(|| value(line, "pid=").map(str::to_owned))
            })?;
            ensure!(pid == Some(process.pid().to_string()), "the ready line names process {pid:?}");
        }
        Ok(())
    }

    /// Ends all brokers at the same moment.
    ///
    /// # Errors
    /// When one is dead already.
    pub fn cut_power(&mut self) -> Result<()> {
        let nodes: Vec<i32> = self.live().collect();
        nodes.iter().try_for_each(|node| self.freeze(*node, true))?;
        nodes.into_iter().try_for_each(|node| self.kill(node))
    }

    /// The data directory of a broker.
    #[must_use]
    pub fn directory(&self, node: i32) -> PathBuf {
        self.data.join(format!("node-{node}"))
    }

    /// Text of the admin port of a broker.
    ///
    /// # Errors
    /// When it does not answer.
    pub fn admin(&self, node: i32, path: &str) -> Result<String> {
        http::get_ok(self.admin_address(node)?, path)
    }

    /// The output of a command that asks the admin port of a broker, such as `cluster status`.
    ///
    /// # Errors
    /// When it fails.
    pub fn ask(&self, node: i32, words: &str) -> Result<String> {
        let command = Broker::command_line()?.args(words.split(' '));
        command.args(["--admin", self.admin_address(node)?]).output()
    }

    /// The text of `/metrics` of all live brokers.
    ///
    /// # Errors
    /// When one does not answer.
    pub fn metrics(&self) -> Result<String> {
        self.live().map(|node| self.admin(node, "/metrics")).collect()
    }

    /// What all brokers have logged.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub fn log(&self) -> Result<String> {
        Ok(std::fs::read_to_string(self.data.join(LOG))?)
    }

    /// The admin port of a broker.
    ///
    /// # Errors
    /// When the cluster has no such broker.
    pub fn admin_address(&self, node: i32) -> Result<&str> {
        self.admin.get(&node).map(String::as_str).context("an admin port")
    }

    /// The broker that leads the metadata, as any live broker knows it; waits until there is one.
    ///
    /// # Errors
    /// When there is none in time.
    pub fn controller(&self) -> Result<i32> {
        let deadline = Instant::now() + STATE_TIMEOUT;
        while Instant::now() < deadline {
            for node in self.live() {
                let text = self.admin(node, "/metrics").unwrap_or_default();
                let id = http::metric_sum(&text, "strandline_controller_id", &[]);
                if let Some(id) = self.live().find(|node| f64::from(*node) == id) {
                    return Ok(id);
                }
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        bail!("nobody leads the metadata")
    }

    /// The brokers that run.
    pub fn live(&self) -> impl Iterator<Item = i32> {
        let is_alive =
            move |node: &i32| self.pids.contains_key(node) || self.again.contains_key(node);
        self.admin.keys().copied().filter(is_alive)
    }

    /// Waits until every live broker sees `live` brokers.
    ///
    /// # Errors
    /// When they do not in time.
    pub fn wait_for_live(&self, live: usize) -> Result<()> {
        let deadline = Instant::now() + STATE_TIMEOUT;
        let sees = |node| {
            let text = self.admin(node, "/metrics").unwrap_or_default();
            http::metric_sum(&text, "strandline_brokers", &["state=\"live\""]) == live as f64
        };
        while !self.live().all(sees) {
            ensure!(Instant::now() < deadline, "not all brokers see {live} live ones");
            std::thread::sleep(Duration::from_millis(20));
        }
        Ok(())
    }

    /// Waits until every replica of every partition that a live broker leads is in sync.
    ///
    /// # Errors
    /// When one is not in time.
    pub fn wait_for_sync(&self) -> Result<()> {
        let deadline = Instant::now() + STATE_TIMEOUT;
        let lacks_some = |node| {
            let text = self.admin(node, "/metrics").unwrap_or_default();
            let name = "strandline_partitions_under_replicated";
            !text.contains(name) || http::metric_sum(&text, name, &[]) > 0.0
        };
        while self.live().any(lacks_some) {
            ensure!(Instant::now() < deadline, "a replica does not get in sync");
            std::thread::sleep(Duration::from_millis(20));
        }
        Ok(())
    }

    /// Expects errors that contain `part`.
    #[must_use]
    pub fn allow(mut self, part: &str) -> Self {
        self.allowed.push(part.to_owned());
        self
    }

    /// An error when a broker has panicked, or has said an error that the test does not expect. Warnings are what faults
    /// lead to.
    fn check_diagnostics(&self) -> Result<()> {
        let text = self.log()?;
        let is_allowed = |line: &str| self.allowed.iter().any(|part| line.contains(part.as_str()));
        let errors: Vec<&str> =
            text.lines().filter(|line| is_error(line) && !is_allowed(line)).collect();
        let shown = errors.iter().take(10).copied().collect::<Vec<_>>().join("\n    ");
        ensure!(errors.is_empty(), "{} unexpected errors:\n    {shown}", errors.len());
        Ok(())
    }

    /// Stops all brokers in an orderly way.
    ///
    /// # Errors
    /// When they do not end in time, or not with status 0, or one has said an unexpected error in its life.
    pub fn stop(&mut self) -> Result<()> {
        for (node, mut process) in std::mem::take(&mut self.again) {
            let status = process.stop(STOP_TIMEOUT)?;
            ensure!(status.success(), "broker {node} stopped with {status}");
        }
        // Without a broker left it has ended by itself, which is no success.
        let some_left = !self.pids.is_empty();
        let status = self.all.stop(STOP_TIMEOUT)?;
        ensure!(status.success() || !some_left, "the cluster stopped with {status}");
        self.check_diagnostics()
    }
}
