//! Decides whether a replica that was opened at the start of this process may lead.
//!
//! Its broker may have started from a disk snapshot that is too recent for the metadata to recognise.
//! The replica is then still in the ISR, and lacks acknowledged records. Followers cannot always
//! object, because they learn the high watermark a moment after the producer. But every other in-sync
//! replica has those records (I1), so a comparison of the logs settles it.

use std::time::Duration;

use super::epoch_history::EpochHistory;
use super::leader::Leader;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Stage {
    /// The log is new, or has everything that its in-sync followers or a leader had.
    #[default]
    Passed,
    /// As a leader, it serves nobody until each in-sync follower has asked for a session.
    Pending,
    /// This in-sync follower is to lead instead.
    Yielding(i32),
    /// It leads as the only in-sync replica. Waiting for the others would block the partition until
    /// they return, which they may never do.
    Skipped,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct RestartCheck {
    stage: Stage,
    /// When it yields if no in-sync follower has asked for a session.
    deadline: Duration,
    /// It yields only once for that reason. Otherwise two restarted replicas that cannot reach each
    /// other would pass the leadership back and forth forever.
    has_timed_out: bool,
}

impl RestartCheck {
    pub(super) fn pending() -> Self {
        Self { stage: Stage::Pending, ..Self::default() }
    }

    /// Whether a leader may serve clients.
    pub(super) fn allows_leading(self) -> bool {
        matches!(self.stage, Stage::Passed | Stage::Skipped)
    }

    pub(super) fn is_skipped(self) -> bool {
        self.stage == Stage::Skipped
    }

    pub(super) fn successor(self) -> Option<i32> {
        match self.stage {
            Stage::Yielding(follower) => Some(follower),
            _ => None,
        }
    }

    /// The deadline comes well before silent followers would be removed from the ISR.
    pub(super) fn begin_epoch(&mut self, now: Duration, lag_max: Duration) {
        if self.stage != Stage::Passed {
            (self.stage, self.deadline) = (Stage::Pending, now + lag_max / 3);
        }
    }

    /// Follows a change of the leader's ISR or sessions.
    pub(super) fn update(&mut self, leader: &Leader) {
        if self.allows_leading() || self.successor().is_some_and(|id| leader.is_in_isr(id)) {
            return;
        }
        self.stage = if leader.in_sync_followers().next().is_none() {
            Stage::Skipped
        } else if leader.in_sync_followers().all(|id| leader.has_had_session(id)) {
            Stage::Passed
        } else {
            Stage::Pending
        };
    }

    /// Returns whether a follower with this log may begin a session, which can truncate it.
    pub(super) fn admits(
        &mut self,
        leader: &Leader,
        own: &EpochHistory,
        follower: i32,
        log: &EpochHistory,
    ) -> bool {
        if self.stage != Stage::Pending || !leader.is_in_isr(follower) {
            return self.allows_leading();
        }
        // After an ordinary crash, the additional records are unacknowledged. Nothing tells the two
        // cases apart, and an in-sync follower can lead in both.
        if log.is_ahead_of(own) {
            self.stage = Stage::Yielding(follower);
        }
        self.stage == Stage::Pending
    }

    /// Followers that are in the ISR are alive, so silent ones probably cannot reach this broker.
    pub(super) fn tick(&mut self, leader: &Leader, now: Duration) {
        let is_due = self.stage == Stage::Pending && !self.has_timed_out && now >= self.deadline;
        if is_due
            && !leader.in_sync_followers().any(|id| leader.has_had_session(id))
            && let Some(successor) = next_in_turn(leader.node_id(), leader.in_sync_followers())
        {
            (self.stage, self.has_timed_out) = (Stage::Yielding(successor), true);
        }
    }
}

/// The replica to which `own` passes a leadership that it cannot serve. They take turns by their ids,
/// so that two which both refuse do not keep a third one out.
pub(super) fn next_in_turn(own: i32, replicas: impl Iterator<Item = i32>) -> Option<i32> {
    replicas.filter(|id| *id != own).min_by_key(|id| (*id < own, *id))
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

    fn lead(replica: &mut Replica, leader_epoch: i32, partition_epoch: i32, isr: &[i32]) {
        let leadership = Leadership {
            node_id: 1,
            leader_epoch,
            partition_epoch,
            replicas: &[1, 2, 3],
            isr,
            eligible: &[],
            replication_factor: 3,
            reassignment: None,
            successor: None,
            min_insync: 1,
            registered_min: 1,
            is_unclean: false,
            lag_max: LAG_MAX,
            slow: None,
            cut_off: &[],
        };
        replica.lead(leadership, LOG, Duration::ZERO);
    }

    fn restarted_leader(isr: &[i32]) -> Replica {
        let mut replica = Replica::restarted(0);
        lead(&mut replica, 5, 0, isr);
        replica
    }

    fn accepts(replica: &mut Replica, follower: i32, end: i64) -> bool {
        let log = |end| EpochHistory { epochs: vec![(4, 0)], start: 0, end };
        let session = SessionId { incarnation: Uuid::ZERO, number: 1, metadata_index: 0 };
        let logs = (&log(END), &log(end), 0);
        let epoch = replica.leader().unwrap().leader_epoch();
        replica.accept_session((follower, session), Some(Uuid::ZERO), epoch, logs).is_some()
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
    fn any_follower_with_more_records_takes_over_while_it_is_in_sync() {
        let mut replica = restarted_leader(&[1, 2, 3]);
        assert!(accepts(&mut replica, 3, END) && replica.awaits_comparison());
        assert!(!accepts(&mut replica, 2, END + 1));
        assert!(replica.successor() == Some(2) && replica.is_ready_for(2, END));
        assert_eq!(propose_after_lag_time(&mut replica), None);
        lead(&mut replica, 5, 1, &[1, 3]);
        assert!(replica.successor().is_none() && !replica.awaits_comparison());
    }

    #[test]
    fn one_silent_follower_leaves_the_isr_as_usual() {
        let mut replica = restarted_leader(&[1, 2, 3]);
        assert!(accepts(&mut replica, 2, END));
        let session = SessionId { incarnation: Uuid::ZERO, number: 1, metadata_index: 0 };
        replica.handle(Event::Acknowledged { replica: 2, session, end: END });
        assert_eq!(propose_after_lag_time(&mut replica), Some(vec![1, 2]));
        lead(&mut replica, 5, 1, &[1, 2]);
        assert!(!replica.awaits_comparison() && !replica.has_skipped_comparison());
    }

    #[test]
    fn a_leader_that_no_follower_reaches_yields_once() {
        let mut replica = restarted_leader(&[1, 2]);
        assert_eq!(propose_after_lag_time(&mut replica), None);
        assert_eq!(replica.successor(), Some(2));
        lead(&mut replica, 7, 2, &[1, 2]);
        assert_eq!(propose_after_lag_time(&mut replica), Some(vec![1]));
        assert!(replica.awaits_comparison(), "that is not committed yet");
        lead(&mut replica, 7, 3, &[1]);
        assert!(!replica.awaits_comparison() && replica.has_skipped_comparison());
    }

    #[test]
    fn a_skipped_comparison_is_due_again_in_the_next_epoch() {
        let mut replica = restarted_leader(&[1]);
        assert!(!replica.awaits_comparison());
        lead(&mut replica, 7, 3, &[1, 3]);
        assert!(replica.awaits_comparison() && !accepts(&mut replica, 3, END + 1));
    }

    #[test]
    fn a_follower_that_has_reached_the_high_watermark_leads_at_once() {
        for (high_watermark, waits) in [(END, false), (END + 1, true)] {
            let mut replica = Replica::restarted(0);
            replica.follow(Follower::new(2, 4, -1));
            replica.replicated(high_watermark, LOG);
            lead(&mut replica, 5, 0, &[1, 3]);
            assert_eq!(replica.awaits_comparison(), waits);
        }
    }
}
