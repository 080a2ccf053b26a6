//! Decides how the topic's replicas follow the size of the cluster. No I/O.
//!
//! Nobody has chosen its replication factor, so it must neither keep a broker from restarting, with too
//! few replicas, nor from leaving, with too many.

use strandline_metadata::records::{ReassignPartition, SetConfigs};
use strandline_metadata::{MoveReason, NO_BROKER, Topic, Topology};

/// Kafka's default for `offsets.topic.replication.factor`.
const REPLICAS: usize = 3;

/// The brokers that may keep replicas.
fn staying(topology: &Topology) -> Vec<i32> {
    topology.brokers.keys().copied().filter(|id| !topology.is_draining(*id)).collect()
}

/// The replication factor of a new topic, with this `default.replication.factor`.
pub(crate) fn initial_factor(topology: &Topology, default: usize) -> usize {
    default.max(REPLICAS.min(staying(topology).len()))
}

/// Has the balancer add replicas, or stop waiting for brokers that have left.
pub(crate) fn growth(topology: &Topology, topic: &Topic, default: usize) -> Option<SetConfigs> {
    let staying = staying(topology);
    // Writes can wait for a pending replica, so a broker that is down does not count.
    let live = staying.iter().filter(|id| topology.is_live(**id, None)).count();
    let wanted = default.max(REPLICAS).min(live);
    let is_short = topic.partitions.iter().any(|partition| partition.replication_factor() < wanted);
    let pending = topology.pending_replication_factor(&topic.id).unwrap_or(0);
    (pending > staying.len() || (is_short && pending < wanted))
        .then(|| SetConfigs::pending_replication_factors([(topic.id, is_short.then_some(wanted))]))
}

/// Removes the replicas of leaving brokers that no other broker can take.
pub(crate) fn shrinkage(topology: &Topology, topic: &Topic) -> Vec<ReassignPartition> {
    let (staying, mut changes) = (staying(topology), Vec::new());
    for (number, partition) in (0..).zip(&topic.partitions) {
        let can_move = partition.reassignment.is_none() && partition.leader != NO_BROKER;
        if !can_move || staying.is_empty() || partition.replicas.len() <= staying.len() {
            continue;
        }
        let mut replicas = staying.clone();
        replicas.sort_by_key(|id| {
            partition.replicas.iter().position(|replica| replica == id).unwrap_or(usize::MAX)
        });
        let is_drained = partition.replicas.iter().any(|id| topology.is_draining(*id));
        changes.push(ReassignPartition {
            topic_id: topic.id,
            partition: number,
            partition_epoch: partition.partition_epoch,
            replicas: Some(replicas),
            reason: if is_drained { MoveReason::Drained } else { MoveReason::Removed }.number(),
        });
    }
    changes
}
