//! Drives the tier for all partitions this broker leads: uploads, local and total retention, and
//! the search for orphans.
//!
//! One loop makes the decisions ([`UploadPlan`] and retention are pure); claiming the prefix,
//! uploads, confirmations and sweeps run as separate tasks. A failure of the store never ends the loop: it is
//! logged when it begins and occasionally while it lasts, and the operation is retried after a
//! pause. While the prefix is not ours, nothing is uploaded or deleted in the store (I20).
//!
//! A local byte is dropped only after the store has confirmed the object that holds it (I21).
//!
//! The loop sleeps until there is work: a partition was woken ([`TierWaker`]), an upload finished,
//! a deadline passed (a segment is too old to stay open or to stay local, or a pause after a
//! failure ends), or a round begins. A round checks all partitions, a few at a time, so that
//! neither an upload nor a request waits for it. Idle partitions cost nothing between two rounds.

mod backfill;
mod evictions;
mod sweeps;

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use strandline_log::PartitionLog;
use strandline_protocol::clock::Clock;
use strandline_protocol::invariant::{self, Violation};
use strandline_protocol::{TopicPartition, Uuid, panics};
use strandline_supervisor::{Backoff, Job, JobSpec, Supervisor};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::error::{ErrorKind, StoreFaultClass, TierError};
use crate::retention::segments_to_expire;
use crate::schedule::Schedule;
use crate::store::StoreJob;
use crate::sweep::Swept;
use crate::tier::Tier;
use crate::upload_plan::{Candidate, LedPartition, UploadPlan, backlog_bytes, next_segment};
use crate::uploader::Uploaded;
use crate::waker::TierWaker;

use self::backfill::BackfillQueue;
use self::evictions::{Confirmation, Evictions};
use self::sweeps::Sweeps;

const JOB: JobSpec = JobSpec {
    failure_timeout: Duration::from_secs(10),
    ..JobSpec::new("segment_uploads", "Segments stay on the local disks, which fill up.")
};
pub use self::backfill::LocalBackfill;

/// The broker's side of the driver.
#[async_trait]
pub trait TierHost: Send + Sync {
    /// Partitions that this broker leads now and that have a tier.
    fn partitions(&self) -> Vec<TopicPartition>;

    /// The current state of a partition; `None` if this broker has no part in it any more.
    fn partition(&self, tp: TopicPartition) -> Option<LedPartition>;

    /// Time of the cluster in milliseconds; `None` if this broker's clock cannot be trusted to
    /// delete by time.
    fn cluster_time_ms(&self) -> Option<i64>;

    /// The local log. Without it, retention trusts the timestamps of [`LedPartition`].
    fn local_log(&self, _: TopicPartition) -> Option<Arc<PartitionLog>> {
        None
    }

    /// Retention deletes nothing at or above this offset.
    fn retention_limit(&self, _: TopicPartition) -> i64 {
        i64::MAX
    }

    /// Whether the topic is compacted, which also merges its objects.
    fn is_compacted(&self, _: TopicPartition) -> bool {
        false
    }

    /// The same partition of the topic's clones.
    fn clones(&self, _: TopicPartition) -> Vec<TopicPartition> {
        Vec::new()
    }

    /// Commits a new log start to the metadata and applies it to the local log.
    ///
    /// # Errors
    /// The error of the metadata; the driver retries later.
    async fn advance_log_start(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        offset: i64,
    ) -> Result<(), TierError>;

    /// Stops a partition on this broker, because an operation would have broken an invariant.
    fn stop(&self, _: TopicPartition, _: Violation) {}

    /// Seals the active segment of a local log.
    fn seal(&self, tp: TopicPartition);

    /// Deletes local data below an offset. The committed manifest covers it.
    ///
    /// # Errors
    /// The error of the log; the driver retries later.
    async fn delete_local_below(&self, tp: TopicPartition, below: i64) -> Result<(), TierError>;

