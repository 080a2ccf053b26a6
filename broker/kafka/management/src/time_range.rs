//! Finds the records of a range of time, for `replay`, `consume` and the console.
//!
//! Timestamps are not ordered, so a newer record does not end a range. A reader goes on to the end of
//! each partition, and lets the broker skip what its indexes know to have other times.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context as _, Result};
use strandline_client::{Client, Isolation, LATEST, OffsetQuery};
use tokio::time::Instant;

use crate::reading::{BATCH_BYTES_MAX, RETRY_PAUSE, Reading};

const FETCH_BYTES: i32 = 1 << 20;

/// How long a search waits for records that exist.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(30);

/// The records of a topic with some timestamps.
#[derive(Debug, Clone)]
pub struct TimeRange<'a> {
    pub client: &'a Client,
    pub topic: &'a str,
    pub times: Range<i64>,
}

/// The timestamps from one time up to another. `None` if both are missing, which also includes the
/// records without a timestamp.
pub fn times(from: Option<i64>, to: Option<i64>) -> Option<Range<i64>> {
    from.or(to).map(|_| from.unwrap_or(0)..to.unwrap_or(i64::MAX))
}

impl TimeRange<'_> {
    /// The offset from `offset` on before which no record is in the range; `None` if none after it is.
    pub async fn skip(&self, partition: i32, offset: i64) -> Result<Option<i64>> {
        if self.times.start < 0 {
            return Ok(Some(offset));
        }
        let query = OffsetQuery {
            from_offset: offset,
            before_timestamp: self.times.end,
            ..OffsetQuery::at(self.times.start)
        };
        let found = self.client.offsets(self.topic, &[partition], query).await?;
        // Apache Kafka searches from the start.
        Ok(found.get(&partition).map(|found| offset.max(*found)))
    }

    /// Whether a transaction that is open at `offsets.start` keeps a record of the range from readers
    /// of committed records.
    pub async fn is_held_back(&self, partition: i32, offsets: Range<i64>) -> Result<bool> {
        let Self { client, topic, .. } = *self;
        let (isolation, wait) = (Isolation::ReadUncommitted, Duration::ZERO);
        let reading = Reading { client, topic, partition, isolation, bytes_max: FETCH_BYTES, wait };
        let (mut next, mut deadline) = (offsets.start, Instant::now() + DELIVERY_TIMEOUT);
        while let Some(offset) = self.skip(partition, next).await?.filter(|it| *it < offsets.end) {
            let Some(fetched) = reading.attempt(offset).await? else {
                if Instant::now() >= deadline {
                    return Err(reading.undelivered(offset).await.into());
                }
                tokio::time::sleep(RETRY_PAUSE).await;
                continue;
            };
            let batches = fetched.batches()?;
            let end = batches.last().map(|(batch, _)| batch.header().end_offset());
            next =
                end.with_context(|| format!("{topic}-{partition} now ends at offset {offset}"))?;
            deadline = Instant::now() + DELIVERY_TIMEOUT;
            for (batch, _) in batches.iter().filter(|(it, _)| !it.header().attributes.is_control())
            {
                for record in &batch.records(BATCH_BYTES_MAX)? {
                    let record = record?;
                    if offsets.contains(&record.offset) && self.times.contains(&record.timestamp) {
                        return Ok(true);
                    }
                }
            }
        }
        Ok(false)
    }
}

/// Ends the offsets of each partition before its first open transaction, if no record with one of
/// `times` follows. Returns the first partition where one does, with the offset of the transaction.
pub async fn end_before_transactions(
    client: &Client,
    topic: &str,
    times: Option<&Range<i64>>,
    ranges: &mut BTreeMap<i32, Range<i64>>,
) -> Result<Option<(i32, i64)>> {
    let partitions: Vec<i32> = ranges.keys().copied().collect();
    let query = OffsetQuery { isolation: Isolation::ReadCommitted, ..OffsetQuery::at(LATEST) };
    let range = times.map(|times| TimeRange { client, topic, times: times.clone() });
    for (partition, stable) in client.offsets(topic, &partitions, query).await? {
        let Some(offsets) = ranges.get_mut(&partition) else { continue };
        let unstable = stable.max(offsets.start)..offsets.end;
        match &range {
            _ if unstable.is_empty() => {}
            Some(range) if !range.is_held_back(partition, unstable.clone()).await? => {
                offsets.end = unstable.start
            }
            _ => return Ok(Some((partition, stable))),
        }
    }
    Ok(None)
}
