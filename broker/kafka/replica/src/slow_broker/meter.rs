//! Measures how long this leader waits for one follower. No I/O, and time is passed in.

use std::collections::VecDeque;
use std::time::Duration;

use strandline_protocol::TopicPartition;

/// One push in each such time is followed until its acknowledgement.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(250);

/// Nobody acknowledges the last push of a session that was replaced.
const SAMPLE_AGE_MAX: Duration = Duration::from_secs(60);

/// A wait behind more bytes than this counts as several waits, so that a busy follower is not slow.
const TIMED_BYTES: u64 = 1 << 20;

/// A wait counts before its end once it is this old, because a large batch can take minutes on a slow link.
/// By then, a follower that is frozen or cut off is no longer waited for.
const OVERDUE: Duration = Duration::from_secs(5);

/// How long a wait that has ended is recent.
const RECENT: Duration = Duration::from_secs(5);

/// How long a leader has waited for one replica.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Wait {
    /// The longest wait that has ended since the last report, or is overdue.
    pub(super) ended: Duration,
    /// The longest of the last seconds, also one that continues.
    pub(super) recent: Duration,
}

#[derive(Debug)]
struct Sample {
    session: i32,
    tp: TopicPartition,
    end_offset: i64,
    sent: Duration,
    /// All bytes that were pushed until then, and how many waits those in flight count as.
    pushed: u64,
    pieces: u32,
}

#[derive(Debug, Default)]
pub(crate) struct WaitMeter {
    /// The open streams of the follower.
    pub(crate) streams: usize,
    samples: VecDeque<Sample>,
    next_sample: Duration,
    pushed: u64,
    /// The part of those bytes that the follower certainly has.
    confirmed: u64,
    ended: Duration,
    /// The longest recent wait, and when it ended.
    recent: Option<(Duration, Duration)>,
    /// Since when the follower owes an acknowledgement.
    unanswered_since: Option<Duration>,
}

impl WaitMeter {
    /// Records of a session up to `end_offset` are on their way. `is_awaited` tells whether their wait counts.
    pub(crate) fn push(
        &mut self,
        (session, tp): (i32, TopicPartition),
        end_offset: i64,
        bytes: usize,
        now: Duration,
        is_awaited: impl FnOnce() -> bool,
    ) {
        self.pushed += bytes as u64;
        self.expect_frame(now);
        if now >= self.next_sample && is_awaited() {
            let pieces = (self.pushed - self.confirmed).div_ceil(TIMED_BYTES).max(1);
            let pieces = u32::try_from(pieces).unwrap_or(u32::MAX);
            self.forget_old(now);
            self.samples.push_back(Sample {
                session,
                tp,
                end_offset,
                sent: now,
                pushed: self.pushed,
                pieces,
            });
            self.next_sample = now + SAMPLE_INTERVAL;
        }
    }

    /// The follower is sent something that it acknowledges.
    pub(crate) fn expect_frame(&mut self, now: Duration) {
        self.unanswered_since.get_or_insert(now);
    }

    /// A frame has come, with the durable `ends` of some sessions.
    pub(crate) fn hear(&mut self, ends: impl Iterator<Item = (i32, i64)>, now: Duration) {
        self.unanswered_since = None;
        for (session, end) in ends {
            let is_done = |it: &Sample| it.session == session && it.end_offset <= end;
            while let Some(at) = self.samples.iter().position(is_done)
                && let Some(sample) = self.samples.remove(at)
            {
                let wait = now.saturating_sub(sample.sent);
                self.confirmed = self.confirmed.max(sample.pushed);
                self.ended = self.ended.max(wait / sample.pieces);
                if Some(wait) >= self.recent(now) {
                    self.recent = Some((wait, now));
                }
            }
        }
    }

    /// The session has ended.
    pub(crate) fn forget(&mut self, session: i32) {
        self.samples.retain(|sample| sample.session != session);
    }

