//! How far a table has read a partition, and in which leader epochs. After a restore or an unclean
//! election, the epochs show from where on the log has other records than the table.

use serde::{Deserialize, Serialize};
use strandline_tiering::EPOCHS_PER_LIFE;

use crate::marks::Marks;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Position {
    /// The first offset that the table does not have.
    pub(crate) end: i64,
    /// Whether the table should have had all offsets from `end` on. A new table begins at the log
    /// start, wherever that is.
    pub(crate) is_started: bool,
    spans: Vec<Span>,
    pub(crate) marks: Marks,
}

/// Offsets that were read from a log without a branch. It ends where the next one starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Span {
    start: i64,
    /// The number of the commit that has begun it.
    commit: i64,
    first_epoch: i32,
    last_epoch: i32,
    /// Whether the log may have branched after it.
    is_closed: bool,
}

impl Position {
    /// At the beginning of a partition that is new, and so has lost nothing yet.
    pub(crate) fn of_added_partition() -> Self {
        Self { is_started: true, ..Self::default() }
    }

    /// Moves to where a fetch has started, and returns the number of offsets that are lost.
    pub(crate) fn skip_to(&mut self, start: i64) -> i64 {
        let skipped = if self.is_started { (start - self.end).max(0) } else { 0 };
        (self.end, self.is_started) = (self.end.max(start), true);
        skipped
    }

    /// The offsets from `end` on are about to be read for `commit` from a batch of `epoch`.
    pub(crate) fn enter(&mut self, commit: i64, epoch: i32) {
        match self.spans.last_mut() {
            Some(last)
                if !last.is_closed
                    && last.last_epoch / EPOCHS_PER_LIFE == epoch / EPOCHS_PER_LIFE =>
            {
                (last.first_epoch, last.last_epoch) =
                    (last.first_epoch.min(epoch), last.last_epoch.max(epoch));
            }
            _ => self.spans.push(Span {
                start: self.end,
                commit,
                first_epoch: epoch,
                last_epoch: epoch,
                is_closed: false,
            }),
        }
    }

    /// Whether the table has read `offset` from a batch of this epoch.
    pub(crate) fn has(&self, offset: i64, epoch: i32) -> bool {
        let span = self.spans.iter().rfind(|span| span.start <= offset);
        offset < self.end
            && span.is_none_or(|span| (span.first_epoch..=span.last_epoch).contains(&epoch))
    }

    /// Where the branches begin that the table has met after `commit`. A restore to the time of that
    /// commit may have abandoned them.
    pub(crate) fn branched_after(&self, commit: i64) -> Option<i64> {
        self.spans.iter().find(|span| span.commit > commit).map(|span| span.start)
    }

    /// Goes back to `offset`, because the log has other records from there on.
    pub(crate) fn rewind(&mut self, offset: i64) {
        self.end = self.end.min(offset);
        self.spans.retain(|span| span.start < self.end);
        self.marks.rewind(self.end);
        self.spans.iter_mut().for_each(|span| span.is_closed = true);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(position: &mut Position, epoch: i32, end: i64) {
        position.enter(end, epoch);
        position.end = end;
    }

    #[test]
    fn only_a_started_partition_has_gaps() {
        let mut position = Position::default();
        assert_eq!([position.skip_to(50), position.skip_to(50), position.skip_to(70)], [0, 0, 20]);
        assert_eq!(Position::of_added_partition().skip_to(5), 5);
    }

    #[test]
    fn records_of_another_branch_are_told_apart() {
        let mut position = Position::default();
        read(&mut position, 1, 10);
        read(&mut position, 3, 20);
        // A restore has cut the log at 15.
        position.rewind(15);
        read(&mut position, EPOCHS_PER_LIFE, 30);
        assert_eq!([position.branched_after(20), position.branched_after(30)], [Some(15), None]);
        assert!(position.has(14, 3) && position.has(15, EPOCHS_PER_LIFE));
        // A second restore brings the first branch back.
        assert!(!position.has(15, 3) && !position.has(30, EPOCHS_PER_LIFE));
        position.rewind(15);
        assert_eq!((position.end, position.branched_after(20)), (15, None));
    }
}
