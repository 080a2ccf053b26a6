//! Plain, idempotent and transactional producers that tell which offsets their batches got.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use bytes::{Bytes, BytesMut};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use strandline_protocol::codec::{Records, StrBytes};
use strandline_protocol::compression::Codec;
use strandline_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use strandline_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_protocol::messages::{
    AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest, ProduceRequest,
};
use strandline_protocol::record_batch::{RecordBatchBuilder, patch_max_timestamp};

use super::{Address, To, check, now, persist};
use crate::suites::model::reference::{Log, Outcome, Record, split};

/// Later versions are of the protocol in which every transaction has its own epoch (KIP-890).
const INIT_VERSION: i16 = 5;
const ADD_PARTITIONS_VERSION: i16 = 3;
const PRODUCE_VERSION: i16 = 11;
const END_VERSION: i16 = 4;

/// Longer than any history.
const TRANSACTION_TIMEOUT_MS: i32 = 900_000;

const CODECS: [Codec; 5] = [Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd];

/// Few, so that compaction has much to remove.
const KEYS: u32 = 12;

#[derive(Debug)]
pub(crate) struct Producer {
    pub(crate) tenant: String,
    /// The producer id and epoch, unless it is a plain producer.
    identity: Option<(i64, i16)>,
    transactional_id: Option<String>,
    outcome: Outcome,
    sequences: BTreeMap<(String, i32), i32>,
}

#[derive(Debug)]
pub(crate) struct Batch {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) records: Vec<Record>,
    bytes: Bytes,
}

/// Up to twenty records with the current time.
pub(crate) fn draw_records(random: &mut SmallRng) -> Vec<Record> {
    let (count, timestamp) = (random.random_range(1..=20), now());
    // Leaders pack only batches of some size.
    let repeats = if random.random_bool(0.2) { 20..60 } else { 0..4 };
    let record = |_| {
        let id = format!("{:016x}", random.random::<u64>());
        let repeats = random.random_range(repeats.clone());
        let value = random.random_bool(0.9).then(|| id.repeat(repeats));
        Record { key: format!("k{}", random.random_range(0..KEYS)), value, timestamp, id }
    };
    (0..count).map(record).collect()
}

impl Producer {
    pub(crate) fn plain(tenant: &str) -> Self {
        Self {
            tenant: tenant.to_owned(),
            identity: None,
            transactional_id: None,
            outcome: Outcome::Plain,
            sequences: BTreeMap::new(),
        }
    }

    pub(crate) fn idempotent(address: &Address, tenant: &str) -> Result<Self> {
        Self::plain(tenant).identified(address)
    }

    /// A producer for one transaction, which the reference knows by `number`.
    pub(crate) fn transactional(
        address: &Address,
        tenant: &str,
        id: &str,
        number: usize,
    ) -> Result<Self> {
        let (transactional_id, outcome) = (Some(id.to_owned()), Outcome::Open(number));
        Self { transactional_id, outcome, ..Self::plain(tenant) }.identified(address)
    }

    /// Encodes the next batch for a partition, with any codec.
    pub(crate) fn batch(
        &mut self,
        place: (&str, i32),
        records: Vec<Record>,
        random: &mut SmallRng,
    ) -> Result<Batch> {
        let is_packable = records.iter().flat_map(|it| &it.value).any(|it| it.len() > 300);
        let codec = CODECS[random.random_range(0..CODECS.len())];
        let codec = if is_packable && random.random_bool(0.7) { Codec::None } else { codec };
        self.batch_with(codec, place, records)
    }

    pub(crate) fn batch_with(
        &mut self,
        codec: Codec,
        (topic, partition): (&str, i32),
        records: Vec<Record>,
    ) -> Result<Batch> {
        let mut builder = RecordBatchBuilder::new(codec);
        if let Some((id, epoch)) = self.identity {
            let sequence = self.sequences.entry((topic.to_owned(), partition)).or_default();
            builder = builder.producer(id, epoch, *sequence);
            *sequence += i32::try_from(records.len())?;
        }
        if self.transactional_id.is_some() {
            builder = builder.transactional();
        }
        let mut bytes = BytesMut::from(Record::encode(&records, builder)?);
        // As Sarama before 2025.
        if records.len().is_multiple_of(3) {
            patch_max_timestamp(&mut bytes, -1);
        }
        Ok(Batch { topic: topic.to_owned(), partition, records, bytes: bytes.freeze() })
    }

