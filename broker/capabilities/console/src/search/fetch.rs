//! Reads batches together with what became of their transactions.

use std::time::Duration;

use anyhow::Result;
use strandline_admin::reading::{RETRY_PAUSE, Reading};
use strandline_client::{Fetched, Isolation};
use strandline_protocol::record_batch::RecordBatch;

use crate::context::Context;

/// How long a page waits for records that exist, such as those in the object store.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(5);

/// The largest batch after decompression.
pub(super) const BATCH_BYTES_MAX: usize = 32 << 20;

/// Whether consumers with `isolation.level=read_committed` get a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// It is committed, or was written without a transaction.
    Visible,
    Aborted,
    /// Its transaction or an earlier one is still open.
    Pending,
}

#[derive(Debug)]
pub(super) struct Response {
    pub(super) fetched: Fetched,
    is_stable: bool,
}

impl Response {
    /// The batches from `offset` on. There are none only at the end of the partition.
    pub(super) async fn fetch(
        cx: &Context<'_>,
        (topic, partition): (&str, i32),
        offset: i64,
        bytes_max: i32,
    ) -> Result<Self> {
        // Only this isolation tells which transactions were aborted, but it ends at an open one.
        let (client, isolation, wait) = (&cx.client, Isolation::ReadCommitted, Duration::ZERO);
        let mut reading = Reading { client, topic, partition, isolation, bytes_max, wait };
        let clock = &cx.console.options.clock;
        let deadline = clock.monotonic() + DELIVERY_TIMEOUT;
        loop {
            let is_stable = reading.isolation == Isolation::ReadCommitted;
            match reading.attempt(offset).await? {
                Some(fetched)
                    if is_stable
                        && fetched.records.is_empty()
                        && offset < fetched.high_watermark =>
                {
                    reading.isolation = Isolation::ReadUncommitted;
                }
                Some(fetched) => return Ok(Self { fetched, is_stable }),
                None if clock.monotonic() < deadline => tokio::time::sleep(RETRY_PAUSE).await,
                None => return Err(reading.undelivered(offset).await.into()),
            }
        }
    }

    pub(super) fn batches(&self) -> Result<impl Iterator<Item = (RecordBatch, Outcome)>> {
        Ok(self.fetched.batches()?.into_iter().map(|(batch, is_aborted)| {
            let outcome = match (is_aborted, self.is_stable) {
                (true, _) => Outcome::Aborted,
                (false, true) => Outcome::Visible,
                (false, false) => Outcome::Pending,
            };
            (batch, outcome)
        }))
    }
}
