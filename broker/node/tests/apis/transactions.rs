//! Transactions over the wire, in both protocols: what consumers see before and after the end, late batches, replaced
//! producers, offsets.

use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures::FutureExt as _;
use strandline_metadata::records::{ConfigChange, SetConfigs};
use strandline_metadata::resource_type;
use strandline_protocol::codec::Records;
use strandline_protocol::compression::Codec;
use strandline_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use strandline_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use strandline_protocol::messages::fetch_response::PartitionData;
use strandline_protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use strandline_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use strandline_protocol::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic,
};
use strandline_protocol::messages::*;
use strandline_protocol::record_batch::RecordBatchBuilder;
use strandline_protocol::{ErrorCode, TopicPartition, Uuid};
use strandline_security::AllowAll;

use crate::fixture::Node;

const ID: &str = "transactional";
const TOPIC: &str = "t";
const GROUP: &str = "g";

/// Versions of the old protocol, and of KIP-890.
const OLD: Versions = Versions { produce: 11, end: 4, offsets: 4 };
pub(super) const NEW: Versions = Versions { produce: 13, end: 5, offsets: 5 };

#[derive(Clone, Copy)]
pub(super) struct Versions {
    produce: i16,
    end: i16,
    offsets: i16,
}

/// A producer with a transactional id.
pub(super) struct Producer<'a> {
    node: &'a Node,
    topic_id: Uuid,
    versions: Versions,
    identity: (i64, i16),
    sequence: i32,
}

impl<'a> Producer<'a> {
    pub(super) async fn start(node: &'a Node, topic_id: Uuid, versions: Versions) -> Self {
        let request = InitProducerIdRequest {
            transactional_id: Some(ID.into()),
            transaction_timeout_ms: 60_000,
            ..Default::default()
        };
        let started = node.ask(5, &request).await;
        assert_eq!(started.error_code, 0, "{started:?}");
        let identity = (started.producer_id, started.producer_epoch);
        Self { node, topic_id, versions, identity, sequence: 0 }
    }

    async fn add_partition(&self) -> ErrorCode {
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: ID.into(),
            v3_and_below_producer_id: self.identity.0,
            v3_and_below_producer_epoch: self.identity.1,
            v3_and_below_topics: vec![AddPartitionsToTxnTopic {
                name: TOPIC.into(),
                partitions: vec![0],
            }],
            ..Default::default()
        };
        let added = self.node.ask(3, &request).await;
        let topic = &added.results_by_topic_v3_and_below[0];
        ErrorCode::from_code(topic.results_by_partition[0].partition_error_code)
    }

    /// Writes one record, at its place in the sequence.
    pub(super) async fn write(&mut self) -> ErrorCode {
        let (id, epoch) = self.identity;
        let mut batch =
            RecordBatchBuilder::new(Codec::None).producer(id, epoch, self.sequence).transactional();
        batch.append(1, Some(b"k"), Some(b"v"), &[]).unwrap();
        let records = Some(Records::from(batch.build().unwrap()));
        let request = ProduceRequest {
            transactional_id: Some(ID.into()),
            acks: -1,
            timeout_ms: 30_000,
            topic_data: vec![TopicProduceData {
                name: if self.versions.produce < 13 { TOPIC.into() } else { "".into() },
                topic_id: if self.versions.produce < 13 { Uuid::ZERO } else { self.topic_id },
                partition_data: vec![PartitionProduceData { index: 0, records }],
            }],
        };
        let answer = self.node.ask(self.versions.produce, &request).await;
        let error = ErrorCode::from_code(answer.responses[0].partition_responses[0].error_code);
        self.sequence += i32::from(error.is_none());
        error
    }

    pub(super) async fn end(&mut self, committed: bool) -> ErrorCode {
        let (producer_id, producer_epoch) = self.identity;
        let transactional_id = ID.into();
        let request = EndTxnRequest { transactional_id, producer_id, producer_epoch, committed };
        let ended = self.node.ask(self.versions.end, &request).await;
        if ended.error_code == 0 && self.versions.end >= 5 {
            self.identity = (ended.producer_id, ended.producer_epoch);
            self.sequence = 0;
        }
        ErrorCode::from_code(ended.error_code)
    }

    async fn commit_offset(&self, offset: i64) -> ErrorCode {
        if self.versions.end < 5 {
            let request = AddOffsetsToTxnRequest {
                transactional_id: ID.into(),
                producer_id: self.identity.0,
                producer_epoch: self.identity.1,
                group_id: GROUP.into(),
            };
            let added = self.node.ask(3, &request).await;
            assert_eq!(added.error_code, 0);
        }
        let partitions = vec![TxnOffsetCommitRequestPartition {
            committed_offset: offset,
            ..Default::default()
        }];
        let request = TxnOffsetCommitRequest {
            transactional_id: ID.into(),
            group_id: GROUP.into(),
            producer_id: self.identity.0,
            producer_epoch: self.identity.1,
            topics: vec![TxnOffsetCommitRequestTopic {
                name: TOPIC.into(),
                partitions,
                ..Default::default()
            }],
            ..Default::default()
        };
        let committed = self.node.ask(self.versions.offsets, &request).await;
        ErrorCode::from_code(committed.topics[0].partitions[0].error_code)
    }
}

