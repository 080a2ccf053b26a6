//! A manifest log with compare-and-set in memory.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use parking_lot::Mutex;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_tiering::{
    CommitOutcome, ManifestChange, ManifestChangeKind, ManifestLog, ManifestState, Member, Roots,
    TierError,
};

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
    pub(crate) retention: Mutex<Option<std::time::Duration>>,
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
        let (inner, is_level_4, retention) = Default::default();
        Arc::new(Self { inner, plan: Box::new(plan), is_level_4, retention })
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

    fn retention(&self, _: TopicPartition) -> Option<std::time::Duration> {
        *self.retention.lock()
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