    /// Starts to prepend about `bytes` of older records to a local log. Returns `None` if there is
    /// no room now.
    ///
    /// # Errors
    /// The error of the log; the driver retries later.
    async fn begin_backfill(
        &self,
        tp: TopicPartition,
        bytes: u64,
    ) -> Result<Option<Box<dyn LocalBackfill>>, TierError>;

    /// Reports the local log start to the leader, with the manifest version since which no local
    /// data is deleted here.
    fn report_local_start(&self, tp: TopicPartition, manifest_version: i64);
}

/// Partitions of a round that are checked before uploads get their turn again.
const ROUND_STEP: usize = 16;

/// A step ends earlier if the store has made it take this long.
const ROUND_STEP_TIME: Duration = Duration::from_millis(50);

/// Runs uploads, retention and cleanup for the partitions of a broker.
pub struct TierDriver {
    tier: Arc<Tier>,
    host: Arc<dyn TierHost>,
    clock: Arc<dyn Clock>,
    plan: UploadPlan,
    waker: TierWaker,
    work: JoinSet<TaskResult>,
    claim: Claim,
    /// Why the last upload of a partition that is waiting has failed.
    failures: HashMap<TopicPartition, String>,
    /// When to check a partition again.
    schedule: Schedule,
    round: Round,
    sweeps: Sweeps,
    evictions: Evictions,
    /// Partitions whose tiered history is copied back to the local disk.
    backfills: BackfillQueue,
    /// The value of [`Tier::possible_losses`] that has already been handled.
    possible_losses: (u64, Uuid),
}

/// Result of a background task.
enum TaskResult {
    Claimed(Result<(), TierError>),
    Uploaded(TopicPartition, Result<Uploaded, TierError>),
    Confirmed(Confirmation),
    Backfilled(TopicPartition, Result<bool, TierError>),
    Swept(TopicPartition, Result<Swept, TierError>),
}

/// Claims the prefix of the store, and refreshes the claim.
#[derive(Debug, Default)]
struct Claim {
    running: bool,
    /// Earliest time of the next attempt.
    until: Duration,
    /// `None` until an attempt fails.
    retries: Option<Backoff>,
    /// Why the last attempt has failed.
    failure: Option<String>,
}

/// The periodic check of all partitions.
#[derive(Debug, Default)]
struct Round {
    /// When the next one begins.
    next: Duration,
    /// Partitions that it has not reached yet.
    left: VecDeque<TopicPartition>,
    /// Partitions that were being uploaded when it reached them: their turn comes after that.
    postponed: HashSet<TopicPartition>,
    /// The store is unreachable, so work that needs it waits for the next round.
    unreachable: bool,
    /// When a request has last found it so. Evictions cannot wait for the next round.
    unreachable_at: Duration,
}

impl std::fmt::Debug for TierDriver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("TierDriver").field("plan", &self.plan).finish_non_exhaustive()
    }
}

impl TierDriver {
    /// A driver; [`Self::start`] runs it.
    pub fn new(tier: Arc<Tier>, host: Arc<dyn TierHost>, clock: Arc<dyn Clock>) -> Self {
        let options = tier.options();
        let plan = UploadPlan::new(
            options.upload_concurrency,
            options.upload_bytes as u64,
            options.retry_pause,
            options.retry_pause_max,
        );
        let waker = TierWaker::default();
        waker.listen();
        let possible_losses = (0, tier.possible_losses().1);
        Self {
            tier,
            host,
            clock,
            plan,
            waker,
            work: JoinSet::new(),
            claim: Claim::default(),
            failures: HashMap::new(),
            schedule: Schedule::default(),
            round: Round::default(),
            sweeps: Sweeps::default(),
            evictions: Evictions::default(),
            backfills: BackfillQueue::default(),
            possible_losses,
        }
    }

    /// The same driver, woken by `waker`.
    #[must_use]
    pub fn with_waker(self, waker: TierWaker) -> Self {
        waker.listen();
        Self { waker, ..self }
    }

