//! Goal: the balancer comes to an end, with even shares where that is possible; it never has more moves under way than
//! allowed, and never puts replicas into one rack that were in two.
//! Method: random clusters and loads; every move is carried out by the real `apply`.

mod pace;
mod traffic;

use std::collections::BTreeMap;

use proptest::prelude::*;
use strandline_protocol::TopicPartition;
use strandline_protocol::codec::{StrBytes, Uuid};

use super::racks::{crowded_partitions, crowding};
use super::{BalancerOptions, Disk, LeaderZones, Load, Move, balance};
use crate::image::{MoveReason, NO_BROKER, PartitionRegistration, Topology};
use crate::records::*;
use crate::simulated::SimulatedMetadata;

const TOPIC: Uuid = Uuid([7; 16]);
const DISK_BYTES: u64 = 1_000_000;
const CONCURRENT_MOVES: usize = 3;
const MIB: u64 = 1 << 20;
pub(super) const OPTIONS: BalancerOptions<'_> = BalancerOptions {
    at_once: Some(CONCURRENT_MOVES),
    rate: 50 * MIB,
    rebalance: true,
    default_zones: &[],
    default_min_isr: 2,
    traffic_min: Some(MIB),
};

fn incarnation(broker: i32) -> Uuid {
    Uuid([u8::try_from(broker).unwrap(); 16])
}

fn tp(partition: i32) -> TopicPartition {
    TopicPartition { topic_id: TOPIC, partition }
}

#[derive(Debug)]
struct World {
    metadata: SimulatedMetadata,
    bytes: Vec<u64>,
}

impl World {
    /// Brokers from 1 on in racks, 0 for none, and partitions with their replicas and bytes.
    fn new(racks: &[u8], partitions: &[(Vec<i32>, u64)]) -> Self {
        let mut world = Self { metadata: SimulatedMetadata::default(), bytes: Vec::new() };
        for (broker, rack) in (1..).zip(racks) {
            world.add(broker, *rack);
        }
        let assignment =
            |(replicas, _): &(Vec<i32>, u64)| PartitionAssignment { replicas: replicas.clone() };
        let create = CreateTopic {
            name: "t".into(),
            topic_id: TOPIC,
            partitions: partitions.iter().map(assignment).collect(),
            ..Default::default()
        };
        world.apply(1, create.into());
        world.bytes = partitions.iter().map(|(_, bytes)| *bytes).collect();
        world
    }

    fn apply(&mut self, by: i32, command: crate::Command) {
        self.metadata.apply(by, incarnation(by), command).unwrap();
    }

    fn add(&mut self, broker_id: i32, rack: u8) {
        let rack = (rack > 0).then(|| StrBytes::from(format!("rack-{rack}")));
        let incarnation = incarnation(broker_id);
        let level_max = self.metadata.image.topology.level.max(1);
        let register =
            RegisterBroker { broker_id, incarnation, rack, level_max, ..Default::default() };
        self.apply(broker_id, register.into());
    }

    fn drain(&mut self, broker: i32) {
        self.configure(broker, "broker.drain", Some("true"));
    }

    fn configure(&mut self, broker: i32, name: &str, value: Option<&str>) {
        let change = ConfigChange { name: name.into(), value: value.map(Into::into) };
        let command = SetConfigs {
            resource_type: 4,
            resource_name: broker.to_string().into(),
            changes: vec![change],
            ..Default::default()
        };
        self.apply(1, command.into());
    }

    fn prefer(&mut self, zones: &str) {
        let command = SetConfigs {
            resource_type: crate::resource_type::TOPIC,
            resource_name: "t".into(),
            changes: vec![ConfigChange { name: "leader.zones".into(), value: Some(zones.into()) }],
            ..Default::default()
        };
        self.apply(1, command.into());
    }

    fn leaders(&self) -> Vec<i32> {
        self.partitions().iter().map(|partition| partition.leader).collect()
    }

    fn partitions(&self) -> Vec<PartitionRegistration> {
        self.metadata.topology().topic(&TOPIC).unwrap().partitions.clone()
    }

    fn partition(&self, number: i32) -> PartitionRegistration {
        self.metadata.image.topology.partition(&TOPIC, number).unwrap().clone()
    }

