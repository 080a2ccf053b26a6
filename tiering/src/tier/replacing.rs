//! Replaces objects in the history of a partition by compaction or merging.

use std::collections::HashSet;

use std::time::Duration;

use strandline_log::Dirtiness;
use strandline_log::compaction::Compacted;
use strandline_protocol::{TopicPartition, Uuid};
use tokio::sync::watch;

use super::Tier;
use crate::compaction::{CompactionHost, Pass, Swapper, TierCompactionOptions, Unreadable};
use crate::error::TierError;
use crate::format::SegmentEntry;
use crate::manifest::Manifest;
use crate::manifest_log::ManifestState;
use crate::merge::{MergeOutcome, rewrite};
use crate::read::ManifestReader;

/// The partitions that are being compacted, merged or repaired. A compaction relies on the ends of objects:
/// it knows the outcome of transactions only up to one of them.
#[derive(Debug, Default)]
pub(super) struct Rewriting(watch::Sender<HashSet<TopicPartition>>);

/// The turn of one of them, which ends when this is dropped.
pub(super) struct Turn<'a>(&'a Rewriting, TopicPartition);

impl Rewriting {
    fn try_begin(&self, tp: TopicPartition) -> Option<Turn<'_>> {
        self.0.send_if_modified(|busy| busy.insert(tp)).then(|| Turn(self, tp))
    }

    pub(super) async fn begin(&self, tp: TopicPartition) -> Turn<'_> {
        let mut busy = self.0.subscribe();
        loop {
            if let Some(turn) = self.try_begin(tp) {
                return turn;
            }
            // It fails only without a sender, and `self` has one.
            let _ = busy.changed().await;
        }
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.0.0.send_if_modified(|busy| busy.remove(&self.1));
    }
}

impl Tier {
    /// Replaces adjacent objects with one that has their batches from the log start on. Only the
    /// leader calls it.
    ///
    /// # Errors
    /// As [`Self::upload`]; `Conflict` also during a compaction.
    pub async fn merge(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        sources: &[SegmentEntry],
    ) -> Result<MergeOutcome, TierError> {
        let _writing = self.writes.begin(tp.topic_id);
        self.claim().await?;
        let Some(_rewriting) = self.rewriting.try_begin(tp) else {
            return Err(TierError::Conflict { tp, expected_version: -1 });
        };
        let swapper = Swapper { reader: &self.reader, uploader: &self.uploader, tp, leader_epoch };
        rewrite(&swapper, sources).await
    }

    /// Whether every reader knows merged objects.
    pub(crate) fn allows_merging(&self) -> bool {
        self.writer.log.allows_packed_objects()
    }

    pub(crate) fn manifests(&self) -> &ManifestReader {
        self.reader.manifests()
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

    /// The ids of the objects in one state of a manifest, each with the offset up to which it is
    /// compacted: no record below that offset supersedes one of the object.
    ///
    /// # Errors
    /// `Store` or `Corrupt` if a page cannot be read.
    pub async fn clean_ends(
        &self,
        tp: TopicPartition,
        state: &ManifestState,
    ) -> Result<Vec<(Uuid, i64)>, TierError> {
        let manifest = Manifest::decode(tp, state)?;
        let checkpoint = manifest.cleaner_checkpoint().clean_end_offset;
        let mut next = manifest.start_offset().unwrap_or(i64::MAX);
        let mut objects = Vec::new();
        while let Some(entry) = self.manifests().entry_at(&manifest, next).await? {
            // Compaction skips the objects that retention is about to remove.
            let clean_end =
                if entry.end_offset > manifest.log_start_offset { checkpoint } else { 0 };
            objects.push((entry.object_id, clean_end.max(entry.base_offset)));
            next = entry.end_offset;
        }
        Ok(objects)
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
        let _rewriting = self.rewriting.begin(tp).await;
        let (reader, uploader) = (&self.reader, &self.uploader);
        let unreadable = Unreadable::default();
        let pass = Pass { reader, uploader, host, tp, leader_epoch, options, unreadable };
        let Some(dirty) = pass.dirty(pass.options.end_offset.unwrap_or(i64::MAX)).await? else {
            return Ok(None);
        };
        // An orphan is recognised when the manifest's objects have the same bytes, which no object has
        // after compaction. So sweep first, and do not compact later uploads or a range that an
        // orphan extends beyond.
        let swept = self.sweeper.sweep(tp, leader_epoch, Duration::ZERO, None).await?;
        let limit = swept.ahead_from.map_or(dirty.end, |ahead_from| ahead_from.min(dirty.end));
        match pass.dirty(limit).await? {
            Some(dirty) => pass.run(dirty).await,
            None => Ok(None),
        }
    }
}
