//! Produces as fast as acknowledgements allow, with a fixed number of requests in flight.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bytes::Bytes;
use rand::rngs::SmallRng;
use rand::{Rng as _, SeedableRng as _};
use strandline_protocol::clock::{Clock as _, SystemClock};
use strandline_protocol::codec::Records;
use strandline_protocol::compression::Codec;
use strandline_protocol::messages::ProduceRequest;
use strandline_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_protocol::record_batch::RecordBatchBuilder;

use crate::address::Address;
use crate::connection::{Connection, Frame};

/// Topic names, flexible encoding: both systems take it and it is what most clients send.
pub(super) const PRODUCE_VERSION: i16 = 9;

/// Every acknowledgement is for all in-sync replicas.
const ACKS_ALL: i16 = -1;

/// What to produce.
#[derive(Debug, Clone)]
pub(crate) struct ProduceLoad<'a> {
    pub(crate) topic: &'a str,
    /// Partitions written to, round robin over the connections.
    pub(crate) partitions: Vec<i32>,
    /// Value bytes of a record.
    pub(crate) record_bytes: usize,
    /// The value of every record, instead of random bytes.
    pub(crate) value: Option<&'a [u8]>,
    /// Records of a batch; one batch a request.
    pub(crate) records_per_batch: usize,
    /// Requests in flight on a connection.
    pub(crate) in_flight: usize,
    pub(crate) connections: usize,
    /// Batch bytes to send in all.
    pub(crate) total_bytes: u64,
}

impl<'a> ProduceLoad<'a> {
    /// 1 KiB records in 64 KiB batches, five requests in flight on each of four connections.
    pub(crate) fn of_64_kib_batches(
        topic: &'a str,
        partitions: Range<i32>,
        total_bytes: u64,
    ) -> Self {
        Self {
            topic,
            partitions: partitions.collect(),
            record_bytes: 1024,
            value: None,
            records_per_batch: 62,
            in_flight: 5,
            connections: 4,
            total_bytes,
        }
    }

    fn batch(&self) -> Result<Bytes> {
        let Some(value) = self.value else {
            return batch(self.record_bytes, self.records_per_batch);
        };
        let (mut builder, now) =
            (RecordBatchBuilder::new(Codec::None), SystemClock::default().unix_millis());
        for _ in 0..self.records_per_batch {
            builder.append(now, None, Some(value), &[])?;
        }
        Ok(builder.build()?)
    }
}

/// What was acknowledged.
#[derive(Debug, Clone, Default)]
pub(crate) struct Produced {
    pub(crate) bytes: u64,
    pub(crate) records: u64,
    /// Milliseconds from sending a batch to its acknowledgement.
    pub(crate) latencies: Vec<f64>,
    pub(crate) elapsed: Duration,
}

impl Produced {
    /// The total of producers that ran at the same time.
    pub(super) fn sum(results: Vec<Result<Self>>, elapsed: Duration) -> Result<Self> {
        let mut produced = Self { elapsed, ..Self::default() };
        for result in results {
            let part = result?;
            produced.bytes += part.bytes;
            produced.records += part.records;
            produced.latencies.extend(part.latencies);
        }
        Ok(produced)
    }

    /// Acknowledged batch bytes in 10^6 bytes a second.
    pub(crate) fn megabytes_per_second(&self) -> f64 {
        self.bytes as f64 / 1e6 / self.elapsed.as_secs_f64()
    }
}

/// Produces the load and checks every acknowledgement.
pub(crate) fn produce<'a>(
    bootstrap: impl Into<Address<'a>>,
    load: &ProduceLoad<'_>,
) -> Result<Produced> {
    let bootstrap = bootstrap.into();
    let started = Instant::now();
    let per_connection = load.total_bytes / load.connections as u64;
    let results: Vec<Result<Produced>> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..load.connections)
            .map(|index| {
                let partitions: Vec<i32> =
                    load.partitions.iter().copied().skip(index).step_by(load.connections).collect();
                scope.spawn(move || run(bootstrap, load, &partitions, per_connection))
            })
            .collect();
        threads.into_iter().map(|thread| thread.join().expect("a load thread panicked")).collect()
    });
    Produced::sum(results, started.elapsed())
}

