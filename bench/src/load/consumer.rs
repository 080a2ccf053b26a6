//! Reads a topic from the beginning to its end and checks count, order and CRC of everything.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use strandline_protocol::messages::FetchRequest;
use strandline_protocol::record_batch::{BatchError, BatchIter};

use crate::address::Address;
use crate::connection::{Connection, Frame};
use crate::load::{FETCH_VERSION, FETCH_WAIT_MS, end_offsets, fetch_request};

/// Longest wait for the next record.
const TIMEOUT: Duration = Duration::from_secs(60);

/// What was read.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Consumed {
    pub(crate) bytes: u64,
    pub(crate) records: u64,
    pub(crate) elapsed: Duration,
}

impl Consumed {
    /// Batch bytes in 10^6 bytes a second.
    pub(crate) fn megabytes_per_second(&self) -> f64 {
        self.bytes as f64 / 1e6 / self.elapsed.as_secs_f64()
    }
}

/// Reads all partitions of `topic` over one connection until the ends they have now.
pub(crate) fn consume<'a>(
    bootstrap: impl Into<Address<'a>>,
    topic: &str,
    partitions: i32,
) -> Result<Consumed> {
    let bootstrap = bootstrap.into();
    let ends = end_offsets(bootstrap, topic, partitions)?;
    consume_between(bootstrap, topic, (0..).zip(ends.into_iter().map(|end| 0..end)).collect())
}

/// Reads these offsets of each partition, and waits for those that are not written yet.
pub(super) fn consume_between(
    leader: Address<'_>,
    topic: &str,
    wanted: BTreeMap<i32, Range<i64>>,
) -> Result<Consumed> {
    consume_while(leader, topic, wanted, |_, _| true)
}

/// The same, but only as long as `continues` agrees, which sees the totals and the offsets that are left
/// after each fetch.
pub(crate) fn consume_while(
    leader: Address<'_>,
    topic: &str,
    mut wanted: BTreeMap<i32, Range<i64>>,
    mut continues: impl FnMut(&Consumed, &BTreeMap<i32, Range<i64>>) -> bool,
) -> Result<Consumed> {
    let mut connection = Connection::open(leader)?;
    let mut consumed = Consumed { bytes: 0, records: 0, elapsed: Duration::ZERO };
    let (started, mut progressed) = (Instant::now(), Instant::now());
    for fetch in 0.. {
        let unfinished = wanted.iter().filter(|(_, offsets)| !offsets.is_empty());
        let mut positions: Vec<_> =
            unfinished.map(|(partition, offsets)| (*partition, offsets.start)).collect();
        // Each fetch starts with another partition, so that the size limit starves none.
        let Some(first) = usize::checked_rem(fetch, positions.len()) else { break };
        positions.rotate_left(first);
        ensure!(progressed.elapsed() < TIMEOUT, "records are missing");
        let request = fetch_request(topic, positions, FETCH_WAIT_MS);
        let mut frame = Frame::new(&request, FETCH_VERSION)?;
        let id = connection.send(&mut frame)?;
        let answer = connection.receive::<FetchRequest>(id, &frame)?;
        ensure!(answer.error_code == 0, "fetch failed with {}", answer.error_code);
        for partition in answer.responses.iter().flat_map(|topic| &topic.partitions) {
            ensure!(partition.error_code == 0, "fetch failed: {}", partition.error_code);
            let Some(records) = partition.records.as_ref().filter(|records| !records.is_empty())
            else {
                continue;
            };
            let offsets =
                wanted.get_mut(&partition.partition_index).context("unknown partition")?;
            check(records.to_bytes(), &mut offsets.start, &mut consumed)?;
            progressed = Instant::now();
        }
        if !continues(&consumed, &wanted) {
            break;
        }
    }
    consumed.elapsed = started.elapsed();
    Ok(consumed)
}

/// Checks that the batches continue at `position`, moves it, and counts them.
fn check(records: bytes::Bytes, position: &mut i64, consumed: &mut Consumed) -> Result<()> {
    for batch in BatchIter::new(records) {
        let batch = match batch {
            // Kafka cuts the last batch at the limit: it comes whole with the next fetch.
            Err(BatchError::Truncated { .. }) => break,
            other => other?,
        };
        batch.verify_crc()?;
        let header = batch.header();
        ensure!(
            header.base_offset == *position,
            "expected a batch at offset {position}, got one at {}",
            header.base_offset
        );
        *position = header.base_offset + i64::from(header.last_offset_delta) + 1;
        consumed.bytes += batch.bytes().len() as u64;
        consumed.records += u64::try_from(header.records_count)?;
    }
    Ok(())
}
