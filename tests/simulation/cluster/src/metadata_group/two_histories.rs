//! Goal: when two of three nodes have continued from older copies of their disks, the third one
//! exits and names the case, and the others keep their history.
//! Method: both histories get a random number of entries, elections and snapshots. Then all nodes
//! start in a random order. The checks of `cluster` do not apply, because entries are lost.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use strandline_metadata::records::{CreateTopic, PartitionAssignment};
use strandline_metadata::{Metadata, Registration};
use strandline_protocol::Uuid;
use strandline_seeds::{first_seed, seed_count};
use strandline_transport::NodeId;

use super::broker::options;
use super::found;
use crate::cluster::Settings;
use crate::cluster::disk::Disk;
use crate::simulator::Simulator;
use crate::simulator::process::{End, now};
use crate::simulator::random::{self, one_in, pick};
use crate::simulator::seeds::History;
use crate::simulator::trace::{fail, has_failed};

pub(super) const TWO_HISTORIES: History = History { name: "two-histories", run: two_histories };

const NODES: [NodeId; 3] = [1, 2, 3];

const TIMEOUT: Duration = Duration::from_secs(120);

struct Group {
    simulator: Simulator,
    settings: Settings,
    disks: BTreeMap<NodeId, Disk>,
    /// Each is set when its node has registered.
    running: BTreeMap<NodeId, Arc<OnceLock<Metadata>>>,
    exits: BTreeMap<NodeId, String>,
}

impl Group {
    fn found() -> Self {
        let snapshot_log_bytes = pick(&[8 << 10, 8 << 10, 64 << 20]);
        let settings = Settings { snapshot_log_bytes, ..Settings::new(3, 3) };
        let cluster = found(settings);
        let disks = cluster.machines.into_iter().map(|(node, it)| (node, it.disk)).collect();
        let (running, exits) = (BTreeMap::new(), BTreeMap::new());
        let mut group = Self { simulator: cluster.simulator, settings, disks, running, exits };
        group.start_all(&NODES);
        group.expect("three nodes vote", |group| {
            NODES.iter().all(|node| group.metadata(*node).is_some_and(|it| !it.has_pending_vote()))
        });
        group
    }

    fn metadata(&self, node: NodeId) -> Option<&Metadata> {
        self.running.get(&node)?.get()
    }

    fn start(&mut self, node: NodeId) {
        let Simulator { network, faults, .. } = &self.simulator;
        let (network, faults) = (network.clone(), faults.clone());
        let (settings, disk) = (self.settings, self.disks[&node].clone());
        let running = Arc::clone(self.running.entry(node).or_default());
        self.simulator.start(node, |process| async move {
            let options = options(node, &NODES, settings, &disk, &network, &faults);
            let metadata = Metadata::start(options, process).await.map_err(|it| it.to_string())?;
            metadata.register(Registration::default()).await.map_err(|it| it.to_string())?;
            running.get_or_init(|| metadata);
            std::future::pending().await
        });
    }

    fn start_all(&mut self, nodes: &[NodeId]) {
        nodes.iter().for_each(|node| self.start(*node));
        self.expect("the nodes start", |it| nodes.iter().all(|node| it.metadata(*node).is_some()));
    }

    fn kill_all(&mut self) {
        for node in std::mem::take(&mut self.running).into_keys() {
            self.simulator.end(node, End::Killed);
            self.disks[&node].log.crash(|written| written);
        }
    }

    fn expect(&mut self, what: &str, is_done: impl Fn(&Self) -> bool) {
        let deadline = now() + TIMEOUT;
        while !is_done(self) && !has_failed() {
            self.simulator.step();
            for (node, end) in self.simulator.take_ended() {
                if let End::Exited(Err(error)) = end {
                    self.exits.insert(node, error);
                }
            }
            if now() > deadline {
                fail(format_args!("not within {TIMEOUT:?}: {what}; exits: {:?}", self.exits));
            }
        }
    }

    fn run_for(&mut self, time: Duration) {
        let end = now() + time;
        self.expect("time passes", |_| now() >= end);
    }

    /// Creates the topics one after another, and waits until all `nodes` have the last one.
    fn write(&mut self, nodes: &[NodeId], count: u32) -> Uuid {
        let ids: Vec<Uuid> = (0..count).map(|_| random::uuid()).collect();
        let (first, last) = (ids[0], ids[ids.len() - 1]);
        let Some(metadata) = self.metadata(nodes[0]).cloned() else { return first };
        let is_written = Arc::new(AtomicBool::new(false));
        let done = Arc::clone(&is_written);
        self.simulator.spawn(nodes[0], async move {
            for topic_id in ids {
                while metadata.topology().topic(&topic_id).is_none() {
                    let name = format!("t{:x}", u128::from_be_bytes(topic_id.0)).into();
                    let partitions =
                        vec![PartitionAssignment { replicas: vec![metadata.broker_id()] }];
                    let topic = CreateTopic { name, topic_id, partitions, ..Default::default() };
                    if metadata.propose(topic).await.is_err() {
                        tokio::time::sleep(Duration::from_millis(100)).await;
                    }
                }
            }
            done.store(true, Ordering::Relaxed);
        });
        self.expect("the topics are created", |group| {
            is_written.load(Ordering::Relaxed) && nodes.iter().all(|node| group.has(*node, last))
        });
        first
    }

    fn has(&self, node: NodeId, topic_id: Uuid) -> bool {
        self.metadata(node).is_some_and(|it| it.topology().topic(&topic_id).is_some())
    }

    /// Continues the history of the running `nodes`, and returns a topic that only it has. A log is
    /// purged when it has some hundred entries.
    fn continue_history(&mut self, nodes: &[NodeId]) -> Uuid {
        let topic_id = self.write(nodes, pick(&[5, 5, 40, 700]));
        for _ in 0..pick(&[0, 0, 0, 1, 3]) {
            self.kill_all();
            self.start_all(nodes);
        }
        topic_id
    }
}

fn two_histories() {
    let mut group = Group::found();
    let newer = pick(&NODES);
    let older: Vec<NodeId> = NODES.into_iter().filter(|node| *node != newer).collect();
    let copies: Vec<_> = older.iter().map(|node| (*node, group.disks[node].copy())).collect();
    // Both histories then begin with an election.
    if !one_in(4) {
        group.kill_all();
        group.start_all(&NODES);
    }
    let given_up = group.continue_history(&NODES);
    group.kill_all();
    group.disks.extend(copies);
    group.start_all(&older);
    let kept = group.continue_history(&older);

    if one_in(2) {
        group.kill_all();
    }
    let mut down: Vec<_> = NODES.into_iter().filter(|it| !group.running.contains_key(it)).collect();
    while !down.is_empty() {
        group.start(down.swap_remove(random::range(0..down.len())));
        group.run_for(random::millis(0..=pick(&[0, 1_000, 20_000])));
    }
    group.expect("the newer node exits", |it| !it.exits.is_empty() || it.metadata(newer).is_some());
    group.expect("the others continue", |it| older.iter().all(|node| it.has(*node, kept)));
    group.write(&older, 1);
    let is_named = group.exits.get(&newer).is_some_and(|it| it.contains("another history"));
    if !is_named || group.exits.len() > 1 || older.iter().any(|node| group.has(*node, given_up)) {
        fail(format_args!("node {newer} has another history; exits: {:?}", group.exits));
    }
}

#[test]
fn a_node_with_another_history_exits_and_the_majority_continues() {
    TWO_HISTORIES.check(first_seed(), seed_count(8, 200));
}
