//! A producer that commits its records atomically with the offsets that it has read (KIP-98).

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use strandline_protocol::codec::{Records, StrBytes};
use strandline_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use strandline_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use strandline_protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest,
    ProduceRequest, TxnOffsetCommitRequest,
};
use strandline_protocol::record_batch::{BatchHeader, next_sequence, patch_transactional};

use crate::client::{ACKS_ALL, Client, check, retry};
use crate::{ClientError, Connection};

/// Later versions are of the protocol in which every transaction has its own epoch (KIP-890).
const INIT_VERSION: i16 = 5;
const ADD_PARTITIONS_VERSION: i16 = 3;
const ADD_OFFSETS_VERSION: i16 = 3;
const PRODUCE_VERSION: i16 = 11;
const OFFSETS_VERSION: i16 = 4;
const END_VERSION: i16 = 4;

/// Offsets by topic and partition.
pub type Offsets = BTreeMap<(String, i32), i64>;

/// A transactional producer. A transaction begins with the first batch.
#[derive(Debug)]
pub struct TransactionalProducer {
    client: Arc<Client>,
    id: StrBytes,
    producer_id: i64,
    producer_epoch: i16,
    /// Sequence number of the next record, by topic and partition.
    sequences: HashMap<(String, i32), i32>,
    /// Partitions of the open transaction.
    open: Vec<(String, i32)>,
}

