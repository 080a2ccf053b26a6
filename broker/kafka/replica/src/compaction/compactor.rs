//! Runs passes of compaction.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_log::Dirtiness;
use strandline_log::compaction::Compacted;
use strandline_metadata::Metadata;
use strandline_metrics::Metrics;
use strandline_protocol::TopicPartition;
use strandline_protocol::clock::Clock;
use strandline_resources::{Decompression, MemoryBudget};
use strandline_settings::Settings;
use strandline_settings::broker_settings::{
    LOG_CLEANER_BACKOFF_MS, LOG_CLEANER_DEDUPE_BUFFER_SIZE, LOG_CLEANER_IO_MAX_BYTES_PER_SECOND,
    LOG_CLEANER_THREADS,
};
use strandline_supervisor::{Job, JobSpec, Supervisor};
use strandline_tiering::Tier;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::metrics::CompactionMetrics;
use super::queue::{Queue, is_due};
use super::settled_end::SettledEnd;
use crate::{Partition, Partitions};

const JOB: JobSpec = JobSpec::new("compaction", "Compacted topics keep old records, and grow.");

/// How long a partition waits that cannot be read.
const FAILURE_PAUSE: Duration = Duration::from_secs(300);

/// The copy of a log that is compacted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Place {
    /// This broker's own, as leader or follower.
    Journal,
    /// The part in the object store, as leader.
    Store,
}

/// Why a pass has ended early.
#[derive(Debug)]
pub(super) enum Failure {
    /// Something else has changed the log or took what it needs.
    TryAgain(String),
    /// Something cannot be read or written. It is logged already.
    Lasting,
}

/// Compacts the partitions of this broker, the dirtiest first.
#[derive(Debug)]
pub struct Compactor {
    pub(super) partitions: Arc<Partitions>,
    pub(super) metadata: Metadata,
    pub(super) settings: Arc<Settings>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) tier: Option<Arc<Tier>>,
    /// Threads of its own: no producer waits for compaction.
    pub(super) decompression: Decompression,
    queue: Mutex<Queue>,
    /// The partitions whose last pass has failed.
    failures: Mutex<HashMap<(TopicPartition, Place), String>>,
    settled: Mutex<HashMap<LogCopy, SettledEnd>>,
    metrics: Arc<CompactionMetrics>,
}

impl Compactor {
    /// `metrics` show what it does.
    #[must_use]
    pub fn new(
        partitions: Arc<Partitions>,
        metadata: Metadata,
        settings: Arc<Settings>,
        clock: Arc<dyn Clock>,
        tier: Option<Arc<Tier>>,
        memory: &MemoryBudget,
        metrics: &Metrics,
    ) -> Arc<Self> {
        let own_metrics = Arc::<CompactionMetrics>::default();
        metrics.add_source(Box::new(Arc::clone(&own_metrics)));
        let threads = settings.machine().cpus;
        Arc::new(Self {
            partitions,
            metadata,
            settings,
            clock,
            tier,
            decompression: Decompression::new(threads, memory),
            queue: Mutex::default(),
            failures: Mutex::default(),
            settled: Mutex::default(),
            metrics: own_metrics,
        })
    }

    /// Runs until the supervisor stops it. Passes are dropped then, and what they have not committed
    /// does not count.
    pub fn start(self: Arc<Self>, supervisor: &Supervisor) {
        let job = supervisor.job(JOB);
        // Apart: a long history in the store keeps no journal from being compacted.
        for place in [Place::Journal, Place::Store] {
            let running =
                Arc::clone(&self).run_in(place, job.clone(), supervisor.stopping(JOB.phase));
            supervisor.spawn_graceful(JOB.name, JOB.phase, running);
        }
    }

    async fn run_in(self: Arc<Self>, place: Place, job: Job, stop: CancellationToken) {
        let passes = TaskTracker::new();
        loop {
            let threads = usize::try_from(self.settings.get(&LOG_CLEANER_THREADS)).unwrap_or(0);
            while passes.len() < threads
                && let Some(partition) = self.next(place)
            {
                let (compactor, stop) = (Arc::clone(&self), stop.clone());
                passes.spawn(async move { compactor.compact(partition, place, stop).await });
            }
            self.failures.lock().retain(|(tp, _), _| self.is_compacted_here(tp));
            match self.failures.lock().values().next() {
                Some(failure) => job.failed(failure),
                None => job.succeeded(),
            }
            tokio::select! {
                () = stop.cancelled() => break,
                () = tokio::time::sleep(self.backoff()) => {}
            }
        }
        passes.close();
        passes.wait().await;
    }

