//! Places the replicas of new partitions.

use std::collections::BTreeMap;

use super::LeaderZones;
use super::racks::crowding;
use crate::image::Topology;
use crate::records::PartitionAssignment;

/// Why replicas could not be placed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PlacementError {
    /// Fewer brokers than replicas wanted, or none is alive.
    #[error("replication factor {wanted} is larger than the number of brokers, {brokers}")]
    NotEnoughBrokers {
        /// Replicas wanted.
        wanted: usize,
        /// Registered brokers.
        brokers: usize,
    },
    /// A replication factor of 0 or less.
    #[error("replication factor must be at least 1")]
    InvalidReplicationFactor,
}

/// Replicas for `count` new partitions whose first has the number `first`, round robin: leaders go
/// around the brokers, and each round of them shifts the followers by one, so that the load of a
/// dead broker spreads over all others.
///
/// `salt` decides where the round begins; pass something that differs between topics. Replicas are in as many racks as
/// possible. Brokers that are drained or do not answer get only replicas for which there are no others: they copy them
/// when they come back. Leaders are in the first of `zones` that has a live broker.
///
/// # Errors
/// When there are fewer brokers than replicas wanted.
pub fn assign_replicas(
    topology: &Topology,
    zones: &LeaderZones<'_>,
    first: usize,
    count: usize,
    replication_factor: usize,
    salt: u64,
) -> Result<Vec<Vec<i32>>, PlacementError> {
    let live = || topology.live_brokers().map(|broker| broker.broker_id);
    let mut brokers: Vec<i32> = live().filter(|id| !topology.is_draining(*id)).collect();
    if brokers.is_empty() {
        brokers = live().collect();
    }
    if replication_factor == 0 {
        return Err(PlacementError::InvalidReplicationFactor);
    }
    let all = topology.brokers.len();
    if replication_factor > all || brokers.is_empty() {
        return Err(PlacementError::NotEnoughBrokers { wanted: replication_factor, brokers: all });
    }
    let last = topology.brokers.keys().copied().filter(|id| !brokers.contains(id));
    let last: Vec<i32> = last.collect();
    let missing = replication_factor.saturating_sub(brokers.len());
    let followers = replication_factor - missing - 1;
    let rank = |id: &i32| zones.rank(topology, *id);
    brokers.sort_by_key(rank);
    let leaders = brokers.partition_point(|id| rank(id) == rank(&brokers[0]));
    let start = (salt % leaders as u64) as usize;
    // The shifts spread followers evenly only if all brokers lead. Otherwise they are counted.
    let mut counts = BTreeMap::<i32, usize>::new();
    let assignment = |partition: usize| {
        let round = partition / leaders;
        let leader = (start + partition) % leaders;
        // Shifts of 1 to n - 1, another one for each follower.
        let shift = |follower: usize| 1 + (round + follower) % (brokers.len() - 1);
        let others = (0..brokers.len() - 1).map(shift);
        let others: Vec<i32> =
            others.map(|shift| brokers[(leader + shift) % brokers.len()]).collect();
        let mut replicas = vec![brokers[leader]];
        for _ in 0..followers {
            let free = others.iter().filter(|id| !replicas.contains(id));
            let next = free.min_by_key(|id| {
                (
                    crowding(topology, replicas.iter().chain([*id])),
                    rank(id),
                    counts.get(*id).copied(),
                )
            });
            replicas.extend(next.copied());
        }
        if leaders < brokers.len() {
            replicas.sort_by_key(rank);
            replicas.iter().for_each(|id| *counts.entry(*id).or_default() += 1);
        }
        replicas.extend(last.iter().cycle().skip(partition % all).take(missing));
        replicas
    };
    Ok((first..first + count).map(assignment).collect())
}

/// As [`assign_replicas`], for a command. Topics with different `seed`s start at different brokers.
///
/// # Errors
/// As [`assign_replicas`].
pub fn place_in_zones(
    topology: &Topology,
    zones: &LeaderZones<'_>,
    first: usize,
    count: usize,
    replication_factor: usize,
    seed: &[u8],
) -> Result<Vec<PartitionAssignment>, PlacementError> {
    let salt = seed.iter().fold(0_u64, |hash, byte| {
        hash.wrapping_mul(0x0100_0000_01b3).wrapping_add(u64::from(*byte))
    });
    let placed = assign_replicas(topology, zones, first, count, replication_factor, salt)?;
    Ok(placed.into_iter().map(|replicas| PartitionAssignment { replicas }).collect())
}

