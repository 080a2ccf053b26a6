//! Random histories of a keyed log in the store: uploads, compaction, retention, new leaders, lost
//! answers, passes that end anywhere. After every step a consumer with `read_committed` finds the
//! table of a log that was never compacted, and in the end nothing is in the store that the
//! manifest does not refer to.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures::StreamExt;
use object_store::ObjectStore;
use parking_lot::Mutex;
use proptest::prelude::*;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use strandline_log::LINKED_PRODUCER_IDS;
use strandline_protocol::Uuid;
use strandline_protocol::clock::Clock;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::{
    BatchHeader, ControlRecord, RecordBatchBuilder, TransactionMarker, patch_base_offset,
    patch_leader_epoch,
};
use strandline_tiering::{
    CompactionHost, EpochStart, Keys, ParsedKey, ProducersAtEnd, SegmentSource, Tier,
    TierCompactionOptions, TierOptions,
};

use crate::support::{CLUSTER, CommitFault, Fixture, MemoryLog, options, tp};

/// None, two of this cluster, and two of Apache Kafka, whose markers lack the first offset.
const PRODUCERS: [i64; 5] = [0, 1, 2, LINKED_PRODUCER_IDS, LINKED_PRODUCER_IDS + 1];

const DELETE_RETENTION_MS: i64 = 100_000;

fn small(seed: u64) -> TierOptions {
    TierOptions {
        tail_entries_max: 3,
        page_entries_max: 4,
        put_bytes_max: 3_000,
        part_bytes: 2_000,
        orphan_grace: Duration::ZERO,
        seed: Some(seed),
        ..options()
    }
}

/// What a reader must find at an offset.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Row {
    key: Vec<u8>,
    value: Option<Vec<u8>>,
    /// The transaction that it is in.
    transaction: Option<usize>,
}

#[derive(Debug, Clone, Copy)]
struct Transaction {
    first_offset: i64,
    /// Offset of the marker, and whether it commits.
    marker: Option<(i64, bool)>,
}

/// The log as it was written.
#[derive(Debug, Default)]
struct KeyedLog {
    batches: Vec<(BatchHeader, Bytes)>,
    rows: BTreeMap<i64, Row>,
    transactions: Vec<Transaction>,
    /// Transactions without a marker, by producer.
    open: HashMap<i64, usize>,
    end_offset: i64,
}

impl KeyedLog {
    fn add(&mut self, batch: Bytes, leader_epoch: i32) {
        let mut bytes = batch.to_vec();
        patch_base_offset(&mut bytes, self.end_offset);
        patch_leader_epoch(&mut bytes, leader_epoch);
        let header = BatchHeader::parse(&bytes).unwrap();
        self.end_offset = header.end_offset();
        self.batches.push((header, bytes.into()));
    }

    /// First offset of the oldest transaction that has no marker below `end`.
    fn undecided(&self, end: i64) -> Option<i64> {
        let began = self.transactions.iter().filter(|t| t.first_offset < end);
        let open = began.filter(|t| t.marker.is_none_or(|(at, _)| at >= end));
        open.map(|t| t.first_offset).min()
    }

    fn is_committed(&self, row: &Row) -> bool {
        let transaction = row.transaction.map(|at| self.transactions[at]);
        transaction.is_none_or(|t| t.marker.is_some_and(|(_, committed)| committed))
    }
}

/// A part of a [`KeyedLog`].
struct Segment {
    batches: Vec<Bytes>,
    range: std::ops::Range<i64>,
    epochs: Vec<EpochStart>,
    open_transaction_offset: Option<i64>,
}

impl SegmentSource for Segment {
    fn base_offset(&self) -> i64 {
        self.range.start
    }

    fn end_offset(&self) -> i64 {
        self.range.end
    }

    fn size_bytes(&self) -> u64 {
        self.batches.iter().map(|batch| batch.len() as u64).sum()
    }

