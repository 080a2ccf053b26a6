//! The part of every broker: it marks and compacts its logs, and says how far they are clean.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use futures::FutureExt as _;
use futures::stream::{self, StreamExt as _};
use serde::{Deserialize, Serialize};
use strandline_admin_api::types::{Holder, HolderKind};
use strandline_erasure::{DiskPasses, state_file};
use strandline_log::compaction::record_below;
use strandline_log::{Journal, PartitionLog};
use strandline_metadata::{Metadata, level};
use strandline_protocol::{TopicPartition, Uuid};
use strandline_replica::{Partition, Partitions};
use strandline_settings::Settings;
use strandline_supervisor::Supervisor;
use strandline_supervisor::host::spawn_blocking;
use strandline_transport::Link;
use tokio::sync::Mutex;

use crate::marks::Mark;
use crate::state::State;
use crate::store::Store;

/// The partitions whose first records are read concurrently.
const CONCURRENT_CHECKS: usize = 16;

/// The parts of a broker that a [`Forgetter`] works with.
#[derive(Debug)]
pub struct ForgetterOptions {
    /// The cluster's metadata.
    pub metadata: Metadata,
    /// The broker's settings.
    pub settings: Arc<Settings>,
    /// Its journal.
    pub journal: Arc<Journal>,
    /// Its replicas.
    pub partitions: Arc<Partitions>,
    /// `None` for a standalone broker.
    pub link: Option<Arc<dyn Link>>,
    /// Clears its data directory.
    pub passes: DiskPasses,
    /// `None` without an object store.
    pub store: Option<Store>,
}

/// Removes replaced values from this broker.
#[derive(Debug)]
pub struct Forgetter {
    pub(crate) parts: ForgetterOptions,
    /// `None` until its file is read.
    state: Mutex<Option<State>>,
}

/// A partition that is not compacted far enough, on a broker or in the store.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Lag {
    pub(crate) partition: i32,
    pub(crate) clean_end: i64,
    /// What compaction waits for, if it needs more than time.
    pub(crate) obstacle: Option<Holder>,
    /// If compaction waits for the topic's table: the offset up to which it has to pass it.
    #[serde(default)]
    pub(crate) held_end: Option<i64>,
}

impl Forgetter {
    /// Answers other brokers, and purges the disk for the topics with `max.compaction.lag.ms`.
    #[must_use]
    pub fn start(parts: ForgetterOptions, supervisor: &Supervisor) -> Arc<Self> {
        let forgetter = Arc::new(Self { parts, state: Mutex::default() });
        Arc::clone(&forgetter).serve(supervisor);
        crate::schedule::start(Arc::clone(&forgetter), supervisor);
        forgetter
    }

    fn state_path(&self) -> PathBuf {
        self.parts.settings.data_dir().join("journal").join("forget.json")
    }

