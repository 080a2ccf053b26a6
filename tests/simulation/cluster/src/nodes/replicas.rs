//! The checks of the replicas' state, after every step. They notice a broken promise at once,
//! although clients would only lose a record after another, well-timed fault.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strandline_metadata::{PartitionRegistration, Topology};
use strandline_protocol::{TopicPartition, Uuid};
use strandline_replica::Partition;
use strandline_transport::NodeId;

use super::Cluster;
use super::clients::Clients;
use super::insight::topic_partition;
use super::progress::registration;
use crate::cluster::{Machine, node_id};
use crate::simulator::random::pick;
use crate::simulator::trace::{self, fail};

#[derive(Default)]
pub(super) struct Replicas {
    /// Set by a history that loses disks in a way that no broker can notice.
    pub(super) is_off: bool,
    /// The newest one that any node has had.
    topology: Option<Arc<Topology>>,
    committed: BTreeMap<TopicPartition, Committed>,
    /// The process that leads in each leader epoch, and its high watermark.
    leaders: BTreeMap<(TopicPartition, i32), (Uuid, i64)>,
    /// Clones, and deleted topics, which may be undeleted. Their replicas begin without their records.
    copies: BTreeSet<Uuid>,
}

/// The end of what a client may have seen.
#[derive(Debug, Clone, Copy, Default)]
struct Committed {
    end: i64,
    /// The leader epoch of the record before `end`, if it is known.
    epoch: Option<i32>,
}

impl Replicas {
    /// Does nothing unless a write was acknowledged, the metadata has changed, or `is_due`.
    pub(super) fn check(&mut self, cluster: &Cluster, is_due: bool) {
        let acknowledged = std::mem::take(&mut cluster.product.clients.ledger.lock().acknowledged);
        let has_changed = self.follow_metadata(cluster);
        let Some(topology) = self.topology.clone().filter(|_| !self.is_off) else { return };
        if !(is_due || has_changed) && acknowledged.is_empty() {
            return;
        }
        for (place, end) in acknowledged {
            let Some(tp) = topic_partition(&topology, place) else { continue };
            self.commit(tp, Committed { end, epoch: None });
            let may_have = |it: &&Machine| durable_end(it, &tp).is_none_or(|it| it >= end);
            let copies = cluster.machines.values().filter(may_have).count();
            if copies < cluster.product.clients.plan.min_isr {
                fail(format_args!("{place:?} has acknowledged {end} with {copies} copies"));
            }
        }
        // A node that is starting may already lead, under an image that no check can see.
        let is_starting = |(id, it): (&NodeId, &Machine)| {
            cluster.simulator.has_process(*id) && it.metadata().is_none()
        };
        let trusts_followers = !cluster.machines.iter().any(is_starting);
        for (id, node) in cluster.product.clients.insight.nodes() {
            for partition in node.broker().partitions.all() {
                let is_copy = self.copies.contains(&partition.topic_partition().topic_id);
                if !is_copy && (trusts_followers || partition.leader_epoch().is_some()) {
                    self.observe(id, node.broker().metadata.incarnation(), &partition);
                }
            }
        }
        for (tp, committed) in &self.committed {
            let Some(registered) = topology.partition(&tp.topic_id, tp.partition) else { continue };
            for id in registered.complete_replicas().map(node_id) {
                let machine = cluster.machines.get(&id);
                if let Some(problem) = machine.and_then(|it| lack(it, tp, *committed)) {
                    fail(format_args!(
                        "I1: node {id} {problem}, with {committed:?} in {registered:?}"
                    ));
                }
            }
        }
    }

    /// Returns whether there is a newer topology.
    fn follow_metadata(&mut self, cluster: &Cluster) -> bool {
        let is_present = |id: &i32| cluster.machines.contains_key(&node_id(*id));
        // After a restore, all brokers are new and the logs may be shorter.
        if self.topology.as_ref().is_some_and(|it| !it.brokers.keys().any(is_present)) {
            *self = Self { is_off: self.is_off, ..Self::default() };
        }
        let Some(newest) = cluster.newest().map(|it| it.topology()) else { return false };
        if self.topology.as_ref().is_some_and(|known| known.index >= newest.index) {
            return false;
        }
        for (place, partition) in &mut cluster.product.clients.ledger.lock().partitions {
            partition.newest_epoch = registration(&newest, *place).map_or(0, |it| it.leader_epoch);
        }
        let former = self.topology.replace(Arc::clone(&newest));
        let known = former.iter().chain([&newest]).flat_map(|topology| topology.topics());
        let copies = known.filter(|it| !it.origins.is_empty() || newest.topic(&it.id).is_none());
        self.copies.extend(copies.map(|topic| topic.id));
        self.committed.retain(|tp, _| !self.copies.contains(&tp.topic_id));
        for (tp, is) in newest.partitions() {
            let was = former.as_ref().and_then(|it| it.partition(&tp.topic_id, tp.partition));
            let problem = invalidity(&newest, is).or_else(|| wrong_change(was?, is));
            // The ledger checks that it has kept what clients have seen.
            if was.is_some_and(|was| was.unclean_epoch != is.unclean_epoch) {
                self.committed.remove(&tp);
            }
            if let Some(problem) = problem {
                fail(format_args!("{problem}: {is:?}, after {was:?}"));
            }
            match was {
                _ if is.leader < 0 => {}
                Some(was) if was.leader != is.leader => {
                    trace::event("elections", node_id(is.leader))
                }
                Some(was) if was.isr != is.isr => trace::event("ISR changes", node_id(is.leader)),
                _ => {}
            }
        }
        true
    }

