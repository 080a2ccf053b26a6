//! The clock that time-based deletion uses.
//!
//! In a cluster, the time is what the clocks of a majority of brokers agree on; the metadata leader
//! compares them at every heartbeat. A broker whose own clock differs deletes nothing by time, and
//! no broker does while there is no majority, or while all of its clocks have jumped. A single broker relies on its history instead: the
//! time of its last write, and the time that has passed since it started.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_protocol::clock::Clock;

use crate::controller::{Agreement, CLOCK_ERROR_MAX_MS, Disagreement};
use crate::records::{BeatAnswer, WrongClock};

/// A broker alone may have been stopped for this long: a long weekend, and less than the usual retention. A clock that says
/// more may be wrong from the start.
const STOP_MAX_MS: i64 = 4 * 24 * 3_600_000;

/// What the leader of the metadata has found out is believed for this long.
const VERDICT_AGE_MAX: Duration = Duration::from_secs(60);

/// Why nothing is deleted by time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClockProblem {
    /// The clocks of the brokers differ.
    NoMajority,
    /// Too few brokers have reported their clocks lately, or this one has not heard the result.
    TooFewBrokers,
    /// This broker's clock is ahead of those of most others by so many milliseconds, or behind.
    Differs(i64),
    /// This broker's clock is behind the timestamps of the metadata.
    Behind(i64),
    /// This broker's clock has jumped ahead, and no steady clock confirms it.
    Jumped(i64),
    /// The clock of a broker alone was far ahead of its last write when it started.
    AheadOfHistory(i64),
}

impl fmt::Display for ClockProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const CONFIRM: &str =
            "If the clock is correct, restart this broker once with --set time.reset=true";
        f.write_str("nothing is deleted by time: ")?;
        match self {
            Self::NoMajority => {
                f.write_str("the clocks of the brokers differ. Synchronize them with NTP")
            }
            Self::TooFewBrokers => f.write_str(
                "too few brokers respond to compare their clocks. Start those that are down, and \
                 check whether the others lack CPU time",
            ),
            Self::Differs(ms) => write!(
                f,
                "the clock of this broker is {} most others. Synchronize it with NTP",
                describe_clock_difference(*ms)
            ),
            Self::Behind(ms) => {
                write!(
                    f,
                    "the clock is {} the metadata log. {CONFIRM}",
                    describe_clock_difference(-ms)
                )
            }
            Self::Jumped(ms) => {
                write!(
                    f,
                    "the clock jumped by {}. If it is correct, restart this broker",
                    span(*ms)
                )
            }
            Self::AheadOfHistory(ms) => write!(
                f,
                "the clock was {} the last write when this broker started. {CONFIRM}",
                describe_clock_difference(*ms)
            ),
        }
    }
}

/// Describes by how much a clock is ahead of another one, or behind.
#[must_use]
pub fn describe_clock_difference(ahead_ms: i64) -> String {
    let direction = if ahead_ms < 0 { "behind" } else { "ahead of" };
    format!("{} {direction}", span(ahead_ms))
}

fn span(ms: i64) -> String {
    match ms.unsigned_abs() / 1_000 {
        seconds if seconds < 120 => format!("{seconds} s"),
        seconds if seconds < 7_200 => format!("{} min", seconds / 60),
        seconds if seconds < 2 * 86_400 => format!("{} h", seconds / 3_600),
        seconds => format!("{} days", seconds / 86_400),
    }
}

/// Numbers in a [`BeatAnswer`]: the leader is of a version that does not compare the clocks; those of most brokers agree;
/// they do not.
const NOT_COMPARED: i8 = 0;
const AGREE: i8 = 1;
const DIFFER: i8 = 2;

/// What the leader of the metadata tells the brokers about their clocks.
pub(crate) fn comparison(agreement: Result<Agreement, Disagreement>) -> BeatAnswer {
    let clocks = if agreement.is_ok() { AGREE } else { DIFFER };
    let lacks_clocks = agreement == Err(Disagreement::TooFewReports);
    let wrong = agreement.into_iter().flat_map(|agreement| agreement.wrong);
    let wrong = wrong.map(|(broker_id, ahead_ms)| WrongClock { broker_id, ahead_ms });
    BeatAnswer { clocks, lacks_clocks, wrong_clocks: wrong.collect(), ..BeatAnswer::default() }
}