    fn load(&self) -> Load {
        let mut load = Load::default();
        for (number, partition) in (0..).zip(self.partitions()) {
            let bytes = self.bytes[number as usize];
            load.partitions.insert(tp(number), bytes);
            load.bytes_to_copy.insert(tp(number), bytes);
            for replica in partition.replicas.iter() {
                load.disks.entry(*replica).or_default().used_bytes += bytes;
            }
        }
        for broker in self.metadata.topology().brokers.keys() {
            load.disks.entry(*broker).or_default().total_bytes = DISK_BYTES;
        }
        load
    }

    /// Carries out a move: the new replicas get in sync, and the leader hands over if it has to.
    fn execute(&mut self, planned: Move) {
        let number = planned.partition.partition;
        self.apply(1, ReassignPartition::from(planned).into());
        self.finish(number);
    }

    fn finish(&mut self, number: i32) {
        let partition = self.partition(number);
        if partition.reassignment.is_some() {
            let member = |id: &i32| InSyncReplica { broker_id: *id, incarnation: incarnation(*id) };
            let in_sync = AlterPartition {
                topic_id: TOPIC,
                partition: number,
                leader_epoch: partition.leader_epoch,
                partition_epoch: partition.partition_epoch,
                isr: partition.replicas.iter().map(member).collect(),
                ..Default::default()
            };
            self.apply(partition.leader, in_sync.into());
        }
        let partition = self.partition(number);
        if partition.successor != NO_BROKER {
            let hand_over = HandOver {
                topic_id: TOPIC,
                partition: number,
                leader_epoch: partition.leader_epoch,
                successor: partition.successor,
            };
            self.apply(partition.leader, hand_over.into());
        }
    }

    /// Follows the balancer to its end; returns the number of moves.
    fn balance(&mut self) -> usize {
        let mut count = 0;
        loop {
            let before = self.metadata.topology();
            let moves = balance(&before, &self.load(), OPTIONS);
            let has_zones = !before.topic(&TOPIC).unwrap().configs.is_empty();
            let limited = moves.iter().filter(|it| !has_zones || it.reason != MoveReason::Leaders);
            assert!(limited.count() <= CONCURRENT_MOVES, "{moves:?}");
            if moves.is_empty() {
                return count;
            }
            count += moves.len();
            assert!(count < 20 * self.bytes.len().max(10), "it does not end: {moves:?}");
            for planned in moves {
                check_racks(&before, &planned);
                self.execute(planned);
            }
        }
    }

    fn replicas(&self) -> BTreeMap<i32, usize> {
        let topology = self.metadata.topology();
        let mut counts: BTreeMap<i32, usize> = topology.brokers.keys().map(|id| (*id, 0)).collect();
        for partition in self.partitions() {
            partition.replicas.iter().for_each(|id| *counts.get_mut(id).unwrap() += 1);
        }
        counts
    }
}

fn check_racks(topology: &Topology, planned: &Move) {
    let id = planned.partition;
    let before = &topology.partition(&id.topic_id, id.partition).unwrap().replicas;
    let after = crowding(topology, planned.replicas.iter());
    let is_forced = planned.reason == MoveReason::Drained;
    assert!(is_forced || after <= crowding(topology, before.iter()), "{before:?} to {planned:?}");
    assert_eq!(before.len(), planned.replicas.len());
}

fn spread(counts: &BTreeMap<i32, usize>) -> usize {
    counts.values().max().unwrap() - counts.values().min().unwrap()
}

#[test]
fn replicas_leave_a_shared_rack_although_the_counts_are_even() {
    let partitions: Vec<_> =
        (0..4).map(|at| ((1..4).map(|id| 1 + (at + id) % 4).collect(), 10)).collect();
    let mut world = World::new(&[1, 2, 3, 1], &partitions);
    assert_eq!(crowded_partitions(&world.metadata.topology()).len(), 2);
    world.balance();
    assert_eq!(crowded_partitions(&world.metadata.topology()), []);
}

#[test]
fn a_new_broker_gets_its_share_and_a_drained_one_loses_it() {
    let partitions: Vec<_> = (0..12).map(|at| (vec![1 + at % 3, 1 + (at + 1) % 3], 10)).collect();
    let mut world = World::new(&[0, 0, 0], &partitions);
    assert_eq!(world.balance(), 0, "nothing to do");
    world.add(4, 0);
    assert!(world.balance() >= 6);
    assert_eq!(world.replicas(), BTreeMap::from([(1, 6), (2, 6), (3, 6), (4, 6)]));
    world.drain(2);
    world.balance();
    let counts = world.replicas();
    assert_eq!(counts[&2], 0);
    assert!([1, 3, 4].iter().all(|id| counts[id] == 8), "{counts:?}");
    let leaders = world.partitions().iter().map(|partition| partition.leader).collect::<Vec<_>>();
    assert!(!leaders.contains(&2), "{leaders:?}");
}