    fn commit(&mut self, tp: TopicPartition, seen: Committed) {
        let known = self.committed.entry(tp).or_default();
        if (seen.end, seen.epoch) > (known.end, known.epoch) {
            *known = seen;
        }
    }

    fn observe(&mut self, node: NodeId, incarnation: Uuid, partition: &Partition) {
        let (tp, end, log) =
            (partition.topic_partition(), partition.high_watermark(), partition.log());
        if end > log.durable_end_offset() && partition.leader_epoch().is_some() {
            fail(format_args!("I6: node {node} shows {tp} up to {end}, beyond its disk"));
        }
        let epoch = (end > log.local_log_start_offset()).then(|| log.leader_epoch_at(end - 1));
        self.commit(tp, Committed { end, epoch });
        let Some(epoch) = partition.leader_epoch() else { return };
        let Some((leader, former)) = self.leaders.insert((tp, epoch), (incarnation, end)) else {
            return;
        };
        if leader != incarnation {
            fail(format_args!("I2: node {node} is the second leader of {tp} in epoch {epoch}"));
        } else if end < former {
            fail(format_args!("I6: node {node} shows {tp} up to {end}, after {former}"));
        }
    }
}

/// I17: a replica knows the producers of its batches, also of those that have left its disk.
pub(super) fn check_producers(cluster: &Cluster) {
    let Clients { ledger, insight, plan, .. } = &cluster.product.clients;
    let (ledger, place) = (ledger.lock(), pick(&plan.topics[0].places().collect::<Vec<_>>()));
    // Producers expire by the broker's clock.
    for node in cluster.nodes().into_iter().filter(|_| !ledger.clock_errors.exist()) {
        let Some(replica) = insight.replica(node, place) else { continue };
        let (log, end) = (replica.log(), replica.high_watermark());
        let mut producers = ledger.partitions[&place].producers.iter();
        if let Some((id, at)) = producers.find(|(id, at)| **at < end && !log.knows_producer(**id)) {
            fail(format_args!("node {node} has forgotten producer {id} at {at} in {place:?}"));
        }
    }
}

/// `None` if it is down or starting, or its disk has gone back and others cannot know that yet.
fn durable_end(machine: &Machine, tp: &TopicPartition) -> Option<i64> {
    machine.metadata().filter(|_| machine.loss.is_none())?;
    let journal = machine.handle.journal.get()?;
    Some(journal.log(tp).map_or(0, |log| log.durable_end_offset()))
}

/// How a replica that counts as complete falls short.
fn lack(machine: &Machine, tp: &TopicPartition, committed: Committed) -> Option<String> {
    let end = durable_end(machine, tp)?;
    if end < committed.end {
        return Some(format!("has {tp} on its disk up to {end}"));
    }
    let log = machine.handle.journal.get()?.log(tp)?;
    let is_local = committed.end > log.local_log_start_offset();
    let epoch = is_local.then(|| log.leader_epoch_at(committed.end - 1))?;
    (epoch != committed.epoch?).then(|| format!("has a record of epoch {epoch} in {tp}"))
}

fn invalidity(topology: &Topology, it: &PartitionRegistration) -> Option<&'static str> {
    let complete: Vec<i32> = it.isr.iter().chain(&*it.eligible).copied().collect();
    if !complete.iter().all(|id| it.replicas.contains(id)) {
        Some("a broker is in sync or eligible without being a replica")
    } else if (1..complete.len()).any(|at| complete[..at].contains(&complete[at])) {
        Some("a replica counts twice")
    } else if it.leader >= 0 && !it.isr.contains(&it.leader) {
        Some("the leader is not in sync")
    } else if it.leader >= 0 && !topology.is_live(it.leader, Some(it.incarnation)) {
        Some("the leader is not live")
    } else {
        None
    }
}

fn wrong_change(was: &PartitionRegistration, is: &PartitionRegistration) -> Option<&'static str> {
    let has_new_leader =
        is.leader >= 0 && (is.leader, is.incarnation) != (was.leader, was.incarnation);
    let is_next = is.partition_epoch == was.partition_epoch + 1;
    let may_lead = was.complete_replicas().any(|id| id == is.leader)
        || (is.unclean_epoch == is.leader_epoch && was.leader < 0);
    if is.leader_epoch < was.leader_epoch || is.partition_epoch < was.partition_epoch {
        Some("I10: an epoch goes back")
    } else if has_new_leader && is.leader_epoch == was.leader_epoch {
        Some("I2: a new leader keeps the epoch")
    } else if is.isr != was.isr && is.partition_epoch == was.partition_epoch {
        Some("a new ISR keeps the partition epoch")
    } else if has_new_leader && is_next && !may_lead {
        Some("I9: the new leader was neither in sync nor eligible")
    } else {
        None
    }
}