/// As [`place_in_zones`], but leaves the zones of leaders to the balancer.
///
/// # Errors
/// As [`assign_replicas`].
pub fn place_partitions(
    topology: &Topology,
    first: usize,
    count: usize,
    replication_factor: usize,
    seed: &[u8],
) -> Result<Vec<PartitionAssignment>, PlacementError> {
    place_in_zones(topology, &LeaderZones::default(), first, count, replication_factor, seed)
}

/// As [`place_partitions`], with fewer replicas where there are fewer live brokers.
///
/// # Errors
/// If no broker is alive.
pub fn place_on_live(
    topology: &Topology,
    first: usize,
    count: usize,
    replication_factor: usize,
    seed: &[u8],
) -> Result<Vec<PartitionAssignment>, PlacementError> {
    let live = topology.live_brokers().count().max(1);
    place_partitions(topology, first, count, replication_factor.clamp(1, live), seed)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::controller::broker;

    fn topology(brokers: i32) -> Topology {
        let brokers = (1..=brokers).map(|id| (id, Arc::new(broker(id)))).collect();
        Topology { brokers, ..Topology::default() }
    }

    #[test]
    fn replicas_are_distinct_and_leaders_even() {
        for brokers in 1..=7 {
            for factor in 1..=brokers as usize {
                let count = 7 * 60;
                let placed = assign_replicas(
                    &topology(brokers),
                    &LeaderZones::default(),
                    0,
                    count,
                    factor,
                    3,
                )
                .unwrap();
                let mut leaders: BTreeMap<i32, usize> = BTreeMap::new();
                for replicas in &placed {
                    let mut distinct = replicas.clone();
                    distinct.sort_unstable();
                    distinct.dedup();
                    assert_eq!(distinct.len(), factor);
                    *leaders.entry(replicas[0]).or_default() += 1;
                }
                let most = leaders.values().max().unwrap();
                let least = leaders.values().min().unwrap();
                assert!(most - least <= 1, "{brokers} brokers, {leaders:?}");
            }
        }
    }

    #[test]
    fn replicas_are_in_different_racks() {
        let mut all = topology(6);
        for (id, broker) in &mut all.brokers {
            Arc::make_mut(broker).rack = Some(["a", "b"][usize::from(*id > 4)].into());
        }
        for replicas in assign_replicas(&all, &LeaderZones::default(), 0, 30, 2, 0).unwrap() {
            assert_ne!(replicas[0] > 4, replicas[1] > 4, "{replicas:?}");
        }
    }

    #[test]
    fn replicas_are_in_the_order_of_the_zones_and_even_within_each() {
        let mut all = topology(6);
        for (broker, zone) in all.brokers.values_mut().zip(["a", "a", "b", "b", "c", "c"]) {
            Arc::make_mut(broker).rack = Some(zone.into());
        }
        let zones = LeaderZones::parse("gone, c,b");
        assert_eq!(zones.unknown(&all), ["gone"]);
        for factor in 1..=3 {
            let placed = assign_replicas(&all, &zones, 0, 12, factor, 5).unwrap();
            for (at, brokers) in [[5, 6], [3, 4], [1, 2]].into_iter().enumerate().take(factor) {
                let counts = brokers.map(|id| placed.iter().filter(|it| it[at] == id).count());
                assert_eq!(counts, [6, 6], "{placed:?}");
            }
        }
    }

    #[test]
    fn more_replicas_than_brokers_are_refused() {
        let error = assign_replicas(&topology(2), &LeaderZones::default(), 0, 1, 3, 0).unwrap_err();
        assert_eq!(error, PlacementError::NotEnoughBrokers { wanted: 3, brokers: 2 });
        let mut partly = topology(3);
        Arc::make_mut(partly.brokers.get_mut(&2).unwrap()).is_fenced = true;
        for replicas in assign_replicas(&partly, &LeaderZones::default(), 0, 4, 3, 0).unwrap() {
            assert_eq!((replicas.len(), replicas[2]), (3, 2), "the dead one comes last");
        }
    }
}
