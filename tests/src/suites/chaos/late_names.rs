//! Brokers restart with new IP addresses in an idle cluster, as pods do, and their names follow 30 s
//! late. Each broker sees a hosts file of the test in place of the machine's.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Mutex;
use std::thread::{Scope, ScopedJoinHandle};
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use serde_json::Value;
use strandline_harness::batch::batch;
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::command::Cmd;
use strandline_harness::wire::Wire;
use strandline_harness::{tools, workspace};

use crate::shared::witnesses::pause;
use crate::suite::Run;
use crate::suites::upgrade::OLDER_PROGRAM;

const TOPIC: &str = "late-names";

/// How long CoreDNS caches an address by default.
const LAG: Duration = Duration::from_secs(30);

/// Idle connections close meanwhile, and all logs of the metadata become equal, so that the
/// restarted broker could win an election.
const IDLE_MS: u64 = 3_000;

/// The hosts file that the brokers share.
struct Hosts {
    path: PathBuf,
    published: Mutex<BTreeMap<i32, Ipv4Addr>>,
}

impl Hosts {
    fn publish(&self, node: i32, ip: Ipv4Addr) -> Result<()> {
        let mut published = self.published.lock().map_err(|error| anyhow!("{error}"))?;
        published.insert(node, ip);
        let line =
            |(node, ip): (&i32, &Ipv4Addr)| format!("{:15} {}\n", ip.to_string(), name(*node));
        let lines: String = published.iter().map(line).collect();
        // The file is mounted, so it is changed in place. It never gets shorter.
        let mut file = std::fs::OpenOptions::new();
        let mut file = file.write(true).create(true).truncate(false).open(&self.path)?;
        Ok(file.write_all(format!("127.0.0.1 localhost\n{lines}").as_bytes())?)
    }

    /// `command` in a mount namespace with this file.
    fn around(&self, command: Cmd) -> Cmd {
        let command = command.into_std();
        let script = r#"mount --bind "$0" /etc/hosts && exec "$@""#;
        let outer = Cmd::new("unshare").args(["--mount", "sh", "-c", script]).arg(&self.path);
        let outer = outer.arg(command.get_program()).args(command.get_args());
        command.get_envs().fold(outer, |outer, (name, value)| match value {
            Some(value) => outer.env(&name.to_string_lossy(), value),
            None => outer.env_remove(&name.to_string_lossy()),
        })
    }
}

fn name(node: i32) -> String {
    format!("broker-{node}.test")
}

struct Pods<'scope> {
    cluster: Cluster,
    hosts: &'scope Hosts,
    /// The build of the second broker, if it is an older one.
    older: Option<PathBuf>,
    /// The threads that publish the outdated names, oldest first.
    lagging: Vec<ScopedJoinHandle<'scope, Result<()>>>,
}

pub(super) fn run(run: &mut Run) -> Result<()> {
    let hosts = Hosts { path: run.dir().join("hosts"), published: Mutex::default() };
    // Longer than any stall of a busy machine, and much shorter than the lag.
    let settings = [("broker.session.timeout.ms", "10000")];
    let mut cluster = Cluster::start(&run.dir().join("late-names"), &settings)?;
    let mut wire = Wire::connect(cluster.bootstrap())?;
    let replicas = [[1, 2, 3], [2, 3, 1], [3, 1, 2]];
    wire.create_topic_at(TOPIC, &replicas, &[("min.insync.replicas", "2")])?;
    cluster.cut_power()?;
    let seed = format!("{}:{}", name(NODES[0]), cluster.cluster_port(NODES[0])?);
    for node in NODES {
        cluster.set(node, "cluster.join", &seed)?;
        let address = format!("{}:{}", name(node), cluster.cluster_port(node)?);
        cluster.set(node, "cluster.advertised.listener", &address)?;
        hosts.publish(node, Ipv4Addr::LOCALHOST)?;
    }
    cluster.start_all_again(&NODES, |_, command| hosts.around(command))?;
    let older = std::env::var_os(OLDER_PROGRAM).map(PathBuf::from).or(tools::mixed_program()?);
    let mut random = run.rng(3);
    std::thread::scope(|scope| {
        let mut pods = Pods { cluster, hosts: &hosts, older, lagging: Vec::new() };
        if pods.older.is_some() {
            pods.cluster.stop_one(NODES[1])?;
            pods.start(NODES[1])?;
        }
        let first = random.random_range(0..NODES.len());
        let nodes = NODES.into_iter().cycle().skip(first);
        for (turn, node) in (1..=run.amount(4, 12)).zip(nodes) {
            let ip = Ipv4Addr::new(127, 9, 0, u8::try_from(turn)?);
            run.note(format_args!("broker {node} moves to {ip}"));
            pods.move_to(scope, node, ip, &mut random)?;
        }
        pods.cluster.stop()
    })
}

impl<'scope> Pods<'scope> {
    fn start(&mut self, node: i32) -> Result<()> {
        let older = self.older.clone().filter(|_| node == NODES[1]);
        self.cluster.use_program(&older.map_or_else(workspace::broker_program, Ok)?);
        self.cluster.start_all_again(&[node], |_, command| self.hosts.around(command))
    }

    fn move_to(
        &mut self,
        scope: &'scope Scope<'scope, '_>,
        node: i32,
        ip: Ipv4Addr,
        random: &mut SmallRng,
    ) -> Result<()> {
        // A returning broker needs the name of one other. An older broker needs all names.
        let outdated_max = if self.older.is_some() { 0 } else { 1 };
        while self.lagging.len() > outdated_max {
            self.lagging.remove(0).join().ok().context("the thread has panicked")??;
        }
        self.cluster.wait_for_live(NODES.len())?;
        self.cluster.wait_for_sync()?;
        pause(IDLE_MS);
        let logged = self.cluster.log()?.len();
        if random.random_bool(0.7) {
            self.cluster.stop_one(node)?
        } else {
            self.cluster.kill(node)?
        }
        let listener = format!("{ip}:{}", self.cluster.cluster_port(node)?);
        self.cluster.set(node, "cluster.listener", &listener)?;
        let hosts = self.hosts;
        self.lagging.push(scope.spawn(move || {
            std::thread::sleep(LAG);
            hosts.publish(node, ip)
        }));
        self.start(node)?;
        let mut wire = Wire::connect(self.cluster.bootstrap())?;
        for partition in 0..3 {
            wire.produce_anywhere(TOPIC, partition, &batch(1, 100, 1))?;
        }
        if self.older.is_none() {
            self.cluster.wait_for_live(NODES.len())?;
            self.cluster.wait_for_sync()?;
            let is_outdated = self.lagging.last().is_some_and(|thread| !thread.is_finished());
            ensure!(is_outdated, "broker {node} has rejoined only with its new name");
        }
        let others: Vec<_> =
            fenced(&self.cluster.log()?[logged..]).filter(|id| *id != node).collect();
        ensure!(others.is_empty(), "the restart of broker {node} has fenced {others:?}");
        Ok(())
    }
}

/// The brokers that a controller has fenced according to these lines.
fn fenced(log: &str) -> impl Iterator<Item = i32> {
    let events = log.lines().filter_map(|line| serde_json::from_str(&line[line.find('{')?..]).ok());
    events.filter_map(|event: Value| {
        let event = &event["fields"];
        let is_fencing = event["message"].as_str()?.starts_with("fencing a broker");
        is_fencing.then_some(i32::try_from(event["broker_id"].as_i64()?).ok()?)
    })
}
