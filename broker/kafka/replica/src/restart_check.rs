//! Decides whether a replica that was opened at the start of this process may lead.
//!
//! Its broker may have started from a disk snapshot that is too recent for the metadata to recognise.
//! The replica is then still in the ISR, and lacks acknowledged records. Followers cannot always
//! object, because they learn the high watermark a moment after the producer. But every other in-sync
//! replica has those records (I1), so one comparison of logs settles it.

use super::epoch_history::EpochHistory;
use super::leader::Leader;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum RestartCheck {
    /// The log is new, or has everything that another in-sync replica or a leader had.
    #[default]
    Passed,
    /// As a leader, it serves nobody until an in-sync follower has asked for a session.
    Pending,
    /// This in-sync follower has more records, and is to lead instead. After an ordinary crash those
    /// are unacknowledged, but nothing tells the two cases apart.
    Behind(i32),
    /// It has led as the only in-sync replica. Waiting for the others would block the partition until
    /// they return, which they may never do.
    Skipped,
}

impl RestartCheck {
    /// Whether a leader may serve clients, and truncate its followers.
    pub(super) fn allows_leading(self) -> bool {
        matches!(self, Self::Passed | Self::Skipped)
    }

    pub(super) fn successor(self) -> Option<i32> {
        match self {
            Self::Behind(follower) => Some(follower),
            _ => None,
        }
    }

    /// Follows a change of the leader's ISR or epoch.
    pub(super) fn register(&mut self, leader: &Leader, is_new_epoch: bool) {
        let has_successor = self.successor().is_some_and(|id| leader.is_in_isr(id));
        if self.allows_leading() || (has_successor && !is_new_epoch) {
            return;
        }
        let is_alone = !leader.followers().any(|id| leader.is_in_isr(id));
        *self = if is_alone { Self::Skipped } else { Self::Pending };
    }

    /// Compares the leader's log with that of an in-sync follower.
    pub(super) fn compare(&mut self, own: &EpochHistory, follower: i32, log: &EpochHistory) {
        if *self == Self::Pending {
            *self = if log.is_ahead_of(own) { Self::Behind(follower) } else { Self::Passed };
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use strandline_protocol::Uuid;

    use crate::epoch_history::EpochHistory;
    use crate::follower::Follower;
    use crate::leader::{Event, Leadership, SessionId};
    use crate::replica::{LogEnds, Replica};

    const END: i64 = 10;
    const LOG: LogEnds = LogEnds { end: END, durable_end: END };
    const LAG_MAX: Duration = Duration::from_secs(30);

    fn lead(replica: &mut Replica, partition_epoch: i32, isr: &[i32]) {
        let leadership = Leadership {
            node_id: 1,
            leader_epoch: 5,
            partition_epoch,
            replicas: &[1, 2, 3],
            isr,
            eligible: &[],
            replication_factor: 3,
            reassignment: None,
            successor: None,
            min_insync: 1,
            registered_min: None,
            is_unclean: false,
            lag_max: LAG_MAX,
            slow: None,
        };
        replica.lead(leadership, LOG, Duration::ZERO);
    }

    fn restarted_leader(isr: &[i32]) -> Replica {
        let mut replica = Replica::restarted(0);
        lead(&mut replica, 0, isr);
        replica
    }

    fn accepts(replica: &mut Replica, follower: i32, end: i64) -> bool {
        let log = |end| EpochHistory { epochs: vec![(4, 0)], start: 0, end };
        let session = SessionId { incarnation: Uuid::ZERO, number: 1, metadata_index: 0 };
        let logs = (&log(END), &log(end), 0);
        replica.accept_session((follower, session), Some(Uuid::ZERO), 5, logs).is_some()
    }

    fn propose_after_lag_time(replica: &mut Replica) -> Option<Vec<i32>> {
        replica.handle(Event::Tick(2 * LAG_MAX));
        Some(replica.propose(|_, _| true)?.isr.into_iter().map(|(id, _)| id).collect())
    }

    #[test]
    fn only_an_in_sync_follower_lets_a_restarted_leader_serve() {
        let mut replica = restarted_leader(&[1, 2]);
        assert!(!accepts(&mut replica, 3, END) && replica.awaits_comparison());
        assert!(accepts(&mut replica, 2, END) && !replica.awaits_comparison());
        assert!(accepts(&mut replica, 3, END + 1), "that record was never acknowledged");
    }

    #[test]
    fn a_follower_with_more_records_takes_over_while_it_is_in_sync() {
        let mut replica = restarted_leader(&[1, 2, 3]);
        assert!(!accepts(&mut replica, 2, END + 1) && !accepts(&mut replica, 3, END));
        assert!(replica.successor() == Some(2) && replica.is_ready_for(2, END));
        assert_eq!(propose_after_lag_time(&mut replica), None);
        lead(&mut replica, 1, &[1, 3]);
        assert!(replica.successor().is_none() && replica.awaits_comparison());
        assert!(accepts(&mut replica, 3, END));
    }

    #[test]
    fn silent_followers_block_a_restarted_leader_only_for_the_lag_time() {
        let mut replica = restarted_leader(&[1, 2]);
        assert_eq!(propose_after_lag_time(&mut replica), Some(vec![1]));
        assert!(replica.awaits_comparison(), "that is not committed yet");
        lead(&mut replica, 1, &[1]);
        assert!(!replica.awaits_comparison() && replica.has_skipped_comparison());
    }

    #[test]
    fn a_follower_that_has_reached_the_high_watermark_leads_at_once() {
        for (high_watermark, waits) in [(END, false), (END + 1, true)] {
            let mut replica = Replica::restarted(0);
            replica.follow(Follower::new(2, 4, -1));
            replica.replicated(high_watermark, LOG);
            lead(&mut replica, 0, &[1, 3]);
            assert_eq!(replica.awaits_comparison(), waits);
        }
    }
}
