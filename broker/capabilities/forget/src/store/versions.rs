//! Deletes the old versions that may have replaced values.

use futures::FutureExt as _;
use object_store::path::Path;
use strandline_admin_api::types::{Holder, HolderKind};
use strandline_backup::{RootKind, point_date};
use strandline_bucket::{BucketError, Version};
use strandline_tiering::{BackupObject, OldVersions, PurgeError, TailRange};

use super::search::Search;
use crate::holds::CleanEnd;

/// How clean a version is, and what needs it.
struct Dirt {
    ends: Vec<CleanEnd>,
    root: Option<RootKind>,
}

impl Search<'_> {
    /// `tables` are the prefixes of dropped tables.
    pub(super) async fn delete_versions(
        &mut self,
        tables: &[Path],
        now_ms: i64,
    ) -> Result<(), PurgeError> {
        let Some(bucket) = self.store.bucket.versions().await? else { return Ok(()) };
        let mut old = OldVersions::new(bucket, self.backup.clone());
        let dirty = self.deletable(&mut old, tables).boxed().await?;
        if !dirty.is_empty() {
            self.delete(&old, dirty).boxed().await?;
            self.deletable(&mut old, tables).boxed().await?;
        }
        if let Some(until_ms) = old.hidden_until_ms().boxed().await?.filter(|ms| *ms > now_ms) {
            self.holds.add_unknown(Holder {
                kind: HolderKind::OldVersions,
                detail: format!(
                    "the bucket's soft delete, which is off but keeps what was deleted while it \
                     was on, until about {}",
                    point_date(until_ms)
                ),
                until_ms: Some(until_ms),
            });
        }
        Ok(())
    }

    /// Lists the dirty versions, and adds those that have to stay to the holds.
    async fn deletable(
        &mut self,
        old: &mut OldVersions,
        tables: &[Path],
    ) -> Result<Vec<(Version, Dirt)>, PurgeError> {
        let judge = |tail: &BackupObject, ranges: Option<&[TailRange]>| {
            let ends = self.dirty_ranges(tail, ranges);
            (!ends.is_empty()).then(|| Dirt { ends, root: self.root_of_tail(tail) })
        };
        let mut dirty = old.dirty_tails(self.goal_ms, &judge).boxed().await?;
        for topic_id in self.needs.owners() {
            for version in old.list(&format!("{}/", self.keys.topic(topic_id))).await? {
                if let Some(segment) = self.dirty_segment(topic_id, &version.key.as_str().into()) {
                    dirty.push((version, Dirt { ends: vec![segment.end], root: segment.root }));
                }
            }
        }
        for prefix in tables {
            for version in old.list(&format!("{prefix}/")).await? {
                dirty.push((version, Dirt { ends: self.every_partition(), root: None }));
            }
        }
        for (kept, dirt) in dirty.extract_if(.., |(version, _)| version.is_soft_deleted) {
            let holder = HolderKind::OldVersions
                .because("the bucket's soft delete, until its retention has passed");
            self.holds.add(&dirt.ends, Holder { until_ms: kept.kept_until_ms, ..holder });
        }
        // If somebody has deleted or overwritten an object that is needed, this is its only copy.
        for (needed, dirt) in dirty.extract_if(.., |(_, dirt)| dirt.root.is_some()) {
            self.hold(&needed.key.as_str().into(), &dirt.ends, dirt.root);
        }
        Ok(dirty)
    }

    async fn delete(
        &mut self,
        old: &OldVersions,
        dirty: Vec<(Version, Dirt)>,
    ) -> Result<(), PurgeError> {
        let (versions, dirt): (Vec<_>, Vec<_>) = dirty.into_iter().unzip();
        let outcomes = old.delete(&versions).await;
        for (Dirt { ends, .. }, outcome) in dirt.iter().zip(outcomes) {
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
