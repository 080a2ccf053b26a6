//! The history of a partition that does not exist yet: a clone, or one of a deleted topic that comes back.

use std::sync::Arc;

use strandline_protocol::TopicPartition;

use super::Tier;
use crate::error::TierError;
use crate::format::SegmentEntry;
use crate::manifest_log::RootEntry;
use crate::segment_source::SegmentSource;

impl Tier {
    /// Writes a manifest over objects that are there already, and over new ones made of `segments`, which continue them. Returns
    /// its root, for manifest version `version + 1`; `None` without any records. Nobody else may know the partition.
    ///
    /// # Errors
    /// As [`Self::upload`]. What was written is left to [`Self::purge`].
    pub async fn write_history(
        &self,
        tp: TopicPartition,
        (leader_epoch, version): (i32, i64),
        mut entries: Vec<SegmentEntry>,
        segments: &[Arc<dyn SegmentSource>],
    ) -> Result<Option<RootEntry>, TierError> {
        self.claim().await?;
        for segment in segments {
            let next = entries.last().map_or_else(|| segment.base_offset(), |last| last.end_offset);
            if segment.end_offset() <= next {
                continue;
            }
            if segment.base_offset() > next {
                return Err(TierError::Hole { tp, offset: next });
            }
            entries.push(self.uploader.put(tp, leader_epoch, Arc::clone(segment), next).await?);
        }
        self.writer.write_new(tp, leader_epoch, version, &entries).await
    }

    /// Before a deleted topic comes back with a new manifest from `start_offset` on: gives the trash what only the manifest in
    /// `former` refers to. Restore points need that, and the sweep would take it for orphans.
    ///
    /// # Errors
    /// `Store` if the store fails.
    pub async fn supersede(
        &self,
        former: &Self,
        tp: TopicPartition,
        leader_epoch: i32,
        start_offset: i64,
    ) -> Result<(), TierError> {
        self.claim().await?;
        let manifest = former.reader.manifests().manifest(tp)?;
        let items = former.writer.superseded(&manifest, start_offset).await?;
        if let Some(trash) = self.writer.write_trash(&manifest, leader_epoch, items).await? {
            self.trash.note(tp, trash.due_ms);
        }
        Ok(())
    }

    /// Writes a first manifest over objects whose metadata is lost, before the prefix is taken over: pages that nothing refers
    /// to harm nobody.
    ///
    /// # Errors
    /// `Store` if the store fails.
    pub async fn write_manifest(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        entries: &[SegmentEntry],
    ) -> Result<Option<RootEntry>, TierError> {
        self.writer.write_new(tp, leader_epoch, 0, entries).await
    }
}
