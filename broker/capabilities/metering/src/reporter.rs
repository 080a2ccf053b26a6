//! The task that samples sizes, reports the counters to the metadata, and moves closed hours to the
//! object store.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use strandline_metadata::records::{ForgetUsage, ReportUsage};
use strandline_metadata::{Metadata, ProposeError};
use strandline_metrics::{Measure, Meters as _};
use strandline_protocol::clock::Clock;
use strandline_protocol::codec::encode_versioned;
use strandline_replica::Partitions;
use strandline_supervisor::host::spawn_blocking;
use strandline_supervisor::{Backoff, Job, JobSpec, Supervisor};
use strandline_tiering::{Tier, TierError, UsageStore};

use crate::HOUR_MS;
use crate::counters::Counters;

const REPORTS: JobSpec =
    JobSpec::new("usage_reports", "Bills lack the newest usage of this broker.");

const ARCHIVE: JobSpec =
    JobSpec::new("usage_archive", "The usage of past hours stays in the metadata.");

/// Rows in one proposal. With the longest names they still fit into an entry.
const ROWS_PER_REPORT: usize = 1_500;

/// The first pause after a start. It doubles up to the interval, so that a broker that keeps
/// crashing still takes samples.
const FIRST_PAUSE: Duration = Duration::from_millis(500);

/// How long a stopping broker waits for its last report. What is left stays in its file.
const LAST_REPORT_TIMEOUT: Duration = Duration::from_secs(1);

/// Lists the open connections of each tenant.
type Connections = Box<dyn Fn() -> Vec<(String, u64)> + Send + Sync>;

pub struct Reporter {
    pub counters: Arc<Counters>,
    pub metadata: Metadata,
    pub partitions: Arc<Partitions>,
    pub tier: Option<Arc<Tier>>,
    pub connections: Connections,
    pub clock: Arc<dyn Clock>,
    /// `tenant.usage.interval`.
    pub interval: Duration,
}

impl fmt::Debug for Reporter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reporter").finish_non_exhaustive()
    }
}

impl Reporter {
    /// Runs until the supervisor stops it, and then reports once more.
    pub fn start(self, supervisor: &Supervisor) {
        let (this, job) = (Arc::new(self), supervisor.job(REPORTS));
        // Apart, so that a store that hangs delays no report.
        let archiving = Arc::clone(&this);
        supervisor.spawn_job(ARCHIVE, |job| async move { archiving.keep_archiving(&job).await });
        let stop = supervisor.stopping(REPORTS.phase);
        supervisor.spawn_graceful(REPORTS.name, REPORTS.phase, async move {
            let mut sampled = this.clock.monotonic();
            stop.run_until_cancelled(this.keep_reporting(&mut sampled, &job).boxed()).await;
            this.sample(&mut sampled);
            let _ = tokio::time::timeout(LAST_REPORT_TIMEOUT, this.report(true).boxed()).await;
        });
    }

    async fn keep_reporting(&self, sampled: &mut Duration, job: &Job) {
        let mut pauses = Backoff::new(FIRST_PAUSE, self.interval);
        loop {
            self.sample(sampled);
            // An hour that is closed only now is kept for one more round: a request may be about to
            // add to it.
            let had_closed_hour = self.counters.has_closed_hour();
            self.counters.advance();
            if had_closed_hour || !self.counters.has_closed_hour() {
                match job.attempt(self.report(false)).await {
                    Ok(()) if had_closed_hour => self.retire_closed_hour().await,
                    Ok(()) => {}
                    Err(error) => tracing::debug!(%error, "cannot report usage; retrying"),
                }
            } else {
                pauses.reset();
            }
            let left_ms = HOUR_MS - self.metadata.cluster_now_ms().rem_euclid(HOUR_MS);
            job.pause(pauses.next_pause().min(Duration::from_millis(left_ms.unsigned_abs()))).await;
        }
    }

    async fn retire_closed_hour(&self) {
        let counters = Arc::clone(&self.counters);
        // A panic ends the process.
        let _ = spawn_blocking(move || counters.retire_closed_hour()).await;
        self.counters.advance();
    }

    /// Adds the store requests, and the current sizes for the time since the last sample.
    fn sample(&self, sampled: &mut Duration) {
        let now = self.clock.monotonic();
        let elapsed = now.saturating_sub(std::mem::replace(sampled, now));
        let requests = self.tier.as_ref().map(|tier| tier.take_topic_requests());
        let topology = self.metadata.topology();
        for (topic_id, requests) in requests.into_iter().flatten() {
            let topic = topology.topic(&topic_id).filter(|topic| !topic.tenant.is_empty());
            if let Some(meter) = topic.and_then(|of| self.counters.meter(&of.tenant, &of.name)) {
                meter.add(Measure::StoreRequests, requests);
            }
        }
        if self.counters.is_unused() {
            return;
        }
        let millis = u64::try_from(elapsed.as_millis()).unwrap_or(0);
        let byte_seconds = |bytes: u64| (u128::from(bytes) * u128::from(millis) / 1_000) as u64;
        for partition in self.partitions.all() {
            let Some(meter) = partition.topic().metrics.meter() else { continue };
            meter.add(Measure::LocalByteSeconds, byte_seconds(partition.log().size_bytes()));
            if partition.leader_epoch().is_some() {
                meter.add(Measure::PartitionMillis, millis);
                let range = self.tier.as_ref().map(|tier| tier.range(partition.topic_partition()));
                if let Some(Ok(Some(range))) = range {
                    meter.add(Measure::TieredByteSeconds, byte_seconds(range.bytes));
                }
                let table_bytes = topology.table_bytes(partition.topic_partition());
                meter.add(Measure::TieredByteSeconds, byte_seconds(table_bytes));
            }
        }
        for (tenant, connections) in (self.connections)() {
            if let Some(meter) = self.counters.meter(&tenant, "") {
                meter.add(Measure::ConnectionMillis, connections * millis);
            }
        }
    }

    async fn report(&self, is_last: bool) -> Result<(), ProposeError> {
        for rows in self.counters.unreported(is_last).chunks(ROWS_PER_REPORT) {
            self.metadata.propose(ReportUsage { rows: rows.to_vec() }).await?;
        }
        Ok(())
    }

    async fn keep_archiving(&self, job: &Job) {
        loop {
            job.pause(self.interval).await;
            let Some(tier) = self.tier.as_ref().filter(|_| self.metadata.is_controller()) else {
                job.succeeded();
                continue;
            };
            let was_failing = job.is_failing();
            if let (Err(error), false) =
                (job.attempt(self.archive(tier).boxed()).await, was_failing)
            {
                tracing::warn!("cannot move usage to the object store: {}", error.explain());
            }
        }
    }

    /// Writes the hours to the store that all live brokers have had time to report.
    async fn archive(&self, tier: &Tier) -> Result<(), TierError> {
        let grace_ms = i64::try_from((self.interval * 2 + FIRST_PAUSE).as_millis()).unwrap_or(0);
        let open = (self.metadata.cluster_now_ms() - grace_ms) / HOUR_MS;
        let usage = self.metadata.tables().metered();
        for (hour, rows) in usage.hours().take_while(|(hour, _)| *hour < open) {
            tier.claim().await?;
            let body = encode_versioned(&ReportUsage { rows: rows.records(hour).collect() });
            UsageStore::new(&tier.backup()).put(hour, &body).await?;
            if let Err(error) = self.metadata.propose(ForgetUsage { hour, sum: rows.sum() }).await {
                tracing::debug!(%error, "cannot drop an hour of usage; retrying");
                break;
            }
        }
        Ok(())
    }
}
