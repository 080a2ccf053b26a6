//! Keeps track of damage in the store, and repairs it.

use std::collections::HashSet;

use object_store::path::Path;
use strandline_protocol::{TopicPartition, Uuid};

use super::Tier;
use crate::error::TierError;
use crate::format::SegmentEntry;
use crate::repair::{Copies, Repair, Repaired, Spares, is_damage};
use crate::store::CurrentBucket;

impl Tier {
    /// Replaces the damaged and missing pages and objects of which every offset has a copy. Only the
    /// leader calls it. With a `bucket`, old versions count as copies.
    ///
    /// # Errors
    /// As [`Self::upload`]. What was replaced until then stays so.
    pub async fn repair(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        copies: &dyn Copies,
        bucket: Option<&CurrentBucket>,
    ) -> Result<Repaired, TierError> {
        let _writing = self.writes.begin(tp.topic_id);
        self.claim().await?;
        // An unmounted directory has no objects either.
        self.confirm().await?;
        // A copy is chosen by how far the store is compacted, which must not change meanwhile.
        let _rewriting = self.rewriting.begin(tp).await;
        let (uploader, trash) = (&self.uploader, &*self.trash);
        Repair { tier: self, uploader, trash, bucket, copies, tp, leader_epoch }.run().await
    }

    /// The objects of a partition, and of the `origins` of a clone, that its manifest does not have.
    ///
    /// # Errors
    /// `Store` if the store fails.
    pub async fn spares(&self, tp: TopicPartition, origins: &[Uuid]) -> Result<Spares, TierError> {
        Spares::list(&self.trash, tp, origins).await
    }

    /// Has the repair check that the objects of a partition exist.
    pub fn request_repair(&self, tp: TopicPartition) {
        self.manifests().damaged().suspect(tp);
    }

    /// Has the repair verify these objects or pages. Until then, their records stay on the disk.
    pub fn suspect(&self, tp: TopicPartition, ids: impl IntoIterator<Item = Uuid>) {
        for id in ids {
            self.manifests().damaged().insert(tp, id);
        }
    }

    /// Suspects the object or page that an error names as damaged.
    pub(crate) fn note_damage(&self, tp: TopicPartition, error: &TierError) {
        let key = match error {
            TierError::Corrupt { key, .. } | TierError::ObjectMissing { key, .. } => key,
            TierError::Store(fault) if is_damage(error) => &fault.key,
            _ => return,
        };
        let key = Path::from(&**key);
        // The object of a clone may be in the folder of its origin.
        let home = key.parts().nth(1).and_then(|topic_id| topic_id.as_ref().parse().ok());
        let parsed = home.and_then(|home| self.trash.keys.parse_in(home, &key));
        self.suspect(tp, parsed.map(|(_, key)| key.id()));
    }

    /// Waits for partitions in which something new is suspected. Cancel safe.
    pub async fn suspected_partitions(&self) -> HashSet<TopicPartition> {
        self.manifests().damaged().take_new().await
    }

    /// Whether an object or page of a partition is suspected, or known to be damaged.
    pub fn is_suspected(&self, tp: TopicPartition) -> bool {
        !self.manifests().damaged().of(tp).is_empty()
    }

    /// Forgets the suspicions about a partition that is no longer on this broker.
    pub fn forget_damage(&self, tp: TopicPartition) {
        let damaged = self.manifests().damaged();
        damaged.of(tp).iter().for_each(|id| damaged.remove(tp, id));
    }

    /// Verifies the suspected objects and pages of a partition, and returns those that are damaged.
    ///
    /// # Errors
    /// `Store` if the store fails.
    pub async fn confirm_damage(&self, tp: TopicPartition) -> Result<Vec<Uuid>, TierError> {
        let suspected = self.manifests().damaged().of(tp);
        if suspected.is_empty() {
            return Ok(Vec::new());
        }
        let pages = self.verify_pages(tp, |id| suspected.contains(id)).await?;
        let entries = self.verify_suspected(tp, &suspected, self.live_entries(tp).await?).await?;
        let pages = pages.iter().map(|(page, _)| page.page_id);
        Ok(pages.chain(entries.iter().map(|entry| entry.object_id)).collect())
    }

    /// The objects in readable pages that are missing, or suspected and damaged.
    pub(crate) async fn damaged_entries(
        &self,
        tp: TopicPartition,
    ) -> Result<Vec<SegmentEntry>, TierError> {
        let mut suspected = self.manifests().damaged().of(tp);
        let entries = self.live_entries(tp).await?;
        let missing = self.missing_entries(tp, entries.clone()).await?;
        suspected.extend(missing.iter().map(|entry| entry.object_id));
        self.verify_suspected(tp, &suspected, entries).await
    }

    async fn live_entries(&self, tp: TopicPartition) -> Result<Vec<SegmentEntry>, TierError> {
        let log_start = self.manifests().manifest(tp)?.log_start_offset;
        let (mut pages, mut all) = (self.segment_pages(tp).starting_at(log_start), Vec::new());
        while let Some(entries) = pages.next_readable().await? {
            all.extend(entries);
        }
        Ok(all)
    }

    /// Returns the damaged ones of the `suspected` entries, and forgets all other suspicions but
    /// those about pages.
    async fn verify_suspected(
        &self,
        tp: TopicPartition,
        suspected: &HashSet<Uuid>,
        entries: Vec<SegmentEntry>,
    ) -> Result<Vec<SegmentEntry>, TierError> {
        let (mut cleared, mut damaged) = (suspected.clone(), Vec::new());
        for entry in entries.into_iter().filter(|entry| suspected.contains(&entry.object_id)) {
            match self.verify(tp, &entry).await {
                Err(error) if is_damage(&error) => {
                    cleared.remove(&entry.object_id);
                    damaged.push(entry);
                }
                Err(error) if error.is_archived() => {}
                verified => verified?,
            }
        }
        for page in self.live_pages(tp).await? {
            cleared.remove(&page.page_id);
        }
        cleared.iter().for_each(|id| self.manifests().damaged().remove(tp, id));
        Ok(damaged)
    }
}
