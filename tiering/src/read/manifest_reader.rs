//! Looks entries up in manifests; pages are cached.

use std::sync::Arc;

use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use parking_lot::Mutex;
use strandline_cache::BoundedCache;
use strandline_protocol::record_batch::CLOCK_LEAD_MAX_MS;
use strandline_protocol::{TopicPartition, Uuid};

use super::single_flight::SingleFlight;
use crate::damaged::DamagedObjects;
use crate::error::{TierError, reread_if_corrupt};
use crate::format::{PageRef, SegmentEntry};
use crate::manifest::{Manifest, Page};
use crate::manifest_log::ManifestLog;
use crate::object::{Keys, ParsedKey};
use crate::store::classify::classify;
use crate::store::get_all;

/// Maximum stored size of a page, far above what is ever written.
const PAGE_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// Decoded manifests kept; each is small.
const MANIFESTS_MAX: usize = 16 * 1024;

/// Manifests and their pages.
pub(crate) struct ManifestReader {
    store: Arc<dyn ObjectStore>,
    keys: Keys,
    log: Arc<dyn ManifestLog>,
    manifests: Mutex<BoundedCache<TopicPartition, Arc<Manifest>>>,
    pages: Arc<Mutex<BoundedCache<Uuid, Arc<Page>>>>,
    flights: SingleFlight<Uuid, Arc<Page>>,
    damaged: DamagedObjects,
}

impl ManifestReader {
    pub(crate) fn new(
        store: Arc<dyn ObjectStore>,
        keys: Keys,
        log: Arc<dyn ManifestLog>,
        page_cache_bytes: usize,
    ) -> Self {
        Self {
            store,
            keys,
            log,
            manifests: Mutex::new(BoundedCache::new(MANIFESTS_MAX)),
            pages: Arc::new(Mutex::new(BoundedCache::new(page_cache_bytes))),
            flights: SingleFlight::new(),
            damaged: DamagedObjects::default(),
        }
    }

    /// The manifest as committed now. Holding it pins its version: the objects it refers to stay
    /// for `tier.trash.retention` at least.
    pub(crate) fn manifest(&self, tp: TopicPartition) -> Result<Arc<Manifest>, TierError> {
        let state = self.log.state(tp);
        if let Some(known) = self.manifests.lock().get(&tp)
            && known.version == state.version
            && known.log_start_offset == state.log_start_offset
            && known.tiered_end_offset == state.tiered_end_offset
        {
            return Ok(known);
        }
        let manifest = Arc::new(Manifest::decode(tp, &state)?);
        self.manifests.lock().insert(tp, Arc::clone(&manifest), 1);
        Ok(manifest)
    }

    /// A page, from memory or from the store.
    pub(crate) async fn page(
        &self,
        tp: TopicPartition,
        reference: &PageRef,
    ) -> Result<Arc<Page>, TierError> {
        if let Some(page) = self.pages.lock().get(&reference.page_id) {
            return Ok(page);
        }
        let key = self.page_key(tp, reference);
        let flight = self.flights.join(reference.page_id, || {
            let (store, pages, reference) =
                (Arc::clone(&self.store), Arc::clone(&self.pages), reference.clone());
            async move {
                let page =
                    reread_if_corrupt(|| load_page(store.as_ref(), tp, &reference, &key)).await?;
                let page = Arc::new(page);
                pages.lock().insert(reference.page_id, Arc::clone(&page), page.weight());
                Ok(page)
            }
        });
        flight.await
    }

    /// The entry that covers `offset`.
    pub(crate) async fn entry_at(
        &self,
        manifest: &Manifest,
        offset: i64,
    ) -> Result<Option<SegmentEntry>, TierError> {
        if let Some(entry) = manifest.tail_entry(offset) {
            return Ok(Some(entry.clone()));
        }
        let mut reference = match &manifest.root {
            Some(root) if (root.start_offset..root.end_offset).contains(&offset) => root.clone(),
            _ => return Ok(None),
        };
        loop {
            match self.page(manifest.tp, &reference).await?.as_ref() {
                Page::Entries(entries) => {
                    let after = entries.partition_point(|entry| entry.base_offset <= offset);
                    return Ok(entries[..after]
                        .last()
                        .filter(|entry| offset < entry.end_offset)
                        .cloned());
                }
                Page::Pages(pages) => {
                    let after = pages.partition_point(|page| page.start_offset <= offset);
                    let Some(next) = pages[..after].last() else {
                        return Ok(None);
                    };
                    self.descend(&mut reference, next)?;
                }
            }
        }
    }

