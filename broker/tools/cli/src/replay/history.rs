//! Reads partitions side by side, so that their records come in the order of time.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, VecDeque};
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context as _, Result};
use strandline_admin::reading::Reading;
use strandline_admin::time_range::TimeRange;
use strandline_client::{Client, Fetched, Isolation};
use strandline_protocol::record_batch::RecordBatch;

use super::part::{Part, Selection};
use crate::selector::Selector;
use crate::slow_read;

/// The size of a partition's fetch, and of those of all partitions, which fit into one response.
const FETCH_BYTES: Range<usize> = 64 << 10..4 << 20;
const BUFFER_BYTES: usize = 32 << 20;
const FETCH_PARTITIONS_MAX: usize = BUFFER_BYTES / FETCH_BYTES.start;

/// The committed records of a topic within some offsets that a filter selects.
pub(super) struct History<'a> {
    source: Source<'a>,
    partitions: Vec<PartitionHistory>,
    /// The partitions that have a record, by its time.
    next: BinaryHeap<Reverse<(i64, usize)>>,
    /// The partitions whose next record is not known.
    unknown: Vec<usize>,
}

struct Source<'a> {
    client: &'a Client,
    topic: &'a str,
    selector: &'a mut Selector,
    fetch_bytes: i32,
}

struct PartitionHistory {
    partition: i32,
    offsets: Range<i64>,
    /// The first offset that was not fetched.
    position: i64,
    batches: VecDeque<RecordBatch>,
    current: Option<Selection>,
    /// Whether the last batch had no record of the wanted offsets and times.
    has_missed: bool,
}

impl<'a> History<'a> {
    pub(super) fn new(
        client: &'a Client,
        topic: &'a str,
        offsets: BTreeMap<i32, Range<i64>>,
        selector: &'a mut Selector,
    ) -> Self {
        let fetch_bytes =
            (BUFFER_BYTES / offsets.len().max(1)).clamp(FETCH_BYTES.start, FETCH_BYTES.end);
        let fetch_bytes = i32::try_from(fetch_bytes).unwrap_or(i32::MAX);
        let history = |(partition, offsets): (i32, Range<i64>)| PartitionHistory {
            partition,
            position: offsets.start,
            offsets,
            batches: VecDeque::new(),
            current: None,
            has_missed: false,
        };
        Self {
            source: Source { client, topic, selector, fetch_bytes },
            unknown: (0..offsets.len()).collect(),
            partitions: offsets.into_iter().map(history).collect(),
            next: BinaryHeap::new(),
        }
    }

    /// The earliest record, with those of its batch that are at most `span_ms` later; `None` at
    /// the end.
    pub(super) async fn next(&mut self, span_ms: i64) -> Result<Option<Part>> {
        while let Some(index) = self.unknown.pop() {
            if self.partitions[index].needs_fetch() {
                self.fetch_all(index).await?;
            }
            let timestamp = self.partitions[index].advance(&mut self.source).await?;
            self.next.extend(timestamp.map(|timestamp| Reverse((timestamp, index))));
        }
        let Some(Reverse((_, index))) = self.next.pop() else {
            return Ok(None);
        };
        self.unknown.push(index);
        let PartitionHistory { partition, current, .. } = &mut self.partitions[index];
        Ok(current.as_mut().and_then(|current| current.take(*partition, span_ms)))
    }

    /// Fetches for the partition at `first`, and for all others that will soon need it. One after the
    /// other, each would wait for the object store.
    async fn fetch_all(&mut self, first: usize) -> Result<()> {
        let Source { client, topic, fetch_bytes, .. } = self.source;
        let (before, after) = self.partitions.split_at(first);
        let low = after
            .iter()
            .chain(before)
            .filter(|it| it.has_room(fetch_bytes.unsigned_abs() as usize / 2));
        let positions: Vec<_> =
            low.map(|it| (it.partition, it.position)).take(FETCH_PARTITIONS_MAX).collect();
        let fetching =
            client.fetch_available(topic, &positions, fetch_bytes, Isolation::ReadCommitted);
        for (partition, fetched) in Box::pin(fetching).await {
            if let Ok(at) = self.partitions.binary_search_by_key(&partition, |it| it.partition) {
                self.partitions[at].add(topic, &fetched)?;
            }
        }
        Ok(())
    }
}

impl PartitionHistory {
    /// Whether its next record is not among those that were fetched.
    fn needs_fetch(&self) -> bool {
        self.current.as_ref().and_then(Selection::timestamp).is_none() && self.has_room(0)
    }

    /// Whether it continues with the next offset, and has at most `bytes` waiting.
    fn has_room(&self, bytes: usize) -> bool {
        let mut sizes = self.batches.iter().map(|batch| batch.bytes().len());
        self.position < self.offsets.end
            && !self.has_missed
            && sizes.try_fold(bytes, usize::checked_sub).is_some()
    }

    /// Reads up to the next wanted record, and returns its time; `None` at the end.
    async fn advance(&mut self, source: &mut Source<'_>) -> Result<Option<i64>> {
        loop {
            if let Some(timestamp) = self.current.as_ref().and_then(Selection::timestamp) {
                return Ok(Some(timestamp));
            }
            if let Some(batch) = self.batches.pop_front() {
                let selection =
                    Selection::new(self.partition, batch, &self.offsets, source.selector).await?;
                self.has_missed = !selection.is_in_range;
                self.current = Some(selection);
            } else if self.position >= self.offsets.end {
                self.current = None;
                return Ok(None);
            } else if std::mem::take(&mut self.has_missed) {
                self.skip(source).await?;
            } else {
                self.fetch(source).await?;
            }
        }
    }

    /// Moves past the records that the broker knows to have other times.
    async fn skip(&mut self, source: &Source<'_>) -> Result<()> {
        let Source { client, topic, .. } = *source;
        if let Some(times) = source.selector.filter.times.clone() {
            let next =
                TimeRange { client, topic, times }.skip(self.partition, self.position).await?;
            self.position = next.unwrap_or(self.offsets.end);
        }
        Ok(())
    }

    async fn fetch(&mut self, source: &Source<'_>) -> Result<()> {
        let Source { client, topic, fetch_bytes: bytes_max, .. } = *source;
        let (partition, offset, isolation) =
            (self.partition, self.position, Isolation::ReadCommitted);
        let reading =
            Reading { client, topic, partition, isolation, bytes_max, wait: Duration::ZERO };
        self.add(topic, &slow_read::fetch(&reading, offset).await?)
    }

    /// Takes the response to a fetch at its position.
    fn add(&mut self, topic: &str, fetched: &Fetched) -> Result<()> {
        let (partition, offset) = (self.partition, self.position);
        let last = fetched.records.batches().filter_map(Result::ok).last();
        let end = last.map(|batch| batch.header().end_offset()).filter(|end| *end > offset);
        self.position = end.with_context(|| {
            format!(
                "{topic}-{partition} now ends at offset {offset}, before the replay is complete"
            )
        })?;
        self.batches.extend(fetched.committed()?);
        Ok(())
    }
}
