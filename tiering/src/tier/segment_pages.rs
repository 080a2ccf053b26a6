//! All entries of a manifest, some at a time.

use strandline_protocol::TopicPartition;

use super::Tier;
use crate::error::TierError;
use crate::format::SegmentEntry;

/// Reads the entries of a partition in order.
#[derive(Debug)]
pub struct SegmentPages<'a> {
    tier: &'a Tier,
    tp: TopicPartition,
    next: i64,
}

impl SegmentPages<'_> {
    /// Skips the entries that end at or below `offset`.
    #[must_use]
    pub fn starting_at(self, offset: i64) -> Self {
        Self { next: offset, ..self }
    }

    /// The next entries; `None` after the last one.
    ///
    /// # Errors
    /// `Store` or `Corrupt` if a manifest page cannot be read. The next call continues after it.
    pub async fn next(&mut self) -> Result<Option<Vec<SegmentEntry>>, TierError> {
        let (manifests, from) =
            (self.tier.manifests(), std::mem::replace(&mut self.next, i64::MAX));
        if from == i64::MAX {
            return Ok(None);
        }
        let manifest = manifests.manifest(self.tp)?;
        let mut entries = manifest.tail.clone();
        if let Some(root) = manifest.root.as_ref().filter(|root| root.end_offset > from) {
            self.next = root.end_offset;
            let leaves = manifests.leaves(&manifest).await?;
            if let Some(leaf) = leaves.iter().find(|leaf| leaf.end_offset > from) {
                self.next = leaf.end_offset;
                entries = manifests.entries(self.tp, leaf).await?;
            }
        }
        entries.retain(|entry| entry.end_offset > from);
        Ok(Some(entries).filter(|entries| !entries.is_empty()))
    }

    /// As [`Self::next`], but passes over damaged pages, which are reported to the repair.
    ///
    /// # Errors
    /// `Store` if the store fails.
    pub async fn next_readable(&mut self) -> Result<Option<Vec<SegmentEntry>>, TierError> {
        loop {
            match self.next().await {
                Err(error) if crate::repair::is_damage(&error) => {
                    self.tier.note_damage(self.tp, &error)
                }
                entries => return entries,
            }
        }
    }
}

impl Tier {
    /// All entries of a partition, in memory that does not grow with their number.
    pub fn segment_pages(&self, tp: TopicPartition) -> SegmentPages<'_> {
        SegmentPages { tier: self, tp, next: 0 }
    }
}
