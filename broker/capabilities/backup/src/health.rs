//! Findings about the object store. Uploads and restore points are reported as jobs.

use std::sync::Arc;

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

impl HealthSource for StoreHealth {
    fn local_findings(&self) -> Vec<HealthFinding> {
        let unsafe_bucket = self.bucket.problems().into_iter().map(|problem| {
            let finding = HealthKind::Bucket.finding(
                "the bucket has a problem",
                "The history in it may be deleted or become unreadable.",
                "See all checks with: strandline tier check",
            );
            finding.about(&problem).caused_by(problem)
        });
        let damaged = (self.tier.stats().damaged_objects > 0).then(|| {
            HealthKind::DamagedObjects.finding(
                "objects in the store are damaged",
                "Their records cannot be read or restored.",
                "List them with: strandline tier verify",
            )
        });
        unsafe_bucket.chain(damaged).collect()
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
        ahead.into_iter().chain(drill).collect()
    }
}