    /// Sends a batch until it is acknowledged, and adds it to the reference. Returns its offset.
    pub(crate) fn write(&self, address: &Address, batch: &Batch, log: &mut Log) -> Result<i64> {
        let mut attempts = 0;
        let offset = persist(|| {
            attempts += 1;
            self.send(address, batch)
        })?;
        if attempts > 1 && self.identity.is_none() {
            log.allow(&batch.records);
        }
        log.append(offset, &batch.records, self.outcome).map_err(|it| it.of(&batch.topic))?;
        Ok(offset)
    }

    /// Sends a batch once, with `acks=all`.
    pub(crate) fn send(&self, address: &Address, batch: &Batch) -> Result<i64> {
        self.send_to(address, To::Leader(split(&batch.topic).1, batch.partition), batch)
    }

    /// The same for a broker that need not lead.
    pub(crate) fn send_to(&self, address: &Address, to: To<'_>, batch: &Batch) -> Result<i64> {
        let (session, name) = (address.admin_of(&self.tenant)?, split(&batch.topic).1);
        if let (Some(id), Some((producer_id, epoch))) = (&self.transactional_id, self.identity) {
            let partitions = vec![batch.partition];
            let request = AddPartitionsToTxnRequest {
                v3_and_below_transactional_id: id.as_str().into(),
                v3_and_below_producer_id: producer_id,
                v3_and_below_producer_epoch: epoch,
                v3_and_below_topics: vec![AddPartitionsToTxnTopic {
                    name: name.into(),
                    partitions,
                }],
                ..Default::default()
            };
            let answer = session.send(To::Transaction(id), &request, ADD_PARTITIONS_VERSION)?;
            let topics = answer.results_by_topic_v3_and_below.iter();
            for result in topics.flat_map(|topic| &topic.results_by_partition) {
                check(result.partition_error_code, &[]).context("add a partition")?;
            }
        }
        let records = Some(Records::from(batch.bytes.clone()));
        let request = ProduceRequest {
            transactional_id: self.transactional_id.as_deref().map(StrBytes::from),
            acks: -1,
            timeout_ms: 20_000,
            topic_data: vec![TopicProduceData {
                name: name.into(),
                partition_data: vec![PartitionProduceData { index: batch.partition, records }],
                ..Default::default()
            }],
        };
        let answer = session.send(to, &request, PRODUCE_VERSION)?;
        let found = answer.responses.iter().flat_map(|topic| &topic.partition_responses).next();
        let found = found.context("no answer")?;
        check(found.error_code, &[]).with_context(|| {
            format!("produce to {}-{}: {:?}", batch.topic, batch.partition, found.error_message)
        })?;
        Ok(found.base_offset)
    }

    /// Commits or aborts its transaction.
    pub(crate) fn end(self, address: &Address, outcome: Outcome) -> Result<()> {
        let (id, (producer_id, producer_epoch)) =
            self.transactional_id.as_deref().zip(self.identity).context("no transaction")?;
        let committed = outcome == Outcome::Committed;
        let request =
            EndTxnRequest { transactional_id: id.into(), producer_id, producer_epoch, committed };
        persist(|| {
            let session = address.admin_of(&self.tenant)?;
            let answer = session.send(To::Transaction(id), &request, END_VERSION)?;
            check(answer.error_code, &[]).context("end a transaction")
        })
    }

    fn identified(self, address: &Address) -> Result<Self> {
        let id = self.transactional_id.as_deref();
        let request = InitProducerIdRequest {
            transactional_id: id.map(StrBytes::from),
            transaction_timeout_ms: TRANSACTION_TIMEOUT_MS,
            ..Default::default()
        };
        let identity = persist(|| {
            let to = id.map_or(To::Any, To::Transaction);
            let answer = address.admin_of(&self.tenant)?.send(to, &request, INIT_VERSION)?;
            check(answer.error_code, &[]).context("get a producer id")?;
            Ok((answer.producer_id, answer.producer_epoch))
        })?;
        Ok(Self { identity: Some(identity), ..self })
    }
}
