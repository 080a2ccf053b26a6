//! Share groups over the wire: which records come again after a restart, a reset, and an aborted transaction.

use std::sync::Arc;

use strandline_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use strandline_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use strandline_protocol::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use strandline_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use strandline_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use strandline_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_protocol::messages::share_fetch_request::{
    AcknowledgementBatch, FetchPartition, FetchTopic,
};
use strandline_protocol::messages::*;
use strandline_protocol::record_batch::batch_headers;
use strandline_protocol::{ErrorCode, Uuid};
use strandline_security::AllowAll;

use crate::fixture::Node;
use crate::transactions::{NEW, Producer};

const TOPIC: &str = "t";
const GROUP: &str = "g";
const MEMBER: &str = "m";

const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const RENEW: i8 = 4;

/// First and last offset, deliveries.
type Acquired = (i64, i64, i16);

async fn set_config(node: &Node, name: &str, value: &str) {
    let config = AlterableConfig {
        name: name.into(),
        value: Some(value.into()),
        ..AlterableConfig::default()
    };
    let group = AlterConfigsResource {
        resource_type: 32,
        resource_name: GROUP.into(),
        configs: vec![config],
    };
    let request = IncrementalAlterConfigsRequest {
        resources: vec![group],
        validate_only: false,
        ..Default::default()
    };
    let altered = node.ask(1, &request).await;
    assert_eq!(altered.responses[0].error_code, 0, "{altered:?}");
}

/// A consumer of one partition after another.
struct Consumer<'a> {
    node: &'a Node,
    topic_id: Uuid,
    partition_index: i32,
    epoch: i32,
}

impl<'a> Consumer<'a> {
    async fn join(node: &'a Node, topic_id: Uuid) -> Self {
        assert_eq!(heartbeat(node, 0).await, ErrorCode::None);
        Self { node, topic_id, partition_index: 0, epoch: 0 }
    }

    /// Acknowledges records and gets others.
    async fn fetch(&mut self, acknowledged: &[(i64, i64, i8)]) -> (ErrorCode, Vec<Acquired>) {
        let batch = |(first_offset, last_offset, kind): &(i64, i64, i8)| AcknowledgementBatch {
            first_offset: *first_offset,
            last_offset: *last_offset,
            acknowledge_types: vec![*kind],
        };
        let partition = FetchPartition {
            partition_index: self.partition_index,
            acknowledgement_batches: acknowledged.iter().map(batch).collect(),
        };
        let renews = acknowledged.iter().any(|(_, _, kind)| *kind == RENEW);
        let request = ShareFetchRequest {
            group_id: Some(GROUP.into()),
            member_id: Some(MEMBER.into()),
            share_session_epoch: self.epoch,
            max_wait_ms: if renews { 0 } else { 100 },
            max_records: if renews { 0 } else { 100 },
            max_bytes: if renews { 0 } else { 1 << 20 },
            is_renew_ack: renews,
            topics: vec![FetchTopic { topic_id: self.topic_id, partitions: vec![partition] }],
            ..ShareFetchRequest::default()
        };
        let answer = self.node.ask(2, &request).await;
        assert_eq!(answer.error_code, 0, "{answer:?}");
        self.epoch += 1;
        let Some(data) = answer.responses.first().map(|topic| &topic.partitions[0]) else {
            return (ErrorCode::None, Vec::new());
        };
        assert_eq!(data.error_code, 0, "{data:?}");
        let acquired = data.acquired_records.iter();
        let acquired: Vec<_> =
            acquired.map(|a| (a.first_offset, a.last_offset, a.delivery_count)).collect();
        let sent = data.records.to_bytes();
        let has = |offset: i64| {
            batch_headers(&sent).any(|(_, b)| b.base_offset <= offset && offset <= b.last_offset())
        };
        assert!(acquired.iter().all(|(first, last, _)| has(*first) && has(*last)), "{data:?}");
        (ErrorCode::from_code(data.acknowledge_error_code), acquired)
    }
}

