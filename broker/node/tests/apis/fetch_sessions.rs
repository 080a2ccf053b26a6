//! An incremental fetch checks only the partitions that have changed, and misses no change.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use strandline_protocol::TopicPartition;
use strandline_protocol::codec::Records;
use strandline_protocol::messages::create_topics_request::CreatableTopic;
use strandline_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use strandline_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use strandline_protocol::messages::fetch_response::PartitionData;
use strandline_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_protocol::messages::{
    CreateTopicsRequest, DeleteRecordsRequest, DeleteTopicsRequest, FetchRequest, ProduceRequest,
};
use strandline_protocol::record_batch::batch_headers;
use strandline_replica::FetchWatcher;
use strandline_security::AllowAll;

use crate::fixture::{Node, one_record};

const PARTITIONS: i32 = 200;

/// A consumer of all partitions of the topic `t`.
struct Consumer<'a> {
    node: &'a Node,
    session: (i32, i32),
    /// The positions that the broker does not know yet.
    moved: Vec<(i32, i64)>,
    records: usize,
}

impl<'a> Consumer<'a> {
    async fn start(node: &'a Node) -> Self {
        let topic = CreatableTopic {
            name: "t".into(),
            num_partitions: PARTITIONS,
            replication_factor: 1,
            ..Default::default()
        };
        let request =
            CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, ..Default::default() };
        assert_eq!(node.ask(7, &request).await.topics[0].error_code, 0);
        let moved = (0..PARTITIONS).map(|partition| (partition, 0)).collect();
        let mut this = Self { node, session: (0, 0), moved, records: 0 };
        assert_eq!(this.fetch(0, 1 << 20).await.len(), PARTITIONS as usize);
        assert_eq!(this.fetch(0, 1 << 20).await, []);
        this
    }

    async fn fetch(&mut self, max_wait_ms: i32, max_bytes: i32) -> Vec<PartitionData> {
        let partitions = self.moved.drain(..).map(|(partition, fetch_offset)| FetchPartition {
            partition,
            fetch_offset,
            partition_max_bytes: 1 << 20,
            ..Default::default()
        });
        let topic = FetchTopic {
            topic: "t".into(),
            partitions: partitions.collect(),
            ..Default::default()
        };
        let request = FetchRequest {
            max_wait_ms,
            min_bytes: 1,
            max_bytes,
            session_id: self.session.0,
            session_epoch: self.session.1,
            topics: vec![topic],
            ..Default::default()
        };
        // Not over the connection, on which it would hold up the producer.
        let response = self.node.ask_as("consumer", 12, &request).await.0;
        assert!(response.error_code == 0 && response.session_id != 0, "{response:?}");
        self.session = (response.session_id, self.session.1 + 1);
        let all: Vec<_> = response.responses.into_iter().flat_map(|it| it.partitions).collect();
        for data in &all {
            let records = data.records.as_ref().map(Records::to_bytes).unwrap_or_default();
            self.records += batch_headers(&records).count();
            let end = batch_headers(&records).last().map(|(_, header)| header.end_offset());
            self.moved.extend(end.map(|end| (data.partition_index, end)));
        }
        all
    }
}

async fn produce(node: &Node, index: i32) {
    let data = PartitionProduceData { index, records: Some(Records::from(one_record())) };
    let topic =
        TopicProduceData { name: "t".into(), partition_data: vec![data], ..Default::default() };
    let request = ProduceRequest {
        acks: -1,
        timeout_ms: 30_000,
        topic_data: vec![topic],
        ..Default::default()
    };
    assert_eq!(node.ask(9, &request).await.responses[0].partition_responses[0].error_code, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fetch_checks_only_the_partitions_that_have_changed() {
    let node = Node::start(Arc::new(AllowAll), &[]).await;
    let mut consumer = Consumer::start(&node).await;
    let checked = || node.broker().metrics.fetch_partitions.get();
    let mut counts = Vec::new();
    for partition in 0..51 {
        let before = checked();
        let (found, ()) = tokio::join!(consumer.fetch(60_000, 1 << 20), produce(&node, partition));
        assert_eq!(found.iter().map(|it| it.partition_index).collect::<Vec<_>>(), [partition]);
        counts.push(checked() - before);
    }
    // The median, because every few seconds one fetch checks all of them.
    counts.sort_unstable();
    assert!(counts[25] <= 3, "{counts:?}");
}

/// Holds up the journal's thread while it wakes fetches.
#[derive(Debug, Default)]
struct SlowWatcher(Mutex<()>);

impl FetchWatcher for SlowWatcher {
    fn wake(&self) {
        drop(self.0.try_lock_for(Duration::from_secs(10)));
    }
}

#[tokio::test(flavor = "multi_thread")]
#[expect(clippy::await_holding_lock, reason = "only the journal's thread waits for it")]
async fn an_acknowledged_record_is_found_before_the_session_is_woken() {
    let node = Node::start(Arc::new(AllowAll), &[]).await;
    let mut consumer = Consumer::start(&node).await;
    let topic_id = node.broker().metadata.topology().topic_by_name("", "t").unwrap().id;
    let partition =
        node.broker().handlers.leading(&TopicPartition { topic_id, partition: 7 }).unwrap();
    let slow = Arc::new(SlowWatcher::default());
    partition.wake_on_change(&slow);
    // The session watches again when the client names the partition, and is then woken second.
    consumer.moved.push((7, 0));
    assert_eq!(consumer.fetch(0, 1 << 20).await, []);

    let _held = slow.0.lock();
    produce(&node, 7).await;
    assert_eq!(consumer.fetch(0, 1 << 20).await.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn records_that_a_response_has_no_room_for_follow_in_the_next_ones() {
    const RECORDS: usize = 300;
    let node = Node::start(Arc::new(AllowAll), &[]).await;
    let mut consumer = Consumer::start(&node).await;
    let mut random = SmallRng::seed_from_u64(1);
    for _ in 0..RECORDS / 10 {
        for _ in 0..10 {
            produce(&node, random.random_range(0..30)).await;
        }
        consumer.fetch(0, 200).await;
    }
    while consumer.records < RECORDS {
        let before = consumer.records;
        consumer.fetch(0, 200).await;
        assert!(consumer.records > before, "{before} of {RECORDS} records have arrived");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_consumer_at_the_end_learns_of_deleted_records_and_topics() {
    let node = Node::start(Arc::new(AllowAll), &[]).await;
    let mut consumer = Consumer::start(&node).await;
    produce(&node, 7).await;
    assert_eq!(consumer.fetch(0, 1 << 20).await.len(), 1);
    assert_eq!(consumer.fetch(0, 1 << 20).await, []);

    let partitions =
        vec![DeleteRecordsPartition { partition_index: 7, offset: 1, ..Default::default() }];
    let topics = vec![DeleteRecordsTopic { name: "t".into(), partitions }];
    node.ask(2, &DeleteRecordsRequest { topics, timeout_ms: 30_000 }).await;
    let found = consumer.fetch(0, 1 << 20).await;
    assert_eq!(found.iter().map(|it| it.log_start_offset).collect::<Vec<_>>(), [1]);

    let topic_names = vec!["t".into()];
    node.ask(5, &DeleteTopicsRequest { topic_names, timeout_ms: 30_000, ..Default::default() })
        .await;
    let found = consumer.fetch(0, 1 << 20).await;
    assert_eq!(found.iter().filter(|it| it.error_code != 0).count(), PARTITIONS as usize);
}
