//! Finds records in the partitions of a topic, merged by time.
//!
//! A search runs in steps of a fraction of a second, one per request. The only state between steps
//! is one offset per partition, which is carried in the URL of the next step. A search therefore
//! stops as soon as the browser stops requesting it.

mod fetch;
pub(crate) mod whole;

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use strandline_admin::offsets::{Target, range};
use strandline_admin::record_filter::RecordFilter;
use strandline_admin::time_range::TimeRange;
use strandline_protocol::record_batch::RecordView;
use strandline_registry::Decoder;
use strandline_schema::Part;

pub(crate) use self::fetch::Outcome;
use self::fetch::{BATCH_BYTES_MAX, Response};
pub(crate) use self::whole::{Decoded, Whole};
use crate::context::Context;
use crate::html::bytes::Excerpt;

/// A step reads no more after this time.
const STEP: Duration = Duration::from_millis(300);

/// Partitions that are read at once.
const CONCURRENCY: usize = 8;

/// Bytes that are asked for at once, of all partitions together, and at least of one.
const FETCH_BYTES: usize = 2 << 20;
const FETCH_BYTES_MIN: usize = 64 << 10;

/// Logs can only be read forwards, so a newest-first search reads windows of offsets. A window
/// grows or shrinks to stay between these sizes.
const WINDOW_BYTES_MIN: usize = 1 << 20;
const WINDOW_BYTES_MAX: usize = 16 << 20;

/// Records that wait for their turn, of all partitions together.
const WAITING_MAX: usize = 4_000;

const KEY_BYTES: usize = 40;
const VALUE_BYTES: usize = 120;

/// A record in a list.
#[derive(Debug)]
pub(crate) struct Found {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) timestamp: i64,
    pub(crate) key: Option<Excerpt>,
    pub(crate) value: Option<Excerpt>,
    /// The size of the value as it is stored.
    pub(crate) value_bytes: Option<usize>,
    /// Whether a part is shown as its schema decodes it.
    pub(crate) is_decoded: bool,
    pub(crate) outcome: Outcome,
}

#[derive(Debug)]
pub(crate) struct Search<'a> {
    pub(crate) cx: &'a Context<'a>,
    pub(crate) topic: &'a str,
    pub(crate) filter: RecordFilter,
    /// Whether it goes from the newest records to older ones.
    pub(crate) is_backward: bool,
    /// Where it begins in each partition.
    pub(crate) starts: BTreeMap<i32, Target>,
    /// The offsets before which a backward search ends; by default the start of each partition.
    pub(crate) floors: BTreeMap<i32, i64>,
    /// The step ends when it has found this many records.
    pub(crate) wanted: usize,
}

#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) found: Vec<Found>,
    /// Where this step began.
    pub(crate) starts: Vec<(i32, i64)>,
    /// Where the next step begins, in the partitions that have more.
    pub(crate) next: Vec<(i32, i64)>,
    /// Offsets that were searched in this step, and that are left.
    pub(crate) searched: u64,
    pub(crate) left: u64,
}

/// A search in one partition.
#[derive(Debug)]
struct Reader {
    partition: i32,
    /// The offsets that are not read yet.
    low: i64,
    high: i64,
    /// Where the search began.
    start: i64,
    /// How many offsets there were at first.
    offsets: u64,
    /// The offsets of the next window.
    window: i64,
    /// The time of the record that was read last.
    time: Option<i64>,
    /// In the order of the search.
    found: VecDeque<Found>,
}

