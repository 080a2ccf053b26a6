//! Decides which replicas should move so that all brokers have equal shares. This is a pure
//! function, which the metadata leader calls periodically.
//!
//! In this order, and as far as the [`Pace`] allows:
//!
//! 1. Restored topics get their former number of replicas back, and topics that were created in a
//!    smaller cluster get the default number.
//! 2. Brokers that are drained or were removed lose their replicas to others.
//! 3. Replicas that share a rack move to other racks, as after the outage of a zone. Each of a
//!    topic's `leader.zones` gets a replica, as far as there are enough.
//! 4. Brokers get equal numbers of replicas: a new one gets its share, also of the busy ones.
//! 5. Disks get equally full.
//! 6. Brokers lead equal traffic (`traffic.rs`). No data moves for that.
//! 7. Brokers are the preferred leaders of equally many partitions, as far as that does not matter
//!    for rule 6.
//!
//! Within a rule, partitions that refuse writes come first, and then those with little to copy.
//! Replicas are always kept in the order of `leader.zones`, which takes precedence over rules 6
//! and 7.
//!
//! Each move reduces an imbalance without increasing that of an earlier rule, so balancing
//! terminates. No move puts replicas from two racks into one, unless a broker must be vacated and
//! there is no alternative.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use strandline_protocol::TopicPartition;

use super::LeaderZones;
use super::pace::{MOVES_MAX, Pace};
use super::racks::crowding;
use super::traffic::{Leader, even_out, median};
use crate::image::{MoveReason, NO_BROKER, PartitionRegistration, Topic, Topology};
use crate::records::ReassignPartition;

/// Differences in how full disks are that are left alone, in thousandths.
const DISK_GAP: u64 = 150;

/// A disk that is fuller than this gets no replicas, in thousandths.
const DISK_FULL: u64 = 900;

/// Large partitions that move at once by default.
const LARGE_MOVES: u64 = 4;

/// Large partitions that get missing replicas at once, in addition to other moves. It is higher
/// than the usual limit, because these partitions have too few copies until then.
const LARGE_RESTORES: u64 = 16;

/// A move also counts with this much of its partition's traffic. Otherwise, many small partitions
/// could grow faster together than their new replicas are allowed to copy.
const TRAFFIC_SECONDS: u64 = 60;

/// The settings of the balancer.
#[derive(Debug, Clone, Copy)]
pub struct BalancerOptions<'a> {
    /// The number of moves that may be under way. Without it, their bytes decide.
    pub at_once: Option<usize>,
    /// Bytes per second that a broker sends for moves. A move is large if it takes a second.
    pub rate: u64,
    /// Without it, replicas are only added to topics that lack them, moved off brokers that are
    /// drained or were removed, and put in the order of their zones.
    pub rebalance: bool,
    /// For topics without `leader.zones`.
    pub default_zones: &'a [String],
    /// For topics without `min.insync.replicas`.
    pub default_min_isr: usize,
    /// The bytes per second from which on traffic decides about leaders. `None` if it never does.
    pub traffic_min: Option<u64>,
}

/// Disk usage of the brokers, and sizes and traffic of the partitions.
#[derive(Debug, Clone, Default)]
pub struct Load {
    /// Disks by broker.
    pub disks: BTreeMap<i32, Disk>,
    /// Bytes of a replica of each partition.
    pub partitions: HashMap<TopicPartition, u64>,
    /// Bytes that a new replica of each partition has to copy. One that is missing counts as large.
    pub bytes_to_copy: HashMap<TopicPartition, u64>,
    /// Bytes per second from and to the clients of each partition, for consecutive intervals.
    pub traffic: HashMap<TopicPartition, Vec<u64>>,
    /// Whether `traffic` covers enough time to move leaders for it.
    pub is_traffic_lasting: bool,
    /// Moving partitions that grow faster than they may be copied. Other moves do not wait for them.
    pub outgrown: HashSet<TopicPartition>,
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
    /// The rule that has changed only the order of the replicas, if one has.
    pub cause: Option<LeaderCause>,
}

/// Why the balancer prefers another leader. It is logged, and not stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LeaderCause {
    /// The replicas were not in the order of `leader.zones`.
    Zones,
    /// The former leader had more partitions than others.
    Count,
    /// The traffic of the brokers was uneven. The rates are bytes per second before the move.
    Traffic {
        /// The rate of the partition.
        partition: u64,
        /// The rate of its former leader.
        from: u64,
        /// The rate of its next leader.
        to: u64,
    },
}

