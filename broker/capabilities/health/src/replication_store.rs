//! Findings about topics that are to be replicated through a bucket, and still cost money.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_bucket::Severity;
use strandline_carrier::Carriers;
use strandline_metadata::Metadata;
use strandline_replica::Partitions;
use strandline_settings::Settings;
use strandline_settings::own_settings::{REPLICATION_STORE_URL, TIER_CHECK_INTERVAL};
use strandline_supervisor::{Job, JobSpec, Supervisor};
use strandline_tiering::store::{BucketLocation, check_for_replication};

/// An unavailable bucket is reported much sooner, as a fallback.
const CHECK: JobSpec = JobSpec {
    failure_timeout: Duration::from_hours(1),
    ..JobSpec::new(
        "replication_store_check",
        "An expensive configuration of the bucket of replication.store.url is not noticed.",
    )
};

/// Versions of every replicated byte pile up much faster than those of the tier.
const CHECK_INTERVAL_MAX: Duration = Duration::from_secs(600);

const COSTS_MONEY: &str =
    "No records are at risk, but they cross zones directly, which costs money.";

/// Reports why this broker pays for traffic between zones despite `replication.path=store`.
#[derive(Debug)]
pub struct ReplicationStoreHealth {
    metadata: Metadata,
    partitions: Arc<Partitions>,
    /// `None` without `replication.store.url`.
    carriers: Option<Arc<Carriers>>,
    /// What the last check of the bucket's configuration has found.
    bucket_problems: Mutex<Vec<HealthFinding>>,
}

impl ReplicationStoreHealth {
    /// Starts to check the bucket's configuration, unless `tier.check.interval` is 0.
    pub fn start(
        settings: &Settings,
        metadata: Metadata,
        partitions: Arc<Partitions>,
        carriers: Option<Arc<Carriers>>,
        supervisor: &Supervisor,
    ) -> Arc<Self> {
        let interval = settings.get(&TIER_CHECK_INTERVAL);
        let bucket = settings.get(&REPLICATION_STORE_URL).and_then(|url| url.trim().parse().ok());
        let bucket_problems = Mutex::default();
        let this = Arc::new(Self { metadata, partitions, carriers, bucket_problems });
        if let Some(bucket) = bucket.filter(|_| !interval.is_zero()) {
            supervisor.spawn_job(CHECK, |job| Arc::clone(&this).watch(bucket, interval, job));
        }
        this
    }

    async fn watch(self: Arc<Self>, bucket: BucketLocation, interval: Duration, job: Job) {
        loop {
            if let Ok(mut found) = job.attempt(Box::pin(check_for_replication(&bucket))).await {
                // The sweep reports a missing bucket, and a setting that cannot be read costs nothing.
                found.retain(|it| !["no-bucket", "not-checked"].contains(&it.code));
                found.retain(|it| it.severity == Severity::Problem);
                let findings = found.into_iter().map(|problem| {
                    let finding = HealthKind::ReplicationStore.finding(
                        "the bucket of replication.store.url is needlessly expensive",
                        "It can cost more than it saves.",
                        "Fix the cause, and confirm that with `strandline tier check --replication`.",
                    );
                    finding.about(problem.code).caused_by(problem.message)
                });
                *self.bucket_problems.lock() = findings.collect();
            }
            job.pause(interval.clamp(Duration::from_secs(1), CHECK_INTERVAL_MAX)).await;
        }
    }

    fn missing_setting(&self) -> Option<HealthFinding> {
        let id = self.metadata.broker_id();
        let setting = match self.carriers {
            None => "replication.store.url",
            Some(_) if self.metadata.topology().rack(id).is_none() => "broker.rack",
            Some(_) => return None,
        };
        let all = self.partitions.all();
        let is_needed = all.iter().any(|it| it.topic().config().replicates_through_store);
        let finding = HealthKind::ReplicationStore.finding(
            format!("broker {id} has topics with replication.path=store, but no {setting}"),
            COSTS_MONEY,
            "Add the setting to that broker and restart it, or set replication.path=direct.",
        );
        is_needed.then(|| finding.about(format!("{setting} {id}")))
    }

    fn fallback(&self) -> Option<HealthFinding> {
        let id = self.metadata.broker_id();
        let topology = self.metadata.topology();
        let mut fallbacks = self.carriers.as_ref()?.fallbacks();
        // A dead follower confirms nothing, which is not the bucket's fault.
        fallbacks.retain(|fallback| topology.live_broker(fallback.follower).is_some());
        let followers: BTreeSet<i32> = fallbacks.iter().map(|it| it.follower).collect();
        let followers: Vec<_> = followers.iter().map(|id| format!("broker {id}")).collect();
        let finding = HealthKind::ReplicationStore.finding(
            format!("broker {id} cannot replicate through the bucket to {}", followers.join(", ")),
            COSTS_MONEY,
            "Fix the cause, and check that all brokers have the same replication.store.url. The \
             broker returns to the bucket by itself.",
        );
        Some(finding.about(id).caused_by(fallbacks.pop()?.cause))
    }
}

impl HealthSource for ReplicationStoreHealth {
    fn local_findings(&self) -> Vec<HealthFinding> {
        let mut found = self.bucket_problems.lock().clone();
        found.extend(self.missing_setting());
        found.extend(self.fallback());
        found
    }
}
