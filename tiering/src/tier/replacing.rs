//! Replaces objects in the history of a partition: lost ones, damaged ones, and by compaction.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use strandline_log::Dirtiness;
use strandline_log::compaction::Compacted;
use strandline_protocol::TopicPartition;

use super::Tier;
use crate::compaction::{CompactionHost, Pass, TierCompactionOptions, Unreadable};
use crate::error::TierError;
use crate::repair::Repair;
use crate::segment_source::SegmentSource;

/// Attempts to commit a repair while uploads change the manifest as well.
const REPAIRS_MAX: usize = 9;

impl Tier {
    /// Uploads those of the local `segments` again whose objects the store has lost. False if there
    /// were none.
    ///
    /// # Errors
    /// As [`Self::upload`].
    pub async fn reupload_lost(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        segments: &[Arc<dyn SegmentSource>],
    ) -> Result<bool, TierError> {
        let _writing = self.writes.begin(tp.topic_id);
        self.claim().await?;
        let _restoring = self.restoring.lock().await;
        self.uploader.reupload_lost(tp, leader_epoch, segments).await
    }

    /// Replaces what cannot be read within `lost` by batches without records. False if everything
    /// there can be read. Only the leader calls it.
    ///
    /// # Errors
    /// As [`Self::upload`]; `Corrupt` if more is lost than that.
    pub async fn repair(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        lost: &Range<i64>,
    ) -> Result<bool, TierError> {
        let _writing = self.writes.begin(tp.topic_id);
        self.claim().await?;
        let _restoring = self.restoring.lock().await;
        let (reader, uploader) = (&self.reader, &self.uploader);
        let repair = Repair { reader, uploader, tp, leader_epoch };
        for _ in 0..REPAIRS_MAX {
            match repair.run(lost).await {
                Err(TierError::Conflict { .. }) => {}
                repaired => return repaired,
            }
        }
        repair.run(lost).await
    }

    /// How much of the history in the store is compacted; the end offset is that of the history.
    ///
    /// # Errors
    /// As [`Self::range`].
    pub fn dirtiness(&self, tp: TopicPartition) -> Result<Dirtiness, TierError> {
        let manifest = self.reader.manifests().manifest(tp)?;
        let checkpoint = manifest.cleaner_checkpoint();
        let dirty_bytes = u64::try_from(checkpoint.dirty_bytes).unwrap_or(0);
        Ok(Dirtiness {
            end_offset: manifest.tiered_end_offset,
            clean_end_offset: manifest.clean_end_offset(),
            clean_bytes: manifest.totals().1.saturating_sub(dirty_bytes),
            dirty_bytes,
            dirty_since_ms: (dirty_bytes > 0).then_some(checkpoint.dirty_since_ms),
        })
    }

    /// Compacts the history of a partition in the store. Returns `None` if there was nothing to do,
    /// or the host stopped the pass. Only the leader calls it, one call at a time per partition;
    /// uploads and retention continue meanwhile.
    ///
    /// # Errors
    /// As [`Self::upload`]. What was compacted until then stays so.
    pub async fn compact(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        options: TierCompactionOptions,
        host: &dyn CompactionHost,
    ) -> Result<Option<Compacted>, TierError> {
        let _writing = self.writes.begin(tp.topic_id);
        self.claim().await?;
        let (reader, uploader) = (&self.reader, &self.uploader);
        let unreadable = Unreadable::default();
        let pass = Pass { reader, uploader, host, tp, leader_epoch, options, unreadable };
        let Some(dirty) = pass.dirty(i64::MAX).await? else {
            return Ok(None);
        };
        // An orphan is recognised when the manifest's objects have the same bytes, which no object has
        // after compaction. So sweep first, and do not compact later uploads or a range that an
        // orphan extends beyond.
        let swept = {
            let _restoring = self.restoring.lock().await;
            self.sweeper.sweep(tp, leader_epoch, Duration::ZERO, None).await?
        };
        let limit = swept.ahead_from.map_or(dirty.end, |ahead_from| ahead_from.min(dirty.end));
        match pass.dirty(limit).await? {
            Some(dirty) => pass.run(dirty).await,
            None => Ok(None),
        }
    }
}
