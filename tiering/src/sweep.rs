//! Moves orphans to the trash: objects that no manifest and no trash list refers to.
//!
//! Crashes and failed uploads leave them behind. So does a lost data directory: what it uploaded
//! after the last backup is unknown to the restored metadata, and may be the only copy of
//! acknowledged records. The store alone cannot distinguish the two cases, so a segment is an
//! orphan only for one of these reasons:
//!
//! - this process wrote it and did not commit it;
//! - all of it lies below the log start, where retention has decided already;
//! - the manifest refers to another object with the same bytes;
//! - the topic is compacted, and the manifest has the same offsets from the same leader epoch;
//! - a former leader made it by compaction, and the manifest still refers to what it was made of;
//! - the topic has left the tier, and all replicas have these offsets;
//! - another life of the cluster wrote it, and a restore has given it up.
//!
//! Every other segment is kept and counted. Pages hold no records, so a page is an orphan once it can
//! no longer be committed.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, Bytes};
use object_store::path::Path;
use parking_lot::Mutex;
use strandline_protocol::codec::Records;
use strandline_protocol::{TopicPartition, Uuid, situation};

use crate::error::{StoreFaultClass, TierError};
use crate::format::SegmentFooter;
use crate::inspect::{read_batches, read_footer};
use crate::manifest::Manifest;
use crate::manifest::writer::ManifestWriter;
use crate::object::{ParsedKey, is_same_life};
use crate::read::{RemoteReader, Wanted};
use crate::trash::{Listed, Trash, item_of};

/// Segments whose boundaries differ from ours are compared byte by byte up to this size. Larger
/// ones are kept until the log start has passed them.
const COMPARED_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// Bytes compared at once.
const STEP_BYTES: usize = 4 * 1024 * 1024;
/// Failed uploads whose object could not be deleted at once.
const UNCOMMITTED_MAX: usize = 1024;

/// Objects that this process uploaded but will never commit, each with the manifest version from
/// which that is certain.
#[derive(Debug, Clone, Default)]
pub(crate) struct UncommittedObjects {
    keys: Arc<Mutex<HashMap<Path, i64>>>,
}

impl UncommittedObjects {
    /// Remembers an object that could not be deleted. Beyond the limit, the sweep falls back to
    /// comparing contents.
    pub(crate) fn insert(&self, key: Path, version: i64) {
        let mut keys = self.keys.lock();
        if keys.len() < UNCOMMITTED_MAX {
            keys.insert(key, version);
        }
    }

    fn contains(&self, key: &Path, manifest: &Manifest) -> bool {
        self.keys.lock().get(key).is_some_and(|version| manifest.version >= *version)
    }
}

/// Why an object is kept although no manifest refers to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum KeepReason {
    /// It may hold the only copy of a record.
    OnlyCopy,
    /// It may be the only copy for now, because it ends after the history in the manifest.
    Ahead { base_offset: i64 },
    /// This leader's compaction or merging may be about to commit it.
    InProgress,
}

/// What the leader knows about the partition that it sweeps.
#[derive(Debug, Clone, Copy, Default)]
pub struct SweepFacts {
    /// If the topic has left the tier, the offset below which all replicas have every record.
    pub held_end: Option<i64>,
    /// Whether the topic is compacted, so that two uploads of the same offsets can differ.
    pub is_compacted: bool,
}

/// Result of a sweep.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Swept {
    /// Orphans that were moved to the trash.
    pub objects: usize,
    /// Segments that no manifest refers to and that may be the only copy of their records: kept.
    pub unknown: u64,
    /// Base offset of the first such segment that ends after the history in the manifest. Later
    /// uploads may prove it redundant.
    pub ahead_from: Option<i64>,
    /// The manifest refers to an object that is not there.
    pub is_incomplete: bool,
    /// When to check the skipped objects again, in milliseconds; `None` if none was skipped.
    pub again_ms: Option<i64>,
}

impl Swept {
    fn recheck_at(&mut self, time_ms: i64) {
        self.again_ms = Some(self.again_ms.map_or(time_ms, |again| again.min(time_ms)));
    }

    fn keep(&mut self, reason: KeepReason) {
        self.unknown += u64::from(reason != KeepReason::InProgress);
        if let KeepReason::Ahead { base_offset } = reason {
            self.ahead_from = Some(self.ahead_from.unwrap_or(base_offset).min(base_offset));
        }
    }
}

