//! The ISR, leadership, and reassignments.

use proptest::prelude::*;

use super::*;
use crate::image::NO_BROKER;
use crate::records::*;
use crate::simulated::SimulatedMetadata;
use crate::snapshot::reserve::AvailableSpace;
use crate::snapshot::{Capture, SnapshotStore};

#[path = "deleted_topics_test.rs"]
mod deleted_topics;
#[path = "recovery_test.rs"]
mod recovery;

const TOPIC: Uuid = Uuid([7; 16]);
const BROKERS: std::ops::RangeInclusive<i32> = 1..=5;

fn incarnation(broker: i32) -> Uuid {
    Uuid([u8::try_from(broker).unwrap(); 16])
}

/// Five brokers, and a partition on three of them that the first one leads.
fn cluster() -> SimulatedMetadata {
    cluster_of(SimulatedMetadata::default())
}

fn cluster_of(mut metadata: SimulatedMetadata) -> SimulatedMetadata {
    for broker_id in BROKERS {
        let incarnation = incarnation(broker_id);
        let register = RegisterBroker {
            broker_id,
            incarnation,
            level_max: crate::level::MAX,
            ..Default::default()
        };
        metadata.apply(broker_id, incarnation, register.into()).unwrap();
    }
    let create = CreateTopic {
        name: "t".into(),
        topic_id: TOPIC,
        partitions: vec![PartitionAssignment { replicas: vec![1, 2, 3] }],
        ..Default::default()
    };
    metadata.apply(1, incarnation(1), create.into()).unwrap();
    metadata
}

fn partition(metadata: &SimulatedMetadata) -> PartitionRegistration {
    metadata.topology().partition(&TOPIC, 0).unwrap().clone()
}

fn alter(metadata: &mut SimulatedMetadata, by: i32, isr: &[i32], behind: i32) -> Outcome {
    let partition = partition(metadata);
    let member = |id: &i32| InSyncReplica { broker_id: *id, incarnation: incarnation(*id) };
    let command = AlterPartition {
        topic_id: TOPIC,
        partition: 0,
        leader_epoch: partition.leader_epoch,
        partition_epoch: partition.partition_epoch - behind,
        isr: isr.iter().map(member).collect(),
        ..Default::default()
    };
    metadata.apply(by, incarnation(by), command.into())
}

#[test]
fn only_the_leader_changes_the_replicas_in_sync_and_only_to_live_ones() {
    let mut metadata = cluster();
    assert_eq!(alter(&mut metadata, 2, &[1, 2], 0), Err(Refusal::FencedLeaderEpoch));
    assert_eq!(alter(&mut metadata, 1, &[1, 2], 1), Err(Refusal::PartitionConflict));
    for isr in [&[2, 3][..], &[1, 1], &[1, 4]] {
        assert_eq!(alter(&mut metadata, 1, isr, 0), Err(Refusal::IneligibleReplica), "{isr:?}");
    }
    assert_eq!(alter(&mut metadata, 1, &[2, 1], 0), Ok(Reply::Done));
    assert_eq!(*partition(&metadata).isr, [1, 2]);
    let fence = FenceBroker { broker_id: 3, incarnation: incarnation(3), lost: Vec::new() };
    metadata.apply(1, incarnation(1), fence.into()).unwrap();
    assert_eq!(alter(&mut metadata, 1, &[1, 2, 3], 0), Err(Refusal::IneligibleReplica));
}

/// Registers the next process of broker 1, whose journal ends at `journal_sequence`.
fn restart(
    metadata: &mut SimulatedMetadata,
    journal_sequence: i64,
    continues: bool,
) -> (Outcome, Vec<i32>) {
    let former_incarnation = metadata.topology().brokers[&1].incarnation;
    let register = RegisterBroker {
        broker_id: 1,
        incarnation: Uuid([former_incarnation.0[0] + 10; 16]),
        former_incarnation,
        level_max: 1,
        journal_sequence,
        continues,
        ..Default::default()
    };
    let registered = metadata.apply(1, register.incarnation, register.into());
    (registered, partition(metadata).isr.to_vec())
}

