//! Decides which replicas should move so that all brokers have equal shares. This is a pure
//! function, which the metadata leader calls periodically.
//!
//! In this order, and a few moves at a time:
//!
//! 1. Restored topics get their former number of replicas back.
//! 2. Brokers that are drained or were removed lose their replicas to others.
//! 3. Replicas that share a rack move to other racks, as after the outage of a zone. Each of a
//!    topic's `leader.zones` gets a replica, as far as there are enough.
//! 4. Brokers get equal numbers of replicas: a new one gets its share.
//! 5. Disks get equally full.
//! 6. Brokers are the preferred leaders of equally many partitions. No data moves for that.
//!
//! Replicas are always kept in the order of `leader.zones`, which takes precedence over rule 6.
//!
//! Each move reduces an imbalance without increasing that of an earlier rule, so balancing
//! terminates. No move puts replicas from two racks into one, unless a broker must be vacated and
//! there is no alternative.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use strandline_protocol::TopicPartition;

use super::LeaderZones;
use super::racks::crowding;
use crate::image::{MoveReason, NO_BROKER, PartitionRegistration, Topology};
use crate::level;
use crate::records::ReassignPartition;

/// Differences in how full disks are that are left alone, in thousandths.
const DISK_GAP: u64 = 150;

/// A disk that is fuller than this gets no replicas, in thousandths.
const DISK_FULL: u64 = 900;

/// Partitions that get missing replicas at once, in addition to other moves. It is higher than the
/// usual limit, because these partitions have too few copies until then.
const GROWING_MAX: usize = 64;

/// Partitions whose replicas are put in the order of their zones at once, in addition to other
/// moves. No data is copied for that.
const REORDERED_MAX: usize = 64;

/// The settings of the balancer.
#[derive(Debug, Clone, Copy)]
pub struct BalancerOptions<'a> {
    /// The number of moves that may be under way.
    pub at_once: usize,
    /// Without it, replicas are only added to restored topics, moved off brokers that are drained
    /// or were removed, and put in the order of their zones.
    pub rebalance: bool,
    /// For topics without `leader.zones`.
    pub default_zones: &'a [String],
}

/// Disk usage of the brokers, and sizes of the partitions.
#[derive(Debug, Clone, Default)]
pub struct Load {
    /// Disks by broker.
    pub disks: BTreeMap<i32, Disk>,
    /// Bytes of a replica of each partition.
    pub partitions: HashMap<TopicPartition, u64>,
}

/// The disk of a broker.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Disk {
    /// Its size.
    pub total_bytes: u64,
    /// Bytes in use.
    pub used_bytes: u64,
}

/// A partition that is to have other replicas, or another order of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Move {
    /// The partition.
    pub partition: TopicPartition,
    /// The registration that the decision was based on.
    pub partition_epoch: i32,
    /// Its replicas after the move.
    pub replicas: Vec<i32>,
    /// Why.
    pub reason: MoveReason,
}

impl From<Move> for ReassignPartition {
    fn from(planned: Move) -> Self {
        Self {
            topic_id: planned.partition.topic_id,
            partition: planned.partition.partition,
            partition_epoch: planned.partition_epoch,
            replicas: Some(planned.replicas),
            reason: planned.reason.number(),
        }
    }
}

/// The next moves.
pub fn balance(topology: &Topology, load: &Load, options: BalancerOptions<'_>) -> Vec<Move> {
    if !topology.supports_reassignment() {
        return Vec::new();
    }
    let mut plan = Plan::new(topology, load, options);
    plan.restore_replicas();
    plan.evacuate_brokers();
    plan.order_by_zones();
    if options.rebalance && plan.is_stable {
        plan.spread_racks();
        plan.balance_replicas();
        plan.balance_disks();
        plan.balance_leaders();
    }
    plan.moves
}

/// The load of a broker after all moves have ended.
#[derive(Debug, Clone, Copy, Default)]
struct BrokerLoad {
    replicas: usize,
    leaders: usize,
    disk: Disk,
}