impl Search<'_> {
    pub(crate) async fn step(&self) -> Result<Step> {
        let console = self.cx.console;
        let _place = console.searches.enter(&self.cx.user.share()).await;
        let starts =
            stream::iter(self.starts.clone()).map(|(partition, start)| self.open(partition, start));
        let mut readers: Vec<Reader> = starts.buffered(CONCURRENCY).try_collect().await?;
        let deadline = console.options.clock.monotonic() + STEP;
        let mut found = Vec::new();
        while found.len() < self.wanted
            && let Some(reader) = self.next_reader(&mut readers)
        {
            match reader.found.pop_front() {
                Some(record) => found.push(record),
                None if console.options.clock.monotonic() >= deadline => break,
                None => self.read(reader).await?,
            }
        }
        let starts = readers.iter().map(|reader| (reader.partition, reader.start)).collect();
        let mut step = Step { found, starts, next: Vec::new(), searched: 0, left: 0 };
        for reader in readers {
            let (low, high) = match reader.found.front() {
                Some(waiting) if self.is_backward => (reader.low, waiting.offset + 1),
                Some(waiting) => (waiting.offset, reader.high),
                None => (reader.low, reader.high),
            };
            step.left += high.abs_diff(low);
            step.searched += reader.offsets.saturating_sub(high.abs_diff(low));
            if low < high {
                step.next.push((reader.partition, if self.is_backward { high } else { low }));
            }
        }
        Ok(step)
    }

    /// The partition whose next record may come first.
    fn next_reader<'a>(&self, readers: &'a mut [Reader]) -> Option<&'a mut Reader> {
        let open = readers.iter_mut().filter(|of| !of.found.is_empty() || of.low < of.high);
        open.min_by_key(|reader| {
            let time = reader.found.front().map(|record| record.timestamp).or(reader.time);
            time.map(|time| if self.is_backward { time.saturating_neg() } else { time })
        })
    }

    async fn open(&self, partition: i32, start: Target) -> Result<Reader> {
        let Range { start: first, end } = range(&self.cx.client, self.topic, partition).await?;
        let at = start.offset(&self.cx.client, self.topic, partition, first..end).await?;
        let floor =
            self.floors.get(&partition).map_or(first, |floor| (*floor).clamp(first, at.max(first)));
        let (low, high) = if self.is_backward { (floor, at) } else { (at.min(end), end) };
        let window =
            if self.filter.selects_all() { i64::try_from(self.waiting_max())? } else { 1_024 };
        let offsets = high.abs_diff(low);
        let mut reader = Reader {
            partition,
            low,
            high,
            start: at,
            offsets,
            window,
            time: None,
            found: VecDeque::new(),
        };
        if low < high {
            self.read(&mut reader).await?;
        }
        Ok(reader)
    }

    /// Records that one partition may have waiting.
    fn waiting_max(&self) -> usize {
        (WAITING_MAX / self.starts.len().max(1)).min(self.wanted).max(1)
    }

    /// Reads more from a partition that has no buffered records.
    async fn read(&self, reader: &mut Reader) -> Result<()> {
        if !self.is_backward {
            let scan = self.fetch(self.scan(reader, reader.low)).await?;
            (reader.low, reader.found) = (scan.offset.min(reader.high), scan.found);
            reader.time = scan.times.map(|(_, last)| last).or(reader.time);
            let has_missed = reader.time.is_some_and(|time| !self.filter.includes_time(time));
            if let Some(times) =
                self.filter.times.clone().filter(|_| has_missed && reader.low < reader.high)
            {
                let range = TimeRange { client: &self.cx.client, topic: self.topic, times };
                let next = range.skip(reader.partition, reader.low).await?;
                reader.low = next.map_or(reader.high, |next| next.min(reader.high));
            }
            return Ok(());
        }
        let mut low = reader.high.saturating_sub(reader.window).max(reader.low);
        let mut scan = self.scan(reader, low);
        while scan.offset < reader.high {
            if scan.bytes > WINDOW_BYTES_MAX && reader.window > 1 {
                reader.window = (reader.window / 16).max(1);
                low = reader.high.saturating_sub(reader.window).max(reader.low);
                scan = self.scan(reader, low);
            }
            scan = self.fetch(scan).await?;
        }
        if scan.bytes < WINDOW_BYTES_MIN {
            reader.window = reader.window.saturating_mul(4);
        }
        (reader.high, reader.time) = match scan.found.front() {
            // Older matches in this window may have been dropped to make room for these.
            Some(oldest) if scan.found.len() == scan.keep => {
                (oldest.offset, Some(oldest.timestamp))
            }
            _ => (low, scan.times.map(|(first, _)| first).or(reader.time)),
        };
        reader.found = scan.found.into_iter().rev().collect();
        Ok(())
    }

    fn scan(&self, reader: &Reader, offset: i64) -> Scan {
        Scan {
            filter: self.filter.clone(),
            decoder: self.cx.decoder(self.topic),
            is_backward: self.is_backward,
            keep: self.waiting_max(),
            partition: reader.partition,
            offset,
            end: reader.high,
            bytes: 0,
            times: None,
            found: VecDeque::new(),
        }
    }

    async fn fetch(&self, mut scan: Scan) -> Result<Scan> {
        let bytes = i32::try_from((FETCH_BYTES / self.starts.len().max(1)).max(FETCH_BYTES_MIN))?;
        let (topic, partition) = (self.topic, scan.partition);
        let response = Response::fetch(self.cx, (topic, partition), scan.offset, bytes).await?;
        ensure!(
            !response.fetched.records.is_empty(),
            "{topic}-{partition} has changed; search again"
        );
        let scanning = self.cx.console.blocking.run(move || scan.add(&response).map(|()| scan));
        scanning.await.context("the records cannot be read")?
    }
}

