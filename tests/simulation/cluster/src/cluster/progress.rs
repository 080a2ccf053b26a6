//! The check of progress while faults last.
//!
//! If a majority of the voters run, have healthy disks and reach each other, a write is
//! acknowledged at least every [`PROGRESS_TIMEOUT`], whatever has happened before and whatever the
//! other nodes do. Without load, there is a controller within that time.

use std::collections::BTreeMap;
use std::time::Duration;

use strandline_transport::NodeId;

use super::{Cluster, Product};
use crate::simulator::process::now;
use crate::simulator::trace::fail;

pub(crate) const PROGRESS_TIMEOUT: Duration = Duration::from_secs(15);

const INTERVAL: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(crate) struct Progress {
    /// Each with the time since which it is healthy.
    majorities: BTreeMap<Vec<NodeId>, Duration>,
    last_progress: Duration,
    next_check: Duration,
}

impl Progress {
    pub(super) fn check<P: Product>(&mut self, cluster: &Cluster<P>) {
        let now = now();
        if now < self.next_check {
            return;
        }
        self.next_check = now + INTERVAL;
        // The controller itself may be a broker that is starting or stopping.
        let is_led =
            || cluster.running().any(|(_, it)| it.controller_id() >= 0 && it.may_coordinate());
        let progress = P::last_write(cluster)
            .or_else(|| (cluster.controller().is_some() || is_led()).then_some(now));
        self.last_progress = self.last_progress.max(progress.unwrap_or_default());
        let healthy = healthy_majorities(cluster);
        self.majorities.retain(|majority, _| healthy.contains(majority));
        for majority in healthy {
            let since =
                self.last_progress.max(*self.majorities.entry(majority.clone()).or_insert(now));
            if now > since + PROGRESS_TIMEOUT {
                let nodes = cluster.describe();
                fail(format_args!(
                    "no progress since {since:.3?} with {majority:?} healthy{nodes}"
                ));
            }
        }
    }
}

/// The sets of nodes that must be able to continue by themselves.
pub(crate) fn healthy_majorities<P: Product>(cluster: &Cluster<P>) -> Vec<Vec<NodeId>> {
    let faults = cluster.faults();
    // The vote of an older copy does not count before it has caught up.
    let intact = cluster.machines.iter().filter(|(_, machine)| machine.loss.is_none());
    let intact: Vec<NodeId> = intact.map(|(node, _)| *node).collect();
    let is_healthy = |node: &NodeId| {
        cluster.simulator.runs(*node) && faults.may_start(*node) && faults.has_healthy_disk(*node)
    };
    let mut sets = vec![Vec::new()];
    for node in intact.iter().copied().filter(is_healthy) {
        let reached: Vec<_> =
            intact.iter().filter(|it| faults.has_healthy_link(node, **it)).collect();
        let joined = sets.iter().filter(|set| set.iter().all(|other| reached.contains(&other)));
        sets.extend(joined.map(|set| [&set[..], &[node]].concat()).collect::<Vec<_>>());
    }
    sets.retain(|set| match &cluster.voters {
        Some(voters) => 2 * set.iter().filter(|node| voters.contains(node)).count() > voters.len(),
        // While the voters change, only all nodes together are certain to be a majority.
        None => *set == intact,
    });
    sets
}