#[derive(Debug)]
struct Partition<'a> {
    id: TopicPartition,
    epoch: i32,
    /// Its replicas after the move that is under way.
    replicas: Arc<[i32]>,
    bytes: u64,
    /// It has a leader to copy from, and is not moving, or to a broker that is to be left.
    can_move: bool,
    /// All replicas are in sync.
    is_whole: bool,
    /// The number of replicas that it should have.
    wanted: usize,
    zones: LeaderZones<'a>,
}

/// How badly replicas are spread over racks. Availability counts before the zones of leaders.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct RackCost {
    crowding: usize,
    gaps: Vec<bool>,
}

struct Plan<'a> {
    topology: &'a Topology,
    /// Brokers that can take replicas.
    shares: BTreeMap<i32, BrokerLoad>,
    partitions: Vec<Partition<'a>>,
    /// Moves that may begin.
    free: usize,
    /// Partitions that are getting missing replicas.
    growing: usize,
    /// No broker is about to come back, and no operator moves partitions.
    is_stable: bool,
    moves: Vec<Move>,
}

/// Whether a difference is worth a move, which makes it smaller by two.
fn is_uneven(more: usize, less: usize, mean: usize) -> bool {
    more >= less + 2 && (more - less) * 10 > mean
}

impl Disk {
    /// How full it is, in thousandths. A disk that nobody knows counts as empty.
    fn fullness(self) -> u64 {
        if self.total_bytes == 0 {
            return 0;
        }
        (u128::from(self.used_bytes) * 1_000 / u128::from(self.total_bytes)) as u64
    }

    /// Whether a replica of this size may come here.
    pub fn has_room(self, bytes: u64) -> bool {
        let used_bytes = self.used_bytes.saturating_add(bytes);
        Self { used_bytes, ..self }.fullness() <= DISK_FULL
    }
}

impl<'a> Plan<'a> {
    fn new(topology: &'a Topology, load: &Load, options: BalancerOptions<'a>) -> Self {
        let takes = topology.live_brokers().map(|broker| broker.broker_id);
        let takes = takes.filter(|id| !topology.is_draining(*id));
        let share = |id| {
            let disk = load.disks.get(&id).copied().unwrap_or_default();
            (id, BrokerLoad { disk, ..BrokerLoad::default() })
        };
        let mut plan = Self {
            topology,
            shares: takes.map(share).collect(),
            partitions: Vec::with_capacity(topology.partition_count()),
            free: options.at_once,
            growing: 0,
            is_stable: topology
                .brokers
                .values()
                .all(|broker| !broker.is_fenced || topology.is_draining(broker.broker_id)),
            moves: Vec::new(),
        };
        for topic in topology.topics() {
            let wanted = topology.pending_replication_factor(&topic.id).unwrap_or(0);
            let zones = LeaderZones::new(topology, &topic.configs, options.default_zones);
            for (number, partition) in (0..).zip(&topic.partitions) {
                let id = TopicPartition { topic_id: topic.id, partition: number };
                let bytes = load.partitions.get(&id).copied().unwrap_or(0);
                plan.add(id, partition, bytes, wanted, zones.clone());
            }
        }
        plan
    }

    fn add(
        &mut self,
        id: TopicPartition,
        partition: &PartitionRegistration,
        bytes: u64,
        wanted: usize,
        zones: LeaderZones<'a>,
    ) {
        let change = partition.reassignment.as_deref();
        let replicas = change.map_or(&partition.replicas, |change| &change.target);
        // Its target died, or is drained as well.
        let is_stuck = replicas.iter().any(|id| self.must_leave(*id).is_some());
        // A move to a broker that is down copies nothing. Its replacement may wait for other moves.
        let is_down = |id| !self.topology.is_live(id, None);
        let is_paused = change.is_some_and(|change| change.adding().any(is_down));
        match change.map(|change| change.reason) {
            Some(MoveReason::Requested) => self.is_stable = false,
            Some(_) if replicas.len() > partition.replication_factor() => self.growing += 1,
            Some(_) if !is_stuck && !is_paused => self.free = self.free.saturating_sub(1),
            _ => {}
        }
        self.count(replicas, |share| share.replicas += 1);
        self.count(&replicas[..1], |share| share.leaders += 1);
        self.partitions.push(Partition {
            id,
            epoch: partition.partition_epoch,
            replicas: Arc::clone(replicas),
            bytes,
            can_move: (change.is_none() || is_stuck) && partition.leader != NO_BROKER,
            is_whole: partition.isr.len() == partition.replicas.len(),
            wanted,
            zones,
        });
    }

