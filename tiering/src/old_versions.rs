//! What a bucket keeps of deleted objects, for everything that has to verify that records are gone.
//!
//! An old version counts as clean only if its key or its directory proves that. Google needs more:
//! once soft delete is turned off, it stops listing the objects that it still keeps. So every
//! listing that shows such objects records until when they are kept, in the name of an empty object:
//!
//! ```text
//! CLUSTER/soft-delete/TIME
//! ```

use std::collections::HashSet;
use std::sync::Arc;

use futures::FutureExt as _;
use futures::stream::{self, StreamExt as _};
use object_store::path::Path;
use object_store::{ObjectStoreExt as _, PutPayload};
use strandline_bucket::{BucketError, Position, Version, Versions};

use crate::backup::{BackupKind, BackupObject, BackupStore};
use crate::error::{StoreFaultClass, TierError};
use crate::format::TailRange;
use crate::object::Keys;
use crate::purge::PurgeError;
use crate::store::classify::classify;
use crate::store::copy::delete;

const CONCURRENT_REQUESTS: usize = 16;

/// How long after a request a broker may still have put its records into a tail, with a wide margin
/// for clocks. It matters only for tails that cannot be read.
const LATE_TAILS_MS: i64 = 3_600_000;

const DAY_MS: i64 = 86_400_000;

/// What a tail has of the records that must go; `None` if it has none. Without ranges, the tail's
/// contents are not known.
type Judge<'a, T> = &'a (dyn Fn(&BackupObject, Option<&[TailRange]>) -> Option<T> + Sync);

/// The old versions in a bucket.
#[derive(Debug)]
pub struct OldVersions {
    bucket: Arc<dyn Versions>,
    backup: BackupStore,
    /// The versions of tails that were judged to be clean.
    clean_tails: HashSet<Version>,
    /// The store is known to have a record of this time, or of a later one.
    recorded_ms: i64,
    /// Whether a listing could not show soft-deleted objects.
    is_incomplete: bool,
}

impl OldVersions {
    /// Sends no request yet.
    pub fn new(bucket: Arc<dyn Versions>, backup: BackupStore) -> Self {
        Self { bucket, backup, clean_tails: HashSet::new(), recorded_ms: 0, is_incomplete: false }
    }

    /// A page of all versions and delete markers whose keys begin with `prefix`, and where the next
    /// one begins.
    pub(crate) async fn page(
        &mut self,
        prefix: &str,
        from: Position,
    ) -> Result<(Vec<Version>, Option<Position>), PurgeError> {
        let page = self.bucket.list(prefix, from).await?;
        self.is_incomplete |= page.hides_soft_deleted;
        if let Some(until_ms) = page.versions.iter().filter_map(time_to_record).max() {
            self.record(until_ms).boxed().await?;
        }
        Ok((page.versions, page.next))
    }

    /// The old versions whose keys begin with `prefix`.
    ///
    /// # Errors
    /// If the store fails, or refuses to list versions.
    pub async fn list(&mut self, prefix: &str) -> Result<Vec<Version>, PurgeError> {
        let (mut old, mut next) = (Vec::new(), Some(Position::default()));
        while let Some(from) = next {
            let listed;
            (listed, next) = self.page(prefix, from).await?;
            old.extend(listed.into_iter().filter(|it| !it.is_latest && !it.is_marker));
        }
        Ok(old)
    }

    /// The old versions of tails or of restore points.
    pub(crate) async fn of_backup(
        &mut self,
        kind: BackupKind,
    ) -> Result<Vec<(BackupObject, Version)>, PurgeError> {
        let listed = self.list(&format!("{}/", self.backup.prefix())).await?;
        let objects = listed.into_iter().filter_map(|it| Some((self.backup.version_of(&it)?, it)));
        Ok(objects.filter(|(object, _)| object.kind == kind).collect())
    }

