//! One producer that writes transactions, one after the other, with KIP-890's protocol.

use std::time::{Duration, Instant};

use anyhow::Result;
use strandline_protocol::codec::Records;
use strandline_protocol::compression::Codec;
use strandline_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_protocol::messages::{EndTxnRequest, InitProducerIdRequest, ProduceRequest};
use strandline_protocol::record_batch::RecordBatchBuilder;

use super::coordinator::{Coordinator, until_ready};
use crate::connection::Connection;

const INIT_PRODUCER_ID_VERSION: i16 = 5;
/// The first in which the broker adds partitions to the transaction, and the last with topic names.
const PRODUCE_VERSION: i16 = 12;
const END_TXN_VERSION: i16 = 5;

const RECORD_BYTES: usize = 100;
const TIMESTAMP: i64 = 1_700_000_000_000;

/// A transactional producer for the partitions of one leader.
pub(crate) struct TransactionalProducer {
    id: String,
    topic: String,
    leader: Connection,
    coordinator: Coordinator,
    producer_id: i64,
    epoch: i16,
}

impl TransactionalProducer {
    pub(crate) fn start(leader: &str, id: String, topic: &str) -> Result<Self> {
        let mut coordinator = Coordinator::of_transactions(leader, &id)?;
        let init = InitProducerIdRequest {
            transactional_id: Some(id.as_str().into()),
            transaction_timeout_ms: 60_000,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };
        let answer = coordinator.call(&init, INIT_PRODUCER_ID_VERSION, |it| it.error_code)?;
        let (producer_id, epoch) = (answer.producer_id, answer.producer_epoch);
        let leader = Connection::open(leader)?;
        Ok(Self { id, topic: topic.to_owned(), leader, coordinator, producer_id, epoch })
    }

    /// Writes `records` to each of the partitions and commits them. Returns how long the commit took.
    pub(crate) fn transact(&mut self, partitions: &[i32], records: usize) -> Result<Duration> {
        for partition in partitions {
            let request = self.request(*partition, records)?;
            let connection = &mut self.leader;
            until_ready(|| {
                let answer = connection.call(&request, PRODUCE_VERSION)?;
                Ok((answer.responses[0].partition_responses[0].error_code, ()))
            })?;
        }
        let end = EndTxnRequest {
            transactional_id: self.id.as_str().into(),
            producer_id: self.producer_id,
            producer_epoch: self.epoch,
            committed: true,
        };
        let started = Instant::now();
        let answer = self.coordinator.call(&end, END_TXN_VERSION, |it| it.error_code)?;
        (self.producer_id, self.epoch) = (answer.producer_id, answer.producer_epoch);
        Ok(started.elapsed())
    }

    fn request(&self, partition: i32, records: usize) -> Result<ProduceRequest> {
        // The epoch is new in every transaction, so sequences begin with 0.
        let batch = RecordBatchBuilder::new(Codec::None);
        let mut batch = batch.producer(self.producer_id, self.epoch, 0).transactional();
        for _ in 0..records {
            batch.append(TIMESTAMP, None, Some(&[7; RECORD_BYTES]), &[])?;
        }
        let records = Some(Records::from(batch.build()?));
        let partition_data = vec![PartitionProduceData { index: partition, records }];
        let name = self.topic.as_str().into();
        Ok(ProduceRequest {
            transactional_id: Some(self.id.as_str().into()),
            acks: -1,
            timeout_ms: 30_000,
            topic_data: vec![TopicProduceData { name, partition_data, ..Default::default() }],
        })
    }
}
