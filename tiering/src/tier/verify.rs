//! Checks that objects are in the store and intact.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use object_store::ObjectStoreExt as _;
use object_store::path::Path;
use strandline_protocol::{TopicPartition, Uuid};

use super::{Tier, count};
use crate::error::{ErrorKind, StoreFaultClass, TierError};
use crate::format::SegmentEntry;
use crate::object::{Keys, verify_stored};
use crate::store::classify::classify;

/// Offsets of a manifest whose object is not in the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MissingRange {
    /// The offsets, from the log start on.
    pub offsets: Range<i64>,
    /// The segment or manifest page that is missing, or that cannot be what was written.
    pub key: String,
}

impl Tier {
    /// Checks that every object of a manifest is in the store, and has its length.
    ///
    /// # Errors
    /// `Store` if the store fails.
    pub async fn missing_ranges(&self, tp: TopicPartition) -> Result<Vec<MissingRange>, TierError> {
        let manifests = self.reader.manifests();
        let manifest = manifests.manifest(tp)?;
        let (keys, first) = (self.trash.keys, manifest.first_offset());
        let (mut missing, mut entries) = (Vec::new(), manifest.tail.clone());
        let mut lacks = |offsets: Range<i64>, key: Path| {
            let offsets = offsets.start.max(first)..offsets.end;
            missing
                .extend((!offsets.is_empty()).then(|| MissingRange { offsets, key: key.into() }));
        };
        let leaves = match manifests.leaves(&manifest).await {
            Err(error) if error.kind() == ErrorKind::Corrupt => {
                manifest.root.iter().cloned().collect()
            }
            leaves => leaves?,
        };
        for leaf in leaves {
            match manifests.entries(tp, &leaf).await {
                Ok(found) => entries.extend(found),
                Err(error) if error.kind() == ErrorKind::Corrupt => {
                    lacks(leaf.start_offset..leaf.end_offset, manifests.page_key(tp, &leaf));
                }
                Err(error) => return Err(error),
            }
        }
        // A listing covers a thousand objects with one request.
        let home = |entry: &SegmentEntry| match entry.topic_id {
            Uuid::ZERO => tp,
            topic_id => TopicPartition { topic_id, ..tp },
        };
        let mut lengths = HashMap::new();
        for home in entries.iter().map(home).collect::<HashSet<_>>() {
            let listed = self.trash.list_partition(home).await?.into_iter();
            lengths.extend(listed.map(|(_, listed)| (listed.key.id(), listed.bytes)));
        }
        for entry in &entries {
            if lengths.get(&entry.object_id) != Some(&entry.object_bytes.unsigned_abs()) {
                lacks(entry.base_offset..entry.end_offset, keys.object(tp, entry));
            }
        }
        missing.sort_by_key(|range| range.offsets.start);
        Ok(missing)
    }

    /// Has the driver upload the lost objects of a partition again, as far as they are local.
    pub fn request_repair(&self, tp: TopicPartition) {
        self.reader.manifests().damaged().suspect(tp);
    }

    /// True if the store has this object now.
    ///
    /// # Errors
    /// `Store` if it does not answer.
    pub async fn is_stored(&self, key: &str) -> Result<bool, TierError> {
        let key = Path::from(key);
        match self.trash.store.head(&key).await {
            Ok(_) => Ok(true),
            Err(object_store::Error::NotFound { .. }) => Ok(false),
            Err(error) => Err(classify("head", &key, error)),
        }
    }

    /// Checks that at most `objects_max` objects of the range from `start` to `end` are in the
    /// store, and returns the offset up to which they are. Local data is deleted only below that
    /// offset (I18, I21).
    ///
    /// # Errors
    /// `Hole` if the manifest does not cover the range, `ObjectMissing` if the first object is not
    /// there; `Store` or `Corrupt` if a manifest page cannot be read.
    pub async fn stored_until(
        &self,
        tp: TopicPartition,
        start: i64,
        end: i64,
        objects_max: usize,
    ) -> Result<i64, TierError> {
        let manifests = self.reader.manifests();
        let manifest = manifests.manifest(tp)?;
        let mut next = start;
        for _ in 0..objects_max {
            if next >= end {
                break;
            }
            let entry = manifests.entry_at(&manifest, next).await?;
            let entry = entry.ok_or(TierError::Hole { tp, offset: next })?;
            match manifests.check_stored(tp, &entry).await {
                Ok(()) => next = entry.end_offset,
                Err(TierError::ObjectMissing { .. }) if next > start => break,
                Err(error) => return Err(error),
            }
        }
        Ok(next.min(end))
    }

    /// Checks that the object of an entry exists and has its length, without reading it.
    pub(crate) async fn check_length(
        &self,
        tp: TopicPartition,
        entry: &SegmentEntry,
    ) -> Result<(), TierError> {
        self.reader.manifests().check_stored(tp, entry).await
    }

    /// Reads the whole object of an entry, bypassing all caches, and verifies its checksums. The
    /// leader uploads a damaged object again if the records are still local.
    ///
    /// # Errors
    /// `Corrupt` or `ObjectMissing` if it is damaged or gone, `Store` if the store fails.
    pub async fn verify(&self, tp: TopicPartition, entry: &SegmentEntry) -> Result<(), TierError> {
        let key = Keys::new(self.options.cluster_id).object(tp, entry);
        let store = self.trash.store.as_ref();
        let verified = match verify_stored(store, &key, entry).await {
            // The bytes may have been damaged in transit, so read once more before reporting
            // corruption.
            Err(TierError::Corrupt { .. }) => verify_stored(store, &key, entry).await,
            verified => verified,
        };
        if verified.as_ref().is_err_and(TierError::is_archived) {
            return verified;
        }
        count(&self.counters.scrubbed_bytes, entry.object_bytes);
        let manifests = self.reader.manifests();
        let error = match verified {
            Err(error) if error.store_class() == Some(StoreFaultClass::NotFound) => {
                // The object is lost only if this is still the same store: a directory may be
                // unmounted.
                self.ownership.confirm().await?;
                TierError::ObjectMissing { tp, key: key.to_string() }
            }
            Err(error @ TierError::Corrupt { .. }) => error,
            verified => {
                manifests.damaged().remove(&entry.object_id);
                return verified;
            }
        };
        let now = manifests.entry_at(&*manifests.manifest(tp)?, entry.base_offset).await?;
        if now.is_none_or(|now| now.object_id != entry.object_id) {
            // Retention or compaction has replaced it meanwhile.
            return Ok(());
        }
        if manifests.damaged().insert(tp, entry.object_id) {
            tracing::warn!(%tp, entry.base_offset, entry.end_offset, "an object is damaged: {}", error.explain());
        }
        Err(error)
    }

    /// Forgets damaged objects of a partition that are not among those that its manifest refers to.
    pub(crate) fn forget_replaced_damage(&self, tp: TopicPartition, referenced: &HashSet<Uuid>) {
        self.reader.manifests().damaged().keep(tp, |id| referenced.contains(id));
    }

    /// Waits until [`Self::newly_damaged`] has something.
    pub(crate) async fn found_damage(&self) {
        self.reader.manifests().damaged().changed().await;
    }

    /// Partitions with objects that were found damaged since the last call.
    pub(crate) fn newly_damaged(&self) -> HashSet<TopicPartition> {
        self.reader.manifests().damaged().take_new()
    }
}
