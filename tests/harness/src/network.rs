//! Faults between the brokers of a [`Cluster`]: rules of the packet filter for their ports on loopback.

use std::collections::BTreeMap;
use std::net::{Shutdown, TcpStream};
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::{Context, Result};
use rustix::process::{PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};

use crate::cluster::{Cluster, NODES};
use crate::command::Cmd;
use crate::needs::Need;
use crate::tools;

/// On the way in: a sender whose packets are dropped on the way out is told.
const HOOK: &str = "{ type filter hook input priority 0; }";

/// Linux's default for sockets that are bound to port 0.
const FIRST_ASSIGNED_PORT: u16 = 32_768;

/// Connections between brokers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lanes {
    /// Metadata, heartbeats and replication.
    All,
    /// Replication only.
    Bulk,
}

/// The network of one cluster. Its rules go when it is dropped, or its process is killed. Needs root.
#[derive(Debug)]
pub struct Network {
    nft: PathBuf,
    table: String,
    /// Deletes the table when its input is closed. Rules that outlived an interrupted run would
    /// cut off the brokers of a later one, which get the same ports.
    cleaner: Child,
    /// The port of the control lane; the bulk lane has the next one.
    ports: BTreeMap<i32, u16>,
}

impl Network {
    /// The network between the brokers of `cluster`, without a cut. Like a firewall without state, it passes
    /// replication only between listening ports, by which the cuts tell the brokers apart. Further
    /// connections that are already open hang for 20 s, so restart brokers that have several afterwards.
    ///
    /// # Errors
    /// When the packet filter cannot be installed or refuses the rules.
    pub fn of(cluster: &Cluster) -> Result<Self> {
        let ports = NODES.into_iter().map(|node| Ok((node, cluster.cluster_port(node)?)));
        let network = Self::between(ports.collect::<Result<_>>()?)?;
        let bulk: Vec<_> = network.ports.values().map(|port| (port + 1).to_string()).collect();
        let bulk = bulk.join(", ");
        network.nft(&["add", "chain", "inet", &network.table, "firewall", HOOK])?;
        // Brokers that are added later have ports below those that the kernel assigns, too.
        let rule = format!("udp dport {{ {bulk} }} udp sport >= {FIRST_ASSIGNED_PORT} drop");
        network.nft(&["add", "rule", "inet", &network.table, "firewall", &rule])?;
        Ok(network)
    }

    /// The same for brokers with these ids and ports of `cluster.listener`.
    ///
    /// # Errors
    /// As [`Self::of`].
    pub fn between(ports: BTreeMap<i32, u16>) -> Result<Self> {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        Need::Root.provide()?;
        let number = COUNT.fetch_add(1, Ordering::Relaxed);
        let nft = tools::nft()?;
        let table = format!("strandline_tests_{}_{number}", std::process::id());
        // In a group of its own, it survives Ctrl-C.
        let cleaner = Command::new("sh")
            .args(["-c", r#"read -r _; exec "$0" delete table inet "$1""#])
            .arg(&nft)
            .arg(&table)
            .stdin(Stdio::piped())
            .process_group(0)
            .spawn()?;
        let network = Self { nft, table, cleaner, ports };
        network.nft(&["add", "table", "inet", &network.table])?;
        network.nft(&["add", "chain", "inet", &network.table, "cuts", HOOK])?;
        Ok(network)
    }

    fn nft(&self, arguments: &[&str]) -> Result<()> {
        Cmd::new(&self.nft).args(arguments).output().map(drop)
    }

    /// Begins to count the datagrams between the brokers, on both lanes and with their headers.
    ///
    /// # Errors
    /// When the rule is refused.
    pub fn count(&self) -> Result<()> {
        self.nft(&["add", "counter", "inet", &self.table, "between"])?;
        self.ports.values().try_for_each(|port| {
            self.add_rule(&format!("udp dport {port}-{} counter name between", port + 1))
        })
    }

    /// The bytes since [`Self::count`]. [`Self::heal`] stops the count.
    ///
    /// # Errors
    /// When the packet filter fails.
    pub fn counted_bytes(&self) -> Result<f64> {
        let list = format!("list counter inet {} between", self.table);
        let listed = Cmd::new(&self.nft).args(["--json", &list]).output()?;
        let listed: serde_json::Value = serde_json::from_str(&listed)?;
        let mut items = listed["nftables"].as_array().into_iter().flatten();
        items.find_map(|item| item["counter"]["bytes"].as_f64()).context("nft lists no counter")
    }

    /// Drops what one broker sends to another.
    ///
    /// # Errors
    /// When the rule is refused.
    pub fn cut(&self, from: i32, to: i32, lanes: Lanes) -> Result<()> {
        let (from, to) = (self.port(from)?, self.port(to)?);
        let first = u16::from(lanes == Lanes::Bulk);
        (first..2).try_for_each(|lane| {
            self.add_rule(&format!("udp sport {} udp dport {} drop", from + lane, to + lane))
        })
    }

    /// Drops what is sent to the replication port of a broker, as a firewall that forgets it does.
    ///
    /// # Errors
    /// When the rule is refused.
    pub fn block_replication(&self, node: i32) -> Result<()> {
        self.add_rule(&format!("udp dport {} drop", self.port(node)? + 1))
    }

    /// Answers all datagrams to a broker as if its process had ended, as a firewall with `reject` does.
    ///
    /// # Errors
    /// When the rule is refused.
    pub fn reject(&self, node: i32) -> Result<()> {
        let port = self.port(node)?;
        self.add_rule(&format!("udp dport {port}-{} reject", port + 1))
    }

    /// Drops the segments that would tell others that the process of a broker has ended.
    ///
    /// # Errors
    /// When the rule is refused.
    pub fn block_process_watch(&self, node: i32) -> Result<()> {
        self.add_rule(&format!("tcp sport {} drop", self.port(node)?))
    }

    /// Closes the connections by which others watch a broker, as a proxy may, while its process goes on.
    ///
    /// # Errors
    /// When it is dead.
    pub fn close_process_watch(&self, cluster: &Cluster, node: i32) -> Result<()> {
        let (pid, port) = (cluster.pid(node)?, self.port(node)?);
        let process = pidfd_open(pid, PidfdFlags::empty())?;
        for entry in std::fs::read_dir(format!("/proc/{pid}/fd"))?.flatten() {
            let is_socket = std::fs::read_link(entry.path())
                .is_ok_and(|target| target.to_string_lossy().starts_with("socket:"));
            let number = entry.file_name().to_string_lossy().parse()?;
            // It may have been closed meanwhile.
            let copy = is_socket.then(|| pidfd_getfd(&process, number, PidfdGetfdFlags::empty()));
            let Some(Ok(socket)) = copy.map(|copy| copy.map(TcpStream::from)) else {
                continue;
            };
            if socket.peer_addr().is_ok() && socket.local_addr().is_ok_and(|at| at.port() == port) {
                let _ = socket.shutdown(Shutdown::Write);
            }
        }
        Ok(())
    }

    fn port(&self, node: i32) -> Result<u16> {
        self.ports.get(&node).copied().context("a broker of the cluster")
    }

    fn add_rule(&self, rule: &str) -> Result<()> {
        self.nft(&["add", "rule", "inet", &self.table, "cuts", rule])
    }

    /// Ends all cuts.
    ///
    /// # Errors
    /// When the packet filter fails.
    pub fn heal(&self) -> Result<()> {
        self.nft(&["flush", "chain", "inet", &self.table, "cuts"])
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        // Waiting closes its input first.
        let _ = self.cleaner.wait();
    }
}
