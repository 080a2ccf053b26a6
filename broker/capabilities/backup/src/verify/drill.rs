//! `strandline tier drill`: restores a point into a scratch directory, and compares the result with
//! the running cluster. The restore cannot write to the store.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::try_join_all;
use strandline_admin_api::Reporter;
use strandline_admin_api::types::{DrillReport, HealthKind, Progress, Unit};
use strandline_health::Freshness;
use strandline_log::{JournalOptions, PartitionLog};
use strandline_metadata::records::SetConfigs;
use strandline_metadata::{DrillRecord, Topology};
use strandline_metrics::MetricsSource;
use strandline_protocol::TopicPartition;
use strandline_protocol::clock::Clock;
use strandline_protocol::record_batch::batch_headers;
use strandline_replica::Partitions;
use strandline_supervisor::{JobSpec, Phase, Supervisor};
use strandline_tiering::store::{HOUSEKEEPING_REQUESTS, ReadOnlyStore};
use strandline_tiering::{BackupStore, ErrorKind, StoreFaultClass, StoreJob, TierError};
use tokio_util::sync::CancellationToken;

use crate::error::RestoreError;
use crate::points::point_reader::{
    Point, UNCERTAIN, partition_name, partitions, paused_topics, point_date, topic_name,
};
use crate::points::restore_points::{Effort, RestorePoints};
use crate::records::Sample;
use crate::restore::log_restore::{
    COMMIT_IN_DOUBT, LogRestore, Moment, Scratch, WantedLog, blocking,
};
use crate::restore::transactions::RestoredTransactions;
use crate::verify::comparison::{Compared, Comparison};

const JOB: JobSpec = JobSpec {
    attempt_timeout: Duration::from_hours(24),
    ..JobSpec::new("drills", "A backup that cannot be restored is not noticed.")
};

/// Batches of each partition that are compared with the leader's.
const SAMPLES_MAX: usize = 32;

/// Partitions whose records a light drill restores. Each day it takes the next ones.
const LIGHT_PARTITIONS: usize = 16;

/// The longest time between two checks whether a drill is due, and before the first one.
const CHECK_INTERVAL_MAX: Duration = Duration::from_secs(600);

/// Follows a drill, and can stop it between two partitions.
#[derive(Debug, Clone)]
pub struct DrillWatch {
    /// Gets the progress.
    pub reporter: Reporter,
    /// A cancelled drill has not passed, and is not recorded.
    pub cancel: CancellationToken,
}

/// Runs drills on request and on a schedule.
#[derive(Debug)]
pub struct Drills {
    points: Arc<RestorePoints>,
    comparison: Arc<Comparison>,
    /// The scratch directory. It allows one drill at a time.
    dir: tokio::sync::Mutex<PathBuf>,
    journal: JournalOptions,
    clock: Arc<dyn Clock>,
    started_ms: i64,
}

impl Drills {
    /// Restores into `dir`, with the options of `journal`.
    #[must_use]
    pub fn new(
        points: Arc<RestorePoints>,
        partitions: Arc<Partitions>,
        dir: PathBuf,
        journal: JournalOptions,
        clock: Arc<dyn Clock>,
    ) -> Self {
        let comparison = Arc::new(Comparison { service: Arc::clone(&points.service), partitions });
        let started_ms = clock.unix_millis();
        Self { points, comparison, dir: dir.into(), journal, clock, started_ms }
    }

    /// Answers the drills of other brokers, and runs a light one every `interval` while this broker
    /// is the controller.
    pub fn start(self: Arc<Self>, interval: Duration, supervisor: &Supervisor) {
        supervisor.spawn("drill_requests", Phase::Background, Arc::clone(&self.comparison).serve());
        if interval.is_zero() {
            return;
        }
        supervisor.spawn_job(JOB, |job| async move {
            let metadata = &self.points.service.metadata;
            loop {
                // The result of a drill is a finding of its own.
                job.succeeded();
                tokio::time::sleep(interval.min(CHECK_INTERVAL_MAX)).await;
                let last_ms = metadata.topology().last_drill().map_or(0, |drill| drill.time_ms);
                let is_due = self.points.now_ms().abs_diff(last_ms) as u128 >= interval.as_millis();
                if is_due
                    && metadata.is_controller()
                    && let Err(reason) = job.watch(self.drill_on_schedule().boxed()).await
                {
                    tracing::warn!("the restore drill is postponed: {reason}");
                }
            }
        });
    }

