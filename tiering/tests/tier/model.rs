//! Goal: no acknowledged record becomes unreadable because of its store (I18, I20, I21). Method:
//! random runs of a broker with two partitions. Its store becomes unavailable, refuses requests, or
//! is replaced or emptied; its data directory is copied or restored from a backup; records expire
//! by time and by size, and are deleted inside batches. The model knows for every record whether it
//! may be gone, reads all others after every step, and requires every sealed segment to be in the
//! store once the faults stop.
//!
//! `STRANDLINE_SEEDS` is the number of seeds, `STRANDLINE_SEED` replays one.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures::{FutureExt as _, TryStreamExt};
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use parking_lot::Mutex;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use strandline_log::compaction::batch_from;
use strandline_protocol::clock::{Clock, ManualClock, SystemClock};
use strandline_protocol::codec::Records;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_seeds::{check_seeds, only_seed, seed_count};
use strandline_tiering::{
    Keys, LedPartition, LocalBackfill, ParsedKey, RetainedSegment, RetentionSettings, Tier,
    TierDriver, TierError, TierHost, TierOptions,
};

use crate::mount::{Mount, Weather};
use crate::repair::Replica;
use crate::support::{
    CLUSTER, MemoryLog, TestLog, batch, collect, led_partition, options, read_from, tp,
};

/// Seeds unless told otherwise.
const SEEDS: u64 = 200;
const STEPS: usize = 50;
const PARTITIONS: i32 = 2;

/// A partition as its broker's local log has it.
#[derive(Clone, Default)]
struct Log {
    all: TestLog,
    /// Bases of the segments, the active one last.
    bases: Vec<i64>,
    local_start: i64,
    log_start: i64,
    retention: RetentionSettings,
}

impl Log {
    fn segments(&self) -> impl Iterator<Item = (i64, i64)> + '_ {
        self.bases.windows(2).map(|pair| (pair[0], pair[1]))
    }

    fn active_base(&self) -> i64 {
        self.bases.last().copied().unwrap_or(0)
    }

    fn roll(&mut self) {
        if self.active_base() < self.all.end_offset {
            self.bases.push(self.all.end_offset);
        }
    }

    fn active(&self) -> Option<RetainedSegment> {
        let base_offset = self.active_base();
        let batches = || self.all.batches.iter().filter(|b| b.base_offset >= base_offset);
        Some(RetainedSegment {
            base_offset: base_offset.max(self.local_start),
            end_offset: self.all.end_offset,
            size_bytes: self.bytes_from(base_offset),
            max_timestamp: batches().map(|batch| batch.max_timestamp).max()?,
        })
        .filter(|active| active.base_offset < active.end_offset)
    }

    fn bytes_from(&self, offset: i64) -> u64 {
        let from = self.all.batches.iter().filter(|b| b.base_offset >= offset);
        from.map(|batch| batch.bytes.len() as u64).sum()
    }

    /// Whether retention may delete everything below `offset` now.
    fn may_expire(&self, offset: i64, now: i64) -> Result<(), String> {
        let gone = |b: &&crate::support::TestBatch| {
            b.last_offset >= self.log_start && b.last_offset < offset
        };
        for batch in self.all.batches.iter().filter(gone) {
            let old =
                self.retention.retention_ms.is_some_and(|limit| now - batch.max_timestamp > limit);
            let left = self.bytes_from(batch.last_offset + 1);
            let large = self.retention.retention_bytes.is_some_and(|limit| left >= limit);
            if !old && !large {
                return Err(format!(
                    "offset {} expires without a reason: {left} bytes are left behind it, {:?}",
                    batch.base_offset, self.retention
                ));
            }
        }
        Ok(())
    }
}

/// The broker's partitions, which check what the driver does to them.
struct Host {
    metadata: Arc<MemoryLog>,
    clock: Arc<ManualClock>,
    epoch: i32,
    logs: Mutex<HashMap<TopicPartition, Log>>,
    violations: Mutex<Vec<String>>,
}

#[async_trait]
impl TierHost for Host {
    fn partitions(&self) -> Vec<TopicPartition> {
        (0..PARTITIONS).map(tp).collect()
    }

