//! A manifest log with compare-and-set in memory, segments made of numbered batches, and a log to
//! compare with.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use object_store::ObjectStore;
use object_store::memory::InMemory;
use parking_lot::Mutex;
use rand::rngs::SmallRng;
use rand::{Rng, RngCore, SeedableRng};
use strandline_protocol::clock::{Clock, ManualClock, SystemClock};
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_tiering::{
    ChunkCacheOptions, CommitOutcome, EpochStart, ManifestChange, ManifestChangeKind, ManifestLog,
    ManifestState, Member, ProducersAtEnd, Roots, SegmentSource, Tier, TierError, TierOptions,
};

pub(crate) const CLUSTER: Uuid = Uuid([7; 16]);
pub(crate) const NOW_MS: i64 = 1_750_000_000_000;

pub(crate) fn tp(partition: i32) -> TopicPartition {
    TopicPartition { topic_id: Uuid([9; 16]), partition }
}

/// What happens to a commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CommitFault {
    /// Lost on the way.
    Lost,
    /// Applied, and the answer is lost.
    AnswerLost,
    /// Applied just before the next commit or read.
    Late,
}

type CommitPlan = dyn Fn(u64) -> Option<CommitFault> + Send + Sync;

/// The metadata's side: applies a change only if epoch, tiered end and version match.
pub(crate) struct MemoryLog {
    inner: Mutex<LogInner>,
    plan: Box<CommitPlan>,
    /// Some readers may know neither compressed nor merged objects.
    pub(crate) is_level_4: AtomicBool,
}

#[derive(Default)]
struct LogInner {
    partitions: HashMap<TopicPartition, (i32, ManifestState)>,
    late: Option<(TopicPartition, ManifestChange)>,
    commits: u64,
    store_id: Uuid,
    members: Vec<Member>,
    /// Topics whose objects others refer to.
    origins: HashMap<TopicPartition, Vec<Uuid>>,
}

impl MemoryLog {
    pub(crate) fn new() -> Arc<Self> {
        Self::with_plan(|_| None)
    }

    pub(crate) fn with_plan(
        plan: impl Fn(u64) -> Option<CommitFault> + Send + Sync + 'static,
    ) -> Arc<Self> {
        Arc::new(Self { inner: Mutex::default(), plan: Box::new(plan), is_level_4: false.into() })
    }

    /// A broker of the cluster starts on a data directory.
    pub(crate) fn register(&self, directory: Uuid, start: Uuid) {
        let members = &mut self.inner.lock().members;
        members.retain(|member| member.directory != directory);
        members.push(Member { directory, start, is_live: true });
    }

    /// A broker of the cluster does not answer, or is not one any more.
    pub(crate) fn unregister(&self, directory: Uuid, for_ever: bool) {
        let members = &mut self.inner.lock().members;
        members.retain(|member| !for_ever || member.directory != directory);
        let gone = members.iter_mut().find(|member| member.directory == directory);
        gone.into_iter().for_each(|member| member.is_live = false);
    }

    pub(crate) fn set_leader_epoch(&self, tp: TopicPartition, leader_epoch: i32) {
        self.inner.lock().partitions.entry(tp).or_default().0 = leader_epoch;
    }

    pub(crate) fn set_log_start(&self, tp: TopicPartition, offset: i64) {
        let mut inner = self.inner.lock();
        let state = &mut inner.partitions.entry(tp).or_default().1;
        state.log_start_offset = state.log_start_offset.max(offset);
    }

    /// A partition that begins with a manifest, over objects of `origins` as well.
    pub(crate) fn create(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        state: ManifestState,
        origins: Vec<Uuid>,
    ) {
        let mut inner = self.inner.lock();
        inner.partitions.insert(tp, (leader_epoch, state));
        inner.origins.insert(tp, origins);
    }

    /// Nothing is left of a deleted topic.
    pub(crate) fn forget(&self, tp: TopicPartition) {
        let mut inner = self.inner.lock();
        inner.partitions.remove(&tp);
        inner.origins.remove(&tp);
    }

