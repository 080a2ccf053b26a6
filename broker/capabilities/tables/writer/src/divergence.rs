//! Finds the first offset at which a log differs from what a table has read.

use std::collections::HashMap;
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context as _, Result};
use strandline_client::{Client, EARLIEST, Isolation, LATEST};
use strandline_protocol::record_batch::BatchHeader;

use crate::limits::Limits;
use crate::position::Position;
use crate::reader::FETCH_BYTES;

struct Log<'a> {
    client: &'a Client,
    topic: &'a str,
    partition: i32,
}

/// The offset up to which the table's rows of a partition are right, which is `position.end` if all
/// are, and the offsets of the log. `known` is the latest commit that the metadata has. The
/// transactions below `decided_end` are known to have kept their outcomes. After a restore,
/// `point_end` is how far the table had read at the restore point.
pub(crate) async fn common_end(
    (client, limits): (&Client, &Limits),
    topic: &str,
    partition: i32,
    position: &Position,
    known: i64,
    decided_end: Option<i64>,
    point_end: Option<i64>,
) -> Result<(i64, Range<i64>)> {
    let log = Log { client, topic, partition };
    let (log_start, log_end) = (log.offset(EARLIEST).await?, log.offset(LATEST).await?);
    // Offsets below the log start cannot be compared any more. They were deleted before the restore
    // point, so a branch that the table has met there afterwards belongs to another history.
    if let Some(branch) = position.branched_after(known).filter(|branch| *branch < log_start) {
        return Ok((branch, log_start..log_end));
    }
    // The table has the offsets below `low`, and none from `high` on.
    let mut high = position.end.min(log_end);
    // A restore aborts the transactions that were committed after its point, and their batches keep
    // their epochs. Compaction or a gap can hide such an abort, so no later transaction is trusted.
    if let Some(doubtful) = point_end.and_then(|end| position.marks.transactional_from(end)) {
        high = high.min(doubtful.max(log_start));
    }
    let mut low = log_start.min(high);
    let mut probe = high - 1;
    while low < high {
        // Compaction may have removed the batch at the probe.
        match log.batches_from(probe, 1).await?.0.first() {
            Some(batch)
                if position.has(probe.max(batch.base_offset), batch.partition_leader_epoch) =>
            {
                low = batch.end_offset().clamp(probe + 1, high);
            }
            _ => high = probe,
        }
        probe = low + (high - low) / 2;
    }
    if high <= log_start || (Some(high) == decided_end && high < log_end) {
        return Ok((high, log_start..log_end));
    }
    // A transaction whose marker was lost may be decided the other way.
    let start = position.marks.search_start(high).max(log_start);
    let mut end = log.first_open(start..high, limits).await?.unwrap_or(high);
    if high < log_end {
        // Compaction may already have removed the records of those that were aborted.
        let after = client.fetch_committed(topic, partition, high, 1).await?;
        end = after.aborted.iter().map(|(_, first_offset)| *first_offset).fold(end, i64::min);
    }
    Ok((end.max(log_start), log_start..log_end))
}

impl Log<'_> {
    async fn offset(&self, which: i64) -> Result<i64> {
        let offset = self.client.offset_at(self.topic, self.partition, which).await?;
        offset.with_context(|| format!("partition {} has no offsets", self.partition))
    }

    /// The first offset of the transactions that have records in `offsets`, but no marker.
    async fn first_open(&self, mut offsets: Range<i64>, limits: &Limits) -> Result<Option<i64>> {
        let mut open = HashMap::new();
        while !offsets.is_empty() {
            let (batches, bytes) = self.batches_from(offsets.start, FETCH_BYTES).await?;
            limits.pay(bytes).await;
            let last = batches.last().with_context(|| {
                format!("partition {} has no records from offset {}", self.partition, offsets.start)
            })?;
            offsets.start = last.end_offset();
            for batch in batches.iter().filter(|batch| batch.base_offset < offsets.end) {
                if batch.attributes.is_control() {
                    open.remove(&batch.producer_id);
                } else if batch.attributes.is_transactional() {
                    open.entry(batch.producer_id).or_insert(batch.base_offset);
                }
            }
        }
        Ok(open.into_values().min())
    }

    /// The headers of the batches in one fetch, and its size.
    async fn batches_from(&self, offset: i64, bytes: i32) -> Result<(Vec<BatchHeader>, usize)> {
        let (Self { client, topic, partition }, all) = (self, Isolation::ReadUncommitted);
        let fetched = client
            .fetch_with(topic, *partition, offset, Duration::from_secs(5), bytes, all)
            .await?;
        let batches = fetched.records.batches().collect::<Result<Vec<_>, _>>()?;
        let bytes = batches.iter().map(|batch| batch.bytes().len()).sum();
        Ok((batches.iter().map(|batch| *batch.header()).collect(), bytes))
    }
}