async fn heartbeat(node: &Node, member_epoch: i32) -> ErrorCode {
    let request = ShareGroupHeartbeatRequest {
        group_id: GROUP.into(),
        member_id: MEMBER.into(),
        member_epoch,
        subscribed_topic_names: (member_epoch == 0).then(|| vec![TOPIC.into()]),
        ..ShareGroupHeartbeatRequest::default()
    };
    ErrorCode::from_code(node.ask(1, &request).await.error_code)
}

async fn produce(node: &Node, topic_id: Uuid, count: usize) {
    for _ in 0..count {
        assert_eq!(node.produce_one(topic_id, -1, 10_000).await, 0);
    }
}

/// Start offset and lag.
async fn progress(node: &Node) -> Option<(i64, i64)> {
    let group = DescribeShareGroupOffsetsRequestGroup { group_id: GROUP.into(), topics: None };
    let request = DescribeShareGroupOffsetsRequest { groups: vec![group] };
    let described = node.ask(1, &request).await;
    let partition = &described.groups[0].topics.first()?.partitions[0];
    Some((partition.start_offset, partition.lag))
}

async fn reset(node: &Node, start_offset: i64) -> ErrorCode {
    let partition = AlterShareGroupOffsetsRequestPartition { partition_index: 0, start_offset };
    let topic = AlterShareGroupOffsetsRequestTopic {
        topic_name: TOPIC.into(),
        partitions: vec![partition],
    };
    let request = AlterShareGroupOffsetsRequest { group_id: GROUP.into(), topics: vec![topic] };
    ErrorCode::from_code(node.ask(0, &request).await.error_code)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_acknowledged_record_does_not_come_back_after_a_restart() {
    let node = Node::start(Arc::new(AllowAll), &[]).await;
    let topic_id = node.create_topic(TOPIC, 1).await;
    set_config(&node, "share.auto.offset.reset", "earliest").await;
    produce(&node, topic_id, 5).await;
    let mut consumer = Consumer::join(&node, topic_id).await;
    assert_eq!(consumer.fetch(&[]).await.1, [(0, 4, 1)]);
    // Offsets 1 and 4 are not finished.
    let acknowledged = [(0, 0, ACCEPT), (2, 3, ACCEPT), (4, 4, RELEASE)];
    assert_eq!(consumer.fetch(&acknowledged).await, (ErrorCode::None, vec![(4, 4, 2)]));
    assert_eq!(progress(&node).await, Some((1, 2)));
    let node = node.start_again().await;
    let mut consumer = Consumer::join(&node, topic_id).await;
    assert_eq!(consumer.fetch(&[]).await.1, [(1, 1, 2), (4, 4, 3)]);
    assert_eq!(consumer.fetch(&[(2, 2, ACCEPT)]).await.0, ErrorCode::InvalidRecordState);
    assert_eq!(consumer.fetch(&[(1, 1, RENEW)]).await, (ErrorCode::None, vec![]));
    assert_eq!(consumer.fetch(&[(1, 1, ACCEPT), (4, 4, ACCEPT)]).await.0, ErrorCode::None);
    assert_eq!(progress(&node).await, Some((5, 0)));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_of_an_ordered_group_outlasts_a_restart_of_the_only_broker() {
    let node = Node::start(Arc::new(AllowAll), &[]).await;
    let topic_id = node.create_topic(TOPIC, 1).await;
    set_config(&node, "share.auto.offset.reset", "earliest").await;
    set_config(&node, "share.ordering", "key").await;
    produce(&node, topic_id, 1).await;
    assert_eq!(Consumer::join(&node, topic_id).await.fetch(&[]).await.1, [(0, 0, 1)]);
    let node = node.start_again().await;
    produce(&node, topic_id, 1).await;
    let mut consumer = Consumer::join(&node, topic_id).await;
    assert!(consumer.fetch(&[]).await.1.iter().all(|acquired| *acquired == (1, 1, 1)));
    assert_eq!(consumer.fetch(&[(0, 0, ACCEPT)]).await.0, ErrorCode::None);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fetch_waits_for_one_metadata_entry_with_any_number_of_partitions() {
    for count in [10, 100] {
        let node = Node::start(Arc::new(AllowAll), &[]).await;
        let topic_id = node.create_topic(TOPIC, count as usize).await;
        set_config(&node, "share.ordering", "key").await;
        assert_eq!(heartbeat(&node, 0).await, ErrorCode::None);
        let mut entries = Vec::new();
        for round in 0..4 {
            let accepted = AcknowledgementBatch {
                first_offset: round - 2,
                last_offset: round - 2,
                acknowledge_types: vec![ACCEPT],
            };
            let partition = |partition_index| FetchPartition {
                partition_index,
                acknowledgement_batches: Vec::from_iter((round > 1).then(|| accepted.clone())),
            };
            let request = ShareFetchRequest {
                group_id: Some(GROUP.into()),
                member_id: Some(MEMBER.into()),
                share_session_epoch: round as i32,
                max_records: count,
                max_bytes: 1 << 20,
                topics: vec![FetchTopic {
                    topic_id,
                    partitions: (0..count).map(partition).collect(),
                }],
                ..ShareFetchRequest::default()
            };
            let before = node.broker().metadata.applied_index();
            let answer = node.ask(2, &request).await;
            entries.push(node.broker().metadata.applied_index() - before);
            let partitions = answer.responses.iter().flat_map(|topic| &topic.partitions);
            let served = partitions
                .filter(|it| it.acknowledge_error_code == 0 && it.acquired_records.len() == 1);
            assert_eq!(served.count(), if round == 0 { 0 } else { count as usize }, "{answer:?}");
            for partition in 0..count {
                assert_eq!(node.produce_to(topic_id, partition, -1, 10_000).await, 0);
            }
        }
        // The first round begins the partitions. A background job may add an entry to another one.
        assert!(entries[1..].iter().sum::<u64>() <= 4, "{entries:?} with {count} partitions");
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_restarts_after_a_reset_and_a_deletion() {
    let node = Node::start(Arc::new(AllowAll), &[]).await;
    let topic_id = node.create_topic(TOPIC, 1).await;
    produce(&node, topic_id, 3).await;
    assert_eq!(reset(&node, 1).await, ErrorCode::None, "there is no group yet");
    assert_eq!(progress(&node).await, Some((1, 2)));
    let mut consumer = Consumer::join(&node, topic_id).await;
    assert_eq!(consumer.fetch(&[]).await.1, [(1, 2, 1)]);
    assert_eq!(consumer.fetch(&[(1, 2, ACCEPT)]).await.0, ErrorCode::None);
    assert_eq!(reset(&node, 0).await, ErrorCode::NonEmptyGroup);
    assert_eq!(heartbeat(&node, -1).await, ErrorCode::None);
    assert_eq!(reset(&node, 0).await, ErrorCode::None);
    let mut consumer = Consumer::join(&node, topic_id).await;
    assert_eq!(consumer.fetch(&[]).await.1, [(0, 2, 1)]);
    assert_eq!(heartbeat(&node, -1).await, ErrorCode::None);

    let topics = vec![DeleteShareGroupOffsetsRequestTopic { topic_name: TOPIC.into() }];
    let forget = DeleteShareGroupOffsetsRequest { group_id: GROUP.into(), topics };
    for error in [ErrorCode::None, ErrorCode::UnknownTopicOrPartition] {
        let forgotten = node.ask(0, &forget).await;
        assert_eq!(forgotten.responses[0].error_code, error.code());
    }
    assert_eq!(progress(&node).await, None);
    let delete = DeleteGroupsRequest { groups_names: vec![GROUP.into()] };
    assert_eq!(node.ask(2, &delete).await.results[0].error_code, 0);
    let forgotten = node.ask(0, &forget).await;
    assert_eq!(forgotten.error_code, ErrorCode::GroupIdNotFound.code());
    // The default is the end.
    let mut consumer = Consumer::join(&node, topic_id).await;
    assert_eq!(consumer.fetch(&[]).await.1, []);
    produce(&node, topic_id, 1).await;
    assert_eq!(consumer.fetch(&[]).await.1, [(3, 3, 1)]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_share_group_and_one_with_committed_offsets_do_not_mix() {
    let node = Node::start(Arc::new(AllowAll), &[]).await;
    let _ = node.create_topic(TOPIC, 1).await;
    let partitions = vec![OffsetCommitRequestPartition::default()];
    let name = TOPIC.into();
    let topic = OffsetCommitRequestTopic { name, partitions, ..Default::default() };
    let (group_id, topics) = (GROUP.into(), vec![topic]);
    let commit = OffsetCommitRequest { group_id, topics, ..Default::default() };
    let committed = async || node.ask(9, &commit).await.topics[0].partitions[0].error_code;
    assert_eq!(committed().await, 0);
    assert_eq!(heartbeat(&node, 0).await, ErrorCode::GroupIdNotFound);
    let delete = DeleteGroupsRequest { groups_names: vec![GROUP.into()] };
    assert_eq!(node.ask(2, &delete).await.results[0].error_code, 0);
    assert_eq!(heartbeat(&node, 0).await, ErrorCode::None);
    assert_eq!(committed().await, ErrorCode::GroupIdNotFound.code());
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_reads_everything_of_a_partition_that_was_added() {
    let node = Node::start(Arc::new(AllowAll), &[]).await;
    let topic_id = node.create_topic(TOPIC, 1).await;
    produce(&node, topic_id, 1).await;
    let mut consumer = Consumer::join(&node, topic_id).await;
    assert_eq!(consumer.fetch(&[]).await.1, [], "the default is the end");
    let topic = CreatePartitionsTopic { name: TOPIC.into(), count: 2, assignments: None };
    let topics = vec![topic];
    let request = CreatePartitionsRequest { topics, timeout_ms: 10_000, validate_only: false };
    assert_eq!(node.ask(3, &request).await.results[0].error_code, 0);
    assert_eq!(node.produce_to(topic_id, 1, -1, 10_000).await, 0);
    consumer.partition_index = 1;
    assert_eq!(consumer.fetch(&[]).await.1, [(0, 0, 1)]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn aborted_records_reach_only_groups_that_read_uncommitted() {
    let node = Node::start(Arc::new(AllowAll), &[]).await;
    let topic_id = node.create_topic(TOPIC, 1).await;
    set_config(&node, "share.auto.offset.reset", "earliest").await;
    set_config(&node, "share.isolation.level", "read_committed").await;
    let mut producer = Producer::start(&node, topic_id, NEW).await;
    let mut consumer = Consumer::join(&node, topic_id).await;
    for committed in [false, true] {
        let mut written = producer.write().await;
        while written == ErrorCode::ConcurrentTransactions {
            written = producer.write().await;
        }
        assert_eq!(written, ErrorCode::None);
        assert_eq!(consumer.fetch(&[]).await.1, [], "the transaction is open");
        assert_eq!(producer.end(committed).await, ErrorCode::None);
    }
    let mut acquired = Vec::new();
    while acquired.is_empty() {
        acquired = consumer.fetch(&[]).await.1;
    }
    assert_eq!(acquired, [(2, 2, 1)]);
    assert_eq!(consumer.fetch(&[(2, 2, ACCEPT)]).await.0, ErrorCode::None);
    assert_eq!(heartbeat(&node, -1).await, ErrorCode::None);

    set_config(&node, "share.isolation.level", "read_uncommitted").await;
    assert_eq!(reset(&node, 0).await, ErrorCode::None);
    let mut consumer = Consumer::join(&node, topic_id).await;
    assert_eq!(consumer.fetch(&[]).await.1, [(0, 0, 1), (2, 2, 1)]);
    node.stop().await;
}
