//! Reads partitions side by side, so that their records come in the order of time.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use bytes::BytesMut;
use strandline_admin::reading::Reading;
use strandline_client::{Client, Isolation};
use strandline_protocol::record_batch::{
    BatchHeader, RecordBatch, RecordBatchBuilder, TimestampType, patch_base_offset,
};

use crate::slow_read;

const FETCH_BYTES_MAX: i32 = 4 << 20;

/// Maximum size of a decompressed batch.
const BATCH_BYTES_MAX: usize = 256 << 20;

/// The committed records of a topic between two offsets of each partition.
pub(super) struct History {
    client: Arc<Client>,
    topic: String,
    partitions: Vec<PartitionHistory>,
}

struct PartitionHistory {
    partition: i32,
    /// Offsets that were not fetched.
    left: Range<i64>,
    /// First offset that is wanted of the first batch.
    from: i64,
    batches: VecDeque<RecordBatch>,
}

/// Records of one partition, as a producer sends them.
pub(super) struct Part {
    pub(super) topic: String,
    pub(super) partition: i32,
    /// Time of the first record.
    pub(super) timestamp: i64,
    pub(super) records: u64,
    /// The batch as it was, for destinations that want to know where records come from.
    pub(super) origin: RecordBatch,
    /// The offsets to replay from `origin`.
    pub(super) offsets: Range<i64>,
}

impl History {
    pub(super) fn new(client: Arc<Client>, topic: String) -> Self {
        Self { client, topic, partitions: Vec::new() }
    }

    pub(super) fn add(&mut self, partition: i32, offsets: Range<i64>) {
        let from = offsets.start;
        let batches = VecDeque::new();
        self.partitions.push(PartitionHistory { partition, left: offsets, from, batches });
    }

    /// The batch with the earliest time; `None` at the end.
    pub(super) async fn next(&mut self) -> Result<Option<Part>> {
        for partition in &mut self.partitions {
            partition.fill(&self.client, &self.topic).await?;
        }
        let first = |partition: &&mut PartitionHistory| {
            partition.batches.front().map_or(i64::MAX, |batch| time(batch.header()))
        };
        let waiting = self.partitions.iter_mut().filter(|partition| !partition.batches.is_empty());
        let Some(partition) = waiting.min_by_key(first) else {
            return Ok(None);
        };
        let Some(origin) = partition.batches.pop_front() else {
            return Ok(None);
        };
        let header = *origin.header();
        let end = header.end_offset().min(partition.left.end);
        let offsets = partition.from.max(header.base_offset)..end;
        partition.from = end;
        let is_whole = offsets == (header.base_offset..header.end_offset());
        let records = match is_whole {
            true => u64::try_from(header.records_count).unwrap_or(0),
            false => {
                let records = origin.records(BATCH_BYTES_MAX)?;
                let wanted = records.iter().filter_map(Result::ok);
                wanted.filter(|record| offsets.contains(&record.offset)).count() as u64
            }
        };
        Ok(Some(Part {
            topic: self.topic.clone(),
            partition: partition.partition,
            timestamp: time(&header),
            records,
            origin,
            offsets,
        }))
    }
}

impl PartitionHistory {
    /// Fetches until there is a batch, or the end.
    async fn fill(&mut self, client: &Client, topic: &str) -> Result<()> {
        while self.batches.is_empty() && !self.left.is_empty() {
            let offset = self.left.start;
            let (partition, isolation) = (self.partition, Isolation::ReadCommitted);
            let (bytes_max, wait) = (FETCH_BYTES_MAX, Duration::ZERO);
            let reading = Reading { client, topic, partition, isolation, bytes_max, wait };
            let fetched = slow_read::fetch(&reading, offset).await?;
            let last = fetched.records.batches().filter_map(Result::ok).last();
            // If no batch was returned, the remaining offsets belong to open transactions.
            let end = last.map_or(self.left.end, |batch| batch.header().end_offset());
            let wanted = |batch: &RecordBatch| {
                batch.header().end_offset() > offset && batch.header().base_offset < self.left.end
            };
            self.batches.extend(fetched.committed()?.into_iter().filter(wanted));
            self.left.start = end.min(self.left.end);
        }
        Ok(())
    }
}

/// The time of the first record; of compacted batches that of the last one, because nothing else is
/// known.
fn time(header: &BatchHeader) -> i64 {
    let has_first = header.attributes.timestamp_type() == TimestampType::CreateTime
        && !header.attributes.has_delete_horizon();
    if has_first { header.base_timestamp } else { header.max_timestamp }
}

impl Part {
    /// The wanted records as a batch of a producer; `None` if compaction has left none. Timestamps,
    /// keys and headers stay.
    pub(super) fn to_produce(&self) -> Result<Option<BytesMut>> {
        let header = self.origin.header();
        if self.records == 0 {
            return Ok(None);
        }
        let is_as_sent = self.offsets == (header.base_offset..header.end_offset())
            && header.attributes.timestamp_type() == TimestampType::CreateTime
            && !header.attributes.has_delete_horizon()
            && header.validate_for_produce().is_ok();
        if is_as_sent {
            let mut batch = BytesMut::from(&self.origin.bytes()[..]);
            patch_base_offset(&mut batch, 0);
            return Ok(Some(batch));
        }
        let mut batch = RecordBatchBuilder::new(header.attributes.codec()?);
        for record in &self.origin.records(BATCH_BYTES_MAX)? {
            let record = record?;
            if self.offsets.contains(&record.offset) {
                let headers: Vec<_> = record.headers().collect();
                batch.append(record.timestamp, record.key, record.value, &headers)?;
            }
        }
        Ok(Some(BytesMut::from(&batch.build()?[..])))
    }

    /// Calls `see` with each wanted record.
    pub(super) fn for_each(
        &self,
        mut see: impl FnMut(&strandline_protocol::record_batch::RecordView<'_>) -> Result<()>,
    ) -> Result<()> {
        for record in &self.origin.records(BATCH_BYTES_MAX)? {
            let record = record?;
            if self.offsets.contains(&record.offset) {
                see(&record)?;
            }
        }
        Ok(())
    }
}