/// Finds orphans.
pub(crate) struct Sweeper {
    pub(crate) writer: Arc<ManifestWriter>,
    pub(crate) trash: Arc<Trash>,
    pub(crate) reader: RemoteReader,
    pub(crate) uncommitted: UncommittedObjects,
}

impl Sweeper {
    /// Finds the orphans of a partition that are older than `grace`. `leader_epoch` is the epoch
    /// of this broker's leadership.
    pub(crate) async fn sweep(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        grace: Duration,
        facts: SweepFacts,
    ) -> Result<Swept, TierError> {
        let now = self.writer.clock.unix_millis();
        let grace = i64::try_from(grace.as_millis()).unwrap_or(i64::MAX);
        // Listed before the manifest is read: whatever was committed meanwhile is in the manifest
        // that decides.
        let listed = self.trash.list_partition(tp).await?;
        let manifest = self.reader.manifests().manifest(tp)?;
        // Without a manifest nothing is referred to.
        let held_end = facts.held_end.filter(|_| manifest.is_empty());
        let is_incomplete = self.is_incomplete(&manifest, &listed).await;
        let mut swept = Swept { is_incomplete, ..Swept::default() };
        let mut unreferenced = Vec::new();
        for (key, listed) in listed {
            let is_settled = held_end.is_some() || is_settled(&manifest, leader_epoch, &listed.key);
            if matches!(listed.key, ParsedKey::Trash { .. })
                || !is_settled
                || self.reader.manifests().refers_to(&manifest, &listed.key).await?
            {
                continue;
            }
            let due = listed.modified_ms.saturating_add(grace);
            if grace == 0 || now >= due {
                unreferenced.push((key, listed));
            } else {
                swept.recheck_at(due);
            }
        }
        if unreferenced.is_empty() {
            return Ok(swept);
        }
        self.writer.ownership.confirm().await?;
        if !self.writer.ownership.may_delete() {
            swept.recheck_at(now);
            return Ok(swept);
        }
        let in_trash = self.trash.ids(tp).await?;
        unreferenced.retain(|(_, listed)| !in_trash.contains(&listed.key.id()));
        let (mut orphans, mut given_up, mut handled) = (Vec::new(), Vec::new(), HashSet::new());
        for (key, listed) in unreferenced {
            if !is_same_life(listed.key.leader_epoch(), leader_epoch) {
                given_up.extend(item_of(&listed));
                continue;
            }
            let reason = match held_end {
                Some(end) => self.reason_to_keep_beyond(end, &key, &listed).await?,
                None => self.reason_to_keep(&manifest, leader_epoch, facts, &key, &listed).await?,
            };
            if let Some(reason) = reason {
                swept.keep(reason);
                // The same segment may soon be uploaded again, which would prove that the orphan is
                // redundant.
                swept.recheck_at(now.saturating_add(grace));
            } else {
                situation::reached("an orphan is moved to the trash");
                orphans.extend(item_of(&listed));
                handled.insert(key);
            }
        }
        swept.objects = orphans.len() + given_up.len();
        // What a restore gave up stays as long as deleted records do.
        let retention = self.writer.options.trash_retention;
        for (delay, items) in [(Duration::ZERO, orphans), (retention, given_up)] {
            self.writer.write_list(tp, leader_epoch, manifest.version, delay, items).await?;
        }
        self.uncommitted.keys.lock().retain(|key, _| !handled.contains(key));
        Ok(swept)
    }

