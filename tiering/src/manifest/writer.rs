//! Carries out changes of manifests: writes pages, reads them back, commits.
//!
//! Order of a change, and what a crash leaves:
//!
//! 1. trash list of what the change will make unreachable — a list whose items are still referred
//!    to; harmless
//! 2. new pages, each read back and compared — orphans, found by the sweep
//! 3. commit — all or nothing

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use strandline_protocol::clock::Clock;
use strandline_protocol::{TopicPartition, Uuid, situation};

use super::page::PageIdentity;
use super::{CleanerCheckpoint, LastLeaf, Manifest, Page, Swap, cut, plan_fold, plan_trim};
use crate::error::TierError;
use crate::format::{self, PageRef, SegmentEntry, TrashItem, TrashList};
use crate::ids::Ids;
use crate::manifest_log::{
    CommitOutcome, ManifestChange, ManifestChangeKind, ManifestLog, RootEntry, TailEntry,
};
use crate::object::Keys;
use crate::options::TierOptions;
use crate::read::{ManifestReader, load_footer, load_page};
use crate::repair::is_damage;
use crate::store::classify::classify;
use crate::store::get_all;
use crate::store::owner::Ownership;

/// Kinds of [`TrashItem`].
pub(crate) const TRASH_SEGMENT: i8 = 0;
/// A page alone.
pub(crate) const TRASH_PAGE: i8 = 1;
/// A page of level 0 with every object in it.
pub(crate) const TRASH_LEAF: i8 = 2;
/// An object of the topic that this one was cloned from. It is in that topic's trash when that
/// topic no longer needs it.
pub(crate) const TRASH_SHARED: i8 = 3;

/// Consecutive entries of a repaired manifest.
pub(crate) enum Leaf {
    /// A page of level 0 that stays.
    Kept(PageRef),
    New(Vec<SegmentEntry>),
}

impl Leaf {
    pub(crate) fn new_entries(&self) -> &[SegmentEntry] {
        match self {
            Self::Kept(_) => &[],
            Self::New(entries) => entries,
        }
    }
}

/// Changes manifests.
pub(crate) struct ManifestWriter {
    pub(crate) store: Arc<dyn ObjectStore>,
    pub(crate) keys: Keys,
    pub(crate) log: Arc<dyn ManifestLog>,
    pub(crate) ownership: Arc<Ownership>,
    pub(crate) reader: Arc<ManifestReader>,
    pub(crate) options: TierOptions,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) ids: Arc<Ids>,
}

impl ManifestWriter {
    /// Commits a new entry.
    ///
    /// # Errors
    /// `Conflict`, `Fenced`, or `CommitUnknown` if the outcome is unknown.
    pub(crate) async fn append(
        &self,
        manifest: &Manifest,
        leader_epoch: i32,
        entry: &SegmentEntry,
    ) -> Result<i64, TierError> {
        let kind = ManifestChangeKind::Append(TailEntry {
            base_offset: entry.base_offset,
            end_offset: entry.end_offset,
            entry: format::encode_versioned(entry)?,
        });
        self.commit(manifest, leader_epoch, kind).await
    }

    /// Moves the whole tail into pages.
    pub(crate) async fn fold(
        &self,
        manifest: &Manifest,
        leader_epoch: i32,
    ) -> Result<(), TierError> {
        if manifest.tail.is_empty() {
            return Ok(());
        }
        let mut siblings = self.reader.leaves(manifest).await?;
        let last = match siblings.pop() {
            Some(reference) => {
                let entries = self.reader.entries(manifest.tp, &reference).await?;
                Some(LastLeaf { reference, entries })
            }
            None => None,
        };
        let plan = plan_fold(siblings, last, &manifest.tail, self.options.page_entries_max);
        let mut replaced: Vec<TrashItem> =
            plan.replaced_leaf.iter().map(|page| trash_page(TRASH_PAGE, page)).collect();
        replaced.extend(replaced_root(manifest));
        let trash = self.write_trash(manifest, leader_epoch, replaced).await?;

        situation::reached("the tail of a manifest is folded");
        let folded = manifest.tail.len();
        let change = async {
            let mut leaves = plan.kept;
            for entries in plan.leaves {
                leaves
                    .push(self.write_page(manifest, leader_epoch, &Page::Entries(entries)).await?);
            }
            let checkpoint = manifest.cleaner_checkpoint();
            let root = self.write_root(manifest, leader_epoch, leaves, checkpoint).await?;
            let root =
                root.ok_or_else(|| TierError::Invalid("a fold without entries".to_owned()))?;
            self.commit(manifest, leader_epoch, ManifestChangeKind::Fold { root, folded }).await
        };
        self.keep_or_drop(change.await, trash).await
    }

