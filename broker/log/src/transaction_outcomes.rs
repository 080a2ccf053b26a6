//! The outcomes of transactions, derived from their markers.
//!
//! This needs nothing but the batches, wherever and by whichever version they were stored. Footers
//! are only an index: they miss the transactions of Apache Kafka, whose markers do not name their
//! first offset, and objects of earlier versions may not say that a transaction is still open.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use strandline_protocol::record_batch::{BatchHeader, RecordBatch, TransactionMarker};

use crate::batch::marker_in;

/// What a link adds to the producer ids of its source. No cluster assigns an id this high.
pub const LINKED_PRODUCER_IDS: i64 = 1 << 56;

/// What became of the transaction of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Its marker commits it, or the batch is in no transaction.
    Committed,
    /// Its marker aborts it.
    Aborted {
        /// Offset of the marker.
        marker_offset: i64,
    },
    /// Its marker has not been seen, or does not count yet.
    Open,
    /// It has ended, but its marker is gone, for example after a repair.
    Lost,
}

/// The markers in a range of one log. A sequential reader that keeps this reads ahead over each
/// batch at most once.
#[derive(Clone, Debug, Default)]
pub struct TransactionOutcomes {
    /// The offsets whose markers are known.
    seen: Range<i64>,
    /// The offset of each producer's last marker.
    last_markers: HashMap<i64, i64>,
    /// The offset of each producer's first transactional batch after that.
    unmarked: HashMap<i64, i64>,
    /// The ranges in which a producer's batches are not committed: start and outcome, by producer
    /// and end. Commits are the common case, so they take no memory.
    exceptions: BTreeMap<(i64, i64), (i64, Outcome)>,
    /// Markers from this offset on leave their transactions open.
    pending_from: Option<i64>,
}

impl TransactionOutcomes {
    /// For the batches from `offset` on.
    #[must_use]
    pub fn starting_at(offset: i64) -> Self {
        Self { seen: offset..offset, ..Self::default() }
    }

    /// Prepares for questions about consecutive `batches`, and forgets what lies before them.
    pub fn move_to(&mut self, batches: &[RecordBatch]) {
        let Some(start) = batches.first().map(|first| first.header().base_offset) else {
            return;
        };
        if self.reaches(start) {
            self.seen.start = start;
            self.last_markers.retain(|_, marker| *marker >= start);
            self.exceptions.retain(|(_, end), _| *end >= start);
        } else {
            *self = Self::starting_at(start);
        }
        self.extend(batches);
    }

    /// Adds batches that were read from [`Self::end_offset`], or from an earlier offset.
    pub fn extend(&mut self, batches: &[RecordBatch]) {
        for batch in batches {
            let header = batch.header();
            if header.end_offset() <= self.seen.end {
                continue;
            }
            self.seen.end = header.end_offset();
            if let Some(marker) = marker_in(header, batch.bytes()) {
                self.add_marker(header, marker);
            } else if is_in_transaction(header) {
                self.unmarked.entry(header.producer_id).or_insert(header.base_offset);
            }
        }
    }

    fn add_marker(&mut self, header: &BatchHeader, marker: TransactionMarker) {
        let (producer, offset) = (header.producer_id, header.base_offset);
        let previous = self.last_markers.insert(producer, offset);
        let is_foreign = producer >= LINKED_PRODUCER_IDS
            || (marker.first_offset, marker.decision_index) == (-1, -1);
        let start = match marker.first_offset {
            _ if is_foreign => previous.unwrap_or(-1),
            // The transaction wrote nothing to this partition.
            -1 => offset,
            first_offset => first_offset,
        };
        if let Some(earlier) = self.unmarked.remove(&producer).filter(|first| *first < start) {
            self.exceptions.insert((producer, start), (earlier, Outcome::Lost));
        }
        let outcome = match marker.committed {
            _ if self.pending_from.is_some_and(|pending| offset >= pending) => Outcome::Open,
            true => return,
            false => Outcome::Aborted { marker_offset: offset },
        };
        if start < offset {
            self.exceptions.insert((producer, offset), (start, outcome));
        }
    }

    /// Markers that are added at `offset` or later leave their transactions open.
    pub fn leave_open_from(&mut self, offset: i64) {
        self.pending_from = Some(self.pending_from.map_or(offset, |pending| pending.min(offset)));
    }

    /// Call this at the end of the log. Every transaction below `last_stable_offset` has ended, so
    /// one that has no marker has lost it.
    pub fn reach_end(&mut self, last_stable_offset: i64) {
        let ended = self.unmarked.extract_if(|_, first| *first < last_stable_offset);
        for (producer, first) in ended {
            let end = last_stable_offset.min(self.seen.end);
            self.exceptions.insert((producer, end), (first, Outcome::Lost));
        }
    }

    /// Whether [`Self::move_to`] keeps what is known from `offset` on.
    #[must_use]
    pub fn reaches(&self, offset: i64) -> bool {
        (self.seen.start..=self.seen.end).contains(&offset)
    }