    /// How long the follower has sent nothing although it owes an acknowledgement.
    pub(crate) fn silence(&self, now: Duration) -> Duration {
        self.unanswered_since.map_or(Duration::ZERO, |since| now.saturating_sub(since))
    }

    /// `None` if the follower has got no records lately. `is_uncommitted` tells whether producers still
    /// wait for the records of a partition before an offset.
    pub(super) fn report(
        &mut self,
        now: Duration,
        is_uncommitted: impl Fn(TopicPartition, i64) -> bool,
    ) -> Option<Wait> {
        self.forget_old(now);
        let overdue = self.samples.iter().take_while(|it| now >= it.sent + OVERDUE);
        let overdue = overdue.filter(|it| is_uncommitted(it.tp, it.end_offset));
        let longest = overdue.map(|it| now.saturating_sub(it.sent) / it.pieces).max();
        let ended = std::mem::take(&mut self.ended).max(longest.unwrap_or_default());
        let open = self.samples.front().map(|oldest| now.saturating_sub(oldest.sent));
        Some(Wait { ended, recent: open.max(self.recent(now))? })
    }

    /// A follower that has all records counts as fast for a while, because producers that wait for another
    /// follower may send nothing more.
    fn recent(&self, now: Duration) -> Option<Duration> {
        let (wait, ended) = self.recent.filter(|(_, ended)| now <= *ended + SAMPLE_AGE_MAX)?;
        Some(if now <= ended + RECENT { wait } else { Duration::ZERO })
    }

    fn forget_old(&mut self, now: Duration) {
        while self.samples.pop_front_if(|it| now > it.sent + SAMPLE_AGE_MAX).is_some() {}
    }
}

#[cfg(test)]
mod tests {
    use strandline_protocol::Uuid;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);
    const SESSION: (i32, TopicPartition) =
        (1, TopicPartition { topic_id: Uuid::ZERO, partition: 0 });

    #[test]
    fn a_wait_behind_many_bytes_counts_as_several() {
        for (bytes, ended) in [(1_000, 2 * SECOND), (8 << 20, SECOND / 4)] {
            let mut meter = WaitMeter::default();
            meter.push(SESSION, 10, bytes, SECOND, || true);
            meter.hear([(2, 10), (1, 9)].into_iter(), 2 * SECOND);
            assert_eq!(
                meter.report(2 * SECOND, |_, _| true),
                Some(Wait { ended: Duration::ZERO, recent: SECOND })
            );
            meter.hear([(1, 10)].into_iter(), 3 * SECOND);
            assert_eq!(
                meter.report(3 * SECOND, |_, _| true),
                Some(Wait { ended, recent: 2 * SECOND })
            );
            assert_eq!(meter.report(9 * SECOND, |_, _| true), Some(Wait::default()));
            assert_eq!(meter.report(64 * SECOND, |_, _| true), None);
        }
    }

    #[test]
    fn a_wait_without_an_end_counts_while_producers_wait_too() {
        let mut meter = WaitMeter::default();
        meter.push(SESSION, 10, 1, SECOND, || true);
        for (second, is_uncommitted, ended) in [(5, true, 0), (7, true, 6), (8, false, 0)] {
            let wait = meter.report(second * SECOND, |_, _| is_uncommitted).unwrap();
            assert_eq!(wait.ended, ended * SECOND);
        }
    }

    #[test]
    fn a_follower_is_silent_from_its_first_unanswered_push() {
        let mut meter = WaitMeter::default();
        (1..4).for_each(|second| meter.push(SESSION, second.into(), 1, second * SECOND, || false));
        assert_eq!(
            (meter.silence(5 * SECOND), meter.report(5 * SECOND, |_, _| true)),
            (4 * SECOND, None)
        );
        meter.hear([].into_iter(), 5 * SECOND);
        assert_eq!(meter.silence(9 * SECOND), Duration::ZERO);
    }
}