    fn is_compacted_here(&self, tp: &TopicPartition) -> bool {
        self.partitions.get(tp).is_some_and(|partition| partition.topic().config().cleanup_compact)
    }

    /// `log.cleaner.backoff.ms`
    fn backoff(&self) -> Duration {
        Duration::from_millis(self.settings.get(&LOG_CLEANER_BACKOFF_MS).unsigned_abs())
    }

    /// The partition whose copy in a place is to be compacted next.
    fn next(&self, place: Place) -> Option<Arc<Partition>> {
        let now_ms = self.clock.unix_millis();
        let mut candidates = Vec::new();
        for partition in self.partitions.with_config(|config| config.cleanup_compact) {
            let (tp, config) = (partition.topic_partition(), partition.topic().config());
            let dirt = match place {
                Place::Journal => Some(self.dirtiness(&partition)),
                Place::Store => self.stored_dirtiness(&partition),
            };
            if let Some(dirt) = dirt {
                let is_wanted =
                    dirt.dirty_bytes > 0 && dirt.clean_end_offset < partition.wanted_clean_end();
                let cleans_start =
                    partition.wants_clean_start[place as usize].load(Ordering::Relaxed);
                let is_due = is_wanted || cleans_start || is_due(&config, &dirt, now_ms);
                candidates.push(((tp, place), dirt, is_due));
            }
        }
        let (next, ratio) = self.queue.lock().next(candidates.into_iter(), self.clock.monotonic());
        self.metrics.dirty(place, ratio);
        let (tp, _) = next?;
        let partition = self.partitions.get(&tp);
        if partition.is_none() {
            self.queue.lock().done((tp, place), None);
        }
        partition
    }

    /// How much there is to compact in the journal.
    pub(super) fn dirtiness(&self, partition: &Partition) -> Dirtiness {
        let config = partition.topic().config();
        // What is uploaded is as it was written. So the store has a whole table at any time: no record is missing there
        // because of a later one that is only here.
        let mut end = partition.high_watermark().min(self.uploaded_end(partition));
        if let Some(limit) = crate::table_hold::compaction_limit(&self.metadata, partition) {
            // A table can stop within a batch, and a pass cannot.
            let starts = partition.log().segments().into_iter().map(|segment| segment.base_offset);
            end = end.min(starts.filter(|start| *start <= limit).max().unwrap_or(0));
        }
        partition.log().dirtiness(end, ms(config.compaction_lag_min))
    }

    /// The offset from which the log is still to be uploaded.
    pub(super) fn uploaded_end(&self, partition: &Partition) -> i64 {
        let config = partition.topic().config();
        let is_tiered = config.tiered || crate::tier::lacks_store(&self.metadata, partition);
        if !is_tiered || config.tier_copy_disabled {
            return i64::MAX;
        }
        self.metadata.tables().partition_state(&partition.topic_partition()).tiered_end_offset
    }

    /// How much there is to compact in the object store, if that is this broker's business.
    fn stored_dirtiness(&self, partition: &Partition) -> Option<Dirtiness> {
        let tier = self.tier.as_ref().filter(|tier| tier.is_claimed())?;
        let leads = partition.topic().config().tiered && partition.leader_epoch().is_some();
        // What a pass replaces goes into the trash, which is emptied by time.
        (leads && self.can_delete())
            .then(|| tier.dirtiness(partition.topic_partition()).ok())
            .flatten()
    }

