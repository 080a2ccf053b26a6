//! The newest aborted transactions of a log, in memory.

use super::producers::AbortedTransaction;

/// Entries of sealed files in memory per log.
const RECENT_MAX: usize = 4096;

/// The newest aborted transactions, by marker.
#[derive(Clone, Debug, Default)]
pub(super) struct RecentlyAborted {
    transactions: Vec<AbortedTransaction>,
    /// Transactions with a marker below this offset are in footers only.
    pub(super) start: i64,
}

impl RecentlyAborted {
    /// What the files of a log that starts at `start` say, in any order and perhaps more than once.
    pub(super) fn new(mut transactions: Vec<AbortedTransaction>, start: i64) -> Self {
        transactions.sort_by_key(|t| t.last_offset);
        transactions.dedup_by_key(|t| t.last_offset);
        let mut recent = Self { transactions, start };
        recent.shrink(RECENT_MAX, i64::MAX);
        recent
    }

    /// Adds the newest one. Sealed files have everything below `sealed_end`.
    pub(super) fn push(&mut self, aborted: AbortedTransaction, sealed_end: i64) {
        if self.transactions.len() >= RECENT_MAX {
            self.shrink(RECENT_MAX / 2, sealed_end);
        }
        self.transactions.push(aborted);
    }

    /// Leaves `len`, or more if footers do not have the others.
    fn shrink(&mut self, len: usize, sealed_end: i64) {
        let surplus = self.transactions.len().saturating_sub(len);
        let sealed = self.transactions.partition_point(|t| t.last_offset < sealed_end);
        let Some(last) = surplus.min(sealed).checked_sub(1) else {
            return;
        };
        self.start = self.transactions[last].last_offset + 1;
        let _ = self.transactions.drain(..=last);
        self.transactions.shrink_to_fit();
    }

    /// Markers in `[start, end)` were compacted: `left` are those that stay. A consumer that is told of one without its
    /// marker would skip what the producer wrote later.
    pub(super) fn replace(&mut self, start: i64, end: i64, left: &[AbortedTransaction]) {
        self.transactions.retain(|t| !(start..end).contains(&t.last_offset));
        let left = left.iter().filter(|t| t.last_offset >= self.start.max(start));
        self.transactions.extend(left);
        self.transactions.sort_by_key(|t| t.last_offset);
    }

    pub(super) fn truncate(&mut self, end: i64) {
        let kept = self.transactions.partition_point(|t| t.last_offset < end);
        self.transactions.truncate(kept);
    }

    /// Those that have records in `[start, end)`, as far as they are here.
    pub(super) fn within(&self, start: i64, end: i64) -> Vec<AbortedTransaction> {
        let first = self.transactions.partition_point(|t| t.last_offset < start);
        let above = self.transactions[first..].iter();
        above.filter(|t| t.first_offset < end).copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn aborted(first_offset: i64, last_offset: i64) -> AbortedTransaction {
        AbortedTransaction { producer_id: 1, first_offset, last_offset }
    }

    #[test]
    fn transactions_count_where_they_have_records() {
        let recent = RecentlyAborted::new(vec![aborted(8, 12), aborted(0, 5), aborted(0, 5)], 0);
        assert_eq!(recent.within(0, 1), [aborted(0, 5)]);
        assert_eq!(recent.within(5, 9), [aborted(0, 5), aborted(8, 12)]);
        assert_eq!(recent.within(6, 8), []);
        assert_eq!(recent.within(9, 10), [aborted(8, 12)], "the marker is above");
    }

    #[test]
    fn compacted_markers_go_with_their_transactions() {
        let all = vec![aborted(0, 5), aborted(8, 12), aborted(14, 20)];
        let mut recent = RecentlyAborted::new(all, 0);
        recent.replace(0, 13, &[aborted(8, 12)]);
        assert_eq!(recent.within(0, 30), [aborted(8, 12), aborted(14, 20)]);
    }

    #[test]
    fn old_transactions_are_left_to_the_files() {
        let mut recent = RecentlyAborted::new(Vec::new(), 0);
        for at in 0..=RECENT_MAX as i64 {
            recent.push(aborted(2 * at, 2 * at + 1), i64::MAX);
        }
        assert_eq!(recent.transactions.len(), RECENT_MAX / 2 + 1);
        assert_eq!(recent.start, RECENT_MAX as i64);
        recent.truncate(recent.start + 3);
        assert_eq!(recent.transactions.len(), 1);
    }
}
