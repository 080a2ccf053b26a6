//! Findings about the object store. Uploads and restore points are reported as jobs.

use std::sync::Arc;
use std::time::Duration;

use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_metadata::Metadata;
use strandline_tiering::Tier;

use crate::bucket_watch::BucketWatch;

/// Reports what endangers the history in the store.
#[derive(Debug)]
pub struct StoreHealth {
    /// The metadata of this broker.
    pub metadata: Metadata,
    /// Its store.
    pub tier: Arc<Tier>,
    /// The checks of its bucket.
    pub bucket: Arc<BucketWatch>,
}

fn damaged() -> HealthFinding {
    HealthKind::DamagedObjects.finding(
        "objects in the store were found damaged",
        "Their records cannot be read or restored.",
        "Run `strandline tier verify`, which lists them, and clears this if none is left.",
    )
}

impl HealthSource for StoreHealth {
    fn local_findings(&self) -> Vec<HealthFinding> {
        let unsafe_bucket = self.bucket.problems().into_iter().map(|problem| {
            let finding = HealthKind::Bucket.finding(
                "the bucket has a problem",
                "The history in it may be deleted or become unreadable.",
                "See all checks with `strandline tier check URL`, for the URL of the bucket in use.",
            );
            finding.about(&problem).caused_by(problem)
        });
        // A verification of all objects, on any broker, supersedes what was found before it began.
        let passed = self.metadata.topology().last_verification().filter(|last| last.has_passed);
        let since_pass = passed.map(|last| (self.metadata.cluster_now_ms() - last.time_ms).max(0));
        let is_newer = |age: &Duration| {
            since_pass.is_none_or(|ms| age.as_millis() <= u128::from(ms.unsigned_abs()))
        };
        unsafe_bucket.chain(self.tier.damage_age().filter(is_newer).map(|_| damaged())).collect()
    }

    fn cluster_findings(&self) -> Vec<HealthFinding> {
        let topology = self.metadata.topology();
        let ahead = topology.is_store_ahead().then(|| {
            HealthKind::History.finding(
                "the object store has a newer history than the brokers",
                "Nothing is uploaded, and partitions that differ refuse writes.",
                "Keep the store's history with `strandline cluster restore`, or give it up with \
                 `strandline tier adopt`.",
            )
        });
        let drill = topology.last_drill().filter(|drill| !drill.has_passed).map(|drill| {
            let finding = HealthKind::Drill.finding(
                "the last restore drill has failed",
                "A restore may lack records.",
                "Run `strandline tier drill`, which shows why, and clears this if it passes.",
            );
            HealthFinding { since_ms: drill.time_ms, ..finding }
        });
        let verification = topology.last_verification().filter(|last| !last.has_passed);
        ahead.into_iter().chain(drill).chain(verification.map(|_| damaged())).collect()
    }
}
