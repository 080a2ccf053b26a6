//! Reads trash lists.
//!
//! A **trash list** names the objects that a change of a manifest made unreachable, or that a sweep
//! found orphaned, and the time from which the collector may delete them. It is written before the
//! change, so its objects may still be in the manifest.

use std::collections::HashSet;
use std::ops::Range;
use std::sync::Arc;

use futures::StreamExt;
use object_store::ObjectStore;
use object_store::path::Path;
use strandline_protocol::{TopicPartition, Uuid};
use tokio::sync::mpsc;

use crate::error::{StoreFaultClass, TierError, reread_if_corrupt};
use crate::format::{self, SegmentEntry, TrashItem, TrashList};
use crate::inventory::{ObjectUse, ReferencedObject};
use crate::manifest::Manifest;
use crate::manifest::writer::{TRASH_LEAF, TRASH_PAGE, TRASH_SEGMENT, TRASH_SHARED, partition_of};
use crate::object::{Keys, ParsedKey};
use crate::read::ManifestReader;
use crate::store::classify::classify;
use crate::store::get_all;

/// Upper bound of a trash list or page, stored.
const LIST_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// An object as a listing shows it.
pub(crate) struct Listed {
    pub(crate) key: ParsedKey,
    pub(crate) modified_ms: i64,
    pub(crate) bytes: u64,
}

/// An object of the partition that a trash list names.
#[derive(Debug, Clone)]
pub(crate) struct Trashed {
    pub(crate) key: ParsedKey,
    pub(crate) offsets: Range<i64>,
    pub(crate) bytes: u64,
    /// It is a page that stands for the segments in it, which are not named otherwise.
    pub(crate) is_index: bool,
}

/// The contents of a trash list.
#[derive(Default)]
pub(crate) struct Contents {
    /// The manifest version from which none of them is referred to.
    pub(crate) version: i64,
    pub(crate) objects: Vec<Trashed>,
}

/// Reads the trash of partitions.
pub(crate) struct Trash {
    pub(crate) store: Arc<dyn ObjectStore>,
    pub(crate) keys: Keys,
    pub(crate) reader: Arc<ManifestReader>,
}

impl Trash {
    /// Reads a list, and the pages that stand for their segments. A list that is gone or damaged is
    /// empty; the sweep finds its objects again.
    pub(crate) async fn read(&self, tp: TopicPartition, key: &Path) -> Result<Contents, TierError> {
        let list = match self.read_list(key).await {
            Err(error) if error.store_class() == Some(StoreFaultClass::NotFound) => {
                return Ok(Contents::default());
            }
            Err(error @ TierError::Corrupt { .. }) => {
                tracing::warn!(%key, "a trash list is damaged and is ignored: {error}");
                return Ok(Contents::default());
            }
            list => list?,
        };
        if partition_of(&list) != tp {
            return Err(TierError::corrupt("trash list", key, "it belongs to another partition"));
        }
        let mut objects = Vec::new();
        for item in &list.items {
            self.add_objects(tp, item, &mut objects).await?;
        }
        Ok(Contents { version: list.version, objects })
    }

    async fn read_list(&self, key: &Path) -> Result<TrashList, TierError> {
        let read = || async {
            format::decode_trash(key, &get_all(self.store.as_ref(), key, LIST_BYTES_MAX).await?)
        };
        reread_if_corrupt(read).await
    }

    async fn add_objects(
        &self,
        tp: TopicPartition,
        item: &TrashItem,
        objects: &mut Vec<Trashed>,
    ) -> Result<(), TierError> {
        let TrashItem { id, leader_epoch, number, level, end_offset, .. } = *item;
        let page = ParsedKey::Page { version: number, leader_epoch, level, id };
        let entries = match item.kind {
            TRASH_SEGMENT => {
                objects.push(segment(number..end_offset, leader_epoch, id, item.bytes));
                return Ok(());
            }
            TRASH_SHARED => return Ok(()),
            TRASH_PAGE => Vec::new(),
            TRASH_LEAF => self.entries_of(tp, &self.keys.format(tp, &page)).await?,
            other => return Err(TierError::Invalid(format!("unknown trash item kind {other}"))),
        };
        let offsets = entries.first().map_or(0, |entry| entry.base_offset)..end_offset;
        objects.push(Trashed { key: page, offsets, bytes: 0, is_index: item.kind == TRASH_LEAF });
        // The objects of a clone's source are in the source's trash.
        let own = entries.iter().filter(|entry| entry.topic_id == Uuid::ZERO);
        objects.extend(own.map(|entry| {
            let offsets = entry.base_offset..entry.end_offset;
            segment(offsets, entry.leader_epoch, entry.object_id, entry.object_bytes)
        }));
        Ok(())
    }

