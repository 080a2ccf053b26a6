//! The offsets of epochs and timestamps.

use std::sync::Arc;
use std::time::Duration;

use strandline_protocol::TopicPartition;
use strandline_protocol::messages::ListOffsetsRequest;
use strandline_protocol::messages::OffsetForLeaderEpochRequest;
use strandline_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use strandline_protocol::messages::offset_for_leader_epoch_request::OffsetForLeaderPartition;
use strandline_protocol::messages::offset_for_leader_epoch_request::OffsetForLeaderTopic;
use strandline_security::AllowAll;

use crate::fixture::Node;

/// The epoch in the response for a client at the end of the log.
async fn latest(node: &Node) -> i32 {
    let partitions = vec![ListOffsetsPartition { timestamp: -1, ..Default::default() }];
    let topics = vec![ListOffsetsTopic { name: "t".into(), partitions }];
    let request = ListOffsetsRequest { topics, ..Default::default() };
    let mut answer = node.ask(4, &request).await;
    answer.topics.remove(0).partitions.remove(0).leader_epoch
}

async fn end_of(node: &Node, leader_epoch: i32) -> (i32, i64) {
    let partitions = vec![OffsetForLeaderPartition {
        leader_epoch,
        current_leader_epoch: -1,
        ..Default::default()
    }];
    let topics = vec![OffsetForLeaderTopic { topic: "t".into(), partitions }];
    let request = OffsetForLeaderEpochRequest { replica_id: -1, topics };
    let mut answer = node.ask(4, &request).await;
    let answer = answer.topics.remove(0).partitions.remove(0);
    assert_eq!(answer.error_code, 0);
    (answer.leader_epoch, answer.end_offset)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_epoch_without_records_ends_at_the_end_of_the_log() {
    let mut node = Node::start(Arc::new(AllowAll), &[]).await;
    let topic_id = node.create_topic("t", 1).await;
    let mut epochs = vec![latest(&node).await];
    assert_eq!(end_of(&node, epochs[0]).await, (epochs[0], 0));
    assert_eq!(node.produce_one(topic_id, -1, 30_000).await, 0);
    for _ in 0..2 {
        node = node.start_again().await;
        epochs.push(latest(&node).await);
        for epoch in &epochs {
            // A client with this epoch and end offset must not conclude that the log was truncated.
            assert_eq!(end_of(&node, *epoch).await, (*epoch, 1), "{epochs:?}");
        }
    }
    assert_eq!(end_of(&node, epochs[2] + 1).await, (-1, -1));
    assert_eq!(node.produce_one(topic_id, -1, 30_000).await, 0);
    assert_eq!(end_of(&node, epochs[2]).await, (epochs[2], 2));
    for epoch in &epochs[..2] {
        assert_eq!(end_of(&node, *epoch).await, (epochs[0], 1));
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_largest_timestamp_is_found_where_everything_is_in_the_store() {
    let settings = [
        "tier.url=memory",
        "tier.default.enable=true",
        "log.retention.check.interval.ms=100",
        "log.roll.ms=1",
        "log.local.retention.ms=1",
        "log.message.timestamp.type=LogAppendTime",
    ];
    let node = Node::start(Arc::new(AllowAll), &settings).await;
    let topic_id = node.create_topic("t", 1).await;
    for _ in 0..3 {
        assert_eq!(node.produce_one(topic_id, -1, 30_000).await, 0);
    }
    let tp = TopicPartition { topic_id, partition: 0 };
    let log = node.broker().journal.log(&tp).unwrap();
    let uploaded = async {
        while log.local_log_start_offset() < 3 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let timeout = Duration::from_secs(60);
    tokio::time::timeout(timeout, uploaded).await.unwrap();
    let ask = async |timestamp| {
        let partition =
            ListOffsetsPartition { timestamp, current_leader_epoch: -1, ..Default::default() };
        let request = ListOffsetsRequest {
            replica_id: -1,
            topics: vec![ListOffsetsTopic { name: "t".into(), partitions: vec![partition] }],
            timeout_ms: 30_000,
            ..Default::default()
        };
        node.ask(10, &request).await.topics[0].partitions[0].clone()
    };
    let largest = ask(-3).await;
    assert_eq!((largest.error_code, ask(largest.timestamp).await), (0, largest.clone()));
    assert!((0..3).contains(&largest.offset) && largest.timestamp > 0);
    assert_eq!(ask(largest.timestamp + 1).await.offset, -1);
    node.stop().await;
}
