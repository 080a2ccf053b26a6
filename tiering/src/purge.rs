//! Removes every record of some topics from a store, whatever refers to it (ADR 0020).
//!
//! ```text
//! delete the objects of the topics ──> rewrite shared tails ──> abort uploads ──> delete old versions
//! ```
//!
//! A round lists everything anew, and removes what it finds. The store is the only state, so any
//! broker can continue, and the records are gone when a round has found nothing.

use std::collections::HashSet;
use std::path::{Path as FilePath, PathBuf};
use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use object_store::path::Path;
use strandline_bucket::{BucketError, Position, Version, Versions};
use strandline_protocol::Uuid;
use strandline_supervisor::host::spawn_blocking;
use thiserror::Error;

use crate::backup::{BackupKind, BackupObject, BackupStore};
use crate::error::{StoreFaultClass, TierError};
use crate::format::TailRange;
use crate::object::Keys;
use crate::old_versions::OldVersions;
use crate::store::classify::classify;
use crate::store::copy::delete;
use crate::store::{StoreLocation, open_versions};
use crate::tier::Tier;
use crate::unfinished::UnfinishedUpload;

/// The metadata remembers a deleted topic for an hour at least, so points that are this far apart
/// have all names.
const NAMES_INTERVAL_MS: i64 = 1_800_000;

/// Number of concurrent requests.
const CONCURRENT_REQUESTS: usize = 16;

/// Why a purge has not finished.
#[derive(Debug, Error)]
pub enum PurgeError {
    /// It cannot finish until an operator acts, or a lock expires.
    #[error("{0}")]
    Blocked(String),
    /// Another attempt may succeed.
    #[error("{}", .0.explain())]
    Store(TierError),
}

impl From<TierError> for PurgeError {
    fn from(error: TierError) -> Self {
        match error.store_class() {
            Some(StoreFaultClass::AccessDenied | StoreFaultClass::PermissionDenied) => {
                Self::Blocked(error.explain())
            }
            _ => Self::Store(error),
        }
    }
}

impl From<BucketError> for PurgeError {
    fn from(error: BucketError) -> Self {
        match error {
            BucketError::Failed { .. } => Self::Store(error.into()),
            BucketError::Denied { action: "s3:DeleteObjectVersion" } => {
                Self::Blocked(format!("{error}, or wait until the old versions expire"))
            }
            _ => Self::Blocked(error.to_string()),
        }
    }
}

/// The purge of one store.
#[derive(Debug)]
pub struct Purge<'a> {
    tier: &'a Tier,
    backup: BackupStore,
    keys: Keys,
    /// Of a bucket.
    versions: Option<Arc<dyn Versions>>,
    old: Option<OldVersions>,
    /// Of a store in a file system.
    dir: Option<PathBuf>,
    /// The unfinished tail uploads that were in `dir` at the beginning.
    staged: Vec<UnfinishedUpload>,
    /// Tails that have none of the records.
    clean: HashSet<Path>,
    requested_ms: i64,
    /// An object that may have records, and that this round has found soft-deleted.
    soft_deleted: Option<String>,
}

impl<'a> Purge<'a> {
    /// Begins the purge of `tier`, which is at `location`, for an erasure of the time `requested_ms`.
    /// Before the first round, the caller waits for the uploads that are running now.
    ///
    /// # Errors
    /// If a directory cannot be read.
    pub async fn begin(
        tier: &'a Tier,
        location: &StoreLocation,
        requested_ms: i64,
    ) -> Result<Self, PurgeError> {
        let backup = tier.backup();
        let (dir, staged) = match location {
            StoreLocation::Directory(dir) => {
                (Some(dir.clone()), UnfinishedUpload::in_directory(dir, &backup.prefix()).await?)
            }
            _ => (None, Vec::new()),
        };
        let (keys, versions) = (Keys::new(backup.cluster_id()), open_versions(location).boxed());
        let versions = versions.await?;
        let old = versions.clone().map(|bucket| OldVersions::new(bucket, backup.clone()));
        Ok(Self {
            tier,
            backup,
            keys,
            versions,
            old,
            dir,
            staged,
            clean: HashSet::new(),
            requested_ms,
            soft_deleted: None,
        })
    }

    /// The deleted restore points that a bucket still has as old versions: enough of them to name
    /// every topic.
    ///
    /// # Errors
    /// See [`PurgeError`].
    pub async fn deleted_points(&mut self) -> Result<Vec<BackupObject>, PurgeError> {
        let Some(old) = &mut self.old else { return Ok(Vec::new()) };
        let listed = old.of_backup(BackupKind::RestorePoint).await?;
        let readable = listed.into_iter().filter(|(_, version)| !version.is_soft_deleted);
        Ok(spread(readable.map(|(point, _)| point).collect()))
    }

