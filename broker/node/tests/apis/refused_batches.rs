//! A batch does not overtake an earlier one of its producer that was refused.

use std::sync::Arc;
use std::time::Duration;

use strandline_client::Connection;
use strandline_metadata::records::DeleteTopic;
use strandline_protocol::codec::Records;
use strandline_protocol::compression::Codec;
use strandline_protocol::messages::ProduceRequest;
use strandline_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_protocol::record_batch::RecordBatchBuilder;
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_security::AllowAll;

use crate::fixture::Node;

fn request(partitions: std::ops::Range<i32>, sequence: i32) -> ProduceRequest {
    let mut batch = RecordBatchBuilder::new(Codec::None).producer(7, 0, sequence);
    batch.append(1, None, Some(b"v"), &[]).unwrap();
    let records = Some(Records::from(batch.build().unwrap()));
    let partition_data =
        partitions.map(|index| PartitionProduceData { index, records: records.clone() }).collect();
    let topic_data =
        vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
    ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data, ..Default::default() }
}

async fn send(node: &Node, sequence: i32) -> Result<i64, ErrorCode> {
    let answer = node.ask(9, &request(0..1, sequence)).await;
    let answer = &answer.responses[0].partition_responses[0];
    ErrorCode::from_code(answer.error_code).into_result().map(|()| answer.base_offset)
}

#[tokio::test(flavor = "multi_thread")]
async fn batches_wait_for_one_that_came_before_the_topic() {
    let node = Node::start(Arc::new(AllowAll), &[]).await;
    // The second time, the producer continues in a recreated topic.
    for first in [0, 5] {
        assert_eq!(send(&node, first).await, Err(ErrorCode::UnknownTopicOrPartition));
        let topic_id = node.create_topic("t", 1).await;
        for sequence in first + 1..first + 5 {
            assert_eq!(send(&node, sequence).await, Err(ErrorCode::UnknownTopicOrPartition));
        }
        for (sequence, offset) in (first..).zip(0..5) {
            assert_eq!(send(&node, sequence).await, Ok(offset));
        }
        node.broker()
            .metadata
            .propose(DeleteTopic { topic_id, ..Default::default() })
            .await
            .unwrap();
    }
    node.create_topic("t", 1).await;
    assert_eq!(send(&node, 10).await, Ok(0), "nothing was refused");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_and_known_producers_get_the_error_of_the_refused_batch() {
    let node = Node::start(Arc::new(AllowAll), &[]).await;
    let topic_id = node.create_topic("t", 1).await;
    let partition =
        node.broker().partitions.get(&TopicPartition { topic_id, partition: 0 }).unwrap();
    for first in [0, 2] {
        partition.set_stored_ahead(100);
        assert_eq!(send(&node, first).await, Err(ErrorCode::KafkaStorageError));
        partition.set_stored_ahead(0);
        assert_eq!(send(&node, first + 1).await, Err(ErrorCode::KafkaStorageError));
        for sequence in [first, first + 1] {
            assert_eq!(send(&node, sequence).await, Ok(sequence.into()));
        }
    }
    assert_eq!(send(&node, 5).await, Err(ErrorCode::OutOfOrderSequenceNumber));
    drop(partition);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connection_is_closed_if_its_refusal_was_forgotten() {
    let node = Node::start(Arc::new(AllowAll), &[]).await;
    let connect =
        async || Connection::open(&node.bootstrap(), "test", Duration::from_secs(60)).await;
    let connection = connect().await.unwrap();
    connection.request_at(&request(0..1, 0), 9).await.unwrap();
    for first in (1..70_000).step_by(1_000) {
        node.ask(9, &request(first..first + 1_000, 0)).await;
    }
    node.create_topic("t", 1).await;
    connection.request_at(&request(0..1, 1), 9).await.unwrap_err();
    let answer = connect().await.unwrap().request_at(&request(0..1, 0), 9).await.unwrap();
    assert_eq!(answer.responses[0].partition_responses[0].base_offset, 0);
    node.stop().await;
}
