//! Decides whether the batches of another copy belong to a log. No I/O.

use std::ops::Range;

use strandline_log::compaction::{batch_from, batch_until};
use strandline_protocol::record_batch::{BatchHeader, RecordBatch};

/// How much is known of a copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Trust {
    /// It is part of the partition: its manifest, or an in-sync replica.
    Current,
    /// A replica that is not in sync, and so may have records that were never committed.
    Stale,
    /// A tail, a spare object, or the origin of a clone. It may also be compacted to an unknown extent.
    Loose,
}

/// Leader epochs of a log with their start offsets, by offset.
#[derive(Debug, Default)]
pub(crate) struct History(Vec<(i32, i64)>);

impl History {
    /// Joins what several parts of the same log know.
    pub(crate) fn new(epochs: impl IntoIterator<Item = (i32, i64)>) -> Self {
        let mut epochs: Vec<_> = epochs.into_iter().collect();
        epochs.sort_unstable();
        epochs.dedup_by_key(|(epoch, _)| *epoch);
        Self(epochs)
    }

    pub(crate) fn epochs(&self) -> &[(i32, i64)] {
        &self.0
    }

    /// An epoch has one leader, which writes each offset once. So a batch is ours if we have its
    /// epoch up to its end (KIP-101).
    fn has(&self, batch: &BatchHeader, trust: Trust) -> bool {
        let at = self.0.partition_point(|(epoch, _)| *epoch <= batch.partition_leader_epoch);
        let is_known = match self.0[..at].last() {
            Some((epoch, _)) => *epoch == batch.partition_leader_epoch,
            // A restored log does not know its older epochs.
            None => trust == Trust::Current,
        };
        is_known && self.0.get(at).is_none_or(|(_, next)| batch.end_offset() <= *next)
    }

    /// The leading `batches` that are intact, consecutive and ours, cut to `offsets`. There are none
    /// unless they begin at its start.
    pub(crate) fn accept(
        &self,
        batches: impl IntoIterator<Item = RecordBatch>,
        offsets: &Range<i64>,
        trust: Trust,
    ) -> Vec<RecordBatch> {
        let (mut accepted, mut next) = (Vec::new(), offsets.start);
        for batch in batches.into_iter().skip_while(|it| it.header().end_offset() <= offsets.start)
        {
            let header = batch.header();
            let continues =
                header.base_offset == next || header.base_offset < next && accepted.is_empty();
            let is_usable = next < offsets.end
                && continues
                && self.has(header, trust)
                && (trust != Trust::Loose || !has_gaps(header))
                && batch.verify_crc().is_ok();
            let Some(batch) = is_usable.then(|| cut(&batch, offsets)).flatten() else { break };
            next = batch.header().end_offset();
            accepted.push(batch);
        }
        accepted
    }
}

/// Whether compaction, or a discard, has removed records from the offsets of a batch.
pub(crate) fn has_gaps(batch: &BatchHeader) -> bool {
    i64::from(batch.records_count) < batch.end_offset() - batch.base_offset
}

fn cut(batch: &RecordBatch, offsets: &Range<i64>) -> Option<RecordBatch> {
    let rest = RecordBatch::parse(&batch_from(batch, offsets.start).ok()?).ok()?;
    RecordBatch::parse(&batch_until(&rest, offsets.end).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use strandline_log::compaction::empty_batches;

    use super::*;

    fn batch(offsets: Range<i64>, epoch: i32) -> RecordBatch {
        RecordBatch::parse(&empty_batches(offsets, &[(epoch, 0)], 0).unwrap()[0]).unwrap()
    }

    fn accepted(batches: &[RecordBatch], offsets: Range<i64>, trust: Trust) -> Vec<(i64, i64)> {
        let history = History::new([(3, 10), (5, 20), (3, 12), (8, 30)]);
        let batches = history.accept(batches.to_vec(), &offsets, trust);
        batches.iter().map(|it| (it.header().base_offset, it.header().end_offset())).collect()
    }

    #[test]
    fn a_copy_counts_until_its_history_diverges() {
        let former_leader = [batch(10..15, 3), batch(15..20, 3), batch(20..25, 3)];
        assert_eq!(accepted(&former_leader, 10..25, Trust::Stale), [(10, 15), (15, 20)]);
        assert_eq!(accepted(&[batch(20..25, 4)], 20..25, Trust::Current), []);
        assert_eq!(accepted(&[batch(30..35, 9)], 30..35, Trust::Stale), []);
    }

    #[test]
    fn only_a_current_copy_vouches_for_unknown_epochs() {
        assert_eq!(accepted(&[batch(0..5, 1)], 0..5, Trust::Current), [(0, 5)]);
        assert_eq!(accepted(&[batch(0..5, 1)], 0..5, Trust::Stale), []);
    }

    #[test]
    fn batches_are_cut_to_the_range_and_end_at_a_hole_or_at_damage() {
        let copy = [batch(10..12, 3), batch(12..16, 3), batch(16..20, 3), batch(22..25, 5)];
        assert_eq!(accepted(&copy, 13..18, Trust::Current), [(13, 16), (16, 18)]);
        assert_eq!(accepted(&copy, 16..25, Trust::Current), [(16, 20)]);
        assert_eq!(accepted(&copy, 20..25, Trust::Current), []);
        let mut damaged = copy[0].bytes().to_vec();
        damaged[30] ^= 1;
        assert_eq!(
            accepted(&[RecordBatch::parse(&damaged.into()).unwrap()], 10..12, Trust::Current),
            []
        );
    }

    #[test]
    fn a_loose_copy_must_not_be_compacted() {
        assert_eq!(accepted(&[batch(10..15, 3)], 10..15, Trust::Loose), []);
    }
}