    pub(crate) async fn read_state<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        let mut cached = self.state.lock().await;
        let state = self.take_state(&mut cached).await;
        read(cached.insert(state))
    }

    /// Lets `change` work on the state, and saves what it has changed.
    pub(crate) async fn change_state(&self, change: impl FnOnce(&mut State)) {
        let mut cached = self.state.lock().await;
        // If the caller is cancelled during the write, the next one reads the file again.
        let mut state = self.take_state(&mut cached).await;
        let before = state.clone();
        change(&mut state);
        if state != before {
            state_file::write(&self.state_path(), state.clone()).await;
        }
        *cached = Some(state);
    }

    async fn take_state(&self, cached: &mut Option<State>) -> State {
        match cached.take() {
            Some(state) => state,
            None => state_file::read(&self.state_path()).await,
        }
    }

    /// Marks the ends of the logs of `topics` that this broker leads, and returns them. `time_ms`
    /// must have been read before the call.
    pub(crate) async fn mark(
        &self,
        topics: &[Uuid],
        time_ms: i64,
        is_requested: bool,
    ) -> Result<BTreeMap<TopicPartition, i64>, String> {
        let ForgetterOptions { metadata, partitions, .. } = &self.parts;
        // A deposed leader lacks the newest records.
        metadata.catch_up().await.map_err(|error| error.to_string())?;
        let topology = metadata.topology();
        let end_as_leader = |partition: Arc<Partition>| {
            let tp = partition.topic_partition();
            let current = topology.partition(&tp.topic_id, tp.partition)?;
            let leads = partition.leader_epoch() == Some(current.leader_epoch);
            leads.then(|| (tp, (self.log_start(tp), partition.log().log_end_offset())))
        };
        let own = topics.iter().flat_map(|topic_id| partitions.of_topic(topic_id));
        let ends: BTreeMap<_, _> = own.filter_map(end_as_leader).collect();
        let add = |state: &mut State| {
            state.drop_outdated(&topology);
            for (tp, &(start, end)) in &ends {
                let topic = state.marks.entry(tp.topic_id.to_string()).or_default();
                topic.entry(tp.partition).or_default().add(Mark {
                    start_offset: Some(start),
                    ..Mark::new(time_ms, end, is_requested)
                });
            }
        };
        self.change_state(add).await;
        Ok(ends.into_iter().map(|(tp, (_, end))| (tp, end)).collect())
    }

    pub(crate) fn log_start(&self, tp: TopicPartition) -> i64 {
        let local = self.parts.journal.log(&tp).map_or(0, |log| log.log_start_offset());
        local.max(self.parts.metadata.tables().partition_state(&tp).log_start_offset)
    }

    /// The lowest offset below `start` at which the first batch of this broker's log, or the first
    /// object in the store, may still have a record. What cannot be read may have any.
    pub(crate) async fn record_below(&self, tp: TopicPartition, start: i64) -> Option<i64> {
        if start <= 0 {
            return None;
        }
        let (mut local, mut stored) = (None, None);
        if let Some(log) = self.parts.journal.log(&tp) {
            let read = spawn_blocking(move || record_below(&log, start)).await;
            local = read.ok().and_then(Result::ok).unwrap_or(Some(0));
        }
        if let Some(store) = &self.parts.store {
            stored = store.tier.record_below(tp, start).boxed().await.unwrap_or(Some(0));
        }
        local.into_iter().chain(stored).min()
    }

    /// How far a partition is compacted in the store.
    pub(crate) fn stored_clean_end(&self, tp: TopicPartition) -> i64 {
        let Some(store) = &self.parts.store else { return i64::MAX };
        store.tier.dirtiness(tp).map_or(0, |dirt| dirt.clean_end_offset)
    }

    /// Requests compaction up to `goal`, without the records below `starts`, and returns what has not
    /// got there. Both are by partition. If it `seals`, newer records are uploaded too: they may have
    /// the marker of a transaction that began below the goal.
    pub(crate) async fn compact(
        &self,
        topic_id: Uuid,
        (starts, goal): (&[i64], &[i64]),
        seals: bool,
    ) -> Vec<Lag> {
        let mut lags = Vec::new();
        for (index, (partition, &end)) in (0..).zip(goal).enumerate() {
            let start = starts.get(index).copied().unwrap_or(0);
            lags.push(self.lag(TopicPartition { topic_id, partition }, start, end, seals).boxed());
        }
        let lags: Vec<_> = stream::iter(lags).buffered(CONCURRENT_CHECKS).collect().boxed().await;
        lags.into_iter().flatten().collect()
    }

    async fn lag(&self, tp: TopicPartition, start: i64, goal: i64, seals: bool) -> Option<Lag> {
        let ForgetterOptions { journal, partitions, .. } = &self.parts;
        let log = journal.log(&tp)?;
        self.adopt_log_start(&log).await;
        let deleted = self.record_below(tp, start).await;
        let compacted_end = log.clean_end_offset().min(self.stored_clean_end(tp));
        let clean_end = compacted_end.min(deleted.unwrap_or(i64::MAX));
        if clean_end >= goal {
            return None;
        }
        let mut held_end = None;
        let obstacle = partitions.get(&tp).and_then(|replica| {
            replica.request_compaction(goal);
            // Until then, the pass that is due drops those records too.
            if compacted_end >= goal {
                replica.request_clean_start();
            }
            held_end = replica.held_by_table(&self.parts.metadata, goal);
            self.obstacle(&replica, goal, held_end.is_some())
        });
        if obstacle.is_none() {
            if seals {
                log.roll();
            }
            partitions.tier_waker().wake(tp);
        }
        Some(Lag { partition: tp.partition, clean_end, obstacle, held_end })
    }

    /// A follower would otherwise keep deleted records until the next check of retention. If this
    /// fails, they remain a lag.
    async fn adopt_log_start(&self, log: &Arc<PartitionLog>) {
        let (start, index) =
            (self.log_start(log.topic_partition()), self.parts.metadata.applied_index());
        // A replica that ends below it is reset from its leader.
        if (log.log_start_offset() + 1..=log.durable_end_offset()).contains(&start) {
            let log = Arc::clone(log);
            let _ = spawn_blocking(move || log.set_log_start_offset(start, index)).await;
        }
    }

    fn obstacle(&self, replica: &Partition, goal: i64, is_held: bool) -> Option<Holder> {
        replica.leader_epoch()?;
        let partition = replica.topic_partition().partition;
        let config = replica.topic().config();
        let sealed_end = replica.log().segments().last()?.base_offset;
        let lag_min_ms = i64::try_from(config.compaction_lag_min.as_millis()).unwrap_or(i64::MAX);
        let store = self.parts.store.as_ref().filter(|_| config.tiered);
        let (kind, reason) = if let Some(problem) = store.and_then(|store| store.tier.problem()) {
            return Some(HolderKind::Store.because(problem.text));
        } else if replica.high_watermark() < goal {
            (HolderKind::Broker, "too few replicas have its newest records")
        } else if replica.last_stable_offset() < sealed_end {
            (HolderKind::Transaction, "a transaction is open in it")
        } else if replica.log().dirtiness(i64::MAX, lag_min_ms).end_offset < goal {
            (HolderKind::Compaction, "it has records that are younger than min.compaction.lag.ms")
        } else if config.tier_copy_disabled
            && self.stored_clean_end(replica.topic_partition()) < goal
        {
            (HolderKind::Compaction, "remote.log.copy.disable has paused its uploads")
        } else if is_held
            && !level::allows(self.parts.metadata.topology().level, level::FORGET_PASSES_TABLES)
        {
            (HolderKind::Table, "the table has not read its newest records")
        } else {
            return None;
        };
        Some(kind.because(format!("partition {partition} cannot be compacted, because {reason}")))
    }
}