/// This broker's monotonic clock and wall clock at one moment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ClockReading {
    pub(crate) at: Duration,
    pub(crate) wall_ms: i64,
}

/// The last comparison of all clocks, from the leader of the metadata.
#[derive(Debug, Clone)]
struct ClockReport {
    at: Duration,
    /// This broker's clock at that moment.
    wall_ms: i64,
    clocks: i8,
    lacks_clocks: bool,
    wrong: Vec<(i32, i64)>,
}

/// Decides whether this broker's clock is good enough to delete data by.
#[derive(Debug)]
pub(crate) struct DeletionClock {
    clock: Arc<dyn Clock>,
    broker_id: i32,
    started: Duration,
    started_ms: i64,
    /// Where the history of a broker alone ends.
    history_ms: i64,
    heard: Mutex<Option<ClockReport>>,
    logged: Mutex<Logged>,
}

/// The problem that was logged last.
#[derive(Debug, Default)]
struct Logged {
    problem: Option<ClockProblem>,
    /// Since when there is no majority: after a start there is none for a moment.
    undecided: Option<Duration>,
}

impl DeletionClock {
    /// Starts with the current time. `written_ms` is when this broker wrote something last, `None` if it never did or the
    /// clock is known to be right.
    pub(crate) fn new(clock: Arc<dyn Clock>, broker_id: i32, written_ms: Option<i64>) -> Self {
        let started_ms = clock.unix_millis();
        Self {
            broker_id,
            started: clock.monotonic(),
            started_ms,
            history_ms: written_ms
                .map_or(started_ms, |written| started_ms.min(written.saturating_add(STOP_MAX_MS))),
            heard: Mutex::default(),
            logged: Mutex::default(),
            clock,
        }
    }

    pub(crate) fn read(&self) -> ClockReading {
        ClockReading { at: self.clock.monotonic(), wall_ms: self.clock.unix_millis() }
    }

    /// The leader of the metadata has compared the clocks. Its answer is about the reading that was
    /// `sent` to it: this broker's clock may have jumped since.
    pub(crate) fn hear(&self, answer: &BeatAnswer, sent: ClockReading) {
        *self.heard.lock() = Some(ClockReport {
            at: sent.at,
            wall_ms: sent.wall_ms,
            clocks: answer.clocks,
            lacks_clocks: answer.lacks_clocks,
            wrong: answer
                .wrong_clocks
                .iter()
                .map(|wrong| (wrong.broker_id, wrong.ahead_ms))
                .collect(),
        });
    }

    fn heard(&self) -> Option<ClockReport> {
        let now = self.clock.monotonic();
        let heard = self.heard.lock().clone();
        heard.filter(|heard| now.saturating_sub(heard.at) <= VERDICT_AGE_MAX)
    }

    /// Brokers whose clocks differ from those of most others, and by how many milliseconds they are ahead.
    pub(crate) fn wrong_clocks(&self) -> Vec<(i32, i64)> {
        self.heard().map_or_else(Vec::new, |heard| heard.wrong)
    }

    /// The time of most brokers by this broker's clock, `None` while that is not known.
    pub(crate) fn majority_ms(&self) -> Option<i64> {
        let heard = self.heard().filter(|heard| heard.clocks == AGREE)?;
        let now = self.clock.unix_millis();
        let passed = self.clock.monotonic().saturating_sub(heard.at);
        let passed = i64::try_from(passed.as_millis()).unwrap_or(i64::MAX);
        let ahead = now.saturating_sub(heard.wall_ms.saturating_add(passed));
        // A jump since then: the next heartbeat tells where to.
        let now = if ahead.saturating_abs() > CLOCK_ERROR_MAX_MS { now - ahead } else { now };
        Some(now.saturating_sub(self.own_error(&heard)))
    }

    fn own_error(&self, heard: &ClockReport) -> i64 {
        let own = heard.wrong.iter().find(|(broker_id, _)| *broker_id == self.broker_id);
        own.map_or(0, |(_, ahead)| *ahead)
    }