impl TransactionalProducer {
    /// Takes over the transactional id: what another producer with it has not committed is aborted.
    ///
    /// # Errors
    /// If the cluster refuses it.
    pub async fn start(
        client: Arc<Client>,
        id: &str,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        let request = InitProducerIdRequest {
            transactional_id: Some(id.into()),
            transaction_timeout_ms: i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX),
            ..Default::default()
        };
        let started = retry(|| async {
            let coordinator = client.transaction_coordinator(id).await?;
            let version = coordinator.version::<InitProducerIdRequest>()?.min(INIT_VERSION);
            let started = coordinator.request_at(&request, version).await?;
            check(started.error_code, || format!("transactional id `{id}`"))?;
            Ok(started)
        })
        .await?;
        Ok(Self {
            client,
            id: id.into(),
            producer_id: started.producer_id,
            producer_epoch: started.producer_epoch,
            sequences: HashMap::new(),
            open: Vec::new(),
        })
    }

    /// Adds one batch to the transaction, and waits until all in-sync replicas have it.
    ///
    /// # Errors
    /// If a broker refuses it. Nothing of the transaction counts then: start again.
    pub async fn send(
        &mut self,
        topic: &str,
        partition: i32,
        mut batch: BytesMut,
    ) -> Result<(), ClientError> {
        let header = BatchHeader::parse(&batch)?;
        let place = (topic.to_owned(), partition);
        if !self.open.contains(&place) {
            self.add(topic, partition).await?;
            self.open.push(place.clone());
        }
        let sequence = self.sequences.get(&place).copied().unwrap_or(0);
        patch_transactional(&mut batch, self.producer_id, self.producer_epoch, sequence);
        let request = ProduceRequest {
            transactional_id: Some(self.id.clone()),
            acks: ACKS_ALL,
            timeout_ms: 30_000,
            topic_data: vec![TopicProduceData {
                name: topic.into(),
                partition_data: vec![PartitionProduceData {
                    index: partition,
                    records: Some(Records::from(batch.freeze())),
                }],
                ..Default::default()
            }],
        };
        self.client
            .led(topic, || async {
                let leader = self.client.leader(topic, partition).await?;
                let version = leader.version::<ProduceRequest>()?.min(PRODUCE_VERSION);
                let answer = leader.request_at(&request, version).await?;
                let found = answer.responses.first().and_then(|of| of.partition_responses.first());
                let found =
                    found.ok_or_else(|| ClientError::Missing(format!("{topic}-{partition}")))?;
                check(found.error_code, || format!("produce to {topic}-{partition}"))
            })
            .await?;
        let last = BatchHeader { base_sequence: sequence, ..header }.last_sequence();
        self.sequences.insert(place, next_sequence(last));
        Ok(())
    }

    /// Commits the transaction together with how far `group` has read, each offset with
    /// `metadata`. Offsets alone are a transaction as well.
    ///
    /// # Errors
    /// If the cluster refuses it, or does not answer: then it may have been committed all the same.
    pub async fn commit(
        &mut self,
        group: &str,
        offsets: &Offsets,
        metadata: &str,
    ) -> Result<(), ClientError> {
        if self.open.is_empty() && offsets.is_empty() {
            return Ok(());
        }
        if !offsets.is_empty() {
            self.add_offsets(group, offsets, metadata).await?;
        }
        self.end().await
    }

    /// Commits the transaction with what was sent and added.
    ///
    /// # Errors
    /// As [`Self::commit`].
    pub async fn end(&mut self) -> Result<(), ClientError> {
        let request = EndTxnRequest {
            transactional_id: self.id.clone(),
            producer_id: self.producer_id,
            producer_epoch: self.producer_epoch,
            committed: true,
        };
        let request = &request;
        self.coordinated(|coordinator| async move {
            let version = coordinator.version::<EndTxnRequest>()?.min(END_VERSION);
            Ok(coordinator.request_at(request, version).await?.error_code)
        })
        .await?;
        self.open.clear();
        Ok(())
    }

    async fn add(&self, topic: &str, partition: i32) -> Result<(), ClientError> {
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.id.clone(),
            v3_and_below_producer_id: self.producer_id,
            v3_and_below_producer_epoch: self.producer_epoch,
            v3_and_below_topics: vec![AddPartitionsToTxnTopic {
                name: topic.into(),
                partitions: vec![partition],
            }],
            ..Default::default()
        };
        let request = &request;
        self.coordinated(|coordinator| async move {
            let version =
                coordinator.version::<AddPartitionsToTxnRequest>()?.min(ADD_PARTITIONS_VERSION);
            let answer = coordinator.request_at(request, version).await?;
            let topics = answer.results_by_topic_v3_and_below.iter();
            let mut codes = topics.flat_map(|topic| &topic.results_by_partition);
            Ok(codes.next().map_or(answer.error_code, |result| result.partition_error_code))
        })
        .await
    }

    /// Adds to the transaction how far `group` has read, each offset with `metadata`.
    ///
    /// # Errors
    /// If the cluster refuses it.
    pub async fn add_offsets(
        &self,
        group: &str,
        offsets: &Offsets,
        metadata: &str,
    ) -> Result<(), ClientError> {
        let request = AddOffsetsToTxnRequest {
            transactional_id: self.id.clone(),
            producer_id: self.producer_id,
            producer_epoch: self.producer_epoch,
            group_id: group.into(),
        };
        let request = &request;
        self.coordinated(|coordinator| async move {
            let version = coordinator.version::<AddOffsetsToTxnRequest>()?;
            let version = version.min(ADD_OFFSETS_VERSION);
            Ok(coordinator.request_at(request, version).await?.error_code)
        })
        .await?;
        let mut topics: BTreeMap<&str, Vec<TxnOffsetCommitRequestPartition>> = BTreeMap::new();
        for ((topic, partition), offset) in offsets {
            topics.entry(topic).or_default().push(TxnOffsetCommitRequestPartition {
                partition_index: *partition,
                committed_offset: *offset,
                committed_metadata: Some(metadata.into()),
                ..Default::default()
            });
        }
        let topic = |(name, partitions): (&str, _)| TxnOffsetCommitRequestTopic {
            name: name.into(),
            partitions,
            ..Default::default()
        };
        let request = TxnOffsetCommitRequest {
            transactional_id: self.id.clone(),
            group_id: group.into(),
            producer_id: self.producer_id,
            producer_epoch: self.producer_epoch,
            topics: topics.into_iter().map(topic).collect(),
            ..Default::default()
        };
        retry(|| async {
            let coordinator = self.client.coordinator(group).await?;
            let version = coordinator.version::<TxnOffsetCommitRequest>()?.min(OFFSETS_VERSION);
            let answer = coordinator.request_at(&request, version).await?;
            for result in answer.topics.iter().flat_map(|topic| &topic.partitions) {
                check(result.error_code, || format!("offsets of group `{group}`"))?;
            }
            Ok(())
        })
        .await
    }

    /// Asks the coordinator of this producer until it agrees.
    async fn coordinated<F: Future<Output = Result<i16, ClientError>>>(
        &self,
        ask: impl Fn(Arc<Connection>) -> F,
    ) -> Result<(), ClientError> {
        retry(|| async {
            let coordinator = self.client.transaction_coordinator(&self.id).await?;
            check(ask(coordinator).await?, || format!("transaction of `{}`", self.id))
        })
        .await
    }
}