/// What a consumer with `read_committed` gets.
async fn fetch(node: &Node, topic_id: Uuid, fetch_offset: i64) -> PartitionData {
    let partition = FetchPartition {
        fetch_offset,
        partition_max_bytes: 1 << 20,
        current_leader_epoch: -1,
        last_fetched_epoch: -1,
        log_start_offset: -1,
        ..Default::default()
    };
    let request = FetchRequest {
        max_bytes: 1 << 20,
        isolation_level: 1,
        session_epoch: -1,
        topics: vec![FetchTopic { topic_id, partitions: vec![partition], ..Default::default() }],
        ..Default::default()
    };
    node.ask(16, &request).await.responses[0].partitions.remove(0)
}

/// The last stable offset when all markers are written.
async fn settled(node: &Node, topic_id: Uuid, wanted: i64) -> PartitionData {
    loop {
        let data = fetch(node, topic_id, 0).await;
        assert_eq!(data.error_code, 0);
        if data.last_stable_offset >= wanted {
            assert_eq!(data.last_stable_offset, wanted);
            return data;
        }
        tokio::task::yield_now().await;
    }
}

async fn committed_offset(node: &Node) -> (i64, ErrorCode) {
    let topics = vec![OffsetFetchRequestTopics {
        name: TOPIC.into(),
        partition_indexes: vec![0],
        ..Default::default()
    }];
    let group = OffsetFetchRequestGroup {
        group_id: GROUP.into(),
        topics: Some(topics),
        member_epoch: -1,
        ..Default::default()
    };
    let request =
        OffsetFetchRequest { groups: vec![group], require_stable: true, ..Default::default() };
    let answer = node.ask(9, &request).await;
    let partition = &answer.groups[0].topics[0].partitions[0];
    (partition.committed_offset, ErrorCode::from_code(partition.error_code))
}