#[test]
fn older_data_are_not_in_sync() {
    let mut metadata = cluster();
    let noted = |incarnation, journal_sequence| {
        let noted =
            BrokerProgress { broker_id: 1, incarnation, journal_sequence, ..Default::default() };
        NoteProgress { brokers: vec![noted] }.into()
    };
    metadata.apply(2, incarnation(2), noted(incarnation(1), 40)).unwrap();
    // Another process has written that.
    metadata.apply(2, incarnation(2), noted(incarnation(3), 99)).unwrap();
    assert_eq!(restart(&mut metadata, 41, true), (Ok(Reply::Done), vec![1, 2, 3]));
    assert_eq!(restart(&mut metadata, 40, true), (Ok(Reply::OlderData), vec![2, 3]));
    let mut metadata = cluster();
    // The copy has as many groups of its own.
    assert_eq!(restart(&mut metadata, 40, false), (Ok(Reply::OlderData), vec![2, 3]));
    assert_eq!(restart(&mut metadata, 40, true), (Ok(Reply::Done), vec![2, 3]));
}

#[test]
fn a_follower_with_acknowledged_records_replaces_a_leader_without() {
    let dispute = |metadata: &mut SimulatedMetadata, by, leader_epoch| {
        let command = DisputeLeader { topic_id: TOPIC, partition: 0, leader_epoch };
        let outcome = metadata.apply(by, incarnation(by), command.into());
        let partition = partition(metadata);
        let is_unclean = partition.unclean_epoch == partition.leader_epoch;
        (outcome, partition.leader, partition.isr.to_vec(), is_unclean)
    };
    let mut metadata = cluster();
    let ineligible = Err(Refusal::IneligibleReplica);
    for by in [1, 4] {
        assert_eq!(dispute(&mut metadata, by, 0), (ineligible.clone(), 1, vec![1, 2, 3], false));
    }
    // The third one has the records; the second one may have cut them off.
    assert_eq!(dispute(&mut metadata, 3, 0), (Ok(Reply::Done), 3, vec![2, 3], false));
    let late = Err(Refusal::FencedLeaderEpoch);
    assert_eq!(dispute(&mut metadata, 2, 0), (late, 3, vec![2, 3], false));
    // Out of sync, and the only one with the records.
    let mut metadata = cluster();
    alter(&mut metadata, 1, &[1], 0).unwrap();
    assert_eq!(dispute(&mut metadata, 2, 0), (Ok(Reply::Done), 2, vec![2], true));
}

#[test]
fn below_level_5_a_setting_elects_a_replica_that_lacks_records_at_once() {
    let mut metadata = SimulatedMetadata::default();
    let init = InitCluster { cluster_id: Uuid([9; 16]), level: crate::level::ELIGIBLE_LEADERS - 1 };
    metadata.apply(1, incarnation(1), init.into()).unwrap();
    let mut metadata = cluster_of(metadata);
    alter(&mut metadata, 1, &[1], 0).unwrap();
    let fence = FenceBroker { broker_id: 1, incarnation: incarnation(1), lost: Vec::new() };
    metadata.apply(2, incarnation(2), fence.into()).unwrap();
    let leader = |metadata: &SimulatedMetadata| {
        let partition = partition(metadata);
        (partition.leader, partition.unclean_epoch == partition.leader_epoch)
    };
    assert_eq!(leader(&metadata), (NO_BROKER, false));
    let allow = SetConfigs {
        resource_type: 2,
        resource_name: "t".into(),
        changes: vec![ConfigChange {
            name: "unclean.leader.election.enable".into(),
            value: Some("true".into()),
        }],
        ..Default::default()
    };
    metadata.apply(2, incarnation(2), allow.into()).unwrap();
    assert_eq!(leader(&metadata), (2, true));
}

/// Gives the partition other replicas, or the former ones back.
fn reassign(metadata: &mut SimulatedMetadata, replicas: Option<&[i32]>) -> Outcome {
    let command = ReassignPartition {
        topic_id: TOPIC,
        partition_epoch: partition(metadata).partition_epoch,
        replicas: replicas.map(<[i32]>::to_vec),
        ..Default::default()
    };
    metadata.apply(4, incarnation(4), command.into())
}

fn hand_over(metadata: &mut SimulatedMetadata, by: i32, successor: i32) -> Outcome {
    let leader_epoch = partition(metadata).leader_epoch;
    let command = HandOver { topic_id: TOPIC, leader_epoch, successor, ..Default::default() };
    metadata.apply(by, incarnation(by), command.into())
}

fn elect(metadata: &mut SimulatedMetadata, unclean: bool) -> Outcome {
    let command = ElectLeader { topic_id: TOPIC, unclean, ..Default::default() };
    metadata.apply(4, incarnation(4), command.into())
}

