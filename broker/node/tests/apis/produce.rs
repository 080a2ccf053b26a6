//! Topic configs that decide which batches are accepted.

use std::sync::Arc;

use bytes::Bytes;
use strandline_protocol::codec::Records;
use strandline_protocol::compression::Codec;
use strandline_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use strandline_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use strandline_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_protocol::messages::produce_response::PartitionProduceResponse;
use strandline_protocol::messages::{CreateTopicsRequest, FetchRequest, ProduceRequest};
use strandline_protocol::record_batch::RecordBatchBuilder;
use strandline_protocol::{ErrorCode, Uuid};
use strandline_security::AllowAll;

use crate::fixture::{Node, one_record};

async fn topic(node: &Node, name: &str, config: (&str, &str)) -> Uuid {
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: 1,
        replication_factor: 1,
        configs: vec![CreatableTopicConfig { name: config.0.into(), value: Some(config.1.into()) }],
        ..Default::default()
    };
    let request =
        CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
    let created = node.ask(7, &request).await.topics.remove(0);
    assert_eq!(created.error_code, 0, "{created:?}");
    created.topic_id
}

pub(super) async fn produce(
    node: &Node,
    id: Uuid,
    acks: i16,
    batch: Bytes,
) -> PartitionProduceResponse {
    let data = PartitionProduceData { index: 0, records: Some(Records::from(batch)) };
    let request = ProduceRequest {
        acks,
        timeout_ms: 30_000,
        topic_data: vec![TopicProduceData {
            topic_id: id,
            partition_data: vec![data],
            ..Default::default()
        }],
        ..Default::default()
    };
    let mut answer = node.ask(13, &request).await;
    answer.responses[0].partition_responses.remove(0)
}

/// High watermark and records of partition 0 from `offset` on.
async fn fetch(node: &Node, topic_id: Uuid, fetch_offset: i64) -> (i64, Bytes) {
    let partition = FetchPartition {
        fetch_offset,
        partition_max_bytes: 1 << 20,
        current_leader_epoch: -1,
        last_fetched_epoch: -1,
        log_start_offset: -1,
        ..Default::default()
    };
    let request = FetchRequest {
        max_wait_ms: 10_000,
        min_bytes: 1,
        max_bytes: 50 << 20,
        topics: vec![FetchTopic { topic_id, partitions: vec![partition], ..Default::default() }],
        ..Default::default()
    };
    let mut answer = node.ask(13, &request).await;
    let data = answer.responses[0].partitions.remove(0);
    assert_eq!(data.error_code, 0, "{data:?}");
    (data.high_watermark, data.records.unwrap().to_bytes())
}

/// The number of replicas caps the minimum, as in Kafka.
#[tokio::test(flavor = "multi_thread")]
async fn min_insync_replicas_above_the_replicas_is_capped() {
    let node = Node::start(Arc::new(AllowAll), &[]).await;
    let id = topic(&node, "t", ("min.insync.replicas", "2")).await;
    for (acks, offset) in [(-1, 0), (1, 1)] {
        let answer = produce(&node, id, acks, one_record()).await;
        assert_eq!((answer.error_code, answer.base_offset), (0, offset));
        let (high_watermark, records) = fetch(&node, id, offset).await;
        assert_eq!((high_watermark, records.is_empty()), (offset + 1, false));
    }
    node.stop().await;
}

fn large_batch(bytes: usize) -> Bytes {
    let mut batch = RecordBatchBuilder::new(Codec::None);
    let value = (0..251).collect::<Vec<u8>>().repeat(bytes.div_ceil(251));
    batch.append(1, Some(b"k"), Some(&value), &[]).unwrap();
    batch.build().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn batches_as_large_as_a_topic_allows_are_stored_and_served() {
    let settings = ["journal.file.size=16MiB", "memory=1GiB", "socket.request.max.bytes=140000000"];
    let node = Node::start(Arc::new(AllowAll), &settings).await;
    let id = topic(&node, "t", ("max.message.bytes", "2000000000")).await;
    let sent = large_batch(36_000_000);
    for offset in 0..2 {
        let answer = produce(&node, id, -1, sent.clone()).await;
        assert_eq!((answer.error_code, answer.base_offset), (0, offset));
    }
    let refused = produce(&node, id, -1, large_batch(128 << 20)).await;
    assert_eq!(refused.error_code, ErrorCode::MessageTooLarge.code());
    assert!(refused.error_message.unwrap().contains("128 MiB"));
    let node = node.start_again().await;
    for offset in 0..2 {
        let (_, records) = fetch(&node, id, offset).await;
        // The broker sets offset and leader epoch.
        assert_eq!(records.len(), sent.len());
        assert!(records[16..] == sent[16..], "offset {offset}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_invalid_record_is_named() {
    let node = Node::start(Arc::new(AllowAll), &[]).await;
    let id = topic(&node, "t", ("cleanup.policy", "compact")).await;
    let mut batch = RecordBatchBuilder::new(Codec::None);
    for i in 0..100 {
        let key: Option<&[u8]> = if i % 4 == 0 { Some(b"k") } else { None };
        batch.append(1, key, Some(b"v"), &[]).unwrap();
    }
    let refused = produce(&node, id, -1, batch.build().unwrap()).await;
    assert_eq!(refused.error_code, ErrorCode::InvalidRecord.code());
    let named = refused.record_errors.iter().map(|e| e.batch_index);
    assert!(named.eq((0..100).filter(|i| i % 4 != 0)));
    node.stop().await;
}