    fn partition(&self, tp: TopicPartition) -> Option<LedPartition> {
        let logs = self.logs.lock();
        let log = logs.get(&tp)?;
        let local = log.segments().filter(|(_, end)| *end > log.local_start);
        Some(LedPartition {
            leader_epoch: self.epoch,
            log_start_offset: log.log_start,
            local_start_offset: log.local_start,
            last_stable_offset: log.all.end_offset,
            active: log.active(),

            retention: log.retention,
            segments: local
                .map(|(base, end)| log.all.segment(base.max(log.local_start), end))
                .collect(),
            ..led_partition(tp)
        })
    }

    fn cluster_time_ms(&self) -> Option<i64> {
        Some(self.clock.unix_millis())
    }

    async fn advance_log_start(
        &self,
        tp: TopicPartition,
        _: i32,
        offset: i64,
    ) -> Result<(), TierError> {
        let mut logs = self.logs.lock();
        let log = logs.get_mut(&tp).unwrap();
        if let Err(violation) = log.may_expire(offset, self.clock.unix_millis()) {
            self.violations.lock().push(violation);
        }
        if offset >= log.all.end_offset {
            log.roll();
        }
        log.log_start = offset;
        log.local_start = log.local_start.max(offset);
        self.metadata.set_log_start(tp, offset);
        Ok(())
    }

    fn seal(&self, tp: TopicPartition) {
        self.logs.lock().get_mut(&tp).unwrap().roll();
    }

    async fn delete_local_below(&self, tp: TopicPartition, below: i64) -> Result<(), TierError> {
        let mut logs = self.logs.lock();
        let log = logs.get_mut(&tp).unwrap();
        log.local_start = log.local_start.max(below);
        Ok(())
    }

    async fn begin_backfill(
        &self,
        _: TopicPartition,
        _: u64,
    ) -> Result<Option<Box<dyn LocalBackfill>>, TierError> {
        unreachable!("the topics stay in the tier");
    }

    fn report_local_start(&self, _: TopicPartition, _: i64) {}
}

/// What a copy of the data directory holds.
#[derive(Clone)]
struct Directory {
    metadata: Arc<MemoryLog>,
    logs: HashMap<TopicPartition, Log>,
    epoch: i32,
    /// Distinguishes it from its copies.
    id: Uuid,
    /// Changes with a reboot, and differs on a cloned disk.
    machine: Uuid,
}

/// A running broker.
struct Broker {
    directory_id: Uuid,
    machine: Uuid,
    metadata: Arc<MemoryLog>,
    host: Arc<Host>,
    mount: Mount,
    tier: Arc<Tier>,
    driver: TierDriver,
    /// Partitions that wait for a repair.
    suspected: HashSet<TopicPartition>,
}

impl Broker {
    /// Starts on `directory`; every start raises the leader epochs and closes the open segments.
    fn start(directory: Directory, mount: Mount, clock: &Arc<ManualClock>, seed: u64) -> Self {
        let Directory { metadata, mut logs, epoch, id, machine } = directory;
        let epoch = epoch + 1;
        for (tp, log) in &mut logs {
            metadata.set_leader_epoch(*tp, epoch);
            log.roll();
        }
        let mut rng = SmallRng::seed_from_u64(!seed);
        let options = TierOptions {
            put_bytes_max: 1 << rng.random_range(10..20),
            part_bytes: 1 << rng.random_range(9..14),
            part_concurrency_max: rng.random_range(1..9),
            upload_bytes: 1 << rng.random_range(12..24),
            tail_entries_max: 3,
            page_entries_max: 4,
            trash_retention: Duration::from_secs(2 * 3600),
            orphan_grace: Duration::from_secs(600),
            seed: Some(seed),
            writer: id,
            start: Uuid(SmallRng::seed_from_u64(seed).random()),
            machine,
            ..options()
        };
        let store = Arc::new(mount.clone());
        let tier = Tier::open(store, options, metadata.clone(), clock.clone());
        let host = Arc::new(Host {
            metadata: metadata.clone(),
            clock: clock.clone(),
            epoch,
            logs: Mutex::new(logs),
            violations: Mutex::default(),
        });
        let driver = TierDriver::new(tier.clone(), host.clone(), clock.clone());
        Self {
            directory_id: id,
            machine,
            metadata,
            host,
            mount,
            tier,
            driver,
            suspected: HashSet::new(),
        }
    }