    /// Compacts one partition after the other, beginning with this one, as long as there are any.
    async fn compact(&self, first: Arc<Partition>, place: Place, stop: CancellationToken) {
        let mut partition = first;
        while !stop.is_cancelled() {
            let tp = partition.topic_partition();
            let began = self.clock.monotonic();
            let cleans_start =
                partition.wants_clean_start[place as usize].swap(false, Ordering::Relaxed);
            let done = match place {
                Place::Journal => self.compact_journal(&partition, cleans_start, &stop).await,
                Place::Store => self.compact_store(&partition, cleans_start, &stop).await,
            };
            let took = self.clock.monotonic().saturating_sub(began);
            if matches!(done, Err(Failure::Lasting)) {
                let failure = format!(
                    "cannot compact {}-{}; the log of the broker says why",
                    partition.topic().label(),
                    tp.partition
                );
                self.failures.lock().insert((tp, place), failure);
            } else {
                self.failures.lock().remove(&(tp, place));
            }
            let pause = match done {
                // The rest has to wait for more.
                Ok(None) => Some(self.backoff()),
                Ok(Some(compacted)) => {
                    tracing::debug!(partition = %tp, ?place, ?compacted, ?took, "compacted");
                    if compacted.bytes_after < compacted.bytes_before {
                        let event =
                            crate::PartitionEvent::Compacted { is_in_store: place == Place::Store };
                        let offsets = partition.log().log_start_offset()..compacted.end_offset;
                        let topology = self.metadata.topology();
                        let current = topology.partition(&tp.topic_id, tp.partition);
                        partition.report(event, current.map_or(-1, |it| it.leader_epoch), offsets);
                    }
                    if let Some(offset) = compacted.lost_offset {
                        let topic = &*partition.topic().label();
                        tracing::warn!(topic, partition = %tp, offset,
                            "the marker of a transaction is lost, so its records may be committed or \
                             aborted. Consumers may get them, and compaction keeps them and the earlier \
                             values of their keys. Write these keys again to replace them");
                    }
                    self.metrics.finished(&compacted, self.clock.unix_millis(), took);
                    None
                }
                Err(Failure::TryAgain(reason)) => {
                    tracing::debug!(partition = %tp, ?place, reason, "compaction will be retried");
                    Some(self.backoff())
                }
                Err(Failure::Lasting) => {
                    self.metrics.failed();
                    Some(FAILURE_PAUSE)
                }
            };
            let wait_until = pause.map(|pause| self.clock.monotonic() + pause);
            self.queue.lock().done((tp, place), wait_until);
            let Some(next) = self.next(place) else {
                return;
            };
            partition = next;
        }
    }

    /// Waits as long as `log.cleaner.io.max.bytes.per.second` asks for. False if a pass over the partition is to end.
    pub(super) async fn throttle(
        &self,
        bytes: u64,
        partition: &Partition,
        stop: &CancellationToken,
    ) -> bool {
        let threads = f64::from(self.settings.get(&LOG_CLEANER_THREADS).max(1));
        let rate = self.settings.get(&LOG_CLEANER_IO_MAX_BYTES_PER_SECOND).max(1.0) / threads;
        let pause = Duration::try_from_secs_f64(bytes as f64 / rate).unwrap_or(FAILURE_PAUSE);
        if pause > Duration::from_millis(1) {
            tokio::select! {
                () = stop.cancelled() => {}
                () = tokio::time::sleep(pause) => {}
            }
        }
        !stop.is_cancelled() && partition.topic().config().cleanup_compact
    }

    /// Memory for the keys of one pass, in bytes.
    pub(super) fn key_bytes(&self) -> usize {
        let places = if self.tier.is_some() { 2 } else { 1 };
        let passes = i64::from(self.settings.get(&LOG_CLEANER_THREADS).max(1)) * places;
        let bytes = self.settings.get(&LOG_CLEANER_DEDUPE_BUFFER_SIZE) / passes;
        usize::try_from(bytes).unwrap_or(usize::MAX)
    }

    /// Whether the clock is reliable enough to delete tombstones by it.
    pub(super) fn can_delete(&self) -> bool {
        self.metadata.deletion_time_ms().is_some()
    }

    /// Up to where one copy of a log has been compacted for `delete.retention.ms`: the other one may delete tombstones there.
    pub(super) fn settled_end(&self, partition: &Partition, place: Place, clean_end: i64) -> i64 {
        let (tp, age) = (partition.topic_partition(), partition.topic().config().delete_retention);
        let mut settled = self.settled.lock();
        settled.retain(|(tp, _), _| self.partitions.get(tp).is_some());
        let end = settled.entry((tp, place)).or_default();
        end.update(clean_end, self.clock.monotonic(), age)
    }
}

/// A result of a pass: `None` if there was nothing to do, or it was stopped.
pub(super) type Pass = Result<Option<Compacted>, Failure>;

/// Identity of a copy of a log.
pub(super) type LogCopy = (TopicPartition, Place);

pub(super) fn ms(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