    fn max_timestamp(&self) -> i64 {
        -1
    }

    fn leader_epochs(&self) -> Vec<EpochStart> {
        self.epochs.clone()
    }

    fn producers(&self) -> Result<ProducersAtEnd, String> {
        let snapshot = Bytes::from(format!("producers at {}", self.range.end));
        Ok(ProducersAtEnd { snapshot, open_transaction_offset: self.open_transaction_offset })
    }

    fn batches(&self) -> strandline_tiering::SourceBatches {
        Box::new(self.batches.clone().into_iter().map(Ok))
    }
}

/// Ends a pass after so many steps.
struct Host {
    left: Mutex<u32>,
}

#[async_trait]
impl CompactionHost for Host {
    fn local_log(&self) -> Option<Arc<strandline_log::PartitionLog>> {
        None
    }

    async fn run(&self, work: Box<dyn FnOnce() + Send>) {
        work();
    }

    async fn worked(&self, _: u64) -> bool {
        tokio::task::yield_now().await;
        let mut left = self.left.lock();
        *left = left.saturating_sub(1);
        *left > 0
    }
}

/// What the histories have been through.
#[derive(Debug, Default)]
struct Coverage {
    passes: AtomicU64,
    ended: AtomicU64,
    failed: AtomicU64,
    expired: AtomicU64,
}

struct World<'a> {
    coverage: &'a Coverage,
    rng: SmallRng,
    fixture: Fixture,
    leader: Arc<Tier>,
    log: KeyedLog,
    epoch: i32,
    epochs: Vec<EpochStart>,
    log_start: i64,
    value: u64,
}

impl<'a> World<'a> {
    fn new(seed: u64, coverage: &'a Coverage) -> Self {
        let rng = SmallRng::seed_from_u64(seed);
        let faults = Mutex::new(SmallRng::seed_from_u64(seed ^ 1));
        let log = MemoryLog::with_plan(move |_| match faults.lock().random_range(0..60) {
            0 => Some(CommitFault::Lost),
            1 => Some(CommitFault::AnswerLost),
            2 => Some(CommitFault::Late),
            _ => None,
        });
        let store = Arc::new(object_store::memory::InMemory::new());
        let fixture = Fixture::over(store, log, small(seed));
        let leader = Arc::clone(&fixture.tier);
        let epochs = vec![EpochStart { leader_epoch: 0, start_offset: 0 }];
        let log = KeyedLog::default();
        Self { coverage, rng, fixture, leader, log, epoch: 0, epochs, log_start: 0, value: 0 }
    }

    fn append(&mut self) {
        for _ in 0..self.rng.random_range(1..12) {
            let producer = PRODUCERS[self.rng.random_range(0..PRODUCERS.len())];
            let open = self.log.open.get(&producer).copied();
            if let Some(at) = open.filter(|_| self.rng.random_range(0..3) == 0) {
                self.end_transaction(producer, at);
                continue;
            }
            let mut builder = RecordBatchBuilder::new(Codec::ALL[self.rng.random_range(0..5)]);
            let is_transactional = open.is_some() || (producer > 0 && self.rng.random_bool(0.3));
            if producer > 0 {
                builder = builder.producer(producer, 0, 0);
            }
            let mut transaction = open;
            if is_transactional {
                builder = builder.transactional();
                let first_offset = self.log.end_offset;
                transaction = transaction.or_else(|| {
                    self.log.transactions.push(Transaction { first_offset, marker: None });
                    Some(self.log.transactions.len() - 1)
                });
                transaction.map(|at| self.log.open.insert(producer, at));
            }
            for at in 0..self.rng.random_range(1..8) {
                self.value += 1;
                let key = format!("key {}", self.rng.random_range(0..12)).into_bytes();
                let padding = "x".repeat(self.rng.random_range(0..60));
                let value = format!("{} {padding}", self.value).into_bytes();
                let value = self.rng.random_bool(0.8).then_some(value);
                builder.append(1, Some(&key), value.as_deref(), &[]).unwrap();
                let row = Row { key, value, transaction };
                self.log.rows.insert(self.log.end_offset + at, row);
            }
            self.log.add(builder.build().unwrap(), self.epoch);
        }
    }

