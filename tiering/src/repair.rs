//! Repairs a partition whose objects are lost or damaged. Empty batches replace exactly the offsets
//! that cannot be read, so that readers continue after them. A merged object can reach into the
//! local log, which then supplies those batches.
//!
//! The whole manifest is rewritten, because its pages may be lost as well.

use std::ops::Range;
use std::sync::Arc;

use strandline_log::compaction::empty_batches;
use strandline_log::compaction::{batch_from, batch_until};
use strandline_protocol::TopicPartition;
use strandline_protocol::codec::Records;
use strandline_protocol::record_batch::RecordBatch;
use tokio::sync::mpsc;

use crate::compaction::{CompactedSegment, Piece, Sources};
use crate::error::{ErrorKind, TierError};
use crate::format::{self, PageRef, ProducerSnapshot, SegmentEntry};
use crate::manifest::Manifest;
use crate::read::{RemoteReader, Wanted};
use crate::segment_source::SegmentSource;
use crate::segment_source::{EpochStart, ProducersAtEnd};
use crate::uploader::Uploader;

/// Bytes that are copied at once.
const COPY_BYTES: usize = 4 << 20;

/// The repair of one partition.
pub(crate) struct Repair<'a> {
    pub(crate) reader: &'a RemoteReader,
    pub(crate) uploader: &'a Uploader,
    pub(crate) tp: TopicPartition,
    pub(crate) leader_epoch: i32,
    /// The sealed segments of the local log.
    pub(crate) local: &'a [Arc<dyn SegmentSource>],
    pub(crate) local_start: i64,
}