    /// Removes what ends at or below the log start.
    pub(crate) async fn trim(
        &self,
        manifest: &Manifest,
        leader_epoch: i32,
        log_start_offset: i64,
    ) -> Result<(), TierError> {
        let log_start_offset = log_start_offset.min(manifest.log_start_offset);
        if manifest.start_offset().is_none_or(|start| start >= log_start_offset) {
            return Ok(());
        }
        let pages_end = manifest.root.as_ref().map_or(0, |root| root.end_offset);
        let (leaves, lost) = match self.reader.leaves(manifest).await {
            // These pages are no longer needed, so their loss must not block the trim.
            Err(error) if is_damage(&error) && pages_end <= log_start_offset => (Vec::new(), true),
            leaves => (leaves?, false),
        };
        let plan = plan_trim(&leaves, &manifest.tail, log_start_offset);
        let (gone, mut left) = match &plan.border {
            Some(border) => cut(&self.reader.entries(manifest.tp, border).await?, log_start_offset),
            None => (Vec::new(), Vec::new()),
        };
        let is_changed = match left.first_mut() {
            Some(first) => self.delete_parts(manifest.tp, first, log_start_offset).await?,
            None => false,
        };
        let keeps_border = gone.is_empty() && !is_changed;
        let nothing = keeps_border && plan.dropped_leaves.is_empty() && plan.removed_tail == 0;
        if nothing && !lost {
            return Ok(());
        }
        let mut items: Vec<TrashItem> =
            plan.dropped_leaves.iter().map(|page| trash_page(TRASH_LEAF, page)).collect();
        items.extend(gone.iter().map(trash_segment));
        items.extend(manifest.tail[..plan.removed_tail].iter().map(trash_segment));
        debug_assert!(
            items.iter().all(|item| item.end_offset <= manifest.log_start_offset),
            "I18: a trim removes records above the log start: {items:?}"
        );
        if !keeps_border {
            items.extend(plan.border.iter().map(|page| trash_page(TRASH_PAGE, page)));
        }
        items.extend(replaced_root(manifest));
        let trash = self.write_trash(manifest, leader_epoch, items).await?;

        let change = async {
            let mut kept = Vec::new();
            match plan.border {
                Some(border) if keeps_border => kept.push(border),
                Some(_) => {
                    kept.push(self.write_page(manifest, leader_epoch, &Page::Entries(left)).await?)
                }
                None => {}
            }
            kept.extend(plan.kept);
            let checkpoint = manifest.root_checkpoint();
            let root = self.write_root(manifest, leader_epoch, kept, checkpoint).await?;
            let kind = ManifestChangeKind::Trim { root, removed: plan.removed_tail };
            self.commit(manifest, leader_epoch, kind).await
        };
        self.keep_or_drop(change.await, trash).await
    }

    /// Records the parts of a merged object that the log start has passed. False if there are none,
    /// or its footer cannot be read: it is then deleted as a whole.
    async fn delete_parts(
        &self,
        tp: TopicPartition,
        entry: &mut SegmentEntry,
        log_start_offset: i64,
    ) -> Result<bool, TierError> {
        if !entry.has_parts_to_delete(log_start_offset) {
            return Ok(false);
        }
        let footer =
            match load_footer(self.store.as_ref(), &self.keys.object(tp, entry), entry).await {
                Err(error) if error.is_unreadable() => return Ok(false),
                footer => footer?,
            };
        entry.delete_parts(&footer.record().parts, log_start_offset, self.clock.unix_millis());
        Ok(true)
    }