    /// Runs a light drill, or returns why it stays due. Health reports an outage by itself, and a
    /// failed drill would outlast that by a whole interval.
    async fn drill_on_schedule(&self) -> Result<(), String> {
        self.check_backup_follows().await?;
        let mut report = DrillReport::default();
        match StoreJob::Drill.run(self.restore(None, true, None, &mut report).boxed()).await {
            Err(RestoreError::Store(error))
                if error.store_class().is_some_and(StoreFaultClass::is_outage) =>
            {
                return Err(error.explain());
            }
            restored => report.problems.extend(restored.err().map(|error| error.to_string())),
        }
        if let Some(problem) = report.problems.first() {
            // A broker that has failed meanwhile leaves the newest point incomplete.
            self.check_backup_follows().await?;
            tracing::error!(
                "the restore drill has failed; `strandline tier drill` shows all problems: {problem}"
            );
        }
        self.record(report.problems.is_empty()).await;
        Ok(())
    }

    async fn record(&self, has_passed: bool) {
        let drill = DrillRecord { time_ms: self.points.now_ms(), has_passed };
        let recorded = self.points.service.metadata.propose(SetConfigs::last_drill(drill));
        if let Err(error) = recorded.await {
            tracing::warn!("cannot record the result of the restore drill: {error}");
        }
    }

    /// Fails with the reason why the backup does not follow the cluster. Any broker may be the
    /// reason, and a finding may be out of date, so a doubt is settled by an attempt.
    async fn check_backup_follows(&self) -> Result<(), String> {
        let report = self.points.health.report(Freshness::Now).await;
        let kinds = [HealthKind::Uploads, HealthKind::RestorePoints, HealthKind::History];
        let is_doubtful = report.findings.iter().any(|finding| kinds.contains(&finding.kind));
        if !is_doubtful && self.points.service.tier.problem().is_none() {
            return Ok(());
        }
        match self.points.take(Effort::Routine).boxed().await {
            Ok(taken) => taken.incompleteness().map_or(Ok(()), Err),
            Err(error) => Err(format!("no new points are made: {error}")),
        }
    }

    /// Waits for a running drill, and removes what an interrupted one has left on the disk.
    ///
    /// # Errors
    /// If the scratch directory cannot be emptied.
    pub async fn clear_scratch(&self) -> std::io::Result<()> {
        let dir = self.dir.lock().await;
        strandline_tiering::cache::remove_directory(dir.clone()).await
    }

    /// Drills the newest state, or the point at `at_ms`. A light drill checks that all objects
    /// exist, but reads no segments and the newest records of only some partitions.
    pub async fn drill(
        &self,
        at_ms: Option<i64>,
        is_light: bool,
        watch: Option<&DrillWatch>,
    ) -> DrillReport {
        let mut report = DrillReport::default();
        let restoring = self.restore(at_ms, is_light, watch, &mut report).boxed();
        if let Err(error) = StoreJob::Drill.run(restoring).await {
            report.problems.push(error.to_string());
        }
        if watch.is_some_and(|watch| watch.cancel.is_cancelled()) {
            return report;
        }
        if at_ms.is_none() {
            report.problems.extend(self.check_backup_follows().await.err());
        }
        report.problems.dedup();
        report.passed = report.problems.is_empty();
        if at_ms.is_none() {
            self.record(report.passed).await;
        }
        report
    }