impl fmt::Display for LeaderCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Zones => f.write_str("leader.zones prefers another order of the replicas"),
            Self::Count => f.write_str("its leader has more partitions than others"),
            Self::Traffic { partition, from, to } => write!(
                f,
                "the traffic is uneven: the partition has {partition} B/s, its leader {from} B/s, \
                 and the next leader {to} B/s"
            ),
        }
    }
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
    let mut plan = Plan::new(topology, load, options);
    plan.restore_replicas();
    plan.evacuate_brokers();
    plan.order_by_zones();
    if options.rebalance && plan.is_stable {
        plan.spread_racks();
        plan.balance_replicas();
        plan.balance_disks();
        plan.balance_traffic();
        plan.balance_leaders();
    }
    plan.moves
}

/// Whether the balancer is going to move replicas or leaders once the current moves have ended,
/// as far as their numbers and racks decide that.
pub fn will_rebalance(topology: &Topology, options: BalancerOptions<'_>) -> bool {
    let load = Load::default();
    let mut plan =
        Plan::new(topology, &load, BalancerOptions { at_once: Some(usize::MAX), ..options });
    plan.partitions.iter_mut().for_each(|it| (it.can_move, it.is_whole) = (true, true));
    plan.order_by_zones();
    if options.rebalance {
        plan.spread_racks();
        plan.balance_replicas();
        plan.balance_leaders();
    }
    !plan.moves.is_empty()
}

/// The load of a broker after all moves have ended.
#[derive(Debug, Clone, Copy, Default)]
struct BrokerLoad {
    replicas: usize,
    leaders: usize,
    /// Bytes per second of the partitions that it leads.
    traffic: u64,
    /// Bytes per second of all partitions of which it has a replica.
    replicated_traffic: u64,
    disk: Disk,
}

#[derive(Debug)]
struct Partition<'a> {
    id: TopicPartition,
    epoch: i32,
    /// Its replicas after the move that is under way.
    replicas: Arc<[i32]>,
    bytes: u64,
    /// The bytes with which a move of it counts against the [`Pace`].
    weight: u64,
    /// Its traffic, in bytes per second.
    samples: &'a [u64],
    /// The median of the samples.
    rate: u64,
    /// It has enough in-sync replicas for `acks=all`.
    is_writable: bool,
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
    load: &'a Load,
    options: BalancerOptions<'a>,
    /// Brokers that can take replicas.
    shares: BTreeMap<i32, BrokerLoad>,
    partitions: Vec<Partition<'a>>,
    /// The limit for all moves but those that add missing replicas.
    moving: Pace,
    /// The limit for moves that add missing replicas.
    growing: Pace,
    /// No broker is about to come back, no operator moves partitions, and none is getting missing
    /// replicas.
    is_stable: bool,
    /// No reassignment was under way before this plan.
    is_settled: bool,
    moves: Vec<Move>,
}

/// Whether a difference is worth a move, which makes it smaller by two.
fn is_uneven(more: usize, less: usize, mean: usize) -> bool {
    more >= less + 2 && (more - less) * 10 > mean
}

impl BrokerLoad {
    fn add_replica(&mut self, rate: u64) {
        self.replicas += 1;
        self.replicated_traffic += rate;
    }

    fn add_leader(&mut self, rate: u64) {
        self.leaders += 1;
        self.traffic += rate;
    }

    fn remove_leader(&mut self, rate: u64) {
        self.leaders -= 1;
        self.traffic -= rate;
    }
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
    fn new(topology: &'a Topology, load: &'a Load, options: BalancerOptions<'a>) -> Self {
        let takes = topology.live_brokers().map(|broker| broker.broker_id);
        let takes = takes.filter(|id| !topology.is_draining(*id));
        let share = |id| {
            let disk = load.disks.get(&id).copied().unwrap_or_default();
            (id, BrokerLoad { disk, ..BrokerLoad::default() })
        };
        let mut plan = Self {
            topology,
            load,
            options,
            shares: takes.map(share).collect(),
            partitions: Vec::with_capacity(topology.partition_count()),
            moving: match options.at_once {
                Some(count) => Pace::by_count(count),
                None => Pace::by_bytes(LARGE_MOVES, options.rate),
            },
            growing: Pace::by_bytes(LARGE_RESTORES, options.rate),
            is_stable: topology.brokers.values().all(|broker| {
                let is_out = broker.is_fenced || topology.is_set_aside(broker.broker_id);
                !is_out || topology.is_draining(broker.broker_id)
            }),
            is_settled: true,
            moves: Vec::new(),
        };
        for topic in topology.topics() {
            plan.add_topic(topic);
        }
        // By whole MiB, so that the small partitions of a topic stay together: an entry copies
        // the registrations of every topic that it changes.
        plan.partitions.sort_by_key(|partition| (partition.is_writable, partition.weight >> 20));
        plan
    }

