//! The recent progress of a group in one partition, and sums over partitions.

use std::borrow::Borrow;
use std::time::Duration;

use strandline_coordinator::PartitionProgress;

/// An offset counts as stalled after this time. Kafka Streams commits every 30 s by default.
pub const STALL_MIN: Duration = Duration::from_secs(40);

/// Rates are means of one to two of these windows, so that they span several commits.
const WINDOW: Duration = Duration::from_secs(45);

/// The shortest time over which a rate is computed.
const RATE_SPAN_MIN: Duration = Duration::from_secs(5);

/// A partition keeps its end for this long without a response, which covers a change of its leader.
const SILENCE_MAX: Duration = Duration::from_secs(20);

/// The counters of a partition at one time on the monotonic clock.
#[derive(Debug, Clone, Copy)]
struct Point {
    at: Duration,
    /// The offsets that the group is done with; `None` before its first commit.
    done: Option<i64>,
    end: i64,
}

/// What was observed of a group in a partition.
#[derive(Debug, Clone, Copy)]
pub struct Track {
    pub progress: PartitionProgress,
    /// The log start offset.
    pub start: i64,
    /// The high watermark; `None` if no leader has responded for some time.
    pub end: Option<i64>,
    /// Whether the end is from an earlier sample.
    is_outdated: bool,
    /// The beginnings of the last two windows, and the newest sample.
    points: Option<[Point; 3]>,
    /// Since when the offset is unchanged although records are waiting.
    waiting_since: Option<Duration>,
}

impl Track {
    /// The track after another sample.
    pub fn new(
        former: Option<&Self>,
        now: Duration,
        progress: PartitionProgress,
        (start, end): (i64, Option<i64>),
    ) -> Self {
        let Some(end) = end else {
            let (points, waiting_since) =
                former.map(|of| (of.points, of.waiting_since)).unwrap_or_default();
            let end =
                points.filter(|[.., last]| now - last.at <= SILENCE_MAX).map(|[.., last]| last.end);
            let waiting_since = waiting_since
                .filter(|_| end.is_some() && former.is_some_and(|of| of.progress == progress));
            return Self { progress, start, end, is_outdated: true, points, waiting_since };
        };
        let mut track = Self {
            progress,
            start,
            end: Some(end),
            is_outdated: false,
            points: None,
            waiting_since: None,
        };
        let done = progress.offset.map(|offset| offset.saturating_add(progress.finished));
        let point = Point { at: now, done, end };
        track.points = Some(match former.and_then(|former| former.points) {
            // A first commit or a reset is no progress, and a restore can move the end back.
            Some([.., last]) if last.done.is_some() != done.is_some() => [point; 3],
            Some([.., last]) if done < last.done || end < last.end => [point; 3],
            Some([_, newer, _]) if now - newer.at >= WINDOW => [newer, point, point],
            Some([older, newer, _]) => [older, newer, point],
            None => [point; 3],
        });
        let unchanged = former.filter(|former| former.progress == progress);
        let since = unchanged.and_then(|former| former.waiting_since).unwrap_or(now);
        track.waiting_since = (track.lag() > Some(0)).then_some(since);
        track
    }

    /// The track of a group that has rested at `progress` for all the samples of this one.
    pub(crate) fn resting_at(&self, progress: PartitionProgress) -> Self {
        let done = progress.offset.map(|offset| offset.saturating_add(progress.finished));
        let points = self.points.map(|points| points.map(|point| Point { done, ..point }));
        Self { progress, points, waiting_since: None, ..*self }
    }

    /// The offset of the next record that the group can read.
    pub fn position(&self) -> i64 {
        self.progress.offset.unwrap_or_default().max(self.start)
    }

    /// The offsets that are left. Those that retention has deleted do not count.
    pub fn lag(&self) -> Option<i64> {
        Some((self.end? - self.position()).saturating_sub(self.progress.finished).max(0))
    }

    /// The lag up to the last end that was known.
    pub fn lag_at_least(&self) -> i64 {
        Self { end: self.points.map(|[.., last]| last.end), ..*self }.lag().unwrap_or_default()
    }

    /// Whether the committed offset is beyond the end of the partition.
    pub fn is_beyond_end(&self) -> bool {
        !self.is_outdated && self.progress.offset > self.end
    }

    /// How long records have waited without any progress.
    pub fn waited(&self) -> Duration {
        let times = self.points.zip(self.waiting_since);
        times.map_or(Duration::ZERO, |([.., last], since)| last.at - since)
    }