    /// Wakes this driver.
    pub fn waker(&self) -> TierWaker {
        self.waker.clone()
    }

    /// Runs until the supervisor stops it. Running uploads are abandoned then, which never leaves a
    /// partial commit.
    pub fn start(self, supervisor: &Supervisor) {
        let running = self.run(supervisor.job(JOB), supervisor.stopping(JOB.phase));
        supervisor.spawn_graceful(JOB.name, JOB.phase, StoreJob::Uploads.run(running));
    }

    async fn run(mut self, job: Job, stop: CancellationToken) {
        let mut lineage = self.tier.watch_lineage();
        // A pass may wait a long time for the store, which must not delay a stop.
        while stop.run_until_cancelled(job.watch(Box::pin(self.pass()))).await.is_some() {
            match self.claim.failure.as_ref().or_else(|| self.failures.values().next()) {
                Some(failure) => job.failed(failure),
                None => job.succeeded(),
            }
            let (waker, idle) = (self.waker.clone(), self.idle());
            tokio::select! {
                () = stop.cancelled() => break,
                Some(done) = self.work.join_next(), if !self.work.is_empty() => self.task_finished(done.ok()),
                () = waker.woken() => {}
                _ = lineage.changed() => self.claim.until = Duration::ZERO,
                () = tokio::time::sleep(idle) => {}
            }
        }
        self.work.shutdown().await;
        self.tier.close().await;
    }

    /// One step of the driver: checks partitions that were touched or are due, and the next ones
    /// of a round, then starts uploads. Public for tests, which wait with [`Self::wait_for_tasks`].
    pub async fn pass(&mut self) {
        panics::point("tier");
        while let Some(done) = self.work.try_join_next() {
            self.task_finished(done.ok());
        }
        self.finish_evictions().await;
        self.start_claim();
        let possible_losses = self.tier.possible_losses();
        if std::mem::replace(&mut self.possible_losses, possible_losses) != possible_losses {
            self.host.partitions().into_iter().for_each(|tp| self.tier.request_repair(tp));
        }
        let now = self.clock.monotonic();
        let mut due = self.waker.take();
        due.extend(self.schedule.take_due(now));
        for tp in due {
            self.check_partition(tp).await;
            // All partitions may be due at once, and other tasks need this thread.
            tokio::task::coop::consume_budget().await;
        }
        if self.round.next <= now && self.round.left.is_empty() {
            self.begin_round(now);
        }
        for _ in 0..ROUND_STEP {
            let Some(tp) = self.round.left.pop_front() else {
                break;
            };
            if let Some(partition) = self.check_partition(tp).await {
                StoreJob::Retention.run(self.retain(&partition)).await;
            }
            if self.clock.monotonic() > now + ROUND_STEP_TIME {
                break;
            }
        }
        self.start_sweeps();
        self.start_uploads();
        self.start_evictions();
        self.start_backfill();
    }

    /// Waits until no background task is running.
    pub async fn wait_for_tasks(&mut self) {
        while let Some(done) = self.work.join_next().await {
            self.task_finished(done.ok());
            self.finish_evictions().await;
            self.start_evictions();
            self.start_sweeps();
        }
    }

    /// Time until the next scheduled work.
    fn idle(&self) -> Duration {
        let now = self.clock.monotonic();
        if !self.round.left.is_empty() {
            return Duration::ZERO;
        }
        let claim = (!self.claim.running).then(|| self.claim_at());
        let times = [self.schedule.next(), self.plan.next_retry(), claim, self.backfills.next()];
        let next = times.into_iter().flatten().min();
        next.map_or(self.round.next, |next| next.min(self.round.next)).saturating_sub(now)
    }

