//! Goal: offsets expire by cluster time, a deleted topic leaves what the tier still has to remove,
//! settings are set and removed one by one.
//! Method: a real group of one under a clock that the test moves.

use std::sync::Arc;
use std::time::Duration;

use strandline_metadata::records::{
    CommitOffsets, CommitTier, ConfigChange, DeleteTopic, ExpireOffsets, ForgetTopic, GroupMember,
    GroupMemberProtocol, GroupRecord, OffsetCommit, OffsetCommitTopic, PutGroup, SetConfigs,
    SetFeature, SetLevel, TierEntry,
};
use strandline_metadata::{Metadata, MetadataOptions, ProposeError, Refusal, Registration, Reply};
use strandline_protocol::clock::ManualClock;

use crate::support::{create_topic, options, shard, uuid};

const HOUR_MS: i64 = 3_600_000;

async fn start(clock: &Arc<ManualClock>) -> (tempfile::TempDir, Metadata) {
    let dir = tempfile::tempdir().unwrap();
    let metadata = Metadata::start(options(dir.path(), 1), clock.clone()).await.unwrap();
    metadata.register(Registration::default()).await.unwrap();
    metadata.propose(create_topic("t", 10, 4)).await.unwrap();
    (dir, metadata)
}

async fn commit(metadata: &Metadata, group: &str, partition: i32, expire_timestamp: i64) {
    let (shard, shard_epoch) = shard(metadata, group);
    let offset = OffsetCommit { partition, offset: 1, expire_timestamp, ..OffsetCommit::default() };
    let topics = vec![OffsetCommitTopic { topic_id: uuid(10), partitions: vec![offset] }];
    let command = CommitOffsets {
        shard,
        shard_epoch,
        group_id: group.into(),
        topics,
        ..CommitOffsets::default()
    };
    metadata.propose(command).await.unwrap();
}

async fn put(metadata: &Metadata, group: &str, members: usize, state_timestamp: i64) {
    let (shard, shard_epoch) = shard(metadata, group);
    let group = GroupRecord {
        group_id: group.into(),
        state_timestamp,
        members: vec![GroupMember::default(); members],
        ..GroupRecord::default()
    };
    metadata.propose(PutGroup { shard, shard_epoch, group }).await.unwrap();
}

async fn expire(metadata: &Metadata, group: &str) {
    let (shard, shard_epoch) = shard(metadata, group);
    let command =
        ExpireOffsets { shard, shard_epoch, retention_ms: HOUR_MS, group_ids: vec![group.into()] };
    metadata.propose(command).await.unwrap();
}

#[tokio::test]
async fn offsets_expire_an_hour_after_their_group_was_empty() {
    let clock = Arc::new(ManualClock::new(1_000_000));
    let (_dir, metadata) = start(&clock).await;
    let left = |group: &str| metadata.tables().offsets(group).len();
    commit(&metadata, "simple", 0, -1).await;
    commit(&metadata, "brings its own time", 0, 1_000_000 + 10).await;
    commit(&metadata, "active", 0, -1).await;
    put(&metadata, "active", 1, 1_000_000).await;
    clock.advance(Duration::from_millis(HOUR_MS.unsigned_abs() - 1));
    for group in ["simple", "brings its own time", "active"] {
        expire(&metadata, group).await;
    }
    assert_eq!((left("simple"), left("brings its own time"), left("active")), (1, 0, 1));
    clock.advance(Duration::from_millis(1));
    commit(&metadata, "simple", 1, -1).await;
    expire(&metadata, "simple").await;
    expire(&metadata, "active").await;
    assert_eq!((left("simple"), left("active")), (1, 1));
    // Empty now: the hour begins.
    put(&metadata, "active", 0, metadata.cluster_time_ms()).await;
    expire(&metadata, "active").await;
    assert_eq!(left("active"), 1);
    clock.advance(Duration::from_millis(HOUR_MS.unsigned_abs()));
    expire(&metadata, "active").await;
    expire(&metadata, "simple").await;
    assert!(!metadata.tables().has_group("active") && !metadata.tables().has_group("simple"));
    assert_eq!(metadata.tables().groups().len(), 0);
    metadata.shutdown().await;
}

