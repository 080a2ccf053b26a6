//! Undoes the deletions and overwrites in a versioned bucket since some time (ADR 0022).
//!
//! ```text
//! list all versions ──> plan ──> erasure entries ──> records ──> what refers to them ──> owner
//! ```
//!
//! No version with data is ever deleted. The bucket is the only state, so an interrupted recovery
//! is simply planned again.

mod contents;
mod history;
mod planner;

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use object_store::{ObjectStore, ObjectStoreExt as _};
use strandline_bucket::{S3Bucket, Version, Versions as _};
use strandline_protocol::Uuid;

use crate::backup::{BackupObject, BackupStore};
use crate::error::TierError;
use crate::store::classify::classify;

const CONCURRENT_REQUESTS: usize = 16;

/// The recovery of one prefix.
#[derive(Debug)]
pub struct Recovery {
    /// Its versions.
    pub bucket: S3Bucket,
    /// Its objects.
    pub store: Arc<dyn ObjectStore>,
    /// Deletions from this time on are undone, in milliseconds by the clock of the store.
    pub at_ms: i64,
}

/// What a recovery would do.
#[derive(Debug, Default)]
pub struct RecoveryPlan {
    /// The cluster that owned the prefix at that time.
    pub cluster_id: Uuid,
    /// Another cluster that has claimed the prefix since, and when. It loses the prefix.
    pub displaced: Option<(Uuid, i64)>,
    /// Whether the cluster has moved to another store, where later erasures have taken place.
    pub has_moved: bool,
    /// The keys that have no intact version.
    pub lost: Vec<String>,
    /// Whether some versions count as damaged only because their encryption key is unavailable.
    pub lacks_key: bool,
    /// The number of deleted objects that come back.
    pub deleted: u64,
    /// The number of overwritten objects that get their content back.
    pub overwritten: u64,
    /// The size of both.
    pub bytes: u64,
    /// The number of objects that stay deleted because their topics were erased.
    pub erased: u64,
    /// The number of restore points that stay deleted because their tails are gone.
    pub incomplete_points: u64,
    /// The time and key of the first deletion that is too early to be undone.
    pub earlier_damage: Option<(i64, String)>,
    steps: BTreeMap<Phase, Vec<Step>>,
    erased_topics: HashSet<Uuid>,
}

/// An object comes back only after those that it refers to, and the owner last: with it, brokers
/// and restores begin to use the store again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Erasures,
    Records,
    References,
    Owner,
}

#[derive(Debug)]
enum Step {
    /// Removes delete markers, which copies nothing and keeps the storage class.
    Undelete(Vec<Version>),
    /// Copies an old version over the newer ones.
    Copy(Version),
    /// Writes an old version of a tail without its erased records.
    Clean(BackupObject),
}

impl RecoveryPlan {
    /// Whether there is nothing to do.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }
}

impl Recovery {
    /// Lists all versions and decides what to bring back. It only reads.
    ///
    /// # Errors
    /// If the store fails, or no cluster has written to it.
    pub async fn plan(&self) -> Result<RecoveryPlan, TierError> {
        Box::pin(planner::plan(self)).await
    }

    /// Carries out a plan, and tells `progress` the number of objects that are done.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn execute(
        &self,
        plan: &RecoveryPlan,
        mut progress: impl FnMut(u64),
    ) -> Result<(), TierError> {
        let mut done = 0;
        for steps in plan.steps.values() {
            let running = stream::iter(steps).map(|step| self.take(step, plan));
            let mut running = running.buffer_unordered(CONCURRENT_REQUESTS);
            while running.try_next().await?.is_some() {
                done += 1;
                progress(done);
            }
        }
        Ok(())
    }

    async fn take(&self, step: &Step, plan: &RecoveryPlan) -> Result<(), TierError> {
        match step {
            Step::Undelete(markers) => {
                // The newest last, so that an interruption leaves the time of the deletion.
                for marker in markers.iter().rev() {
                    self.bucket.delete(marker).await?;
                }
            }
            Step::Copy(version) => self.bucket.copy_to_latest(version).await?,
            Step::Clean(tail) => {
                let backup = self.backup(plan.cluster_id);
                if let Some(cleaned) = backup.tail_without(tail, &plan.erased_topics).await? {
                    let put = self.store.put(&tail.key, cleaned.into()).await;
                    put.map_err(|error| classify("put", &tail.key, error))?;
                }
            }
        }
        Ok(())
    }

    fn backup(&self, cluster_id: Uuid) -> BackupStore {
        BackupStore::new(Arc::clone(&self.store), cluster_id, Uuid::ZERO)
    }
}