    /// Removes what it finds of `topics`, and returns whether it has found anything. All rounds of
    /// a purge must be for the same topics. `table_folders` are those of their tenant.
    ///
    /// # Errors
    /// See [`PurgeError`]. What is visible goes first, so a refusal leaves only old versions.
    pub async fn round(
        &mut self,
        topics: &HashSet<Uuid>,
        table_folders: &[String],
    ) -> Result<bool, PurgeError> {
        let mut found = 0;
        let prefixes =
            topics.iter().flat_map(|id| [self.keys.topic(*id), self.keys.table(None, *id)]);
        let mut prefixes: Vec<Path> = prefixes.collect();
        for folder in table_folders {
            prefixes.extend(topics.iter().map(|id| self.keys.table(Some(folder), *id)));
        }
        for prefix in &prefixes {
            found += self.delete_objects(prefix).boxed().await?;
        }
        let (rewritten, damaged) = self.rewrite_tails(topics).boxed().await?;
        found += rewritten + self.abort_uploads(topics, &prefixes).boxed().await?;
        for prefix in &prefixes {
            found += self.delete_versions(prefix).boxed().await?;
        }
        found += self.delete_old_tails(topics).boxed().await?;
        if let Some(dir) = self.dir.as_ref().filter(|_| found == 0) {
            sync_deletions(dir).await?;
        }
        match (damaged, self.soft_deleted.take()) {
            (None, Some(key)) if found == 0 => Err(PurgeError::Blocked(format!(
                "the bucket's soft delete still keeps `{key}`: the erasure completes when that \
                 retention has passed"
            ))),
            (None, _) => Ok(found > 0),
            (Some(key), _) => Err(PurgeError::Blocked(format!(
                "the tail object `{key}` is damaged and may have such records: delete it, because \
                 no restore can use it"
            ))),
        }
    }

    /// As [`OldVersions::hidden_until_ms`], for the rounds so far.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn hidden_until_ms(&self) -> Result<Option<i64>, TierError> {
        let Some(old) = &self.old else { return Ok(None) };
        old.hidden_until_ms().await
    }

    async fn delete_objects(&self, prefix: &Path) -> Result<usize, PurgeError> {
        let store = self.backup.store().as_ref();
        let listed = store.list(Some(prefix)).map_err(|error| classify("list", prefix, error));
        let mut listed = listed.chunks(1_000);
        let mut found = 0;
        while let Some(objects) = listed.next().await {
            let deletions = objects.into_iter().map(|object| {
                async move {
                    let object = object?;
                    delete(store, &object.location).await?;
                    self.tier.count_deletion(object.size);
                    Ok(())
                }
                .boxed()
            });
            found += all(deletions.collect()).await?.len();
        }
        Ok(found)
    }

    /// Returns the number of tails that had records, and one whose directory cannot be read.
    async fn rewrite_tails(
        &mut self,
        topics: &HashSet<Uuid>,
    ) -> Result<(usize, Option<Path>), PurgeError> {
        let mut found = 0;
        let mut damaged = None;
        let tails = self.backup.all_tails().await?;
        let contents = self.inspect(&tails, topics).await?;
        for (tail, contents) in tails.iter().zip(contents) {
            match contents {
                Contents::Clean => {}
                Contents::Unknown => damaged = Some(tail.key.clone()),
                // The collector may have deleted it, which leaves an old version.
                Contents::Erased => match self.backup.rewrite_tail(tail, topics).await {
                    Err(error) if !is_missing(&error) => return Err(error.into()),
                    _ => found += 1,
                },
            }
        }
        Ok((found, damaged))
    }

    /// Reads the directories of the tails that are not known to be clean.
    async fn inspect(
        &mut self,
        tails: &[BackupObject],
        topics: &HashSet<Uuid>,
    ) -> Result<Vec<Contents>, PurgeError> {
        let (backup, clean) = (&self.backup, &self.clean);
        let mut reads = Vec::new();
        for tail in tails {
            let read = async move {
                if clean.contains(&tail.key) {
                    return Ok(Contents::Clean);
                }
                match backup.tail_ranges(tail).await {
                    Ok(ranges) if has_any(&ranges, topics) => Ok(Contents::Erased),
                    Err(TierError::Corrupt { .. }) => Ok(Contents::Unknown),
                    Err(error) if !is_missing(&error) => Err(error.into()),
                    _ => Ok(Contents::Clean),
                }
            };
            reads.push(read.boxed());
        }
        let contents = all(reads).await?;
        let clean = tails.iter().zip(&contents).filter(|(_, of)| **of == Contents::Clean);
        self.clean.extend(clean.map(|(tail, _)| tail.key.clone()));
        Ok(contents)
    }

    /// Unfinished uploads have records too, and no listing of objects shows them.
    async fn abort_uploads(
        &mut self,
        topics: &HashSet<Uuid>,
        prefixes: &[Path],
    ) -> Result<usize, PurgeError> {
        let mut found = 0;
        if let Some(dir) = &self.dir {
            for prefix in prefixes {
                let folder = dir.join(prefix.as_ref());
                found += on_files(folder, |of| std::fs::remove_dir_all(of).map(|()| 1)).await?;
            }
        }
        let mut uploads = std::mem::take(&mut self.staged);
        if let Some(versions) = &self.versions {
            let cluster = self.keys.cluster();
            // Only the copy of a move uploads tails and tables in parts, and none is running.
            let may_have_records = |upload: &UnfinishedUpload| {
                let folder = upload.key.prefix_match(&cluster).and_then(|mut parts| parts.next());
                let folder: &str = folder.as_ref().map_or("", AsRef::as_ref);
                upload.key.extension() == Some("tail")
                    || folder == "tables"
                    || folder.parse().is_ok_and(|id| topics.contains(&id))
            };
            let listed = UnfinishedUpload::in_bucket(versions, &cluster).await?;
            uploads.extend(listed.into_iter().filter(may_have_records));
        }
        for upload in uploads {
            upload.abort().await?;
            found += 1;
        }
        Ok(found)
    }

    async fn delete_versions(&mut self, prefix: &Path) -> Result<usize, PurgeError> {
        let (prefix, mut found) = (format!("{prefix}/"), 0);
        // The markers go last: without its marker, a locked version would be visible again.
        for are_markers in [false, true] {
            let (mut next, mut has_markers) = (Some(Position::default()), false);
            while let Some((from, old)) = next.zip(self.old.as_mut()) {
                let mut listed;
                (listed, next) = old.page(&prefix, from).await?;
                has_markers |= listed.iter().any(|version| version.is_marker);
                listed.retain(|version| version.is_marker == are_markers);
                found += self.delete_all(listed).await?;
            }
            if !has_markers {
                break;
            }
        }
        Ok(found)
    }

    /// An old version cannot be rewritten. No restore point needs it, so it goes as a whole.
    async fn delete_old_tails(&mut self, topics: &HashSet<Uuid>) -> Result<usize, PurgeError> {
        let Some(old) = &mut self.old else { return Ok(0) };
        let judge = |_: &BackupObject, ranges: Option<&[TailRange]>| {
            ranges.is_none_or(|ranges| has_any(ranges, topics)).then_some(())
        };
        let dirty = old.dirty_tails(self.requested_ms, &judge).await?;
        self.delete_all(dirty.into_iter().map(|(version, ())| version).collect()).await
    }

    /// Returns the number of versions that could be deleted, and notes a soft-deleted one.
    async fn delete_all(&mut self, mut versions: Vec<Version>) -> Result<usize, PurgeError> {
        if let Some(kept) = versions.extract_if(.., |version| version.is_soft_deleted).last() {
            self.soft_deleted = Some(kept.key);
        }
        let Some(old) = &self.old else { return Ok(0) };
        // In parts, so that a refusal is not repeated for thousands of versions.
        for part in versions.chunks(4 * CONCURRENT_REQUESTS) {
            old.delete(part).await.into_iter().collect::<Result<(), _>>()?;
        }
        Ok(versions.len())
    }
}