    fn begin_round(&mut self, now: Duration) {
        let led = self.host.partitions();
        let known: HashSet<TopicPartition> = led.iter().copied().collect();
        self.plan.keep_only(|tp| known.contains(tp));
        self.tier.retain_partitions(|tp| known.contains(tp));
        self.sweeps.keep_only(|tp| known.contains(tp));
        self.failures.retain(|tp, _| known.contains(tp));

        self.backfills.keep_only(|tp| known.contains(tp));
        self.schedule.keep_only(|tp| known.contains(tp));
        self.round = Round {
            next: now + self.tier.options().retention_interval,
            left: led.into(),
            ..Round::default()
        };
    }

    /// Checks one partition: what can be uploaded, what can be deleted locally, and when to check
    /// again.
    async fn check_partition(&mut self, tp: TopicPartition) -> Option<LedPartition> {
        let Some(partition) = self.host.partition(tp) else {
            self.withdraw(tp);
            self.schedule.set(tp, None);
            self.tier.set_backlog(tp, 0);
            return None;
        };
        let tiered_end_offset = self.tier.tiered_end_offset(tp);
        self.tier.set_backlog(tp, backlog_bytes(&partition, tiered_end_offset));
        match next_segment(&partition, tiered_end_offset) {
            Some(segment) => {
                let candidate = Candidate {
                    tp,
                    memory_bytes: self.tier.options().memory_of(segment.size_bytes()) as u64,
                    max_timestamp: segment.max_timestamp(),
                };
                self.plan.offer(candidate);
            }
            None => self.withdraw(tp),
        }
        self.queue_eviction(&partition);
        let mut time = self.next_check(&partition, self.tier.options().retry_pause);
        let is_on_its_way = self.check_placement(&partition).await.unwrap_or_else(|error| {
            self.failed(tp, &error);
            true
        });
        if is_on_its_way {
            let again = self.next_placement_check();
            time = Some(time.map_or(again, |time| time.min(again)));
        }
        self.schedule.set(tp, time);
        Some(partition)
    }

    /// The partition has nothing to upload, so an earlier failure no longer matters.
    fn withdraw(&mut self, tp: TopicPartition) {
        self.plan.withdraw(&tp);
        self.failures.remove(&tp);
    }

    /// When the next segment gets old enough to be sealed or deleted locally; not before `pause`.
    fn next_check(&self, partition: &LedPartition, pause: Duration) -> Option<Duration> {
        let now = self.clock.unix_millis();
        let sealed = partition.seals_at_ms.map(|time| time.saturating_sub(now));
        let local = partition.retention.local_retention_ms;
        let tiered_end_offset = self.tier.tiered_end_offset(partition.tp);
        // A segment that is not tiered stays local regardless of its age; its upload is in
        // `waiting`.
        let first = partition.segments.first();
        let first = first.filter(|first| first.end_offset() <= tiered_end_offset);
        let dropped = first.and_then(|first| {
            let expires = first.max_timestamp().saturating_add(local?).saturating_add(1);
            Some(expires.saturating_sub(now))
        });
        let wait = sealed.into_iter().chain(dropped).min()?;
        let wait = Duration::from_millis(u64::try_from(wait).unwrap_or(0));
        Some(self.clock.monotonic() + wait.max(pause))
    }

    /// When to claim the prefix, or to refresh the claim.
    fn claim_at(&self) -> Duration {
        // A claim also fails while the prefix is held, if the store has a newer history.
        let refresh = self.tier.refresh_at().filter(|_| self.claim.failure.is_none());
        refresh.unwrap_or(self.claim.until)
    }

    fn start_claim(&mut self) {
        if self.claim.running || self.clock.monotonic() < self.claim_at() {
            return;
        }
        self.claim.running = true;
        let tier = Arc::clone(&self.tier);
        let is_refresh_due = tier.refresh_at().is_some_and(|at| at <= self.clock.monotonic());
        self.spawn(StoreJob::Uploads, async move {
            TaskResult::Claimed(if tier.is_claimed() && is_refresh_due {
                tier.refresh().await
            } else {
                tier.claim().await
            })
        });
    }

