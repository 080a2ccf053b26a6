//! Writes and deletes records, and reads whole topics.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use bytes::Bytes;
use strandline_client::{EARLIEST, Fetched, Isolation, LATEST};
use strandline_protocol::Uuid;
use strandline_protocol::codec::{Records, StrBytes};
use strandline_protocol::compression::Codec;
use strandline_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use strandline_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use strandline_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use strandline_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_protocol::messages::{
    DeleteRecordsRequest, FetchRequest, ListOffsetsRequest, ProduceRequest,
};
use strandline_protocol::record_batch::RecordBatchBuilder;
use strandline_reference::{Outcome, Read, Record, SeenLog};
use tokio::time::sleep;

use super::owner::Owner;
use super::reference::Topic;
use super::search::marker;
use super::session::TIMEOUT_MS;
use crate::nodes::clients::check;
use crate::nodes::ledger::decode;
use crate::simulator::process::true_unix_millis;
use crate::simulator::random::{self, millis, one_in, pick};
use crate::simulator::trace::{self, fail};

/// Few, so that compaction has much to remove.
const KEYS: u32 = 5;

/// The last version before the second protocol of transactions, and the first with topic ids.
const PRODUCE_VERSIONS: [i16; 2] = [11, 13];
const FETCH_VERSIONS: [i16; 2] = [12, 13];

pub(super) struct Producer {
    pub(super) id: i64,
    pub(super) epoch: i16,
    pub(super) transactional_id: Option<StrBytes>,
    pub(super) sequences: BTreeMap<(Uuid, i32), i32>,
}

pub(super) struct Batch {
    pub(super) partition: i32,
    records: Vec<Record>,
    bytes: Bytes,
    transactional_id: Option<StrBytes>,
}

pub(super) fn some_partition(topic: &Topic) -> (i32, usize) {
    let index = random::range(0..topic.logs.len());
    (index.try_into().unwrap(), index)
}

fn acknowledge(topic: &mut Topic, batch: &Batch, offset: i64) {
    let outcome = if batch.transactional_id.is_some() { Outcome::Open(0) } else { Outcome::Plain };
    let log = &mut topic.logs[batch.partition.unsigned_abs() as usize];
    if let Err(mismatch) = log.append(offset, &batch.records, outcome) {
        fail(mismatch.of(&format!("{}-{} ({})", topic.name, batch.partition, topic.id)));
    }
    topic.allow_cleanup();
}

impl Owner {
    /// With `has_new_keys`, its records replace no others.
    pub(super) fn batch(
        &mut self,
        name: &str,
        producer: &mut Producer,
        has_new_keys: bool,
    ) -> Batch {
        let (count, first) = (random::range(1..=4), self.world.records.get());
        self.world.records.set(first + count);
        let topic = self.topic(name);
        topic.numbers.extend(first..first + count);
        // Leaders pack only batches of some size.
        let repeats_max = pick(&[3, 3, 100]);
        let record = |number| Record {
            key: format!("k{}", if has_new_keys { KEYS + number } else { random::range(0..KEYS) }),
            value: (!one_in(8)).then(|| marker(number).repeat(random::range(1..=repeats_max))),
            timestamp: true_unix_millis(),
            id: marker(number),
        };
        let records: Vec<_> = (first..first + count).map(record).collect();
        let (partition, _) = some_partition(topic);
        let sequence = producer.sequences.entry((topic.id, partition)).or_default();
        // The search of the disks knows no other codec.
        let builder = RecordBatchBuilder::new(pick(&[Codec::None, Codec::Zstd]));
        let builder = builder.producer(producer.id, producer.epoch, *sequence);
        *sequence += count.cast_signed();
        let transactional_id = producer.transactional_id.clone();
        let builder = if transactional_id.is_some() { builder.transactional() } else { builder };
        let bytes = Record::encode(&records, builder).unwrap();
        Batch { partition, records, bytes, transactional_id }
    }

    async fn produce(&self, topic: &Topic, batch: &Batch, version: i16) -> Result<i64> {
        let records = Some(Records::from(batch.bytes.clone()));
        let request = ProduceRequest {
            transactional_id: batch.transactional_id.clone(),
            acks: -1,
            timeout_ms: TIMEOUT_MS,
            topic_data: vec![TopicProduceData {
                name: topic.name.as_str().into(),
                topic_id: topic.id,
                partition_data: vec![PartitionProduceData { index: batch.partition, records }],
            }],
        };
        let (leader, _) = self.world.leader(topic.id, batch.partition)?;
        let response = self.session.send(leader, &request, version).await?;
        let found = &response.responses[0].partition_responses[0];
        check(found.error_code).map(|()| found.base_offset)
    }

    /// Repeats a batch until it is acknowledged.
    pub(super) async fn write_batch(&mut self, name: &str, batch: &Batch) {
        let (topic, what) =
            (&self.reference.live[name], format!("a write to {}", self.label(name)));
        let is_transactional = batch.transactional_id.is_some();
        let version = if is_transactional { PRODUCE_VERSIONS[0] } else { pick(&PRODUCE_VERSIONS) };
        let offset =
            self.world.persist(&what, async || self.produce(topic, batch, version).await).await;
        tracing::debug!("{what}-{}: {} at {offset}", batch.partition, batch.records[0].id);
        acknowledge(self.topic(name), batch, offset);
    }

    /// The producer continues in a recreated topic, which must not remember its sequence numbers.
    pub(super) async fn write(&mut self, name: &str) {
        let mut producer = match self.producer.take() {
            Some(producer) => producer,
            None => self.new_producer(None).await,
        };
        for _ in 0..random::range(1..=3) {
            let batch = self.batch(name, &mut producer, false);
            self.write_batch(name, &batch).await;
        }
        self.producer = Some(producer);
    }

