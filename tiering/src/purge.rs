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

use futures::future::BoxFuture;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use futures::{FutureExt as _, TryFutureExt as _};
use object_store::path::Path;
use strandline_bucket::{BucketError, Position, Version, Versions};
use strandline_protocol::Uuid;
use thiserror::Error;

use crate::backup::{BackupKind, BackupObject, BackupStore};
use crate::error::{StoreFaultClass, TierError};
use crate::object::Keys;
use crate::store::classify::classify;
use crate::store::copy::delete;
use crate::store::{StoreLocation, open_versions};
use crate::tier::Tier;
use crate::unfinished::UnfinishedUpload;

/// Number of concurrent requests.
const CONCURRENT_REQUESTS: usize = 16;

/// How long after the request of an erasure a broker may still have put its records into a tail,
/// with a wide margin for clocks. It matters only for tails that cannot be read.
const LATE_TAILS_MS: i64 = 3_600_000;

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
    /// Of a store in a file system.
    dir: Option<PathBuf>,
    /// The unfinished tail uploads that were in `dir` at the beginning.
    staged: Vec<UnfinishedUpload>,
    /// Tails and their old versions that have none of the records.
    clean: HashSet<(Path, Option<String>)>,
    /// Tails that were created later have none of the records.
    last_tail_ms: i64,
    /// An object that may have records, and that this round has found soft-deleted.
    soft_deleted: Option<String>,
    /// When the last of all such objects expires.
    kept_until_ms: i64,
    /// The last listing could not show them.
    hides_soft_deleted: bool,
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
        let last_tail_ms = requested_ms.saturating_add(LATE_TAILS_MS);
        Ok(Self {
            tier,
            backup,
            keys,
            versions,
            dir,
            staged,
            clean: HashSet::new(),
            last_tail_ms,
            soft_deleted: None,
            kept_until_ms: 0,
            hides_soft_deleted: false,
        })
    }

    /// The deleted restore points that a bucket still has as old versions.
    ///
    /// # Errors
    /// See [`PurgeError`].
    pub async fn deleted_points(&mut self) -> Result<Vec<BackupObject>, PurgeError> {
        let (mut points, mut next) = (Vec::new(), Some(Position::default()));
        while let Some(from) = next {
            let listed;
            (listed, next) = self.old_backup(from, BackupKind::RestorePoint).await?;
            let readable = listed.into_iter().filter(|(_, version)| !version.is_soft_deleted);
            points.extend(readable.map(|(point, _)| point));
        }
        Ok(points)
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

    /// Until when soft delete keeps the objects that the rounds have seen, in milliseconds since
    /// 1970: 0 without any, and the maximum if the store does not tell.
    #[must_use]
    pub fn kept_until_ms(&self) -> i64 {
        self.kept_until_ms
    }

    /// Whether the store refuses to list soft-deleted objects, so that the last round may have
    /// missed some.
    #[must_use]
    pub fn hides_soft_deleted(&self) -> bool {
        self.hides_soft_deleted
    }

    fn note_soft_deleted(&mut self, kept: Version) {
        self.kept_until_ms = self.kept_until_ms.max(kept.kept_until_ms.unwrap_or(i64::MAX));
        self.soft_deleted = Some(kept.key);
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
        let id = |tail: &BackupObject| (tail.key.clone(), tail.version.clone());
        let (backup, clean) = (&self.backup, &self.clean);
        let mut reads = Vec::new();
        for tail in tails {
            let read = async move {
                if clean.contains(&id(tail)) {
                    return Ok(Contents::Clean);
                }
                match backup.tail_ranges(tail).await {
                    Ok(ranges) if ranges.iter().any(|range| topics.contains(&range.topic_id)) => {
                        Ok(Contents::Erased)
                    }
                    Err(TierError::Corrupt { .. }) => Ok(Contents::Unknown),
                    Err(error) if !is_missing(&error) => Err(error.into()),
                    _ => Ok(Contents::Clean),
                }
            };
            reads.push(read.boxed());
        }
        let contents = all(reads).await?;
        let clean = tails.iter().zip(&contents).filter(|(_, of)| **of == Contents::Clean);
        self.clean.extend(clean.map(|(tail, _)| id(tail)));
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
        let Some(versions) = self.versions.clone() else {
            return Ok(0);
        };
        let (prefix, mut found) = (format!("{prefix}/"), 0);
        // The markers go last: without its marker, a locked version would be visible again.
        for are_markers in [false, true] {
            let (mut next, mut has_markers) = (Some(Position::default()), false);
            while let Some(from) = next {
                let mut page = versions.list(&prefix, from).await?;
                for kept in page.versions.extract_if(.., |of| of.is_soft_deleted) {
                    self.note_soft_deleted(kept);
                }
                has_markers |= page.versions.iter().any(|version| version.is_marker);
                page.versions.retain(|version| version.is_marker == are_markers);
                found += self.delete_all(&page.versions).await?;
                next = page.next;
            }
            if !has_markers {
                break;
            }
        }
        Ok(found)
    }

    /// An old version cannot be rewritten. No restore point needs it, so it goes as a whole.
    async fn delete_old_tails(&mut self, topics: &HashSet<Uuid>) -> Result<usize, PurgeError> {
        let (mut found, mut next) = (0, Some(Position::default()));
        while let Some(from) = next {
            let mut listed;
            (listed, next) = self.old_backup(from, BackupKind::Tail).await?;
            for (tail, kept) in listed.extract_if(.., |(_, of)| of.is_soft_deleted) {
                if tail.created_ms <= self.last_tail_ms {
                    self.note_soft_deleted(kept);
                }
            }
            let (tails, versions): (Vec<_>, Vec<_>) = listed.into_iter().unzip();
            let contents = self.inspect(&tails, topics).await?;
            let versions = versions.into_iter().zip(contents);
            let erased = versions.filter(|(_, contents)| *contents != Contents::Clean);
            let erased: Vec<_> = erased.map(|(version, _)| version).collect();
            found += self.delete_all(&erased).await?;
        }
        Ok(found)
    }

    /// A page of the old versions of tails or of restore points.
    async fn old_backup(
        &mut self,
        from: Position,
        kind: BackupKind,
    ) -> Result<(Vec<(BackupObject, Version)>, Option<Position>), PurgeError> {
        let Some(versions) = &self.versions else {
            return Ok((Vec::new(), None));
        };
        let prefix = format!("{}/", self.backup.prefix());
        let page = versions.list(&prefix, from).await?;
        self.hides_soft_deleted = page.hides_soft_deleted;
        let old = page.versions.into_iter().filter(|of| !of.is_latest && !of.is_marker);
        let old = old.filter_map(|old| {
            let object = self.backup.version_of(&old)?;
            (object.kind == kind).then_some((object, old))
        });
        Ok((old.collect(), page.next))
    }

    async fn delete_all(&self, old: &[Version]) -> Result<usize, PurgeError> {
        let mut deletions = Vec::new();
        for version in old {
            deletions
                .extend(self.versions.as_ref().map(|of| of.delete(version).err_into().boxed()));
        }
        Ok(all(deletions).await?.len())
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

fn is_missing(error: &TierError) -> bool {
    error.store_class() == Some(StoreFaultClass::NotFound)
}

/// Works on a file or directory. One that does not exist gives the default.
pub(crate) async fn on_files<T: Default + Send + 'static>(
    path: PathBuf,
    work: fn(&FilePath) -> std::io::Result<T>,
) -> Result<T, PurgeError> {
    let shown = path.display().to_string();
    match tokio::task::spawn_blocking(move || work(&path)).await.map_err(|_| TierError::Closed)? {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(T::default()),
        done => {
            done.map_err(|error| PurgeError::Blocked(format!("cannot erase `{shown}`: {error}")))
        }
    }
}