    /// The roots of a partition's objects: its manifest, and those of its clones.
    pub(crate) fn roots(&self, tp: TopicPartition) -> Roots {
        let inner = self.inner.lock();
        let state = |tp: &TopicPartition| Arc::new(inner.partitions[tp].1.clone());
        let clones = inner.origins.iter().filter(|(_, origins)| origins.contains(&tp.topic_id));
        Roots {
            live: inner.partitions.get(&tp).map(|(leader_epoch, _)| (*leader_epoch, state(&tp))),
            manifests: clones.map(|(clone, _)| (*clone, state(clone))).collect(),
            ..Roots::default()
        }
    }

    pub(crate) fn commits(&self) -> u64 {
        self.inner.lock().commits
    }

    /// A copy of the metadata as they are now.
    pub(crate) fn copy(&self) -> Arc<Self> {
        let copy = Self::new();
        {
            let (from, mut to) = (self.inner.lock(), copy.inner.lock());
            to.partitions.clone_from(&from.partitions);
            to.origins.clone_from(&from.origins);
            to.store_id = from.store_id;
        }
        copy
    }
}

fn apply(inner: &mut LogInner, tp: TopicPartition, change: &ManifestChange) -> CommitOutcome {
    let (leader_epoch, state) = inner.partitions.entry(tp).or_default();
    if change.leader_epoch != *leader_epoch {
        return CommitOutcome::Fenced;
    }
    if change.expected_version != state.version
        || change.expected_tiered_end_offset != state.tiered_end_offset
    {
        return CommitOutcome::Conflict;
    }
    match &change.kind {
        ManifestChangeKind::Append(entry) => {
            let empty = state.root.is_none() && state.tail.is_empty();
            let gap = empty && entry.base_offset <= state.log_start_offset;
            assert!(entry.base_offset == state.tiered_end_offset || gap, "append leaves a hole");
            assert!(state.tail.len() < 16, "more than 16 entries in the tail");
            state.tiered_end_offset = entry.end_offset;
            state.tail.push(entry.clone());
        }
        ManifestChangeKind::Fold { root, folded } => {
            assert_eq!(
                root.end_offset,
                state.tail[folded - 1].end_offset,
                "fold covers what it takes"
            );
            let start =
                state.root.as_ref().map_or(state.tail[0].base_offset, |root| root.start_offset);
            assert_eq!(root.start_offset, start, "fold keeps the start");
            state.tail.drain(..*folded);
            state.root = Some(root.clone());
        }
        ManifestChangeKind::Replace { root, replaced } => {
            assert_eq!(*replaced, state.tail.len(), "replace takes the whole tail");
            assert!(root.end_offset >= state.tiered_end_offset, "replace lost the end");
            state.tiered_end_offset = root.end_offset;
            state.tail.clear();
            state.root = Some(root.clone());
        }
        ManifestChangeKind::Swap { root, folded } => {
            let gone: Vec<_> = state.tail.drain(..*folded).collect();
            let end = gone.last().map(|entry| entry.end_offset);
            let end = end.or_else(|| state.root.as_ref().map(|root| root.end_offset));
            assert_eq!(Some(root.end_offset), end, "a swap covers what it takes");
            let start = state.root.as_ref().map_or_else(|| gone[0].base_offset, |r| r.start_offset);
            assert!(
                root.start_offset <= start.max(state.log_start_offset),
                "a swap took the start"
            );
            state.root = Some(root.clone());
        }
        ManifestChangeKind::Trim { root, removed } => {
            let gone = state
                .tail
                .drain(..*removed)
                .all(|entry| entry.end_offset <= state.log_start_offset);
            assert!(gone, "trim took a live entry");
            if let Some(old) = &state.root {
                let kept = root.as_ref().is_some_and(|root| root.end_offset == old.end_offset);
                assert!(kept || old.end_offset <= state.log_start_offset, "trim took live pages");
                let start = root.as_ref().map_or(old.end_offset, |root| root.start_offset);
                assert!(
                    start <= state.log_start_offset.max(old.start_offset),
                    "trim took live pages"
                );
            }
            state.root = root.clone();
        }
        ManifestChangeKind::Leave { log_start_offset } => {
            state.log_start_offset = state.log_start_offset.max(*log_start_offset);
            state.leaving_version = state.version + 1;
        }
        ManifestChangeKind::HasLeft => {
            assert!(state.leaving_version > 0, "a manifest is forgotten that is in use");
            let (version, log_start_offset) = (state.version, state.log_start_offset);
            *state = ManifestState { version, log_start_offset, ..ManifestState::default() };
        }
        ManifestChangeKind::Stay => state.leaving_version = 0,
    }
    state.version += 1;
    CommitOutcome::Committed { version: state.version }
}

