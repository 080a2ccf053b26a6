//! Checks that the source still has the log that was copied, by fetching the last copied records
//! again and comparing them.

use std::time::Duration;

use strandline_log::LocalRead;
use strandline_protocol::record_batch::{BatchError, RecordBatch};
use strandline_replica::Partition;
use strandline_supervisor::host::spawn_blocking;

use crate::entries::{BatchLimit, Entry, entries};

/// Polling interval for a batch that is not durable yet.
const DURABILITY_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Whether a batch of the source and the copy have different records at the same offset. Records
/// that this cluster has only in the object store, or that compaction has removed on either side,
/// cannot be compared.
pub(crate) async fn contradicts(
    copy: &Partition,
    batch: &RecordBatch,
    limit: BatchLimit,
) -> Result<bool, BatchError> {
    let offset = batch.header().last_offset().min(copy.log().log_end_offset() - 1);
    if offset < batch.header().base_offset {
        return Ok(false);
    }
    match own_batch(copy, offset).await {
        Some(own) => Ok(differ(&entries(&own, limit)?, &entries(batch, limit)?)),
        None => Ok(false),
    }
}

async fn own_batch(copy: &Partition, offset: i64) -> Option<RecordBatch> {
    while copy.leader_epoch().is_some() {
        let records = match copy.log().read(offset, 1, i64::MAX, true).ok()? {
            LocalRead::Ready(records) => records,
            LocalRead::Disk(plan) => spawn_blocking(|| plan.run()).await.ok()?.ok()?,
        };
        if let Some(batch) = records.batches().next() {
            return batch.ok();
        }
        tokio::time::sleep(DURABILITY_POLL_INTERVAL).await;
    }
    None
}

fn differ(ours: &[Entry], theirs: &[Entry]) -> bool {
    ours.iter().any(|entry| {
        let found = theirs.binary_search_by_key(&entry.offset, |other| other.offset);
        found.is_ok_and(|at| theirs[at].digest != entry.digest)
    })
}
