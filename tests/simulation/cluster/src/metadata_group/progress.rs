//! The check of progress while faults last.
//!
//! If a majority of the voters run, have healthy disks and reach each other, a write is
//! acknowledged at least every [`PROGRESS_TIMEOUT`], whatever has happened before and whatever the
//! other nodes do. Without load, there is a controller within that time.

use std::collections::BTreeMap;
use std::time::Duration;

use strandline_transport::NodeId;

use super::cluster::Cluster;
use crate::simulator::faults::Fault;
use crate::simulator::process::now;
use crate::simulator::trace::{self, fail};

pub(super) const PROGRESS_TIMEOUT: Duration = Duration::from_secs(15);

/// Counts the times that only [`is_bridged`] has kept the check from failing.
pub(super) const BRIDGES: &str = "stalls behind a bridge";

const INTERVAL: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(super) struct Progress {
    majorities: BTreeMap<Vec<NodeId>, Healthy>,
    /// When there was last a controller and no load.
    idle_controller: Duration,
    next_check: Duration,
}

struct Healthy {
    since: Duration,
    last_bridged: Duration,
    is_bridge_counted: bool,
}

impl Progress {
    pub(super) fn check(&mut self, cluster: &Cluster) {
        let now = now();
        if now < self.next_check {
            return;
        }
        self.next_check = now + INTERVAL;
        if cluster.simulator.faults.has(Fault::Idle) && cluster.controller().is_some() {
            self.idle_controller = now;
        }
        let progress = cluster.load.reference.lock().last_write(None).max(self.idle_controller);
        let healthy = healthy_majorities(cluster);
        self.majorities.retain(|majority, _| healthy.contains(majority));
        for majority in healthy {
            let new =
                Healthy { since: now, last_bridged: Duration::ZERO, is_bridge_counted: false };
            let state = self.majorities.entry(majority.clone()).or_insert(new);
            if is_bridged(cluster, &majority) {
                state.last_bridged = now;
            }
            let since = state.since.max(progress);
            if now > since.max(state.last_bridged) + PROGRESS_TIMEOUT {
                let nodes = cluster.describe();
                fail(format_args!(
                    "no progress since {since:.3?} with {majority:?} healthy{nodes}"
                ));
            } else if now > since + PROGRESS_TIMEOUT && !state.is_bridge_counted {
                tracing::info!("a bridge has stalled {majority:?} since {since:.3?}");
                trace::count(BRIDGES, 1);
                state.is_bridge_counted = true;
            }
        }
    }
}

/// The smallest sets of nodes that must be able to continue by themselves.
fn healthy_majorities(cluster: &Cluster) -> Vec<Vec<NodeId>> {
    let faults = &cluster.simulator.faults;
    let is_healthy = |node: &NodeId| {
        // The vote of an older copy does not count before it has caught up.
        cluster.machines[node].loss.is_none()
            && cluster.simulator.runs(*node)
            && faults.may_start(*node)
            && faults.has_healthy_disk(*node)
    };
    let mut majorities = match &cluster.voters {
        Some(voters) => subsets(&Vec::from_iter(voters.iter().copied()), voters.len() / 2 + 1),
        // While the voters change, only all nodes together are certain to be a majority.
        None => {
            let intact = cluster.machines.iter().filter(|(_, machine)| machine.loss.is_none());
            vec![intact.map(|(node, _)| *node).collect()]
        }
    };
    majorities.retain(|nodes| {
        let reaches_all = |a: &NodeId| nodes.iter().all(|b| faults.has_healthy_link(*a, *b));
        nodes.iter().all(is_healthy) && nodes.iter().all(reaches_all)
    });
    majorities
}

fn subsets(nodes: &[NodeId], size: usize) -> Vec<Vec<NodeId>> {
    let masks = (0_u32..1 << nodes.len()).filter(|mask| mask.count_ones() as usize == size);
    let chosen = |mask: u32| (0..nodes.len()).filter(move |at| mask & (1 << at) != 0);
    masks.map(|mask| chosen(mask).map(|at| nodes[at]).collect()).collect()
}

/// **The only exception: a bridge.** A leader that has lost its majority keeps sending entries. A
/// voter that still hears it refuses every candidate, so a majority that needs this voter elects
/// nobody. Remove the exception when such a leader steps down.
fn is_bridged(cluster: &Cluster, majority: &[NodeId]) -> bool {
    let faults = &cluster.simulator.faults;
    cluster.machines.iter().any(|(leader, machine)| {
        let (log, before) = (machine.disk.log.durable(), machine.started_with);
        let leads = log.is_elected && log.vote.1 == *leader && log.vote != before.vote;
        let is_heard_by = |node: &NodeId| {
            faults.can_connect(*leader, *node)
                && cluster.machines[node].disk.log.durable().vote == log.vote
        };
        leads
            && cluster.simulator.runs(*leader)
            && !machine.metadata().is_some_and(|metadata| metadata.is_controller())
            && majority.iter().any(is_heard_by)
            && !majority.iter().all(|node| faults.can_connect(*leader, *node))
    })
}
