//! Goes through the offsets of a damaged object. The batches that are proven to be its own come
//! first, and other copies supply the rest. Its unproven batches are the last resort.

use std::collections::BTreeMap;

use strandline_log::compaction::batch_from;
use strandline_log::is_in_transaction;
use strandline_protocol::Uuid;
use strandline_protocol::record_batch::RecordBatch;
use tokio::sync::mpsc;

use super::salvage::{Salvage, Salvaged};
use super::{CutTransaction, Found, Missing, Repair, unless_damaged};
use crate::compaction::Piece;
use crate::error::TierError;
use crate::format::{self, ProducerSnapshot, SegmentEntry};
use crate::segment_source::{EpochStart, ProducersAtEnd};

/// The range of a lost page becomes objects of about this size.
const PIECE_BYTES: u64 = 256 << 20;

/// What the replacement of an object consists of.
#[derive(Debug, Default)]
pub(super) struct Survey {
    /// The end offsets and sizes of the new objects.
    pub(super) pieces: Vec<(i64, u64)>,
    pub(super) epochs: Vec<EpochStart>,
    pub(super) copied_offsets: u64,
}

pub(super) struct Walk<'a> {
    repair: &'a Repair<'a>,
    entry: &'a SegmentEntry,
    salvage: Salvage,
    clean_end: i64,
    next: i64,
    /// The object has nothing from `next` up to here.
    unreadable_end: i64,
    /// What the object has from `next` on, if that may be of another partition.
    unproven: Vec<RecordBatch>,
    /// Whether only the footer is damaged, once that is known.
    matches_entry: Option<bool>,
    /// The first offsets of the open transactions, by producer.
    open: BTreeMap<i64, i64>,
    copied_offsets: u64,
}

impl<'a> Walk<'a> {
    /// Begins at the log start, if that is within the object.
    pub(super) async fn begin(
        repair: &'a Repair<'a>,
        entry: &'a SegmentEntry,
        version: Option<String>,
    ) -> Result<Self, TierError> {
        let manifest = repair.manifest()?;
        let next = entry.base_offset.max(manifest.first_offset());
        let mut salvage = repair.salvage(entry, version).await?;
        salvage.seek(next).await?;
        let mut open = BTreeMap::new();
        let before = repair.tier.manifests().entry_at(&manifest, entry.base_offset - 1);
        if salvage.footer().is_none()
            && let Some(before) = unless_damaged(before.await)?.flatten()
            && let Some(producers) = repair.salvage(&before, None).await?.producers().await?
        {
            let snapshot: ProducerSnapshot = format::decode_versioned(&producers.snapshot)?;
            let producers = snapshot.producers.iter().filter(|it| it.transaction_first_offset >= 0);
            open.extend(producers.map(|it| (it.producer_id, it.transaction_first_offset)));
        }
        let clean_end = manifest.clean_end_offset();
        Ok(Self {
            repair,
            entry,
            salvage,
            clean_end,
            next,
            unreadable_end: 0,
            unproven: Vec::new(),
            matches_entry: None,
            open,
            copied_offsets: 0,
        })
    }

    pub(super) fn offset(&self) -> i64 {
        self.next
    }

    /// Walks to the end, so that every gap is searched. `None` if there is one.
    pub(super) async fn survey(mut self) -> Result<Option<Survey>, TierError> {
        let (mut survey, mut is_complete, mut bytes) = (Survey::default(), true, 0);
        while self.next < self.entry.end_offset {
            let batches = self.step(self.entry.end_offset).await?;
            is_complete &= batches.is_some();
            for batch in batches.iter().flatten() {
                let (leader_epoch, start_offset) =
                    (batch.header().partition_leader_epoch, batch.header().base_offset);
                if survey.epochs.last().is_none_or(|last| last.leader_epoch != leader_epoch) {
                    survey.epochs.push(EpochStart { leader_epoch, start_offset });
                }
                bytes += batch.bytes().len() as u64;
            }
            let is_full = self.entry.object_bytes == 0 && bytes >= PIECE_BYTES;
            if is_full || self.next >= self.entry.end_offset {
                survey.pieces.push((self.next, std::mem::take(&mut bytes)));
            }
        }
        survey.copied_offsets = self.copied_offsets;
        Ok(is_complete.then_some(survey))
    }

    /// Sends the batches up to `end` to an upload.
    pub(super) async fn send(
        &mut self,
        end: i64,
        to: mpsc::Sender<Piece>,
    ) -> Result<(), TierError> {
        while self.next < end {
            let base_offset = self.next;
            let gone = || TierError::Source { base_offset, reason: "its copy is gone".to_owned() };
            for batch in self.step(end).await?.ok_or_else(gone)? {
                if to.send(Piece::Batch(batch.into_bytes())).await.is_err() {
                    // The upload has failed, and reports its own error.
                    return Ok(());
                }
            }
        }
        let _ = to.send(Piece::End).await;
        Ok(())
    }

