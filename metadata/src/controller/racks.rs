//! Counts replicas that share a rack.

use strandline_protocol::TopicPartition;

use crate::image::Topology;

/// The partitions whose replicas are in fewer racks than they could be, once their moves have ended.
pub fn crowded_partitions(topology: &Topology) -> Vec<TopicPartition> {
    let staying = || topology.brokers.keys().filter(|id| !topology.is_draining(**id));
    let racks = staying().count() - crowding(topology, staying());
    let crowded = topology.partitions().filter(|(_, partition)| {
        let replicas = partition.reassignment.as_ref().map_or(&partition.replicas, |it| &it.target);
        crowding(topology, replicas.iter()) > replicas.len().saturating_sub(racks)
    });
    crowded.map(|(tp, _)| tp).collect()
}

/// How many of the replicas are in a rack with an earlier one. A broker without a rack has one of its own.
pub(super) fn crowding<'a>(topology: &Topology, replicas: impl Iterator<Item = &'a i32>) -> usize {
    let mut racks = Vec::new();
    let mut crowding = 0;
    for rack in replicas.filter_map(|id| topology.brokers.get(id)?.rack.as_ref()) {
        if racks.contains(&rack) {
            crowding += 1;
        } else {
            racks.push(rack);
        }
    }
    crowding
}
