//! Replaces objects in the history of a partition by compaction or merging.

use std::collections::HashSet;

use std::time::Duration;

use futures::FutureExt as _;
use parking_lot::Mutex;
use strandline_cache::BoundedCache;
use strandline_log::Dirtiness;
use strandline_log::compaction::{Compacted, first_record_offset};
use strandline_protocol::{TopicPartition, Uuid};
use strandline_supervisor::host::spawn_blocking;
use tokio::sync::watch;

use super::Tier;
use crate::compaction::{
    CompactionHost, ObjectBatches, Pass, Swapper, TierCompactionOptions, Unreadable,
};
use crate::error::{ErrorKind, TierError};
use crate::format::SegmentEntry;
use crate::manifest::Manifest;
use crate::manifest_log::ManifestState;
use crate::merge::{MergeOutcome, rewrite};
use crate::read::ManifestReader;
use crate::sweep::SweepFacts;

/// The objects whose first record is remembered.
const FIRST_RECORDS_MAX: usize = 16_384;

/// The offset of the first record of objects that a log start cuts, by object id.
#[derive(Debug)]
pub(super) struct FirstRecords(Mutex<BoundedCache<Uuid, i64>>);

impl Default for FirstRecords {
    fn default() -> Self {
        Self(Mutex::new(BoundedCache::new(FIRST_RECORDS_MAX)))
    }
}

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
    /// compacted: no record below that offset supersedes one of the object. For an object
    /// with a record below `start`, it is no higher than that record.
    ///
    /// # Errors
    /// `Store` or `Corrupt` if a page cannot be read.
    pub async fn clean_ends(
        &self,
        tp: TopicPartition,
        state: &ManifestState,
        start: i64,
    ) -> Result<Vec<(Uuid, i64)>, TierError> {
        let manifest = Manifest::decode(tp, state)?;
        let checkpoint = manifest.cleaner_checkpoint().clean_end_offset;
        let mut next = manifest.start_offset().unwrap_or(i64::MAX);
        let mut objects = Vec::new();
        while let Some(entry) = self.manifests().entry_at(&manifest, next).await? {
            // Compaction skips the objects that retention is about to remove.
            let clean_end =
                if entry.end_offset > manifest.log_start_offset { checkpoint } else { 0 };
            let deleted = self.record_in(tp, &entry, start).await?;
            objects.push((entry.object_id, deleted.unwrap_or(clean_end).max(entry.base_offset)));
            next = entry.end_offset;
        }
        Ok(objects)
    }

    /// The first record below `start` in the object that `start` cuts, if there is one.
    ///
    /// # Errors
    /// `Store` if the store fails, `Corrupt` if a page cannot be read.
    pub async fn record_below(
        &self,
        tp: TopicPartition,
        start: i64,
    ) -> Result<Option<i64>, TierError> {
        let manifest = self.manifests().manifest(tp)?;
        // The objects below the log start leave the manifest as a whole.
        match self.manifests().entry_at(&manifest, start.max(manifest.log_start_offset)).await? {
            Some(entry) => self.record_in(tp, &entry, start).await,
            None => Ok(None),
        }
    }

    /// The lowest offset below `start` at which an object may have a record.
    async fn record_in(
        &self,
        tp: TopicPartition,
        entry: &SegmentEntry,
        start: i64,
    ) -> Result<Option<i64>, TierError> {
        let mut first = entry.base_offset;
        if first < start && start < entry.end_offset {
            first = match self.first_record(tp, entry).boxed().await {
                Err(error) if error.kind() == ErrorKind::Corrupt => first,
                found => found?,
            };
        }
        Ok((first < start).then_some(first))
    }

    /// The end of the object if it has no record.
    async fn first_record(
        &self,
        tp: TopicPartition,
        entry: &SegmentEntry,
    ) -> Result<i64, TierError> {
        let known = self.first_records.0.lock().get(&entry.object_id);
        if let Some(first) = known {
            return Ok(first);
        }
        let object = self.reader.footers().open(tp, entry).await?;
        let mut batches = ObjectBatches::new(self.uploader.store.as_ref(), object);
        let first = loop {
            let read = batches.next().await?;
            if read.is_empty() {
                break entry.end_offset;
            }
            let search = move || read.iter().find_map(first_record_offset);
            let found = spawn_blocking(search).await;
            if let Some(first) = found.map_err(|_| TierError::Closed)? {
                break first;
            }
        };
        self.first_records.0.lock().insert(entry.object_id, first, 1);
        Ok(first)
    }

    /// Rewrites only the object that the log start cuts, without the records below that. Returns
    /// `None` if it has none, or was never compacted, so that [`Self::compact`] drops them.
    ///
    /// # Errors
    /// As [`Self::compact`].
    pub async fn compact_first_object(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        options: TierCompactionOptions,
        host: &dyn CompactionHost,
    ) -> Result<Option<Compacted>, TierError> {
        let _writing = self.writes.begin(tp.topic_id);
        self.claim().await?;
        let _rewriting = self.rewriting.begin(tp).await;
        let manifest = self.manifests().manifest(tp)?;
        let start = manifest.log_start_offset;
        let first = self.manifests().entry_at(&manifest, start).await?;
        let Some(first) = first.filter(|_| manifest.clean_end_offset() > start) else {
            return Ok(None);
        };
        if self.record_in(tp, &first, start).await?.is_none() {
            return Ok(None);
        }
        let (reader, uploader) = (&self.reader, &self.uploader);
        let unreadable = Unreadable::default();
        Pass { reader, uploader, host, tp, leader_epoch, options, unreadable }.run_on(first).await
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
        // Equal bytes are the best proof that an orphan is redundant, and compaction destroys it. So
        // sweep first, and do not compact later uploads or a range that an orphan extends beyond.
        let facts = SweepFacts { held_end: None, is_compacted: true };
        let swept = self.sweeper.sweep(tp, leader_epoch, Duration::ZERO, facts).await?;
        let limit = swept.ahead_from.map_or(dirty.end, |ahead_from| ahead_from.min(dirty.end));
        match pass.dirty(limit).await? {
            Some(dirty) => pass.run(dirty).await,
            None => Ok(None),
        }
    }
}