    async fn restore(
        &self,
        at_ms: Option<i64>,
        is_light: bool,
        watch: Option<&DrillWatch>,
        report: &mut DrillReport,
    ) -> Result<(), RestoreError> {
        let dir = self.dir.lock().await;
        let service = &self.points.service;
        // The collector leaves the objects of the point alone meanwhile.
        let _running = service.operations.begin();
        let (own, cluster_id) = (service.tier.backup(), service.tier.options().cluster_id);
        let store = Arc::new(ReadOnlyStore(Arc::clone(own.store())));
        let backup = BackupStore::new(store, cluster_id, own.store_id());
        let catalog = backup.catalog().await?;
        let (point, damaged) = Point::find(&backup, &catalog, at_ms, self.points.now_ms()).await?;
        report.problems.extend(damaged);
        let scratch = Scratch::open(&dir, &self.journal, &self.clock).await?;
        let transactions = RestoredTransactions::of_point(&point.metadata);
        let tables = point.metadata.tables().clone();
        let mut logs =
            LogRestore::new(backup, tables, transactions, scratch.journal(), &self.clock);
        let restored = async {
            logs.index(&point, &catalog, at_ms.is_none()).await?;
            self.restore_logs(&logs, &point, at_ms, is_light, watch, report).await
        };
        let restored = restored.await;
        report.problems.extend(logs.damaged.into_inner());
        scratch.close().await?;
        restored
    }

    async fn restore_logs(
        &self,
        logs: &LogRestore,
        point: &Point,
        at_ms: Option<i64>,
        is_light: bool,
        watch: Option<&DrillWatch>,
        report: &mut DrillReport,
    ) -> Result<(), RestoreError> {
        let (topology, running) =
            (point.metadata.topology(), self.points.service.metadata.topology());
        report.time = point_date(point.object.created_ms).to_string();
        (report.topics, report.partitions) = (topology.topic_count(), topology.partition_count());
        report.changed_since = changed_topics(topology, &running);
        report.problems.extend(point.uncertain().map(|tp| {
            format!(
                "{}: {UNCERTAIN}, so its newest records may be missing",
                partition_name(topology, &tp)
            )
        }));
        let day = usize::try_from(self.clock.unix_millis() / 86_400_000).unwrap_or(0);
        let (all, mut compared) = (report.partitions.max(1), Compared::default());
        let wanted =
            |tp| WantedLog { moment: Moment::of_restore(at_ms), ..point.wanted(tp, &logs.tails) };
        let every: Vec<_> = partitions(topology).map(wanted).collect();
        report.paused = paused_topics(topology);
        let mut listed = Vec::new();
        for (number, wanted) in every.iter().enumerate() {
            if let Some(DrillWatch { reporter, cancel }) = watch {
                let (done, total) = (number as u64, Some(report.partitions as u64));
                reporter.progress(Progress { unit: Unit::Partitions, done, total, bytes: None });
                if cancel.is_cancelled() {
                    return Ok(());
                }
            }
            if number % HOUSEKEEPING_REQUESTS == 0 {
                let next = every[number..].iter().take(HOUSEKEEPING_REQUESTS);
                listed = try_join_all(next.map(|wanted| missing_if_tiered(logs, wanted))).await?;
            }
            let tp = wanted.tp;
            if !wanted.is_tiered {
                report.not_tiered.insert(topic_name(topology, &tp.topic_id));
                continue;
            }
            let mut missing = listed[number % HOUSEKEEPING_REQUESTS];
            if !is_light {
                missing = missing.max(damaged_in_manifest(logs, tp).await?);
            }
            if !is_light || (number + day * LIGHT_PARTITIONS) % all < LIGHT_PARTITIONS {
                let restored = logs.restore(wanted.clone()).await?;
                report.offsets += restored.readable;
                if restored.is_commit_in_doubt {
                    report
                        .problems
                        .push(format!("{}: {COMMIT_IN_DOUBT}", partition_name(topology, &tp)));
                }
                missing += restored.missing;
                let samples = take_samples(logs, tp).await?;
                if self.has_same_history(point, &tp) {
                    self.comparison.compare(samples, &mut compared).await;
                }
            }
            if missing > 0 {
                let name = partition_name(topology, &tp);
                report.problems.push(format!("{name}: {missing} offsets cannot be restored"));
            }
        }
        report.compared_batches = compared.same;
        compared.different.dedup_by_key(|(tp, _)| *tp);
        // The history may have changed during the comparison.
        compared.different.retain(|(tp, _)| self.has_same_history(point, tp));
        report.problems.extend(compared.different.iter().map(|(tp, offset)| {
            let name = partition_name(topology, tp);
            format!("{name}: the batch at offset {offset} differs from the one in the cluster")
        }));
        Ok(())
    }

