//! An application's traffic with one broker: a producer of JSON events, and a consumer that follows it.

use std::collections::VecDeque;

use anyhow::{Result, ensure};
use bytes::Bytes;
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use strandline_protocol::clock::{Clock as _, SystemClock};
use strandline_protocol::compression::Codec;

use super::consumer::consume_between;
use super::events::json_events;
use super::producer::{check, frame_of_all, random_batch};
use crate::address::Address;
use crate::connection::Connection;

/// As in the Java producer.
pub(crate) const IN_FLIGHT: usize = 5;

/// A partition gets this many bytes before a batch repeats, so that no compressor sees one twice.
const DISTINCT_BYTES: usize = 8 << 20;

/// Batches that all have the same number of events.
pub(crate) struct Events {
    batches: Vec<Bytes>,
    pub(crate) per_batch: i64,
    /// The size of all batches before compression.
    original_bytes: usize,
}

impl Events {
    pub(crate) fn new(per_batch: i64, codec: Codec) -> Result<Self> {
        let (mut random, now) = (SmallRng::seed_from_u64(0), SystemClock::default().unix_millis());
        let (mut batches, mut bytes) = (Vec::new(), 0);
        while bytes < DISTINCT_BYTES {
            bytes +=
                json_events(&mut random.clone(), now - 1_000..now, per_batch, Codec::None)?.len();
            batches.push(json_events(&mut random, now - 1_000..now, per_batch, codec)?);
        }
        Ok(Self { batches, per_batch, original_bytes: bytes })
    }

    /// Records of 1 KiB that do not compress.
    pub(crate) fn random(per_batch: usize) -> Result<Self> {
        let mut random = SmallRng::seed_from_u64(0);
        let batches = (0..DISTINCT_BYTES / (per_batch << 10))
            .map(|_| random_batch(&mut random, 1 << 10, per_batch))
            .collect::<Result<Vec<_>>>()?;
        let original_bytes = batches.iter().map(Bytes::len).sum();
        Ok(Self { batches, per_batch: i64::try_from(per_batch)?, original_bytes })
    }

    /// The batch that a partition gets after `number` others.
    pub(crate) fn batch(&self, partition: i32, number: usize) -> &Bytes {
        // Neighbours in a tail object must not have the same batches either.
        &self.batches[(number + partition.unsigned_abs() as usize * 977) % self.batches.len()]
    }

    /// The mean size of a record before compression, with its share of the batch's header.
    pub(crate) fn record_bytes(&self) -> f64 {
        self.original_bytes as f64 / self.batches.len() as f64 / self.per_batch as f64
    }

    /// The number of batches that make up `bytes` before compression.
    pub(crate) fn batches_in(&self, bytes: usize) -> usize {
        bytes * self.batches.len() / DISTINCT_BYTES
    }
}

/// The partitions of a topic that one broker leads.
pub(crate) struct Stream<'a> {
    pub(crate) leader: Address<'a>,
    pub(crate) topic: &'a str,
    pub(crate) partitions: Vec<i32>,
    /// The batches that each partition has got so far.
    pub(crate) written: usize,
}

impl Stream<'_> {
    /// Writes `count` batches to each partition, and returns their bytes when the consumer has them all.
    pub(crate) fn run(&mut self, events: &Events, count: usize) -> Result<u64> {
        let offset = |batches| anyhow::Ok(i64::try_from(batches)? * events.per_batch);
        let offsets = offset(self.written)?..offset(self.written + count)?;
        let wanted =
            self.partitions.iter().map(|partition| (*partition, offsets.clone())).collect();
        let (produced, consumed) = std::thread::scope(|scope| {
            let consumer = scope.spawn(|| consume_between(self.leader, self.topic, wanted));
            (self.produce(events, count), consumer.join().expect("the consumer does not panic"))
        });
        let (produced, consumed) = (produced?, consumed?.bytes);
        ensure!(produced == consumed, "produced {produced} bytes, but consumed {consumed}");
        self.written += count;
        Ok(produced)
    }

    /// Each request has a batch for every partition, as those of a busy producer do.
    fn produce(&self, events: &Events, count: usize) -> Result<u64> {
        let (mut connection, mut in_flight, mut bytes) =
            (Connection::open(self.leader)?, VecDeque::new(), 0);
        for number in self.written..self.written + count {
            if in_flight.len() == IN_FLIGHT
                && let Some((id, frame)) = in_flight.pop_front()
            {
                check(&mut connection, id, &frame)?;
            }
            let batches = self.partitions.iter().map(|partition| {
                let batch = events.batch(*partition, number);
                bytes += batch.len() as u64;
                (*partition, batch)
            });
            let mut frame = frame_of_all(self.topic, batches)?;
            in_flight.push_back((connection.send(&mut frame)?, frame));
        }
        in_flight.iter().try_for_each(|(id, frame)| check(&mut connection, *id, frame))?;
        Ok(bytes)
    }
}
