//! The part of every broker: it marks and compacts its logs, and says how far they are clean.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use strandline_admin_api::types::{Holder, HolderKind};
use strandline_erasure::{DiskPasses, state_file};
use strandline_log::Journal;
use strandline_metadata::Metadata;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_replica::{Partition, Partitions};
use strandline_settings::Settings;
use strandline_supervisor::Supervisor;
use strandline_transport::Link;
use tokio::sync::Mutex;

use crate::marks::Mark;
use crate::state::State;
use crate::store::Store;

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
            leads.then(|| (tp, partition.log().log_end_offset()))
        };
        let own = topics.iter().flat_map(|topic_id| partitions.of_topic(topic_id));
        let ends: BTreeMap<_, _> = own.filter_map(end_as_leader).collect();
        let add = |state: &mut State| {
            state.drop_outdated(&topology);
            for (tp, &end_offset) in &ends {
                let topic = state.marks.entry(tp.topic_id.to_string()).or_default();
                topic.entry(tp.partition).or_default().add(Mark::new(
                    time_ms,
                    end_offset,
                    is_requested,
                ));
            }
        };
        self.change_state(add).await;
        Ok(ends)
    }

    /// How far a partition is compacted in the store.
    pub(crate) fn stored_clean_end(&self, tp: TopicPartition) -> i64 {
        let Some(store) = &self.parts.store else { return i64::MAX };
        store.tier.dirtiness(tp).map_or(0, |dirt| dirt.clean_end_offset)
    }

    /// Requests compaction up to `goal`, which is by partition, and returns what has not got there.
    /// If it `seals`, newer records are uploaded too: they may have the marker of a transaction that
    /// began below the goal.
    pub(crate) fn compact(&self, topic_id: Uuid, goal: &[i64], seals: bool) -> Vec<Lag> {
        let ForgetterOptions { journal, partitions, .. } = &self.parts;
        let lag = |(partition, &goal): (i32, &i64)| {
            let tp = TopicPartition { topic_id, partition };
            let log = journal.log(&tp)?;
            let clean_end = log.clean_end_offset().min(self.stored_clean_end(tp));
            if clean_end >= goal {
                return None;
            }
            let obstacle = partitions.get(&tp).and_then(|replica| {
                replica.request_compaction(goal);
                self.obstacle(&replica, goal)
            });
            if obstacle.is_none() {
                if seals {
                    log.roll();
                }
                partitions.tier_waker().wake(tp);
            }
            Some(Lag { partition, clean_end, obstacle })
        };
        (0..).zip(goal).filter_map(lag).collect()
    }

    fn obstacle(&self, replica: &Partition, goal: i64) -> Option<Holder> {
        replica.leader_epoch()?;
        let TopicPartition { topic_id, partition } = replica.topic_partition();
        let topic = Arc::clone(self.parts.metadata.topology().topic(&topic_id)?);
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
        } else if topic.wants_table()
            && config.table.delays_compaction(topic.table_has_decoded())
            && topic.table_end(partition) < goal
        {
            (HolderKind::Table, "the table has not read its newest records")
        } else {
            return None;
        };
        Some(kind.because(format!("partition {partition} cannot be compacted, because {reason}")))
    }
}
