//! The check that partitions accept writes, and groups commits, while faults last (I9).
//!
//! It applies to a partition while a healthy majority holds an in-sync or eligible replica of it,
//! and `min.insync.replicas` replicas in all. A write then waits at most [`write_timeout`],
//! whatever the other nodes do. Once neither the faults nor the leader have changed for that time, it waits at most
//! [`SETTLED_TIMEOUT`], also if it is the first after a long idle time.
//!
//! A controller that has another majority stays, and fences the brokers that it does not reach. Those
//! do not count as replicas, which matters only with a second fault.

use std::collections::BTreeMap;
use std::time::Duration;

use strandline_metadata::{PartitionRegistration, Topology};
use strandline_transport::NodeId;

use super::Cluster;
use super::plan::{Place, Plan};
use crate::cluster::node_id;
use crate::cluster::progress::{PROGRESS_TIMEOUT, healthy_majorities};
use crate::simulator::process::now;
use crate::simulator::trace::fail;

/// A write waits for the slowest disk and link in its ISR, and its client for its own timeouts.
pub(super) const SETTLED_TIMEOUT: Duration = Duration::from_secs(25);

const INTERVAL: Duration = Duration::from_millis(500);

/// An election, and the lag time twice: a leader that nobody reaches loses its followers and hands
/// over, and then has to leave the ISR itself.
pub(super) fn write_timeout(plan: &Plan) -> Duration {
    PROGRESS_TIMEOUT + plan.lag_max * 5 / 2 + SETTLED_TIMEOUT
}

pub(super) fn registration(topology: &Topology, place: Place) -> Option<&PartitionRegistration> {
    topology.topic_by_name("", place.0)?.partition(place.1)
}

/// Whether a controller may stay in office.
fn has_majority(cluster: &Cluster, controller: NodeId) -> bool {
    let reaches = |node: &&NodeId| cluster.faults().has_healthy_link(**node, controller);
    cluster
        .voters
        .as_ref()
        .is_some_and(|voters| 2 * voters.iter().filter(reaches).count() > voters.len())
}

#[derive(Default)]
pub(super) struct Progress {
    /// Since when each of these sets of nodes could serve a partition.
    able: BTreeMap<(Place, Vec<NodeId>), Duration>,
    /// The leader epoch of each partition, and when it began.
    epochs: BTreeMap<Place, (i32, Duration)>,
    /// Since when each of these majorities could serve a group.
    majorities: BTreeMap<Vec<NodeId>, Duration>,
    next_check: Duration,
}

impl Progress {
    /// Committed offsets need only the metadata group, and so a majority.
    fn check_commits(&mut self, cluster: &Cluster, majorities: &[Vec<NodeId>]) {
        let since =
            |it: &Vec<NodeId>| (it.clone(), self.majorities.get(it).copied().unwrap_or_else(now));
        self.majorities = majorities.iter().map(since).collect();
        let clients = &cluster.product.clients;
        let (sent, able) = (clients.work.lock().commit_waits_since, self.majorities.values().min());
        if let Some((sent, able)) = sent.zip(able)
            && now() > sent.max(*able) + write_timeout(&clients.plan)
        {
            fail(format_args!("a commit waits since {sent:.1?}{}", cluster.describe()));
        }
    }

    pub(super) fn check(&mut self, cluster: &Cluster) {
        let now = now();
        let Some(newest) = cluster.newest().filter(|_| now >= self.next_check) else { return };
        if now > self.next_check + INTERVAL {
            self.able.clear();
            self.majorities.clear();
        }
        self.next_check = now + INTERVAL;
        let (topology, mut majorities) = (newest.topology(), healthy_majorities(cluster));
        if let Some(controller) = cluster.controller() {
            let reaches = |node: &NodeId| cluster.faults().has_healthy_link(*node, controller);
            majorities
                .retain(|nodes| nodes.iter().all(reaches) || !has_majority(cluster, controller));
        }
        self.check_commits(cluster, &majorities);
        let (plan, ledger) = (&cluster.product.clients.plan, cluster.product.clients.ledger.lock());
        let (former, timeout) = (std::mem::take(&mut self.able), write_timeout(plan));
        for (place, partition) in &ledger.partitions {
            let Some(registered) = registration(&topology, *place) else { continue };
            let (epoch, elected) = self.epochs.entry(*place).or_default();
            if std::mem::replace(epoch, registered.leader_epoch) != registered.leader_epoch {
                *elected = now;
            }
            for nodes in &majorities {
                let is_healthy = |id: &i32| nodes.contains(&node_id(*id));
                if registered.replicas.iter().copied().filter(is_healthy).count() < plan.min_isr
                    || !registered.complete_replicas().any(|id| is_healthy(&id))
                {
                    continue;
                }
                let key = (*place, nodes.clone());
                let able = *former.get(&key).unwrap_or(&now);
                self.able.insert(key, able);
                let Some(sent) = partition.waits_since else { continue };
                let settled = able.max(cluster.faults().last_change()).max(*elected) + timeout;
                if now > (able.max(sent) + timeout).min(settled.max(sent + SETTLED_TIMEOUT)) {
                    fail(format_args!(
                        "a write to {place:?} waits since {sent:.1?}, with {nodes:?} healthy since \
                         {able:.1?}: {registered:?}{}",
                        cluster.describe()
                    ));
                }
            }
        }
    }
}