    fn end_transaction(&mut self, producer: i64, at: usize) {
        let committed = self.rng.random_bool(0.5);
        let (decision_index, first_offset) = match producer {
            LINKED_PRODUCER_IDS.. => (-1, -1),
            _ => (1, self.log.transactions[at].first_offset),
        };
        let marker =
            TransactionMarker { committed, coordinator_epoch: 0, decision_index, first_offset };
        self.log.transactions[at].marker = Some((self.log.end_offset, committed));
        self.log.open.remove(&producer);
        self.log.add(marker.to_batch(producer, 0, 1).unwrap(), self.epoch);
    }

    /// Uploads up to the last stable offset, if that goes well.
    async fn upload(&mut self, is_all: bool) {
        let stable = self.log.undecided(i64::MAX).unwrap_or(self.log.end_offset);
        let base = self.leader.tiered_end_offset(tp(0));
        let ends = self.log.batches.iter().map(|(header, _)| header.end_offset());
        let ends: Vec<i64> = ends.filter(|end| *end > base && *end <= stable).collect();
        let some = self.rng.random_range(0..ends.len().max(1));
        let end = if is_all { ends.last() } else { ends.get(some) };
        let Some(end) = end.copied() else {
            return;
        };
        let within = |header: &BatchHeader| (base..end).contains(&header.base_offset);
        let batches = self.log.batches.iter().filter(|(header, _)| within(header));
        let segment = Segment {
            batches: batches.map(|(_, bytes)| bytes.clone()).collect(),
            range: base..end,
            epochs: self.epochs.clone(),
            open_transaction_offset: self.log.undecided(end),
        };
        let uploaded = self.leader.upload(tp(0), self.epoch, Arc::new(segment)).await;
        self.coverage.failed.fetch_add(uploaded.is_err().into(), Ordering::Relaxed);
    }

    async fn compact(&mut self) {
        let is_patient = self.rng.random_bool(0.7);
        let left = if is_patient { u32::MAX } else { self.rng.random_range(1..12) };
        let has_small_map = self.rng.random_range(0..4) == 0;
        let options = TierCompactionOptions {
            end_offset: None,
            now_ms: self.fixture.clock.unix_millis(),
            delete_retention_ms: DELETE_RETENTION_MS,
            lag_ms: 0,
            deletes_below: if self.rng.random_bool(0.8) { i64::MAX } else { 0 },
            key_bytes_max: if has_small_map { 24 * 6 } else { 1 << 20 },
            message_bytes_max: usize::MAX,
            spill: self.rng.random_bool(0.5).then(|| (std::env::temp_dir(), 24 * 12)),
            segment_bytes: self.rng.random_range(100..8_000),
            retention_ms: None,
        };
        let tombstones = self.tombstones().await;
        let host = Host { left: Mutex::new(left) };
        let first = self.leader.compact_first_object(tp(0), self.epoch, options.clone(), &host);
        if let Ok(Some(_)) = first.await {
            assert_eq!(self.leader.record_below(tp(0), self.log_start).await.unwrap(), None);
        }
        let done = self.leader.compact(tp(0), self.epoch, options, &host).await;
        let add = |counter: &AtomicU64, is: bool| counter.fetch_add(is.into(), Ordering::Relaxed);
        add(&self.coverage.failed, done.is_err());
        add(&self.coverage.ended, matches!(done, Ok(None)) && !is_patient);
        add(&self.coverage.expired, self.tombstones().await < tombstones);
        let Ok(Some(done)) = done else {
            return;
        };
        add(&self.coverage.passes, true);
        let clean_end = self.leader.dirtiness(tp(0)).unwrap().clean_end_offset;
        assert!(clean_end >= done.end_offset, "{clean_end} after {done:?}");
        let mut seen = HashSet::new();
        for (offset, row) in self.consume().await {
            let is_first = offset >= clean_end || seen.insert(row.key.clone());
            assert!(is_first, "{offset}: {row:?} is not the first of its key below {clean_end}");
        }
    }

