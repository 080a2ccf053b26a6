//! Decides whether the disk of this broker is slow. No I/O, and time is passed in.

use std::time::Duration;

/// A write is slow if it takes longer than this, and [`RATIO`] times as long as those of the peers.
const SLOW_WRITE: Duration = Duration::from_millis(250);
const RATIO: u32 = 10;

/// A disk is slow when it has finished nothing but slow writes for this long.
const SLOW_TIME: Duration = Duration::from_secs(2);

/// It has recovered when no write has taken half as long for this time. The time doubles with each
/// relapse, so that a disk that is slow now and then does not move the clients back and forth.
const RECOVERY_TIME: Duration = Duration::from_secs(30);
const DOUBLINGS_MAX: u32 = 6;

/// A disk that has worked for this long has no relapse.
const RELAPSE_TIME: Duration = Duration::from_secs(3_600);

/// How long a write takes on this broker, and on the median of the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WriteTimes {
    pub own: Duration,
    pub peers: Duration,
}

impl WriteTimes {
    fn is_slow(self) -> bool {
        self.own > SLOW_WRITE.max(self.peers * RATIO)
    }
}

#[derive(Debug, Default)]
pub(crate) struct DiskJudge {
    /// The last slow write, until the disk has recovered.
    verdict: Option<WriteTimes>,
    /// Since when all writes contradict the verdict.
    contradicted_since: Option<Duration>,
    recovered_at: Option<Duration>,
    relapses: u32,
}

/// The median of the peers' times. A single peer is no standard, and of two the slower one counts.
pub(super) fn median(mut peers: Vec<Duration>) -> Option<Duration> {
    peers.sort_unstable();
    peers.get(peers.len() / 2).copied().filter(|_| peers.len() >= 2)
}

impl DiskJudge {
    pub(super) fn verdict(&self) -> Option<WriteTimes> {
        self.verdict
    }

    /// Whether the times of the peers make a difference for such a write.
    pub(super) fn needs_peers(own: Duration) -> bool {
        own > SLOW_WRITE / 2
    }

    /// Keeps the verdict of a former process.
    pub(super) fn assume_slow(&mut self, times: WriteTimes) {
        self.verdict.get_or_insert(times);
    }

    /// Takes a new write. Without `peers`, a long one shows neither that the disk is slow nor that
    /// it has recovered.
    pub(super) fn observe(&mut self, own: Duration, peers: Option<Duration>, now: Duration) {
        let times = peers.map(|peers| WriteTimes { own, peers });
        let (contradicts, needed) = if self.verdict.is_some() {
            let is_fast = |times: WriteTimes| !WriteTimes { own: 2 * own, ..times }.is_slow();
            let has_recovered = !Self::needs_peers(own) || times.is_some_and(is_fast);
            (has_recovered, RECOVERY_TIME * 2_u32.pow(self.relapses))
        } else {
            (times.is_some_and(WriteTimes::is_slow), SLOW_TIME)
        };
        if !contradicts {
            self.contradicted_since = None;
            self.verdict = self.verdict.map(|former| times.unwrap_or(WriteTimes { own, ..former }));
        } else if now >= *self.contradicted_since.get_or_insert(now) + needed {
            self.contradicted_since = None;
            if self.verdict.take().is_some() {
                self.recovered_at = Some(now);
            } else {
                let is_relapse = self.recovered_at.is_some_and(|at| now < at + RELAPSE_TIME);
                self.relapses = if is_relapse { DOUBLINGS_MAX.min(self.relapses + 1) } else { 0 };
                self.verdict = times;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds at which the verdict changes, with one write in each second.
    fn changes(seconds: u64, peers_ms: &[u64], own_ms: impl Fn(u64) -> u64) -> Vec<u64> {
        let peers = median(peers_ms.iter().copied().map(Duration::from_millis).collect());
        let mut judge = DiskJudge::default();
        let is_change = |second: &u64| {
            let was_slow = judge.verdict().is_some();
            let own = Duration::from_millis(own_ms(*second));
            judge.observe(own, peers, Duration::from_secs(*second));
            judge.verdict().is_some() != was_slow
        };
        (0..seconds).filter(is_change).collect()
    }

    #[test]
    fn only_a_disk_that_stays_far_slower_than_the_others_is_slow() {
        assert_eq!(changes(60, &[2, 5], |_| 300), [2]);
        assert_eq!(changes(60, &[2, 5, 2_000], |_| 2_000), [2], "a second slow disk");
        for (peers, own) in [(&[2, 5][..], 250), (&[2, 40], 300), (&[900, 900], 2_000), (&[2], 300)]
        {
            assert_eq!(changes(60, peers, |_| own), [0; 0], "{own} beside {peers:?}");
        }
        let hiccups = |second| if second % 3 == 0 { 1 } else { 2_000 };
        assert_eq!(changes(60, &[2, 5], hiccups), [0; 0]);
    }

    #[test]
    fn a_disk_near_the_limit_or_with_relapses_does_not_flap() {
        let near = |second| if second % 100 < 50 { 300 } else { 200 };
        assert_eq!(changes(600, &[2, 5], near), [2]);
        let bouts = |second| if second % 100 < 10 { 2_000 } else { 1 };
        assert_eq!(changes(5_000, &[2, 5], bouts), [2, 40, 102, 170, 202]);
    }
}