    /// The data directory as it is now; a copy has another id.
    fn directory(&self, id: Uuid) -> Directory {
        Directory {
            id,
            machine: self.machine,
            metadata: self.metadata.copy(),
            logs: self.host.logs.lock().clone(),
            epoch: self.host.epoch,
        }
    }

    async fn pass(&mut self) {
        self.driver.pass().await;
        self.driver.wait_for_tasks().await;
        self.suspected.extend(self.tier.suspected_partitions().now_or_never().unwrap_or_default());
        for tp in (0..PARTITIONS).map(tp) {
            if self.suspected.contains(&tp) {
                let log = self.log(tp);
                let copy = Replica(&log.all, log.local_start..log.all.end_offset);
                if self
                    .tier
                    .repair(tp, self.host.epoch, &copy, None)
                    .await
                    .is_ok_and(|it| it.left == 0)
                {
                    self.suspected.remove(&tp);
                }
            }
            // It fails while the store does, or is not this broker's.
            let _ =
                collect(&self.tier, tp, &self.metadata.roots(tp), self.host.clock.unix_millis())
                    .await;
        }
    }

    fn log(&self, tp: TopicPartition) -> Log {
        self.host.logs.lock()[&tp].clone()
    }

    /// Keys of all segments that the manifests refer to.
    async fn referenced(&self) -> BTreeSet<Path> {
        let mut keys = BTreeSet::new();
        for tp in (0..PARTITIONS).map(tp) {
            // After a loss some cannot be listed.
            let entries = self.tier.segments(tp, 0, usize::MAX).await;
            for entry in entries.unwrap_or_default() {
                keys.insert(Keys::new(CLUSTER).segment(
                    tp,
                    entry.base_offset,
                    entry.leader_epoch,
                    entry.object_id,
                ));
            }
        }
        keys
    }
}

/// Drops the records below the log start from the first batch, as the repair of an object does.
fn cut_at(start: i64, batches: Vec<u8>) -> Vec<Bytes> {
    let records = Records::from(Bytes::from(batches));
    records.batches().map(|batch| batch_from(&batch.unwrap(), start).unwrap()).collect()
}

struct World {
    rng: SmallRng,
    clock: Arc<ManualClock>,
    broker: Broker,
    /// A second process on a copy of the data directory.
    copy: Option<Broker>,
    backup: Option<Directory>,
    /// The store that the broker uses when there is no fault.
    store: Arc<InMemory>,
    /// Below these offsets records may be gone: the only copy was deleted by hand, or is older than
    /// the backup.
    excused: HashMap<TopicPartition, i64>,
    /// Objects that only a lost data directory knew.
    unknown: BTreeSet<Path>,
    /// Everything in the store was deleted, and no operator has reacted yet.
    emptied: bool,
    /// Whether the store was ever empty or exchanged, so that another data directory may have
    /// claimed it as a new one.
    was_free: bool,
    /// Whether the clone of a disk can be told from its original.
    knows_clones: bool,
    /// Whether to print each step.
    replay: bool,
}

impl World {
    fn new(seed: u64, knows_clones: bool) -> Self {
        let rng = SmallRng::seed_from_u64(seed);
        // Stores stamp objects with the time of the machine, so the clock begins there.
        let clock = Arc::new(ManualClock::new(SystemClock::default().unix_millis()));
        let empty = Log { bases: vec![0], ..Log::default() };
        let directory = Directory {
            metadata: MemoryLog::new(),
            logs: (0..PARTITIONS).map(|i| (tp(i), empty.clone())).collect(),
            epoch: -1,
            id: Uuid([1; 16]),
            machine: Uuid([1; 16]),
        };
        let store = Arc::new(InMemory::new());
        let broker = Broker::start(directory, Mount::new(store.clone()), &clock, seed);
        Self {
            rng,
            clock,
            broker,
            copy: None,
            backup: None,
            store,
            excused: HashMap::new(),
            unknown: BTreeSet::new(),
            emptied: false,
            was_free: false,
            knows_clones,
            replay: only_seed().is_some(),
        }
    }

    fn tp(&mut self) -> TopicPartition {
        tp(self.rng.random_range(0..PARTITIONS))
    }

