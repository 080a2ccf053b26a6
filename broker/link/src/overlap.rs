//! Whether the source still has the log that was copied: the last records of the copy are fetched once more, and compared.

use std::time::Duration;

use strandline_client::{Client, ClientError};
use strandline_log::LocalRead;
use strandline_protocol::ErrorCode;
use strandline_protocol::record_batch::{BatchError, RecordBatch};
use strandline_replica::Partition;

use crate::entries::{Entry, entries};

/// Pause before the next look at a batch that is not durable yet.
const DURABLE_PAUSE: Duration = Duration::from_millis(5);

/// Whether a batch of the source has another record than the copy at one of their offsets. What only the object store has here,
/// and what compaction has removed on either side, cannot be compared.
pub(crate) async fn contradicts(copy: &Partition, batch: &RecordBatch) -> Result<bool, BatchError> {
    let offset = batch.header().last_offset().min(copy.log().log_end_offset() - 1);
    if offset < batch.header().base_offset {
        return Ok(false);
    }
    match own_batch(copy, offset).await {
        Some(own) => Ok(differ(&entries(&own)?, &entries(batch)?)),
        None => Ok(false),
    }
}

/// The first partition whose last batch has other records in one cluster than in the other. Both end at `ends`.
pub(crate) async fn different_end(
    topics: [(&Client, &str); 2],
    ends: &[i64],
) -> Result<Option<i32>, ClientError> {
    for (partition, end) in (0..).zip(ends).filter(|(_, end)| **end > 0) {
        let last = |(client, topic)| last_entries(client, topic, partition, *end);
        if differ(&last(topics[0]).await?, &last(topics[1]).await?) {
            return Ok(Some(partition));
        }
    }
    Ok(None)
}

/// Nothing if the records were deleted, or their producer sent bytes that are none.
async fn last_entries(
    client: &Client,
    topic: &str,
    partition: i32,
    end: i64,
) -> Result<Vec<Entry>, ClientError> {
    match client.fetch(topic, partition, end - 1, Duration::ZERO, 1).await {
        Ok(fetched) => {
            let batch = fetched.records.batches().next();
            Ok(batch.and_then(|batch| entries(&batch.ok()?).ok()).unwrap_or_default())
        }
        Err(ClientError::Kafka { code, .. }) if code == ErrorCode::OffsetOutOfRange.code() => {
            Ok(Vec::new())
        }
        Err(error) => Err(error),
    }
}

async fn own_batch(copy: &Partition, offset: i64) -> Option<RecordBatch> {
    while copy.leader_epoch().is_some() {
        let records = match copy.log().read(offset, 1, i64::MAX, true).ok()? {
            LocalRead::Ready(records) => records,
            LocalRead::Disk(plan) => tokio::task::spawn_blocking(|| plan.run()).await.ok()?.ok()?,
        };
        if let Some(batch) = records.batches().next() {
            return batch.ok();
        }
        tokio::time::sleep(DURABLE_PAUSE).await;
    }
    None
}

fn differ(ours: &[Entry], theirs: &[Entry]) -> bool {
    ours.iter().any(|entry| {
        let found = theirs.binary_search_by_key(&entry.offset, |other| other.offset);
        found.is_ok_and(|at| theirs[at].digest != entry.digest)
    })
}
