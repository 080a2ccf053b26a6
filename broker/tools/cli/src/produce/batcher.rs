//! Collects the records of `produce` into rounds of at most one batch per partition.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use strandline_admin::json_record::JsonRecord;
use strandline_admin::partitioner::by_key;
use strandline_input::{Bytes, Record};
use strandline_protocol::clock::{Clock as _, SystemClock};
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::{HEADER_LEN, RecordBatchBuilder};
use strandline_resources::random_bytes;
use tokio::sync::mpsc;

use super::dry_run;
use crate::arguments::Produce;
use crate::expiry::Expiry;
use crate::output::assignment;
use crate::schema::Encoders;

const BATCH_BYTES_MAX: usize = 1_000_000;
const ROUND_BYTES_MAX: usize = 8 << 20;

/// Records without a key go to the next partition after this many bytes.
const TURN_BYTES: usize = 64 << 10;

/// The most that a record, or one of its headers, takes beside its contents.
const OVERHEAD_BYTES: usize = 32;

/// How long a record waits for others if the input pauses.
const LINGER: Duration = Duration::from_millis(10);

const PACE_MIN: Duration = Duration::from_millis(2);

#[derive(Debug, Default)]
pub(super) struct Round {
    pub(super) batches: BTreeMap<i32, RecordBatchBuilder>,
    /// Where its first record is in the input.
    pub(super) place: String,
    /// Whether it was ended by its size, so that more is likely to follow.
    pub(super) is_full: bool,
    /// Those of its records that a dry run shows.
    pub(super) shown: Vec<JsonRecord>,
    /// The counts since the start.
    pub(super) left_out: u64,
    pub(super) expiry: Expiry,
}

pub(super) struct Batcher {
    /// What messages about the current input begin with.
    pub(super) input_name: String,
    topic: String,
    /// The command that changes the topic's configs, for advice.
    alter: String,
    partitions: usize,
    partition: Option<i32>,
    key: Option<Vec<u8>>,
    has_plain_keys: bool,
    headers: Vec<(Vec<u8>, Vec<u8>)>,
    tombstones: bool,
    codec: Codec,
    batch_bytes: usize,
    encoders: Encoders,
    pace: Option<Pace>,
    /// How many more records a dry run shows.
    to_show: usize,
    clock: SystemClock,
    rounds: mpsc::Sender<Round>,
    round: Round,
    round_bytes: usize,
    began: Instant,
    /// The bytes of records without a key, from a random start so that short inputs are spread too.
    turn: usize,
}

impl Batcher {
    /// `limit` is the size of the largest batch that the topic accepts.
    pub(super) fn new(
        arguments: &Produce,
        (partitions, limit): (usize, usize),
        encoders: Encoders,
        expiry: Expiry,
        rounds: mpsc::Sender<Round>,
    ) -> Result<Self> {
        let header =
            |text: &String| assignment(text).map(|(name, value)| (name.into(), value.into()));
        Ok(Self {
            input_name: String::new(),
            topic: arguments.topic.clone(),
            alter: format!(
                "strandline topic{} alter {}",
                arguments.bootstrap.suggested(),
                arguments.topic
            ),
            partitions,
            partition: arguments.partition,
            key: arguments.key.clone().map(String::into_bytes),
            has_plain_keys: arguments.key.is_some() || arguments.key_field.is_some(),
            headers: arguments.headers.iter().map(header).collect::<Result<_>>()?,
            tombstones: arguments.tombstones,
            codec: arguments.compression,
            // Compression makes random bytes a little larger.
            batch_bytes: BATCH_BYTES_MAX.min(limit - limit / 32),
            encoders,
            pace: arguments.rate.filter(|_| !arguments.dry_run).map(Pace::new),
            to_show: if arguments.dry_run { dry_run::SHOWN_RECORDS } else { 0 },
            clock: SystemClock::default(),
            rounds,
            round: Round { expiry, ..Round::default() },
            round_bytes: 0,
            began: Instant::now(),
            turn: usize::from(u16::from_ne_bytes(random_bytes())) * TURN_BYTES,
        })
    }

