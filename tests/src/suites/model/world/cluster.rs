//! The three brokers and their store, which is a directory.

use std::cell::Cell;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use rustix::fs::{CWD, RenameFlags, renameat_with};
use serde_json::Value;
use strandline_harness::command::Cmd;
use strandline_harness::{carriers, tools};

use super::node::{set, write_settings};
use super::{Address, Node, OTHER_RETENTION, Ports, persist, strandline};

const BROKERS: usize = 3;

#[derive(Debug)]
pub(crate) struct Cluster {
    pub(crate) nodes: Vec<Node>,
    pub(crate) store: PathBuf,
    /// `tier.trash.retention` of the brokers that start from now on.
    pub(crate) retention_ms: i64,
    dir: PathBuf,
    /// One more than there are brokers, for a replacement.
    ports: [Ports; BROKERS + 1],
    last_id: i32,
    /// The data directory with the key of the cluster's certificate authority.
    founder: PathBuf,
    is_store_away: bool,
    is_restored: bool,
    /// Clients and commands go to the brokers in turn.
    turn: Cell<usize>,
}

/// The output of a command that may be a restore. That exits with 1 if a partition had no leader at
/// its point, which faults can cause at any routine one.
pub(crate) fn report_of(command: Cmd) -> Result<String> {
    let finished = command.finish()?;
    let rows: Vec<Value> = serde_json::from_str(&finished.stdout).unwrap_or_default();
    let is_uncertain = rows.iter().any(|row| row["uncertain"].as_u64() > Some(0));
    ensure!(!(is_uncertain && finished.is_success()), "an uncertain restore exits with 0");
    Ok(if is_uncertain { finished } else { finished.succeeded()? }.stdout)
}

impl Cluster {
    pub(crate) fn start(
        dir: &Path,
        ports: [Ports; BROKERS + 1],
        retention_ms: i64,
    ) -> Result<Self> {
        let mut cluster = Self {
            nodes: Vec::new(),
            store: dir.join("store"),
            retention_ms,
            dir: dir.to_owned(),
            ports,
            last_id: 0,
            founder: PathBuf::new(),
            is_store_away: false,
            is_restored: false,
            turn: Cell::new(0),
        };
        std::fs::create_dir_all(&cluster.store)?;
        std::fs::create_dir_all(cluster.carriers())?;
        write_settings(dir)?;
        cluster.found("cluster init")?;
        Ok(cluster)
    }

    /// Destroys all brokers, and starts new ones. A command prepares the first data directory;
    /// returns what it printed.
    pub(crate) fn found(&mut self, words: &str) -> Result<String> {
        self.is_restored = !self.nodes.is_empty();
        for mut node in std::mem::take(&mut self.nodes) {
            node.kill()?;
            std::fs::remove_dir_all(&node.dir)?;
        }
        let first = self.new_node()?;
        self.founder.clone_from(&self.nodes[first].dir);
        let printed = report_of(self.command_of(first, words)?)?;
        self.start_nodes()?;
        self.add_nodes(BROKERS - 1)?;
        Ok(printed)
    }

    pub(crate) fn add_nodes(&mut self, count: usize) -> Result<()> {
        for _ in 0..count {
            let index = self.new_node()?;
            let node = &self.nodes[index];
            let issue = strandline(&format!("cluster certificate {} --out", node.id))?;
            let founder = [format!("data.dir={}", self.founder.display())];
            issue.arg(node.dir.join("certificates")).args(set(&founder)).output()?;
        }
        self.start_nodes()
    }

    /// Kills a broker, and starts one with an empty disk at its address and in its slot.
    pub(crate) fn start_in_slot_of(&mut self, index: usize) -> Result<()> {
        let mut lost = self.nodes.remove(index);
        lost.kill()?;
        // A new broker gets the first free ports.
        self.ports.sort_by_key(|ports| *ports != lost.ports);
        self.add_nodes(1)
    }

    /// Starts all brokers that are down.
    pub(crate) fn start_nodes(&mut self) -> Result<()> {
        self.start_nodes_with(|command| command)
    }

    pub(crate) fn start_nodes_with(&mut self, change: impl Fn(Cmd) -> Cmd) -> Result<()> {
        for index in 0..self.nodes.len() {
            if !self.nodes[index].is_up() {
                let command = change(self.command_of(index, "server")?);
                self.nodes[index].spawn(command)?;
            }
        }
        self.nodes.iter().try_for_each(Node::wait_until_ready)
    }

