//! The objects of a partition that its manifest does not refer to: those in the trash, such as the
//! sources of a merge, and orphans.

use std::sync::Arc;

use futures::FutureExt as _;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use strandline_protocol::record_batch::RecordBatch;
use strandline_protocol::{TopicPartition, Uuid};

use super::salvage::{Salvage, Salvaged, StoredObject};
use super::unless_damaged;
use crate::error::TierError;
use crate::format::SegmentEntry;
use crate::inspect::read_entry;
use crate::object::ParsedKey;
use crate::trash::Trash;

const CONCURRENT_READS: usize = 16;

/// Spare objects. They may belong to another history, and be compacted to any extent.
pub struct Spares {
    trash: Arc<Trash>,
    tp: TopicPartition,
    entries: Vec<SegmentEntry>,
}

impl std::fmt::Debug for Spares {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Spares").field("tp", &self.tp).finish_non_exhaustive()
    }
}

impl Spares {
    pub(crate) async fn list(
        trash: &Arc<Trash>,
        tp: TopicPartition,
        origins: &[Uuid],
    ) -> Result<Self, TierError> {
        let (manifest, mut spare) = (trash.reader.manifest(tp)?, Vec::new());
        let mut is_readable = true;
        for listed in segments_of(trash, tp, origins).await? {
            // One attempt is enough for the objects of a lost page.
            let is_paged = manifest.tail_entry(listed.base_offset).is_none();
            let current = match is_readable || !is_paged {
                true => unless_damaged(trash.reader.entry_at(&manifest, listed.base_offset).await)?,
                false => None,
            };
            is_readable &= current.is_some();
            let is_used = current.flatten().is_some_and(|it| it.object_id == listed.object_id);
            let is_later =
                listed.topic_id != Uuid::ZERO && listed.base_offset >= manifest.tiered_end_offset;
            spare.extend((!is_used && !is_later).then_some(listed));
        }
        Ok(Self { trash: Arc::clone(trash), tp, entries: read_entries(trash, tp, &spare).await? })
    }

    /// The next offset after `offset` at which one of them begins.
    #[must_use]
    pub fn next_offset(&self, offset: i64) -> i64 {
        let starts = self.entries.iter().map(|entry| entry.base_offset);
        starts.filter(|start| *start > offset).min().unwrap_or(i64::MAX)
    }

    /// From each object that holds `offset` intact, some batches from there on.
    ///
    /// # Errors
    /// `Store` if the store fails.
    pub async fn read(&self, offset: i64) -> Result<Vec<Vec<RecordBatch>>, TierError> {
        let mut found = Vec::new();
        for entry in
            self.entries.iter().filter(|it| (it.base_offset..it.end_offset).contains(&offset))
        {
            let key = self.trash.keys.object(self.tp, entry);
            let stored =
                StoredObject::open(&self.trash.store, key, None, entry.object_bytes).await?;
            let mut salvage = Salvage::open(stored, entry.clone()).await?;
            salvage.seek(offset).await?;
            loop {
                match salvage.next().await? {
                    Salvaged::Batches(mut batches) => {
                        batches.retain(|batch| batch.header().end_offset() > offset);
                        if !batches.is_empty() {
                            found.push(batches);
                            break;
                        }
                    }
                    Salvaged::Unproven(_) => {}
                    Salvaged::Unreadable(end) if end <= offset => {}
                    Salvaged::Unreadable(_) | Salvaged::End => break,
                }
            }
        }
        Ok(found)
    }
}

/// The segment objects of a partition and of its origins, with only what their keys tell.
pub(super) async fn segments_of(
    trash: &Trash,
    tp: TopicPartition,
    origins: &[Uuid],
) -> Result<Vec<SegmentEntry>, TierError> {
    let mut found = Vec::new();
    for home in std::iter::once(&tp.topic_id).chain(origins) {
        let topic_id = if *home == tp.topic_id { Uuid::ZERO } else { *home };
        for (_, listed) in trash.list_partition(TopicPartition { topic_id: *home, ..tp }).await? {
            if let ParsedKey::Segment { base_offset, leader_epoch, id: object_id } = listed.key {
                let named =
                    SegmentEntry { object_id, leader_epoch, base_offset, ..Default::default() };
                found.push(SegmentEntry { topic_id, ..named });
            }
        }
    }
    Ok(found)
}

/// The whole entries of those of the `listed` objects whose footers can be read.
pub(super) async fn read_entries(
    trash: &Trash,
    tp: TopicPartition,
    listed: &[SegmentEntry],
) -> Result<Vec<SegmentEntry>, TierError> {
    let read = |listed: &SegmentEntry| {
        let (key, topic_id, id) =
            (trash.keys.object(tp, listed), listed.topic_id, listed.object_id);
        async move {
            let entry = unless_damaged(read_entry(trash.store.as_ref(), &key).await)?;
            let entry = entry.filter(|entry| entry.object_id == id);
            Ok::<_, TierError>(entry.map(|entry| SegmentEntry { topic_id, ..entry }))
        }
        .boxed()
    };
    let reads =
        stream::iter(listed.iter().map(read).collect::<Vec<_>>()).buffered(CONCURRENT_READS);
    Ok(reads.try_collect::<Vec<_>>().await?.into_iter().flatten().collect())
}