    fn count(&mut self, brokers: &[i32], change: impl Fn(&mut BrokerLoad)) {
        for broker in brokers {
            self.shares.get_mut(broker).into_iter().for_each(&change);
        }
    }

    /// Adds a move that counts against the limits.
    fn add_move(&mut self, index: usize, replicas: Vec<i32>, reason: MoveReason) {
        if replicas.len() > self.partitions[index].replicas.len() {
            self.growing += 1;
        } else {
            self.free -= 1;
        }
        self.record_move(index, replicas, reason);
    }

    /// Adds a move to the plan, with its replicas in the order of their zones, and its effect to the loads.
    fn record_move(&mut self, index: usize, mut replicas: Vec<i32>, reason: MoveReason) {
        replicas.sort_by_key(|id| self.precedence(&self.partitions[index], *id));
        let partition = &mut self.partitions[index];
        partition.can_move = false;
        let (former, bytes) = (Arc::clone(&partition.replicas), partition.bytes);
        self.moves.push(Move {
            partition: partition.id,
            partition_epoch: partition.epoch,
            replicas: replicas.clone(),
            reason,
        });
        self.count(&former[..1], |share| share.leaders -= 1);
        self.count(&replicas[..1], |share| share.leaders += 1);
        let only_in = |a: &[i32], b: &[i32]| {
            a.iter().copied().filter(|id| !b.contains(id)).collect::<Vec<i32>>()
        };
        self.count(&only_in(&former, &replicas), |share| {
            share.replicas -= 1;
            share.disk.used_bytes = share.disk.used_bytes.saturating_sub(bytes);
        });
        self.count(&only_in(&replicas, &former), |share| {
            share.replicas += 1;
            share.disk.used_bytes = share.disk.used_bytes.saturating_add(bytes);
        });
    }

    /// Why a replica cannot stay where it is.
    fn must_leave(&self, broker: i32) -> Option<MoveReason> {
        if self.shares.contains_key(&broker) {
            None
        } else if !self.topology.brokers.contains_key(&broker) {
            Some(MoveReason::Removed)
        } else {
            self.topology.is_draining(broker).then_some(MoveReason::Drained)
        }
    }

    /// The key by which replicas are sorted. Without zones, it is the same for all brokers.
    fn precedence(&self, partition: &Partition<'_>, broker: i32) -> usize {
        match !partition.zones.is_empty() && self.must_leave(broker).is_some() {
            true => usize::MAX,
            false => partition.zones.rank(self.topology, broker),
        }
    }

    fn order_by_zones(&mut self) {
        let is_due = |index: &usize| {
            let partition = &self.partitions[*index];
            partition.can_move
                && !partition.replicas.is_sorted_by_key(|id| self.precedence(partition, *id))
                && partition.replicas.iter().all(|id| self.topology.brokers.contains_key(id))
        };
        let due: Vec<_> = (0..self.partitions.len()).filter(is_due).take(REORDERED_MAX).collect();
        for index in due {
            self.record_move(index, self.partitions[index].replicas.to_vec(), MoveReason::Leaders);
        }
    }

    fn restore_replicas(&mut self) {
        // Brokers of level 3 do not know the newer reason.
        let reason = match level::allows(self.topology.level, level::FOURTH) {
            true => MoveReason::Restored,
            false => MoveReason::Replicas,
        };
        for index in 0..self.partitions.len() {
            let partition = &self.partitions[index];
            let stays = partition.replicas.iter().all(|id| self.topology.brokers.contains_key(id));
            let is_short = partition.replicas.len() < partition.wanted;
            if !is_short || !stays || !partition.can_move || self.growing >= GROWING_MAX {
                continue;
            }
            let mut replicas = partition.replicas.to_vec();
            while replicas.len() < partition.wanted
                && let Some(broker) = self.replacement(partition, &replicas, replicas.len())
            {
                replicas.push(broker);
            }
            if replicas.len() > partition.replicas.len() {
                self.add_move(index, replicas, reason);
            }
        }
    }

