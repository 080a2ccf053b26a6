//! Runs the repairs of a broker: by itself whenever damage is found, and for `topic repair`.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::FutureExt as _;
use parking_lot::Mutex;
use strandline_backup::TailCopies;
use strandline_log::Journal;
use strandline_metadata::Metadata;
use strandline_protocol::TopicPartition;
use strandline_replica::{Partition, Partitions};
use strandline_supervisor::{Job, JobSpec, Phase, Supervisor, spawn_owned};
use strandline_tiering::store::CurrentBucket;
use strandline_tiering::{ScrubSchedule, StoreJob, Tier};
use strandline_transport::Link;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::discard::Discard;
use crate::journal::JournalRepair;
use crate::outcome::Outcome;
use crate::peers::REPAIR;
use crate::schedule::{Schedule, Work};
use crate::search::Search;

/// What a repair cannot do is a finding of its own.
const JOB: JobSpec = JobSpec::new("repair", "Damaged records stay unreadable.");

const CONCURRENT_REPAIRS: usize = 8;
/// The time between two looks at the schedule while there is damage.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// What a [`Repairer`] works with.
#[derive(Debug)]
pub struct RepairOptions {
    /// The metadata of this broker.
    pub metadata: Metadata,
    /// Its journal.
    pub journal: Arc<Journal>,
    /// Its replicas.
    pub partitions: Arc<Partitions>,
    /// `None` without an object store.
    pub tier: Option<Arc<Tier>>,
    /// The old versions in that store.
    pub bucket: Option<Arc<CurrentBucket>>,
    /// `None` for a standalone broker.
    pub link: Option<Arc<dyn Link>>,
    /// The store belongs to another cluster, which repairs it.
    pub is_read_only: bool,
}

/// Repairs the partitions of one broker.
#[derive(Debug)]
pub struct Repairer {
    pub(crate) options: RepairOptions,
    pub(crate) tails: Option<TailCopies>,
    pub(crate) schedule: Mutex<Schedule>,
    changed: Notify,
    /// When something was last replaced, by partition. `None` stands for a footer of the journal.
    pub(crate) repaired: Mutex<HashMap<Option<TopicPartition>, Instant>>,
    pub(crate) repaired_offsets: AtomicU64,
    pub(crate) scrubbed_bytes: AtomicU64,
}

impl Repairer {
    /// It does nothing by itself until [`Self::start`] is called.
    #[must_use]
    pub fn new(options: RepairOptions) -> Self {
        let (schedule, changed, repaired, repaired_offsets, scrubbed_bytes) = Default::default();
        let tails = options.tier.clone().map(TailCopies::new);
        Self { options, tails, schedule, changed, repaired, repaired_offsets, scrubbed_bytes }
    }

    /// Repairs what is found damaged, scrubs the journal, and answers other brokers.
    pub fn start(self: &Arc<Self>, scrub: ScrubSchedule, supervisor: &Supervisor) {
        let this = Arc::downgrade(self);
        self.options.journal.on_damage(move |tp, offset| {
            Weak::upgrade(&this).inspect(|this| this.suspect_log(tp, offset));
        });
        let serving = REPAIR.serve(self.options.link.clone(), Arc::clone(self), Self::answer);
        supervisor.spawn("repair_requests", Phase::Background, serving);
        supervisor.spawn_job(JOB, |job| Arc::clone(self).run(job));
        self.start_scrub(scrub, supervisor);
    }

    pub(crate) fn suspect_log(&self, tp: TopicPartition, offset: i64) {
        self.schedule.lock().suspect_log(tp, offset, Instant::now());
        self.changed.notify_one();
    }

    /// Repairs a partition now, and discards what `discard` allows. It continues if it is dropped.
    pub async fn repair(self: &Arc<Self>, tp: TopicPartition, discard: Option<Discard>) -> Outcome {
        let this = Arc::clone(self);
        let repairing = spawn_owned(async move {
            let mut work = loop {
                match this.begin(tp) {
                    Some(work) => break work,
                    None => tokio::time::sleep(POLL_INTERVAL).await,
                }
            };
            work.checks_store = true;
            // A new leader, or a restarted one, may not have met the damage yet.
            work.offsets.extend(discard.as_ref().map(|discard| discard.offsets.start));
            this.attempt(tp, work, discard).boxed().await
        });
        repairing.await.unwrap_or_else(|error| Outcome {
            failure: Some(error.to_string()),
            ..Outcome::default()
        })
    }