    fn produce(&mut self) {
        let (tp, now) = (self.tp(), self.clock.unix_millis());
        let to_copy = self.rng.random_bool(0.3);
        let broker = match &self.copy {
            Some(copy) if to_copy => copy,
            _ => &self.broker,
        };
        let mut logs = broker.host.logs.lock();
        let log = logs.get_mut(&tp).unwrap();
        for _ in 0..self.rng.random_range(1..8) {
            let records = self.rng.random_range(1..30);
            let size = self.rng.random_range(100..3000);
            let base = log.all.end_offset;
            let made = batch(&mut self.rng, base, records, broker.host.epoch, now, size);
            log.all.end_offset = made.last_offset + 1;
            log.all.batches.push(made);
            if self.rng.random_bool(0.4) {
                log.roll();
            }
        }
    }

    async fn run(&mut self, passes: usize, step: Duration) {
        for _ in 0..passes {
            self.broker.pass().await;
            if let Some(copy) = &mut self.copy {
                copy.pass().await;
            }
            self.clock.advance(step);
        }
    }

    fn delete_records(&mut self) {
        let tp = self.tp();
        let mut logs = self.broker.host.logs.lock();
        let log = logs.get_mut(&tp).unwrap();
        if log.log_start < log.all.end_offset {
            let offset = self.rng.random_range(log.log_start..=log.all.end_offset);
            log.log_start = offset;
            log.local_start = log.local_start.max(offset);
            self.broker.metadata.set_log_start(tp, offset);
        }
    }

    fn change_retention(&mut self) {
        let tp = self.tp();
        let rng = &mut self.rng;
        let hours =
            |rng: &mut SmallRng| rng.random_bool(0.4).then(|| rng.random_range(1..40) * 3_600_000);
        let bytes = |rng: &mut SmallRng| rng.random_bool(0.4).then(|| rng.random_range(0..60_000));
        let retention = RetentionSettings {
            retention_ms: hours(rng),
            retention_bytes: bytes(rng),
            local_retention_ms: Some(rng.random_range(0..7_200_000)),
            local_retention_bytes: bytes(rng),
        };
        self.broker.host.logs.lock().get_mut(&tp).unwrap().retention = retention;
    }

    fn change_weather(&mut self) {
        let all = [Weather::Fine, Weather::Away, Weather::ReadOnly, Weather::KeepsAll];
        self.broker.mount.set(all[self.rng.random_range(0..all.len())]);
    }

    /// The mount point is empty for a while, or the store is back.
    async fn change_mount(&mut self) {
        if Arc::ptr_eq(&self.broker.mount.store(), &self.store) {
            if self.refers_to_objects() {
                self.broker.mount.exchange(Arc::new(InMemory::new()));
                self.was_free = true;
            }
        } else {
            self.broker.mount.exchange(self.store.clone());
        }
    }

    fn refers_to_objects(&self) -> bool {
        (0..PARTITIONS).any(|i| self.broker.tier.range(tp(i)).unwrap().is_some())
    }

    fn restart(&mut self) {
        let mut directory = self.broker.directory(self.broker.directory_id);
        if self.rng.random_bool(0.5) {
            directory.machine = Uuid(self.rng.random());
        }
        let (mount, seed) = (self.broker.mount.clone(), self.rng.random());
        self.broker = Broker::start(directory, mount, &self.clock, seed);
    }

    /// Copies the data directory of the running broker, or clones its disk, and starts the copy.
    fn start_copy(&mut self) {
        let mut directory = self.broker.directory(self.broker.directory_id);
        if self.knows_clones {
            directory.machine = Uuid(self.rng.random());
        }
        if self.rng.random_bool(0.5) {
            directory.id = Uuid(self.rng.random());
        }
        // Both see the same store: one that only the original cannot reach would rightly be taken
        // over.
        let mount = self.broker.mount.clone();
        self.copy = Some(Broker::start(directory, mount, &self.clock, self.rng.random()));
    }

