//! The versions in the bucket that a running broker uses, which changes with a move.

use std::sync::Arc;

use futures::FutureExt as _;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use object_store::path::Path;
use strandline_bucket::{BucketError, Version, Versions};
use tokio::sync::Mutex;

use super::{Cloud, Locator, StoreLocation, StoreOptions, open_s3_bucket, open_versions};
use crate::backup::BackupStore;
use crate::error::TierError;
use crate::old_versions::OldVersions;
use crate::purge::{PurgeError, sync_deletions};

/// Number of keys whose versions are removed concurrently.
const CONCURRENT_KEYS: usize = 16;

/// Opens the client when it is first needed, and again after a move.
#[derive(Debug)]
pub struct CurrentBucket {
    locator: Box<dyn Locator>,
    opened: Mutex<(StoreLocation, Option<Arc<dyn Versions>>)>,
}

impl CurrentBucket {
    /// The bucket that `locator` names.
    pub fn new(locator: impl Locator + 'static) -> Self {
        Self { locator: Box::new(locator), opened: Mutex::new((StoreLocation::Memory, None)) }
    }

    /// Where the store is now.
    ///
    /// # Errors
    /// `Invalid` if that is no location.
    pub fn location(&self) -> Result<StoreLocation, TierError> {
        self.locator.locations().current.parse()
    }

    /// `None` if the store is not a bucket.
    ///
    /// # Errors
    /// If its client cannot be opened.
    pub async fn versions(&self) -> Result<Option<Arc<dyn Versions>>, TierError> {
        let (location, mut opened) = (self.location()?, self.opened.lock().await);
        if opened.0 != location {
            let versions = open_versions(&location).boxed().await?;
            *opened = (location, versions);
        }
        Ok(opened.1.clone())
    }

    /// Makes sure that a power failure brings back no deleted object. A bucket does that itself.
    ///
    /// # Errors
    /// If the file system of a directory fails.
    pub async fn sync_deletions(&self) -> Result<(), PurgeError> {
        match self.location()? {
            StoreLocation::Directory(dir) => sync_deletions(&dir).await,
            _ => Ok(()),
        }
    }

    /// The current version of an object, if the store tells.
    pub(crate) async fn current(&self, key: &Path) -> Option<Version> {
        let versions = self.versions().await.ok()??.of_key(key.as_ref()).await.ok()?;
        versions.into_iter().find(|version| version.is_latest)
    }

    /// The ids of the old versions of a key that can be read and have this length. There are none
    /// for a broker that may not list them.
    pub(crate) async fn old_versions(
        &self,
        key: &Path,
        bytes: u64,
    ) -> Result<Vec<String>, TierError> {
        let Some(bucket) = self.versions().await? else { return Ok(Vec::new()) };
        let mut versions = match bucket.of_key(key.as_ref()).await {
            Err(BucketError::Denied { .. } | BucketError::Unsupported { .. }) => Vec::new(),
            versions => versions?,
        };
        versions
            .retain(|it| !(it.is_latest || it.is_marker || it.is_soft_deleted || it.is_archived));
        Ok(versions.into_iter().filter(|it| it.bytes == bytes).map(|it| it.id).collect())
    }

    /// Whether the bucket is known to lock new objects for some time.
    pub(crate) async fn locks_objects(&self) -> bool {
        let Ok(StoreLocation::Bucket(location)) = self.location() else {
            return false;
        };
        match open_s3_bucket(&location, &StoreOptions::default()).await {
            Some(bucket) => bucket.configuration().await.is_ok_and(|it| it.locks_objects()),
            None => false,
        }
    }

    /// Records until when Google keeps objects, given the key of one that was just deleted. Nobody
    /// can find that out after soft delete is turned off.
    ///
    /// # Errors
    /// If the bucket refuses or fails.
    pub async fn record_soft_delete(
        &self,
        backup: BackupStore,
        deleted: &Path,
    ) -> Result<(), PurgeError> {
        if matches!(self.location()?, StoreLocation::Bucket(it) if it.cloud == Cloud::Google)
            && let Some(bucket) = self.versions().await?
        {
            OldVersions::new(bucket, backup).list(deleted.as_ref()).await?;
        }
        Ok(())
    }

    /// Removes the old versions and delete markers that the deletion of `keys` has left.
    ///
    /// # Errors
    /// If the bucket refuses or fails. Its lifecycle rule then removes them later.
    pub async fn remove_versions(&self, keys: &[Path]) -> Result<(), TierError> {
        let Some(((first, others), bucket)) = keys.split_first().zip(self.versions().await?) else {
            return Ok(());
        };
        // The first key shows whether the bucket has versioning and grants the right.
        if remove(bucket.as_ref(), first).await? {
            let removals: Vec<_> =
                others.iter().map(|key| remove(bucket.as_ref(), key).boxed()).collect();
            stream::iter(removals)
                .buffer_unordered(CONCURRENT_KEYS)
                .try_collect::<Vec<_>>()
                .boxed()
                .await?;
        }
        Ok(())
    }
}

/// Returns whether the key had anything to remove.
async fn remove(bucket: &dyn Versions, key: &Path) -> Result<bool, BucketError> {
    let mut versions = bucket.of_key(key.as_ref()).await?;
    versions.retain(|of| of.is_marker || !of.is_latest && !of.is_soft_deleted);
    // The markers go last: without them, an old version would be visible again.
    versions.sort_by_key(|version| version.is_marker);
    for version in &versions {
        bucket.delete(version).await?;
    }
    Ok(!versions.is_empty())
}