    /// Whether no restore, undelete or unclean election has replaced records of a partition since a
    /// point.
    fn has_same_history(&self, point: &Point, tp: &TopicPartition) -> bool {
        let history = |topology: &Topology| {
            let topic = topology.topic(&tp.topic_id)?;
            let unclean_epoch = topic.partition(tp.partition)?.unclean_epoch;
            Some((topology.tier_store_id, topic.created_index, unclean_epoch))
        };
        history(point.metadata.topology()) == history(&self.points.service.metadata.topology())
    }
}

impl MetricsSource for Drills {
    #[expect(clippy::cast_precision_loss, reason = "precise enough for a chart")]
    fn read(&self, samples: &mut Vec<strandline_metrics::Sample>) {
        let last = self.points.service.metadata.topology().last_drill();
        let age_ms = self.clock.unix_millis() - last.map_or(self.started_ms, |drill| drill.time_ms);
        let has_failed = last.is_some_and(|drill| !drill.has_passed);
        let values = [
            ("tier_drill_age_seconds", age_ms.max(0) as f64 / 1_000.0),
            ("tier_drill_failed", f64::from(u8::from(has_failed))),
        ];
        samples.extend(values.map(|(name, value)| strandline_metrics::Sample::plain(name, value)));
    }
}

/// The topics that two states of the cluster do not have with the same partitions and settings.
fn changed_topics(then: &Topology, now: &Topology) -> BTreeSet<String> {
    let mut changed = BTreeSet::new();
    for (one, other) in [(then, now), (now, then)] {
        let differs = one.topics().filter(|topic| {
            other.topic(&topic.id).is_none_or(|other| {
                other.partitions.len() != topic.partitions.len() || other.configs != topic.configs
            })
        });
        changed.extend(differs.map(|topic| topic_name(one, &topic.id)));
    }
    changed
}

async fn missing_if_tiered(logs: &LogRestore, wanted: &WantedLog) -> Result<i64, TierError> {
    // The segments from before a pause are part of the backup too.
    let is_stored = wanted.is_tiered || wanted.is_paused;
    if is_stored { logs.missing_in_manifest(wanted.tp).await } else { Ok(0) }
}

/// Reads all segments of a manifest, and returns the number of offsets in those that are damaged.
pub(crate) async fn damaged_in_manifest(
    logs: &LogRestore,
    tp: TopicPartition,
) -> Result<i64, RestoreError> {
    let log_start = logs.tables.partition_state(&tp).log_start_offset;
    let (mut pages, mut damaged) = (logs.tier.segment_pages(tp), 0);
    while let Some(entries) = logs.readable(pages.next().await)?.flatten() {
        for entry in entries.iter().filter(|entry| entry.end_offset > log_start) {
            match logs.tier.verify(tp, entry).await {
                Err(error) if error.kind() == ErrorKind::Corrupt => {
                    logs.damaged.lock().push(error.to_string());
                    damaged += entry.end_offset - entry.base_offset.max(log_start);
                }
                verified => verified?,
            }
        }
    }
    Ok(damaged)
}

/// Takes evenly spread batches of a restored log, and then deletes it to keep the scratch directory
/// small. Markers are left out, because a restore aborts open transactions.
async fn take_samples(logs: &LogRestore, tp: TopicPartition) -> Result<Vec<Sample>, RestoreError> {
    let journal = Arc::clone(&logs.journal);
    blocking(move || {
        let samples = journal.log(&tp).map(|log| samples_of(&log)).unwrap_or_default();
        journal.delete_log(tp, 0)?;
        Ok(samples)
    })
    .await
}

fn samples_of(log: &Arc<PartitionLog>) -> Vec<Sample> {
    let (start, end) = (log.local_log_start_offset(), log.log_end_offset());
    let step = usize::try_from(end - start).unwrap_or(0).div_ceil(SAMPLES_MAX).max(1);
    let sample = |offset| {
        let batches = log.batches(offset, end).next()?.ok()?;
        let mut headers = batch_headers(&batches).map(|(_, header)| header);
        let batch =
            headers.find(|batch| !batch.attributes.is_control() && batch.records_count > 0)?;
        Some(Sample::of(log.topic_partition(), &batch))
    };
    let mut samples: Vec<Sample> = (start..end).step_by(step).filter_map(sample).collect();
    samples.dedup();
    samples
}