#[tokio::test(flavor = "multi_thread")]
async fn records_and_offsets_count_when_their_transaction_is_committed() {
    for versions in [OLD, NEW] {
        let node = Node::start(Arc::new(AllowAll), &[]).await;
        let topic_id = node.create_topic(TOPIC, 1).await;
        let mut producer = Producer::start(&node, topic_id, versions).await;
        let mut end = 0;
        let mut aborted = Vec::new();
        for committed in [false, true, false, false, true] {
            let before = committed_offset(&node).await;
            if versions.end < 5 {
                assert_eq!(producer.add_partition().await, ErrorCode::None);
            }
            for _ in 0..2 {
                assert_eq!(producer.write().await, ErrorCode::None);
            }
            assert_eq!(producer.commit_offset(end).await, ErrorCode::None);
            assert_eq!(committed_offset(&node).await, (-1, ErrorCode::UnstableOffsetCommit));
            assert_eq!(fetch(&node, topic_id, 0).await.last_stable_offset, end);
            if !committed {
                aborted.push((producer.identity.0, end));
            }
            assert_eq!(producer.end(committed).await, ErrorCode::None);
            let after = if committed { (end, ErrorCode::None) } else { before };
            assert_eq!(committed_offset(&node).await, after);
            end += 3;
            let data = settled(&node, topic_id, end).await;
            let listed = data.aborted_transactions.unwrap();
            let listed: Vec<_> = listed.iter().map(|a| (a.producer_id, a.first_offset)).collect();
            assert_eq!(listed, aborted);
        }
        // From the middle on: only what is there.
        let data = fetch(&node, topic_id, 9).await;
        assert_eq!(data.aborted_transactions.unwrap().len(), 1);
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_late_joins_a_transaction() {
    let node = Node::start(Arc::new(AllowAll), &[]).await;
    let topic_id = node.create_topic(TOPIC, 1).await;
    let mut old = Producer::start(&node, topic_id, OLD).await;
    assert_eq!(old.write().await, ErrorCode::TransactionAbortable, "not added");
    assert_eq!(old.add_partition().await, ErrorCode::None);
    assert_eq!(old.write().await, ErrorCode::None);
    // A new producer aborts the transaction of the former one.
    let mut new = Producer::start(&node, topic_id, NEW).await;
    assert_eq!(new.identity, (old.identity.0, old.identity.1 + 2));
    settled(&node, topic_id, 2).await;
    assert_eq!(old.write().await, ErrorCode::InvalidProducerEpoch);
    assert_eq!(old.add_partition().await, ErrorCode::ProducerFenced);
    assert_eq!(old.end(true).await, ErrorCode::ProducerFenced);
    assert_eq!(new.end(true).await, ErrorCode::InvalidTxnState, "there is none");
    assert_eq!(new.write().await, ErrorCode::None);
    let before = new.identity;
    assert_eq!(new.end(true).await, ErrorCode::None);
    let after = std::mem::replace(&mut new.identity, before);
    assert_eq!(new.end(true).await, ErrorCode::None, "the response was lost");
    assert_eq!(new.identity, after);
    new.identity = before;
    assert_eq!(new.write().await, ErrorCode::InvalidProducerEpoch);
    node.stop().await;
}

/// Aborts the transaction of a producer in its partition alone, as `kafka-transactions.sh abort` does.
async fn abort_by_hand(node: &Node, (producer_id, producer_epoch): (i64, i16)) {
    let topic = WritableTxnMarkerTopic { name: TOPIC.into(), partition_indexes: vec![0] };
    let marker = WritableTxnMarker {
        producer_id,
        producer_epoch,
        transaction_result: false,
        topics: vec![topic],
        ..Default::default()
    };
    let request = WriteTxnMarkersRequest { markers: vec![marker] };
    let written = node.ask(1, &request).await;
    assert_eq!(written.markers[0].topics[0].partitions[0].error_code, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_producer_continues_after_an_operator_has_aborted_its_transaction() {
    for versions in [OLD, NEW] {
        let node = Node::start(Arc::new(AllowAll), &[]).await;
        let topic_id = node.create_topic(TOPIC, 1).await;
        let mut producer = Producer::start(&node, topic_id, versions).await;
        if versions.end < 5 {
            assert_eq!(producer.add_partition().await, ErrorCode::None);
        }
        assert_eq!(producer.write().await, ErrorCode::None);
        abort_by_hand(&node, producer.identity).await;
        assert_eq!(producer.write().await, ErrorCode::None);
        assert_eq!(producer.end(true).await, ErrorCode::None);
        let data = settled(&node, topic_id, 4).await;
        assert_eq!(data.aborted_transactions.unwrap().len(), 1);
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_producer_may_abort_before_its_last_transaction_has_its_markers() {
    let node = Node::start(Arc::new(AllowAll), &[]).await;
    let topic_id = node.create_topic(TOPIC, 1).await;
    let mut producer = Producer::start(&node, topic_id, NEW).await;
    for _ in 0..20 {
        assert_eq!(producer.write().await, ErrorCode::None);
        assert_eq!(producer.end(true).await, ErrorCode::None);
        assert_eq!(producer.end(false).await, ErrorCode::None);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_begins_with_its_first_batch() {
    let node = Node::start(Arc::new(AllowAll), &[]).await;
    let topic_id = node.create_topic(TOPIC, 1).await;
    let mut producer = Producer::start(&node, topic_id, NEW).await;
    producer.sequence = 1;
    assert_eq!(producer.write().await, ErrorCode::OutOfOrderSequenceNumber);
    producer.sequence = 0;
    assert_eq!(producer.write().await, ErrorCode::None);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_batch_of_a_transaction_overtakes_a_refused_one() {
    for versions in [OLD, NEW] {
        let node = Node::start(Arc::new(AllowAll), &[]).await;
        let topic_id = node.create_topic(TOPIC, 1).await;
        let partition = || node.broker().partitions.of_topic(&topic_id).remove(0);
        let mut producer = Producer::start(&node, topic_id, versions).await;
        assert_eq!(producer.add_partition().await, ErrorCode::None);
        partition().set_stored_ahead(100);
        assert_eq!(producer.write().await, ErrorCode::KafkaStorageError);
        partition().set_stored_ahead(0);
        producer.sequence = 1;
        assert_eq!(producer.write().await, ErrorCode::KafkaStorageError);
        producer.sequence = 0;
        assert_eq!([producer.write().await, producer.write().await], [ErrorCode::None; 2]);
        assert_eq!(producer.end(true).await, ErrorCode::None);
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_abandoned_transaction_is_aborted_after_its_timeout() {
    let interval = "transaction.abort.timed.out.transaction.cleanup.interval.ms=10";
    let node = Node::start(Arc::new(AllowAll), &[interval]).await;
    let topic_id = node.create_topic(TOPIC, 1).await;
    let request = InitProducerIdRequest {
        transactional_id: Some(ID.into()),
        transaction_timeout_ms: 50,
        ..Default::default()
    };
    let started = node.ask(5, &request).await;
    let identity = (started.producer_id, started.producer_epoch);
    let mut producer = Producer { node: &node, topic_id, versions: NEW, identity, sequence: 0 };
    assert_eq!(producer.write().await, ErrorCode::None);
    let data = settled(&node, topic_id, 2).await;
    assert_eq!(data.aborted_transactions.unwrap().len(), 1);
    assert_eq!(producer.end(true).await, ErrorCode::InvalidTxnState);
    // It may continue after it has aborted.
    assert_eq!(producer.end(false).await, ErrorCode::None);
    assert_eq!(producer.write().await, ErrorCode::None);
    node.stop().await;
}

/// Sets configs of the topic, and waits until its local log starts at `offset`.
async fn move_local_start(node: &Node, topic_id: Uuid, configs: &[(&str, &str)], offset: i64) {
    let change = |(name, value): &(&str, &str)| ConfigChange {
        name: (*name).into(),
        value: Some((*value).into()),
    };
    let command = SetConfigs {
        resource_type: resource_type::TOPIC,
        resource_name: TOPIC.into(),
        changes: configs.iter().map(change).collect(),
        ..Default::default()
    };
    node.broker().metadata.propose(command).await.unwrap();
    let partition =
        node.broker().partitions.get(&TopicPartition { topic_id, partition: 0 }).unwrap();
    let moved = async {
        while partition.log().local_log_start_offset() != offset {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), moved).await.expect("the local log moves");
}

/// A fetch is held at each of its waits in turn, while its records are copied back from the store.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn aborted_records_are_reported_while_they_are_copied_back_from_the_store() {
    let store = tempfile::tempdir().unwrap();
    let url = format!("tier.url={}", store.path().display());
    let settings = [&*url, "log.retention.check.interval.ms=20", "tier.seal.max.age=1000"];
    let mut node = Node::start(Arc::new(AllowAll), &settings).await;
    let topic_id = node.create_topic(TOPIC, 1).await;
    let mut producer = Producer::start(&node, topic_id, NEW).await;
    assert_eq!(producer.write().await, ErrorCode::None);
    assert_eq!(producer.end(false).await, ErrorCode::None);
    settled(&node, topic_id, 2).await;
    for waits in 1.. {
        let evicted = [("tier.local.copy", "false"), ("local.retention.ms", "1")];
        move_local_start(&node, topic_id, &evicted, 2).await;
        // Until a restart, the log remembers the transaction.
        node = node.start_again_with(&settings).await;
        // The handler then runs in this task.
        node.log_in("alice");
        let (mut fetching, mut polls) = (Box::pin(fetch(&node, topic_id, 0)), 0..waits);
        let early = std::future::poll_fn(|cx| match polls.next() {
            Some(_) => fetching.poll_unpin(cx).map(Some),
            None => Poll::Ready(None),
        });
        let early = early.await;
        move_local_start(&node, topic_id, &[("tier.local.copy", "true")], 0).await;
        let has_ended = early.is_some();
        let data = match early {
            Some(data) => data,
            None => fetching.await,
        };
        let aborted = data.aborted_transactions.map(|aborted| aborted.len());
        assert_eq!((data.error_code, aborted), (0, Some(1)), "held after {waits} waits");
        if has_ended {
            break;
        }
    }
    node.stop().await;
}
