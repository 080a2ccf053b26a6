//! Replaces the damaged and lost objects and pages of a partition.
//!
//! ```text
//! page:    the cache │ an old version │ the footers of its objects               `pages`
//! object:  an old version │ its own batches, in the blocks that are intact       `salvage`
//!          └─ what is missing then: `Copies`, such as replicas and `Spares`      `walk`
//! ```
//!
//! An object is walked twice. The first walk only finds out whether every offset has a copy, so
//! that nothing is written otherwise. A replacement has the end of the damaged object, because
//! compaction relies on the ends.

mod pages;
mod salvage;
mod spares;
mod walk;

use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::sync::Arc;

use async_trait::async_trait;
use strandline_protocol::record_batch::RecordBatch;
use strandline_protocol::{TopicPartition, Uuid};

use self::salvage::{Salvage, StoredObject};
pub use self::spares::Spares;
use self::walk::{Survey, Walk};
use crate::compaction::{CompactedSegment, Sources};
use crate::error::{ErrorKind, TierError};
use crate::format::{PageRef, SegmentEntry};
use crate::manifest::writer::Leaf;
use crate::manifest::{Manifest, Page};
use crate::segment_source::ProducersAtEnd;
use crate::store::CurrentBucket;
use crate::tier::Tier;
use crate::trash::Trash;
use crate::uploader::Uploader;

/// Attempts to commit while uploads and retention change the manifest as well.
const COMMITS_MAX: usize = 10;
/// Replacements in one commit, so that a long repair keeps what it has done.
const REPLACEMENTS_MAX: usize = 64;

/// Offsets that a copy of a log lacks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Missing {
    /// The offsets.
    pub offsets: Range<i64>,
    /// Another copy has to be compacted up to this offset, or it could bring back deleted records.
    /// 0 if the missing records were not compacted.
    pub clean_end: i64,
    /// Leader epochs with their start offsets, as far as the damaged copy knows them.
    pub epochs: Vec<(i32, i64)>,
    /// No missing record is newer.
    pub max_timestamp: i64,
    /// The topic whose object had them, if they are those of a clone.
    pub origin: Option<Uuid>,
    /// The transactions whose abort markers may be among the missing batches.
    pub transactions: Vec<CutTransaction>,
}

/// A transaction that reaches into a missing range.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CutTransaction {
    /// Its producer.
    pub producer_id: i64,
    /// Its first offset.
    pub first_offset: i64,
    /// The offset of its abort marker; `None` if its outcome is not known.
    pub abort_offset: Option<i64>,
}

/// What other copies have at the start of a missing range.
#[derive(Debug, Clone, PartialEq)]
pub enum Found {
    /// Verified, consecutive batches of the same history. The first begins at the start, and none
    /// ends after the range.
    Batches(Vec<RecordBatch>),
    /// Nothing below this offset, which is after the start.
    Gap(i64),
}

/// The other copies of one partition.
#[async_trait]
pub trait Copies: Send + Sync {
    /// Searches them for the start of a range.
    async fn find(&self, missing: &Missing) -> Found;

    /// As [`Self::find`], but a gap is neither reported nor filled, because the damaged object has
    /// batches there.
    async fn peek(&self, missing: &Missing) -> Found {
        self.find(missing).await
    }

    /// Whether a person has chosen to keep the batches that the damaged object has in a range, which
    /// may be another partition's. If not, [`Self::find`] replaces them. `None` leaves them as a gap.
    async fn keeps_unproven(&self, _missing: &Missing) -> Option<bool> {
        None
    }

    /// The producers at an offset, if a copy knows them.
    async fn producers(&self, end_offset: i64) -> Option<ProducersAtEnd>;

    /// The topics whose objects the partition may share, as a clone.
    fn origins(&self) -> Vec<Uuid> {
        Vec::new()
    }
}

/// What a repair has done.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Repaired {
    /// Objects and pages that were replaced.
    pub objects: usize,
    /// Offsets that other copies have supplied for them.
    pub offsets: u64,
    /// Objects and pages that stay damaged.
    pub left: usize,
}

/// The repair of one partition.
pub(crate) struct Repair<'a> {
    pub(crate) tier: &'a Tier,
    pub(crate) uploader: &'a Uploader,
    pub(crate) trash: &'a Trash,
    pub(crate) bucket: Option<&'a CurrentBucket>,
    pub(crate) copies: &'a dyn Copies,
    pub(crate) tp: TopicPartition,
    pub(crate) leader_epoch: i32,
}

/// What the next commit changes.
#[derive(Default)]
struct Changes {
    /// The contents of damaged pages, by their ids.
    pages: HashMap<Uuid, Page>,
    /// Damaged objects with their replacements, by their ids.
    objects: HashMap<Uuid, (SegmentEntry, Vec<SegmentEntry>)>,
}