    fn add_topic(&mut self, topic: &'a Topic) {
        let pending = self.topology.pending_replication_factor(&topic.id);
        let wanted = pending.max(self.topology.growth_target(&topic.id)).unwrap_or(0);
        let zones = LeaderZones::new(&topic.configs, self.options.default_zones);
        let min_isr = topic.configs.get("min.insync.replicas").and_then(|text| text.parse().ok());
        let min_isr = min_isr.unwrap_or(self.options.default_min_isr);
        for (number, partition) in (0..).zip(&topic.partitions) {
            let id = TopicPartition { topic_id: topic.id, partition: number };
            self.add(id, partition, min_isr, wanted, zones.clone());
        }
    }

    fn add(
        &mut self,
        id: TopicPartition,
        partition: &PartitionRegistration,
        min_isr: usize,
        wanted: usize,
        zones: LeaderZones<'a>,
    ) {
        let load = self.load;
        let samples = load.traffic.get(&id).map(Vec::as_slice).unwrap_or_default();
        let rate = median(samples);
        let bytes_to_copy = load.bytes_to_copy.get(&id).copied().unwrap_or(u64::MAX);
        let weight = bytes_to_copy.saturating_add(rate * TRAFFIC_SECONDS);
        let change = partition.reassignment.as_deref();
        let replicas = change.map_or(&partition.replicas, |change| &change.target);
        // Its target died, or is drained as well.
        let is_stuck = replicas.iter().any(|id| self.must_leave(*id).is_some());
        // A move to a broker that is down copies nothing. Its replacement may wait for other moves.
        let is_down = |id| !self.topology.is_live(id, None);
        let is_outgrown = load.outgrown.contains(&id);
        let is_paused = is_outgrown || change.is_some_and(|change| change.adding().any(is_down));
        match change.map(|change| change.reason) {
            Some(MoveReason::Requested) => self.is_stable = false,
            Some(_) if is_stuck || is_paused => {}
            Some(_) if replicas.len() > partition.replication_factor() => self.grow(weight),
            Some(_) => self.moving.take(weight),
            None => {}
        }
        self.is_settled &= change.is_none() || is_outgrown;
        self.count(replicas, |share| share.add_replica(rate));
        self.count(&replicas[..1], |share| share.add_leader(rate));
        let needed = min_isr.min(wanted.max(partition.replication_factor()));
        self.partitions.push(Partition {
            id,
            epoch: partition.partition_epoch,
            replicas: Arc::clone(replicas),
            bytes: load.partitions.get(&id).copied().unwrap_or(0),
            weight,
            samples,
            rate,
            is_writable: partition.isr.len() >= needed,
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

    /// Counts a move that adds missing replicas. Until the last one has ended, the shares of the
    /// brokers say little, and evening them out would delay partitions that refuse writes.
    fn grow(&mut self, weight: u64) {
        self.growing.take(weight);
        self.is_stable = false;
    }

    /// Adds a move that counts against the limits.
    fn add_move(&mut self, index: usize, replicas: Vec<i32>, reason: MoveReason) {
        let former = &self.partitions[index].replicas;
        let copies = replicas.iter().any(|id| !former.contains(id));
        let weight = if copies { self.partitions[index].weight } else { 0 };
        if replicas.len() > former.len() {
            self.grow(weight);
        } else {
            self.moving.take(weight);
        }
        self.record_move(index, replicas, reason, None);
    }

    /// Adds a move that makes one of the replicas the preferred leader.
    fn prefer(&mut self, index: usize, leader: i32, cause: LeaderCause) {
        let mut replicas = self.partitions[index].replicas.to_vec();
        replicas.sort_by_key(|id| *id != leader);
        self.record_move(index, replicas, MoveReason::Leaders, Some(cause));
    }

    /// Adds a move to the plan, with its replicas in the order of their zones, and its effect to the loads.
    fn record_move(
        &mut self,
        index: usize,
        mut replicas: Vec<i32>,
        reason: MoveReason,
        cause: Option<LeaderCause>,
    ) {
        replicas.sort_by_key(|id| self.precedence(&self.partitions[index], *id));
        let partition = &mut self.partitions[index];
        partition.can_move = false;
        let (former, bytes) = (Arc::clone(&partition.replicas), partition.bytes);
        let rate = partition.rate;
        self.moves.push(Move {
            partition: partition.id,
            partition_epoch: partition.epoch,
            replicas: replicas.clone(),
            reason,
            cause,
        });
        self.count(&former[..1], |share| share.remove_leader(rate));
        self.count(&replicas[..1], |share| share.add_leader(rate));
        let only_in = |a: &[i32], b: &[i32]| {
            a.iter().copied().filter(|id| !b.contains(id)).collect::<Vec<i32>>()
        };
        self.count(&only_in(&former, &replicas), |share| {
            share.replicas -= 1;
            share.replicated_traffic -= rate;
            share.disk.used_bytes = share.disk.used_bytes.saturating_sub(bytes);
        });
        self.count(&only_in(&replicas, &former), |share| {
            share.add_replica(rate);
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
        let due: Vec<_> = (0..self.partitions.len()).filter(is_due).take(MOVES_MAX).collect();
        for index in due {
            let replicas = self.partitions[index].replicas.to_vec();
            self.record_move(index, replicas, MoveReason::Leaders, Some(LeaderCause::Zones));
        }
    }

    fn restore_replicas(&mut self) {
        for index in 0..self.partitions.len() {
            let partition = &self.partitions[index];
            let stays = partition.replicas.iter().all(|id| self.topology.brokers.contains_key(id));
            let is_short = partition.replicas.len() < partition.wanted;
            if !is_short || !stays || !partition.can_move || !self.growing.allows_one() {
                continue;
            }
            let mut replicas = partition.replicas.to_vec();
            while replicas.len() < partition.wanted
                && let Some(broker) = self.replacement(partition, &replicas, replicas.len())
            {
                replicas.push(broker);
            }
            if replicas.len() > partition.replicas.len() {
                self.add_move(index, replicas, MoveReason::Restored);
            }
        }
    }

    fn evacuate_brokers(&mut self) {
        for index in 0..self.partitions.len() {
            let partition = &self.partitions[index];
            let reason = partition.replicas.iter().find_map(|id| self.must_leave(*id));
            let Some(reason) = reason.filter(|_| partition.can_move && self.moving.allows_one())
            else {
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
            if is_ideal || !can_move || !is_whole || !self.moving.allows_one() {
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
        self.partitions.iter().enumerate().filter(move |(_, one)| self.is_movable(one, from, to))
    }

    fn is_movable(&self, partition: &Partition<'_>, from: i32, to: i32) -> bool {
        partition.can_move
            && partition.is_whole
            && partition.replicas.contains(&from)
            && !partition.replicas.contains(&to)
            && self.shares[&to].disk.has_room(partition.bytes)
            && self.keeps_racks(partition, from, to)
    }

    /// The busiest of `by_rate` whose move brings the traffic of two brokers' replicas closer. A
    /// broker that got only idle replicas could never lead its share of the traffic.
    fn busy_replica(&self, by_rate: &[(u64, usize)], from: i32, to: i32) -> Option<usize> {
        let traffic = |id| self.shares[&id].replicated_traffic;
        let half_gap = traffic(from).saturating_sub(traffic(to)) / 2;
        let fitting = &by_rate[..by_rate.partition_point(|(rate, _)| *rate <= half_gap)];
        let mut indexes = fitting.iter().rev().map(|(_, index)| *index);
        indexes.find(|index| self.is_movable(&self.partitions[*index], from, to))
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
        // For each pair of brokers by size, so that a move needs no pass over all partitions.
        let mut candidates: HashMap<(i32, i32), BTreeSet<(u64, usize)>> = HashMap::new();
        let busy = self.partitions.iter().enumerate().filter(|(_, one)| !self.is_idle(one));
        let mut by_rate: Vec<(u64, usize)> = busy.map(|(index, one)| (one.rate, index)).collect();
        by_rate.sort_unstable();
        while self.moving.allows_one() {
            let next =
                self.imbalances(|share| share.replicas).into_iter().find_map(|(from, to)| {
                    if let Some(index) = self.busy_replica(&by_rate, from, to) {
                        return Some((index, (from, to)));
                    }
                    let left = candidates.entry((from, to)).or_insert_with(|| {
                        self.movable(from, to).map(|(index, p)| (p.bytes, index)).collect()
                    });
                    let disk = self.shares[&to].disk;
                    // The fuller disk gets rid of most.
                    let is_fuller = self.shares[&from].disk.fullness() > disk.fullness();
                    let pop = || if is_fuller { left.pop_last() } else { left.pop_first() };
                    let best = std::iter::from_fn(pop).find(|(bytes, index)| {
                        self.partitions[*index].can_move && disk.has_room(*bytes)
                    });
                    best.map(|(_, index)| (index, (from, to)))
                });
            let Some((index, way)) = next else {
                return;
            };
            self.move_replica(index, way, MoveReason::Replicas);
        }
    }

    fn balance_disks(&mut self) {
        while self.moving.allows_two() {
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

    /// Whether a partition can get this preferred leader by a change of the order alone.
    fn can_lead(&self, partition: &Partition<'_>, broker: i32) -> bool {
        partition.can_move
            && partition.is_whole
            && partition.replicas.contains(&broker)
            && self.shares.contains_key(&broker)
            && self.precedence(partition, broker)
                == self.precedence(partition, partition.replicas[0])
    }

    /// Whether the traffic of a partition is so low that all such partitions together do not matter.
    fn is_idle(&self, partition: &Partition<'_>) -> bool {
        let all = partition.rate.saturating_mul(self.partitions.len() as u64);
        self.options.traffic_min.is_none_or(|min| all <= min)
    }

    /// These moves copy nothing, and only reach their goal together, so no [`Pace`] applies.
    fn balance_traffic(&mut self) {
        // Other moves change leaders too.
        let is_due = self.load.is_traffic_lasting && self.is_settled && self.moves.is_empty();
        let Some(gain_min) = self.options.traffic_min.filter(|_| is_due) else {
            return;
        };
        let mut leaders = Vec::new();
        for (index, partition) in self.partitions.iter().enumerate() {
            let broker = partition.replicas[0];
            if partition.samples.is_empty() || !self.shares.contains_key(&broker) {
                continue;
            }
            let may_lead = |id: &i32| !self.is_idle(partition) && self.can_lead(partition, *id);
            let choices = partition.replicas.iter().copied().filter(may_lead).collect();
            let Partition { rate, samples, .. } = *partition;
            leaders.push(Leader { index, rate, samples, broker, choices });
        }
        let before = self.shares.clone();
        let brokers: Vec<i32> = before.keys().copied().collect();
        for (index, to) in even_out(&brokers, leaders, gain_min).into_iter().take(MOVES_MAX) {
            let partition = &self.partitions[index];
            let cause = LeaderCause::Traffic {
                partition: partition.rate,
                from: before[&partition.replicas[0]].traffic,
                to: before[&to].traffic,
            };
            self.prefer(index, to, cause);
        }
    }

    /// Whether a leader can move for the sake of numbers without undoing the balance of traffic.
    fn keeps_traffic(&self, partition: &Partition<'_>, from: i32, to: i32) -> bool {
        let after = self.shares[&to].traffic + partition.rate;
        let Some(min) = self.options.traffic_min.filter(|_| !self.load.is_traffic_lasting) else {
            return self.is_idle(partition) || Some(after) <= self.options.traffic_min;
        };
        // A restart erases rates, and recent ones may fall into a pause, so a partition or broker
        // that looks idle may be busy. After a restore, one broker has far more traffic and far more
        // leaders than all others, and must not wait.
        let others = || self.shares.iter().filter(|(id, _)| **id != from).map(|(_, share)| share);
        let busiest = others().map(|share| share.traffic).fold(after, u64::max);
        let own = &self.shares[&from];
        let leads_most = others().all(|share| share.leaders <= own.leaders / 2);
        busiest <= min || (leads_most && busiest <= own.traffic / 2)
    }

    fn balance_leaders(&mut self) {
        // Each pair of brokers continues its search where it has stopped.
        let mut unseen: HashMap<(i32, i32), Range<usize>> = HashMap::new();
        let count = self.partitions.len();
        while self.moving.allows_one() {
            let next = self.imbalances(|share| share.leaders).into_iter().find_map(|(from, to)| {
                let indexes = unseen.entry((from, to)).or_insert(0..count);
                let index = indexes.find(|index| {
                    let partition = &self.partitions[*index];
                    partition.replicas[0] == from
                        && self.can_lead(partition, to)
                        && self.keeps_traffic(partition, from, to)
                })?;
                Some((index, to))
            });
            let Some((index, to)) = next else {
                return;
            };
            self.moving.take(0);
            self.prefer(index, to, LeaderCause::Count);
        }
    }
}