#[async_trait]
impl ManifestLog for MemoryLog {
    async fn commit(
        &self,
        tp: TopicPartition,
        change: ManifestChange,
    ) -> Result<CommitOutcome, TierError> {
        tokio::task::yield_now().await;
        let mut inner = self.inner.lock();
        if let Some((tp, change)) = inner.late.take() {
            apply(&mut inner, tp, &change);
        }
        let number = inner.commits;
        inner.commits += 1;
        let unknown = Err(TierError::CommitUnknown { tp, reason: "the test says so".into() });
        match (self.plan)(number) {
            None => Ok(apply(&mut inner, tp, &change)),
            Some(CommitFault::Lost) => unknown,
            Some(CommitFault::AnswerLost) => {
                apply(&mut inner, tp, &change);
                unknown
            }
            Some(CommitFault::Late) => {
                inner.late = Some((tp, change));
                unknown
            }
        }
    }

    fn state(&self, tp: TopicPartition) -> ManifestState {
        self.inner.lock().partitions.get(&tp).map(|(_, state)| state.clone()).unwrap_or_default()
    }

    fn refers_to_objects(&self) -> bool {
        let inner = self.inner.lock();
        let mut states = inner.partitions.values().map(|(_, state)| state);
        states.any(|state| state.root.is_some() || !state.tail.is_empty())
    }

    fn allows_packed_objects(&self) -> bool {
        !self.is_level_4.load(Ordering::Relaxed)
    }

    async fn members(&self) -> Vec<Member> {
        self.inner.lock().members.clone()
    }

    fn store_id(&self) -> Uuid {
        self.inner.lock().store_id
    }

    async fn set_store_id(&self, expected: Uuid, store_id: Uuid) -> Result<(), TierError> {
        let mut inner = self.inner.lock();
        assert_eq!(inner.store_id, expected);
        inner.store_id = store_id;
        Ok(())
    }
}

/// One batch of the reference log.
#[derive(Debug, Clone)]
pub(crate) struct TestBatch {
    pub(crate) base_offset: i64,
    pub(crate) last_offset: i64,
    pub(crate) leader_epoch: i32,
    pub(crate) max_timestamp: i64,
    pub(crate) timestamps: Vec<i64>,
    pub(crate) bytes: Bytes,
}

/// A batch of records with random values; their timestamps lie up to 10 ms around `timestamp`.
pub(crate) fn batch(
    rng: &mut SmallRng,
    base_offset: i64,
    records: i32,
    leader_epoch: i32,
    timestamp: i64,
    size: usize,
) -> TestBatch {
    let mut builder =
        RecordBatchBuilder::new(Codec::None).base_offset(base_offset).leader_epoch(leader_epoch);
    let mut timestamps = Vec::new();
    let mut value = vec![0; size / records as usize];
    for _ in 0..records {
        rng.fill_bytes(&mut value);
        timestamps.push(timestamp + rng.random_range(-10..=10));
        builder.append(*timestamps.last().unwrap(), None, Some(&value), &[]).unwrap();
    }
    TestBatch {
        base_offset,
        last_offset: base_offset + i64::from(records) - 1,
        leader_epoch,
        max_timestamp: *timestamps.iter().max().unwrap(),
        timestamps,
        bytes: builder.build().unwrap(),
    }
}

/// The reference: all batches of a partition.
#[derive(Debug, Clone, Default)]
pub(crate) struct TestLog {
    pub(crate) batches: Vec<TestBatch>,
    pub(crate) end_offset: i64,
}

/// How random batches look.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Shape {
    pub(crate) batch_bytes: usize,
    pub(crate) records_max: i32,
    /// One in so many batches is followed by a gap; 0 for none.
    pub(crate) gaps: u32,
}

impl Default for Shape {
    fn default() -> Self {
        Self { batch_bytes: 2000, records_max: 20, gaps: 8 }
    }
}

