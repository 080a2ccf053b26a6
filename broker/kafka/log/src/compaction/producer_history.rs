//! The state of producers and their transactions that compaction needs.

use std::collections::{HashMap, HashSet};

use strandline_protocol::record_batch::BatchHeader;

use crate::LinkedOutcome;
use crate::partition::{AbortedTransaction, ProducerState};

/// Producers and transactions as they are at the end of what a pass rewrites.
#[derive(Clone, Debug, Default)]
pub struct ProducerHistory {
    /// Base offsets of the batches and markers that the state of live producers consists of.
    needed: HashSet<i64>,
    /// First offsets of transactions without a marker, by producer.
    open: HashMap<i64, i64>,
    /// First offsets and markers of aborted transactions, by producer.
    aborted: HashMap<i64, Vec<(i64, i64)>>,
    /// Outcomes of batches of linked transactions, by last offset. They take precedence.
    pub(super) linked: HashMap<i64, LinkedOutcome>,
}

/// What became of the transaction of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TransactionOutcome {
    /// Committed, or it was in none.
    Committed,
    Aborted,
    /// Not decided yet.
    Open,
}

impl ProducerHistory {
    /// `live` are producers that are still in use, as they are at the end of the range.
    #[must_use]
    pub fn new(live: &[ProducerState]) -> Self {
        let mut producers = Self::default();
        for state in live {
            producers.needed.extend(state.batches.iter().map(|batch| batch.base_offset));
            producers.needed.extend(Some(state.last_marker_offset).filter(|at| *at >= 0));
        }
        producers
    }

    /// Adds transactions: `states` are all producers where the last committed marker is, with what was aborted up to
    /// there.
    #[must_use]
    pub fn with_transactions(
        mut self,
        states: &[ProducerState],
        aborted: &[AbortedTransaction],
    ) -> Self {
        for state in states {
            let first = state.transaction_first_offset;
            self.open.extend(first.map(|first| (state.producer_id, first)));
        }
        for transaction in aborted {
            let range = (transaction.first_offset, transaction.last_offset);
            self.aborted.entry(transaction.producer_id).or_default().push(range);
        }
        self
    }

    pub(super) fn needs(&self, batch: &BatchHeader) -> bool {
        self.needed.contains(&batch.base_offset)
    }

    pub(super) fn outcome(&self, batch: &BatchHeader) -> TransactionOutcome {
        if !batch.attributes.is_transactional() {
            return TransactionOutcome::Committed;
        }
        match self.linked.get(&batch.last_offset()) {
            Some(LinkedOutcome::Committed) => return TransactionOutcome::Committed,
            Some(LinkedOutcome::Aborted { .. }) => return TransactionOutcome::Aborted,
            Some(LinkedOutcome::Unknown) => return TransactionOutcome::Open,
            None => {}
        }
        let (id, at) = (batch.producer_id, batch.base_offset);
        if self.open.get(&id).is_some_and(|first| at >= *first) {
            return TransactionOutcome::Open;
        }
        let aborted = self.aborted.get(&id).into_iter().flatten();
        let is_aborted = aborted.into_iter().any(|(first, marker)| (*first..*marker).contains(&at));
        if is_aborted { TransactionOutcome::Aborted } else { TransactionOutcome::Committed }
    }
}