/// The metadata that a consumer joins with: version 1, topics, no user data.
fn subscription(topics: &[&str]) -> Vec<u8> {
    let mut bytes = vec![0, 1];
    bytes.extend((topics.len() as i32).to_be_bytes());
    for topic in topics {
        bytes.extend((topic.len() as i16).to_be_bytes());
        bytes.extend(topic.as_bytes());
    }
    bytes.extend((-1_i32).to_be_bytes());
    bytes
}

#[tokio::test]
async fn offsets_of_topics_that_a_stable_group_does_not_read_expire() {
    let clock = Arc::new(ManualClock::new(1_000_000));
    let (_dir, metadata) = start(&clock).await;
    let put = async |state, topics: &[&[u8]]| {
        let member = |metadata: &&[u8]| GroupMember {
            protocols: vec![GroupMemberProtocol {
                name: "range".into(),
                metadata: metadata.to_vec().into(),
            }],
            ..GroupMember::default()
        };
        let group = GroupRecord {
            group_id: "g".into(),
            protocol_type: "consumer".into(),
            protocol_name: Some("range".into()),
            state,
            state_timestamp: metadata.cluster_time_ms(),
            members: topics.iter().map(member).collect(),
            ..GroupRecord::default()
        };
        let (shard, shard_epoch) = shard(&metadata, "g");
        let command = PutGroup { shard, shard_epoch, group };
        metadata.propose(command).await.unwrap();
    };
    commit(&metadata, "g", 0, -1).await;
    clock.advance(Duration::from_millis(HOUR_MS.unsigned_abs()));
    let (other, both) = (subscription(&["u"]), subscription(&["u", "t"]));
    let (rebalancing, stable) = (1, 2);
    let kept: [(i8, &[&[u8]]); 4] = [
        (stable, &[&other, &both]),
        (rebalancing, &[&other]),
        (stable, &[&other, b"not a subscription"]),
        (stable, &[]),
    ];
    for (state, topics) in kept {
        put(state, topics).await;
        expire(&metadata, "g").await;
        assert_eq!(metadata.tables().offsets("g").len(), 1, "{state} {topics:?}");
    }
    put(stable, &[&other]).await;
    let topology = metadata.topology();
    let (number, _) = shard(&metadata, "g");
    let now = metadata.cluster_time_ms();
    let due = |now| metadata.tables().expired_groups(&topology, number, now, HOUR_MS);
    assert_eq!((due(now - 1).len(), due(now).len()), (0, 1));
    expire(&metadata, "g").await;
    assert!(metadata.tables().offsets("g").is_empty());
    assert!(metadata.tables().group("g").is_some(), "it has a member");
    assert!(due(i64::MAX).is_empty());
    metadata.shutdown().await;
}

#[tokio::test]
async fn cluster_time_goes_back_only_when_it_is_reset() {
    let clock = Arc::new(ManualClock::new(HOUR_MS));
    let (dir, metadata) = start(&clock).await;
    metadata.shutdown().await;
    drop(metadata);
    // The clock was an hour ahead.
    let clock = Arc::new(ManualClock::new(1_000));
    for (incarnation, reset_time, expected) in
        [(2, false, HOUR_MS), (3, true, 1_000), (4, false, 1_000)]
    {
        let options = MetadataOptions { reset_time, ..options(dir.path(), incarnation) };
        let metadata = Metadata::start(options, clock.clone()).await.unwrap();
        metadata.register(Registration::default()).await.unwrap();
        put(&metadata, "g", 0, 0).await;
        assert_eq!(metadata.cluster_time_ms(), expected);
        metadata.shutdown().await;
    }
}

#[tokio::test]
async fn cluster_time_follows_a_jump_of_the_clock_no_faster_than_time_passes() {
    let clock = Arc::new(ManualClock::new(1_000_000));
    let (_dir, metadata) = start(&clock).await;
    assert_eq!(metadata.cluster_time_ms(), 1_000_000);
    // The test clock's monotonic time moves with it, so only 1.1 times of it may pass; a clock
    // that goes back leaves cluster time where it was.
    clock.advance(Duration::from_millis(100));
    put(&metadata, "g", 0, 0).await;
    assert_eq!(metadata.cluster_time_ms(), 1_000_100);
    put(&metadata, "g", 0, 0).await;
    assert_eq!(metadata.cluster_time_ms(), 1_000_100);
    metadata.shutdown().await;
}