    async fn tombstones(&self) -> usize {
        self.consume().await.iter().filter(|(_, row)| row.value.is_none()).count()
    }

    /// Reads everything whose transactions are decided in the store, as a consumer with
    /// `read_committed` does.
    async fn consume(&self) -> Vec<(i64, Row)> {
        let end = self.leader.tiered_end_offset(tp(0));
        let range = self.leader.range(tp(0)).unwrap();
        let start = range.map_or(end, |range| range.start_offset).max(self.log_start);
        let end = self.log.undecided(end).unwrap_or(end);
        let (mut next, mut found) = (start, Vec::new());
        let (mut skipped, mut seen) = (HashSet::new(), HashSet::new());
        while next < end {
            let records = self.leader.read(tp(0), next, 700, i64::MAX).await.unwrap();
            assert!(!records.is_empty(), "nothing at {next} of {end}");
            let last = records.batches().last().unwrap().unwrap().header().end_offset();
            let aborted = self.leader.aborted_transactions(tp(0), next, last).await.unwrap();
            for batch in records.batches() {
                let batch = batch.unwrap();
                let header = *batch.header();
                assert!(header.base_offset <= next && next < header.end_offset(), "{header:?}");
                let begun = aborted.iter().filter(|a| a.first_offset <= header.last_offset());
                for aborted in begun {
                    if seen.insert((aborted.producer_id, aborted.first_offset)) {
                        skipped.insert(aborted.producer_id);
                    }
                }
                let from = std::mem::replace(&mut next, header.end_offset());
                if header.attributes.is_control() {
                    let marker = ControlRecord::of_batch(batch.bytes());
                    if matches!(marker, Some(ControlRecord::EndTransaction(m)) if !m.committed) {
                        skipped.remove(&header.producer_id);
                    }
                    continue;
                }
                // The broker finds the outcome of a linked transaction by reading ahead.
                let is_aborted = skipped.contains(&header.producer_id)
                    || header.producer_id >= LINKED_PRODUCER_IDS
                        && !self.log.is_committed(&self.log.rows[&header.base_offset]);
                if header.attributes.is_transactional() && is_aborted {
                    continue;
                }
                for record in &batch.records(1 << 20).unwrap() {
                    let record = record.unwrap();
                    let row = Row {
                        key: record.key.unwrap().to_vec(),
                        value: record.value.map(<[u8]>::to_vec),
                        transaction: None,
                    };
                    if (from..end).contains(&record.offset) {
                        found.push((record.offset, row));
                    }
                }
            }
        }
        found
    }

    /// Checks that the store agrees with the log.
    async fn check(&self) {
        let tiered_end = self.leader.tiered_end_offset(tp(0));
        let range = self.leader.range(tp(0)).unwrap();
        let start = range.map_or(tiered_end, |range| range.start_offset).max(self.log_start);
        let end = self.log.undecided(tiered_end).unwrap_or(tiered_end).max(start);
        let mut table = BTreeMap::new();
        for (offset, row) in self.log.rows.range(start..end) {
            if self.log.is_committed(row) {
                table.insert(&row.key, (*offset, &row.value));
            }
        }
        table.retain(|_, (_, value)| value.is_some());
        let consumed = self.consume().await;
        let mut found = BTreeMap::new();
        for (offset, row) in &consumed {
            let written = &self.log.rows[offset];
            let same = written.key == row.key && written.value == row.value;
            assert!(same && self.log.is_committed(written), "{offset}: {row:?} of {written:?}");
            found.insert(&row.key, (*offset, &row.value));
        }
        found.retain(|_, (_, value)| value.is_some());
        assert_eq!(found, table, "[{start}, {end})");
    }

