//! Copies the objects of a cluster to another store: for a move, and for a copy of the cluster.
//!
//! Two marker objects next to `owner` prevent a restore from using a partial or outdated store:
//!
//! ```text
//! incomplete   in the new store, until it has everything; names the transfer
//! moved        in the store that a cluster has left; contains the new URL
//! ```
//!
//! The copied objects are the only state, so an interrupted transfer resumes where it stopped.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::{FutureExt as _, TryStreamExt as _};
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _, PutMode};
use strandline_protocol::Uuid;
use strandline_protocol::clock::Clock;

use crate::backup::BackupStore;
use crate::error::{StoreFaultClass, TierError};
use crate::format;
use crate::ids::Ids;
use crate::object::Keys;
use crate::store::classify::classify;
use crate::store::copy::{copy_object, delete, length};
use crate::store::deadline::DeadlineStore;
use crate::store::{Bucket, StoreLocation, StoreOptions, get_all, open_store};

const INCOMPLETE: &str = "incomplete";
pub(crate) const MOVED: &str = "moved";

/// Maximum size of the two marker objects and of the owner object.
const NOTE_BYTES_MAX: u64 = 64 << 10;

/// Number of objects that are copied concurrently, each with 8 MiB of memory.
const CONCURRENT_COPIES: usize = 8;

/// How long a request may go without progress.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Progress of a transfer.
#[derive(Debug, Default)]
pub struct Copied {
    /// Objects that were copied.
    pub objects: AtomicU64,
    /// Their bytes.
    pub bytes: AtomicU64,
}

/// The objects of one cluster on their way between two stores.
#[derive(Debug)]
pub struct Transfer {
    /// The store that has them.
    pub from: Arc<dyn ObjectStore>,
    /// The store that gets them.
    pub to: Arc<dyn ObjectStore>,
    /// The cluster.
    pub cluster_id: Uuid,
    /// Describes the transfer. Only a transfer with the same purpose can resume an interrupted one.
    pub purpose: String,
}

/// Opens a store outside of a tier, with a timeout on every request.
///
/// # Errors
/// As [`open_store`].
pub async fn open_existing(
    location: &StoreLocation,
    clock: Arc<dyn Clock>,
) -> Result<Arc<dyn ObjectStore>, TierError> {
    let store = Box::pin(open_store(location, &StoreOptions::default(), clock)).await?;
    Ok(Arc::new(DeadlineStore::new(store, REQUEST_TIMEOUT)))
}

/// Opens a store that a cluster is about to use, and checks that it supports what the tier needs.
///
/// # Errors
/// The first failed check.
pub async fn open_new(
    location: &StoreLocation,
    create_bucket: bool,
    clock: Arc<dyn Clock>,
) -> Result<Arc<dyn ObjectStore>, TierError> {
    let options = StoreOptions { create_missing: true, ..StoreOptions::default() };
    match location {
        StoreLocation::Memory => {
            return Err(TierError::Invalid(
                "the location must be a directory or a bucket".to_owned(),
            ));
        }
        StoreLocation::Directory(_) => {}
        StoreLocation::Bucket(_) => {
            let bucket = Bucket::new(location.clone(), options.clone(), create_bucket);
            if create_bucket {
                Box::pin(bucket.create()).await?;
            }
            Box::pin(bucket.check()).await?;
        }
    }
    let store = Box::pin(open_store(location, &options, clock)).await?;
    Ok(Arc::new(DeadlineStore::new(store, REQUEST_TIMEOUT)))
}

/// Checks that a store has the whole and the newest state of its cluster.
///
/// # Errors
/// `Invalid` if it has not, `Store` if it does not answer.
pub async fn check_complete(store: &dyn ObjectStore) -> Result<(), TierError> {
    if let Some(purpose) = read(store, &Path::from(INCOMPLETE)).await? {
        let purpose = String::from_utf8_lossy(&purpose);
        return Err(TierError::Invalid(format!(
            "this store has only some of the objects: {purpose} is not complete"
        )));
    }
    let Some(url) = read(store, &Path::from(MOVED)).await? else {
        return Ok(());
    };
    Err(TierError::Invalid(format!(
        "the cluster has moved to {}. To use the older state that is left here, delete the object `{MOVED}`",
        String::from_utf8_lossy(&url)
    )))
}

impl Transfer {
    /// Reserves the new store, so that no other cluster starts to use it.
    ///
    /// # Errors
    /// `Invalid` if it is used for anything else, `Store` if it fails.
    pub async fn reserve(&self, now_ms: i64) -> Result<(), TierError> {
        if !self.is_reserved().await? {
            self.mark_incomplete().await?;
        }
        if length(self.to.as_ref(), &Keys::owner()).await?.is_none() {
            self.lock_out(&self.to, now_ms).await?;
        }
        Ok(())
    }

    /// Whether an earlier attempt has reserved the new store.
    ///
    /// # Errors
    /// As [`Self::reserve`].
    pub async fn is_reserved(&self) -> Result<bool, TierError> {
        let has_owner = length(self.to.as_ref(), &Keys::owner()).await?.is_some();
        match read(self.to.as_ref(), &Path::from(INCOMPLETE)).await? {
            Some(purpose) if purpose == self.purpose => Ok(true),
            None if !has_owner => Ok(false),
            _ => {
                let text = "the new location already contains objects of a cluster: choose an empty \
                     prefix";
                Err(TierError::Invalid(text.to_owned()))
            }
        }
    }

