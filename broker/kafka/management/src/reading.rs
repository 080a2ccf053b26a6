//! Fetches that tell the end of a partition from records that do not arrive.
//!
//! A broker answers with no records and no error while it waits for the object store. A reader that
//! takes this for the end loses records, and one that only retries hangs without a word.

use std::time::Duration;

use strandline_client::{Client, ClientError, Fetched, Isolation};

use crate::topics::EARLIEST_LOCAL;

/// Maximum size of a decompressed batch.
pub const BATCH_BYTES_MAX: usize = 256 << 20;

/// The pause after an empty response, which a broker may send at once.
pub const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// The records at an offset exist, but have not arrived in time.
#[derive(Debug, thiserror::Error)]
#[error("offset {offset} of {topic}-{partition} {}", match .is_in_store {
    true => "is in the object store, which is unavailable or slow; see: strandline status",
    false => "exists, but the broker does not deliver it; see: strandline status",
})]
pub struct Undelivered {
    topic: String,
    partition: i32,
    offset: i64,
    is_in_store: bool,
}

/// How to read one partition.
#[derive(Debug, Clone, Copy)]
pub struct Reading<'a> {
    pub client: &'a Client,
    pub topic: &'a str,
    pub partition: i32,
    pub isolation: Isolation,
    pub bytes_max: i32,
    /// How long the broker waits for new records at the end of the partition.
    pub wait: Duration,
}

impl Reading<'_> {
    /// The batches from `offset` on; there are none only at the end of the partition. `None` if they
    /// have not arrived yet.
    pub async fn attempt(&self, offset: i64) -> Result<Option<Fetched>, ClientError> {
        let Self { client, topic, partition, isolation, bytes_max, wait } = *self;
        match client.fetch_with(topic, partition, offset, wait, bytes_max, isolation).await {
            Ok(fetched) if fetched.records.is_empty() && offset < fetched.end => Ok(None),
            Err(error) if error.is_storage_error() => Ok(None),
            fetched => fetched.map(Some),
        }
    }

    /// The error for records that have not arrived.
    pub async fn undelivered(&self, offset: i64) -> Undelivered {
        let Self { client, topic, partition, .. } = *self;
        let local_start = client.offset_at(topic, partition, EARLIEST_LOCAL).await;
        let is_in_store = local_start.is_ok_and(|start| start > Some(offset));
        Undelivered { topic: topic.to_owned(), partition, offset, is_in_store }
    }
}