    fn start_uploads(&mut self) {
        self.plan.end_pauses(self.clock.monotonic());
        // Repeat if a chosen upload was no longer needed: it took the slot of another one, which
        // nothing else would wake.
        while self.tier.is_claimed() && self.start_chosen() {}
    }

    /// Starts the uploads that the plan chooses. True if a chosen one was not needed any more.
    fn start_chosen(&mut self) -> bool {
        let mut gone = false;
        for tp in self.plan.choose(self.tier.upload_window()) {
            // The partition may have changed since it was checked.
            let next = self.host.partition(tp).and_then(|partition| {
                let segment = next_segment(&partition, self.tier.tiered_end_offset(tp))?;
                let (end, committed) = (segment.end_offset(), partition.high_watermark);
                let is_committed = invariant::check(end <= committed, || {
                    format!("I7: an upload up to {end} passes the high watermark {committed}")
                });
                is_committed.map_err(|violation| self.host.stop(tp, violation)).ok()?;
                Some((partition.leader_epoch, Arc::clone(segment)))
            });
            let Some((leader_epoch, segment)) = next else {
                self.plan.succeeded(&tp);
                self.failures.remove(&tp);
                gone = true;
                continue;
            };
            let tier = Arc::clone(&self.tier);
            self.spawn(StoreJob::Uploads, async move {
                let upload = tier.upload(tp, leader_epoch, segment);
                TaskResult::Uploaded(tp, upload.await)
            });
        }
        gone
    }

    fn spawn(&mut self, job: StoreJob, task: impl Future<Output = TaskResult> + Send + 'static) {
        self.work.spawn(job.run(task));
    }

    fn task_finished(&mut self, done: Option<TaskResult>) {
        match done {
            Some(TaskResult::Claimed(result)) => self.claimed(result),
            Some(TaskResult::Uploaded(tp, result)) => self.uploaded(tp, result),
            Some(TaskResult::Confirmed(confirmation)) => self.evictions.answered.push(confirmation),
            Some(TaskResult::Backfilled(tp, result)) => self.backfilled(tp, result),
            Some(TaskResult::Swept(tp, result)) => self.swept(tp, result),
            None => {}
        }
    }

    fn claimed(&mut self, result: Result<(), TierError>) {
        self.claim.running = false;
        let Err(error) = result else {
            self.claim = Claim::default();
            self.tier.report_success();
            return;
        };
        let options = self.tier.options();
        let first = Backoff::new(options.retry_pause, options.retry_pause_max);
        self.claim.until =
            self.clock.monotonic() + self.claim.retries.get_or_insert(first).next_pause();
        self.claim.failure = Some(error.explain());
        self.tier.report(None, &error);
    }

    /// The upload of the partition has finished: resumes the work that was postponed for it.
    fn released(&mut self, tp: TopicPartition) {
        if self.round.postponed.remove(&tp) {
            self.round.left.push_front(tp);
        }
    }

    fn uploaded(&mut self, tp: TopicPartition, result: Result<Uploaded, TierError>) {
        self.released(tp);
        if result.is_err() {
            // The failed upload may have left an orphan.
            self.sweeps.repeat(&tp);
        }
        match result {
            Ok(uploaded) => {
                let entry = &uploaded.entry;
                tracing::debug!(%tp, entry.base_offset, entry.end_offset, entry.object_bytes, "uploaded a segment");
                self.failures.remove(&tp);
                self.plan.succeeded(&tp);
                self.tier.report_success();
                self.waker.wake(tp);
            }
            Err(TierError::Violation(violation)) => {
                self.host.stop(tp, violation);
                self.plan.failed(tp, self.clock.monotonic());
            }
            Err(error) if matches!(error.kind(), ErrorKind::Fenced | ErrorKind::Conflict) => {
                // The winning change is in the metadata, and will be known here by the next
                // attempt.
                tracing::debug!(%tp, %error, "an upload was refused");
                self.plan.failed(tp, self.clock.monotonic());
            }
            Err(error) if self.host.partition(tp).is_none() => {
                // A log that is deleted during its upload cannot be read, although nothing is wrong.
                tracing::debug!(%tp, %error, "an upload ended because its partition is gone");
                self.plan.failed(tp, self.clock.monotonic());
            }
            Err(error) => {
                let (times, pause) = self.plan.failed(tp, self.clock.monotonic());
                tracing::debug!(%tp, %error, times, ?pause, "an upload failed");
                if self.plan.is_waiting(&tp) {
                    self.failures.insert(tp, error.explain());
                }
                self.tier.report(Some(tp), &error);
            }
        }
    }

