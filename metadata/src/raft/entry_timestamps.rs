//! Timestamps of the entries in the metadata log.

use std::sync::Arc;
use std::time::Duration;

use strandline_protocol::clock::Clock;

use crate::command::batch::EntryTimestamp;
use crate::controller::CLOCK_ERROR_MAX_MS;
use crate::deletion_clock::DeletionClock;
use crate::published::Published;

/// Gives each new entry its timestamp.
///
/// In a cluster it is the time of most brokers: the clock of the leader alone sets nothing, and
/// where it has set timestamps ahead, they go back. Without such a majority timestamps advance from
/// the last one as fast as time passes.
///
/// A broker alone has its wall clock, which never goes back and runs at most 1.1 times as fast as the monotonic clock, so
/// that a jump does not delete data. Only a node that has seen no entry since its start takes its clock as it is.
#[derive(Debug)]
pub(crate) struct EntryTimestamps {
    clock: Arc<dyn Clock>,
    time: Arc<DeletionClock>,
    published: Arc<Published>,
    last: Option<(i64, Duration)>,
    /// The next timestamp may be earlier than those in the log.
    resets: bool,
}

impl EntryTimestamps {
    /// `reset` lets the first timestamp be earlier than those in the log.
    pub(crate) fn new(
        clock: Arc<dyn Clock>,
        time: Arc<DeletionClock>,
        published: Arc<Published>,
        reset: bool,
    ) -> Self {
        Self { clock, time, published, last: None, resets: reset }
    }

    pub(crate) fn next(&mut self) -> EntryTimestamp {
        let wall = self.clock.unix_millis();
        let now = self.clock.monotonic();
        if self.resets {
            self.last = Some((wall, now));
            return EntryTimestamp { timestamp: wall, reset: true };
        }
        if self.published.topology().brokers.len() > 1 {
            return self.of_cluster(now);
        }
        // The image shows a timestamp of this node later than it was made: only newer ones of others count.
        let own = self.last.map(|(stamp, _)| stamp);
        let of_others = self.published.last_timestamp().filter(|(stamp, _)| Some(*stamp) > own);
        let last = of_others.or(self.last);
        let floor = last.map_or(i64::MIN, |(stamp, _)| stamp).max(self.published.timestamp());
        let limit = last.map_or(i64::MAX, |(stamp, at)| {
            let elapsed = now.saturating_sub(at).as_millis();
            // One more, for the time lost to rounding between entries of the same millisecond.
            stamp.saturating_add(i64::try_from(elapsed * 11 / 10 + 1).unwrap_or(i64::MAX))
        });
        let stamp = wall.min(limit).max(floor);
        if last.is_none_or(|(last, _)| stamp > last) {
            self.last = Some((stamp, now));
        }
        EntryTimestamp { timestamp: stamp, reset: false }
    }

    /// The time of most brokers. It needs no limit: no single clock moves it.
    fn of_cluster(&self, now: Duration) -> EntryTimestamp {
        let shown = self.published.timestamp();
        if let Some(agreed) = self.time.majority_ms() {
            let reset = shown > agreed.saturating_add(CLOCK_ERROR_MAX_MS);
            return EntryTimestamp {
                timestamp: if reset { agreed } else { agreed.max(shown) },
                reset,
            };
        }
        let passed = now.saturating_sub(self.published.timestamp_since());
        let passed = i64::try_from(passed.as_millis()).unwrap_or(i64::MAX);
        EntryTimestamp { timestamp: shown.saturating_add(passed), reset: false }
    }