    /// Starts or cancels the topic's departure from the tier.
    pub(crate) async fn set_leaving(
        &self,
        manifest: &Manifest,
        leader_epoch: i32,
        kind: ManifestChangeKind,
    ) -> Result<(), TierError> {
        self.commit(manifest, leader_epoch, kind).await.map(drop)
    }

    /// Forgets everything that the manifest refers to: the topic has left the tier.
    pub(crate) async fn discard(
        &self,
        manifest: &Manifest,
        leader_epoch: i32,
    ) -> Result<(), TierError> {
        let leaves = match self.reader.leaves(manifest).await {
            // What it referred to is left to the sweep.
            Err(error) if is_damage(&error) => Vec::new(),
            leaves => leaves?,
        };
        let mut items: Vec<TrashItem> =
            leaves.iter().map(|page| trash_page(TRASH_LEAF, page)).collect();
        items.extend(manifest.tail.iter().map(trash_segment));
        items.extend(replaced_root(manifest));
        let trash = self.write_trash(manifest, leader_epoch, items).await?;
        let change = self.commit(manifest, leader_epoch, ManifestChangeKind::HasLeft).await;
        self.keep_or_drop(change, trash).await
    }

    /// Replaces objects with the compacted object made from them.
    ///
    /// # Errors
    /// As [`Self::append`]; `Conflict` also if other objects are in their place, or none.
    pub(crate) async fn swap(
        &self,
        manifest: &Manifest,
        leader_epoch: i32,
        swap: &Swap,
    ) -> Result<(), TierError> {
        let leaves = self.reader.leaves(manifest).await?;
        let plan = swap.plan(leaves, &manifest.tail, self.options.page_entries_max);
        let mut entries = Vec::new();
        for leaf in &plan.rewritten {
            entries.extend(self.reader.entries(manifest.tp, leaf).await?);
        }
        entries.extend_from_slice(&manifest.tail[..plan.folded]);
        let Some(gone) = swap.apply(&mut entries) else {
            return Err(TierError::Conflict {
                tp: manifest.tp,
                expected_version: manifest.version,
            });
        };
        swap.check(&gone, manifest.log_start_offset);
        let checkpoint = match swap.clean_end_offset {
            Some(clean_end) => self.clean_up_to(manifest, clean_end, &swap.entry).await?,
            None => manifest.root_checkpoint().with(&manifest.tail[..plan.folded]),
        };
        let mut items: Vec<TrashItem> = gone.iter().map(trash_segment).collect();
        items.extend(plan.rewritten.iter().map(|page| trash_page(TRASH_PAGE, page)));
        items.extend(replaced_root(manifest));
        let trash = self.write_trash(manifest, leader_epoch, items).await?;

        let change = async {
            let mut leaves = plan.before;
            leaves.extend(self.write_leaves(manifest, leader_epoch, &entries).await?);
            leaves.extend(plan.after);
            let root = self.write_root(manifest, leader_epoch, leaves, checkpoint).await?;
            let root = root.ok_or_else(|| TierError::Invalid("a swap without entries".into()))?;
            let kind = ManifestChangeKind::Swap { root, folded: plan.folded };
            self.commit(manifest, leader_epoch, kind).await
        };
        self.keep_or_drop(change.await, trash).await
    }