    /// The producers at the end of a new object, as far as any copy has them.
    pub(super) async fn producers(&mut self, end: i64) -> Result<ProducersAtEnd, TierError> {
        if let Some(own) = self.salvage.producers().await? {
            return Ok(own);
        }
        if let Some(copied) = self.repair.copies.producers(end).await {
            return Ok(copied);
        }
        let snapshot = format::encode_versioned(&ProducerSnapshot::default())?;
        // Unless the footer tells, any transaction may be open.
        let open = self.salvage.footer().map_or(Some(0), |it| it.open_transaction_offset());
        Ok(ProducersAtEnd { snapshot, open_transaction_offset: open })
    }

    /// The next batches, which may be none. `None` if it has passed a gap.
    async fn step(&mut self, end: i64) -> Result<Option<Vec<RecordBatch>>, TierError> {
        self.unproven.retain(|batch| batch.header().end_offset() > self.next);
        let found = if self.next < self.unreadable_end {
            self.copy(self.unreadable_end.min(end)).await
        } else if let Some(last) = self.unproven.last() {
            let border = self.salvage.border_from(last.header().end_offset());
            Box::pin(self.copy_or_keep(border.min(end))).await?
        } else {
            let mut batches = Vec::new();
            match self.salvage.next().await? {
                Salvaged::Batches(own) => batches = own,
                Salvaged::Unproven(unproven) => self.unproven = unproven,
                Salvaged::Unreadable(end) => self.unreadable_end = end,
                // Foreign batches may fill the bytes of the object, but not its offsets.
                Salvaged::End if self.salvage.footer().is_none() => self.unreadable_end = end,
                Salvaged::End => self.next = end,
            }
            Some(batches)
        };
        let Some(mut batches) = found else { return Ok(None) };
        batches.retain(|batch| batch.header().end_offset() > self.next);
        // A compacted copy can end within a batch of the object.
        if let Some(first) = batches.first_mut().filter(|_| self.copied_offsets > 0) {
            let rest = batch_from(first, self.next).and_then(|rest| RecordBatch::parse(&rest));
            let base_offset = self.next;
            *first =
                rest.map_err(|error| TierError::Source { base_offset, reason: error.to_string() })?;
        }
        for header in batches.iter().map(RecordBatch::header) {
            self.next = header.end_offset();
            if is_in_transaction(header) {
                self.open.entry(header.producer_id).or_insert(header.base_offset);
            } else if header.attributes.is_control() {
                self.open.remove(&header.producer_id);
            }
        }
        Ok(Some(batches))
    }

    /// The next batches below `end` from another copy; `None` if it has passed a gap.
    async fn copy(&mut self, end: i64) -> Option<Vec<RecordBatch>> {
        match self.repair.copies.find(&self.missing(end)).await {
            Found::Batches(found) => Some(self.count(found)),
            Found::Gap(gap_end) => {
                self.next = gap_end.clamp(self.next + 1, end);
                None
            }
        }
    }

    fn count(&mut self, copied: Vec<RecordBatch>) -> Vec<RecordBatch> {
        let copied_end = copied.last().map_or(self.next, |last| last.header().end_offset());
        self.copied_offsets += copied_end.abs_diff(self.next);
        copied
    }

    /// As [`Self::copy`], where the object has unproven batches. They fill a gap if the manifest
    /// describes the whole object, or if a person has chosen to keep them.
    async fn copy_or_keep(&mut self, end: i64) -> Result<Option<Vec<RecordBatch>>, TierError> {
        let missing = self.missing(end);
        let gap_end = match self.repair.copies.peek(&missing).await {
            Found::Batches(found) => return Ok(Some(self.count(found))),
            Found::Gap(gap_end) => gap_end,
        };
        if self.matches_entry.is_none() && self.salvage.footer().is_none() {
            let mut whole = self.repair.salvage(self.entry, None).await?;
            self.matches_entry = Some(whole.matches_entry().await?);
        }
        let count = self.unproven.partition_point(|it| it.header().base_offset < gap_end).max(1);
        let end =
            self.unproven[count - 1].header().end_offset().min(gap_end).clamp(self.next + 1, end);
        let keeps = match self.matches_entry {
            Some(true) => Some(true),
            _ => self.repair.copies.keeps_unproven(&self.missing(end)).await,
        };
        Ok(match keeps {
            Some(true) => Some(self.unproven.drain(..count).collect()),
            Some(false) => self.copy(end).await,
            None => {
                self.next = end;
                None
            }
        })
    }

    fn missing(&self, end: i64) -> Missing {
        let offsets = self.next..end;
        let cut = |producer_id, first_offset, abort_offset| CutTransaction {
            producer_id,
            first_offset,
            abort_offset,
        };
        let transactions = match self.salvage.footer() {
            Some(footer) => {
                let aborted =
                    footer.aborted().iter().filter(|it| offsets.contains(&it.last_offset));
                aborted
                    .map(|it| cut(it.producer_id, it.first_offset, Some(it.last_offset)))
                    .collect()
            }
            None => {
                self.open.iter().map(|(producer, first)| cut(*producer, *first, None)).collect()
            }
        };
        let epochs = self.entry.leader_epochs.iter();
        Missing {
            clean_end: if offsets.start < self.clean_end { self.clean_end } else { 0 },
            epochs: epochs.map(|it| (it.leader_epoch, it.start_offset)).collect(),
            max_timestamp: self.entry.max_timestamp,
            origin: Some(self.entry.topic_id).filter(|id| *id != Uuid::ZERO),
            offsets,
            transactions,
        }
    }
}