/// What a tail has of the erased topics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Contents {
    Clean,
    Erased,
    /// Its directory is damaged.
    Unknown,
}

async fn all<T: Send>(
    requests: Vec<BoxFuture<'_, Result<T, PurgeError>>>,
) -> Result<Vec<T>, PurgeError> {
    stream::iter(requests).buffered(CONCURRENT_REQUESTS).try_collect().boxed().await
}

fn has_any(ranges: &[TailRange], topics: &HashSet<Uuid>) -> bool {
    ranges.iter().any(|range| topics.contains(&range.topic_id))
}

fn is_missing(error: &TierError) -> bool {
    error.store_class() == Some(StoreFaultClass::NotFound)
}

/// Makes the deletions in a store in a directory durable, which object_store does not.
pub(crate) async fn sync_deletions(dir: &FilePath) -> Result<(), PurgeError> {
    on_files(dir.to_owned(), strandline_log::sync_file_system).await
}

/// Works on a file or directory. One that does not exist gives the default.
pub(crate) async fn on_files<T: Default + Send + 'static>(
    path: PathBuf,
    work: fn(&FilePath) -> std::io::Result<T>,
) -> Result<T, PurgeError> {
    let shown = path.display().to_string();
    match spawn_blocking(move || work(&path)).await.map_err(|_| TierError::Closed)? {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(T::default()),
        done => {
            done.map_err(|error| PurgeError::Blocked(format!("cannot erase `{shown}`: {error}")))
        }
    }
}

/// Leaves out the points whose names their neighbours have too.
fn spread(mut points: Vec<BackupObject>) -> Vec<BackupObject> {
    points.sort_by_key(|point| (point.store_id, point.metadata_index));
    let (mut points, mut kept) = (points.into_iter().peekable(), Vec::<BackupObject>::new());
    while let Some(point) = points.next() {
        let is_covered = kept.last().zip(points.peek()).is_some_and(|(last, next)| {
            last.store_id == next.store_id
                && (0..NAMES_INTERVAL_MS).contains(&next.created_ms.saturating_sub(last.created_ms))
        });
        if !is_covered {
            kept.push(point);
        }
    }
    kept
}
