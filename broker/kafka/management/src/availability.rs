//! Which partitions accept writes, and what the restart of a broker would change about that.

use std::collections::{BTreeSet, HashMap};

use strandline_metadata::controller::is_rebuilding;
use strandline_metadata::{NO_BROKER, PartitionRegistration, Topology};
use strandline_protocol::TopicPartition;
use strandline_settings::Settings;
use strandline_settings::own_settings::CLUSTER_LISTENER;
use strandline_settings::topic_settings::MIN_INSYNC_REPLICAS;

/// The partitions that would reject writes with `acks=all` without a broker.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct StopImpact {
    /// Those that wait for other replicas to catch up.
    pub behind: Vec<TopicPartition>,
    /// Those that need all of their replicas, so that waiting does not help.
    pub unreplicated: Vec<TopicPartition>,
    /// Those whose other in-sync replicas do not reach each other.
    pub cut: Vec<TopicPartition>,
}

/// All partitions, each with the number of in-sync replicas that `acks=all` needs.
fn with_min_isr<'a>(
    topology: &'a Topology,
    settings: &'a Settings,
) -> impl Iterator<Item = (TopicPartition, &'a PartitionRegistration, usize)> {
    // Resolving the configs of each topic would take most of the time.
    let mut by_override = HashMap::new();
    let can_grow = settings.get(&CLUSTER_LISTENER).is_some();
    topology.topics().flat_map(move |topic| {
        let resolved = by_override.entry(topic.configs.get(MIN_INSYNC_REPLICAS.name));
        let configured =
            *resolved.or_insert_with(|| settings.topic(&topic.configs).min_insync_replicas);
        // A restored topic waits for the replicas that it had, except on a standalone broker.
        let pending = topology.pending_replication_factor(&topic.id).filter(|_| can_grow);
        let pending = pending.unwrap_or(0);
        (0..).zip(&topic.partitions).map(move |(number, partition)| {
            let min_isr = configured.min(partition.replication_factor().max(pending)).max(1);
            (TopicPartition { topic_id: topic.id, partition: number }, partition, min_isr)
        })
    })
}

/// The partitions that have a leader, but too few in-sync replicas for `acks=all`.
pub fn below_min_isr(topology: &Topology, settings: &Settings) -> Vec<TopicPartition> {
    let below = with_min_isr(topology, settings)
        .filter(|(_, it, min_isr)| it.leader != NO_BROKER && it.isr.len() < *min_isr);
    below.map(|(tp, ..)| tp).collect()
}

/// What stopping `broker` would do while only the brokers for which `is_up` holds are running,
/// and the pairs in `cuts` do not reach each other.
pub fn stop_impact(
    topology: &Topology,
    settings: &Settings,
    broker: i32,
    is_up: impl Fn(i32) -> bool,
    cuts: &BTreeSet<(i32, i32)>,
) -> StopImpact {
    let mut impact = StopImpact::default();
    for (tp, partition, min_isr) in with_min_isr(topology, settings) {
        if !partition.isr.contains(&broker) {
            continue;
        }
        let is_left = |id: &i32| *id != broker && partition.isr.contains(id) && is_up(*id);
        if partition.isr.iter().copied().filter(is_left).count() < min_isr {
            let pending = topology.pending_replication_factor(&tp.topic_id).unwrap_or(0);
            match partition.replication_factor().max(pending) > min_isr {
                true => impact.behind.push(tp),
                false => impact.unreplicated.push(tp),
            }
        } else if cuts.iter().any(|(from, to)| is_left(from) && is_left(to)) {
            impact.cut.push(tp);
        }
    }
    impact
}

/// The number of partitions in which `broker` has yet to catch up, including those that the former
/// broker of its slot had. Partitions that wait for another broker to start do not count, and
/// neither do replicas that are only being moved here. A broker that is set aside is not expected to.
pub fn catching_up(topology: &Topology, broker: i32) -> usize {
    if topology.is_set_aside(broker) {
        return 0;
    }
    let slot = topology.brokers.get(&broker).and_then(|it| it.slot.as_deref());
    let is_behind = |partition: &PartitionRegistration| {
        let own = partition.reassignment.as_ref().map_or(&partition.replicas, |it| &it.former);
        partition.leader != NO_BROKER && own.contains(&broker) && !partition.isr.contains(&broker)
    };
    let partitions = topology.partitions().map(|(_, partition)| partition);
    partitions
        .filter(|it| is_behind(it) || is_rebuilding(topology, it, |of| Some(of) == slot))
        .count()
}
