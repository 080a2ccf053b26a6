//! Finds where two logs of a partition diverge. Performs no I/O.
//!
//! A link copies in order. If a record is equal in both logs, all earlier records were therefore
//! copied, even if compaction or retention has removed them since. Copied records are still lost if
//! the marker of their transaction was not copied, because the promotion aborted them.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::entries::{Entry, Kind};

/// Takes the entries of both logs in the order of their offsets.
#[derive(Debug)]
pub(super) struct Comparison {
    /// The offset after the last entry that is equal in both logs.
    shared_end: i64,
    /// One for each log, because compaction removes the traces of a transaction from each log
    /// independently.
    transactions: [Transactions; 2],
}

/// Offsets of the transactions of one log whose markers are not known to be in both.
#[derive(Debug, Default)]
struct Transactions {
    /// By producer.
    open: BTreeMap<i64, Vec<Range<i64>>>,
    /// Transactions that ended after the last equal entry.
    ended: Vec<Range<i64>>,
}

impl Transactions {
    fn add(&mut self, entry: Entry) {
        match entry.kind {
            Kind::Plain => {}
            Kind::Marker(producer) => {
                self.ended.extend(self.open.remove(&producer).into_iter().flatten())
            }
            Kind::Transactional(producer) => {
                extend(self.open.entry(producer).or_default(), entry.offset..entry.offset + 1);
            }
        }
    }
}

/// Adds a range that does not begin before the last one.
fn extend(ranges: &mut Vec<Range<i64>>, range: Range<i64>) {
    match ranges.last_mut() {
        Some(last) if last.end >= range.start => last.end = last.end.max(range.end),
        _ => ranges.push(range),
    }
}

impl Comparison {
    /// For a log that begins at `start`.
    pub(super) fn new(start: i64) -> Self {
        Self { shared_end: start, transactions: Default::default() }
    }

    /// Adds the entries that the two logs have at one offset. Returns false if they differ, which
    /// ends the comparison.
    pub(super) fn add(&mut self, ours: Option<Entry>, theirs: Option<Entry>) -> bool {
        let both = ours.zip(theirs);
        if both.is_some_and(|(ours, theirs)| ours.digest != theirs.digest) {
            return false;
        }
        for (transactions, entry) in self.transactions.iter_mut().zip([ours, theirs]) {
            entry.into_iter().for_each(|entry| transactions.add(entry));
            if both.is_some() {
                transactions.ended.clear();
            }
        }
        self.shared_end = both.map_or(self.shared_end, |(ours, _)| ours.offset + 1);
        true
    }

    /// Returns the ranges within `offsets` that are missing or aborted in the other log, ascending
    /// and disjoint.
    pub(super) fn missing(self, offsets: &Range<i64>) -> Vec<Range<i64>> {
        let mut found = Vec::new();
        for transactions in self.transactions {
            found.extend(transactions.open.into_values().flatten().chain(transactions.ended));
        }
        found.push(self.shared_end..offsets.end);
        found.sort_unstable_by_key(|range| range.start);
        let mut missing = Vec::new();
        for range in found.into_iter().filter(|range| !range.is_empty()) {
            extend(&mut missing, range);
        }
        missing
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is an offset: a capital one is in a transaction, `+` commits it, `-` aborts it,
    /// and `_` is compacted away.
    fn missing(ours: &str, theirs: &str) -> Vec<i64> {
        let entry = |log: &str, at: usize| {
            let letter = *log.as_bytes().get(at).filter(|letter| **letter != b'_')?;
            let kind = match letter {
                b'+' | b'-' => Kind::Marker(1),
                b'A'..=b'Z' => Kind::Transactional(1),
                _ => Kind::Plain,
            };
            let digest = letter.to_ascii_lowercase().into();
            let offset = at.try_into().unwrap();
            Some(Entry { offset, digest, kind, key: None, is_tombstone: false })
        };
        let mut comparison = Comparison::new(0);
        for at in 0..ours.len() {
            if !comparison.add(entry(ours, at), entry(theirs, at)) {
                break;
            }
        }
        comparison.missing(&(0..ours.len().try_into().unwrap())).into_iter().flatten().collect()
    }

    #[test]
    fn records_behind_the_last_equal_one_are_missing() {
        assert_eq!(missing("abc", "abcxy"), [0; 0]);
        assert_eq!(missing("abcd", "ab"), [2, 3]);
        assert_eq!(missing("abcd", "abxd"), [2, 3], "equal again by chance");
        assert_eq!(missing("a_cde", "_bc_x"), [3, 4]);
        assert_eq!(missing("ab", "___x"), [0, 1]);
    }

    #[test]
    fn a_transaction_without_its_marker_is_missing_as_a_whole() {
        assert_eq!(missing("A+b", "A+bx"), [0; 0]);
        assert_eq!(missing("A+BcD+", "A+Bc-x"), [2, 4, 5]);
        assert_eq!(missing("Ab+c", "_b_x"), [0, 2, 3], "the aborted record is compacted there");
        assert_eq!(missing("ab+", "Ab-"), [0, 2], "compaction here has dropped the transaction");
        assert_eq!(missing("A+b", "__b"), [0; 0]);
    }
}