    /// Whether an object or page of the manifest is missing in the store. `listed` was listed
    /// before the manifest was read.
    async fn is_incomplete(&self, manifest: &Manifest, listed: &[(Path, Listed)]) -> bool {
        let mut there: HashSet<Uuid> = listed.iter().map(|(_, listed)| listed.key.id()).collect();
        let (mut next, mut topics) = (manifest.first_offset(), HashSet::from([Uuid::ZERO]));
        while next < manifest.tiered_end_offset {
            let entry = self.reader.manifests().entry_at(manifest, next).await;
            // One listing finds a thousand of the objects that a clone shares.
            if let Ok(Some(entry)) = &entry
                && topics.insert(entry.topic_id)
            {
                let owner = TopicPartition { topic_id: entry.topic_id, ..manifest.tp };
                let listed = self.trash.list_partition(owner).await.unwrap_or_default();
                there.extend(listed.iter().map(|(_, listed)| listed.key.id()));
            }
            match entry {
                Ok(Some(entry)) if there.contains(&entry.object_id) => next = entry.end_offset,
                // It may have been committed since.
                Ok(Some(entry)) => {
                    let stored = self.reader.manifests().check_stored(manifest.tp, &entry).await;
                    if matches!(stored, Err(TierError::ObjectMissing { .. })) {
                        return true;
                    }
                    next = entry.end_offset;
                }
                Err(error) => return error.store_class() == Some(StoreFaultClass::NotFound),
                Ok(None) => return false,
            }
        }
        false
    }