    /// Replaces the pages and the tail of the manifest with `leaves`, and moves `gone` to the trash.
    /// Replaced pages are left to the sweep.
    pub(crate) async fn replace(
        &self,
        manifest: &Manifest,
        leader_epoch: i32,
        leaves: Vec<Leaf>,
        gone: &[SegmentEntry],
    ) -> Result<(), TierError> {
        situation::reached("lost objects are replaced in a manifest");
        let items = gone.iter().map(trash_segment).collect();
        let trash = self.write_trash(manifest, leader_epoch, items).await?;
        let change = async {
            let mut pages = Vec::new();
            for leaf in leaves {
                match leaf {
                    Leaf::Kept(page) => pages.push(page),
                    Leaf::New(entries) => {
                        pages.extend(self.write_leaves(manifest, leader_epoch, &entries).await?);
                    }
                }
            }
            let checkpoint = manifest.cleaner_checkpoint();
            let root = self.write_root(manifest, leader_epoch, pages, checkpoint).await?;
            let root =
                root.ok_or_else(|| TierError::Invalid("no entries to put back".to_owned()))?;
            let kind = ManifestChangeKind::Replace { root, replaced: manifest.tail.len() };
            self.commit(manifest, leader_epoch, kind).await
        };
        self.keep_or_drop(change.await, trash).await
    }

    /// The objects that only `manifest` refers to once a new manifest has taken over its entries
    /// from `start_offset` on: its pages, and older segments.
    pub(crate) async fn superseded(
        &self,
        manifest: &Manifest,
        start_offset: i64,
    ) -> Result<Vec<TrashItem>, TierError> {
        let leaves = self.reader.leaves(manifest).await?;
        let mut items: Vec<TrashItem> =
            leaves.iter().map(|page| trash_page(TRASH_PAGE, page)).collect();
        items.extend(replaced_root(manifest));
        let mut older = cut(&manifest.tail, start_offset).0;
        for leaf in leaves.iter().filter(|leaf| leaf.start_offset < start_offset) {
            older.extend(cut(&self.reader.entries(manifest.tp, leaf).await?, start_offset).0);
        }
        items.extend(older.iter().map(trash_segment));
        Ok(items)
    }

    /// Writes the pages of a manifest that is not in the metadata yet. Returns its root; `None`
    /// without entries.
    pub(crate) async fn write_new(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        version: i64,
        entries: &[SegmentEntry],
    ) -> Result<Option<RootEntry>, TierError> {
        let manifest = Manifest {
            tp,
            version,
            log_start_offset: 0,
            tiered_end_offset: 0,
            root: None,
            tail: Vec::new(),
            leaving_version: 0,
        };
        let leaves = self.write_leaves(&manifest, leader_epoch, entries).await?;
        let checkpoint = manifest.root_checkpoint().with(entries);
        self.write_root(&manifest, leader_epoch, leaves, checkpoint).await
    }

    /// The checkpoint of a pass that ended at `clean_end` with the object `last`.
    async fn clean_up_to(
        &self,
        manifest: &Manifest,
        clean_end: i64,
        last: &SegmentEntry,
    ) -> Result<CleanerCheckpoint, TierError> {
        let mut checkpoint = CleanerCheckpoint::at(clean_end).with([last]);
        let pages_end = manifest.root.as_ref().map_or(0, |root| root.end_offset);
        let mut next = last.end_offset;
        while next < pages_end
            && let Some(entry) = self.reader.entry_at(manifest, next).await?
        {
            checkpoint = checkpoint.with([&entry]);
            next = entry.end_offset;
        }
        Ok(checkpoint)
    }

    /// Pages of level 0 with these entries.
    async fn write_leaves(
        &self,
        manifest: &Manifest,
        leader_epoch: i32,
        entries: &[SegmentEntry],
    ) -> Result<Vec<PageRef>, TierError> {
        let mut leaves = Vec::new();
        for page in entries.chunks(self.options.page_entries_max.max(1)) {
            let page = Page::Entries(page.to_vec());
            leaves.push(self.write_page(manifest, leader_epoch, &page).await?);
        }
        Ok(leaves)
    }

    /// A root over pages of level 0: the only one itself, or a page of level 1.
    async fn write_root(
        &self,
        manifest: &Manifest,
        leader_epoch: i32,
        mut leaves: Vec<PageRef>,
        checkpoint: CleanerCheckpoint,
    ) -> Result<Option<RootEntry>, TierError> {
        let mut root = match leaves.len() {
            0 => return Ok(None),
            1 => leaves.remove(0),
            _ => self.write_page(manifest, leader_epoch, &Page::Pages(leaves)).await?,
        };
        checkpoint.write_to(&mut root);
        Ok(Some(RootEntry {
            start_offset: root.start_offset,
            end_offset: root.end_offset,
            root: format::encode_versioned(&root)?,
        }))
    }

