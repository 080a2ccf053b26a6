//! Relates times to offsets. Record timestamps cannot, because producers choose them. No I/O.

use serde::{Deserialize, Serialize};

/// The marks of each kind that a broker keeps for a partition.
const MARKS_MAX: usize = 48;

/// Every record that was acknowledged before `time_ms` is below `end_offset`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Mark {
    pub(crate) time_ms: i64,
    pub(crate) end_offset: i64,
    /// Where the log began. `None` in the marks of earlier releases.
    #[serde(default)]
    pub(crate) start_offset: Option<i64>,
    /// When the log was first seen to end there.
    pub(crate) since_ms: i64,
    /// Whether a user has asked for this time, and may ask for it again.
    pub(crate) is_requested: bool,
}

impl Mark {
    pub(crate) fn new(time_ms: i64, end_offset: i64, is_requested: bool) -> Self {
        Self { time_ms, end_offset, start_offset: None, since_ms: time_ms, is_requested }
    }
}

/// The marks of one partition.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Marks(pub(crate) Vec<Mark>);

impl Marks {
    /// Adds the newest mark. The older the others are, the further apart they are kept.
    pub(crate) fn add(&mut self, mut new: Mark) {
        let (start, end) = (new.start_offset, new.end_offset);
        let is_outdated = |old: &mut Mark| {
            old.end_offset > end
                || old.end_offset == end
                    && (old.start_offset.is_none() || old.start_offset >= start)
        };
        for outdated in self.0.extract_if(.., is_outdated) {
            new.is_requested |= outdated.is_requested;
            new.since_ms = new.since_ms.min(outdated.since_ms);
        }
        // The clock may have gone back.
        self.0.retain(|old| old.time_ms < new.time_ms);
        self.0.push(new);
        let of_kind = self.0.iter().filter(|mark| mark.is_requested == new.is_requested);
        let times: Vec<i64> = of_kind.map(|mark| mark.time_ms).collect();
        let relative_gap =
            |it: &&[i64]| (it[2] - it[0]).saturating_mul(1_000) / (new.time_ms - it[1]);
        if times.len() > MARKS_MAX
            && let Some(closest) = times.windows(3).min_by_key(relative_gap)
        {
            self.0.retain(|mark| mark.time_ms != closest[1]);
        }
    }

    /// The lowest offset that is known to be above all records from before `time_ms`.
    pub(crate) fn end_at(&self, time_ms: i64) -> Option<i64> {
        self.0.iter().filter(|mark| mark.time_ms >= time_ms).map(|mark| mark.end_offset).min()
    }

    /// The lowest offset that is known to be above all records that were deleted before `time_ms`.
    pub(crate) fn start_at(&self, time_ms: i64) -> Option<i64> {
        self.0.iter().filter(|mark| mark.time_ms >= time_ms).filter_map(|it| it.start_offset).min()
    }

    /// The earliest time at which the log is known to have had a record at `offset`.
    pub(crate) fn passed_at(&self, offset: i64) -> Option<i64> {
        self.0.iter().filter(|mark| mark.end_offset > offset).map(|mark| mark.since_ms).min()
    }

    /// The latest time before which all records are known to be below `offset`.
    pub(crate) fn time_of(&self, offset: i64) -> Option<i64> {
        self.0.iter().filter(|mark| mark.end_offset <= offset).map(|mark| mark.time_ms).max()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: i64 = 3_600_000;

    #[test]
    fn thinning_errs_on_the_safe_side_and_keeps_what_a_user_asked_for() {
        let mut marks = Marks::default();
        // One record per hour for three years.
        for hour in 0..=26_000 {
            marks.add(Mark::new(hour * HOUR_MS, hour, hour == 777));
        }
        assert_eq!(marks.0.len(), MARKS_MAX + 1);
        assert_eq!(marks.end_at(777 * HOUR_MS), Some(777));
        for hour in 0..=26_000 {
            let error = hour - marks.time_of(hour).unwrap() / HOUR_MS;
            assert!((0..=(26_000 - hour) / 2).contains(&error), "{error} hours at {hour}");
            assert!(marks.end_at(hour * HOUR_MS).unwrap() >= hour);
        }
    }

    #[test]
    fn an_earlier_time_keeps_its_log_start() {
        let mut marks = Marks::default();
        for (time_ms, start_offset) in [(10, None), (20, Some(3)), (30, Some(3)), (40, Some(7))] {
            marks.add(Mark { start_offset, ..Mark::new(time_ms, 9, true) });
        }
        assert_eq!(marks.0.len(), 2);
        assert_eq!(
            [10, 30, 31, 41].map(|ms| marks.start_at(ms)),
            [Some(3), Some(3), Some(7), None]
        );
    }

    #[test]
    fn a_quiet_log_has_one_mark_and_a_clock_that_went_back_leaves_none_in_the_future() {
        let mark = Mark::new;
        let mut marks = Marks::default();
        marks.add(mark(10, 5, true));
        marks.add(mark(20, 5, false));
        marks.add(mark(9_000, 6, false));
        marks.add(mark(30, 7, false));
        assert_eq!(marks.0, [Mark { since_ms: 10, ..mark(20, 5, true) }, mark(30, 7, false)]);
        assert_eq!([4, 5, 7].map(|offset| marks.passed_at(offset)), [Some(10), Some(30), None]);
        assert_eq!(marks.time_of(4), None);
    }
}
