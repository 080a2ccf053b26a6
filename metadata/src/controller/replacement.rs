//! Decides when a new broker replaces the dead one in its slot.
//!
//! The dead broker is removed, and the balancer then recreates its replicas. `apply` checks these
//! rules again (I12).

use strandline_protocol::TopicPartition;

use crate::image::{BrokerRegistration, NO_BROKER, PartitionRegistration, Topology};

/// A fenced broker, and the live one that has started in its slot since.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Replacement {
    /// The fenced broker.
    pub lost: i32,
    /// The live broker.
    pub successor: i32,
    /// Partitions of the fenced broker without a live in-sync replica. It may have their only copy.
    pub stranded: Vec<TopicPartition>,
}

/// All brokers that wait for their replacement.
pub fn replacements(topology: &Topology) -> Vec<Replacement> {
    let fenced = topology.brokers.values().filter(|broker| broker.is_fenced);
    let replacement = |lost: &BrokerRegistration| {
        let slot = lost.slot.as_ref()?;
        // An earlier process in the slot is no sign that the later one is gone.
        let successor = topology
            .live_brokers()
            .find(|it| it.slot.as_ref() == Some(slot) && it.broker_epoch > lost.broker_epoch)?;
        let stranded = topology.partitions().filter(|(_, partition)| {
            partition.replicas.contains(&lost.broker_id)
                && !partition.isr.iter().any(|id| topology.is_live(*id, None))
        });
        let stranded = stranded.map(|(tp, _)| tp).collect();
        Some(Replacement { lost: lost.broker_id, successor: successor.broker_id, stranded })
    };
    fenced.filter_map(|lost| replacement(lost)).collect()
}

/// The broker to remove now. Brokers are replaced one at a time.
pub(crate) fn next_replacement(topology: &Topology) -> Option<i32> {
    let next = replacements(topology).into_iter().find(|it| it.stranded.is_empty())?;
    let mut partitions = topology.partitions();
    let is_busy = partitions.any(|(_, partition)| is_rebuilding(topology, partition, |_| true));
    (!is_busy).then_some(next.lost)
}

/// Whether a partition is still getting a replica in place of one on a broker that was removed
/// from a slot for which `is_meant` holds. A partition that cannot make progress does not count.
pub fn is_rebuilding(
    topology: &Topology,
    partition: &PartitionRegistration,
    is_meant: impl Fn(&str) -> bool,
) -> bool {
    let is_retired = |id: &i32| topology.retired(*id).is_some_and(|it| is_meant(it.slot));
    if partition.leader == NO_BROKER || !partition.replicas.iter().any(is_retired) {
        return false;
    }
    let change = partition.reassignment.as_deref();
    let target = change.map_or(&partition.replicas, |change| &change.target);
    let missing = target.iter().filter(|id| !topology.brokers.contains_key(id)).count();
    let live = topology.live_brokers().map(|broker| broker.broker_id);
    let spare = live.filter(|id| !target.contains(id) && !topology.is_draining(*id)).count();
    let is_copying = |id: i32| topology.is_live(id, None) && !partition.isr.contains(&id);
    (1..=spare).contains(&missing) || change.is_some_and(|it| it.adding().any(is_copying))
}