    pub(crate) fn kill_all(&mut self) -> Result<()> {
        self.nodes.iter_mut().try_for_each(Node::kill)
    }

    /// Puts a file in the place of the store, so that every request to it fails, or undoes that.
    pub(crate) fn set_store_away(&mut self, is_away: bool) -> Result<()> {
        if is_away != self.is_store_away {
            let aside = self.dir.join("store-aside");
            if is_away {
                std::fs::write(&aside, "")?;
            }
            renameat_with(CWD, &self.store, CWD, &aside, RenameFlags::EXCHANGE)?;
            self.is_store_away = is_away;
        }
        Ok(())
    }

    /// Waits until the cluster survives the loss of any broker's vote.
    pub(crate) fn wait_for_voters(&self) -> Result<()> {
        persist(|| {
            let status = self.json("cluster status")?;
            let brokers = status["brokers"].as_array().context("no brokers")?;
            let votes = |broker: &&Value| {
                let role = &broker["metadata"];
                broker["state"] == "up" && (role == "votes" || role == "leads")
            };
            ensure!(brokers.iter().filter(votes).count() == BROKERS, "the status is {status}");
            Ok(())
        })
    }

    /// The directory that is the bucket for replication.
    pub(crate) fn carriers(&self) -> PathBuf {
        self.dir.join("carriers")
    }

    pub(crate) fn is_whole(&self) -> bool {
        self.nodes.iter().all(Node::is_up)
    }

    pub(crate) fn live(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|node| node.is_up())
    }

    /// The ports of the next broker that is up.
    pub(crate) fn any(&self) -> Ports {
        let turn = self.turn.replace(self.turn.get() + 1);
        let live: Vec<_> = self.live().collect();
        live.get(turn % live.len().max(1)).map_or(self.ports[0], |node| node.ports)
    }

    pub(crate) fn address(&self) -> Address {
        self.any().address()
    }

    /// A command for the admin port of any broker.
    pub(crate) fn admin(&self, words: &str) -> Result<Cmd> {
        Ok(strandline(words)?.args(["--admin", &self.any().admin()]))
    }

    /// A command that uses the Kafka protocol.
    pub(crate) fn client(&self, words: &str) -> Result<Cmd> {
        Ok(strandline(words)?.args(["--bootstrap", &self.address().plain]))
    }

    /// The result of a command for the admin port.
    pub(crate) fn json(&self, words: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.admin(words)?.args(["--output", "json"]).output()?)?)
    }

    /// Adds a broker that is not started yet, and returns its index.
    fn new_node(&mut self) -> Result<usize> {
        let is_free = |ports: &Ports| self.nodes.iter().all(|node| node.ports != *ports);
        let ports = self.ports.into_iter().find(is_free).context("too many brokers")?;
        self.last_id += 1;
        let dir = self.dir.join(format!("broker-{}", self.last_id));
        self.nodes.push(Node::new(self.last_id, ports, dir));
        Ok(self.nodes.len() - 1)
    }

    /// A command that works on the data directory of a broker.
    pub(crate) fn command_of(&self, index: usize, words: &str) -> Result<Cmd> {
        let node = &self.nodes[index];
        let mut settings = vec![
            format!("cluster.listener={}", node.ports.cluster()),
            format!("cluster.slot={}", node.ports.cluster().replace(':', "-")),
            format!("tier.trash.retention={}", self.retention_ms),
        ];
        settings.extend(self.is_restored.then(|| OTHER_RETENTION.to_owned()));
        // The former release lacks the settings.
        if tools::mixed_program()?.is_none() {
            settings.push(format!("{}=file://{}", carriers::URL, self.carriers().display()));
            settings.push("replication.store.sweep.ms=3000".to_owned());
            settings.push("cluster.settings.grace=1000".to_owned());
            settings.extend(carriers::SETTINGS.map(|(name, value)| format!("{name}={value}")));
        }
        if node.dir != self.founder {
            let others = self.nodes.iter().filter(|other| other.id != node.id);
            let others: Vec<_> = others.map(|other| other.ports.cluster()).collect();
            settings.push(format!("cluster.join={}", others.join(",")));
        }
        Ok(node.command(words, &self.store)?.args(set(&settings)))
    }
}
