//! Recovers the contents of a damaged manifest page.

use std::cmp::Reverse;

use strandline_protocol::Uuid;

use super::salvage::StoredObject;
use super::spares::{read_entries, segments_of};
use super::{Repair, unless_damaged};
use crate::error::TierError;
use crate::format::{PageRef, SegmentEntry};
use crate::manifest::Page;
use crate::object::is_same_life;

/// Objects that the search for a page's entries tries.
const STEPS_MAX: usize = 1_000_000;

impl Repair<'_> {
    /// Offsets for which no object is found get an entry of 0 bytes, which must not be committed.
    pub(super) async fn recover_page(&self, page: &PageRef) -> Result<Page, TierError> {
        let manifests = self.tier.manifests();
        if let Some(cached) = unless_damaged(manifests.page(self.tp, page).await)? {
            return Ok(Page::clone(&cached));
        }
        let (key, bytes) = (manifests.page_key(self.tp, page), i64::from(page.page_bytes));
        for version in self.old_versions(&key, bytes).await? {
            let stored =
                StoredObject::open(&self.uploader.store, key.clone(), Some(version), bytes);
            let stored = stored.await?.read(0..bytes.unsigned_abs()).await?;
            if let Some(old) = unless_damaged(Page::decode(self.tp, page, &key, &stored))? {
                return Ok(old);
            }
        }
        let mut listed = segments_of(self.trash, self.tp, &self.copies.origins()).await?;
        listed.retain(|it| (page.start_offset..page.end_offset).contains(&it.base_offset));
        let mut found = read_entries(self.trash, self.tp, &listed).await?;
        found.retain(|it| it.end_offset <= page.end_offset);
        let in_trash = unless_damaged(self.trash.ids(self.tp).await)?.unwrap_or_default();
        found.sort_by_key(|it| {
            let age = Reverse((it.leader_epoch, it.created_at_ms));
            (it.base_offset, in_trash.contains(&it.object_id), age)
        });
        if let Some(entries) = exact_entries(page, &found) {
            return Ok(Page::Entries(entries));
        }
        // Only the page could tell that an object of a clone's origin, or of another life of the
        // cluster, has this history. Its batches are compared one by one instead.
        found.retain(|it| {
            let is_own =
                it.topic_id == Uuid::ZERO && is_same_life(it.leader_epoch, page.leader_epoch);
            is_own && it.leader_epoch <= page.leader_epoch && !in_trash.contains(&it.object_id)
        });
        let lost = |base_offset, end_offset| SegmentEntry {
            object_id: self.uploader.ids.next(),
            base_offset,
            end_offset,
            max_timestamp: page.max_timestamp,
            created_at_ms: self.uploader.clock.unix_millis(),
            ..SegmentEntry::default()
        };
        let (mut entries, mut next) = (Vec::new(), page.start_offset);
        for entry in found {
            if entry.base_offset >= next {
                entries.extend((entry.base_offset > next).then(|| lost(next, entry.base_offset)));
                next = entry.end_offset;
                entries.push(entry);
            }
        }
        entries.extend((next < page.end_offset).then(|| lost(next, page.end_offset)));
        Ok(Page::Entries(entries))
    }
}

/// Consecutive objects that have the range, number and stored size that the page's reference
/// records. That tells them from the sources of merges, from orphans, and from other histories.
/// `objects` are ordered by base offset, and then by preference.
fn exact_entries(page: &PageRef, objects: &[SegmentEntry]) -> Option<Vec<SegmentEntry>> {
    let first_at = |offset: i64| objects.partition_point(|it| it.base_offset < offset);
    let (mut chosen, mut bytes) = (Vec::<usize>::new(), 0);
    let mut candidate = first_at(page.start_offset);
    for _ in 0..STEPS_MAX {
        let next = chosen.last().map_or(page.start_offset, |last| objects[*last].end_offset);
        if (next, chosen.len() as i64, bytes) == (page.end_offset, page.entries, page.object_bytes)
        {
            return Some(chosen.into_iter().map(|at| objects[at].clone()).collect());
        }
        let has_room = (chosen.len() as i64) < page.entries && bytes < page.object_bytes;
        match objects.get(candidate).filter(|it| has_room && it.base_offset == next) {
            Some(object) => {
                chosen.push(candidate);
                (bytes, candidate) = (bytes + object.object_bytes, first_at(object.end_offset));
            }
            None => {
                let last = chosen.pop()?;
                (bytes, candidate) = (bytes - objects[last].object_bytes, last + 1);
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_totals_of_a_page_select_its_objects() {
        let object = |(base_offset, end_offset, object_bytes)| SegmentEntry {
            base_offset,
            end_offset,
            object_bytes,
            ..SegmentEntry::default()
        };
        // Two sources, the object that was merged from them, and an orphan beside the last object.
        let objects = [(0, 5, 50), (0, 9, 70), (5, 9, 40), (9, 12, 31), (9, 12, 30)].map(object);
        let sizes = |entries, object_bytes| {
            let page = PageRef { end_offset: 12, entries, object_bytes, ..PageRef::default() };
            let found = exact_entries(&page, &objects)?;
            Some(found.iter().map(|it| it.object_bytes).collect::<Vec<_>>())
        };
        assert_eq!(sizes(2, 100), Some(vec![70, 30]));
        assert_eq!(sizes(3, 121), Some(vec![50, 40, 31]));
        assert_eq!(sizes(2, 120), None);
    }
}