    pub(super) fn add(&mut self, mut record: Record<'_>) -> Result<()> {
        self.round.left_out += u64::from(record.is_uncommitted);
        if record.is_uncommitted || self.encoders.skips(&record) {
            return Ok(());
        }
        let line = record.line;
        if let Some(timestamp) = record.timestamp {
            let checked = self.round.expiry.check(timestamp, self.clock.unix_millis(), &self.alter);
            checked.with_context(|| format!("line {line}"))?;
        }
        record.key = self.key.clone().map(Bytes::Owned).or(record.key);
        record.value.take_if(|value| self.tombstones && value.is_empty());
        let shown = (self.to_show > 0).then(|| dry_run::shown(&record));
        self.encoders
            .encode(&mut record, self.has_plain_keys)
            .with_context(|| format!("line {line}"))?;
        let own = self
            .headers
            .iter()
            .map(|(name, value)| (name.clone().into(), Some(value.clone().into())));
        record.headers.extend(own);
        let (key, value) = (record.key.as_deref(), record.value.as_deref());
        let headers: Vec<_> =
            record.headers.iter().map(|(name, value)| (&**name, value.as_deref())).collect();
        let size = |name: Option<&[u8]>, value: Option<&[u8]>| {
            OVERHEAD_BYTES + name.map_or(0, <[u8]>::len) + value.map_or(0, <[u8]>::len)
        };
        let bytes =
            size(key, value) + headers.iter().map(|it| size(Some(it.0), it.1)).sum::<usize>();
        let partition = self.choose(&record, bytes)?;
        let held = self.round.batches.get(&partition).map_or(HEADER_LEN, RecordBatchBuilder::len);
        if self.round_bytes > 0
            && (held + bytes > self.batch_bytes || self.round_bytes > ROUND_BYTES_MAX)
        {
            self.round.is_full = true;
            self.send()?;
        }
        if self.round_bytes == 0 {
            (self.began, self.round.place) =
                (Instant::now(), format!("{}line {line}", self.input_name));
        }
        let timestamp = record.timestamp.unwrap_or_else(|| self.clock.unix_millis());
        let batch = self
            .round
            .batches
            .entry(partition)
            .or_insert_with(|| RecordBatchBuilder::new(self.codec));
        batch.append(timestamp, key, value, &headers)?;
        if let Some(shown) = shown {
            self.to_show -= 1;
            self.round.shown.push(shown);
        }
        self.round_bytes += bytes;
        if bytes > self.batch_bytes {
            // It goes alone, so that a refusal names its line.
            self.send()?;
        }
        if let Some(wait) = self.pace.as_mut().and_then(Pace::step) {
            self.flush()?;
            std::thread::sleep(wait);
        }
        Ok(())
    }

    fn choose(&mut self, record: &Record<'_>, bytes: usize) -> Result<i32> {
        let index = match (self.partition.or(record.partition), &record.key) {
            (Some(partition), _) => {
                let exists = usize::try_from(partition).is_ok_and(|at| at < self.partitions);
                ensure!(
                    exists,
                    "line {}: {} has no partition {partition}",
                    record.line,
                    self.topic
                );
                return Ok(partition);
            }
            (None, Some(key)) => by_key(key, self.partitions),
            (None, None) => {
                let index = self.turn / TURN_BYTES % self.partitions;
                self.turn += (bytes - OVERHEAD_BYTES + 8).min(TURN_BYTES);
                index
            }
        };
        Ok(i32::try_from(index)?)
    }

    /// How long the records so far may still wait for more.
    pub(super) fn linger(&self) -> Duration {
        LINGER.saturating_sub(self.began.elapsed())
    }

    pub(super) fn flush(&mut self) -> Result<()> {
        if self.round_bytes > 0 {
            self.turn = (self.turn + 1).next_multiple_of(TURN_BYTES);
        }
        self.send()
    }

    fn send(&mut self) -> Result<()> {
        let next =
            Round { left_out: self.round.left_out, expiry: self.round.expiry, ..Round::default() };
        self.round_bytes = 0;
        self.rounds
            .blocking_send(std::mem::replace(&mut self.round, next))
            .ok()
            .context("it has stopped")
    }
}

/// A limit of records per second.
struct Pace {
    interval: Duration,
    next: Instant,
}

impl Pace {
    fn new(per_second: u32) -> Self {
        Self { interval: Duration::from_secs(1) / per_second, next: Instant::now() }
    }

    /// Counts a record; returns how long to wait before the next one.
    fn step(&mut self) -> Option<Duration> {
        self.next += self.interval;
        let wait = self.next.saturating_duration_since(Instant::now());
        // Shorter sleeps cost more in overhead than they last.
        (wait >= PACE_MIN).then_some(wait)
    }
}
