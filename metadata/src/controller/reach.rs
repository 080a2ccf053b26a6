//! Whether a majority of the voters can reach the controller. No I/O, and time is passed in.
//!
//! Brokers send heartbeats on connections of their own. If they cannot connect to the controller,
//! for example because its name resolves to a former address, they still acknowledge its entries.
//! It then stays in office and hears no heartbeat, although every other broker is healthy.
//!
//! A controller that has lost its majority altogether is in the way too: the voters that still hear
//! it refuse to elect another one, and the others may need their votes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::voters::is_majority;

/// When each node last reached the controller.
#[derive(Debug)]
pub(crate) struct Reach {
    own: u64,
    session: Duration,
    heard: BTreeMap<u64, Duration>,
    /// Since when no majority reaches this node.
    lost_since: Option<Duration>,
    /// Whether this node has had a lease in its term.
    is_established: bool,
}

impl Reach {
    pub(crate) fn new(own: u64, session: Duration) -> Self {
        Self { own, session, heard: BTreeMap::new(), lost_since: None, is_established: false }
    }

    /// A heartbeat has come.
    pub(crate) fn hear(&mut self, node: u64, now: Duration) {
        self.heard.insert(node, now);
    }

    /// Another term begins.
    pub(crate) fn reset(&mut self) {
        (self.lost_since, self.is_established) = (None, false);
    }

    /// Whether the silence of a broker is its own fault. Brokers that lose the controller together
    /// send their last heartbeats at different times, so only the last half of a session counts.
    pub(crate) fn has_majority(&self, voters: &[BTreeSet<u64>], now: Duration) -> bool {
        let is_recent = |heard: &Duration| now.saturating_sub(*heard) <= self.session / 2;
        is_majority(voters, |id| id == self.own || self.heard.get(&id).is_some_and(is_recent))
    }

    /// A new controller waits longer: voters learn of it only after a write to its disk.
    pub(crate) fn must_step_down(
        &mut self,
        voters: &[BTreeSet<u64>],
        has_lease: bool,
        now: Duration,
    ) -> bool {
        if has_lease && !self.is_established {
            (self.lost_since, self.is_established) = (None, true);
        }
        let timeout = if self.is_established { self.session / 2 } else { 2 * self.session };
        let is_lost = !self.has_majority(voters, now);
        self.lost_since = is_lost.then(|| self.lost_since.unwrap_or(now));
        self.lost_since.is_some_and(|since| now >= since + timeout)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    /// When controller 1 of three voters steps down, if `senders` reach it until their times.
    fn steps_down_at(senders: &[(u64, u64)], has_lease: fn(u64) -> bool) -> Option<u64> {
        let (mut reach, voters) = (Reach::new(1, ms(3_000)), [BTreeSet::from([1, 2, 3])]);
        (0..20_000).step_by(100).find(|now| {
            for (node, _) in senders.iter().filter(|(_, until)| now <= until) {
                reach.hear(*node, ms(*now));
            }
            reach.must_step_down(&voters, has_lease(*now), ms(*now))
        })
    }

    #[test]
    fn a_controller_steps_down_after_a_session_without_a_majority() {
        assert_eq!(steps_down_at(&[(2, 1_000), (3, 1_200)], |_| true), Some(4_300));
        assert_eq!(steps_down_at(&[(2, 1_000), (3, u64::MAX)], |_| true), None);
        assert_eq!(steps_down_at(&[(4, u64::MAX)], |_| true), Some(1_500), "4 has no vote");
    }

    #[test]
    fn a_controller_without_a_lease_steps_down_too_and_a_new_one_later() {
        assert_eq!(steps_down_at(&[(2, 1_000)], |now| now <= 1_000), Some(4_100));
        assert_eq!(steps_down_at(&[], |_| false), Some(6_000));
        assert_eq!(steps_down_at(&[], |now| now >= 5_000), Some(6_000 + 500));
    }

    #[test]
    fn the_majority_is_lost_before_the_session_of_its_first_member_ends() {
        let (mut reach, voters) = (Reach::new(1, ms(3_000)), [BTreeSet::from([1, 2, 3])]);
        reach.hear(2, ms(1_000));
        reach.hear(3, ms(1_200));
        assert!(reach.has_majority(&voters, ms(2_700)));
        assert!(!reach.has_majority(&voters, ms(4_000)));
    }
}
