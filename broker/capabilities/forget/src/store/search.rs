//! Examines the current objects of the store.

use std::collections::HashSet;

use futures::FutureExt as _;
use futures::stream::{self, BoxStream, StreamExt as _};
use object_store::path::Path;
use strandline_admin_api::types::{Holder, HolderKind};
use strandline_backup::{RootKind, point_date};
use strandline_protocol::{TopicPartition, Uuid};
use strandline_tiering::{
    BackupObject, BackupStore, Keys, ParsedKey, PurgeError, StoreFaultClass, TailRange, TierError,
    UnfinishedUpload, is_same_life,
};

use super::needs::Needs;
use super::{CONCURRENT_REQUESTS, Store};
use crate::holds::{CleanEnd, Holds};

/// A segment that may have values which have to go.
pub(super) struct DirtySegment {
    pub(super) end: CleanEnd,
    pub(super) root: Option<RootKind>,
    /// Whether the partition's current leader has written it.
    is_of_leader: bool,
}

/// One search, and what it has found so far.
pub(super) struct Search<'a> {
    pub(super) store: &'a Store,
    pub(super) backup: BackupStore,
    pub(super) keys: Keys,
    pub(super) needs: Needs,
    pub(super) goal_ms: i64,
    pub(super) holds: Holds,
    pub(super) has_table: bool,
    /// Whether an object may be kept only because no newer point exists.
    needs_point: bool,
    /// The topics in the tails that the newest point keeps.
    pub(super) sharing_topics: HashSet<Uuid>,
    /// Whether the running cluster needs a dirty object, which no new point would change.
    is_live_dirty: bool,
}

impl<'a> Search<'a> {
    pub(super) fn new(store: &'a Store, needs: Needs, goal_ms: i64, holds: Holds) -> Self {
        let backup = store.tier.backup();
        Self {
            store,
            keys: Keys::new(backup.cluster_id()),
            backup,
            needs,
            goal_ms,
            holds,
            has_table: false,
            needs_point: false,
            sharing_topics: HashSet::new(),
            is_live_dirty: false,
        }
    }

    pub(super) fn is_worth_repeating(&self) -> bool {
        self.needs_point && !self.is_live_dirty
    }

    pub(super) fn dirty_segment(&self, topic_id: Uuid, key: &Path) -> Option<DirtySegment> {
        let (partition, parsed) = self.keys.parse_in(topic_id, key)?;
        let ParsedKey::Segment { leader_epoch, id, .. } = parsed else { return None };
        let end = self.needs.of_object(TopicPartition { topic_id, partition }, &parsed)?;
        let current_epoch = self.needs.epochs.get(&partition)?.leader;
        let unnamed = self.needs.former_life.filter(|_| !is_same_life(leader_epoch, current_epoch));
        self.holds.is_dirty(end).then(|| DirtySegment {
            end,
            root: self.needs.segments.get(&id).copied().or(unnamed),
            is_of_leader: topic_id == self.needs.topic_id && leader_epoch >= current_epoch,
        })
    }

    pub(super) fn judge_object(&mut self, topic_id: Uuid, key: &Path) {
        if let Some(DirtySegment { end, root, .. }) = self.dirty_segment(topic_id, key) {
            self.hold(key, &[end], root);
        }
    }

    /// Adds an object that `root` keeps.
    pub(super) fn hold(&mut self, key: &Path, ends: &[CleanEnd], root: Option<RootKind>) {
        let holder = match root {
            Some(RootKind::Point { expires_ms }) => Holder {
                kind: HolderKind::RestorePoint,
                detail: format!("restore points, until about {}", point_date(expires_ms)),
                until_ms: Some(expires_ms),
            },
            Some(RootKind::LastPoint) => HolderKind::RestorePoint.because(
                "the newest restore point. Each new point needs the same objects until the topic is \
                 compacted, and until open transactions and paused uploads \
                 (remote.log.copy.disable) let all topics upload their segments",
            ),
            Some(RootKind::Live) if self.needs.examined.len() > 1 => HolderKind::Clone.because(
                "objects that wait for compaction, or a deleted clone or origin of the topic, which \
                 can be undeleted for tier.trash.retention",
            ),
            Some(RootKind::Live) => {
                HolderKind::Compaction.because("objects that wait for compaction or retention")
            }
            None => HolderKind::Store.because(format!(
                "the object `{key}`, which no manifest or restore point names. It is being \
                 written, or a crash or a restore has left it; see `strandline tier objects`"
            )),
        };
        self.is_live_dirty |= root == Some(RootKind::Live);
        self.needs_point |= matches!(root, None | Some(RootKind::LastPoint));
        self.holds.add(ends, holder);
    }

