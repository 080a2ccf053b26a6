//! Remembers where to look for the transactions that were open at an offset. If a log loses its end,
//! their markers are lost too, and they may be decided the other way.

use serde::{Deserialize, Serialize};

/// The gap between two marks is at most this multiple of their distance from the newest one. That
/// keeps their number logarithmic, and a search proportional to what the log has lost.
const SPACING: i64 = 8;

/// Oldest first. A partition without transactions has none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Marks(Vec<Mark>);

/// Each transaction that began below `stable` has its marker below `end`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Mark {
    pub(crate) stable: i64,
    pub(crate) end: i64,
}

impl Marks {
    /// The table reads a transactional batch at `offset`.
    pub(crate) fn begin(&mut self, offset: i64) {
        if self.0.is_empty() {
            self.0.push(Mark { stable: offset, end: offset });
        }
    }

    /// Adds the last stable offset and the high watermark of a fetch.
    pub(crate) fn add(&mut self, mark: Mark) {
        if self.0.last().is_none_or(|last| last.end >= mark.end) {
            return;
        }
        self.0.push(mark);
        for at in (1..self.0.len() - 1).rev() {
            let (earlier, later) = (self.0[at - 1].end, self.0[at + 1].end);
            if (later - earlier) / SPACING < mark.end - later {
                self.0.remove(at);
            }
        }
    }

    /// The lowest offset from `offset` on at which the table may have read a transactional batch.
    pub(crate) fn transactional_from(&self, offset: i64) -> Option<i64> {
        self.0.first().map(|first| first.stable.max(offset))
    }

    /// The lowest offset at which a transaction can begin that is still open at `offset`.
    pub(crate) fn search_start(&self, offset: i64) -> i64 {
        self.0.iter().rfind(|mark| mark.end <= offset).map_or(offset, |mark| mark.stable)
    }

    /// Forgets what depends on the offsets from `end` on.
    pub(crate) fn rewind(&mut self, end: i64) {
        self.0.retain(|mark| mark.end <= end);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_without_transactions_needs_no_search() {
        let mut marks = Marks::default();
        marks.add(Mark { stable: 90, end: 90 });
        assert_eq!(marks.search_start(100), 100);
        assert_eq!(marks.transactional_from(50), None);
        marks.begin(100);
        assert_eq!([50, 110].map(|at| marks.transactional_from(at)), [Some(100), Some(110)]);
        marks.add(Mark { stable: 120, end: 130 });
        assert_eq!([50, 129, 130].map(|offset| marks.search_start(offset)), [50, 100, 120]);
        marks.rewind(99);
        assert_eq!(marks, Marks::default());
    }

    #[test]
    fn marks_stay_few_and_searches_short() {
        let (mut marks, step, end) = (Marks::default(), 100, 100_000_000);
        marks.begin(0);
        (1..=end / step).for_each(|at| marks.add(Mark { stable: at * step - 5, end: at * step }));
        assert!(marks.0.len() <= 16, "{marks:?}");
        for lost in (0..27).map(|power| 1 << power) {
            let searched = end - lost - marks.search_start(end - lost);
            assert!((0..=SPACING * lost + step + 5).contains(&searched), "{lost}: {searched}");
        }
    }
}