    async fn retain(&mut self) {
        let end = self.leader.tiered_end_offset(tp(0));
        if self.rng.random_bool(0.3) && end > self.log_start {
            self.log_start += self.rng.random_range(0..=(end - self.log_start) / 4);
            self.fixture.log.set_log_start(tp(0), self.log_start);
        }
        let retained = self.leader.retain(tp(0), self.epoch, self.log_start).await;
        let collected = self.fixture.collect(tp(0)).await;
        self.coverage.failed.fetch_add(retained.and(collected).is_err().into(), Ordering::Relaxed);
    }

    /// Another leader takes over without the old one knowing.
    fn lead(&mut self) {
        self.epoch += 1;
        self.epochs
            .push(EpochStart { leader_epoch: self.epoch, start_offset: self.log.end_offset });
        self.fixture.log.set_leader_epoch(tp(0), self.epoch);
        let (store, log) = (self.fixture.store.clone(), self.fixture.log.clone());
        let clock = self.fixture.clock.clone();
        self.leader = Tier::open(store, small(self.rng.random()), log, clock);
    }

    async fn step(&mut self) {
        self.append();
        match self.rng.random_range(0..100) {
            0..55 => self.upload(false).await,
            55..80 => self.compact().await,
            80..88 => self.retain().await,
            88..92 => {
                let _ = self.leader.sweep(tp(0), self.epoch, Default::default()).await;
            }
            92..96 => self.fixture.clock.advance(Duration::from_secs(20 * 3600)),
            _ => self.lead(),
        }
        self.check().await;
    }

    /// After everything is over the store has what the manifest refers to, and nothing else.
    async fn finish(&mut self) {
        for (producer, at) in self.log.open.clone() {
            self.end_transaction(producer, at);
        }
        while self.leader.tiered_end_offset(tp(0)) < self.log.end_offset {
            self.upload(true).await;
        }
        self.lead();
        self.fixture.clock.advance(Duration::from_secs(30 * 24 * 3600));
        while self.leader.retain(tp(0), self.epoch, self.log_start).await.is_err() {}
        self.fixture.collect(tp(0)).await.unwrap();
        self.leader.sweep(tp(0), self.epoch, Default::default()).await.unwrap();
        self.fixture.collect(tp(0)).await.unwrap();
        let entries = self.leader.segments(tp(0), 0, usize::MAX).await.unwrap();
        let known: HashSet<Uuid> = entries.iter().map(|entry| entry.object_id).collect();
        let mut listing = self.fixture.store.list(None);
        let mut stored = HashSet::new();
        while let Some(meta) = listing.next().await {
            let key = Keys::new(CLUSTER).parse(tp(0), &meta.unwrap().location);
            if let Some(ParsedKey::Segment { id, base_offset, .. }) = key {
                // One that lies across the log start stays until that has passed it.
                if base_offset >= self.log_start || known.contains(&id) {
                    stored.insert(id);
                }
            }
        }
        assert_eq!(stored, known);
        self.check().await;
    }
}

#[test]
fn a_compacted_history_tells_the_same_as_the_log() {
    let coverage = Coverage::default();
    let cases = ProptestConfig {
        cases: strandline_seeds::amount(3, 80),
        max_shrink_iters: 0,
        ..ProptestConfig::default()
    };
    proptest!(cases, |(seed in any::<u64>())| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        runtime.block_on(async {
            let mut world = World::new(seed, &coverage);
            for _ in 0..80 {
                world.step().await;
            }
            world.finish().await;
        });
    });
    let all = [&coverage.passes, &coverage.ended, &coverage.failed, &coverage.expired];
    let is_complete = all.iter().all(|counter| counter.load(Ordering::Relaxed) > 0);
    assert!(is_complete, "not reached: {coverage:?}");
}