    /// The data directory is lost and an older one takes its place.
    async fn restore(&mut self) {
        let Some(backup) = self.backup.take() else {
            self.backup = Some(self.broker.directory(Uuid(self.rng.random())));
            return;
        };
        if self.broker.mount_is_fine(&self.store) {
            let known = self.broker.referenced().await;
            let mount = Mount::new(self.store.clone());
            self.copy = None;
            self.broker = Broker::start(backup, mount, &self.clock, self.rng.random());
            self.excused.clear();
            self.excuse_missing().await;
            // What the backup has in its local log is uploaded again.
            self.unknown.extend(known.into_iter().filter(|key| {
                let end = |tp| self.broker.log(tp).all.end_offset;
                base_offset(key).is_some_and(|(tp, base)| base >= end(tp))
            }));
        }
    }

    /// What the restored manifests refer to may have been deleted since the backup.
    async fn excuse_missing(&mut self) {
        let stored = self.stored().await;
        for tp in (0..PARTITIONS).map(tp) {
            let Ok(entries) = self.broker.tier.segments(tp, 0, usize::MAX).await else {
                self.excused.insert(tp, self.broker.tier.tiered_end_offset(tp));
                continue;
            };
            let missing = entries.iter().rfind(|entry| {
                let (base, epoch) = (entry.base_offset, entry.leader_epoch);
                let key = Keys::new(CLUSTER).segment(tp, base, epoch, entry.object_id);
                !stored.contains(&key)
            });
            self.excused.insert(tp, missing.map_or(0, |entry| entry.end_offset));
        }
    }

    /// Deletes everything in the store. Local data is kept.
    async fn empty_store(&mut self) {
        if !self.broker.mount_is_fine(&self.store) {
            return;
        }
        for key in self.stored().await {
            self.store.delete(&key).await.unwrap();
        }
        for tp in (0..PARTITIONS).map(tp) {
            let local_start = self.broker.log(tp).local_start;
            self.excused.insert(tp, local_start);
        }
        self.unknown.clear();
        self.backup = None;
        self.emptied = self.refers_to_objects();
        self.was_free = true;
    }

    /// The operator discards what can no longer be read, as `topic repair` does.
    fn repair(&self) {
        for (tp, log) in self.broker.host.logs.lock().iter_mut() {
            let excused = self.excused.get(tp).copied().unwrap_or(0);
            log.log_start = log.log_start.max(excused);
            log.local_start = log.local_start.max(log.log_start);
            self.broker.metadata.set_log_start(*tp, log.log_start);
        }
    }

    async fn stored(&self) -> BTreeSet<Path> {
        let listed: Vec<ObjectMeta> = self.store.list(None).try_collect().await.unwrap();
        listed.into_iter().map(|meta| meta.location).collect()
    }

    async fn step(&mut self) {
        let choice = self.rng.random_range(0..100);
        if self.replay {
            let mount = (self.broker.mount.weather(), self.broker.mount_is_fine(&self.store));
            println!("{choice} {mount:?} copy {} emptied {}", self.copy.is_some(), self.emptied);
            for tp in (0..PARTITIONS).map(tp) {
                let (log, tiered) = (self.broker.log(tp), self.broker.tier.range(tp));
                let (start, local, end) = (log.log_start, log.local_start, log.all.end_offset);
                println!("  {start} {local} {end} {tiered:?}");
            }
        }
        match choice {
            0..30 => self.produce(),
            30..60 => {
                let passes = self.rng.random_range(1..10);
                let step = Duration::from_secs(self.rng.random_range(1..40));
                self.run(passes, step).await;
            }
            60..65 => {
                let hours = self.rng.random_range(1..30);
                self.clock.advance(Duration::from_secs(hours * 3600));
                self.run(2, Duration::from_secs(1)).await;
            }
            65..72 => self.change_weather(),
            72..76 => self.change_mount().await,
            76..80 => self.delete_records(),
            80..86 => self.change_retention(),
            86..91 => self.restart(),
            91..94 => self.start_copy(),
            94..96 => self.copy = None,
            96 => self.empty_store().await,
            _ => self.restore().await,
        }
        self.check().await;
    }

