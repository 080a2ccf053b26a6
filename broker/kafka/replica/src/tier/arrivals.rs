//! Bounds the time at which a leader got each record that the store lacks. No I/O.
//!
//! Timestamps of records cannot tell, because producers and links choose them. Instead, the end of
//! the log is sampled: the records after it arrive after that sample.

use std::time::Duration;

/// With this many marks, an age is too high by at most about a seventh, plus the time between samples.
const MARKS_MAX: usize = 16;

/// The records from `offset` on were appended at `after` or later.
#[derive(Debug, Clone, Copy)]
struct Mark {
    offset: i64,
    after: Duration,
}

/// The arrivals in one partition during one leadership.
#[derive(Debug)]
pub(super) struct Arrivals {
    /// In the order of their offsets. The last one is the last sample.
    marks: Vec<Mark>,
}

impl Arrivals {
    /// The records from `offset` on were appended at `after` or later. Earlier ones have no time.
    pub(super) fn new(offset: i64, after: Duration) -> Self {
        Self { marks: vec![Mark { offset, after }] }
    }

    /// Adds an end of the log that was read after `now`, and returns the highest possible age of
    /// the record at `unstored`; `None` if that is unknown. Earlier records are forgotten.
    pub(super) fn sample(
        &mut self,
        unstored: i64,
        log_end: i64,
        now: Duration,
    ) -> Option<Duration> {
        let marks = &mut self.marks;
        marks.retain(|mark| mark.offset < log_end);
        marks.push(Mark { offset: log_end, after: now });
        let reached = marks.partition_point(|mark| mark.offset <= unstored);
        marks.drain(..reached.saturating_sub(1));
        // The records of a removed mark get the earlier time of the mark before it.
        if marks.len() > MARKS_MAX
            && let Some(densest) = (1..MARKS_MAX)
                .min_by_key(|at| marks[at + 1].after.saturating_sub(marks[at - 1].after))
        {
            marks.remove(densest);
        }
        (reached > 0).then(|| now.saturating_sub(marks[0].after))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn age(arrivals: &mut Arrivals, unstored: i64, log_end: i64, now: i64) -> Option<i64> {
        let age = arrivals.sample(unstored, log_end, Duration::from_secs(now.unsigned_abs()));
        age.map(|age| age.as_secs().cast_signed())
    }

    #[test]
    fn idle_hours_do_not_count_for_the_next_record() {
        let arrivals = &mut Arrivals::new(0, Duration::ZERO);
        assert_eq!(age(arrivals, 7, 7, 5), Some(0));
        assert_eq!(age(arrivals, 7, 7, 20_000), Some(0));
        assert_eq!(age(arrivals, 7, 8, 20_005), Some(5));
        assert_eq!(age(arrivals, 7, 8, 20_052), Some(52));
    }

    #[test]
    fn inherited_records_and_those_of_lost_tails_have_no_age() {
        let arrivals = &mut Arrivals::new(10, Duration::ZERO);
        assert_eq!(age(arrivals, 0, 12, 5), None);
        assert_eq!(age(arrivals, 10, 12, 6), Some(6));
        assert_eq!(age(arrivals, 12, 12, 7), Some(0));
        assert_eq!(age(arrivals, 10, 12, 8), None);
    }

    /// Record N arrives just after second N.
    #[test]
    fn an_age_is_never_too_low_and_stays_close_at_any_lag() {
        for lag in [1, 30, 500] {
            let arrivals = &mut Arrivals::new(0, Duration::ZERO);
            for now in 1..10_000 {
                let truth = lag.min(now);
                let age = age(arrivals, now - truth, now, now).unwrap();
                assert!((truth..=truth + truth / 5).contains(&age), "{age} for {truth}");
                assert!(arrivals.marks.len() <= MARKS_MAX);
            }
        }
    }
}
