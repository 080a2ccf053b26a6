//! What a deleted topic keeps, and gives back at its undelete.

use super::*;
use crate::Command;
use crate::image::coordinator_shard;

fn cluster() -> SimulatedMetadata {
    let mut metadata = super::cluster();
    metadata.image.topology.level = crate::level::LAST_POSITIONS;
    metadata
}

fn apply(metadata: &mut SimulatedMetadata, command: impl Into<Command>) {
    metadata.apply(1, incarnation(1), command.into()).unwrap();
}

fn commit(metadata: &mut SimulatedMetadata, group: &str, offset: i64) {
    let partitions = vec![OffsetCommit { offset, metadata: "note".into(), ..Default::default() }];
    let topics = vec![OffsetCommitTopic { topic_id: TOPIC, partitions }];
    apply(metadata, RestoreGroup { group_id: group.into(), topics, shares: Vec::new() });
}

fn delete(metadata: &mut SimulatedMetadata) {
    apply(metadata, DeleteTopic { topic_id: TOPIC, is_forced: false });
}

fn undelete(metadata: &mut SimulatedMetadata) {
    let partitions = vec![PartitionAssignment { replicas: vec![1] }];
    let topic = CreateTopic { name: "t".into(), topic_id: TOPIC, partitions, ..Default::default() };
    let histories = vec![StoredHistory::default()];
    apply(metadata, CreateStoredTopic { topic, histories, ..Default::default() });
}

fn positions(metadata: &SimulatedMetadata) -> Option<LastPositions> {
    metadata.tables().deleted_topics()[&TOPIC].positions().cloned()
}

#[test]
fn groups_of_both_kinds_get_their_offsets_back() {
    let mut metadata = cluster();
    commit(&mut metadata, "billing", 40);
    let shares =
        vec![ShareOffset { topic_id: TOPIC, partition: 0, start_offset: 7, runs: Vec::new() }];
    apply(&mut metadata, RestoreGroup { group_id: "workers".into(), topics: Vec::new(), shares });
    delete(&mut metadata);
    let tables = metadata.tables();
    assert!(tables.offsets("billing").is_empty() && tables.share_partitions("workers").is_empty());

    let capture = Capture::take(metadata.image(), None, None, RaftMembership::default());
    let reread = crate::RestoredMetadata::decode(&crate::snapshot::encode(&capture), "test");
    assert_eq!(reread.unwrap().tables().deleted_topics(), tables.deleted_topics());

    // Without offsets, the group expires.
    let (shard, group_ids) = (coordinator_shard("billing"), vec!["billing".into()]);
    let expire = ExpireOffsets { shard, group_ids, ..Default::default() };
    metadata.image.expire_offsets(&expire).unwrap();
    undelete(&mut metadata);
    let committed = tables.committed_offset("billing", &TOPIC, 0).unwrap();
    assert_eq!((committed.offset, &*committed.metadata), (40, "note"));
    assert_eq!(tables.share_partitions("workers")[0].1.start_offset, 7);
}

#[test]
fn only_the_last_leader_reports_an_end() {
    let mut metadata = cluster();
    apply(&mut metadata, RaiseLeaderEpoch { topic_id: TOPIC, leader_epoch: 5 });
    let last = partition(&metadata).leader_epoch;
    delete(&mut metadata);
    for (leader_epoch, expected) in [(last - 1, -1), (last, 110)] {
        let end = |partition| DeletedEnd { partition, leader_epoch, end_offset: 110 };
        apply(&mut metadata, NoteDeletedEnds { topic_id: TOPIC, ends: [-1, 0, 1].map(end).into() });
        assert_eq!(positions(&metadata).unwrap().ends, [expected]);
    }
}

#[test]
fn offsets_beyond_the_limit_are_dropped_and_that_is_recorded() {
    let mut metadata = cluster();
    let other = Uuid([8; 16]);
    delete(&mut metadata);
    metadata.image.tables.change_deleted(|notes| {
        let mut note = crate::DeletedTopic::clone(&notes[&TOPIC]);
        let positions = note.former.as_mut().unwrap().positions.as_mut().unwrap();
        Arc::make_mut(positions).group_bytes = 256 << 20;
        notes.insert(other, Arc::new(note));
    });
    undelete(&mut metadata);
    commit(&mut metadata, "billing", 40);
    delete(&mut metadata);
    let kept = positions(&metadata).unwrap();
    assert_eq!((kept.lacks_groups, kept.groups.len()), (true, 0));
}

#[test]
fn nothing_is_kept_below_its_level() {
    let mut metadata = cluster();
    metadata.image.topology.level = crate::level::LAST_POSITIONS - 1;
    commit(&mut metadata, "billing", 40);
    delete(&mut metadata);
    assert_eq!(positions(&metadata), None);
}