    /// Every record that was not deleted is readable, if the store is available.
    async fn check(&mut self) {
        let violations = std::mem::take(&mut *self.broker.host.violations.lock());
        assert!(violations.is_empty(), "{violations:?}");
        if !self.broker.mount_is_fine(&self.store) {
            return;
        }
        for tp in (0..PARTITIONS).map(tp) {
            let log = self.broker.log(tp);
            let excused = self.excused.get(&tp).copied().unwrap_or(0);
            let start = log.log_start.max(excused);
            if start >= log.local_start {
                continue;
            }
            let read = read_from(&self.broker.tier, tp, start, log.local_start, 50_000).await;
            let read = read.unwrap_or_else(|error| {
                panic!("[{start}, {}) of {tp} is lost: {error}", log.local_start)
            });
            let same =
                cut_at(start, read) == cut_at(start, log.all.expected(start, log.local_start));
            assert!(same, "bytes of [{start}, {}) of {tp} differ", log.local_start);
        }
        let stored = self.stored().await;
        // Retention has decided about what lies below the log start.
        let log_start = |tp| self.broker.log(tp).log_start;
        self.unknown.retain(|key| base_offset(key).is_some_and(|(tp, base)| base >= log_start(tp)));
        let deleted: Vec<&Path> = self.unknown.difference(&stored).collect();
        assert!(deleted.is_empty(), "deleted although unknown: {deleted:?}");
    }

    /// After the faults stop, every sealed segment reaches the store.
    async fn end(&mut self) {
        self.copy = None;
        self.broker.mount.set(Weather::Fine);
        self.broker.mount.exchange(self.store.clone());
        self.run(60, Duration::from_secs(40)).await;
        self.repair();
        // Such a claim looks like a restore, which a broker must not join without an operator.
        let is_replaced = self.broker.tier.problem().is_some_and(|it| it.cause == "store_replaced");
        self.emptied |= self.was_free && is_replaced && !self.refers_to_objects();
        while self.emptied {
            match self.broker.tier.adopt().await {
                Ok(()) => self.emptied = false,
                // A copy of the data directory claimed the empty store and is gone now.
                Err(TierError::PrefixInUse { .. }) => self.run(1, Duration::from_secs(40)).await,
                Err(error) => panic!("cannot adopt: {error}"),
            }
        }
        self.run(60, Duration::from_secs(40)).await;
        self.check().await;
        for tp in (0..PARTITIONS).map(tp) {
            let log = self.broker.log(tp);
            let tiered = self.broker.tier.tiered_end_offset(tp);
            let sealed = log.active_base();
            assert!(
                tiered.max(log.log_start) >= sealed,
                "{tp} is tiered to {tiered} only, sealed to {sealed}, starts at {}: {:?}",
                log.log_start,
                self.broker.tier.problem()
            );
        }
    }
}

impl Broker {
    fn mount_is_fine(&self, store: &Arc<InMemory>) -> bool {
        self.mount.weather() == Weather::Fine && Arc::ptr_eq(&self.mount.store(), store)
    }
}

/// Partition and base offset in the key of a segment.
fn base_offset(key: &Path) -> Option<(TopicPartition, i64)> {
    (0..PARTITIONS).map(tp).find_map(|tp| match Keys::new(CLUSTER).parse(tp, key)? {
        ParsedKey::Segment { base_offset, .. } => Some((tp, base_offset)),
        _ => None,
    })
}

fn run_seed(seed: u64, knows_clones: bool) {
    block_on(async {
        let mut world = World::new(seed, knows_clones);
        for _ in 0..STEPS {
            world.step().await;
        }
        world.end().await;
    });
}

/// Runs on one thread with paused time.
pub(crate) fn block_on(future: impl Future<Output = ()>) {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_time().start_paused(true).build().unwrap().block_on(future);
}

#[test]
fn no_record_is_lost_whatever_happens_to_the_store() {
    run_seeds(|seed| run_seed(seed, true));
}

#[test]
#[cfg_attr(not(long_searches), ignore = "a long search, for the profile `ci`")]
fn clones_that_take_themselves_for_the_original_are_caught() {
    let is_caught = |seed: &u64| std::panic::catch_unwind(|| run_seed(*seed, false)).is_err();
    let seed = (0..2_000).find(is_caught).expect("a clone deletes what its original needs");
    println!("caught by seed {seed}");
}

/// Runs as many seeds as the environment says, on all processors.
pub(crate) fn run_seeds(run_seed: impl Fn(u64) + Sync) {
    check_seeds(seed_count(4, SEEDS), |seed| {
        run_seed(seed);
        Ok(())
    });
}