#[tokio::test]
async fn a_deleted_topic_is_remembered_until_it_is_forgotten() {
    let clock = Arc::new(ManualClock::new(1_000_000));
    let (dir, metadata) = start(&clock).await;
    commit(&metadata, "g", 3, -1).await;
    let entry = TierEntry { base_offset: 0, end_offset: 9, entry: b"object".to_vec().into() };
    let tier = CommitTier {
        topic_id: uuid(10),
        partition: 2,
        leader_epoch: 0,
        entries: vec![entry],
        ..CommitTier::default()
    };
    assert_eq!(metadata.propose(tier).await.unwrap(), Reply::Tiered { version: 1 });
    metadata.propose(DeleteTopic { topic_id: uuid(10), is_forced: false }).await.unwrap();
    assert!(metadata.tables().has_group("g") && metadata.tables().offsets("g").is_empty());
    metadata.propose(create_topic("t", 11, 1)).await.unwrap();
    let untiered = DeleteTopic { topic_id: uuid(11), is_forced: false };
    metadata.propose(untiered).await.unwrap();
    metadata.shutdown().await;
    drop(metadata);
    let metadata = Metadata::start(options(dir.path(), 2), clock).await.unwrap();
    metadata.register(Registration::default()).await.unwrap();
    let deleted = metadata.tables().deleted_topics();
    let topic = &deleted[&uuid(10)];
    assert_eq!((&*topic.name, topic.deleted_timestamp), ("t", 1_000_000));
    let (partition, state) = &topic.partitions[0];
    assert_eq!((*partition, state.tail[0].entry.as_ref()), (2, b"object".as_ref()));
    metadata.propose(ForgetTopic { topic_id: uuid(10) }).await.unwrap();
    let left = metadata.tables().deleted_topics();
    assert!(left[&uuid(11)].partitions.is_empty(), "nothing was tiered");
    assert_eq!(left.len(), 1);
    metadata.shutdown().await;
}

#[tokio::test]
async fn settings_are_set_and_removed_one_by_one() {
    let clock = Arc::new(ManualClock::new(1_000_000));
    let (_dir, metadata) = start(&clock).await;
    let change = |name: &str, value: Option<&str>| ConfigChange {
        name: name.into(),
        value: value.map(Into::into),
    };
    let set = |resource_type, resource_name: &str, changes| SetConfigs {
        resource_type,
        resource_name: resource_name.into(),
        changes,
        ..SetConfigs::default()
    };
    let mut watch = metadata.watch();
    watch.mark_unchanged();
    let changes = vec![change("retention.ms", None), change("segment.bytes", Some("9"))];
    metadata.propose(set(2, "t", changes)).await.unwrap();
    assert!(watch.has_changed().unwrap());
    let topology = metadata.topology();
    let configs = &topology.topic_by_name("", "t").unwrap().configs;
    assert_eq!(configs.iter().collect::<Vec<_>>(), [(&"segment.bytes".into(), &"9".into())]);
    let unknown = metadata.propose(set(2, "nope", Vec::new())).await.unwrap_err();
    assert_eq!(unknown, ProposeError::Refused(Refusal::UnknownTopic));

    metadata.propose(set(4, "", vec![change("a", Some("1"))])).await.unwrap();
    metadata.propose(set(32, "g", vec![change("b", Some("2"))])).await.unwrap();
    let topology = metadata.topology();
    assert_eq!(topology.configs(4, "", "").unwrap()["a"], "1");
    assert_eq!(topology.configs_of_type(32, "").count(), 1);
    assert_eq!(topology.configs_of_type(32, "another tenant").count(), 0);
    metadata.propose(set(4, "", vec![change("a", None)])).await.unwrap();
    assert!(metadata.topology().configs(4, "", "").is_none());

    metadata.propose(SetFeature { name: "group.version".into(), level: 1 }).await.unwrap();
    assert_eq!(metadata.topology().features["group.version"], 1);
    let error = metadata.propose(SetLevel { level: 99 }).await.unwrap_err();
    assert_eq!(error, ProposeError::Refused(Refusal::InvalidUpdateVersion));
    metadata.shutdown().await;
}