fn fence(metadata: &mut SimulatedMetadata, broker_id: i32) {
    let fence = FenceBroker { broker_id, incarnation: incarnation(broker_id), lost: Vec::new() };
    metadata.apply(4, incarnation(4), fence.into()).unwrap();
}

fn come_back(metadata: &mut SimulatedMetadata, broker_id: i32) {
    let incarnation = incarnation(broker_id);
    let register = RegisterBroker {
        broker_id,
        incarnation,
        former_incarnation: incarnation,
        level_max: 1,
        ..Default::default()
    };
    metadata.apply(broker_id, incarnation, register.into()).unwrap();
}

#[test]
fn old_replicas_stay_until_the_new_ones_are_in_sync_and_the_leader_has_handed_over() {
    let mut metadata = cluster();
    reassign(&mut metadata, Some(&[4, 2])).unwrap();
    let moving = partition(&metadata);
    assert_eq!((&*moving.replicas, &*moving.isr), (&[4, 2, 1, 3][..], &[1, 2, 3][..]));
    assert_eq!((moving.leader, moving.successor, moving.replication_factor()), (1, NO_BROKER, 3));
    alter(&mut metadata, 1, &[1, 2, 3, 4], 0).unwrap();
    let moving = partition(&metadata);
    assert_eq!((moving.leader, moving.successor, moving.replicas.len()), (1, 4, 4));
    assert_eq!(hand_over(&mut metadata, 2, 4), Err(Refusal::FencedLeaderEpoch));
    assert_eq!(hand_over(&mut metadata, 1, 1), Err(Refusal::IneligibleReplica));
    hand_over(&mut metadata, 1, 4).unwrap();
    let moved = partition(&metadata);
    assert_eq!((&*moved.replicas, &*moved.isr), (&[4, 2][..], &[4, 2][..]));
    assert_eq!((moved.leader, moved.successor, moved.reassignment), (4, NO_BROKER, None));
    assert_eq!(moved.leader_epoch, moving.leader_epoch + 1);
}

#[test]
fn a_cancellation_brings_the_former_replicas_back() {
    let mut metadata = cluster();
    assert_eq!(reassign(&mut metadata, None), Err(Refusal::NoReassignmentInProgress));
    reassign(&mut metadata, Some(&[4])).unwrap();
    reassign(&mut metadata, Some(&[3, 4])).unwrap();
    reassign(&mut metadata, None).unwrap();
    alter(&mut metadata, 1, &[1, 2, 3], 0).unwrap();
    let back = partition(&metadata);
    assert_eq!((&*back.replicas, back.reassignment), (&[1, 2, 3][..], None));
    // Only a new replica is left in sync: it stays until a former one has its records.
    alter(&mut metadata, 1, &[1], 0).unwrap();
    reassign(&mut metadata, Some(&[4, 5])).unwrap();
    alter(&mut metadata, 1, &[1, 4], 0).unwrap();
    fence(&mut metadata, 1);
    assert_eq!(partition(&metadata).leader, 4);
    reassign(&mut metadata, None).unwrap();
    assert_eq!(*partition(&metadata).replicas, [1, 2, 3, 4]);
    alter(&mut metadata, 4, &[4, 2, 3], 0).unwrap();
    assert_eq!(partition(&metadata).successor, NO_BROKER, "one copy less");
    come_back(&mut metadata, 1);
    alter(&mut metadata, 4, &[1, 2, 3, 4], 0).unwrap();
    assert_eq!(partition(&metadata).successor, 1);
    hand_over(&mut metadata, 4, 1).unwrap();
    let back = partition(&metadata);
    assert_eq!((&*back.replicas, &*back.isr, back.leader), (&[1, 2, 3][..], &[1, 2, 3][..], 1));
}

#[test]
fn no_copy_in_sync_leaves_before_all_others_are_there() {
    let mut metadata = cluster();
    reassign(&mut metadata, Some(&[2, 3, 4])).unwrap();
    fence(&mut metadata, 3);
    alter(&mut metadata, 1, &[1, 2, 4], 0).unwrap();
    assert_eq!(partition(&metadata).successor, NO_BROKER);
    // A dead one leaves nothing behind. The preferred replica leads afterwards.
    reassign(&mut metadata, Some(&[4, 1, 2])).unwrap();
    alter(&mut metadata, 1, &[1, 2, 4], 0).unwrap();
    let moved = partition(&metadata);
    assert_eq!((&*moved.replicas, &*moved.isr), (&[4, 1, 2][..], &[4, 1, 2][..]));
    assert_eq!((moved.leader, moved.successor, moved.reassignment), (1, 4, None));
}