    /// Milliseconds since 1970, by which data may be deleted. `stamp_ms` is the timestamp of the last entry of the metadata
    /// log.
    ///
    /// # Errors
    /// The reason why nothing may be deleted by time.
    pub(crate) fn now_ms(&self, stamp_ms: i64, is_alone: bool) -> Result<i64, ClockProblem> {
        let now = self.clock.unix_millis();
        let is_compared = self.heard().is_none_or(|heard| heard.clocks != NOT_COMPARED);
        if is_alone || !is_compared {
            self.check_history(now)?;
        } else {
            let problem = match self.jump_ms(now) {
                Some(jump) => ClockProblem::Jumped(jump),
                None if self.heard().is_none_or(|heard| heard.lacks_clocks) => {
                    ClockProblem::TooFewBrokers
                }
                None => ClockProblem::NoMajority,
            };
            let majority = self.majority_ms().ok_or(problem)?;
            let ahead = now.saturating_sub(majority);
            if ahead.saturating_abs() > CLOCK_ERROR_MAX_MS {
                return Err(ClockProblem::Differs(ahead));
            }
        }
        let behind = stamp_ms.saturating_sub(now);
        if behind > CLOCK_ERROR_MAX_MS { Err(ClockProblem::Behind(behind)) } else { Ok(now) }
    }

    /// By how much the clock, which shows `now`, has jumped ahead since the start. It may advance
    /// 1.1 times as fast as the monotonic one.
    pub(crate) fn jump_ms(&self, now: i64) -> Option<i64> {
        self.excess_ms(now, self.started_ms)
    }

    fn excess_ms(&self, now: i64, started_ms: i64) -> Option<i64> {
        let passed = self.clock.monotonic().saturating_sub(self.started);
        let passed = i64::try_from(passed.as_millis() * 11 / 10).unwrap_or(i64::MAX);
        let excess = now.saturating_sub(started_ms.saturating_add(passed));
        (excess > CLOCK_ERROR_MAX_MS).then_some(excess)
    }

    /// A broker alone can compare its clock only with its own history.
    fn check_history(&self, now: i64) -> Result<(), ClockProblem> {
        if self.excess_ms(now, self.history_ms).is_none() {
            return Ok(());
        }
        if let Some(jump) = self.jump_ms(now) {
            return Err(ClockProblem::Jumped(jump));
        }
        let written = self.history_ms.saturating_sub(STOP_MAX_MS);
        Err(ClockProblem::AheadOfHistory(self.started_ms.saturating_sub(written)))
    }

    /// Logs a problem once, and its end.
    pub(crate) fn log(&self, found: Option<ClockProblem>) {
        let mut logged = self.logged.lock();
        let now = self.clock.monotonic();
        if !matches!(found, Some(ClockProblem::NoMajority | ClockProblem::TooFewBrokers)) {
            logged.undecided = None;
        } else if now.saturating_sub(*logged.undecided.get_or_insert(now)) < VERDICT_AGE_MAX {
            return;
        }
        let kind = |problem: &Option<ClockProblem>| problem.as_ref().map(std::mem::discriminant);
        if kind(&logged.problem) == kind(&found) {
            return;
        }
        match found {
            Some(problem) => tracing::warn!("{problem}"),
            None => tracing::info!("data and offsets are deleted by time again"),
        }
        logged.problem = found;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicI64, Ordering};

    use super::*;

    #[derive(Debug, Default)]
    struct TwoHands {
        wall: AtomicI64,
        monotonic: AtomicI64,
    }

    impl TwoHands {
        fn advance(&self, wall: i64, monotonic: i64) {
            self.wall.fetch_add(wall, Ordering::Relaxed);
            self.monotonic.fetch_add(monotonic, Ordering::Relaxed);
        }
    }

    impl Clock for TwoHands {
        fn unix_millis(&self) -> i64 {
            self.wall.load(Ordering::Relaxed)
        }

        fn monotonic(&self) -> Duration {
            Duration::from_millis(self.monotonic.load(Ordering::Relaxed).unsigned_abs())
        }
    }

    const DAY: i64 = 86_400_000;

    fn at(wall: i64, written_ms: Option<i64>) -> (Arc<TwoHands>, DeletionClock) {
        let hands = Arc::new(TwoHands::default());
        hands.advance(wall, 0);
        (Arc::clone(&hands), DeletionClock::new(hands, 1, written_ms))
    }

