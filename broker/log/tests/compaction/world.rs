//! Two logs, and what happens to them.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use strandline_log::compaction::{Compaction, CompactionError, CompactionOptions, Progress};
use strandline_log::disk::sim::{SimDisk, SimRng};
use strandline_log::{
    AppendError, AppendOrigin, Appended, FatalHook, Journal, JournalOptions, PartitionLog,
    PartitionLogOptions, ProducerState, TransactionEnd,
};
use strandline_protocol::clock::{Clock as _, ManualClock};
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::{RecordBatchBuilder, batch_headers};

use crate::consumer::{Delivered, consume, consume_range, same_table};
use crate::settings::{LONG_MS, TopicSettings, any_codec, change_broker};
use crate::support::tp;

/// What the seeds have been through.
#[derive(Debug, Default)]
pub(crate) struct Coverage {
    passes: AtomicU64,
    /// Passes in whose middle the power went.
    cut: AtomicU64,
    several_files: AtomicU64,
    small_maps: AtomicU64,
    /// Passes after which a tombstone was gone.
    expired: AtomicU64,
    recycled: AtomicU64,
    /// Batches that are many times as large after decompression.
    large: AtomicU64,
    /// Starts with other options.
    restarts: AtomicU64,
    /// Passes over records without a key, of a time when the topic was not compacted.
    keyless: AtomicU64,
    /// Consumers that went from the start to the end while the log was compacted, in time.
    followed: AtomicU64,
}

impl Coverage {
    pub(crate) fn is_complete(&self) -> bool {
        let all = [
            &self.passes,
            &self.cut,
            &self.several_files,
            &self.small_maps,
            &self.expired,
            &self.recycled,
            &self.large,
            &self.restarts,
            &self.keyless,
            &self.followed,
        ];
        all.iter().all(|counter| counter.load(Ordering::Relaxed) > 0)
    }
}

fn count(counter: &AtomicU64, condition: bool) {
    let _ = counter.fetch_add(condition.into(), Ordering::Relaxed);
}

/// A consumer that reads the log in steps. It misses no deletion if it needs less than `delete.retention.ms`.
struct Follower {
    next: i64,
    since_ms: i64,
    /// The shortest `delete.retention.ms` of a pass since.
    retention_ms: i64,
    delivered: Vec<Delivered>,
}

struct World<'a> {
    coverage: &'a Coverage,
    rng: SimRng,
    disk: SimDisk,
    options: JournalOptions,
    journal: Arc<Journal>,
    log: Arc<PartitionLog>,
    /// The log that is never compacted.
    twin: Arc<PartitionLog>,
    twin_journal: Arc<Journal>,
    epoch: i32,
    high_watermark: i64,
    /// Ends of the batches.
    ends: Vec<i64>,
    clock: Arc<ManualClock>,
    settings: TopicSettings,
    follower: Option<Follower>,
    tag: u64,
    /// Transactions that were ended.
    decisions: i64,
    keys: u64,
    /// With transactions or with power failures: recovery does not restore every open transaction yet.
    has_transactions: bool,
}

pub(crate) fn run(seed: u64, options: &JournalOptions, coverage: &Coverage) -> Result<(), String> {
    let mut rng = SimRng::new(seed);
    let disk = SimDisk::new(rng.next_u64(), 40 * (64 << 10));
    if rng.one_in(2) {
        disk.refuse_direct();
    }
    let mut options = options.clone();
    options.fatal = FatalHook::new(|_| {});
    options.prealloc_bytes = rng.below(3) * (64 << 10);
    let clock = Arc::new(ManualClock::new(1_700_000_000_000));
    let settings = TopicSettings::default();
    let twin_journal = open(
        &SimDisk::new(1, 64 << 20),
        &clock,
        &JournalOptions {
            file_size_bytes: 1 << 20,
            first_file_size_bytes: 1 << 20,
            ..options.clone()
        },
    )?;
    let twin = create(&twin_journal, &settings)?;
    let journal = open(&disk, &clock, &options)?;
    let log = create(&journal, &settings)?;
    log.flush().map_err(|e| e.to_string())?;
    let keys = 2 + rng.below(30);
    let has_transactions = rng.one_in(2);
    let mut world = World {
        coverage,
        rng,
        disk,
        options,
        journal,
        log,
        twin,
        twin_journal,
        epoch: 1,
        high_watermark: 0,
        ends: Vec::new(),
        clock,
        settings,
        follower: None,
        tag: 0,
        decisions: 0,
        keys,
        has_transactions,
    };
    for step in 0..150 + world.rng.below(300) {
        world.step().map_err(|e| format!("step {step}: {e}"))?;
        if world.disk.is_down() || world.journal.is_stopped() {
            world.recover().map_err(|e| format!("step {step}, recovery: {e}"))?;
        }
    }
    world.check()
}