#[test]
fn replicas_stay_until_the_next_leader_is_there() {
    let mut metadata = cluster();
    reassign(&mut metadata, Some(&[2])).unwrap();
    // The leader dies; nobody knows yet whether the next one is alive, and what it has.
    fence(&mut metadata, 1);
    let elected = partition(&metadata);
    assert_eq!((elected.leader, &*elected.replicas), (2, &[2, 1, 3][..]));
    alter(&mut metadata, 2, &[2, 3], 0).unwrap();
    let moved = partition(&metadata);
    assert_eq!((&*moved.replicas, &*moved.isr, moved.reassignment), (&[2][..], &[2][..], None));
}

#[test]
fn leaders_are_elected_on_request() {
    let mut metadata = cluster();
    assert_eq!(elect(&mut metadata, false), Err(Refusal::ElectionNotNeeded));
    fence(&mut metadata, 1);
    assert_eq!(elect(&mut metadata, false), Err(Refusal::PreferredLeaderNotAvailable));
    come_back(&mut metadata, 1);
    alter(&mut metadata, 2, &[1, 2, 3], 0).unwrap();
    assert_eq!(elect(&mut metadata, true), Err(Refusal::ElectionNotNeeded));
    elect(&mut metadata, false).unwrap();
    let asked = partition(&metadata);
    assert_eq!((asked.leader, asked.successor), (2, 1), "the leader hands over");
    // The wish ends with the successor.
    fence(&mut metadata, 1);
    assert_eq!(partition(&metadata).successor, NO_BROKER);
    // Without a leader any replica will do, a former one rather than a new one.
    alter(&mut metadata, 2, &[2], 0).unwrap();
    reassign(&mut metadata, Some(&[4])).unwrap();
    fence(&mut metadata, 2);
    assert_eq!(partition(&metadata).leader, NO_BROKER);
    elect(&mut metadata, true).unwrap();
    let elected = partition(&metadata);
    assert_eq!((elected.leader, &*elected.isr), (3, &[3][..]));
    assert_eq!(elected.unclean_epoch, elected.leader_epoch);
}

#[test]
fn a_broker_is_removed_unless_it_has_the_last_replica_in_sync() {
    let mut metadata = cluster();
    let remove = |metadata: &mut SimulatedMetadata, broker_id| {
        metadata.apply(4, incarnation(4), RemoveBroker { broker_id, is_automatic: false }.into())
    };
    assert_eq!(remove(&mut metadata, 3), Err(Refusal::BrokerInUse), "it is alive");
    fence(&mut metadata, 3);
    remove(&mut metadata, 3).unwrap();
    assert_eq!(*partition(&metadata).replicas, [1, 2, 3]);
    alter(&mut metadata, 1, &[1], 0).unwrap();
    fence(&mut metadata, 1);
    assert_eq!(remove(&mut metadata, 1), Err(Refusal::BrokerInUse));
}

#[derive(Debug, Clone)]
enum Step {
    Fence(i32),
    ComeBack(i32),
    Alter(u8),
    Reassign(Vec<i32>),
    Cancel,
    HandOver(i32),
    Elect(bool),
    Snapshot,
}

fn step() -> impl Strategy<Value = Step> {
    let broker = || BROKERS;
    let all: Vec<i32> = BROKERS.collect();
    prop_oneof![
        2 => broker().prop_map(Step::Fence),
        3 => broker().prop_map(Step::ComeBack),
        8 => any::<u8>().prop_map(Step::Alter),
        3 => (Just(all).prop_shuffle(), 1..4_usize)
            .prop_map(|(all, count)| Step::Reassign(all[..count].to_vec())),
        1 => Just(Step::Cancel),
        4 => broker().prop_map(Step::HandOver),
        1 => any::<bool>().prop_map(Step::Elect),
        1 => Just(Step::Snapshot),
    ]
}

/// Writes and reads a snapshot.
fn reread(metadata: &SimulatedMetadata) -> PartitionRegistration {
    let capture = Capture::take(metadata.image(), None, None, RaftMembership::default());
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("snapshot-00000000000000000000.slms");
    std::fs::write(path, crate::snapshot::encode(&capture)).unwrap();
    let read = SnapshotStore::open(dir.path(), AvailableSpace::default()).unwrap().1.unwrap();
    read.topology.partition(&TOPIC, 0).unwrap().clone()
}

