//! One producer that writes transactions, one after the other, with KIP-890's protocol.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::Records;
use strandline_protocol::compression::Codec;
use strandline_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_protocol::messages::{
    EndTxnRequest, FindCoordinatorRequest, InitProducerIdRequest, ProduceRequest,
};
use strandline_protocol::record_batch::RecordBatchBuilder;

use crate::connection::Connection;

const FIND_COORDINATOR_VERSION: i16 = 2;
const INIT_PRODUCER_ID_VERSION: i16 = 5;
/// The first in which the broker adds partitions to the transaction, and the last with topic names.
const PRODUCE_VERSION: i16 = 12;
const END_TXN_VERSION: i16 = 5;

/// `FindCoordinator` for a transactional id.
const TRANSACTION: i8 = 1;

const RECORD_BYTES: usize = 100;
const TIMESTAMP: i64 = 1_700_000_000_000;

/// Pause while the former transaction or the coordinator is not ready, for both systems.
const RETRY: Duration = Duration::from_millis(1);

/// Longest wait for that.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A transactional producer for the partitions of one leader.
pub(crate) struct TransactionalProducer {
    id: String,
    topic: String,
    leader: Connection,
    coordinator: Connection,
    producer_id: i64,
    epoch: i16,
}

fn is_retriable(code: i16) -> bool {
    [
        ErrorCode::ConcurrentTransactions,
        ErrorCode::CoordinatorNotAvailable,
        ErrorCode::CoordinatorLoadInProgress,
        ErrorCode::NotCoordinator,
    ]
    .iter()
    .any(|retriable| retriable.code() == code)
}

/// Calls until the answer is not an error that passes; returns it.
fn until_ready<T>(mut call: impl FnMut() -> Result<(i16, T)>) -> Result<T> {
    let started = Instant::now();
    loop {
        let (code, answer) = call()?;
        if code == 0 {
            return Ok(answer);
        }
        ensure!(is_retriable(code) && started.elapsed() < TIMEOUT, "error {code}");
        std::thread::sleep(RETRY);
    }
}

impl TransactionalProducer {
    pub(crate) fn start(leader: &str, id: String, topic: &str) -> Result<Self> {
        let mut leader = Connection::open(leader)?;
        let find = FindCoordinatorRequest {
            key: id.as_str().into(),
            key_type: TRANSACTION,
            ..Default::default()
        };
        let mut coordinator = Connection::open(&until_ready(|| {
            let found = leader.call(&find, FIND_COORDINATOR_VERSION)?;
            Ok((found.error_code, format!("{}:{}", found.host, found.port)))
        })?)?;
        let init = InitProducerIdRequest {
            transactional_id: Some(id.as_str().into()),
            transaction_timeout_ms: 60_000,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };
        let (producer_id, epoch) = until_ready(|| {
            let answer = coordinator.call(&init, INIT_PRODUCER_ID_VERSION)?;
            Ok((answer.error_code, (answer.producer_id, answer.producer_epoch)))
        })?;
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
        let connection = &mut self.coordinator;
        (self.producer_id, self.epoch) = until_ready(|| {
            let answer = connection.call(&end, END_TXN_VERSION)?;
            Ok((answer.error_code, (answer.producer_id, answer.producer_epoch)))
        })?;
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
