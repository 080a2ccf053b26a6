//! Eligible leader replicas, and the steps of a recovery.

use super::*;

/// The leader registers the size of the ISR that commits records.
fn set_minimum(metadata: &mut SimulatedMetadata, min_isr: i32) {
    let now = partition(metadata);
    let member = |id: &i32| InSyncReplica { broker_id: *id, incarnation: incarnation(*id) };
    let command = AlterPartition {
        topic_id: TOPIC,
        leader_epoch: now.leader_epoch,
        partition_epoch: now.partition_epoch,
        isr: now.isr.iter().map(member).collect(),
        min_isr,
        ..Default::default()
    };
    metadata.apply(now.leader, now.incarnation, command.into()).unwrap();
}

/// Broker 3 stops and then broker 2, so that broker 1 is alone in the ISR.
fn shrunk(min_isr: i32) -> SimulatedMetadata {
    let mut metadata = cluster();
    set_minimum(&mut metadata, min_isr);
    fence(&mut metadata, 3);
    fence(&mut metadata, 2);
    metadata
}

fn recover(
    metadata: &mut SimulatedMetadata,
    by: i32,
    leader_epoch: i32,
    reserved_epoch: i32,
) -> Outcome {
    let step = RecoverPartition { topic_id: TOPIC, partition: 0, leader_epoch, reserved_epoch };
    metadata.apply(by, incarnation(by), step.into())
}

#[test]
fn a_replica_that_left_after_the_last_commit_leads_without_an_operator() {
    let mut metadata = shrunk(2);
    assert_eq!(*partition(&metadata).eligible, [2]);
    assert_eq!(reread(&metadata), partition(&metadata));
    fence(&mut metadata, 1);
    come_back(&mut metadata, 3);
    assert_eq!(partition(&metadata).leader, NO_BROKER, "it has missed committed records");
    come_back(&mut metadata, 2);
    let elected = partition(&metadata);
    assert_eq!((elected.leader, &*elected.isr, &*elected.eligible), (2, &[2][..], &[1][..]));
    assert_eq!(elected.unclean_epoch, -1);
}

#[test]
fn nobody_is_eligible_if_the_leader_commits_alone() {
    let mut metadata = shrunk(1);
    fence(&mut metadata, 1);
    come_back(&mut metadata, 2);
    assert_eq!(partition(&metadata).leader, NO_BROKER);
}

#[test]
fn eligibility_ends_when_records_may_be_committed_again_or_the_replica_is_gone() {
    let ends: [fn(&mut SimulatedMetadata) -> Outcome; 3] = [
        |metadata| {
            come_back(metadata, 3);
            alter(metadata, 1, &[1, 3], 0)
        },
        |metadata| {
            let change =
                ConfigChange { name: "min.insync.replicas".into(), value: Some("1".into()) };
            let lower = SetConfigs {
                resource_type: crate::resource_type::TOPIC,
                resource_name: "t".into(),
                changes: vec![change],
                ..Default::default()
            };
            metadata.apply(1, incarnation(1), lower.into())
        },
        |metadata| {
            let remove = RemoveBroker { broker_id: 2, is_automatic: false };
            metadata.apply(1, incarnation(1), remove.into())
        },
    ];
    for (number, end) in ends.into_iter().enumerate() {
        let mut metadata = shrunk(2);
        end(&mut metadata).unwrap();
        assert!(partition(&metadata).eligible.is_empty(), "case {number}");
    }
}

#[test]
fn the_last_replica_in_sync_that_returns_with_less_data_gives_way() {
    let mut metadata = shrunk(2);
    assert_eq!(restart(&mut metadata, 40, false), (Ok(Reply::OlderData), Vec::new()));
    assert_eq!(partition(&metadata).leader, NO_BROKER);
    come_back(&mut metadata, 2);
    let elected = partition(&metadata);
    assert_eq!((elected.leader, &*elected.eligible), (2, &[][..]));
}

#[test]
fn only_the_last_reservation_ends_a_recovery() {
    let mut metadata = shrunk(1);
    assert_eq!(recover(&mut metadata, 1, 0, 5), Err(Refusal::ElectionNotNeeded));
    fence(&mut metadata, 1);
    let epoch = partition(&metadata).leader_epoch;
    assert_eq!(recover(&mut metadata, 2, epoch, 5), Err(Refusal::IneligibleReplica));
    [2, 3].into_iter().for_each(|id| come_back(&mut metadata, id));
    let epoch = partition(&metadata).leader_epoch;
    assert_eq!(recover(&mut metadata, 2, epoch, epoch), Err(Refusal::FencedLeaderEpoch));
    recover(&mut metadata, 2, epoch, 20).unwrap();
    recover(&mut metadata, 3, 20, 21).unwrap();
    assert_eq!(recover(&mut metadata, 2, 20, -1), Err(Refusal::FencedLeaderEpoch));
    recover(&mut metadata, 3, 21, -1).unwrap();
    let recovered = partition(&metadata);
    assert_eq!((recovered.leader, &*recovered.isr), (3, &[3][..]));
    assert_eq!((recovered.leader_epoch, recovered.unclean_epoch), (22, 22));
}

#[test]
fn a_complete_replica_that_returns_ends_a_recovery() {
    let mut metadata = shrunk(1);
    fence(&mut metadata, 1);
    come_back(&mut metadata, 2);
    let epoch = partition(&metadata).leader_epoch;
    recover(&mut metadata, 2, epoch, 20).unwrap();
    come_back(&mut metadata, 1);
    assert_eq!(recover(&mut metadata, 2, 20, -1), Err(Refusal::ElectionNotNeeded));
    assert_eq!((partition(&metadata).leader, partition(&metadata).unclean_epoch), (1, -1));
}

#[test]
fn after_a_lost_majority_no_replica_is_trusted() {
    let mut metadata = cluster();
    let lost = FenceBroker { broker_id: NO_BROKER, incarnation: Uuid::ZERO, lost: vec![1, 4, 5] };
    metadata.apply(2, incarnation(2), lost.into()).unwrap();
    come_back(&mut metadata, 2);
    let waiting = partition(&metadata);
    assert_eq!((waiting.leader, &*waiting.isr), (NO_BROKER, &[][..]));
    assert_eq!(*waiting.last_known, [2, 3]);
    assert_eq!(reread(&metadata), waiting);
    assert!(metadata.topology().shards.iter().all(|shard| [2, 3].contains(&shard.broker_id)));
}

#[test]
fn after_a_lost_majority_schema_ids_skip_those_that_it_may_have_assigned() {
    for (level, next_id) in [(9, 1), (10, 1_000_001)] {
        let mut metadata = cluster();
        metadata.image.topology.level = level;
        let lost = FenceBroker { broker_id: NO_BROKER, incarnation: Uuid::ZERO, lost: vec![1] };
        metadata.apply(2, incarnation(2), lost.into()).unwrap();
        assert_eq!(metadata.tables().registries().next_id("acme", ""), Some(next_id));
    }
}

#[test]
fn an_eligible_replica_is_not_removed_while_the_partition_has_no_leader() {
    let mut metadata = shrunk(2);
    fence(&mut metadata, 1);
    reassign(&mut metadata, Some(&[1])).unwrap();
    assert_eq!(*partition(&metadata).eligible, [2]);
    come_back(&mut metadata, 1);
    assert_eq!(*partition(&metadata).replicas, [1]);
}
