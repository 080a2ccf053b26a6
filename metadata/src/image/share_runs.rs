//! The runs of a stored share partition, and the difference between two such states.
//!
//! Records after the last run have never been delivered, which is the state of a default run.

use std::ops::Range;

use crate::records::{ChangedShareRun, SharePartitionChange, SharePartitionRecord, ShareRun};

/// Offsets, and the state that they have.
type Span<'a> = (Range<i64>, &'a ShareRun);

impl ShareRun {
    fn has_state_of(&self, other: &Self) -> bool {
        let state = |run: &Self| (run.deliveries, run.failure, run.until_ms, run.holder);
        state(self) == state(other)
    }
}

impl SharePartitionRecord {
    /// The state that has these neighbouring runs from `start_offset` on, each with its number of
    /// offsets. Equal neighbours are joined.
    pub fn of_runs(start_offset: i64, all: impl IntoIterator<Item = (i64, ShareRun)>) -> Self {
        let mut runs: Vec<ShareRun> = Vec::new();
        for (count, run) in all {
            let same = runs.pop_if(|last| last.has_state_of(&run));
            let mut left = count + same.map_or(0, |last| i64::from(last.count));
            // A gap in a compacted or linked log can have more offsets than a stored run.
            while left > 0 {
                let count = i32::try_from(left).unwrap_or(i32::MAX);
                runs.push(ShareRun { count, ..run.clone() });
                left -= i64::from(count);
            }
        }
        while runs.pop_if(|last| last.has_state_of(&ShareRun::default())).is_some() {}
        runs.shrink_to_fit();
        Self { start_offset, counted_offset: start_offset, runs, ..Self::default() }
    }

    /// Its runs with their offsets.
    pub fn spans(&self) -> impl Iterator<Item = Span<'_>> {
        self.runs.iter().scan(self.start_offset, |next, run| {
            let first = std::mem::replace(next, *next + i64::from(run.count));
            Some((first..*next, run))
        })
    }

    /// The same progress in the records below `end`, without locks and delays.
    #[must_use]
    pub fn without_deadlines(&self, end: i64) -> Self {
        let runs = self.spans().map(|(offsets, run)| {
            let count = (offsets.end.min(end) - offsets.start).max(0);
            (count, ShareRun { until_ms: 0, holder: 0, ..run.clone() })
        });
        Self { epoch: self.epoch, ..Self::of_runs(self.start_offset, runs) }
    }

    /// The records that have another state than in `former`.
    pub fn changes_since(&self, former: &Self) -> Vec<ChangedShareRun> {
        let (mut changes, unread) = (Vec::<ChangedShareRun>::new(), ShareRun::default());
        for (offsets, [old, new]) in pieces(self.start_offset, former.spans(), self.spans()) {
            let (old, new) = (old.unwrap_or(&unread), new.unwrap_or(&unread));
            if !old.has_state_of(new) {
                let count =
                    i32::try_from(offsets.end - offsets.start).expect("it is part of a run");
                let run = ShareRun { count, ..new.clone() };
                changes.push(ChangedShareRun { first_offset: offsets.start, run });
            }
        }
        changes
    }

    /// The state after a change.
    #[must_use]
    pub fn changed(&self, change: &SharePartitionChange) -> Self {
        let changes = change.runs.iter().map(|ChangedShareRun { first_offset, run }| {
            (*first_offset..first_offset + i64::from(run.count), run)
        });
        let runs =
            pieces(change.start_offset, self.spans(), changes).map(|(offsets, [old, new])| {
                (offsets.end - offsets.start, new.or(old).cloned().unwrap_or_default())
            });
        Self { epoch: change.epoch, ..Self::of_runs(change.start_offset, runs) }
    }
}

/// Divides the offsets from `next` on at every border of two ascending lists, and returns each
/// piece with the state that each list has for it.
fn pieces<'a>(
    mut next: i64,
    one: impl Iterator<Item = Span<'a>>,
    other: impl Iterator<Item = Span<'a>>,
) -> impl Iterator<Item = (Range<i64>, [Option<&'a ShareRun>; 2])> {
    let (mut one, mut other) = (one.peekable(), other.peekable());
    std::iter::from_fn(move || {
        while one.next_if(|(offsets, _)| offsets.end <= next).is_some() {}
        while other.next_if(|(offsets, _)| offsets.end <= next).is_some() {}
        let (first, spans) = (next, [one.peek(), other.peek()]);
        let border = |(offsets, _): &Span<'_>| match offsets.start > first {
            true => offsets.start,
            false => offsets.end,
        };
        next = spans.into_iter().flatten().map(border).min()?;
        Some((first..next, spans.map(|span| span.filter(|it| it.0.start <= first).map(|it| it.1))))
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn state() -> impl Strategy<Value = SharePartitionRecord> {
        let run = (1..5_i64, -1..2_i16, 0..2_i64).prop_map(|(count, deliveries, holder)| {
            (count, ShareRun { deliveries, holder, ..ShareRun::default() })
        });
        (0..30_i64, prop::collection::vec(run, 0..12))
            .prop_map(|(start, runs)| SharePartitionRecord::of_runs(start, runs))
    }

    proptest! {
        #[test]
        fn the_changes_lead_from_any_state_to_any_other(old in state(), new in state()) {
            let (start_offset, runs) = (new.start_offset, new.changes_since(&old));
            let change = SharePartitionChange { start_offset, runs, ..Default::default() };
            prop_assert_eq!(&old.changed(&change), &new);
            prop_assert_eq!(new.changes_since(&new), []);
        }
    }
}
