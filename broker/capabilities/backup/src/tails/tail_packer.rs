//! Cuts the records that the store lacks into tail objects.

use std::collections::{HashMap, HashSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use strandline_log::PartitionLog;
use strandline_protocol::record_batch::batch_headers;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_tiering::{TailObject, TailRange};

/// Maximum size of a tail object. An upload starts before the interval ends once this many bytes
/// are waiting.
pub(crate) const OBJECT_BYTES: u64 = 16 << 20;

/// The committed records of a partition that the store lacks, as its leader saw them.
#[derive(Debug)]
pub(crate) struct Unstored {
    pub(crate) log: Arc<PartitionLog>,
    pub(crate) leader_epoch: i32,
    /// Empty if the partition is not tiered.
    pub(crate) offsets: Range<i64>,
}

impl Unstored {
    pub(crate) fn topic_id(&self) -> Uuid {
        self.log.topic_partition().topic_id
    }

    /// The size of the records, about.
    pub(crate) fn bytes(&self) -> u64 {
        if self.offsets.is_empty() {
            return 0;
        }
        self.log.bytes_between(self.offsets.start, self.offsets.end)
    }
}

/// The busy topics: all but the smallest ones that together fit into one object.
pub(crate) fn busy_topics(all: &[Unstored]) -> HashSet<Uuid> {
    let mut bytes_by_topic = HashMap::<Uuid, u64>::new();
    for unstored in all {
        *bytes_by_topic.entry(unstored.topic_id()).or_default() += unstored.bytes();
    }
    let mut topics: Vec<_> = bytes_by_topic.into_iter().collect();
    topics.sort_unstable_by_key(|(_, bytes)| *bytes);
    let mut total = 0_u64;
    topics.retain(|(_, bytes)| {
        total += bytes;
        total > OBJECT_BYTES
    });
    topics.into_iter().map(|(topic_id, _)| topic_id).collect()
}

/// The objects of one upload, in the order of their offsets. Each is read when it is asked for,
/// which blocks.
#[derive(Debug)]
pub(crate) struct TailPacker {
    left: VecDeque<Unstored>,
    /// An object is asked for only when fewer than this many earlier ones are being uploaded.
    concurrency: usize,
    /// Where the last range begins in each of those. No other range continues in the next object.
    in_flight: VecDeque<(TopicPartition, i64)>,
    /// False once records were left out, because their log has changed or is damaged.
    pub(crate) is_complete: bool,
}

impl TailPacker {
    pub(crate) fn new(mut all: Vec<Unstored>, concurrency: usize) -> Self {
        all.retain(|unstored| !unstored.offsets.is_empty());
        Self { left: all.into(), concurrency, in_flight: VecDeque::new(), is_complete: true }
    }

    /// At most `count_max` packers, which have different partitions. Each ends with an object that is
    /// not full, so there is one for every `concurrency` objects.
    pub(crate) fn split(all: Vec<Unstored>, concurrency: usize, count_max: usize) -> Vec<Self> {
        let objects = all.iter().map(Unstored::bytes).sum::<u64>() / OBJECT_BYTES;
        let count = usize::try_from(objects).unwrap_or(usize::MAX) / concurrency;
        // Each holds one more object in memory.
        let count = count.min(count_max).min(concurrency / 4).max(1);
        let mut shares: Vec<Vec<_>> = (0..count).map(|_| Vec::new()).collect();
        for (index, unstored) in all.into_iter().filter(|it| !it.offsets.is_empty()).enumerate() {
            shares[index % count].push(unstored);
        }
        shares.into_iter().map(|share| Self::new(share, concurrency)).collect()
    }

    pub(crate) fn is_done(&self) -> bool {
        self.left.is_empty()
    }

    fn add(&mut self, mut unstored: Unstored, object: &mut TailObject) {
        let (tp, start_offset) = (unstored.log.topic_partition(), unstored.offsets.start);
        let Some((batches, end_offset)) = read(&unstored, OBJECT_BYTES - object.bytes()) else {
            // The next upload continues there, and a restore point notices the gap.
            self.is_complete = false;
            return;
        };
        let unconfirmed = self.in_flight.iter().find(|(other, _)| *other == tp);
        let range = TailRange {
            topic_id: tp.topic_id,
            partition: tp.partition,
            start_offset,
            end_offset,
            leader_epoch: unstored.leader_epoch,
            log_start_offset: unstored.log.log_start_offset(),
            unconfirmed_offsets: unconfirmed.map_or(0, |(_, from)| start_offset - from),
            ..TailRange::default()
        };
        object.push(range, batches);
        unstored.offsets.start = end_offset;
        if !unstored.offsets.is_empty() {
            self.left.push_front(unstored);
        }
    }
}

impl Iterator for TailPacker {
    type Item = TailObject;

    fn next(&mut self) -> Option<TailObject> {
        let mut object = TailObject::default();
        while object.bytes() < OBJECT_BYTES
            && let Some(unstored) = self.left.pop_front()
        {
            self.add(unstored, &mut object);
        }
        let last = object.ranges().next_back()?;
        self.in_flight.push_back((last.topic_partition(), last.start_offset));
        if self.in_flight.len() >= self.concurrency {
            self.in_flight.pop_front();
        }
        Some(object)
    }
}

/// Reads whole batches until their size reaches `bytes`, and returns them with their end offset.
fn read(Unstored { log, offsets, .. }: &Unstored, bytes: u64) -> Option<(Vec<Bytes>, i64)> {
    let (mut all, mut end_offset, mut gathered) = (Vec::new(), offsets.start, 0);
    for batches in log.batches(offsets.start, offsets.end) {
        let batches = batches.ok()?;
        if let Some((_, last)) = batch_headers(&batches).last() {
            end_offset = last.end_offset();
        }
        gathered += batches.len() as u64;
        all.push(batches);
        if gathered >= bytes {
            break;
        }
    }
    (end_offset > offsets.start).then_some((all, end_offset))
}