fn open(
    disk: &SimDisk,
    clock: &Arc<ManualClock>,
    options: &JournalOptions,
) -> Result<Arc<Journal>, String> {
    let opened = Journal::open(Arc::new(disk.clone()), Arc::clone(clock) as _, options.clone());
    let (journal, report) = opened.map_err(|error| format!("cannot open: {error:?}"))?;
    if report.is_damaged() {
        return Err(format!("damage without a flaw: {report:?}"));
    }
    Ok(journal)
}

/// The log of the topic, or the one that there is with other options.
fn create(journal: &Journal, settings: &TopicSettings) -> Result<Arc<PartitionLog>, String> {
    journal.create_log(tp(0), settings.log.clone()).map_err(|e| e.to_string())
}

impl World<'_> {
    fn trace(&self, what: impl FnOnce() -> String) {
        if std::env::var_os("STRANDLINE_TRACE").is_some() {
            let (start, end) = (self.log.local_log_start_offset(), self.log.log_end_offset());
            println!("[{start}, {end}) hw {}: {}", self.high_watermark, what());
        }
    }

    fn step(&mut self) -> Result<(), String> {
        match self.rng.below(100) {
            0..44 => self.append(),
            44..47 => self.change_settings(),
            47..50 => self.read_on(),
            50..58 => self.marker(),
            58..70 => {
                while self.journal.step() {}
                let durable = self.log.durable_end_offset();
                let least = self.high_watermark;
                let ends = self.ends.iter().filter(|end| (least..=durable).contains(end));
                let ends: Vec<i64> = ends.copied().collect();
                let chosen = usize::try_from(self.rng.below(ends.len() as u64 + 1)).unwrap();
                self.high_watermark = ends.get(chosen).copied().unwrap_or(least);
                Ok(())
            }
            70..80 => {
                let before = self.journal.stats().files_recycled;
                let _ = self.journal.maintain();
                let after = self.journal.stats().files_recycled;
                count(&self.coverage.recycled, after > before);
                Ok(())
            }
            80..83 => {
                self.log.roll();
                Ok(())
            }
            83..94 => self.compact(),
            94 => self.truncate(),
            95 => self.move_start(),
            96 => {
                self.other_traffic();
                Ok(())
            }
            97 => {
                self.epoch += 1;
                Ok(())
            }
            98 if !self.has_transactions => {
                self.disk.crash_at(self.disk.steps() + self.rng.below(40));
                Ok(())
            }
            _ => self.check(),
        }
    }

    fn producer(&self, id: i64) -> Option<ProducerState> {
        self.log.producers().into_iter().find(|p| p.producer_id == id)
    }

    fn change_settings(&mut self) -> Result<(), String> {
        self.settings.change(&mut self.rng);
        self.trace(|| format!("{:?}", self.settings));
        match create(&self.journal, &self.settings) {
            Err(_) if self.journal.is_stopped() => Ok(()),
            changed => changed.map(drop),
        }
    }

    fn now_ms(&self) -> i64 {
        self.clock.unix_millis()
    }

    /// Lets a consumer read the next records, and compares what it knows at the end of the log.
    fn read_on(&mut self) -> Result<(), String> {
        let (start, now) = (self.log.local_log_start_offset(), self.now_ms());
        let end = self.log.last_stable_offset_at(self.high_watermark);
        let mut follower = self.follower.take().unwrap_or_else(|| Follower {
            next: start,
            since_ms: now,
            retention_ms: i64::MAX,
            delivered: Vec::new(),
        });
        let next = follower.next.max(start);
        let to = next + i64::try_from(self.rng.below(60)).unwrap();
        // Reads end with a batch.
        let to = self.ends.iter().copied().find(|known| *known >= to).unwrap_or(end).min(end);
        if next < to {
            let read = match consume_range(&self.log, next, to) {
                Err(_) if self.disk.is_down() => return Ok(()),
                read => read?,
            };
            follower.delivered.extend(read);
        }
        follower.next = to.max(next);
        if follower.next < end {
            self.follower = Some(follower);
            return Ok(());
        }
        if now - follower.since_ms >= follower.retention_ms {
            return Ok(());
        }
        count(&self.coverage.followed, follower.retention_ms < i64::MAX);
        follower.delivered.retain(|record| record.offset >= start);
        let twins = consume_range(&self.twin, start, end)?;
        same_table(&follower.delivered, &twins)
            .map_err(|error| format!("a consumer from {} to {end}: {error}", follower.since_ms))
    }

    /// A value, and whether it is much larger than what it is compressed to.
    fn value(&mut self, codec: Codec) -> (Option<Vec<u8>>, bool) {
        self.tag += 1;
        if self.rng.one_in(4) {
            return (None, false);
        }
        let mut value = self.tag.to_string().into_bytes();
        let is_large = codec != Codec::None && self.rng.one_in(40);
        let padding = match is_large {
            true => 100_000,
            false if self.rng.one_in(10) => 1_000,
            false => 30,
        };
        let padding = self.rng.below(padding);
        value.extend((0..padding).map(|i| if is_large { b'x' } else { b'a' + (i % 26) as u8 }));
        (Some(value), is_large)
    }

    fn append(&mut self) -> Result<(), String> {
        let codec = self.settings.codec.unwrap_or_else(|| any_codec(&mut self.rng));
        let mut builder = RecordBatchBuilder::new(codec);
        let id = i64::try_from(self.rng.below(5)).unwrap();
        if id > 0 {
            let known = self.producer(id);
            let next = known.as_ref().map_or(0, |p| p.last_sequence() + 1);
            builder = builder.producer(id, 0, next);
            let is_open = known.is_some_and(|p| p.transaction_first_offset.is_some());
            if is_open || (self.has_transactions && self.rng.one_in(2)) {
                builder = builder.transactional();
            }
        }
        let time = self.now_ms() - i64::try_from(self.rng.below(1_000)).unwrap();
        for _ in 0..1 + self.rng.below(self.settings.batch_records) {
            let key = self.rng.below(self.keys).to_string();
            let key = (self.settings.compacts || self.rng.one_in(2)).then_some(key.as_bytes());
            let (value, is_large) = self.value(codec);
            count(&self.coverage.large, is_large);
            builder.append(time, key, value.as_deref(), &[(b"h", None)]).unwrap();
        }
        let batch = builder.build().unwrap();
        let origin = AppendOrigin::Transaction { index: i64::MAX, begins_at_zero: false };
        self.add(|log, epoch| log.append(batch.clone(), epoch, origin, None))
    }

    fn marker(&mut self) -> Result<(), String> {
        let open = self.log.producers();
        let open = open.iter().find(|p| p.transaction_first_offset.is_some());
        let Some(id) = open.map(|p| p.producer_id) else {
            return Ok(());
        };
        self.decisions += 1;
        let end = TransactionEnd {
            producer_id: id,
            producer_epoch: 0,
            committed: self.rng.one_in(2),
            coordinator_epoch: 0,
            decision_index: Some(self.decisions),
        };
        self.add(|log, epoch| log.end_transaction(&end, epoch))
    }

    fn add(
        &mut self,
        append: impl Fn(&PartitionLog, i32) -> Result<Appended, AppendError>,
    ) -> Result<(), String> {
        let ours = match append(&self.log, self.epoch) {
            Ok(ours) => ours,
            Err(AppendError::DiskFull | AppendError::Stopped | AppendError::Backlogged) => {
                return Ok(());
            }
            // As a broker refuses it.
            Err(AppendError::TooLarge(_)) => return Ok(()),
            Err(error) => return Err(format!("append refused: {error:?}")),
        };
        let twin = append(&self.twin, self.epoch);
        let twin = twin.map_err(|e| format!("the twin refuses: {e:?}"))?;
        while self.twin_journal.step() {}
        if ours.base_offset != twin.base_offset {
            return Err(format!("appended at {ours:?}, the twin at {twin:?}"));
        }
        self.ends.push(ours.end_offset);
        Ok(())
    }

    /// Fills files with batches of another log, so that they outlive what is compacted.
    fn other_traffic(&mut self) {
        let partition = 1 + i32::try_from(self.rng.below(2)).unwrap();
        let options = PartitionLogOptions::default();
        let Ok(log) = self.journal.create_log(tp(partition), options) else {
            return;
        };
        for _ in 0..self.rng.below(40) {
            let mut builder = RecordBatchBuilder::default();
            let _ = builder.append(1, None, Some(&[7; 900]), &[]).unwrap();
            let _ = log.append(builder.build().unwrap(), self.epoch, AppendOrigin::Client, None);
            let _ = self.journal.step();
        }
        if self.rng.one_in(2) {
            let _ = log.set_log_start_offset(log.durable_end_offset(), 1);
        }
    }

    fn compact(&mut self) -> Result<(), String> {
        if self.rng.one_in(3) {
            let ms = self.rng.below(2 * LONG_MS.unsigned_abs());
            self.clock.advance(Duration::from_millis(ms));
        }
        if !self.settings.compacts {
            return Ok(());
        }
        let dirt = self.log.dirtiness(self.high_watermark, self.settings.compaction_lag_ms);
        let has_small_map = self.rng.one_in(4);
        let options = CompactionOptions {
            uploaded_end: i64::MAX,
            end_offset: dirt.end_offset,
            high_watermark: self.high_watermark,
            now_ms: self.now_ms(),
            delete_retention_ms: self.settings.delete_retention_ms,
            deletes_below: if self.rng.one_in(4) { 0 } else { i64::MAX },
            key_bytes_max: if has_small_map { 24 * 8 } else { 1 << 20 },
            message_bytes_max: usize::MAX,
        };
        self.trace(|| format!("compact {dirt:?}"));
        if !self.has_transactions && self.rng.one_in(4) {
            self.disk.crash_at(self.disk.steps() + self.rng.below(60));
        }
        if let Some(follower) = &mut self.follower {
            follower.retention_ms = follower.retention_ms.min(options.delete_retention_ms);
        }
        let before = consume(&self.log);
        let files = self.journal.stats().files;
        let is_calm = self.rng.one_in(3);
        let done = self.pass(&options, is_calm);
        let is_down = self.disk.is_down() || self.journal.is_stopped();
        count(&self.coverage.cut, is_down);
        let done = match done {
            Ok(Some(done)) => done,
            Err(CompactionError::Interrupted) if is_calm && !is_down => {
                return Err("a pass has ended that nothing has disturbed".to_owned());
            }
            Ok(None) | Err(CompactionError::Interrupted | CompactionError::NoSpace) => {
                return Ok(());
            }
            Err(_) if is_down => return Ok(()),
            Err(error) => return Err(format!("compaction failed: {error:?}")),
        };
        if is_down || done.end_offset == 0 {
            return Ok(());
        }
        count(&self.coverage.passes, true);
        count(&self.coverage.small_maps, has_small_map && done.end_offset < options.end_offset);
        count(&self.coverage.several_files, self.journal.stats().files > files + 1);
        let after = consume(&self.log)?;
        let tombstones =
            |all: &[Delivered]| all.iter().filter(|record| record.value.is_none()).count();
        let keyless = |all: &[Delivered]| all.iter().any(|record| record.key.is_none());
        count(
            &self.coverage.keyless,
            before.as_ref().is_ok_and(|b| keyless(b)) && !keyless(&after),
        );
        count(&self.coverage.expired, before.is_ok_and(|b| tombstones(&b) > tombstones(&after)));
        if !has_small_map {
            let mut seen = HashSet::new();
            let mut clean = after.iter().filter(|record| record.offset < done.end_offset);
            if let Some(left) = clean.find(|left| left.key.is_none() || !seen.insert(&left.key)) {
                return Err(format!(
                    "{left:?} has no key, or one of a later record, below {done:?}"
                ));
            }
        }
        self.check()
    }

    /// A pass, between whose steps other things happen unless it is calm.
    fn pass(
        &mut self,
        options: &CompactionOptions,
        is_calm: bool,
    ) -> Result<Option<strandline_log::compaction::Compacted>, CompactionError> {
        let mut compaction = Compaction::begin(&self.log, options)?;
        loop {
            if let Progress::Done(done) = compaction.step()? {
                return Ok(Some(done));
            }
            if is_calm {
                continue;
            }
            match self.rng.below(12) {
                0 => return Ok(None),
                1 => while self.journal.step() {},
                2 => drop(self.journal.maintain()),
                3 => drop(self.append()),
                4 => drop(self.truncate()),
                5 => drop(self.move_start()),
                6 => {
                    drop(self.change_settings());
                    if !self.settings.compacts {
                        return Ok(None);
                    }
                }
                _ => {}
            }
        }
    }

    /// Cuts what is not committed.
    fn truncate(&mut self) -> Result<(), String> {
        let end = self.log.log_end_offset();
        let least = self.high_watermark.max(self.log.local_log_start_offset());
        if end <= least {
            return Ok(());
        }
        let to = least + i64::try_from(self.rng.below((end - least).unsigned_abs())).unwrap();
        self.trace(|| format!("truncate to {to}"));
        self.epoch += 1;
        let cut = self.log.truncate(to, self.epoch);
        if self.disk.is_down() || self.journal.is_stopped() {
            return Ok(());
        }
        cut.map_err(|e| format!("truncation refused: {e:?}"))?;
        let reached = self.log.log_end_offset();
        if reached < self.high_watermark {
            return Err(format!("cut at {reached}, the high watermark is {}", self.high_watermark));
        }
        self.follow()
    }

    fn move_start(&mut self) -> Result<(), String> {
        let (start, end) = (self.log.local_log_start_offset(), self.high_watermark);
        let part = (end - start).max(0).unsigned_abs() / 4 + 1;
        let to = (start + i64::try_from(self.rng.below(part)).unwrap()).min(end.max(start));
        self.trace(|| format!("move the start to {to}"));
        let moved = self.log.set_log_start_offset(to, 1);
        if self.disk.is_down() || self.journal.is_stopped() {
            return Ok(());
        }
        moved.map_err(|e| format!("start refused: {e:?}"))?;
        self.follow()
    }

    /// Gives the twin the ends of the log.
    fn follow(&mut self) -> Result<(), String> {
        let (start, end) = (self.log.log_start_offset(), self.log.log_end_offset());
        self.ends.retain(|known| *known <= end);
        if end < self.twin.log_end_offset() {
            self.twin.truncate(end, self.epoch).map_err(|e| format!("the twin: {e:?}"))?;
        }
        if self.twin.log_end_offset() != end {
            return Err(format!("the end is {end}, the twin's {}", self.twin.log_end_offset()));
        }
        self.twin.set_log_start_offset(start, 1).map_err(|e| format!("the twin: {e:?}"))
    }

    fn recover(&mut self) -> Result<(), String> {
        let durable = self.log.durable_end_offset();
        self.disk.crash();
        self.follower = None;
        if self.rng.one_in(2) {
            change_broker(&mut self.options, &mut self.rng);
            count(&self.coverage.restarts, true);
        }
        for _ in 0..self.rng.below(3) {
            self.disk.crash_at(self.disk.steps() + self.rng.below(60));
            let _ = open(&self.disk, &self.clock, &self.options);
            self.disk.crash();
        }
        self.journal = open(&self.disk, &self.clock, &self.options)?;
        self.log = create(&self.journal, &self.settings)?;
        self.trace(|| format!("recovered, {durable} was durable"));
        let end = self.log.log_end_offset();
        if end < self.high_watermark {
            return Err(format!("ends at {end}, {} was committed", self.high_watermark));
        }
        self.epoch += 1;
        self.follow()?;
        self.check()
    }

    /// Every segment can be read as an upload does.
    fn check_segments(&self) -> Result<(), String> {
        for segment in self.log.sealed_segments() {
            let mut next = segment.base_offset();
            for slice in segment.batches() {
                let slice = match slice {
                    Ok(slice) => slice,
                    Err(_) if self.disk.is_down() => return Ok(()),
                    Err(error) => return Err(format!("{:?}: {error}", segment.info())),
                };
                next = batch_headers(&slice).last().map_or(next, |(_, b)| b.end_offset());
            }
            if next != segment.end_offset() {
                return Err(format!("{:?} ends at {next}", segment.info()));
            }
        }
        Ok(())
    }

    fn check(&mut self) -> Result<(), String> {
        if self.disk.is_down() {
            return Ok(());
        }
        while self.journal.step() {}
        if self.disk.is_down() || self.journal.is_stopped() {
            return Ok(());
        }
        let (ours, twins) = (consume(&self.log), consume(&self.twin)?);
        if self.disk.is_down() {
            return Ok(());
        }
        let ours = ours?;
        // (I2) What is left is as it was.
        if let Some(other) = ours.iter().find(|record| !twins.contains(record)) {
            return Err(format!("{other:?} was never committed"));
        }
        same_table(&ours, &twins)?;
        let producers = |log: &PartitionLog| -> Vec<_> {
            let states = log.producers().into_iter();
            states.map(|p| (p.producer_id, p.batches, p.transaction_first_offset)).collect()
        };
        let (ours, twins) = (producers(&self.log), producers(&self.twin));
        if ours != twins {
            return Err(format!("producers {ours:?}, the twin's {twins:?}"));
        }
        self.check_segments()?;
        if self.log.leader_epochs() != self.twin.leader_epochs() {
            let (ours, twins) = (self.log.leader_epochs(), self.twin.leader_epochs());
            return Err(format!("epochs {ours:?}, the twin's {twins:?}"));
        }
        Ok(())
    }
}