impl TestLog {
    pub(crate) fn random(rng: &mut SmallRng, batches: usize, shape: Shape) -> Self {
        let mut log = Self::default();
        log.grow(rng, batches, shape, 0);
        log
    }

    pub(crate) fn grow(
        &mut self,
        rng: &mut SmallRng,
        batches: usize,
        shape: Shape,
        leader_epoch: i32,
    ) {
        for _ in 0..batches {
            let records = rng.random_range(1..=shape.records_max);
            let size = rng.random_range(70..=shape.batch_bytes.max(71));
            let timestamp =
                NOW_MS - 1_000_000 + self.batches.len() as i64 * 10 + rng.random_range(-50..50);
            let batch = batch(rng, self.end_offset, records, leader_epoch, timestamp, size);
            self.end_offset = batch.last_offset + 1;
            if shape.gaps > 0 && rng.random_range(0..shape.gaps) == 0 {
                self.end_offset += rng.random_range(1..50);
            }
            self.batches.push(batch);
        }
    }

    /// The range `[base, end)` as a segment; both are batch borders.
    pub(crate) fn segment(&self, base_offset: i64, end_offset: i64) -> Arc<dyn SegmentSource> {
        Arc::new(test_segment(self, base_offset, end_offset))
    }

    /// Cuts everything from `base` into segments of `per_segment` batches; the rest stays out.
    pub(crate) fn segments(
        &self,
        base_offset: i64,
        per_segment: usize,
    ) -> Vec<Arc<dyn SegmentSource>> {
        let rest: Vec<&TestBatch> =
            self.batches.iter().filter(|batch| batch.base_offset >= base_offset).collect();
        let mut base = base_offset;
        let mut segments = Vec::new();
        for group in rest.chunks(per_segment) {
            if group.len() < per_segment {
                break;
            }
            let last = group.last().unwrap();
            let next = self.batches.iter().find(|batch| batch.base_offset > last.last_offset);
            let end = next.map_or(self.end_offset, |batch| batch.base_offset);
            segments.push(self.segment(base, end));
            base = end;
        }
        segments
    }

    /// All batches that a read of `[offset, limit)` yields.
    pub(crate) fn expected(&self, offset: i64, limit: i64) -> Vec<u8> {
        let within = |batch: &&TestBatch| batch.last_offset >= offset && batch.last_offset < limit;
        self.batches.iter().filter(within).flat_map(|batch| batch.bytes.to_vec()).collect()
    }
}

/// The range `[base, end)` of a log as a segment that a test can damage.
pub(crate) fn test_segment(log: &TestLog, base_offset: i64, end_offset: i64) -> TestSegment {
    // As in the log: a segment begins inside a batch after records were deleted up to there.
    let within =
        |batch: &&TestBatch| batch.last_offset >= base_offset && batch.last_offset < end_offset;
    let batches: Vec<TestBatch> = log.batches.iter().filter(within).cloned().collect();
    let mut epochs: Vec<EpochStart> = Vec::new();
    for batch in &log.batches {
        if epochs.last().is_none_or(|last| last.leader_epoch != batch.leader_epoch) {
            epochs.push(EpochStart {
                leader_epoch: batch.leader_epoch,
                start_offset: batch.base_offset,
            });
        }
    }
    TestSegment { base_offset, end_offset, batches, epochs, fail: false }
}

/// A segment of a [`TestLog`].
pub(crate) struct TestSegment {
    pub(crate) base_offset: i64,
    pub(crate) end_offset: i64,
    pub(crate) batches: Vec<TestBatch>,
    pub(crate) epochs: Vec<EpochStart>,
    pub(crate) fail: bool,
}

impl SegmentSource for TestSegment {
    fn base_offset(&self) -> i64 {
        self.base_offset
    }

    fn end_offset(&self) -> i64 {
        self.end_offset
    }

    fn size_bytes(&self) -> u64 {
        self.batches.iter().map(|batch| batch.bytes.len() as u64).sum()
    }

    fn max_timestamp(&self) -> i64 {
        self.batches.iter().map(|batch| batch.max_timestamp).max().unwrap_or(-1)
    }

    fn leader_epochs(&self) -> Vec<EpochStart> {
        self.epochs.clone()
    }