    /// Writes a page, and verifies it by reading it back, bypassing all caches.
    async fn write_page(
        &self,
        manifest: &Manifest,
        leader_epoch: i32,
        page: &Page,
    ) -> Result<PageRef, TierError> {
        let identity = PageIdentity {
            tp: manifest.tp,
            leader_epoch,
            version: manifest.version + 1,
            id: self.ids.next(),
        };
        let (reference, stored) = page.encode(identity)?;
        let key = self.reader.page_key(manifest.tp, &reference);
        self.put(&key, stored).await?;
        let read_back = load_page(self.store.as_ref(), manifest.tp, &reference, &key).await?;
        if read_back != *page {
            return Err(TierError::corrupt("page", &key, "it differs from what was written"));
        }
        Ok(reference)
    }

    /// Writes the list of what the next change of `manifest` removes, and returns its key.
    pub(crate) async fn write_trash(
        &self,
        manifest: &Manifest,
        leader_epoch: i32,
        items: Vec<TrashItem>,
    ) -> Result<Option<Path>, TierError> {
        let (version, delay) = (manifest.version + 1, self.options.trash_retention);
        self.write_list(manifest.tp, leader_epoch, version, delay, items).await
    }

    /// Writes a list of objects that no manifest refers to from `version` on, and that are due
    /// after `delay`.
    pub(crate) async fn write_list(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        version: i64,
        delay: Duration,
        items: Vec<TrashItem>,
    ) -> Result<Option<Path>, TierError> {
        if items.is_empty() {
            return Ok(None);
        }
        let now = self.clock.unix_millis();
        let due_ms = now.saturating_add(i64::try_from(delay.as_millis()).unwrap_or(i64::MAX));
        let list = TrashList {
            topic_id: tp.topic_id,
            partition: tp.partition,
            removed_at_ms: now,
            due_ms,
            version,
            items,
        };
        let key = self.keys.trash(tp, due_ms, leader_epoch, self.ids.next());
        let stored = format::encode_trash(&list)?;
        self.put(&key, stored.clone()).await?;
        if get_all(self.store.as_ref(), &key, stored.len() as u64).await? != stored {
            return Err(TierError::corrupt("trash list", &key, "it differs from what was written"));
        }
        Ok(Some(key))
    }

    async fn put(&self, key: &Path, stored: Bytes) -> Result<(), TierError> {
        self.store
            .put(key, stored.into())
            .await
            .map(|_| ())
            .map_err(|error| classify("put", key, error))
    }

    /// Deletes the trash list of a change that certainly did not happen. Otherwise the list is
    /// kept: its items are looked up in the manifest again before anything is deleted.
    async fn keep_or_drop(
        &self,
        change: Result<i64, TierError>,
        trash: Option<Path>,
    ) -> Result<(), TierError> {
        match change {
            Ok(_) => Ok(()),
            Err(error @ TierError::CommitUnknown { .. }) => Err(error),
            Err(error) => {
                if let Some(key) = trash
                    && let Err(leftover) = self.store.delete(&key).await
                {
                    tracing::debug!(%key, error = %leftover, "failed to delete an unused trash list");
                }
                Err(error)
            }
        }
    }

    async fn commit(
        &self,
        manifest: &Manifest,
        leader_epoch: i32,
        kind: ManifestChangeKind,
    ) -> Result<i64, TierError> {
        let change = ManifestChange {
            leader_epoch,
            expected_tiered_end_offset: manifest.tiered_end_offset,
            expected_version: manifest.version,
            kind,
        };
        check_change(manifest, &change)?;
        // The objects may have been written to a directory that is no longer mounted.
        self.ownership.confirm().await?;
        match self.log.commit(manifest.tp, change).await? {
            CommitOutcome::Committed { version } => {
                // Trash lists and pages were written for this version.
                debug_assert_eq!(version, manifest.version + 1, "I19: {}", manifest.tp);
                Ok(version)
            }
            CommitOutcome::Conflict => {
                Err(TierError::Conflict { tp: manifest.tp, expected_version: manifest.version })
            }
            CommitOutcome::Fenced => {
                situation::reached("a former leader tries to change a manifest");
                Err(TierError::Fenced { tp: manifest.tp, leader_epoch })
            }
        }
    }
}

