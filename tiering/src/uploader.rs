//! Uploads a segment to the tier: put, read back and verify, commit.
//!
//! Crash consistency, step by step:
//!
//! | crash after | left behind | what happens next |
//! |---|---|---|
//! | put began | part of an object | orphan; the sweep finds it, the segment is uploaded again under another id |
//! | put and verify | a whole object | the same |
//! | commit was proposed | an object, perhaps committed | the manifest shows whether it was; a second upload of the range fails the compare-and-set |
//! | commit | the entry | nothing to do; the next upload continues at its end |

use std::collections::HashMap;
use std::sync::Arc;

use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use parking_lot::Mutex;
use strandline_protocol::clock::Clock;
use strandline_protocol::{TopicPartition, Uuid, invariant};
use tokio::sync::Semaphore;

use crate::budget::Budget;
use crate::error::TierError;
use crate::format::SegmentEntry;
use crate::ids::Ids;
use crate::manifest::Manifest;
use crate::manifest::writer::ManifestWriter;
use crate::object::{
    Encoding, Keys, Merged, ObjectIdentity, RequestLimits, put_object, verify_object,
};
use crate::options::TierOptions;
use crate::read::ManifestReader;
use crate::segment_source::SegmentSource;
use crate::store::Uplink;
use crate::sweep::UncommittedObjects;

/// A segment is uploaded as it is while more than this many bytes of its partition wait behind it.
const BACKLOG_BYTES_MAX: u64 = 64 << 20;

/// What an object is made from, if not from a segment of a local log.
#[derive(Debug, Clone)]
pub(crate) struct Rewrite {
    /// The last source if records may be missing, and otherwise zero.
    pub(crate) last_source_id: Uuid,
    pub(crate) created_at_ms: i64,
    pub(crate) merged: Option<Merged>,
}

/// Result of an upload.
#[derive(Debug, Clone, PartialEq)]
pub struct Uploaded {
    /// The committed entry.
    pub entry: SegmentEntry,
    /// Manifest version after the commit.
    pub version: i64,
}

/// Uploads segments.
pub(crate) struct Uploader {
    pub(crate) store: Arc<dyn ObjectStore>,
    pub(crate) keys: Keys,
    pub(crate) reader: Arc<ManifestReader>,
    pub(crate) writer: Arc<ManifestWriter>,
    pub(crate) uncommitted: UncommittedObjects,
    pub(crate) options: TierOptions,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) ids: Arc<Ids>,
    pub(crate) budget: Budget,
    /// Bytes that wait for upload, by partition.
    pub(crate) backlog: Mutex<HashMap<TopicPartition, u64>>,
    /// Memory for objects that compaction and merging make.
    pub(crate) compaction_budget: Budget,
    pub(crate) uplink: Arc<Uplink>,
    /// See [`TierOptions::build_concurrency`].
    pub(crate) builders: Arc<Semaphore>,
}

impl Uploader {
    /// See [`crate::Tier::upload`].
    pub(crate) async fn upload(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        source: Arc<dyn SegmentSource>,
    ) -> Result<Uploaded, TierError> {
        let manifest = self.prepare(tp, leader_epoch, source.as_ref()).await?;
        let base_offset = continue_at(&manifest, source.as_ref())?;
        let offsets = base_offset..source.end_offset();
        let entry = self.put(tp, leader_epoch, source, base_offset).await?;
        let stored = entry.base_offset..entry.end_offset;
        invariant::check(stored == offsets, || {
            format!("I18: the object of the offsets {offsets:?} has {stored:?}")
        })?;
        match self.append(manifest, leader_epoch, &entry).await {
            Ok(version) => Ok(Uploaded { entry, version }),
            Err(error @ TierError::CommitUnknown { .. }) => self.find_commit(tp, entry, error),
            Err(error) => {
                self.delete_uncommitted(tp, &entry).await;
                Err(error)
            }
        }
    }

    /// Commits a new entry after those in `before`, which compaction may have changed since.
    async fn append(
        &self,
        before: Arc<Manifest>,
        leader_epoch: i32,
        entry: &SegmentEntry,
    ) -> Result<i64, TierError> {
        let mut manifest = before;
        loop {
            let conflict = match self.writer.append(&manifest, leader_epoch, entry).await {
                Err(error @ TierError::Conflict { .. }) => error,
                appended => return appended,
            };
            let now = self.reader.manifest(manifest.tp)?;
            let is_same_end = now.tiered_end_offset == manifest.tiered_end_offset
                && now.is_empty() == manifest.is_empty();
            if !is_same_end || now.version <= manifest.version {
                return Err(conflict);
            }
            manifest = now;
        }
    }

    /// Makes an object of the part of a segment from `base_offset` on. No manifest refers to it
    /// yet.
    pub(crate) async fn put(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        source: Arc<dyn SegmentSource>,
        base_offset: i64,
    ) -> Result<SegmentEntry, TierError> {
        let memory = self.options.memory_of(source.size_bytes());
        let rewrite = source.last_source().map(|last| Rewrite {
            last_source_id: last.object_id,
            created_at_ms: last.created_at_ms,
            merged: None,
        });
        let _memory = self.budget_of(rewrite.as_ref()).reserve(memory).await;
        self.put_reserved(tp, leader_epoch, source, base_offset, rewrite).await
    }

    /// A rewrite can be slow, so it has its own budget and never blocks an upload.
    fn budget_of(&self, rewrite: Option<&Rewrite>) -> &Budget {
        if rewrite.is_some() { &self.compaction_budget } else { &self.budget }
    }