#[test]
fn moves_to_a_broker_that_is_down_do_not_hold_up_others() {
    let mut world = World::new(&[0; 4], &vec![(vec![1, 2, 3], 10); 9]);
    let next = |world: &World| balance(&world.metadata.topology(), &world.load(), OPTIONS);
    world.drain(3);
    for planned in next(&world) {
        world.apply(1, ReassignPartition::from(planned).into());
    }
    world.add(5, 0);
    assert_eq!(next(&world), []);
    world.apply(
        1,
        FenceBroker { broker_id: 4, incarnation: incarnation(4), lost: Vec::new() }.into(),
    );
    assert_eq!(world.balance(), 9 - CONCURRENT_MOVES);
    assert_eq!(world.replicas()[&5], 9 - CONCURRENT_MOVES);
}

#[test]
fn disks_get_equally_full() {
    let partitions: Vec<_> =
        (0..10).map(|at| (vec![1 + at % 2], if at % 2 == 0 { 150_000 } else { 1_000 })).collect();
    let mut world = World::new(&[0, 0], &partitions);
    world.balance();
    let load = world.load();
    let gap = load.disks[&1].used_bytes.abs_diff(load.disks[&2].used_bytes);
    assert!(gap <= 150_000 + 2_000, "{:?}", load.disks);
    assert_eq!(spread(&world.replicas()), 0);
    assert_eq!(load.disks[&1], Disk { total_bytes: DISK_BYTES, ..load.disks[&1] });
}

#[test]
fn nothing_moves_while_a_broker_is_unavailable_or_an_operator_moves_partitions() {
    let partitions = vec![(vec![1], 10); 9];
    let mut world = World::new(&[0, 0, 0], &partitions);
    assert_eq!(balance(&world.metadata.topology(), &world.load(), OPTIONS).len(), CONCURRENT_MOVES);
    let fence = FenceBroker { broker_id: 3, incarnation: incarnation(3), lost: Vec::new() };
    world.apply(1, fence.into());
    assert_eq!(balance(&world.metadata.topology(), &world.load(), OPTIONS), vec![]);
    // Its replicas are replaced when it is removed.
    world.apply(1, RemoveBroker { broker_id: 3, is_automatic: false }.into());
    let partition = ReassignPartition {
        topic_id: TOPIC,
        partition_epoch: 0,
        replicas: Some(vec![2]),
        ..Default::default()
    };
    world.apply(1, partition.into());
    assert_eq!(balance(&world.metadata.topology(), &world.load(), OPTIONS), vec![]);
}

#[test]
fn a_move_whose_target_was_removed_gets_another_one() {
    let mut world = World::new(&[0, 0, 0], &[(vec![1], 10)]);
    world.drain(1);
    let options = BalancerOptions { at_once: Some(1), rebalance: false, ..OPTIONS };
    let next = |world: &World| balance(&world.metadata.topology(), &world.load(), options);
    let first = next(&world).remove(0);
    let target = first.replicas[0];
    world.apply(1, ReassignPartition::from(first).into());
    assert_eq!(next(&world), vec![]);
    let fence =
        FenceBroker { broker_id: target, incarnation: incarnation(target), lost: Vec::new() };
    world.apply(1, fence.into());
    world.apply(1, RemoveBroker { broker_id: target, is_automatic: false }.into());
    let again = next(&world).remove(0);
    assert_eq!((&*again.replicas, again.reason), (&[5 - target][..], MoveReason::Removed));
}

#[test]
fn leaders_go_to_the_first_zone_and_fail_over_in_order() {
    let mut world = World::new(&[1, 2, 3], &vec![(vec![1, 2, 3], 10); 6]);
    world.prefer("rack-3,rack-2");
    assert_eq!(world.balance(), 6);
    for broker_id in [3, 2] {
        assert_eq!(world.leaders(), [broker_id; 6]);
        let fence =
            FenceBroker { broker_id, incarnation: incarnation(broker_id), lost: Vec::new() };
        world.apply(1, fence.into());
        assert_eq!(world.balance(), 0);
    }
    assert_eq!(world.leaders(), [1; 6]);
}