    async fn run(self: Arc<Self>, job: Job) {
        let mut running = JoinSet::new();
        loop {
            let due = self.schedule.lock().due(Instant::now(), |tp| self.circumstances(tp));
            for tp in due.into_iter().take(CONCURRENT_REPAIRS - running.len()) {
                if let Some(work) = self.begin(tp) {
                    running.spawn(Arc::clone(&self).attempt(tp, work, None).boxed());
                }
            }
            job.succeeded();
            let is_idle = self.schedule.lock().cases.is_empty();
            self.tails.iter().filter(|_| is_idle).for_each(TailCopies::release);
            let suspected = async {
                match &self.options.tier {
                    Some(tier) => tier.suspected_partitions().await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                () = self.changed.notified() => {}
                partitions = suspected => {
                    let mut schedule = self.schedule.lock();
                    partitions.into_iter().for_each(|tp| schedule.suspect_store(tp, Instant::now()));
                }
                Some(_) = running.join_next() => {}
                () = tokio::time::sleep(POLL_INTERVAL), if !is_idle => {}
            }
        }
    }

    fn begin(&self, tp: TopicPartition) -> Option<Work> {
        let circumstances = self.circumstances(&tp);
        self.schedule.lock().begin(tp, circumstances, Instant::now())
    }

    /// Changes when an attempt may have another result: a replica has returned, the leader or the log
    /// start has moved, or an operator has verified the store after restoring objects.
    fn circumstances(&self, tp: &TopicPartition) -> u64 {
        let (metadata, mut hasher) = (&self.options.metadata, DefaultHasher::new());
        let topology = metadata.topology();
        topology
            .partition(&tp.topic_id, tp.partition)
            .map(|it| (it.leader_epoch, &it.isr))
            .hash(&mut hasher);
        topology.last_verification().map(|last| last.time_ms).hash(&mut hasher);
        metadata.tables().partition_state(tp).log_start_offset.hash(&mut hasher);
        hasher.finish()
    }

    async fn attempt(
        self: Arc<Self>,
        tp: TopicPartition,
        work: Work,
        discard: Option<Discard>,
    ) -> Outcome {
        let (mut outcome, mut left) = (Outcome::default(), (Vec::new(), false));
        let partition = self.options.partitions.get(&tp);
        let search =
            partition.as_ref().map(|partition| Search::new(&self, partition, discard.as_ref()));
        // The store comes first. It salvages what a read of it does not return.
        if let Some(tier) = self.options.tier.as_ref().filter(|_| work.checks_store) {
            let repaired = StoreJob::Scrub
                .run(self.repair_store(tier, tp, search.as_ref(), &mut outcome).boxed());
            left.1 = repaired.await.unwrap_or_else(|failure| {
                outcome.failure = Some(failure);
                true
            });
        }
        if let Some(search) = search {
            left.0 = JournalRepair { search: &search, outcome: &mut outcome }
                .run(&work.offsets)
                .boxed()
                .await;
            search.finish(&mut outcome);
        }
        partition.inspect(|partition| self.publish(partition, &outcome, left.1, discard.as_ref()));
        self.schedule.lock().end(tp, left, outcome.clone(), Instant::now());
        self.changed.notify_one();
        outcome
    }

    /// Returns whether damage is left.
    async fn repair_store(
        &self,
        tier: &Tier,
        tp: TopicPartition,
        search: Option<&Search<'_>>,
        outcome: &mut Outcome,
    ) -> Result<bool, String> {
        let RepairOptions { metadata, bucket, is_read_only, .. } = &self.options;
        let leader = metadata.topology().partition(&tp.topic_id, tp.partition).map(|it| it.leader);
        let Some(leader) = leader.filter(|_| !matches!(tier.range(tp), Ok(None))) else {
            tier.forget_damage(tp);
            return Ok(false);
        };
        if let Some(search) = search.filter(|_| !is_read_only)
            && let Some(leader_epoch) = search.partition.leader_epoch()
        {
            let repaired = tier.repair(tp, leader_epoch, search, bucket.as_deref()).await;
            let repaired = repaired.map_err(|error| error.explain())?;
            outcome.repaired_offsets += repaired.offsets;
            outcome.has_replaced |= repaired.objects > 0;
            if repaired.objects > 0 && repaired.left == 0 {
                tier.report_success();
                self.options.partitions.tier_waker().wake(tp);
            }
            return Ok(repaired.left > 0);
        }
        let damaged = tier.confirm_damage(tp).await.map_err(|error| error.explain())?;
        if !damaged.is_empty() && !is_read_only {
            self.report(leader, tp, damaged.clone()).await?;
        }
        Ok(!damaged.is_empty())
    }

    fn publish(
        &self,
        partition: &Partition,
        outcome: &Outcome,
        is_store_damaged: bool,
        discard: Option<&Discard>,
    ) {
        let (tp, topic) = (partition.topic_partition(), &*partition.topic().label());
        let lost: Vec<_> = outcome
            .gaps
            .iter()
            .filter(|gap| gap.obstacle.is_none())
            .map(|gap| &gap.offsets)
            .collect();
        if !lost.is_empty() && !partition.has_lost_records() {
            tracing::error!(topic, partition = %tp, ?lost, "records are damaged, and have no other copy");
        }
        let is_foreign = self.options.is_read_only && is_store_damaged && outcome.failure.is_none();
        partition.set_has_lost_records(!lost.is_empty() || is_foreign);
        if !outcome.has_replaced {
            return;
        }
        self.repaired_offsets.fetch_add(outcome.repaired_offsets, Ordering::Relaxed);
        if let Some(Discard { offsets, keeps_unproven, .. }) = discard {
            tracing::warn!(topic, partition = %tp, ?offsets, keeps_unproven, "discarded the lost records of a range");
        } else if outcome.gaps.is_empty() || outcome.repaired_offsets > 0 {
            let offsets = outcome.repaired_offsets;
            tracing::warn!(topic, partition = %tp, offsets, "repaired damage from other copies");
            self.repaired.lock().insert(Some(tp), Instant::now());
        }
    }
}