proptest! {
    /// Whatever happens while a partition moves: its leader is alive and in sync, in-sync replicas are replicas, and with
    /// all brokers back every change comes to its end.
    #[test]
    fn a_partition_that_moves_stays_whole(steps in prop::collection::vec(step(), 1..60)) {
        let mut metadata = cluster();
        let mut last = partition(&metadata);
        for step in steps {
            // Most of it is refused now and then, which is fine.
            match step {
                Step::Fence(broker) => fence(&mut metadata, broker),
                Step::ComeBack(broker) => come_back(&mut metadata, broker),
                Step::Alter(members) => {
                    let isr: Vec<i32> = BROKERS
                        .filter(|id| *id == last.leader || members & (1 << id) != 0)
                        .filter(|id| last.replicas.contains(id))
                        .collect();
                    drop(alter(&mut metadata, last.leader.max(1), &isr, 0));
                }
                Step::Reassign(replicas) => drop(reassign(&mut metadata, Some(&replicas))),
                Step::Cancel => drop(reassign(&mut metadata, None)),
                Step::HandOver(successor) => {
                    drop(hand_over(&mut metadata, last.leader.max(1), successor));
                }
                Step::Elect(unclean) => drop(elect(&mut metadata, unclean)),
                Step::Snapshot => prop_assert_eq!(reread(&metadata), partition(&metadata)),
            }
            let now = partition(&metadata);
            let topology = metadata.topology();
            prop_assert!(now.isr.iter().all(|id| now.replicas.contains(id)), "{:?}", now);
            prop_assert!(!now.isr.is_empty());
            if now.leader != NO_BROKER {
                let leader = topology.live_broker(now.leader).map(|broker| broker.incarnation);
                prop_assert_eq!(leader, Some(now.incarnation));
                prop_assert!(now.isr.contains(&now.leader), "{:?}", now);
            }
            if now.successor != NO_BROKER {
                prop_assert!(now.isr.contains(&now.successor) && now.successor != now.leader);
            }
            prop_assert!(now.leader_epoch >= last.leader_epoch);
            prop_assert!(now == last || now.partition_epoch > last.partition_epoch);
            last = now;
        }
        let wanted = last.reassignment.as_ref().map_or(&last.replicas, |change| &change.target);
        BROKERS.for_each(|broker| come_back(&mut metadata, broker));
        for _ in 0..3 {
            let now = partition(&metadata);
            if alter(&mut metadata, now.leader, &now.replicas, 0).is_ok()
                && let successor @ 1.. = partition(&metadata).successor
            {
                hand_over(&mut metadata, now.leader, successor).unwrap();
            }
        }
        let settled = partition(&metadata);
        prop_assert_eq!((&settled.replicas, &settled.reassignment), (wanted, &None));
    }
}

#[test]
fn a_growth_target_needs_its_topic_and_ends_when_an_operator_removes_replicas() {
    let mut metadata = cluster();
    let mut apply = |command: crate::Command| {
        let outcome = metadata.apply(1, incarnation(1), command);
        (outcome, metadata.topology().growth_target(&TOPIC))
    };
    let target = |topic_id| SetConfigs::growth_targets([(topic_id, Some(4))]).into();
    assert_eq!(apply(target(Uuid([8; 16]))), (Err(Refusal::UnknownTopic), None));
    assert_eq!(apply(target(TOPIC)), (Ok(Reply::Done), Some(4)));
    for (replicas, expected) in [(vec![1, 3, 2], Some(4)), (vec![1, 3], None)] {
        let command = ReassignPartition {
            topic_id: TOPIC,
            partition: 0,
            partition_epoch: partition(&metadata).partition_epoch,
            replicas: Some(replicas),
            reason: MoveReason::Requested.number(),
        };
        metadata.apply(1, incarnation(1), command.into()).unwrap();
        assert_eq!(metadata.topology().growth_target(&TOPIC), expected);
    }
}

#[test]
fn a_deleted_topic_keeps_its_growth_target_until_it_is_forgotten() {
    let mut metadata = cluster();
    let commands: [(crate::Command, _); 3] = [
        (SetConfigs::growth_targets([(TOPIC, Some(4))]).into(), Some(4)),
        (DeleteTopic { topic_id: TOPIC, is_forced: false }.into(), Some(4)),
        (ForgetTopic { topic_id: TOPIC }.into(), None),
    ];
    for (command, expected) in commands {
        metadata.apply(1, incarnation(1), command).unwrap();
        assert_eq!(metadata.topology().growth_target(&TOPIC), expected);
    }
}