    /// Whether the new store has any object of the cluster.
    ///
    /// # Errors
    /// `Store` if it fails.
    pub async fn has_copies(&self) -> Result<bool, TierError> {
        let prefix = Keys::new(self.cluster_id).cluster();
        let first = self.to.list(Some(&prefix)).try_next().await;
        Ok(first.map_err(|error| classify("list", &prefix, error))?.is_some())
    }

    /// Marks the new store as incomplete.
    ///
    /// # Errors
    /// `Store` if the store fails, or is already marked.
    pub async fn mark_incomplete(&self) -> Result<(), TierError> {
        let key = Path::from(INCOMPLETE);
        let put = self.to.put_opts(&key, self.purpose.clone().into(), PutMode::Create.into()).await;
        put.map(drop).map_err(|error| classify("put", &key, error))
    }

    /// Copies those objects of the cluster that `is_wanted` selects and the new store lacks.
    ///
    /// # Errors
    /// `Store` if one of the two fails, `Corrupt` if a copy differs.
    pub async fn copy(
        &self,
        is_wanted: impl Fn(&Path) -> bool + Send + Sync,
        copied: &Copied,
    ) -> Result<(), TierError> {
        let prefix = Keys::new(self.cluster_id).cluster();
        let listed = self.from.list(Some(&prefix));
        let listed = listed.map_err(|error| classify("list", &prefix, error));
        let copy = |object: ObjectMeta| {
            let is_wanted = is_wanted(&object.location);
            async move {
                match is_wanted {
                    true => self.copy_one(&object.location, object.size, copied).await,
                    false => Ok(()),
                }
            }
            .boxed()
        };
        listed.try_for_each_concurrent(CONCURRENT_COPIES, copy).boxed().await
    }

    /// Copies an object unless the new store already has it with this length. The content of a key
    /// never changes.
    ///
    /// # Errors
    /// As [`Self::copy`].
    pub async fn copy_one(&self, key: &Path, bytes: u64, copied: &Copied) -> Result<(), TierError> {
        if length(self.to.as_ref(), key).await? != Some(bytes)
            && let Some(bytes) = copy_object(self.from.as_ref(), self.to.as_ref(), key).await?
        {
            copied.objects.fetch_add(1, Ordering::Relaxed);
            copied.bytes.fetch_add(bytes, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Copies the owner object to the new store, so that brokers treat it as the same store.
    ///
    /// # Errors
    /// `Invalid` if the old one is not `store_id` any more, `Store` if one of the two fails.
    pub async fn copy_owner(&self, store_id: Uuid) -> Result<(), TierError> {
        let Some(owner) = owner_if(self.from.as_ref(), store_id).await? else {
            return Err(TierError::Invalid(
                "the old store no longer belongs to this cluster".into(),
            ));
        };
        put(self.to.as_ref(), &Keys::owner(), owner).await
    }

    /// Whether [`Self::copy_owner`] was done.
    ///
    /// # Errors
    /// `Store` if the new store fails.
    pub async fn has_owner(&self, store_id: Uuid) -> Result<bool, TierError> {
        Ok(owner_if(self.to.as_ref(), store_id).await?.is_some())
    }

    /// Marks the new store as complete.
    ///
    /// # Errors
    /// `Store` if it fails.
    pub async fn complete(&self) -> Result<(), TierError> {
        delete(self.to.as_ref(), &Path::from(INCOMPLETE)).await
    }

    /// Records the new location in the old store, if that still has `store_id`, and locks out any
    /// broker that still uses it.
    ///
    /// # Errors
    /// `Store` if it fails.
    pub async fn leave(&self, store_id: Uuid, url: &str, now_ms: i64) -> Result<(), TierError> {
        if owner_if(self.from.as_ref(), store_id).await?.is_some() {
            put(self.from.as_ref(), &Path::from(MOVED), url.to_owned().into()).await?;
            self.lock_out(&self.from, now_ms).await?;
        }
        Ok(())
    }

    /// Writes an owner object with a store id that no broker knows.
    async fn lock_out(&self, store: &Arc<dyn ObjectStore>, now_ms: i64) -> Result<(), TierError> {
        let backup = BackupStore::new(Arc::clone(store), self.cluster_id, Uuid::ZERO);
        backup.take_over(Ids::new(None).next(), now_ms).await
    }
}

/// The owner object, if it names `store_id`.
async fn owner_if(store: &dyn ObjectStore, store_id: Uuid) -> Result<Option<Bytes>, TierError> {
    let key = Keys::owner();
    let Some(stored) = read(store, &key).await? else {
        return Ok(None);
    };
    Ok((format::decode_owner(&key, stored.clone())?.store_id == store_id).then_some(stored))
}

async fn read(store: &dyn ObjectStore, key: &Path) -> Result<Option<Bytes>, TierError> {
    match get_all(store, key, NOTE_BYTES_MAX).await {
        Err(error) if error.store_class() == Some(StoreFaultClass::NotFound) => Ok(None),
        read => read.map(Some),
    }
}

async fn put(store: &dyn ObjectStore, key: &Path, bytes: Bytes) -> Result<(), TierError> {
    store.put(key, bytes.into()).await.map(drop).map_err(|error| classify("put", key, error))
}
