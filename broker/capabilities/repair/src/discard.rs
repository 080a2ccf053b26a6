//! The last source of a repair: empty batches in place of records that are lost.
//!
//! Lost abort markers are written again, because readers take a transaction without a marker for a
//! committed one. If it is not known how a transaction has ended, it is aborted.

use std::collections::BTreeMap;
use std::ops::Range;

use strandline_log::compaction::empty_batches;
use strandline_protocol::record_batch::{
    BatchError, ControlRecord, RecordBatch, TransactionMarker,
};
use strandline_tiering::{CutTransaction, Missing};

use crate::history::History;
use crate::outcome::Gap;
use crate::search::Search;

/// How much is read after a gap to find the markers of the transactions that span it.
const SCAN_BYTES_MAX: usize = 1 << 30;

/// A person's decision to give up offsets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Discard {
    /// Those of them that have no copy are discarded.
    pub offsets: Range<i64>,
    /// Even if a source cannot be asked.
    pub is_forced: bool,
    /// Whether to keep readable batches that may be another partition's. Without a choice, their
    /// object stays damaged.
    pub keeps_unproven: Option<bool>,
}

impl Discard {
    /// Shortens `gap` so that it lies inside or outside of the range, and returns whether it may be
    /// discarded.
    pub(crate) fn covers(&self, gap: &mut Gap) -> bool {
        let borders = [self.offsets.start, self.offsets.end].into_iter();
        gap.offsets.end =
            borders.filter(|it| *it > gap.offsets.start).fold(gap.offsets.end, i64::min);
        let is_lost = gap.obstacle.is_none() || self.is_forced && !gap.has_copy;
        is_lost && self.offsets.contains(&gap.offsets.start)
    }
}

impl Search<'_> {
    /// The batches that stand in for `lost`, the beginning of the missing range.
    pub(crate) async fn filler(
        &self,
        missing: &Missing,
        lost: &Range<i64>,
    ) -> Option<Vec<RecordBatch>> {
        let producers = self.partition.log().producers();
        let state = |id: i64| producers.iter().find(|it| it.producer_id == id);
        let mut cut = missing.transactions.clone();
        // A transaction that is still open gets its marker from its coordinator.
        cut.retain(|it| {
            let open = state(it.producer_id).and_then(|state| state.transaction_first_offset);
            it.abort_offset.is_some() || open.is_none_or(|first| first > it.first_offset)
        });
        self.remove_spanning(&mut cut, missing, lost).await;
        let epoch_of = |id| state(id).map_or(0, |state| state.epoch);
        fill(lost, &cut, &self.history(missing), missing.max_timestamp, epoch_of).ok()
    }

    /// Removes the transactions of unknown outcome whose markers come after `lost`.
    async fn remove_spanning(
        &self,
        cut: &mut Vec<CutTransaction>,
        missing: &Missing,
        lost: &Range<i64>,
    ) {
        let mut awaited: Vec<i64> =
            cut.iter().filter(|it| it.abort_offset.is_none()).map(|it| it.producer_id).collect();
        let (mut next, end, mut bytes) = (lost.end, self.partition.high_watermark(), 0);
        while !awaited.is_empty() && next < end && bytes < SCAN_BYTES_MAX {
            let ahead = Missing { offsets: next..end, clean_end: 0, ..missing.clone() };
            let batches = match self.find_copy(&ahead, None).await {
                Ok(copied) => copied.batches,
                Err(gap) => {
                    next = gap.offsets.end;
                    continue;
                }
            };
            for batch in batches {
                let (header, producer_id) = (batch.header(), batch.header().producer_id);
                (next, bytes) = (header.end_offset(), bytes + header.total_len());
                if header.attributes.is_control()
                    && awaited.contains(&producer_id)
                    && let Some(ControlRecord::EndTransaction(marker)) =
                        ControlRecord::of_batch(batch.bytes())
                {
                    awaited.retain(|id| *id != producer_id);
                    let spans = (0..lost.start).contains(&marker.first_offset);
                    cut.retain(|it| {
                        !(spans && it.producer_id == producer_id && it.abort_offset.is_none())
                    });
                }
            }
        }
    }
}