    /// The first entry at or above `offset` that holds a record with at least this timestamp, or may
    /// hold one because its batches have no largest timestamp.
    pub(crate) async fn entry_by_timestamp(
        &self,
        manifest: &Manifest,
        timestamp: i64,
        offset: i64,
    ) -> Result<Option<SegmentEntry>, TierError> {
        let matches = |end: i64, max: i64| end > offset && (max >= timestamp || max < 0);
        let may_hold = |entry: &&SegmentEntry| {
            let is_recent = entry.created_at_ms.saturating_add(CLOCK_LEAD_MAX_MS) >= timestamp;
            matches(entry.end_offset, entry.max_timestamp)
                && (entry.max_timestamp >= 0 || is_recent)
        };
        let mut next =
            manifest.root.clone().filter(|root| matches(root.end_offset, root.max_timestamp));
        let mut waiting: Vec<PageRef> = Vec::new();
        while let Some(reference) = next {
            match self.page(manifest.tp, &reference).await?.as_ref() {
                Page::Entries(entries) => {
                    if let Some(entry) = entries.iter().find(may_hold) {
                        return Ok(Some(entry.clone()));
                    }
                }
                Page::Pages(pages) => {
                    let matching = pages
                        .iter()
                        .rev()
                        .filter(|page| matches(page.end_offset, page.max_timestamp));
                    waiting.extend(matching.cloned());
                    if waiting.iter().any(|page| page.level >= reference.level) {
                        return Err(TierError::corrupt(
                            "page",
                            self.page_key(manifest.tp, &reference),
                            "a child page is not on a lower level than its parent",
                        ));
                    }
                }
            }
            next = waiting.pop();
        }
        Ok(manifest.tail.iter().find(may_hold).cloned())
    }

    /// The pages of level 0, in order.
    pub(crate) async fn leaves(&self, manifest: &Manifest) -> Result<Vec<PageRef>, TierError> {
        let Some(root) = &manifest.root else {
            return Ok(Vec::new());
        };
        match self.page(manifest.tp, root).await?.as_ref() {
            Page::Entries(_) => Ok(vec![root.clone()]),
            Page::Pages(pages) => Ok(pages.clone()),
        }
    }

    /// The entries of a page of level 0.
    pub(crate) async fn entries(
        &self,
        tp: TopicPartition,
        leaf: &PageRef,
    ) -> Result<Vec<SegmentEntry>, TierError> {
        match self.page(tp, leaf).await?.as_ref() {
            Page::Entries(entries) => Ok(entries.clone()),
            Page::Pages(_) => Err(TierError::corrupt(
                "page",
                self.page_key(tp, leaf),
                "the tree has more than two levels",
            )),
        }
    }

    /// Whether a manifest refers to the segment or page with this key.
    pub(crate) async fn refers_to(
        &self,
        manifest: &Manifest,
        key: &ParsedKey,
    ) -> Result<bool, TierError> {
        match (*key, &manifest.root) {
            (ParsedKey::Segment { base_offset, id, .. }, _) => {
                let entry = self.entry_at(manifest, base_offset).await?;
                Ok(entry.is_some_and(|entry| entry.object_id == id))
            }
            (ParsedKey::Page { id, .. }, Some(root)) if root.page_id == id => Ok(true),
            (ParsedKey::Page { id, level: 0, .. }, Some(root)) if root.level > 0 => {
                let root = self.page(manifest.tp, root).await?;
                Ok(matches!(&*root, Page::Pages(pages) if pages.iter().any(|p| p.page_id == id)))
            }
            _ => Ok(false),
        }
    }

    /// Checks that the object of an entry is in the store, bypassing all caches.
    ///
    /// # Errors
    /// `ObjectMissing` if it is not there, `Corrupt` if it has another size or was found damaged,
    /// `Store` if the store fails.
    pub(crate) async fn check_stored(
        &self,
        tp: TopicPartition,
        entry: &SegmentEntry,
    ) -> Result<(), TierError> {
        if self.damaged.contains(&entry.object_id) {
            let key = self.keys.object(tp, entry);
            return Err(TierError::corrupt("object", key, "it was found damaged"));
        }
        self.check_length(tp, entry).await
    }

    /// Checks that the object of an entry exists and has its length, without reading it.
    pub(crate) async fn check_length(
        &self,
        tp: TopicPartition,
        entry: &SegmentEntry,
    ) -> Result<(), TierError> {
        let key = self.keys.object(tp, entry);
        let meta = match self.store.head(&key).await {
            Ok(meta) => meta,
            Err(object_store::Error::NotFound { .. }) => {
                let key = key.to_string();
                return Err(TierError::ObjectMissing { tp, key });
            }
            Err(error) => return Err(classify("head", &key, error)),
        };
        if i64::try_from(meta.size) == Ok(entry.object_bytes) {
            return Ok(());
        }
        let detail = format!("{} bytes instead of {}", meta.size, entry.object_bytes);
        Err(TierError::corrupt("length", key, detail))
    }

    /// Objects that [`Self::check_stored`] refuses.
    pub(crate) fn damaged(&self) -> &DamagedObjects {
        &self.damaged
    }

    /// Key of a page.
    pub(crate) fn page_key(&self, tp: TopicPartition, page: &PageRef) -> Path {
        self.keys.page(tp, page.version, page.leader_epoch, page.level, page.page_id)
    }

    fn descend(&self, reference: &mut PageRef, next: &PageRef) -> Result<(), TierError> {
        if next.level >= reference.level {
            return Err(TierError::corrupt(
                "page",
                next.page_id,
                "a child page is not on a lower level than its parent",
            ));
        }
        *reference = next.clone();
        Ok(())
    }
}

/// Reads and checks a page, bypassing all caches.
pub(crate) async fn load_page(
    store: &dyn ObjectStore,
    tp: TopicPartition,
    reference: &PageRef,
    key: &Path,
) -> Result<Page, TierError> {
    let stored = get_all(store, key, PAGE_BYTES_MAX).await?;
    Page::decode(tp, reference, key, &stored)
}
