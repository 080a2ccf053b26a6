//! Reads a partition as a consumer does, without a foreign client.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use strandline_client::{Client, EARLIEST, LATEST};

/// Longest wait for the next batch.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(60);

/// A fetch at a gap at the end of a log takes this long.
const FETCH_WAIT: Duration = Duration::from_millis(100);

const FETCH_BYTES: i32 = 4 << 20;

/// Kafka's `isolation.level`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Isolation {
    ReadUncommitted,
    ReadCommitted,
}

/// A record whose key and value are text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) offset: i64,
    pub(crate) key: String,
    /// `None` for a tombstone.
    pub(crate) value: Option<String>,
}

/// All records up to the high watermark. No transaction may stay open.
pub(crate) async fn read(
    client: &Client,
    topic: &str,
    partition: i32,
    isolation: Isolation,
) -> Result<Vec<Record>> {
    read_counting(client, (topic, partition), isolation, &mut 0).await
}

/// The same, and adds the size of all batches that arrive to `received`, also before an error.
pub(crate) async fn read_counting(
    client: &Client,
    (topic, partition): (&str, i32),
    isolation: Isolation,
    received: &mut u64,
) -> Result<Vec<Record>> {
    let offset_at =
        async |time| client.offset_at(topic, partition, time).await?.context("no offset");
    let (mut next, end) = (offset_at(EARLIEST).await?, offset_at(LATEST).await?);
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let (mut records, mut progress) = (Vec::new(), Instant::now());
    while next < end {
        let fetched = match isolation {
            Isolation::ReadCommitted => {
                client.fetch_committed(topic, partition, next, FETCH_BYTES).await?
            }
            Isolation::ReadUncommitted => {
                client.fetch(topic, partition, next, FETCH_WAIT, FETCH_BYTES).await?
            }
        };
        *received += fetched.records.len() as u64;
        let (mut coming, mut aborting) = (fetched.aborted, BTreeSet::new());
        for batch in fetched.records.batches() {
            let batch = batch?;
            let header = batch.header();
            let begun = coming.extract_if(.., |(_, first)| *first <= header.last_offset());
            aborting.extend(begun.map(|(producer, _)| producer));
            let is_aborted =
                header.attributes.is_transactional() && aborting.contains(&header.producer_id);
            if header.attributes.is_control() {
                aborting.remove(&header.producer_id);
            } else if !is_aborted {
                for record in &batch.records(usize::MAX)? {
                    let record = record?;
                    let (key, value) =
                        (text(record.key.unwrap_or_default()), record.value.map(text));
                    records.extend((record.offset >= next).then_some(Record {
                        offset: record.offset,
                        key,
                        value,
                    }));
                }
            }
            (next, progress) = (header.end_offset(), Instant::now());
        }
        ensure!(progress.elapsed() < PROGRESS_TIMEOUT, "{topic}-{partition}: nothing at {next}");
    }
    Ok(records)
}