    /// The time that its rates are means of.
    pub fn span(&self) -> Duration {
        self.points.map_or(Duration::ZERO, |[first, _, last]| last.at - first.at)
    }

    /// Offsets that were consumed and produced per second.
    fn rates(&self) -> Option<(f64, f64)> {
        let [first, _, last] = self.points.filter(|_| self.span() >= RATE_SPAN_MIN)?;
        let consumed = last.done.zip(first.done).map_or(0, |(last, first)| last - first);
        let per_second = |offsets: i64| offsets as f64 / self.span().as_secs_f64();
        Some((per_second(consumed), per_second(last.end - first.end)))
    }
}

/// The sums over some partitions of a group.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Totals {
    pub partitions: usize,
    /// `None` if a leader did not respond.
    pub lag: Option<i64>,
    /// Offsets that are consumed and produced per second; `None` until they are measured.
    pub rates: Option<(f64, f64)>,
}

impl Totals {
    pub fn of(tracks: impl IntoIterator<Item = impl Borrow<Track>>) -> Self {
        let mut totals = Self { partitions: 0, lag: Some(0), rates: None };
        for track in tracks {
            let track = track.borrow();
            totals.partitions += 1;
            totals.lag = totals.lag.zip(track.lag()).map(|(sum, lag)| sum.saturating_add(lag));
            if let Some((consumed, produced)) = track.rates() {
                let sums = totals.rates.get_or_insert_default();
                *sums = (sums.0 + consumed, sums.1 + produced);
            }
        }
        totals
    }

    /// The seconds until the lag is zero; `None` if it is not shrinking.
    pub fn catch_up_seconds(&self) -> Option<f64> {
        match (self.lag?, self.rates) {
            (0, _) => Some(0.0),
            (lag, Some((consumed, produced))) if consumed > produced => {
                Some(lag as f64 / (consumed - produced))
            }
            _ => None,
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Samples every 10 s up to `seconds`. `at` gives the committed offset and the end.
    pub(crate) fn sampled(seconds: i64, at: impl Fn(i64) -> (Option<i64>, i64)) -> Track {
        let sample = |former: Option<Track>, second: i64| {
            let (offset, end) = at(second);
            let now = Duration::from_secs(second.unsigned_abs());
            let progress = PartitionProgress { offset, finished: 0 };
            Some(Track::new(former.as_ref(), now, progress, (0, Some(end))))
        };
        (0..=seconds).step_by(10).fold(None, sample).unwrap()
    }

    #[test]
    fn lag_counts_what_exists_and_is_not_committed() {
        let lag = |offset, start, end| {
            Track::new(
                None,
                Duration::ZERO,
                PartitionProgress { offset, finished: 0 },
                (start, end),
            )
            .lag()
        };
        assert_eq!(lag(None, 5, Some(20)), Some(15));
        assert_eq!(lag(Some(2), 5, Some(20)), Some(15));
        assert_eq!(lag(Some(i64::MAX), 5, Some(20)), Some(0));
        assert_eq!(lag(Some(2), 5, None), None);
    }

    #[test]
    fn the_estimate_follows_the_recent_rates() {
        let track = sampled(300, |second| (Some(30 * (second - 150).max(0)), 9_000 + 10 * second));
        let totals = Totals::of([&track]);
        assert_eq!((totals.lag, totals.rates), (Some(7_500), Some((30.0, 10.0))));
        assert_eq!(totals.catch_up_seconds(), Some(375.0));
        let falling_behind = sampled(60, |second| (Some(second), 10 * second));
        assert_eq!(Totals::of([&falling_behind]).catch_up_seconds(), None);
    }

    #[test]
    fn resets_and_first_commits_are_no_rates() {
        for before in [None, Some(5_000)] {
            let track = sampled(40, |second| (if second < 20 { before } else { Some(900) }, 9_000));
            assert_eq!(Totals::of([&track]).rates, Some((0.0, 0.0)));
        }
    }

    #[test]
    fn a_silent_leader_makes_the_lag_unknown_only_after_a_while_and_never_smaller() {
        let before = sampled(60, |_| (Some(7), 37));
        let at = |second| {
            Track::new(Some(&before), Duration::from_secs(second), before.progress, (0, None))
        };
        assert_eq!((at(70).lag(), at(70).waited()), (Some(30), before.waited()));
        assert_eq!((at(90).lag(), at(90).lag_at_least()), (None, 30));
    }

    #[test]
    fn records_wait_from_their_arrival() {
        let track = sampled(100, |second| (Some(7), if second < 80 { 7 } else { 9 }));
        assert_eq!(track.waited(), Duration::from_secs(20));
    }
}