/// Invariants 1 and 4 of the module, once more before every commit.
fn check_change(manifest: &Manifest, change: &ManifestChange) -> Result<(), TierError> {
    let tail_end = |n: usize| manifest.tail.get(n.wrapping_sub(1)).map(|entry| entry.end_offset);
    let old_root_end = manifest.root.as_ref().map(|root| root.end_offset);
    let good = match &change.kind {
        ManifestChangeKind::Append(entry) => {
            let continues = entry.base_offset == manifest.tiered_end_offset
                || (manifest.is_empty()
                    && entry.base_offset > manifest.tiered_end_offset
                    && entry.base_offset <= manifest.log_start_offset);
            continues && entry.end_offset > entry.base_offset
        }
        ManifestChangeKind::Fold { root, folded } => {
            Some(root.start_offset) == manifest.start_offset()
                && Some(root.end_offset) == tail_end(*folded)
        }
        ManifestChangeKind::Replace { root, replaced } => {
            let start = manifest.start_offset().unwrap_or(manifest.tiered_end_offset);
            root.start_offset <= start.max(manifest.log_start_offset)
                && root.end_offset >= manifest.tiered_end_offset
                && *replaced == manifest.tail.len()
        }
        ManifestChangeKind::Swap { root, folded } => {
            let start = manifest.start_offset().unwrap_or(manifest.tiered_end_offset);
            root.start_offset <= start.max(manifest.log_start_offset)
                && Some(root.end_offset) == tail_end(*folded).or(old_root_end)
        }
        ManifestChangeKind::Trim { root, removed } => {
            let pages_end = match root {
                Some(root) => Some(root.end_offset) == old_root_end && *removed == 0,
                None => old_root_end.is_none_or(|end| end <= manifest.log_start_offset),
            };
            pages_end && tail_end(*removed).is_none_or(|end| end <= manifest.log_start_offset)
        }
        ManifestChangeKind::HasLeft => manifest.leaving_version > 0,
        ManifestChangeKind::Leave { .. } | ManifestChangeKind::Stay => true,
    };
    if good {
        Ok(())
    } else {
        Err(TierError::Hole { tp: manifest.tp, offset: manifest.tiered_end_offset })
    }
}

/// The root page that a change replaces, if it is not a page of level 0: those are accounted for on
/// their own.
fn replaced_root(manifest: &Manifest) -> Option<TrashItem> {
    manifest.root.as_ref().filter(|root| root.level > 0).map(|root| trash_page(TRASH_PAGE, root))
}

fn trash_page(kind: i8, page: &PageRef) -> TrashItem {
    TrashItem {
        kind,
        id: page.page_id,
        leader_epoch: page.leader_epoch,
        number: page.version,
        level: page.level,
        end_offset: page.end_offset,
        bytes: if kind == TRASH_LEAF { page.object_bytes } else { i64::from(page.page_bytes) },
    }
}

fn trash_segment(entry: &SegmentEntry) -> TrashItem {
    TrashItem {
        kind: if entry.topic_id == Uuid::ZERO { TRASH_SEGMENT } else { TRASH_SHARED },
        id: entry.object_id,
        leader_epoch: entry.leader_epoch,
        number: entry.base_offset,
        level: 0,
        end_offset: entry.end_offset,
        bytes: entry.object_bytes,
    }
}

/// The partition of a list, for checks.
pub(crate) fn partition_of(list: &TrashList) -> TopicPartition {
    TopicPartition { topic_id: list.topic_id, partition: list.partition }
}