    fn evacuate_brokers(&mut self) {
        for index in 0..self.partitions.len() {
            let partition = &self.partitions[index];
            let reason = partition.replicas.iter().find_map(|id| self.must_leave(*id));
            let Some(reason) = reason.filter(|_| partition.can_move && self.free > 0) else {
                continue;
            };
            let mut replicas = partition.replicas.to_vec();
            for at in 0..replicas.len() {
                if self.must_leave(replicas[at]).is_some()
                    && let Some(broker) = self.replacement(partition, &replicas, at)
                {
                    replicas[at] = broker;
                }
            }
            // Without a place for its replica the broker does at least not lead.
            replicas.sort_by_key(|id| self.must_leave(*id).is_some());
            let are_there = replicas.iter().all(|id| self.topology.brokers.contains_key(id));
            if are_there && *replicas != *partition.replicas {
                self.add_move(index, replicas, reason);
            }
        }
    }

    fn spread_racks(&mut self) {
        for index in 0..self.partitions.len() {
            let partition @ Partition { replicas, can_move, is_whole, .. } =
                &self.partitions[index];
            let before = self.rack_cost(partition, replicas.iter());
            let is_ideal = before.crowding == 0 && !before.gaps.contains(&true);
            if is_ideal || !can_move || !is_whole || self.free == 0 {
                continue;
            }
            // From the end, so that the preferred leader stays.
            let way = (0..replicas.len()).rev().find_map(|at| {
                let (from, to) = (replicas[at], self.replacement(partition, replicas, at)?);
                let after = replicas.iter().map(|id| if *id == from { &to } else { id });
                (self.rack_cost(partition, after) < before).then_some((from, to))
            });
            if let Some(way) = way {
                self.move_replica(index, way, MoveReason::Replicas);
            }
        }
    }

