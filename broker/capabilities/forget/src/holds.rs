//! Collects what holds replaced values, and how far each partition is clean despite it. No I/O.

use strandline_admin_api::types::Holder;

use crate::marks::Marks;

/// The holders of each kind that a report names.
const HOLDERS_MAX: usize = 5;

/// How far one copy of records is compacted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CleanEnd {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
}

#[derive(Debug, Clone)]
pub(crate) struct Holds {
    /// By partition, the clean end that every copy has to reach.
    goal: Vec<i64>,
    /// By partition, the lowest clean end of all copies.
    reached: Vec<i64>,
    pub(crate) holders: Vec<Holder>,
}

impl Holds {
    pub(crate) fn new(goal: &[i64]) -> Self {
        Self { goal: goal.to_vec(), reached: goal.to_vec(), holders: Vec::new() }
    }

    /// Whether a copy may have values that have to go. A partition that was added later has none.
    pub(crate) fn is_dirty(&self, end: CleanEnd) -> bool {
        self.goal.get(index(end)).is_some_and(|goal| end.offset < *goal)
    }

    /// Adds a holder, unless its copies are clean.
    pub(crate) fn add(&mut self, ends: &[CleanEnd], holder: Holder) {
        let dirty: Vec<_> = ends.iter().copied().filter(|end| self.is_dirty(*end)).collect();
        for end in &dirty {
            self.reached[index(*end)] = self.reached[index(*end)].min(end.offset);
        }
        if !dirty.is_empty() {
            self.name(holder);
        }
    }

    /// Adds a holder that may have any value.
    pub(crate) fn add_unknown(&mut self, holder: Holder) {
        self.reached.fill(-1);
        self.name(holder);
    }

    /// Of the holders of one kind that end by themselves, only the last one is named.
    fn name(&mut self, new: Holder) {
        let mut of_kind: Vec<_> =
            self.holders.iter_mut().filter(|it| it.kind == new.kind).collect();
        let is_same = |old: &Holder| *old == new || old.until_ms.and(new.until_ms).is_some();
        if let Some(old) = of_kind.iter_mut().find(|old| is_same(old)) {
            if old.until_ms < new.until_ms {
                **old = new;
            }
        } else if of_kind.len() < HOLDERS_MAX {
            self.holders.push(new);
        }
    }

    /// The time before which all replaced values are gone. `marks` are by partition.
    pub(crate) fn gone_before_ms(&self, marks: &[Marks], goal_ms: i64) -> Option<i64> {
        if self.holders.is_empty() {
            return Some(goal_ms);
        }
        let times = marks.iter().zip(&self.reached).map(|(marks, end)| marks.time_of(*end));
        times.min().flatten().filter(|time_ms| *time_ms < goal_ms)
    }
}

fn index(end: CleanEnd) -> usize {
    usize::try_from(end.partition).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use strandline_admin_api::types::HolderKind;

    use super::*;
    use crate::marks::Mark;

    #[test]
    fn the_least_compacted_copy_of_any_partition_decides() {
        let mark = |end_offset| Mark::new(end_offset * 100, end_offset, false);
        let marks = [Marks([10, 20, 30].map(mark).into()), Marks([15, 30].map(mark).into())];
        let point = |until_ms| Holder {
            until_ms: Some(until_ms),
            ..HolderKind::RestorePoint.because(until_ms)
        };
        let mut holds = Holds::new(&[30, 30]);
        let mut gone_with = |partition, offset, until_ms| {
            holds.add(&[CleanEnd { partition, offset }], point(until_ms));
            holds.gone_before_ms(&marks, 3_000)
        };
        assert_eq!(gone_with(0, 30, 9), Some(3_000));
        assert_eq!(gone_with(2, 0, 9), Some(3_000));
        assert_eq!(gone_with(0, 29, 1), Some(2_000));
        assert_eq!(gone_with(1, 29, 3), Some(1_500));
        assert_eq!(gone_with(1, 14, 2), None);
        assert_eq!(holds.holders, [point(3)]);
    }

    #[test]
    fn a_copy_that_cannot_be_examined_allows_no_claim() {
        let mut holds = Holds::new(&[0]);
        (0..100).for_each(|broker| holds.add_unknown(HolderKind::Broker.because(broker)));
        let marks = Marks(vec![Mark::new(1, 0, true)]);
        assert_eq!(holds.gone_before_ms(&[marks], 2), None);
        assert_eq!(holds.holders.len(), HOLDERS_MAX);
    }
}