    /// Where reading ahead continues.
    #[must_use]
    pub fn end_offset(&self) -> i64 {
        self.seen.end
    }

    /// Whether reading ahead may find the marker of a batch that was added.
    #[must_use]
    pub fn awaits_marker(&self, batch: &BatchHeader) -> bool {
        let last_marker = self.last_markers.get(&batch.producer_id);
        is_in_transaction(batch)
            && last_marker.is_none_or(|marker| *marker < batch.base_offset)
            && self.exception(batch).is_none()
    }

    /// Whether reading ahead may find the marker of any batch below `offset`.
    #[must_use]
    pub fn awaits_marker_below(&self, offset: i64) -> bool {
        self.unmarked.values().any(|first| *first < offset)
    }

    /// The outcome for a batch that was added. One that lies before those counts as lost.
    #[must_use]
    pub fn outcome(&self, batch: &BatchHeader) -> Outcome {
        if !is_in_transaction(batch) {
            Outcome::Committed
        } else if batch.last_offset() < self.seen.start {
            Outcome::Lost
        } else if self.awaits_marker(batch) {
            Outcome::Open
        } else {
            self.exception(batch).unwrap_or(Outcome::Committed)
        }
    }

    fn exception(&self, batch: &BatchHeader) -> Option<Outcome> {
        let (producer, offset) = (batch.producer_id, batch.last_offset());
        let mut later = self.exceptions.range((producer, offset + 1)..=(producer, i64::MAX));
        let (_, (start, outcome)) = later.next()?;
        (*start <= offset).then_some(*outcome)
    }
}

/// Whether a batch has records of a transaction. Markers do not.
#[must_use]
pub fn is_in_transaction(batch: &BatchHeader) -> bool {
    batch.attributes.is_transactional() && !batch.attributes.is_control()
}

#[cfg(test)]
mod tests {
    use strandline_protocol::record_batch::RecordBatchBuilder;

    use super::Outcome::{Aborted, Committed, Lost, Open};
    use super::*;

    /// One batch for each letter: `a` and `b` are records of two producers, `+` and `-` Kafka's
    /// commit and abort markers of `a`, and `x` is an abort marker of `b`. A digit is our own commit
    /// marker of `a`, for a transaction that began at that offset.
    fn log(letters: &str) -> Vec<RecordBatch> {
        let batch = |(offset, letter): (i64, char)| {
            let producer = i64::from("bx".contains(letter));
            let bytes = if "ab".contains(letter) {
                let mut batch =
                    RecordBatchBuilder::default().producer(producer, 0, 0).transactional();
                let _ = batch.append(1, None, None, &[]).unwrap();
                batch.build()
            } else {
                let first_offset = letter.to_digit(10).map_or(-1, i64::from);
                let marker = TransactionMarker {
                    committed: !"-x".contains(letter),
                    coordinator_epoch: 0,
                    decision_index: first_offset,
                    first_offset,
                };
                marker.to_batch(producer, 0, 1)
            };
            RecordBatch::parse(&bytes.unwrap()).unwrap().placed_at(offset, 0)
        };
        (0..).zip(letters.chars()).map(batch).collect()
    }

    fn outcomes(known: &TransactionOutcomes, batches: &[RecordBatch]) -> Vec<Outcome> {
        let headers = batches.iter().map(RecordBatch::header);
        headers.filter(|batch| is_in_transaction(batch)).map(|batch| known.outcome(batch)).collect()
    }

    #[test]
    fn a_batch_has_the_outcome_of_the_next_marker_of_its_producer() {
        let log = log("ab+a-a+xa");
        let mut known = TransactionOutcomes::default();
        known.move_to(&log[..4]);
        assert_eq!(outcomes(&known, &log[..4]), [Committed, Open, Open]);
        known.extend(&log[4..8]);
        let [at_4, at_7] = [4, 7].map(|marker_offset| Aborted { marker_offset });
        assert_eq!(outcomes(&known, &log[..4]), [Committed, at_7, at_4]);
        known.move_to(&log[4..6]);
        assert_eq!(known.end_offset(), 8);
        assert_eq!(outcomes(&known, &log[4..]), [Committed, Open]);
        known.move_to(&log[..1]);
        assert!(known.awaits_marker(log[0].header()));
    }

    #[test]
    fn the_marker_of_a_later_transaction_does_not_replace_a_lost_one() {
        let log = log("aba2a");
        let mut known = TransactionOutcomes::default();
        known.move_to(&log);
        assert_eq!(outcomes(&known, &log), [Lost, Open, Committed, Open]);
        known.reach_end(4);
        assert_eq!(outcomes(&known, &log), [Lost, Lost, Committed, Open]);
    }

    #[test]
    fn a_marker_that_does_not_count_yet_ends_the_search() {
        let log = log("a0a2");
        let mut known = TransactionOutcomes::starting_at(0);
        known.leave_open_from(3);
        known.extend(&log);
        assert_eq!(outcomes(&known, &log), [Committed, Open]);
        assert!(!known.awaits_marker_below(4));
    }
}