impl Repair<'_> {
    /// Replaces what cannot be read within `lost`. False if everything there can be read.
    pub(crate) async fn run(&self, lost: &Range<i64>) -> Result<bool, TierError> {
        let manifest = self.reader.manifests().manifest(self.tp)?;
        let first = manifest.first_offset();
        let (mut entries, mut new, mut gone) = (Vec::new(), Vec::new(), Vec::new());
        for entry in self.entries(&manifest).await? {
            if entry.end_offset <= first {
                continue;
            }
            let is_affected =
                entry.base_offset.max(first) < lost.end && lost.start < entry.end_offset;
            let repaired =
                if is_affected { self.repaired(&entry, first, lost).await } else { Ok(None) };
            match repaired {
                Ok(Some(repaired)) => {
                    new.push(repaired.clone());
                    entries.push(repaired);
                    gone.push(entry);
                }
                Ok(None) => entries.push(entry),
                Err(error) => {
                    self.delete_uncommitted(&new).await;
                    return Err(error);
                }
            }
        }
        let Some(new_start) = new.first().map(|entry| entry.base_offset) else {
            return Ok(false);
        };
        // The placeholder of a lost page has no object to move to the trash.
        gone.retain(|entry| entry.object_bytes > 0);
        let writer = &self.uploader.writer;
        let epoch = self.leader_epoch;
        match writer.replace(&manifest, epoch, &entries, new_start, &gone).await {
            Err(error @ TierError::CommitUnknown { .. }) => Err(error),
            Err(error) => {
                self.delete_uncommitted(&new).await;
                Err(error)
            }
            Ok(_) => Ok(true),
        }
    }

    async fn delete_uncommitted(&self, entries: &[SegmentEntry]) {
        for entry in entries {
            self.uploader.delete_uncommitted(self.tp, entry).await;
        }
    }

    /// All entries in order. The range of a lost page becomes one entry without an object.
    async fn entries(&self, manifest: &Manifest) -> Result<Vec<SegmentEntry>, TierError> {
        let manifests = self.reader.manifests();
        let mut entries = Vec::new();
        let leaves = match manifests.leaves(manifest).await {
            Err(error) if error.kind() == ErrorKind::Corrupt => {
                entries.extend(manifest.root.as_ref().map(of_lost_page));
                Vec::new()
            }
            leaves => leaves?,
        };
        for leaf in &leaves {
            match manifests.entries(self.tp, leaf).await {
                Err(error) if error.kind() == ErrorKind::Corrupt => {
                    entries.push(of_lost_page(leaf))
                }
                found => entries.extend(found?),
            }
        }
        entries.extend_from_slice(&manifest.tail);
        Ok(entries)
    }

    /// Uploads a replacement for an object that cannot be read as a whole; `None` if it can. The
    /// replacement begins at `first` at the earliest.
    async fn repaired(
        &self,
        entry: &SegmentEntry,
        first: i64,
        lost: &Range<i64>,
    ) -> Result<Option<SegmentEntry>, TierError> {
        let base_offset = entry.base_offset.max(first);
        let epochs = entry.leader_epochs.iter();
        let sources = Sources {
            entries: vec![entry.clone()],
            leader_epochs: epochs
                .map(|e| EpochStart { leader_epoch: e.leader_epoch, start_offset: e.start_offset })
                .collect(),
            producers: self.producers(entry).await?,
        };
        let (segment, to) = CompactedSegment::new(sources);
        let (tp, epoch) = (self.tp, self.leader_epoch);
        let put = self.uploader.put(tp, epoch, Arc::new(segment), base_offset);
        let (new, has_lost) = tokio::join!(put, self.copy(entry, base_offset, lost, to));
        match (new, has_lost?) {
            (Ok(new), false) => {
                self.uploader.delete_uncommitted(tp, &new).await;
                Ok(None)
            }
            (new, _) => new.map(Some),
        }
    }

    /// The producers at the end of an object, as far as they are not lost.
    async fn producers(&self, entry: &SegmentEntry) -> Result<ProducersAtEnd, TierError> {
        // Unless the footer tells, any transaction among the local records may be open.
        let mut open_transaction_offset = (entry.end_offset > self.local_start).then_some(0);
        let read = async {
            let object = self.reader.footers().open(self.tp, entry).await?;
            open_transaction_offset = object.footer.open_transaction_offset();
            object.read_producers(self.uploader.store.as_ref()).await
        };
        match read.await {
            Err(error) if error.kind() == ErrorKind::Corrupt => {
                let snapshot = format::encode_versioned(&ProducerSnapshot::default())?;
                Ok(ProducersAtEnd { snapshot, open_transaction_offset })
            }
            producers => producers,
        }
    }

    /// Sends these offsets from the local log. False if the upload has failed.
    async fn copy_local(
        &self,
        offsets: Range<i64>,
        to: &mpsc::Sender<Piece>,
    ) -> Result<bool, TierError> {
        let base_offset = offsets.start;
        let unreadable = move |reason: String| TierError::Source { base_offset, reason };
        if self.local.last().is_none_or(|last| last.end_offset() < offsets.end) {
            return Err(unreadable("its end is in the active segment".to_owned()));
        }
        let (mut segments, to) = (self.local.to_vec(), to.clone());
        segments.retain(|it| it.end_offset() > offsets.start && it.base_offset() < offsets.end);
        let copy = move || {
            for batches in segments.iter().flat_map(|segment| segment.batches()) {
                for batch in Records::from(batches?).batches() {
                    let batch = batch.map_err(|error| error.to_string())?;
                    let header = batch.header();
                    if header.last_offset() < offsets.start || header.base_offset >= offsets.end {
                        continue;
                    }
                    let cut = batch_from(&batch, offsets.start)
                        .and_then(|rest| batch_until(&RecordBatch::parse(&rest)?, offsets.end));
                    let cut = cut.map_err(|error| error.to_string())?;
                    if to.blocking_send(Piece::Batch(cut)).is_err() {
                        return Ok(false);
                    }
                }
            }
            Ok(true)
        };
        tokio::task::spawn_blocking(copy).await.map_err(|_| TierError::Closed)?.map_err(unreadable)
    }

    /// Copies the readable batches of an object, and fills the gaps with empty ones. True if there
    /// was a gap.
    async fn copy(
        &self,
        entry: &SegmentEntry,
        mut next: i64,
        lost: &Range<i64>,
        to: mpsc::Sender<Piece>,
    ) -> Result<bool, TierError> {
        let object = match self.reader.footers().open(self.tp, entry).await {
            Err(error) if error.kind() == ErrorKind::Corrupt => None,
            object => Some(object?),
        };
        let epochs: Vec<(i32, i64)> =
            entry.leader_epochs.iter().map(|e| (e.leader_epoch, e.start_offset)).collect();
        let mut has_lost = false;
        while next < entry.end_offset {
            let wanted = Wanted::new(next, COPY_BYTES, i64::MAX);
            let read = match &object {
                Some(_) => self.reader.read(self.tp, wanted).await,
                None => Err(TierError::ObjectMissing { tp: self.tp, key: String::new() }),
            };
            let mut batches = Vec::new();
            match read {
                Ok(records) => {
                    for batch in records.batches() {
                        let batch = batch.map_err(|error| TierError::Invalid(error.to_string()))?;
                        if batch.header().base_offset >= entry.end_offset {
                            break;
                        }
                        next = batch.header().end_offset();
                        batches.push(batch.bytes().clone());
                    }
                    if batches.is_empty() {
                        break;
                    }
                }
                Err(error) if error.kind() == ErrorKind::Corrupt && next >= self.local_start => {
                    if !self.copy_local(next..entry.end_offset, &to).await? {
                        return Ok(true);
                    }
                    (next, has_lost) = (entry.end_offset, true);
                }
                Err(error) if error.kind() == ErrorKind::Corrupt && lost.contains(&next) => {
                    let after =
                        object.as_ref().and_then(|object| object.footer.indexed_after(next));
                    let end = after.unwrap_or(i64::MAX).min(entry.end_offset).min(self.local_start);
                    let covered = empty_batches(next..end, &epochs, entry.max_timestamp);
                    batches = covered.map_err(|error| TierError::Invalid(error.to_string()))?;
                    next = end;
                    has_lost = true;
                }
                Err(error) => return Err(error),
            }
            for batch in batches {
                if to.send(Piece::Batch(batch)).await.is_err() {
                    // The upload has failed and reports its own error.
                    return Ok(true);
                }
            }
        }
        // If this fails, the upload reports its own error.
        let _ = to.send(Piece::End).await;
        Ok(has_lost)
    }
}

fn of_lost_page(page: &PageRef) -> SegmentEntry {
    SegmentEntry {
        base_offset: page.start_offset,
        end_offset: page.end_offset,
        max_timestamp: page.max_timestamp,
        leader_epochs: vec![format::EntryEpoch {
            leader_epoch: page.last_leader_epoch,
            start_offset: page.start_offset,
        }],
        ..SegmentEntry::default()
    }
}
