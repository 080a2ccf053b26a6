//! The outcomes of transactions that a link has copied, derived from their markers.
//!
//! Our own markers name the first offset of their transaction, so the footer of a journal file or
//! object lists every transaction that was aborted in it. Apache Kafka's markers do not, and
//! footers miss such transactions. A reader that meets a linked transaction therefore reads ahead
//! to its marker. This needs nothing but the batches, wherever and by whichever version they were
//! stored.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use strandline_protocol::record_batch::{BatchHeader, RecordBatch};

use crate::batch::marker_in;

/// What a link adds to the producer ids of its source. No cluster assigns an id this high.
pub const LINKED_PRODUCER_IDS: i64 = 1 << 56;

/// How a linked transaction ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkedOutcome {
    /// Its marker commits it.
    Committed,
    /// Its marker aborts it.
    Aborted {
        /// Offset of the marker.
        marker_offset: i64,
    },
    /// Its marker has not been seen.
    Unknown,
}

/// The markers of linked producers in a range of one log. A sequential reader that keeps this reads
/// ahead over each batch at most once.
#[derive(Clone, Debug, Default)]
pub struct LinkedTransactions {
    /// The offsets whose markers are known.
    seen: Range<i64>,
    /// The offset of each producer's last marker.
    last_markers: HashMap<i64, i64>,
    /// For each producer and abort marker, the offset of the producer's marker before it, or -1.
    aborts: BTreeMap<(i64, i64), i64>,
}

impl LinkedTransactions {
    /// Whether a batch is part of a linked transaction, or its marker.
    #[must_use]
    pub fn includes(batch: &BatchHeader) -> bool {
        batch.attributes.is_transactional() && batch.producer_id >= LINKED_PRODUCER_IDS
    }

    /// Prepares for questions about consecutive `batches`, and forgets what lies before them.
    pub fn move_to(&mut self, batches: &[RecordBatch]) {
        let Some(start) = batches.first().map(|first| first.header().base_offset) else {
            return;
        };
        if self.reaches(start) {
            self.seen.start = start;
            self.last_markers.retain(|_, marker| *marker >= start);
            self.aborts.retain(|(_, marker), _| *marker >= start);
        } else {
            *self = Self { seen: start..start, ..Self::default() };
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
            if Self::includes(header)
                && let Some(marker) = marker_in(header, batch.bytes())
            {
                let (producer, offset) = (header.producer_id, header.base_offset);
                let previous = self.last_markers.insert(producer, offset);
                if !marker.committed {
                    let _ = self.aborts.insert((producer, offset), previous.unwrap_or(-1));
                }
            }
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

    /// Whether the markers of all linked transactions among `batches` have been seen.
    #[must_use]
    pub fn decides(&self, batches: &[RecordBatch]) -> bool {
        self.outcomes(batches).all(|(_, outcome)| outcome != LinkedOutcome::Unknown)
    }

    /// The batches of linked transactions among `batches`, each with its outcome.
    pub fn outcomes<'a>(
        &'a self,
        batches: &'a [RecordBatch],
    ) -> impl Iterator<Item = (&'a BatchHeader, LinkedOutcome)> {
        let linked = batches.iter().map(RecordBatch::header).filter(|batch| Self::includes(batch));
        linked.map(|batch| (batch, self.outcome(batch.producer_id, batch.base_offset)))
    }

    fn outcome(&self, producer: i64, offset: i64) -> LinkedOutcome {
        if self.last_markers.get(&producer).is_none_or(|marker| *marker < offset) {
            return LinkedOutcome::Unknown;
        }
        match self.aborts.range((producer, offset)..=(producer, i64::MAX)).next() {
            Some((&(_, marker_offset), &previous)) if previous < offset => {
                LinkedOutcome::Aborted { marker_offset }
            }
            _ => LinkedOutcome::Committed,
        }
    }
}

#[cfg(test)]
mod tests {
    use strandline_protocol::record_batch::{RecordBatchBuilder, TransactionMarker};

    use super::LinkedOutcome::{Aborted, Committed, Unknown};
    use super::*;

    /// One batch for each letter: `a` and `b` are records of two producers, `+` and `-` Kafka's
    /// commit and abort markers of `a`, and `x` is an abort marker of `b`.
    fn log(letters: &str) -> Vec<RecordBatch> {
        let batch = |(offset, letter): (i64, char)| {
            let producer = LINKED_PRODUCER_IDS + i64::from("bx".contains(letter));
            let bytes = if "ab".contains(letter) {
                let mut batch =
                    RecordBatchBuilder::default().producer(producer, 0, 0).transactional();
                let _ = batch.append(1, None, None, &[]).unwrap();
                batch.build()
            } else {
                let marker = TransactionMarker {
                    committed: letter == '+',
                    coordinator_epoch: 0,
                    decision_index: -1,
                    first_offset: -1,
                };
                marker.to_batch(producer, 0, 1)
            };
            RecordBatch::parse(&bytes.unwrap()).unwrap().placed_at(offset, 0)
        };
        (0..).zip(letters.chars()).map(batch).collect()
    }

    #[test]
    fn a_batch_has_the_outcome_of_the_next_marker_of_its_producer() {
        let log = log("ab+a-a+xa");
        let mut linked = LinkedTransactions::default();
        let outcomes = |linked: &LinkedTransactions, batches| {
            linked.outcomes(batches).map(|(_, outcome)| outcome).collect::<Vec<_>>()
        };
        linked.move_to(&log[..4]);
        assert_eq!(outcomes(&linked, &log[..4]), [Committed, Unknown, Committed, Unknown]);
        linked.extend(&log[4..8]);
        let [at_4, at_7] = [4, 7].map(|marker_offset| Aborted { marker_offset });
        assert_eq!(outcomes(&linked, &log[..4]), [Committed, at_7, Committed, at_4]);
        linked.move_to(&log[4..6]);
        assert_eq!(linked.end_offset(), 8);
        assert_eq!(outcomes(&linked, &log[4..]), [at_4, Committed, Committed, at_7, Unknown]);
        linked.move_to(&log[..1]);
        assert!(!linked.decides(&log[..1]));
    }
}