    /// A batch for [`Self::write_late`].
    pub(super) async fn late_batch(&mut self, name: &str) -> Batch {
        let mut producer = self.new_producer(None).await;
        self.batch(name, &mut producer, true)
    }

    /// Sends a batch once, while its topic is being deleted.
    pub(super) async fn write_late(&self, topic: &mut Topic, batch: Option<Batch>) {
        let Some(batch) = batch else { return };
        sleep(millis(0..pick(&[100, 500]))).await;
        match self.produce(topic, &batch, PRODUCE_VERSIONS[1]).await {
            Ok(offset) => {
                trace::count("writes acknowledged during a deletion", 1);
                acknowledge(topic, &batch, offset);
            }
            Err(_) => topic.logs[batch.partition.unsigned_abs() as usize].allow(&batch.records),
        }
    }

    pub(super) async fn delete_records(&mut self, name: &str) {
        let topic = &self.reference.live[name];
        if !topic.has_policy("delete") {
            return;
        }
        let (partition_index, index) = some_partition(topic);
        let offset = random::range(topic.logs[index].start..=topic.logs[index].end());
        let partitions =
            vec![DeleteRecordsPartition { partition_index, offset, ..Default::default() }];
        let topics = vec![DeleteRecordsTopic { name: name.into(), partitions }];
        let request = DeleteRecordsRequest { topics, timeout_ms: TIMEOUT_MS };
        let what = format!("delete the records of {name}-{partition_index} before {offset}");
        tracing::info!("{}: {what}", self.session.user);
        let attempt = async || {
            let (leader, _) = self.world.leader(topic.id, partition_index)?;
            check(self.session.send(leader, &request, 2).await?.topics[0].partitions[0].error_code)
        };
        self.world.persist(&what, attempt).await;
        self.topic(name).logs[index].start = offset;
    }

    /// Reads all partitions at both isolation levels, once no transaction is open in them.
    pub(super) async fn read(&self, topic: &Topic) -> Result<Vec<SeenLog>> {
        let mut seen = Vec::new();
        for partition in (0..).take(topic.logs.len()) {
            let uncommitted = self.read_log(topic, partition, Isolation::ReadUncommitted).await?;
            let committed = self.read_log(topic, partition, Isolation::ReadCommitted).await?;
            ensure!(committed.end >= uncommitted.end, "partition {partition} is not stable");
            seen.push(SeenLog { uncommitted, committed });
        }
        Ok(seen)
    }

    async fn read_log(&self, topic: &Topic, partition: i32, isolation: Isolation) -> Result<Read> {
        let (leader, current_leader_epoch) = self.world.leader(topic.id, partition)?;
        let (name, isolation_level) = (StrBytes::from(topic.name.as_str()), isolation as i8);
        let offset = async |timestamp| {
            let partition_index = partition;
            let partitions = vec![ListOffsetsPartition {
                partition_index,
                current_leader_epoch,
                timestamp,
                ..Default::default()
            }];
            let topics = vec![ListOffsetsTopic { name: name.clone(), partitions }];
            let request = ListOffsetsRequest {
                replica_id: -1,
                isolation_level,
                topics,
                ..Default::default()
            };
            let response = self.session.send(leader, &request, 7).await?;
            let found = &response.topics[0].partitions[0];
            check(found.error_code).map(|()| found.offset)
        };
        let (start, end) = (offset(EARLIEST).await?, offset(LATEST).await?);
        let mut whole = Read { start, end: start, records: Vec::new() };
        while whole.end < end {
            let partitions = vec![FetchPartition {
                partition,
                current_leader_epoch,
                fetch_offset: whole.end,
                partition_max_bytes: pick(&[500, 1 << 20, 1 << 20]),
                ..Default::default()
            }];
            let topics = vec![FetchTopic { topic: name.clone(), topic_id: topic.id, partitions }];
            let request = FetchRequest {
                isolation_level,
                max_wait_ms: 500,
                min_bytes: 1,
                topics,
                ..Default::default()
            };
            let mut response = self.session.send(leader, &request, pick(&FETCH_VERSIONS)).await?;
            check(response.error_code)?;
            let found = response.responses.remove(0).partitions.remove(0);
            check(found.error_code)?;
            let (read, _) = decode(whole.end, &Fetched::of(found, isolation));
            ensure!(read.end > whole.end, "partition {partition} has nothing at {}", whole.end);
            whole.end = read.end;
            whole.records.extend(read.records);
        }
        Ok(whole)
    }

    /// Compares the records of a topic, all committed offsets and the listing of one broker.
    pub(super) async fn compare(&self, name: &str) {
        let topic = &self.reference.live[name];
        let what = format!("the comparison of {} ({})", self.label(name), topic.id);
        let attempt = async || {
            for (index, seen) in self.read(topic).await?.iter().enumerate() {
                let compared = topic.logs[index].compare(seen);
                match compared.map_err(|it| it.of(&format!("partition {index}"))) {
                    Err(mismatch) if mismatch.is_final => fail(mismatch.of(&what)),
                    compared => compared?,
                }
            }
            Ok(())
        };
        self.world.persist(&what, attempt).await;
        self.world.persist(&what, async || self.compare_offsets().await).await;
        self.world
            .persist(&what, async || self.compare_listing(self.world.any_node()?).await)
            .await;
        trace::count("topics compared", 1);
    }
}