    /// The entry with this timestamp was committed.
    pub(crate) fn written(&mut self, stamp: EntryTimestamp) {
        if stamp.reset {
            self.resets = false;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicI64, Ordering};

    use super::*;
    use crate::apply::Image;
    use crate::records::{BeatAnswer, WrongClock};

    /// A machine whose wall clock somebody sets.
    #[derive(Debug, Default)]
    struct JumpingClock {
        wall: AtomicI64,
        monotonic: AtomicI64,
    }

    impl Clock for JumpingClock {
        fn unix_millis(&self) -> i64 {
            self.wall.load(Ordering::SeqCst)
        }

        fn monotonic(&self) -> Duration {
            Duration::from_millis(self.monotonic.load(Ordering::SeqCst).unsigned_abs())
        }
    }

    fn new_timestamps(
        clock: &Arc<JumpingClock>,
        published: Arc<Published>,
        reset: bool,
    ) -> EntryTimestamps {
        let time = Arc::new(DeletionClock::new(clock.clone(), 1, None));
        EntryTimestamps::new(clock.clone(), time, published, reset)
    }

    #[test]
    fn timestamps_follow_the_clock_but_not_its_jumps() {
        let clock = Arc::new(JumpingClock::default());
        let set = |wall, monotonic| {
            clock.wall.store(wall, Ordering::SeqCst);
            clock.monotonic.store(monotonic, Ordering::SeqCst);
        };
        let published = |timestamp| {
            let mut image = Image { timestamp, ..Image::default() };
            Arc::new(Published::new(&mut image, 0, clock.clone()))
        };
        set(50_000, 0);
        let mut stamps = new_timestamps(&clock, published(40_000), false);
        assert_eq!(stamps.next().timestamp, 50_000, "after a start the clock counts");
        set(51_000, 1_000);
        assert_eq!(stamps.next().timestamp, 51_000);
        // Thirty hours ahead within a second.
        set(108_000_000, 2_000);
        assert_eq!(stamps.next().timestamp, 52_101);
        set(108_001_000, 3_000);
        assert_eq!(stamps.next().timestamp, 53_202);
        // Back again: the timestamp stands still until the clock has caught up.
        set(53_100, 4_000);
        assert_eq!(stamps.next().timestamp, 53_202);
        set(54_100, 5_000);
        assert_eq!(stamps.next().timestamp, 54_100);
        // A leader whose clock is behind the log starts at the log's time.
        let mut stamps = new_timestamps(&clock, published(60_000), false);
        assert_eq!(stamps.next().timestamp, 60_000);
        // Unless cluster time is reset.
        let mut stamps = new_timestamps(&clock, published(60_000), true);
        let reset = EntryTimestamp { timestamp: 54_100, reset: true };
        assert_eq!(stamps.next(), reset);
    }

    #[test]
    fn timestamps_keep_up_with_the_clock_although_entries_take_time() {
        let clock = Arc::new(JumpingClock::default());
        let mut image = Image::default();
        let published = Arc::new(Published::new(&mut image, 0, clock.clone()));
        published.set_live();
        let mut stamps = new_timestamps(&clock, published.clone(), false);
        for index in 0..1_000 {
            assert_eq!(stamps.next().timestamp, clock.unix_millis());
            image.timestamp = clock.unix_millis();
            // Two milliseconds until it is applied, then the next one.
            clock.wall.fetch_add(2, Ordering::SeqCst);
            clock.monotonic.fetch_add(2, Ordering::SeqCst);
            published.publish(&mut image, index);
        }
    }

    #[test]
    fn a_new_leader_continues_from_the_timestamps_of_the_former_one() {
        let clock = Arc::new(JumpingClock::default());
        let mut image = Image::default();
        let published = Arc::new(Published::new(&mut image, 0, clock.clone()));
        published.set_live();
        clock.monotonic.store(1_000, Ordering::SeqCst);
        image.timestamp = 70_000;
        published.publish(&mut image, 1);
        // Its own clock is a day ahead.
        clock.wall.store(86_470_000, Ordering::SeqCst);
        clock.monotonic.store(2_000, Ordering::SeqCst);
        let mut stamps = new_timestamps(&clock, published, false);
        assert_eq!(stamps.next().timestamp, 71_101);
    }

    #[test]
    fn a_leader_that_is_still_starting_adds_the_time_since_its_start_only_once() {
        let clock = Arc::new(JumpingClock::default());
        let mut image = Image { timestamp: 70_000, ..Image::default() };
        for id in [1, 2, 3] {
            image.topology.brokers.insert(id, Arc::new(crate::controller::broker(id)));
        }
        let published = Arc::new(Published::new(&mut image, 0, clock.clone()));
        let mut stamps = new_timestamps(&clock, published.clone(), false);
        clock.monotonic.store(40_000, Ordering::SeqCst);
        for index in 1..=3 {
            image.timestamp = stamps.next().timestamp;
            assert_eq!(image.timestamp, 110_000);
            published.publish(&mut image, index);
        }
    }

    #[test]
    fn in_a_cluster_the_clock_of_the_leader_alone_sets_no_time() {
        let clock = Arc::new(JumpingClock::default());
        let mut image = Image { timestamp: 70_000, ..Image::default() };
        for id in [1, 2, 3] {
            image.topology.brokers.insert(id, Arc::new(crate::controller::broker(id)));
        }
        let published = Arc::new(Published::new(&mut image, 0, clock.clone()));
        published.set_live();
        // Thirty days ahead from the start.
        const MONTH: i64 = 30 * 86_400_000;
        clock.wall.store(MONTH + 80_000, Ordering::SeqCst);
        let time = Arc::new(DeletionClock::new(clock.clone(), 1, None));
        let mut stamps =
            EntryTimestamps::new(clock.clone(), Arc::clone(&time), published.clone(), false);
        clock.monotonic.store(5, Ordering::SeqCst);
        assert_eq!(stamps.next(), EntryTimestamp { timestamp: 70_005, reset: false });
        let wrong = WrongClock { broker_id: 1, ahead_ms: MONTH };
        let answer = BeatAnswer { clocks: 1, wrong_clocks: vec![wrong], ..BeatAnswer::default() };
        time.hear(&answer, time.read());
        assert_eq!(stamps.next(), EntryTimestamp { timestamp: 80_000, reset: false });
        // A broker that was alone had timestamps from its wrong clock.
        image.timestamp = MONTH;
        published.publish(&mut image, 1);
        assert_eq!(stamps.next(), EntryTimestamp { timestamp: 80_000, reset: true });
    }
}