    fn producers(&self) -> Result<ProducersAtEnd, String> {
        let snapshot = Bytes::from(format!("producers at {}", self.end_offset));
        Ok(ProducersAtEnd { snapshot, open_transaction_offset: None })
    }

    fn batches(&self) -> Box<dyn Iterator<Item = Result<Bytes, String>> + Send + '_> {
        let batches = self.batches.iter().map(|batch| Ok(batch.bytes.clone()));
        if self.fail {
            Box::new(batches.chain([Err("the disk is gone".to_owned())]))
        } else {
            Box::new(batches)
        }
    }
}

pub(crate) fn options() -> TierOptions {
    TierOptions {
        chunk_cache: ChunkCacheOptions { memory_bytes: 16 << 20, dir: None, disk_bytes: 0 },
        seed: Some(1),
        retry_pause: Duration::from_millis(100),
        ..TierOptions::new(CLUSTER)
    }
}

/// An in-memory tier with everything that a test needs to inspect.
pub(crate) struct Fixture {
    pub(crate) store: Arc<dyn ObjectStore>,
    pub(crate) log: Arc<MemoryLog>,
    pub(crate) clock: Arc<ManualClock>,
    pub(crate) tier: Arc<Tier>,
}

impl Fixture {
    pub(crate) fn new(options: TierOptions) -> Self {
        Self::over(Arc::new(InMemory::new()), MemoryLog::new(), options)
    }

    pub(crate) fn over(
        store: Arc<dyn ObjectStore>,
        log: Arc<MemoryLog>,
        options: TierOptions,
    ) -> Self {
        // Stores stamp objects with the time of the machine, so the test's clock begins there.
        let clock = Arc::new(ManualClock::new(SystemClock::default().unix_millis()));
        let tier = Tier::open(Arc::clone(&store), options, log.clone(), clock.clone());
        Self { store, log, clock, tier }
    }

    /// One pass of the collector over a partition. Returns the number of deleted objects.
    pub(crate) async fn collect(&self, tp: TopicPartition) -> Result<usize, TierError> {
        collect(&self.tier, tp, &self.log.roots(tp), self.clock.unix_millis()).await
    }

    pub(crate) async fn upload_all(
        &self,
        tp: TopicPartition,
        epoch: i32,
        segments: Vec<Arc<dyn SegmentSource>>,
    ) {
        for segment in segments {
            self.tier.upload(tp, epoch, segment).await.unwrap();
        }
    }
}

/// One pass of the collector over a partition. Returns the number of deleted objects.
pub(crate) async fn collect(
    tier: &Tier,
    tp: TopicPartition,
    roots: &Roots,
    now_ms: i64,
) -> Result<usize, TierError> {
    let mut garbage = tier.collector().find(tp, roots, now_ms).await?;
    let count = garbage.len();
    if count > 0 {
        tier.collector().delete(&mut garbage, roots).await?;
    }
    Ok(count)
}

/// Reads everything from `offset` to the tiered end (or `limit`) with reads of `max_bytes`,
/// following offsets as a client does.
pub(crate) async fn read_from(
    tier: &Tier,
    tp: TopicPartition,
    offset: i64,
    limit: i64,
    max_bytes: usize,
) -> Result<Vec<u8>, TierError> {
    let mut all = Vec::new();
    let mut offset = offset;
    let end = tier.tiered_end_offset(tp).min(limit);
    while offset < end {
        let records = tier.read(tp, offset, max_bytes, limit).await?;
        if records.is_empty() {
            break;
        }
        let bytes = records.to_bytes();
        offset = next_offset(&bytes);
        all.extend_from_slice(&bytes);
    }
    Ok(all)
}

/// The offset after the last of some whole batches.
pub(crate) fn next_offset(mut bytes: &[u8]) -> i64 {
    let mut next = -1;
    while !bytes.is_empty() {
        let base = i64::from_be_bytes(bytes[..8].try_into().unwrap());
        let length = i32::from_be_bytes(bytes[8..12].try_into().unwrap()) as usize;
        let delta = i32::from_be_bytes(bytes[23..27].try_into().unwrap());
        next = base + i64::from(delta) + 1;
        bytes = &bytes[12 + length..];
    }
    next
}

pub(crate) fn rng(seed: u64) -> SmallRng {
    println!("seed {seed}");
    SmallRng::seed_from_u64(seed)
}
