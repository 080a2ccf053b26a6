//! Retention of topics without a tier: whole segments, oldest first, as Kafka deletes them. Followers delete what their
//! leaders have committed, tiered or not.

use std::time::Duration;

use strandline_settings::Settings;
use strandline_settings::broker_settings::LOG_RETENTION_CHECK_INTERVAL_MS;
use strandline_supervisor::{JobSpec, Supervisor};
use strandline_tiering::{RetentionScan, TierHost as _, segments_to_expire, start_after_retention};

use super::host::{BrokerTier, retention};
use crate::Partition;

const JOB: JobSpec =
    JobSpec::new("retention", "Old records of topics that are not tiered stay on the disks.");

/// `log.retention.check.interval.ms`.
pub fn retention_interval(settings: &Settings) -> Duration {
    let interval = settings.get(&LOG_RETENTION_CHECK_INTERVAL_MS);
    Duration::from_millis(interval.unsigned_abs().max(1))
}

/// Deletes what `retention.ms` and `retention.bytes` let go of.
#[derive(Debug)]
pub struct UntieredRetention {
    host: BrokerTier,
    interval: Duration,
}

impl UntieredRetention {
    /// Checks all led partitions as often as `settings` say.
    #[must_use]
    pub fn new(host: BrokerTier, settings: &Settings) -> Self {
        let interval = retention_interval(settings);
        Self { host, interval }
    }

    /// Runs until the supervisor stops it.
    pub fn start(self, supervisor: &Supervisor) {
        let (job, stop) = (supervisor.job(JOB), supervisor.stopping(JOB.phase));
        supervisor.spawn_graceful(JOB.name, JOB.phase, async move {
            while stop.run_until_cancelled(job.pause(self.interval)).await.is_some() {
                // Each failure is logged with its partition.
                let _ = job.attempt(self.pass()).await;
                self.follow().await;
            }
        });
    }

    /// Moves the log starts of followed partitions to those of their leaders.
    async fn follow(&self) {
        for partition in self.host.followed() {
            let (tp, log) = (partition.topic_partition(), partition.log());
            let offset = self.host.committed_log_start(&tp);
            // A replica that ends below it is reset from its leader.
            if (log.log_start_offset() + 1..=log.durable_end_offset()).contains(&offset)
                && let Err(error) = self.host.apply_log_start(tp, offset).await
            {
                let topic = &*partition.topic().label();
                tracing::warn!(topic, partition = %tp, error,
                    "cannot advance the log start offset of a replica");
            }
        }
    }

    /// Checks all led partitions once, and returns the last error.
    async fn pass(&self) -> Result<(), String> {
        let mut result = Ok(());
        for partition in self.host.led() {
            if !self.host.is_retained_locally(&partition) {
                continue;
            }
            let (Some(leader_epoch), Some(offset)) =
                (partition.leader_epoch(), self.expired(&partition).await)
            else {
                continue;
            };
            let tp = partition.topic_partition();
            if let Err(error) = self.host.set_log_start(tp, leader_epoch, offset).await {
                let topic = &*partition.topic().label();
                tracing::warn!(topic, partition = %tp, error, "retention failed");
                result = Err(error);
            }
        }
        result
    }

    /// The log start after retention, or `None` if everything stays.
    async fn expired(&self, partition: &Partition) -> Option<i64> {
        let config = partition.topic().config();
        if !config.cleanup_delete {
            return None;
        }
        let (log, settings, now_ms) = (partition.log(), retention(&config), self.host.time_ms());
        let segments = segments_to_expire(log, log.log_start_offset(), &settings, now_ms).await;
        let scan = RetentionScan::total(
            &settings,
            segments.iter().map(|segment| segment.size_bytes).sum(),
            now_ms,
            partition.high_watermark().min(self.host.retention_limit(partition.topic_partition())),
        );
        start_after_retention(scan, segments)
    }
}