/// Consecutive offsets of a partition, read forwards.
#[derive(Debug)]
struct Scan {
    filter: RecordFilter,
    decoder: Decoder,
    is_backward: bool,
    /// How many of the selected records are kept: the first in the order of the search.
    keep: usize,
    partition: i32,
    offset: i64,
    end: i64,
    bytes: usize,
    /// Of the first and the last record.
    times: Option<(i64, i64)>,
    found: VecDeque<Found>,
}

impl Scan {
    fn add(&mut self, response: &Response) -> Result<()> {
        let bytes_max = self.bytes + WINDOW_BYTES_MAX;
        for (batch, outcome) in response.batches()? {
            if !batch.header().attributes.is_control() {
                for record in &batch.records(BATCH_BYTES_MAX)? {
                    let record = record?;
                    if record.offset >= self.end {
                        break;
                    }
                    if record.offset >= self.offset && !self.take(&record, outcome) {
                        return Ok(());
                    }
                }
            }
            self.offset = self.offset.max(batch.header().end_offset());
            // Small batches can be large after decompression.
            if self.offset >= self.end || self.bytes > bytes_max {
                break;
            }
        }
        Ok(())
    }

    /// Returns whether to continue.
    fn take(&mut self, record: &RecordView<'_>, outcome: Outcome) -> bool {
        self.offset = record.offset + 1;
        self.bytes += record.size;
        self.times =
            Some((self.times.map_or(record.timestamp, |(first, _)| first), record.timestamp));
        let [key, value] = Part::BOTH.map(|part| Some(self.decoder.decode(record, part)?.ok()?.1));
        // Decoding is part of the work that a step limits.
        self.bytes += [&key, &value].into_iter().flatten().map(String::len).sum::<usize>();
        let value_bytes = record.value.map(<[u8]>::len);
        if self.filter.selects(record, key.as_deref(), value.as_deref()) {
            let record = record.showing(key.as_deref(), value.as_deref());
            if self.found.len() == self.keep {
                self.found.pop_front();
            }
            self.found.push_back(Found {
                partition: self.partition,
                offset: record.offset,
                timestamp: record.timestamp,
                key: record.key.map(|key| Excerpt::new(key, KEY_BYTES)),
                value: record.value.map(|value| Excerpt::new(value, VALUE_BYTES)),
                value_bytes,
                is_decoded: key.is_some() || value.is_some(),
                outcome,
            });
        }
        self.is_backward || self.found.len() < self.keep
    }
}