    #[test]
    fn alone_a_jump_ahead_is_ignored_until_the_time_has_nearly_passed() {
        let (hands, clock) = at(0, None);
        hands.advance(DAY, DAY);
        assert_eq!(clock.now_ms(0, true), Ok(DAY));
        hands.advance(DAY, 0);
        assert!(matches!(clock.now_ms(0, true), Err(ClockProblem::Jumped(_))));
        // It catches up by a tenth of the time that passes.
        hands.advance(8 * DAY, 8 * DAY);
        assert!(clock.now_ms(0, true).is_err());
        hands.advance(DAY, DAY);
        assert_eq!(clock.now_ms(0, true), Ok(11 * DAY));
    }

    #[test]
    fn alone_a_clock_that_was_wrong_from_the_start_is_compared_with_the_last_write() {
        let (_, clock) = at(31 * DAY, Some(30 * DAY + 1));
        assert_eq!(clock.now_ms(0, true), Ok(31 * DAY), "it was stopped for less than a day");
        let (hands, clock) = at(31 * DAY, Some(DAY));
        let problem = ClockProblem::AheadOfHistory(30 * DAY);
        assert_eq!(clock.now_ms(0, true), Err(problem));
        assert!(problem.to_string().contains("30 days ahead of the last write"), "{problem}");
        // NTP sets it back.
        hands.advance(-30 * DAY, 0);
        assert_eq!(clock.now_ms(0, true), Ok(DAY));
    }

    #[test]
    fn a_clock_behind_the_timestamps_is_ignored() {
        let (hands, clock) = at(DAY, None);
        assert_eq!(clock.now_ms(DAY + CLOCK_ERROR_MAX_MS, true), Ok(DAY));
        assert!(clock.now_ms(DAY + CLOCK_ERROR_MAX_MS + 1, true).is_err());
        hands.advance(2, 2);
        assert_eq!(clock.now_ms(DAY + CLOCK_ERROR_MAX_MS + 1, true), Ok(DAY + 2));
    }

    #[test]
    fn in_a_cluster_most_brokers_decide() {
        let (hands, clock) = at(40 * DAY, None);
        assert_eq!(clock.now_ms(0, false), Err(ClockProblem::TooFewBrokers));
        let wrong = |broker_id, ahead_ms| BeatAnswer {
            clocks: AGREE,
            wrong_clocks: vec![WrongClock { broker_id, ahead_ms }],
            ..BeatAnswer::default()
        };
        clock.hear(&wrong(2, DAY), clock.read());
        assert_eq!(clock.now_ms(0, false), Ok(40 * DAY));
        assert_eq!(clock.wrong_clocks(), [(2, DAY)]);
        clock.hear(&wrong(1, 30 * DAY), clock.read());
        assert_eq!(clock.now_ms(0, false), Err(ClockProblem::Differs(30 * DAY)));
        assert_eq!(clock.majority_ms(), Some(10 * DAY));
        // It is set right, which the leader has not heard yet.
        hands.advance(-30 * DAY, 10);
        assert_eq!(clock.majority_ms(), Some(10 * DAY + 10));
        clock.hear(&BeatAnswer { clocks: AGREE, ..BeatAnswer::default() }, clock.read());
        assert_eq!(clock.now_ms(0, false), Ok(10 * DAY));
        hands.advance(DAY, 61_000);
        assert_eq!(
            clock.now_ms(0, false),
            Err(ClockProblem::TooFewBrokers),
            "nobody has confirmed it"
        );
    }

    #[test]
    fn an_answer_does_not_confirm_a_jump_after_its_heartbeat() {
        let (hands, clock) = at(DAY, None);
        let sent = clock.read();
        hands.advance(30 * DAY, 0);
        clock.hear(&BeatAnswer { clocks: AGREE, ..BeatAnswer::default() }, sent);
        assert_eq!(clock.now_ms(0, false), Err(ClockProblem::Differs(30 * DAY)));
        assert_eq!(clock.majority_ms(), Some(DAY));
    }

    #[test]
    fn late_heartbeats_are_not_reported_as_clocks_that_differ() {
        let (hands, clock) = at(DAY, None);
        clock.hear(&comparison(Err(Disagreement::TooFewReports)), clock.read());
        assert_eq!(clock.now_ms(0, false), Err(ClockProblem::TooFewBrokers));
        clock.hear(&comparison(Err(Disagreement::Differ)), clock.read());
        assert_eq!(clock.now_ms(0, false), Err(ClockProblem::NoMajority));
        hands.advance(61_000, 61_000);
        assert_eq!(clock.now_ms(0, false), Err(ClockProblem::TooFewBrokers));
    }
}