    /// The old versions of tails that may have records from before `requested_ms`, each with the
    /// result of `judge`. All calls must judge alike.
    ///
    /// # Errors
    /// As [`Self::list`].
    pub async fn dirty_tails<T: Send>(
        &mut self,
        requested_ms: i64,
        judge: Judge<'_, T>,
    ) -> Result<Vec<(Version, T)>, PurgeError> {
        let last_ms = requested_ms.saturating_add(LATE_TAILS_MS);
        let mut tails = self.of_backup(BackupKind::Tail).await?;
        tails.retain(|(tail, version)| match version.is_soft_deleted {
            true => tail.created_ms <= last_ms,
            false => !self.clean_tails.contains(version),
        });
        let backup = self.backup.clone();
        let read = move |(tail, version): (BackupObject, Version)| {
            let backup = backup.clone();
            async move { (directory(&backup, &tail, &version).await, tail, version) }.boxed()
        };
        let mut directories = stream::iter(tails).map(read).buffered(CONCURRENT_REQUESTS).boxed();
        let mut dirty = Vec::new();
        while let Some((ranges, tail, version)) = directories.next().await {
            match judge(&tail, ranges?.as_deref()) {
                Some(found) => dirty.push((version, found)),
                None => drop(self.clean_tails.insert(version)),
            }
        }
        Ok(dirty)
    }

    /// Deletes versions, and returns the outcome for each. Soft delete keeps a version although its
    /// deletion succeeds, so only another listing shows that they are gone.
    pub async fn delete(&self, versions: &[Version]) -> Vec<Result<(), BucketError>> {
        let deletions: Vec<_> = versions.iter().map(|it| self.bucket.delete(it)).collect();
        stream::iter(deletions).buffered(CONCURRENT_REQUESTS).collect().boxed().await
    }

    /// Until when the bucket may keep objects that the listings so far could not show, in
    /// milliseconds since 1970. `None` if they have shown everything, and 0 if soft delete has never
    /// been seen.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn hidden_until_ms(&self) -> Result<Option<i64>, TierError> {
        if !self.is_incomplete {
            return Ok(None);
        }
        Ok(Some(self.records().await?.into_iter().map(|(ms, _)| ms).max().unwrap_or(0)))
    }

    fn folder(&self) -> Path {
        Path::from(format!("{}/soft-delete", Keys::new(self.backup.cluster_id()).cluster()))
    }

    async fn records(&self) -> Result<Vec<(i64, Path)>, TierError> {
        let keys = self.backup.keys_below(&self.folder()).await?;
        Ok(keys.into_iter().filter_map(|key| Some((key.filename()?.parse().ok()?, key))).collect())
    }

    async fn record(&mut self, until_ms: i64) -> Result<(), TierError> {
        if until_ms <= self.recorded_ms {
            return Ok(());
        }
        let (store, former) = (self.backup.store(), self.records().await?);
        let former_ms = former.iter().map(|(ms, _)| *ms).max().unwrap_or(0);
        if former_ms < until_ms {
            let key = Path::from(format!("{}/{until_ms:020}", self.folder()));
            let put = store.put(&key, PutPayload::new()).await;
            put.map_err(|error| classify("put", &key, error))?;
            for (_, key) in former {
                delete(store.as_ref(), &key).await?;
            }
        }
        self.recorded_ms = former_ms.max(until_ms);
        Ok(())
    }
}

/// A retention of days is rounded up by one or two. So one record a day is enough, and it also
/// covers what is deleted within a day after the listing.
fn time_to_record(version: &Version) -> Option<i64> {
    let until_ms = version.kept_until_ms?;
    let is_long = until_ms.saturating_sub(version.written_ms) > DAY_MS;
    Some(if is_long { (until_ms / DAY_MS + 2).saturating_mul(DAY_MS) } else { until_ms })
}

/// `None` if it cannot be read. A version that was deleted after the listing may be soft-deleted.
async fn directory(
    backup: &BackupStore,
    tail: &BackupObject,
    version: &Version,
) -> Result<Option<Vec<TailRange>>, TierError> {
    if version.is_soft_deleted {
        return Ok(None);
    }
    match backup.tail_ranges(tail).await {
        Err(TierError::Corrupt { .. }) => Ok(None),
        Err(error) if error.store_class() == Some(StoreFaultClass::NotFound) => Ok(None),
        ranges => ranges.map(Some),
    }
}