/// Covers `lost` with the abort markers of `cut`, and with empty batches between them.
fn fill(
    lost: &Range<i64>,
    cut: &[CutTransaction],
    history: &History,
    timestamp: i64,
    producer_epoch: impl Fn(i64) -> i16,
) -> Result<Vec<RecordBatch>, BatchError> {
    let known = cut.iter().filter_map(|it| Some((it.abort_offset?, it)));
    let mut markers: BTreeMap<_, _> = known.filter(|(offset, _)| lost.contains(offset)).collect();
    let unknown = cut.iter().filter(|it| it.abort_offset.is_none());
    let free: Vec<_> =
        lost.clone().filter(|offset| !markers.contains_key(offset)).zip(unknown).collect();
    markers.extend(free);
    let empty = |offsets| -> Result<Vec<_>, BatchError> {
        empty_batches(offsets, history.epochs(), timestamp)?
            .iter()
            .map(RecordBatch::parse)
            .collect()
    };
    let (mut batches, mut next) = (Vec::new(), lost.start);
    for (offset, &CutTransaction { producer_id, first_offset, .. }) in markers {
        batches.extend(empty(next..offset)?);
        let marker = TransactionMarker {
            committed: false,
            coordinator_epoch: 0,
            decision_index: -1,
            first_offset,
        };
        let marker = marker.to_batch(producer_id, producer_epoch(producer_id), timestamp.max(0))?;
        let epoch =
            history.epochs().iter().rfind(|(_, start)| *start <= offset).map_or(0, |it| it.0);
        batches.push(RecordBatch::parse(&marker)?.placed_at(offset, epoch));
        next = offset + 1;
    }
    batches.extend(empty(next..lost.end)?);
    Ok(batches)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_discard_needs_force_past_an_obstacle_and_never_passes_a_copy() {
        let covers = |offsets, obstacle: bool, has_copy, is_forced| {
            let mut gap = Gap { offsets, obstacle: obstacle.then(String::new), has_copy };
            (
                Discard { offsets: 10..20, is_forced, keeps_unproven: None }.covers(&mut gap),
                gap.offsets,
            )
        };
        assert_eq!(covers(5..30, false, false, true), (false, 5..10));
        assert_eq!(covers(10..30, false, false, false), (true, 10..20));
        assert_eq!(covers(20..30, false, false, true), (false, 20..30));
        assert!(!covers(10..15, true, false, false).0);
        assert!(covers(10..15, true, false, true).0);
        assert!(!covers(10..15, true, true, true).0);
    }

    #[test]
    fn abort_markers_keep_their_offsets_and_unknown_outcomes_are_aborted() {
        let cut = |producer_id, abort_offset| CutTransaction {
            producer_id,
            first_offset: 3,
            abort_offset,
        };
        let cut = [cut(7, Some(10)), cut(8, None), cut(9, Some(16)), cut(6, Some(25))];
        let batches = fill(&(10..20), &cut, &History::new([(1, 0), (2, 15)]), 5, |_| 4).unwrap();
        let shown = batches
            .iter()
            .map(RecordBatch::header)
            .map(|it| (it.base_offset, it.end_offset(), it.partition_leader_epoch, it.producer_id));
        let expected = [
            (10, 11, 1, 7),
            (11, 12, 1, 8),
            (12, 15, 1, -1),
            (15, 16, 2, -1),
            (16, 17, 2, 9),
            (17, 20, 2, -1),
        ];
        assert_eq!(shown.collect::<Vec<_>>(), expected);
        assert!(batches.iter().all(|batch| batch.verify_crc().is_ok()));
    }
}