    /// Entries of a page that no manifest refers to any more; none if it is gone or damaged.
    async fn entries_of(
        &self,
        tp: TopicPartition,
        key: &Path,
    ) -> Result<Vec<SegmentEntry>, TierError> {
        let stored = get_all(self.store.as_ref(), key, LIST_BYTES_MAX).await;
        let page = match stored.and_then(|stored| format::decode_page(key, &stored)) {
            Err(error) if error.store_class() == Some(StoreFaultClass::NotFound) => {
                return Ok(Vec::new());
            }
            Err(TierError::Corrupt { .. }) => return Ok(Vec::new()),
            page => page?,
        };
        if page.topic_id != tp.topic_id || page.partition != tp.partition || page.level != 0 {
            let detail = "it is not a page of entries of this partition";
            return Err(TierError::corrupt("page", key, detail));
        }
        page.items.iter().map(|item| format::decode(key, item.clone())).collect()
    }

    /// The ids of all objects in the trash of a partition.
    pub(crate) async fn ids(&self, tp: TopicPartition) -> Result<HashSet<Uuid>, TierError> {
        let mut ids = HashSet::new();
        for (key, _) in self.lists(tp).await? {
            ids.extend(self.read(tp, &key).await?.objects.iter().map(|object| object.key.id()));
        }
        Ok(ids)
    }

    /// Sends the lists and what is in them, once each, without what `manifest` refers to.
    pub(crate) async fn contents(
        &self,
        manifest: &Manifest,
        to: &mpsc::Sender<ReferencedObject>,
    ) -> Result<(), TierError> {
        let tp = manifest.tp;
        let mut seen = HashSet::new();
        for (key, listed) in self.lists(tp).await? {
            let mut found = vec![referenced(ObjectUse::TrashList, &key, 0..0, listed.bytes)];
            for Trashed { key, offsets, bytes, .. } in self.read(tp, &key).await?.objects {
                if !self.reader.refers_to(manifest, &key).await? && seen.insert(key.id()) {
                    let key = self.keys.format(tp, &key);
                    found.push(referenced(ObjectUse::Trash, &key, offsets, bytes));
                }
            }
            for object in found {
                if to.send(object).await.is_err() {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// The trash lists of a partition.
    pub(crate) async fn lists(&self, tp: TopicPartition) -> Result<Vec<(Path, Listed)>, TierError> {
        self.list(tp, &self.keys.trash_prefix(tp)).await
    }

    /// All objects of ours of a partition.
    pub(crate) async fn list_partition(
        &self,
        tp: TopicPartition,
    ) -> Result<Vec<(Path, Listed)>, TierError> {
        self.list(tp, &self.keys.partition(tp)).await
    }

    /// Objects of ours below a prefix. Anything that we did not name is left alone.
    async fn list(
        &self,
        tp: TopicPartition,
        prefix: &Path,
    ) -> Result<Vec<(Path, Listed)>, TierError> {
        let mut found = Vec::new();
        let mut listing = self.store.list(Some(prefix));
        while let Some(meta) = listing.next().await {
            let meta = meta.map_err(|error| classify("list", prefix, error))?;
            if let Some(key) = self.keys.parse(tp, &meta.location) {
                let modified_ms = meta.last_modified.timestamp_millis();
                found.push((meta.location, Listed { key, modified_ms, bytes: meta.size }));
            }
        }
        Ok(found)
    }
}

/// The item for an orphan, whose end offset is not known. `None` for a trash list.
pub(crate) fn item_of(listed: &Listed) -> Option<TrashItem> {
    let (kind, number, level, end_offset) = match listed.key {
        ParsedKey::Segment { base_offset, .. } => (TRASH_SEGMENT, base_offset, 0, base_offset),
        ParsedKey::Page { version, level, .. } => (TRASH_PAGE, version, level, 0),
        ParsedKey::Trash { .. } => return None,
    };
    let (id, leader_epoch) = (listed.key.id(), listed.key.leader_epoch());
    let bytes = i64::try_from(listed.bytes).unwrap_or(i64::MAX);
    Some(TrashItem { kind, id, leader_epoch, number, level, end_offset, bytes })
}

fn segment(offsets: Range<i64>, leader_epoch: i32, id: Uuid, bytes: i64) -> Trashed {
    let key = ParsedKey::Segment { base_offset: offsets.start, leader_epoch, id };
    Trashed { key, offsets, bytes: bytes.unsigned_abs(), is_index: false }
}

fn referenced(used_as: ObjectUse, key: &Path, offsets: Range<i64>, bytes: u64) -> ReferencedObject {
    ReferencedObject {
        used_as,
        key: key.to_string(),
        start_offset: offsets.start,
        end_offset: offsets.end,
        bytes: i64::try_from(bytes).unwrap_or(i64::MAX),
    }
}
