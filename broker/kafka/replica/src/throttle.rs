//! Throttles replication to replicas that are catching up.
//!
//! The leader pauses the sessions of such replicas individually, and a follower can request a pause
//! in its acknowledgements. In-sync replicas on the same stream are not affected.

use std::time::Duration;

use parking_lot::Mutex;
use strandline_metadata::MoveReason;
use strandline_resources::TokenBucket;
use strandline_settings::broker_settings::{
    FOLLOWER_REPLICATION_THROTTLED_RATE, LEADER_REPLICATION_THROTTLED_RATE,
};
use strandline_settings::own_settings::BALANCER_RATE;

use super::follower_session::FollowerSession;
use super::partition::Partition;
use super::replication::Replication;

/// Records that a throttled replica gets at once.
pub(super) const THROTTLED_BYTES: usize = 64 << 10;

/// Shorter pauses are put off: timers are not that exact.
const PAUSE_MIN: Duration = Duration::from_millis(10);

/// A new limit acts after this time at most.
pub(super) const PAUSE_MAX: Duration = Duration::from_secs(20);

/// Bytes that were moved ahead of a rate. Its bucket has no capacity, so idle time earns no burst.
#[derive(Debug, Default)]
pub(super) struct Throttle(Mutex<TokenBucket>);

impl Throttle {
    /// Counts bytes, with `rate` per second from the last ones on.
    pub(super) fn charge(&self, bytes: usize, rate: u64, now: Duration) {
        let mut bucket = self.0.lock();
        bucket.refill(now, rate as f64, 0.0);
        bucket.take(bytes as f64);
    }

    /// How long to wait for the next bytes.
    pub(super) fn pause(&self, rate: u64, now: Duration) -> Duration {
        let mut bucket = self.0.lock();
        bucket.refill(now, rate as f64, 0.0);
        let pause = bucket.time_until(0.0, rate.max(1) as f64).min(PAUSE_MAX);
        if pause < PAUSE_MIN { Duration::ZERO } else { pause }
    }
}

/// The throttles of a broker.
#[derive(Debug, Default)]
pub(super) struct Throttles {
    leader: Throttle,
    follower: Throttle,
    balancer: Throttle,
}

/// The limits for one replica that catches up, each with its rate.
#[derive(Debug)]
pub(super) struct Limits<'a>([Option<(&'a Throttle, u64)>; 2]);

impl Limits<'_> {
    pub(super) fn charge(&self, bytes: usize, now: Duration) {
        self.0.iter().flatten().for_each(|(throttle, rate)| throttle.charge(bytes, *rate, now));
    }

    pub(super) fn pause(&self, now: Duration) -> Duration {
        let pauses = self.0.iter().flatten().map(|(throttle, rate)| throttle.pause(*rate, now));
        pauses.max().unwrap_or_default()
    }
}

impl Replication {
    /// The limits of this leader for a follower; `None` if that is in sync, or nobody throttles it.
    pub(super) fn limits(&self, session: &FollowerSession) -> Option<Limits<'_>> {
        if !session.is_catching_up() {
            return None;
        }
        let (partition, replica) = (&session.partition, session.replica);
        let (tp, config) = (partition.topic_partition(), partition.topic().config());
        let settings = self.settings();
        let is_listed = config.leader_throttled.contains(tp.partition, self.node_id());
        let leader = is_listed
            .then(|| (&self.throttles().leader, settings.get(&LEADER_REPLICATION_THROTTLED_RATE)));
        let topology = self.metadata().topology();
        let registration = topology.partition(&tp.topic_id, tp.partition);
        let change = registration.and_then(|registration| registration.reassignment.as_deref());
        let is_balanced = change.is_some_and(|change| {
            change.reason != MoveReason::Requested && change.adding().any(|id| id == replica)
        });
        let balancer =
            is_balanced.then(|| (&self.throttles().balancer, settings.get(&BALANCER_RATE)));
        let limits = [leader, balancer];
        let is_throttled = limits.iter().any(Option::is_some)
            || config.follower_throttled.contains(tp.partition, replica);
        is_throttled.then_some(Limits(limits))
    }

    /// How long this follower wants no more records of a partition after it has got `bytes`.
    pub(super) fn received(&self, partition: &Partition, bytes: usize) -> Duration {
        let (tp, config) = (partition.topic_partition(), partition.topic().config());
        if !config.follower_throttled.contains(tp.partition, self.node_id()) {
            return Duration::ZERO;
        }
        let topology = self.metadata().topology();
        let registration = topology.partition(&tp.topic_id, tp.partition);
        if registration.is_none_or(|registration| registration.isr.contains(&self.node_id())) {
            return Duration::ZERO;
        }
        let (rate, now) = (self.settings().get(&FOLLOWER_REPLICATION_THROTTLED_RATE), self.now());
        let throttle = &self.throttles().follower;
        throttle.charge(bytes, rate, now);
        throttle.pause(rate, now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_ahead_of_the_rate_are_waited_for() {
        let (throttle, second) = (Throttle::default(), Duration::from_secs(1));
        assert_eq!(throttle.pause(1_000, second), Duration::ZERO);
        throttle.charge(3_000, 1_000, second);
        assert_eq!(throttle.pause(1_000, second), 3 * second);
        assert_eq!(throttle.pause(1_000, 2 * second), 2 * second);
        // Another rate counts from now on.
        assert_eq!(throttle.pause(4_000, 2 * second), second / 2);
        assert_eq!(throttle.pause(4_000, 9 * second), Duration::ZERO);
        throttle.charge(1, 0, 9 * second);
        assert_eq!(throttle.pause(0, 9 * second), second);
        throttle.charge(usize::MAX, 1, 9 * second);
        assert_eq!(throttle.pause(1, 9 * second), PAUSE_MAX);
    }
}
