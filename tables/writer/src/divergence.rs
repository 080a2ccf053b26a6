//! Finds the first offset at which a log differs from what a table has read.

use std::time::Duration;

use anyhow::{Context as _, Result};
use strandline_client::{Client, EARLIEST, Isolation, LATEST};
use strandline_protocol::record_batch::BatchHeader;

use crate::position::Position;

struct Log<'a> {
    client: &'a Client,
    topic: &'a str,
    partition: i32,
}

/// The offset up to which the table's rows of a partition are right. It is `position.end` if all are.
/// `known` is the latest commit that the metadata has.
pub(crate) async fn common_end(
    client: &Client,
    topic: &str,
    partition: i32,
    position: &Position,
    known: i64,
) -> Result<i64> {
    let log = Log { client, topic, partition };
    let (log_start, log_end) = (log.offset(EARLIEST).await?, log.offset(LATEST).await?);
    // Offsets below the log start cannot be compared any more. They were deleted before the restore
    // point, so a branch that the table has met there afterwards belongs to another history.
    if let Some(branch) = position.branched_after(known).filter(|branch| *branch < log_start) {
        return Ok(branch);
    }
    // The table has the offsets below `low`, and none from `high` on.
    let mut high = position.end.min(log_end);
    let mut low = log_start.min(high);
    let mut probe = high - 1;
    while low < high {
        // Compaction may have removed the batch at the probe.
        match log.batch_from(probe).await? {
            Some(batch)
                if position.has(probe.max(batch.base_offset), batch.partition_leader_epoch) =>
            {
                low = batch.end_offset().clamp(probe + 1, high);
            }
            _ => high = probe,
        }
        probe = low + (high - low) / 2;
    }
    if !(log_start..log_end).contains(&high) {
        return Ok(high);
    }
    // A transaction that the table has as committed is aborted if its marker was lost.
    let after = client.fetch_committed(topic, partition, high, 1).await?;
    let undecided = after.aborted.iter().map(|(_, first_offset)| *first_offset).chain([after.end]);
    Ok(undecided.fold(high, i64::min).max(log_start))
}

impl Log<'_> {
    async fn offset(&self, which: i64) -> Result<i64> {
        let offset = self.client.offset_at(self.topic, self.partition, which).await?;
        offset.with_context(|| format!("partition {} has no offsets", self.partition))
    }

    async fn batch_from(&self, offset: i64) -> Result<Option<BatchHeader>> {
        let (Self { client, topic, partition }, all) = (self, Isolation::ReadUncommitted);
        let fetched =
            client.fetch_with(topic, *partition, offset, Duration::from_secs(5), 1, all).await?;
        Ok(fetched.records.batches().next().transpose()?.map(|batch| *batch.header()))
    }
}