#[test]
fn a_drained_broker_does_not_lead_although_its_zone_is_preferred() {
    let mut world = World::new(&[1, 2, 3], &[(vec![1, 2, 3], 10)]);
    world.prefer("rack-1,rack-3");
    for (drain, leader) in [(Some("true"), 3), (None, 1)] {
        world.configure(1, "broker.drain", drain);
        world.balance();
        assert_eq!(world.leaders(), [leader]);
    }
}

#[test]
fn the_default_zones_copy_nothing_without_the_balancer() {
    let mut world = World::new(&[1, 2, 3], &[(vec![1, 2], 10), (vec![1, 3], 10)]);
    let default = ["rack-3".to_owned()];
    let options = BalancerOptions { rebalance: false, default_zones: &default, ..OPTIONS };
    let targets = |world: &World| -> Vec<Vec<i32>> {
        let moves = balance(&world.metadata.topology(), &world.load(), options);
        moves.into_iter().map(|planned| planned.replicas).collect()
    };
    assert_eq!(targets(&world), [[3, 1]]);
    world.prefer("");
    assert!(targets(&world).is_empty());
}

/// Racks of the brokers, and partitions with replicas and bytes.
type Cluster = (Vec<u8>, Vec<(Vec<i32>, u64)>);

fn cluster() -> impl Strategy<Value = Cluster> {
    (2..8_usize).prop_flat_map(|brokers| {
        let ids: Vec<i32> = (1..=i32::try_from(brokers).unwrap()).collect();
        let replicas = (Just(ids).prop_shuffle(), 1..=brokers.min(3))
            .prop_map(|(ids, factor)| ids[..factor].to_vec());
        let racks = prop::collection::vec(0..4_u8, brokers);
        (racks, prop::collection::vec((replicas, 0..10_000_u64), 1..40))
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: strandline_seeds::amount(15, 300), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn it_ends_with_every_leader_in_the_best_zone((racks, partitions) in cluster()) {
        let mut world = World::new(&racks, &partitions);
        world.prefer("rack-2,rack-1");
        let zones = LeaderZones::parse("rack-2,rack-1");
        for drain in [None, Some("true"), None] {
            world.configure(1, "broker.drain", drain);
            world.balance();
            for leader in world.leaders() {
                let is_missed = zones.are_missed_by(&world.metadata.topology(), &[leader]);
                prop_assert!(!is_missed, "{:?}", world.partitions());
            }
        }
    }

    #[test]
    fn it_comes_to_an_end(
        (racks, partitions) in cluster(),
        drained in prop::option::of(1..8_i32),
    ) {
        let mut world = World::new(&racks, &partitions);
        world.balance();
        // Racks and disks may stand in the way of equal numbers.
        if racks.iter().all(|rack| *rack == 0) {
            let counts = world.replicas();
            let mean = counts.values().sum::<usize>() / counts.len();
            prop_assert!(spread(&counts) <= 1.max(mean / 10), "{:?}", counts);
        }
        if let Some(drained) = drained.filter(|id| *id <= racks.len() as i32) {
            world.drain(drained);
            world.balance();
            let stays = |partition: &PartitionRegistration| {
                partition.replicas.contains(&drained) && partition.replicas.len() < racks.len()
            };
            prop_assert!(!world.partitions().iter().any(stays), "{:?}", world.partitions());
        }
    }
}

#[test]
fn a_held_broker_gets_partitions_and_groups_only_after_its_release() {
    for (level, is_held) in
        [(crate::level::HELD_BROKERS - 1, false), (crate::level::HELD_BROKERS, true)]
    {
        let mut world = World::new(&[0], &vec![(vec![1], 10); 4]);
        world.metadata.image.topology.level = level;
        let gets_work = |world: &World| {
            let topology = world.metadata.topology();
            let placed =
                super::assign_replicas(&topology, &LeaderZones::default(), 0, 4, 1, 0).unwrap();
            [placed.contains(&vec![2]), topology.shards.iter().any(|it| it.broker_id == 2)]
        };
        world.configure(2, "broker.held", Some("true"));
        world.add(2, 0);
        assert_eq!(gets_work(&world), [!is_held; 2]);
        world.configure(2, "broker.held", None);
        assert_eq!(gets_work(&world), [true; 2]);
    }
}