/// A damaged object of which every offset has a copy.
struct Plan {
    entry: SegmentEntry,
    /// The intact old version that is read in its place.
    version: Option<String>,
    survey: Survey,
}

impl Repair<'_> {
    pub(crate) async fn run(&self) -> Result<Repaired, TierError> {
        let mut repaired = Repaired::default();
        Box::pin(self.repair_pages(&mut repaired)).await?;
        let mut entries =
            Box::pin(self.tier.damaged_entries(self.tp)).await?.into_iter().peekable();
        while entries.peek().is_some() {
            let mut plans = Vec::new();
            while plans.len() < REPLACEMENTS_MAX
                && let Some(entry) = entries.next()
            {
                match Box::pin(self.plan(entry)).await? {
                    Some(plan) => plans.push(plan),
                    None => repaired.left += 1,
                }
            }
            Box::pin(self.replace(HashMap::new(), plans, &mut repaired)).await?;
        }
        Ok(repaired)
    }

    async fn repair_pages(&self, repaired: &mut Repaired) -> Result<(), TierError> {
        let mut skipped = HashSet::new();
        loop {
            // The root comes first. Its leaves can be checked only once it is replaced.
            let damaged = self.tier.verify_pages(self.tp, |id| !skipped.contains(id)).await?;
            let Some((reference, _)) = damaged.into_iter().next() else { return Ok(()) };
            skipped.insert(reference.page_id);
            let (page, mut plans) = (self.recover_page(&reference).await?, Vec::new());
            let entries = match &page {
                Page::Entries(entries) => &entries[..],
                Page::Pages(_) => &[],
            };
            for lost in entries.iter().filter(|entry| entry.object_bytes == 0) {
                plans.push(self.plan(lost.clone()).await?);
            }
            match plans.into_iter().collect() {
                Some(plans) => {
                    self.replace([(reference.page_id, page)].into(), plans, repaired).await?;
                }
                None => repaired.left += 1,
            }
        }
    }

    fn manifest(&self) -> Result<Arc<Manifest>, TierError> {
        self.tier.manifests().manifest(self.tp)
    }

    /// The readable old versions of a key that have this length, the newest first.
    async fn old_versions(
        &self,
        key: &object_store::path::Path,
        bytes: i64,
    ) -> Result<Vec<String>, TierError> {
        match self.bucket {
            Some(bucket) if bytes > 0 => bucket.old_versions(key, bytes.unsigned_abs()).await,
            _ => Ok(Vec::new()),
        }
    }

    async fn salvage(
        &self,
        entry: &SegmentEntry,
        version: Option<String>,
    ) -> Result<Salvage, TierError> {
        let (store, key) = (&self.uploader.store, self.uploader.keys.object(self.tp, entry));
        let stored = StoredObject::open(store, key, version, entry.object_bytes).await?;
        Salvage::open(stored, entry.clone()).await
    }

    /// `None` if some of its offsets have no copy.
    async fn plan(&self, entry: SegmentEntry) -> Result<Option<Plan>, TierError> {
        let (key, mut version) = (self.uploader.keys.object(self.tp, &entry), None);
        for old in self.old_versions(&key, entry.object_bytes).await? {
            if self.salvage(&entry, Some(old.clone())).await?.is_whole().await? {
                version = Some(old);
                break;
            }
        }
        let survey = Walk::begin(self, &entry, version.clone()).await?.survey().await?;
        Ok(survey.map(|survey| Plan { entry, version, survey }))
    }

    /// Uploads the replacements, and commits them with the pages.
    async fn replace(
        &self,
        pages: HashMap<Uuid, Page>,
        plans: Vec<Plan>,
        repaired: &mut Repaired,
    ) -> Result<(), TierError> {
        let mut changes = Changes { pages, ..Changes::default() };
        let replacing = async {
            for plan in &plans {
                let new = changes.objects.entry(plan.entry.object_id);
                let (_, new) = new.or_insert_with(|| (plan.entry.clone(), Vec::new()));
                self.upload(plan, new).await?;
            }
            self.commit(&changes).await
        };
        let used = match replacing.await {
            // The sweep finds the objects if the commit is never applied.
            Err(error @ TierError::CommitUnknown { .. }) => return Err(error),
            used => used,
        };
        let new = changes.objects.values().flat_map(|(_, new)| new);
        for unused in new.filter(|it| !used.as_ref().is_ok_and(|ids| ids.contains(&it.object_id))) {
            self.uploader.delete_uncommitted(self.tp, unused).await;
        }
        used?;
        repaired.objects += changes.pages.len() + changes.objects.len();
        repaired.offsets += plans.iter().map(|plan| plan.survey.copied_offsets).sum::<u64>();
        let replaced = changes.pages.keys().chain(changes.objects.keys());
        replaced.for_each(|id| self.tier.manifests().damaged().remove(self.tp, id));
        Ok(())
    }

    async fn upload(&self, plan: &Plan, new: &mut Vec<SegmentEntry>) -> Result<(), TierError> {
        let mut walk = Walk::begin(self, &plan.entry, plan.version.clone()).await?;
        for &(end_offset, bytes) in &plan.survey.pieces {
            let base_offset = walk.offset();
            if end_offset <= base_offset {
                continue;
            }
            let data_bytes = i64::try_from(bytes).unwrap_or(i64::MAX);
            let source = SegmentEntry { base_offset, end_offset, data_bytes, ..plan.entry.clone() };
            let (segment, to) = CompactedSegment::new(Sources {
                entries: vec![source],
                leader_epochs: plan.survey.epochs.clone(),
                producers: walk.producers(end_offset).await?,
            });
            let put = self.uploader.put(self.tp, self.leader_epoch, Arc::new(segment), base_offset);
            let (entry, sent) = tokio::join!(Box::pin(put), Box::pin(walk.send(end_offset, to)));
            new.push(sent.and(entry)?);
        }
        Ok(())
    }

    /// Returns the ids of the objects in the rewritten pages.
    async fn commit(&self, changes: &Changes) -> Result<HashSet<Uuid>, TierError> {
        let mut left = COMMITS_MAX;
        while !changes.pages.is_empty() || !changes.objects.is_empty() {
            let manifest = self.manifest()?;
            let (leaves, gone) = self.changed_leaves(&manifest, changes).await?;
            let ids = leaves.iter().flat_map(Leaf::new_entries).map(|it| it.object_id).collect();
            if leaves.is_empty() {
                // Retention has passed everything, and trims it.
                break;
            }
            match self.uploader.writer.replace(&manifest, self.leader_epoch, leaves, &gone).await {
                Err(TierError::Conflict { .. }) if left > 0 => left -= 1,
                committed => return committed.map(|()| ids),
            }
        }
        Ok(HashSet::new())
    }

    /// The pages of level 0 after the changes, with the tail as the last one, and the objects that
    /// leave the manifest.
    async fn changed_leaves(
        &self,
        manifest: &Manifest,
        changes: &Changes,
    ) -> Result<(Vec<Leaf>, Vec<SegmentEntry>), TierError> {
        let (manifests, first, mut gone) =
            (self.tier.manifests(), manifest.first_offset(), Vec::new());
        let references = match manifest.root.as_ref().map(|it| (it, changes.pages.get(&it.page_id)))
        {
            Some((_, Some(Page::Pages(pages)))) => pages.clone(),
            Some((root, _)) if root.level == 0 || changes.pages.contains_key(&root.page_id) => {
                vec![root.clone()]
            }
            _ => manifests.leaves(manifest).await?,
        };
        let mut rewritten = |entries: Vec<SegmentEntry>| {
            let mut new = Vec::new();
            for entry in entries {
                match changes.objects.get(&entry.object_id) {
                    Some((_, replacements)) => new.extend_from_slice(replacements),
                    // A replacement begins at the log start, so nothing may precede it.
                    None if entry.end_offset <= first => {}
                    None => {
                        new.push(entry);
                        continue;
                    }
                }
                gone.extend((entry.object_bytes > 0).then_some(entry));
            }
            new.retain(|entry| entry.end_offset > first);
            Leaf::New(new)
        };
        let has_replaced = |page: &PageRef| {
            let offsets = page.start_offset..page.end_offset;
            changes.objects.values().any(|(old, _)| offsets.contains(&(old.end_offset - 1)))
        };
        let mut leaves = Vec::new();
        for page in references.into_iter().filter(|page| page.end_offset > first) {
            leaves.push(match changes.pages.get(&page.page_id) {
                Some(Page::Entries(entries)) => rewritten(entries.clone()),
                _ if has_replaced(&page) => rewritten(manifests.entries(self.tp, &page).await?),
                _ => Leaf::Kept(page),
            });
        }
        leaves.push(rewritten(manifest.tail.clone()));
        leaves.retain(|leaf| !matches!(leaf, Leaf::New(entries) if entries.is_empty()));
        Ok((leaves, gone))
    }
}

/// Whether the bytes are damaged or gone, as opposed to unreachable, or of a newer format.
pub(crate) fn is_damage(error: &TierError) -> bool {
    error.kind() == ErrorKind::Corrupt && !matches!(error, TierError::FormatFromTheFuture { .. })
}

/// `None` in place of an error about damage.
fn unless_damaged<T>(result: Result<T, TierError>) -> Result<Option<T>, TierError> {
    match result {
        Err(error) if is_damage(&error) => Ok(None),
        result => result.map(Some),
    }
}