    /// Reads the directories of tails: `None` for a damaged one, and no ranges for a deleted one.
    fn directories(
        &self,
        tails: Vec<BackupObject>,
    ) -> BoxStream<'static, Result<Option<Vec<TailRange>>, TierError>> {
        let backup = self.backup.clone();
        let read = move |tail: BackupObject| {
            let backup = backup.clone();
            async move {
                match backup.tail_ranges(&tail).boxed().await {
                    Err(TierError::Corrupt { .. }) => Ok(None),
                    Err(error) if error.store_class() == Some(StoreFaultClass::NotFound) => {
                        Ok(Some(Vec::new()))
                    }
                    ranges => ranges.map(Some),
                }
            }
        };
        stream::iter(tails).map(read).buffered(CONCURRENT_REQUESTS).boxed()
    }

    /// The ranges of a tail that may have values which have to go.
    pub(super) fn dirty_ranges(
        &self,
        tail: &BackupObject,
        ranges: Option<&[TailRange]>,
    ) -> Vec<CleanEnd> {
        let is_own_life = tail.store_id == self.backup.store_id();
        let mut ends: Vec<_> = match ranges {
            Some(ranges) => {
                ranges.iter().filter_map(|it| self.needs.of_range(it, is_own_life)).collect()
            }
            None => self.every_partition(),
        };
        ends.retain(|end| self.holds.is_dirty(*end));
        ends
    }

    /// The clean ends of an object whose contents are not known.
    pub(super) fn every_partition(&self) -> Vec<CleanEnd> {
        self.needs.epochs.keys().map(|&partition| CleanEnd { partition, offset: 0 }).collect()
    }

    pub(super) fn root_of_tail(&self, tail: &BackupObject) -> Option<RootKind> {
        let unnamed = self.needs.former_life.filter(|_| tail.store_id != self.backup.store_id());
        self.needs.tails.get(&tail.key).copied().or(unnamed)
    }

    pub(super) async fn judge_tails(&mut self, tails: Vec<BackupObject>) -> Result<(), TierError> {
        let mut directories = self.directories(tails.clone());
        for tail in &tails {
            let ranges = directories.next().await.transpose()?.flatten();
            let ends = self.dirty_ranges(tail, ranges.as_deref());
            if ends.is_empty() {
                continue;
            }
            let root = self.root_of_tail(tail);
            if matches!(root, None | Some(RootKind::LastPoint)) {
                self.sharing_topics.extend(ranges.iter().flatten().map(|range| range.topic_id));
            }
            // The newest point also keeps the tails that follow it.
            let is_own_life = tail.store_id == self.backup.store_id();
            self.hold(
                &tail.key,
                &ends,
                root.or_else(|| is_own_life.then_some(RootKind::LastPoint)),
            );
        }
        Ok(())
    }

    /// Notes whether a table has files. Returns the prefixes that have none, but may have old versions.
    pub(super) async fn find_tables(&mut self, folders: &[String]) -> Result<Vec<Path>, TierError> {
        let mut prefixes = Vec::new();
        for topic_id in &self.needs.examined {
            prefixes.push(self.keys.table(None, *topic_id));
            prefixes.extend(folders.iter().map(|folder| self.keys.table(Some(folder), *topic_id)));
        }
        let mut empty = Vec::new();
        for prefix in prefixes {
            match self.backup.keys_below(&prefix).await?.is_empty() {
                true => empty.push(prefix),
                false => self.has_table = true,
            }
        }
        Ok(empty)
    }

    /// Aborts the uploads of `tails`, and those of dirty segments that nobody can commit any more.
    pub(super) async fn abort_uploads(
        &mut self,
        tails: Result<Vec<UnfinishedUpload>, PurgeError>,
    ) -> Result<(), PurgeError> {
        let mut abandoned = tails?;
        for topic_id in self.needs.examined.clone() {
            let prefix = self.keys.topic(topic_id);
            for upload in UnfinishedUpload::list(&self.store.bucket, &prefix).await? {
                match self.dirty_segment(topic_id, &upload.key) {
                    Some(dirty) if dirty.is_of_leader => self.hold(&upload.key, &[dirty.end], None),
                    Some(_) => abandoned.push(upload),
                    None => {}
                }
            }
        }
        for upload in abandoned {
            upload.abort().await?;
        }
        Ok(())
    }

    /// A missing right is a holder. Other errors fail the search.
    pub(super) fn note_refusal(&mut self, error: PurgeError) -> Result<(), TierError> {
        let reason = match error {
            PurgeError::Blocked(reason) => reason,
            PurgeError::Store(error) => return Err(error),
        };
        let detail = format!("old versions and unfinished uploads cannot be checked: {reason}");
        self.holds.add_unknown(HolderKind::OldVersions.because(detail));
        Ok(())
    }
}