    /// Runs [`Self::retain_total`], unless it has to be skipped or postponed.
    async fn retain(&mut self, partition: &LedPartition) {
        if !partition.is_led() {
            return;
        }
        if !self.plan.is_idle(&partition.tp) {
            // A change of the manifest now would only make the running upload fail its
            // compare-and-set.
            self.round.postponed.insert(partition.tp);
            return;
        }
        if self.round.unreachable && self.tier.has_pages(partition.tp) {
            return;
        }
        if let Err(error) = self.retain_total(partition).await {
            self.failed(partition.tp, &error);
        }
    }

    /// Retention of a partition failed.
    fn failed(&mut self, tp: TopicPartition, error: &TierError) {
        if let TierError::Violation(violation) = error {
            return self.host.stop(tp, violation.clone());
        }
        if matches!(error.kind(), ErrorKind::Fenced | ErrorKind::Conflict) {
            // Another leader or a compaction changed the manifest. The next round sees the result.
            tracing::debug!(%tp, %error, "a change of the manifest was refused");
            return;
        }
        // One unanswered request marks the store as unreachable for this round. An error response
        // for one partition says nothing about the others.
        let class = error.store_class();
        if class.is_some_and(StoreFaultClass::is_unresponsive) {
            (self.round.unreachable, self.round.unreachable_at) = (true, self.clock.monotonic());
        }
        self.tier.report(Some(tp), error);
    }

    /// Advances the log start by `retention.*`, and moves what lies below it to the trash.
    /// Also sweeps orphans once per leadership.
    async fn retain_total(&mut self, partition: &LedPartition) -> Result<(), TierError> {
        let tp = partition.tp;
        let mut log_start_offset = partition.log_start_offset;
        let start = self.expired(partition).await?;
        if let Some(offset) = start.filter(|offset| *offset > log_start_offset) {
            let committed = partition.high_watermark;
            invariant::check(offset <= committed, || {
                format!("I18: retention up to {offset} passes the high watermark {committed}")
            })?;
            self.host.advance_log_start(tp, partition.leader_epoch, offset).await?;
            log_start_offset = offset;
        }
        if !self.tier.is_claimed() || self.round.unreachable {
            return Ok(());
        }
        if self.host.cluster_time_ms().is_none() {
            // Without a trusted clock, the age of trash and orphans is unknown as well.
            return Ok(());
        }
        self.tier.retain(tp, partition.leader_epoch, log_start_offset).await?;
        self.queue_sweep(partition);
        Ok(())
    }

    /// Where the log starts after `retention.*`, `None` if everything stays.
    async fn expired(&self, partition: &LedPartition) -> Result<Option<i64>, TierError> {
        let tp = partition.tp;
        let limit = partition.last_stable_offset.min(self.host.retention_limit(tp));
        let now = self.host.cluster_time_ms();
        let local = match self.host.local_log(tp) {
            Some(log) => {
                let start = self.tier.tiered_end_offset(tp).max(partition.log_start_offset);
                segments_to_expire(&log, start, &partition.retention, now).await
            }
            None => partition.retained().collect(),
        };
        self.tier.start_after_retention(tp, &partition.retention, now, limit, &local).await
    }
}