    /// Why the object has to stay although all replicas have everything below `held_end`.
    async fn reason_to_keep_beyond(
        &self,
        held_end: i64,
        key: &Path,
        listed: &Listed,
    ) -> Result<Option<KeepReason>, TierError> {
        if !matches!(listed.key, ParsedKey::Segment { .. }) {
            return Ok(None);
        }
        match read_footer(self.trash.store.as_ref(), key).await {
            Ok(footer) => Ok((footer.end_offset > held_end).then_some(KeepReason::OnlyCopy)),
            Err(TierError::Corrupt { .. } | TierError::FormatFromTheFuture { .. }) => {
                Ok(Some(KeepReason::OnlyCopy))
            }
            // It was deleted in the meantime.
            Err(error) if error.store_class() == Some(StoreFaultClass::NotFound) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Why the object must be kept; `None` if deleting it loses no record.
    async fn reason_to_keep(
        &self,
        manifest: &Manifest,
        leader_epoch: i32,
        facts: SweepFacts,
        key: &Path,
        listed: &Listed,
    ) -> Result<Option<KeepReason>, TierError> {
        let ParsedKey::Segment { base_offset, leader_epoch: epoch, .. } = listed.key else {
            return Ok(None);
        };
        if self.uncommitted.contains(key, manifest) {
            return Ok(None);
        }
        if base_offset >= manifest.tiered_end_offset.max(manifest.log_start_offset) {
            return Ok(Some(KeepReason::OnlyCopy));
        }
        let footer = match read_footer(self.trash.store.as_ref(), key).await {
            Ok(footer) => footer,
            Err(TierError::Corrupt { .. } | TierError::FormatFromTheFuture { .. }) => {
                return Ok(Some(KeepReason::OnlyCopy));
            }
            // It was deleted in the meantime.
            Err(error) if error.store_class() == Some(StoreFaultClass::NotFound) => {
                return Ok(None);
            }
            Err(error) => return Err(error),
        };
        let is_compacted = footer.last_source_id != Uuid::ZERO;
        if (is_compacted || !footer.parts.is_empty()) && epoch >= leader_epoch {
            return Ok(Some(KeepReason::InProgress));
        }
        if footer.end_offset <= manifest.log_start_offset {
            return Ok(None);
        }
        if footer.end_offset > manifest.tiered_end_offset {
            return Ok(Some(KeepReason::Ahead { base_offset }));
        }
        // The object of a repair names a source too, which another repair may have replaced.
        let is_needless = (is_compacted && self.has_sources(manifest, &footer).await?)
            || (facts.is_compacted && self.has_same_history(manifest, &footer).await?)
            || self.is_stored_elsewhere(manifest, key, &footer).await?;
        Ok((!is_needless).then_some(KeepReason::OnlyCopy))
    }

    /// True if the store has all the sources of a compacted object. Finding the last source proves
    /// that the manifest has the same history, because everything before it existed when it was
    /// uploaded.
    async fn has_sources(
        &self,
        manifest: &Manifest,
        footer: &SegmentFooter,
    ) -> Result<bool, TierError> {
        let last = self.reader.manifests().entry_at(manifest, footer.end_offset - 1).await?;
        Ok(last.is_some_and(|last| last.object_id == footer.last_source_id)
            && self.has_offsets(manifest, footer).await?)
    }

    /// True if the manifest's objects come from the same log as this one. Two logs that have an offset
    /// from the same leader epoch are equal up to there (I2), apart from what compaction has dropped.
    async fn has_same_history(
        &self,
        manifest: &Manifest,
        footer: &SegmentFooter,
    ) -> Result<bool, TierError> {
        let last = self.reader.manifests().entry_at(manifest, footer.end_offset - 1).await?;
        let Some((last, theirs)) = last.zip(footer.leader_epochs.last()) else { return Ok(false) };
        if !self.has_offsets(manifest, footer).await? {
            return Ok(false);
        }
        let epochs = self.reader.footers().open(manifest.tp, &last).await?.footer.leader_epochs();
        let ours = epochs.iter().rfind(|epoch| epoch.start_offset < footer.end_offset);
        Ok(ours.is_some_and(|ours| ours.leader_epoch == theirs.leader_epoch))
    }

    /// True if the store has the manifest's objects for all offsets of this one.
    async fn has_offsets(
        &self,
        manifest: &Manifest,
        footer: &SegmentFooter,
    ) -> Result<bool, TierError> {
        let mut next = footer.base_offset.max(manifest.first_offset());
        while next < footer.end_offset {
            let Some(entry) = self.reader.manifests().entry_at(manifest, next).await? else {
                return Ok(false);
            };
            match self.reader.manifests().check_stored(manifest.tp, &entry).await {
                Err(TierError::ObjectMissing { .. } | TierError::Corrupt { .. }) => {
                    return Ok(false);
                }
                stored => stored?,
            }
            next = entry.end_offset;
        }
        Ok(true)
    }

    /// True if the objects of the manifest hold the same bytes.
    async fn is_stored_elsewhere(
        &self,
        manifest: &Manifest,
        key: &Path,
        footer: &SegmentFooter,
    ) -> Result<bool, TierError> {
        let (tp, base_offset) = (manifest.tp, footer.base_offset);
        let first = base_offset.max(manifest.log_start_offset);
        let Some(entry) = self.reader.manifests().entry_at(manifest, first).await? else {
            return Ok(false);
        };
        if (entry.base_offset, entry.end_offset) == (base_offset, footer.end_offset) {
            let ours = self.reader.footers().open(tp, &entry).await?;
            return Ok(ours.footer.has_data_of(footer));
        }
        let is_comparable = footer.data_bytes.unsigned_abs() <= COMPARED_BYTES_MAX;
        Ok(is_comparable && self.is_same_data(manifest, key, footer).await?)
    }

    /// Compares the batches of an object with the history, from the log start on.
    async fn is_same_data(
        &self,
        manifest: &Manifest,
        key: &Path,
        footer: &SegmentFooter,
    ) -> Result<bool, TierError> {
        let mut offset = footer.base_offset.max(manifest.log_start_offset);
        let mut ours = Bytes::new();
        loop {
            let theirs = match read_batches(self.trash.store.as_ref(), key, footer, offset).await {
                Err(TierError::Corrupt { .. }) => return Ok(false),
                theirs => Records::from(theirs?),
            };
            let from = offset;
            for batch in theirs.batches() {
                let Ok(batch) = batch else {
                    return Ok(false);
                };
                if batch.header().last_offset() < offset {
                    continue;
                }
                if ours.is_empty() {
                    let wanted = Wanted::new(offset, STEP_BYTES, i64::MAX);
                    ours = self.reader.read(manifest.tp, wanted).await?.to_bytes();
                }
                if !ours.starts_with(batch.bytes()) {
                    return Ok(false);
                }
                ours.advance(batch.bytes().len());
                offset = batch.header().end_offset();
            }
            if offset == from || offset >= footer.end_offset {
                return Ok(footer.index.last().is_none_or(|last| last.offset < offset));
            }
        }
    }
}

/// True if no commit that names this object can succeed any more.
fn is_settled(manifest: &Manifest, leader_epoch: i32, key: &ParsedKey) -> bool {
    let is_passed = match *key {
        ParsedKey::Segment { base_offset, .. } => base_offset < manifest.tiered_end_offset,
        ParsedKey::Page { version, .. } => version <= manifest.version,
        ParsedKey::Trash { .. } => false,
    };
    key.leader_epoch() < leader_epoch || (key.leader_epoch() == leader_epoch && is_passed)
}
