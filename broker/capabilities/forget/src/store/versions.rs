//! Deletes the old versions that may have replaced values.

use futures::FutureExt as _;
use futures::stream::{self, StreamExt as _};
use object_store::path::Path;
use strandline_admin_api::types::{Holder, HolderKind};
use strandline_backup::RootKind;
use strandline_bucket::{BucketError, Position, Version, Versions};
use strandline_tiering::{BackupKind, PurgeError};

use super::CONCURRENT_REQUESTS;
use super::search::Search;
use crate::holds::CleanEnd;

/// A soft-deleted tail cannot be read. One that was written this long after the goal counts as
/// clean, as it does for an erasure.
const LATE_TAILS_MS: i64 = 3_600_000;

struct DirtyVersion {
    version: Version,
    ends: Vec<CleanEnd>,
    root: Option<RootKind>,
}

impl Search<'_> {
    /// `tables` are the prefixes of dropped tables.
    pub(super) async fn delete_versions(&mut self, tables: &[Path]) -> Result<(), PurgeError> {
        let Some(bucket) = self.store.bucket.versions().await? else { return Ok(()) };
        let dirty = self.deletable(&*bucket, tables).boxed().await?;
        if !dirty.is_empty() {
            self.delete(&*bucket, &dirty).boxed().await?;
            // Soft delete keeps a version although its deletion succeeds.
            self.deletable(&*bucket, tables).boxed().await?;
        }
        Ok(())
    }

    /// Lists the dirty versions, and adds those that have to stay to the holds.
    async fn deletable(
        &mut self,
        bucket: &dyn Versions,
        tables: &[Path],
    ) -> Result<Vec<DirtyVersion>, PurgeError> {
        let mut dirty = self.dirty_tails(bucket).boxed().await?;
        for topic_id in &self.needs.examined {
            for version in old_versions(bucket, &self.keys.topic(*topic_id)).await? {
                if let Some(segment) = self.dirty_segment(*topic_id, &version.key.as_str().into()) {
                    dirty.push(DirtyVersion {
                        version,
                        ends: vec![segment.end],
                        root: segment.root,
                    });
                }
            }
        }
        for prefix in tables {
            for version in old_versions(bucket, prefix).await? {
                dirty.push(DirtyVersion { version, ends: self.every_partition(), root: None });
            }
        }
        // If somebody has deleted or overwritten an object that is needed, this is its only copy.
        for needed in dirty.extract_if(.., |it| it.root.is_some()) {
            self.hold(&needed.version.key.as_str().into(), &needed.ends, needed.root);
        }
        for kept in dirty.extract_if(.., |it| it.version.is_soft_deleted) {
            let holder = HolderKind::OldVersions
                .because("the bucket's soft delete, until its retention has passed");
            self.holds.add(&kept.ends, Holder { until_ms: kept.version.kept_until_ms, ..holder });
        }
        Ok(dirty)
    }

    async fn dirty_tails(&self, bucket: &dyn Versions) -> Result<Vec<DirtyVersion>, PurgeError> {
        let mut dirty = Vec::new();
        let mut readable = Vec::new();
        for version in old_versions(bucket, &self.backup.prefix()).await? {
            let Some(tail) =
                self.backup.version_of(&version).filter(|it| it.kind == BackupKind::Tail)
            else {
                continue;
            };
            if !version.is_soft_deleted {
                readable.push((tail, version));
            } else if tail.created_ms <= self.goal_ms + LATE_TAILS_MS {
                dirty.push(DirtyVersion { version, ends: self.every_partition(), root: None });
            }
        }
        let mut directories =
            self.directories(readable.iter().map(|(tail, _)| tail.clone()).collect());
        for (tail, version) in readable {
            let ranges = directories.next().await.transpose()?.flatten();
            let ends = self.dirty_ranges(&tail, ranges.as_deref());
            if !ends.is_empty() {
                dirty.push(DirtyVersion { version, ends, root: self.root_of_tail(&tail) });
            }
        }
        Ok(dirty)
    }

    async fn delete(
        &mut self,
        bucket: &dyn Versions,
        dirty: &[DirtyVersion],
    ) -> Result<(), PurgeError> {
        let deletions: Vec<_> = dirty.iter().map(|it| bucket.delete(&it.version)).collect();
        let outcomes: Vec<_> =
            stream::iter(deletions).buffered(CONCURRENT_REQUESTS).collect().boxed().await;
        for (DirtyVersion { ends, .. }, outcome) in dirty.iter().zip(outcomes) {
            match outcome {
                Ok(()) => {}
                Err(error @ BucketError::Locked { .. }) => {
                    self.holds.add(ends, HolderKind::ObjectLock.because(error));
                }
                Err(error @ BucketError::Failed { .. }) => return Err(error.into()),
                Err(error) => {
                    let detail = format!("old versions, because {}", PurgeError::from(error));
                    self.holds.add(ends, HolderKind::OldVersions.because(detail));
                }
            }
        }
        Ok(())
    }
}

async fn old_versions(bucket: &dyn Versions, prefix: &Path) -> Result<Vec<Version>, BucketError> {
    let mut old = Vec::new();
    let mut next = Some(Position::default());
    while let Some(from) = next {
        let page = bucket.list(&format!("{prefix}/"), from).await?;
        old.extend(page.versions.into_iter().filter(|it| !it.is_latest && !it.is_marker));
        next = page.next;
    }
    Ok(old)
}