    fn rack_cost<'b>(
        &self,
        partition: &Partition<'_>,
        replicas: impl Iterator<Item = &'b i32> + Clone,
    ) -> RackCost {
        RackCost {
            crowding: crowding(self.topology, replicas.clone()),
            gaps: partition.zones.gaps(self.topology, replicas),
        }
    }

    /// The best broker for the replica at position `at`, which may be a new one at the end.
    fn replacement(&self, partition: &Partition<'_>, replicas: &[i32], at: usize) -> Option<i32> {
        let free = self
            .shares
            .iter()
            .filter(|(id, share)| !replicas.contains(id) && share.disk.has_room(partition.bytes));
        let cost = |(id, share): &(&i32, &BrokerLoad)| {
            let others = replicas.iter().enumerate().filter(|(place, _)| *place != at);
            let racks = self.rack_cost(partition, others.map(|(_, id)| id).chain([*id]));
            (racks, share.replicas, share.disk.fullness())
        };
        free.min_by_key(cost).map(|(id, _)| *id)
    }

    /// Pairs of brokers whose loads differ too much, the largest difference first.
    fn imbalances(&self, number: impl Fn(&BrokerLoad) -> usize) -> Vec<(i32, i32)> {
        let mean = self.shares.values().map(&number).sum::<usize>() / self.shares.len().max(1);
        let mut pairs = Vec::new();
        for (from, more) in &self.shares {
            for (to, less) in &self.shares {
                let (more, less) = (number(more), number(less));
                if is_uneven(more, less, mean) {
                    pairs.push((more - less, *from, *to));
                }
            }
        }
        pairs.sort_unstable_by(|a, b| b.cmp(a));
        pairs.into_iter().map(|(_, from, to)| (from, to)).collect()
    }

    /// Partitions whose replica can go from one broker to another.
    fn movable(&self, from: i32, to: i32) -> impl Iterator<Item = (usize, &Partition<'a>)> {
        let room = self.shares[&to].disk;
        self.partitions.iter().enumerate().filter(move |(_, partition)| {
            partition.can_move
                && partition.is_whole
                && partition.replicas.contains(&from)
                && !partition.replicas.contains(&to)
                && room.has_room(partition.bytes)
                && self.keeps_racks(partition, from, to)
        })
    }

    fn keeps_racks(&self, partition: &Partition<'_>, from: i32, to: i32) -> bool {
        let after = partition.replicas.iter().map(|id| if *id == from { &to } else { id });
        self.rack_cost(partition, after) <= self.rack_cost(partition, partition.replicas.iter())
    }

    /// Moves a replica to another broker, at the same position of the list.
    fn move_replica(&mut self, index: usize, (from, to): (i32, i32), reason: MoveReason) {
        let replicas = self.partitions[index].replicas.iter();
        let replicas = replicas.map(|id| if *id == from { to } else { *id }).collect();
        self.add_move(index, replicas, reason);
    }

    fn balance_replicas(&mut self) {
        while self.free > 0 {
            let next =
                self.imbalances(|share| share.replicas).into_iter().find_map(|(from, to)| {
                    let fullness = |id: i32| self.shares[&id].disk.fullness();
                    let movable = self.movable(from, to).map(|(index, p)| (p.bytes, index));
                    // The fuller disk gets rid of most.
                    let best =
                        if fullness(from) > fullness(to) { movable.max() } else { movable.min() };
                    best.map(|(_, index)| (index, (from, to)))
                });
            let Some((index, way)) = next else {
                return;
            };
            self.move_replica(index, way, MoveReason::Replicas);
        }
    }

    fn balance_disks(&mut self) {
        while self.free > 1 {
            let by_fullness = || self.shares.iter().map(|(id, s)| (s.disk.fullness(), *id));
            let (Some((most, from)), Some((least, to))) =
                (by_fullness().max(), by_fullness().min())
            else {
                return;
            };
            if most - least <= DISK_GAP {
                return;
            }
            // Bytes after which both are equally full.
            let size = |id: i32| u128::from(self.shares[&id].disk.total_bytes);
            let (a, b) = (size(from), size(to));
            let even = u128::from(most - least) * a * b / (1_000 * (a + b).max(1));
            let even = u64::try_from(even).unwrap_or(u64::MAX);
            // In exchange for a small one, so that numbers of replicas stay as they are. A full disk gets none.
            let small = self.movable(to, from).map(|(index, p)| (p.bytes, index)).min();
            if small.is_none() && self.shares[&from].disk.has_room(0) {
                return;
            }
            let small_bytes = small.map_or(0, |(bytes, _)| bytes);
            let fits = |(_, partition): &(usize, &Partition<'_>)| {
                let gain = partition.bytes.saturating_sub(small_bytes);
                gain <= even && gain > even / 4
            };
            let large = self.movable(from, to).filter(fits).max_by_key(|(_, p)| p.bytes);
            let Some((large, _)) = large else {
                return;
            };
            self.move_replica(large, (from, to), MoveReason::Disk);
            if let Some((_, small)) = small {
                self.move_replica(small, (to, from), MoveReason::Disk);
            }
        }
    }

    fn balance_leaders(&mut self) {
        while self.free > 0 {
            let next = self.imbalances(|share| share.leaders).into_iter().find_map(|(from, to)| {
                let can_lead = |partition: &&Partition<'_>| {
                    partition.can_move
                        && partition.is_whole
                        && partition.replicas[0] == from
                        && partition.replicas.contains(&to)
                        && self.precedence(partition, to) == self.precedence(partition, from)
                };
                let index = self.partitions.iter().position(|p| can_lead(&p))?;
                Some((index, to))
            });
            let Some((index, to)) = next else {
                return;
            };
            let mut replicas = self.partitions[index].replicas.to_vec();
            replicas.sort_by_key(|id| *id != to);
            self.add_move(index, replicas, MoveReason::Leaders);
        }
    }
}