/// Produces one small record and waits for its acknowledgement; an error while the broker is not
/// ready for it.
pub(crate) fn produce_one(bootstrap: &str, topic: &str, partition: i32) -> Result<()> {
    let mut frame = frame(topic, partition, &batch(100, 1)?)?;
    let mut connection = Connection::open(bootstrap)?;
    let id = connection.send(&mut frame)?;
    check(&mut connection, id, &frame)
}

fn run(
    bootstrap: Address<'_>,
    load: &ProduceLoad<'_>,
    partitions: &[i32],
    total_bytes: u64,
) -> Result<Produced> {
    let batch = load.batch()?;
    let batch_bytes = batch.len() as u64;
    let frames = partitions.iter().map(|partition| frame(load.topic, *partition, &batch));
    let mut frames = frames.collect::<Result<Vec<_>>>()?;
    let mut connection = Connection::open(bootstrap)?;
    let mut in_flight: VecDeque<(i32, usize, Instant)> = VecDeque::with_capacity(load.in_flight);
    let (mut sent_bytes, mut produced) = (0, Produced::default());
    let mut next = 0;
    while sent_bytes < total_bytes || !in_flight.is_empty() {
        while sent_bytes < total_bytes && in_flight.len() < load.in_flight {
            let sent = Instant::now();
            in_flight.push_back((connection.send(&mut frames[next])?, next, sent));
            sent_bytes += batch_bytes;
            next = (next + 1) % frames.len();
        }
        let Some((id, index, sent)) = in_flight.pop_front() else {
            break;
        };
        check(&mut connection, id, &frames[index])?;
        produced.latencies.push(sent.elapsed().as_secs_f64() * 1e3);
        produced.bytes += batch_bytes;
    }
    produced.records = produced.bytes / batch_bytes * load.records_per_batch as u64;
    Ok(produced)
}

pub(crate) fn check(connection: &mut Connection, id: i32, frame: &Frame) -> Result<()> {
    let answer = connection.receive::<ProduceRequest>(id, frame)?;
    for partition in &answer.responses[0].partition_responses {
        ensure!(partition.error_code == 0, "produce failed: {partition:?}");
    }
    Ok(())
}

/// A batch of incompressible values.
pub(crate) fn batch(record_bytes: usize, records: usize) -> Result<Bytes> {
    random_batch(&mut SmallRng::seed_from_u64(0), record_bytes, records)
}

pub(super) fn random_batch(
    rng: &mut SmallRng,
    record_bytes: usize,
    records: usize,
) -> Result<Bytes> {
    let mut value = vec![0; record_bytes];
    let mut builder = RecordBatchBuilder::new(Codec::None);
    let clock = SystemClock::default();
    for _ in 0..records {
        rng.fill_bytes(&mut value);
        builder.append(clock.unix_millis(), None, Some(&value), &[])?;
    }
    Ok(builder.build()?)
}

/// A request with one batch.
pub(crate) fn frame(topic: &str, partition: i32, batch: &Bytes) -> Result<Frame> {
    frame_of_all(topic, [(partition, batch)])
}

/// A request with one batch for each of several partitions.
pub(crate) fn frame_of_all<'a>(
    topic: &str,
    batches: impl IntoIterator<Item = (i32, &'a Bytes)>,
) -> Result<Frame> {
    let data = |(index, batch): (i32, &Bytes)| PartitionProduceData {
        index,
        records: Some(Records::from(batch.clone())),
    };
    let partition_data = batches.into_iter().map(data).collect();
    let request = ProduceRequest {
        acks: ACKS_ALL,
        timeout_ms: 30_000,
        topic_data: vec![TopicProduceData {
            name: topic.into(),
            partition_data,
            ..Default::default()
        }],
        ..Default::default()
    };
    Frame::new(&request, PRODUCE_VERSION)
}
