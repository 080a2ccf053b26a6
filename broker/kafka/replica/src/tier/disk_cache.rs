//! Keeps the journal from filling with what the object store has, as `eviction` decides.
//!
//! It only marks what is to go. The tier's driver drops it, with all its checks (I21).

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_log::{Journal, JournalStats};
use strandline_metrics::{MetricsSource, Sample};
use strandline_protocol::clock::Clock;
use strandline_settings::own_settings::TIER_LOCAL_DISK_PERCENT;
use strandline_settings::{Settings, TopicConfig};
use strandline_supervisor::host::spawn_blocking;
use strandline_supervisor::{Job, JobSpec, Supervisor};
use strandline_tiering::Tier;

use super::eviction::{Candidate, Disk, Forecast, Growth, choose};
use crate::{Partition, Partitions};

const JOB: JobSpec = JobSpec::new("eviction", "The disk fills with records that are uploaded.");

/// The logs are measured whenever this fraction of the capacity has been written.
const STEPS: u64 = 200;
/// No disk writes more bytes per second.
const WRITE_RATE_MAX: f64 = 2e9;
/// Bounds of the time between two looks at the journal's counters.
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(100);
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(1);
/// The time between two measurements while something is being done, and otherwise.
const BUSY_INTERVAL: Duration = Duration::from_millis(500);
const IDLE_INTERVAL: Duration = Duration::from_secs(10);

/// Makes room in the journal, and predicts when it is full.
#[derive(Debug)]
pub struct DiskCache {
    pub settings: Arc<Settings>,
    pub journal: Arc<Journal>,
    pub partitions: Arc<Partitions>,
    /// Without one, it only predicts.
    pub tier: Option<Arc<Tier>>,
    pub clock: Arc<dyn Clock>,
}

/// The metrics of a [`DiskCache`].
#[derive(Debug, Clone, Default)]
pub struct DiskCacheMetrics(Arc<Mutex<(Option<Forecast>, usize)>>);

/// A replica whose records may leave the disk.
struct Cached {
    partition: Arc<Partition>,
    tiered_end: i64,
    waiting: u64,
}

impl DiskCache {
    /// Runs until the supervisor stops it.
    pub fn start(self, supervisor: &Supervisor) -> DiskCacheMetrics {
        let metrics = DiskCacheMetrics::default();
        supervisor.spawn_job(JOB, |job| Arc::new(self).run(job, metrics.clone()));
        metrics
    }

    async fn run(self: Arc<Self>, job: Job, metrics: DiskCacheMetrics) {
        let (mut growth, mut due, mut due_bytes) = (Growth::default(), Duration::ZERO, 0);
        loop {
            let (stats, now) = (self.journal.stats(), self.clock.monotonic());
            let step = stats.capacity_bytes / STEPS;
            if now >= due || stats.bytes_written > due_bytes {
                due_bytes = stats.bytes_written + step;
                // On a thread of its own, so that no request waits while all partitions are visited.
                let this = Arc::clone(&self);
                let measuring = spawn_blocking(move || this.measure(&stats));
                // After a panic, the process stops.
                let Ok((disk, cached)) = measuring.await else { return };
                let (is_evicting, limited) =
                    (self.evict(&disk, &cached), self.limit(&disk, &cached));
                let is_store_down = self.tier.as_ref().is_some_and(|tier| tier.problem().is_some());
                *metrics.0.lock() = (growth.forecast(&disk, is_store_down, now), limited.1);
                due =
                    now + if is_evicting || limited.0 > 0 { BUSY_INTERVAL } else { IDLE_INTERVAL };
                job.succeeded();
            }
            let pause = Duration::from_secs_f64(step as f64 / WRITE_RATE_MAX);
            let pause = pause.clamp(POLL_INTERVAL_MIN, POLL_INTERVAL_MAX);
            // With very many partitions, a measurement takes a while.
            tokio::time::sleep(pause.max(self.clock.monotonic().saturating_sub(now) * 10)).await;
        }
    }

    fn measure(&self, stats: &JournalStats) -> (Disk, Vec<Cached>) {
        let mut disk = Disk {
            capacity: stats.capacity_bytes,
            room: stats.room_bytes,
            reserve: stats.reserve_bytes,
            files: stats.file_bytes,
            live: stats.live_bytes,
            percent: self.settings.get(&TIER_LOCAL_DISK_PERCENT).unsigned_abs().into(),
            ..Disk::default()
        };
        let Some(tier) = &self.tier else { return (disk, Vec::new()) };
        let measure = |partition: Arc<Partition>| {
            let (log, tiered_end) =
                (partition.log(), tier.tiered_end_offset(partition.topic_partition()));
            let is_uploaded = !partition.topic().config().tier_copy_disabled;
            let waiting = if is_uploaded { log.bytes_between(tiered_end, i64::MAX) } else { 0 };
            disk.uploaded += log.bytes_between(0, tiered_end);
            disk.waiting += waiting;
            Cached { partition, tiered_end, waiting }
        };
        let cached = self
            .partitions
            .with_config(TopicConfig::drops_local)
            .into_iter()
            .map(measure)
            .collect();
        (disk, cached)
    }

    /// Returns whether anything is to be dropped.
    fn evict(&self, disk: &Disk, cached: &[Cached]) -> bool {
        let excess = disk.excess();
        if excess == 0 {
            return false;
        }
        let candidate = |Cached { partition, tiered_end, .. }: &Cached| {
            let is_damaged =
                self.tier.as_ref().is_some_and(|it| it.is_suspected(partition.topic_partition()));
            Candidate {
                // What the driver will keep must not stand in for what others could free.
                goes_last: partition.topic().config().has_local_retention || is_damaged,
                parts: partition.log().parts_below(*tiered_end),
            }
        };
        let ends = choose(&cached.iter().map(candidate).collect::<Vec<_>>(), excess);
        for (cached, end) in cached.iter().zip(&ends) {
            end.inspect(|end| cached.partition.evict_below(*end));
        }
        ends.iter().any(Option::is_some)
    }

    /// Returns the number of partitions that are sealed early, and of those that are throttled.
    fn limit(&self, disk: &Disk, cached: &[Cached]) -> (usize, usize) {
        let (count, mut limited) = (cached.iter().filter(|it| it.waiting > 0).count(), (0, 0));
        for Cached { partition, waiting, .. } in cached {
            if let Some(limit) = disk.limit(*waiting, count) {
                partition.request_upload_limit(limit, self.clock.monotonic());
                limited = (limited.0 + 1, limited.1 + usize::from(limit.produce_rate.is_some()));
            }
        }
        limited
    }
}

impl MetricsSource for DiskCacheMetrics {
    fn read(&self, samples: &mut Vec<Sample>) {
        let (forecast, throttled) = *self.0.lock();
        samples.push(Sample::plain("partitions_throttled", throttled as f64));
        if let Some((growth, full_seconds)) = forecast {
            samples.push(Sample::plain("disk_growth_bytes_per_second", growth));
            samples.extend(full_seconds.map(|seconds| Sample::plain("disk_full_seconds", seconds)));
        }
    }
}