    /// As [`Self::put`], for a caller that has reserved the memory.
    pub(crate) async fn put_reserved(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        source: Arc<dyn SegmentSource>,
        base_offset: i64,
        rewrite: Option<Rewrite>,
    ) -> Result<SegmentEntry, TierError> {
        let budget = self.budget_of(rewrite.as_ref());
        // A rewrite reads from the store, and would hold its turn for too long.
        let builders = rewrite.is_none().then_some(&self.builders);
        let backlog = self.backlog.lock().get(&tp).copied().unwrap_or(0);
        let has_time = rewrite.is_some() || backlog <= source.size_bytes() + BACKLOG_BYTES_MAX;
        let is_packed = has_time && self.writer.log.allows_packed_objects();
        let encoding = Encoding {
            compresses: is_packed && self.options.compresses,
            finds_min_timestamp: is_packed,
            retention: self.writer.log.retention(tp),
        };
        let Rewrite { last_source_id, created_at_ms, merged } =
            rewrite.unwrap_or_else(|| Rewrite {
                last_source_id: Uuid::ZERO,
                created_at_ms: self.clock.unix_millis(),
                merged: None,
            });
        let id = self.ids.next();
        let identity = ObjectIdentity {
            tp,
            leader_epoch,
            id,
            key: self.keys.segment(tp, base_offset, leader_epoch, id),
            base_offset,
            end_offset: source.end_offset(),
            log_start_offset: self.writer.log.log_start_for_footer(tp).unwrap_or(-1),
            created_at_ms,
            last_source_id,
            merged,
            encoding,
        };
        let key = identity.key.clone();
        let limits = RequestLimits {
            options: &self.options,
            lender: budget,
            uplink: &self.uplink,
            builders,
        };
        match self.put_and_verify(source, identity, limits).await {
            Ok(entry) => Ok(entry),
            Err(error) => {
                self.delete(key).await;
                Err(error)
            }
        }
    }

    /// Makes room in the tail. Also trims a manifest that lies entirely below the log start if the
    /// segment does not continue it.
    async fn prepare(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        source: &dyn SegmentSource,
    ) -> Result<Arc<Manifest>, TierError> {
        let mut manifest = self.reader.manifest(tp)?;
        let gap = source.base_offset() > manifest.tiered_end_offset;
        if gap && !manifest.is_empty() && manifest.tiered_end_offset <= manifest.log_start_offset {
            self.writer.trim(&manifest, leader_epoch, manifest.log_start_offset).await?;
            manifest = self.reader.manifest(tp)?;
        }
        if manifest.tail.len() >= self.options.tail_entries_max.max(1) {
            self.writer.fold(&manifest, leader_epoch).await?;
            manifest = self.reader.manifest(tp)?;
        }
        Ok(manifest)
    }

    async fn put_and_verify(
        &self,
        source: Arc<dyn SegmentSource>,
        identity: ObjectIdentity,
        limits: RequestLimits<'_>,
    ) -> Result<SegmentEntry, TierError> {
        let key = identity.key.clone();
        let built = put_object(self.store.as_ref(), source, identity, limits).await?;
        verify_object(&self.store, &key, &built, limits).await?;
        Ok(built.entry)
    }

    /// Resolves a commit without a response: it succeeded if the manifest has the entry.
    fn find_commit(
        &self,
        tp: TopicPartition,
        entry: SegmentEntry,
        error: TierError,
    ) -> Result<Uploaded, TierError> {
        let manifest = self.reader.manifest(tp)?;
        if manifest.tail.contains(&entry) {
            return Ok(Uploaded { entry, version: manifest.version });
        }
        // It may still be applied, so the object stays; if it is not, the sweep finds it.
        Err(error)
    }

    /// Deletes the object of an entry that certainly is not and will not be committed.
    pub(crate) async fn delete_uncommitted(&self, tp: TopicPartition, entry: &SegmentEntry) {
        self.delete(self.key(tp, entry)).await;
    }

    /// Leaves the object of an entry whose commit got no response to the sweep. From this manifest
    /// version on, the entry is either committed or never will be.
    pub(crate) fn leave_to_sweep(&self, tp: TopicPartition, entry: &SegmentEntry, version: i64) {
        self.uncommitted.insert(self.key(tp, entry), version);
    }

    fn key(&self, tp: TopicPartition, entry: &SegmentEntry) -> Path {
        self.keys.object(tp, entry)
    }

    /// Deletes an object that no manifest refers to. What cannot be deleted now is swept later.
    async fn delete(&self, key: Path) {
        if let Err(error) = self.store.delete(&key).await {
            tracing::debug!(%key, %error, "failed to delete an uncommitted object; the sweep will find it");
            self.uncommitted.insert(key, 0);
        }
    }
}

/// The base offset of an object made from `source`. A former leader's segments may have had
/// different boundaries, so the tiered end can lie inside the segment. A gap is allowed only below
/// the log start (I18).
fn continue_at(manifest: &Manifest, source: &dyn SegmentSource) -> Result<i64, TierError> {
    let (base_offset, end_offset) = (source.base_offset(), source.end_offset());
    let tiered_end = manifest.tiered_end_offset;
    let below_log_start = manifest.is_empty() && base_offset <= manifest.log_start_offset;
    if end_offset <= tiered_end || (base_offset > tiered_end && !below_log_start) {
        return Err(TierError::NotContiguous {
            tp: manifest.tp,
            base_offset,
            end_offset,
            expected_offset: tiered_end,
        });
    }
    Ok(base_offset.max(tiered_end))
}
