//! A broker that starts without the settings of its tier neither denies nor deletes the history there.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use strandline_log::PartitionLog;
use strandline_protocol::compression::Codec;
use strandline_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use strandline_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use strandline_protocol::messages::{FetchRequest, ListOffsetsRequest};
use strandline_protocol::record_batch::RecordBatchBuilder;
use strandline_protocol::{ErrorCode, TopicPartition, Uuid};
use strandline_security::AllowAll;

use crate::admin::{alter, create, topic};
use crate::fixture::Node;
use crate::produce::produce;

const TIERED: &str = "remote.storage.enable";
const OFTEN: &str = "log.retention.check.interval.ms=20";

/// ListOffsets: the record with the largest timestamp.
const MAX_TIMESTAMP: i64 = -3;

fn log(node: &Node, topic_id: Uuid) -> Arc<PartitionLog> {
    node.broker().journal.log(&TopicPartition { topic_id, partition: 0 }).unwrap()
}

async fn until(is_done: impl Fn() -> bool) {
    let waiting = async {
        while !is_done() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(120), waiting).await.unwrap();
}

/// Creates the topic `t` with one recent record, which is only in the store.
async fn offloaded_topic(node: &Node, configs: &[(&str, &str)]) -> Uuid {
    let configs = [configs, &[("local.retention.ms", "1"), ("tier.seal.max.age", "1000")]].concat();
    let id = node.ask(7, &create(vec![topic("t", 1, &configs)])).await.topics[0].topic_id;
    let mut batch = RecordBatchBuilder::new(Codec::None);
    let now_ms = UNIX_EPOCH.elapsed().unwrap().as_millis().try_into().unwrap();
    batch.append(now_ms, None, Some(b"v"), &[]).unwrap();
    assert_eq!(produce(node, id, -1, batch.build().unwrap()).await.error_code, 0);
    until(|| log(node, id).local_log_start_offset() == 1).await;
    id
}

/// Adds an expired record, and waits until retention has made a whole pass.
async fn apply_retention(node: &Node, id: Uuid) {
    assert_eq!(node.produce_one(id, -1, 30_000).await, 0);
    let witness = node.create_topic("witness", 1).await;
    for end in 1..=3 {
        assert_eq!(node.produce_one(witness, -1, 30_000).await, 0);
        until(|| log(node, witness).log_start_offset() == end).await;
    }
}

async fn fetch(node: &Node, topic_id: Uuid, fetch_offset: i64) -> ErrorCode {
    let partitions =
        vec![FetchPartition { fetch_offset, partition_max_bytes: 1 << 20, ..Default::default() }];
    let topics = vec![FetchTopic { topic_id, partitions, ..Default::default() }];
    let answer = node.ask(13, &FetchRequest { topics, ..Default::default() }).await;
    ErrorCode::from_code(answer.responses[0].partitions[0].error_code)
}

async fn search(node: &Node, timestamp: i64) -> Result<i64, ErrorCode> {
    let partitions = vec![ListOffsetsPartition { timestamp, ..Default::default() }];
    let topics = vec![ListOffsetsTopic { name: "t".into(), partitions }];
    let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
    let found = node.ask(9, &request).await.topics.remove(0).partitions.remove(0);
    ErrorCode::from_code(found.error_code).into_result().map(|()| found.offset)
}

async fn set(node: &Node, configs: &[(&str, &str)]) -> ErrorCode {
    let configs: Vec<_> = configs.iter().map(|(name, value)| (*name, 0, Some(*value))).collect();
    let answer = node.ask(1, &alter(&[(2, "t", &configs)], false)).await;
    ErrorCode::from_code(answer.responses[0].error_code)
}

#[tokio::test(flavor = "multi_thread")]
async fn history_outlasts_a_start_without_the_store() {
    // Tiered by its own config, and by the broker's default.
    for configs in [&[(TIERED, "true")][..], &[]] {
        let store = tempfile::tempdir().unwrap();
        let url = format!("tier.url={}", store.path().display());
        let node = Node::start(Arc::new(AllowAll), &[&url, OFTEN]).await;
        let id = offloaded_topic(&node, configs).await;
        let node = node.start_again_with(&[OFTEN]).await;
        apply_retention(&node, id).await;
        assert_eq!(fetch(&node, id, 0).await, ErrorCode::KafkaStorageError);
        assert_eq!(fetch(&node, id, 1).await, ErrorCode::None);
        for timestamp in [0, MAX_TIMESTAMP] {
            assert_eq!(search(&node, timestamp).await, Err(ErrorCode::KafkaStorageError));
        }
        assert_eq!(set(&node, &[("max.message.bytes", "5000")]).await, ErrorCode::None);
        if !configs.is_empty() {
            assert_eq!(set(&node, &[(TIERED, "false")]).await, ErrorCode::InvalidConfig);
        }
        let node = node.start_again_with(&[&url]).await;
        assert_eq!(search(&node, 0).await, Ok(0));
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn retention_counts_the_store_after_the_default_is_lost() {
    let store = tempfile::tempdir().unwrap();
    let url = format!("tier.url={}", store.path().display());
    let node = Node::start(Arc::new(AllowAll), &[&url, OFTEN]).await;
    let id = offloaded_topic(&node, &[]).await;
    let node = node.start_again_with(&[&url, OFTEN, "tier.default.enable=false"]).await;
    apply_retention(&node, id).await;
    assert_eq!(search(&node, 0).await, Ok(0));
    assert_eq!(set(&node, &[("retention.ms", "1")]).await, ErrorCode::None);
    until(|| log(&node, id).log_start_offset() == 2).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_that_has_left_the_tier_needs_no_store() {
    let node = Node::start(Arc::new(AllowAll), &["tier.url=memory", OFTEN]).await;
    let id = offloaded_topic(&node, &[(TIERED, "true")]).await;
    let off = [(TIERED, "false"), ("remote.log.delete.on.disable", "true")];
    assert_eq!(set(&node, &off).await, ErrorCode::None);
    until(|| log(&node, id).log_start_offset() == 1).await;
    let node = node.start_again_with(&[OFTEN]).await;
    assert_eq!(fetch(&node, id, 0).await, ErrorCode::OffsetOutOfRange);
    apply_retention(&node, id).await;
    assert_eq!(log(&node, id).log_start_offset(), 2);
    node.ask(7, &create(vec![topic("later", 1, &[])])).await;
    assert_eq!(stored_tiering(&node, "later"), None);
    node.stop().await;
}

fn stored_tiering(node: &Node, name: &str) -> Option<String> {
    let topology = node.broker().metadata.topology();
    topology.topic_by_name("", name).unwrap().configs.get(TIERED).cloned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_topic_can_be_tiered_while_the_cluster_uses_a_store() {
    let node = Node::start(Arc::new(AllowAll), &["tier.url=memory", OFTEN]).await;
    offloaded_topic(&node, &[(TIERED, "true")]).await;
    let node = node.start_again_with(&[OFTEN]).await;
    for (name, expected) in [("on", "true"), ("off", "false")] {
        let configs = &[(TIERED, expected)];
        let created = node.ask(7, &create(vec![topic(name, 1, configs)])).await;
        assert_eq!(created.topics[0].error_code, 0, "{name}");
        assert_eq!(stored_tiering(&node, name).as_deref(), Some(expected), "{name}");
    }
    node.stop().await;
}
