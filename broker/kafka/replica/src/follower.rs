//! A follower of a partition as a state machine without I/O: decides what may change its log.
//!
//! 1. (I7) The log is truncated only where it diverges from the leader's, and never below its high
//!    watermark unless an unclean election discarded acknowledged records.
//! 2. (I8) Records and acknowledgements belong to the most recently started session. Its records
//!    are accepted only after the truncation is durable.

use super::epoch_history::Resumption;

/// A follower in one leader epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Follower {
    leader: i32,
    leader_epoch: i32,
    /// The last epoch that an unclean election has opened, -1 for none.
    unclean_epoch: i32,
    phase: Phase,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Idle,
    AwaitingAnswer(i32),
    Truncating(i32),
    Following(i32),
}

/// The log of the follower, as the decision needs it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogState {
    /// The leader epoch of its last batch, -1 for none.
    pub latest_epoch: i32,
    pub high_watermark: i64,
}

/// Why a log is not truncated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the leader's log diverges below the high watermark {high_watermark}, where records are \
     already acknowledged"
)]
pub struct WouldLoseRecords {
    pub leader_epoch: i32,
    pub high_watermark: i64,
}

impl Follower {
    pub fn new(leader: i32, leader_epoch: i32, unclean_epoch: i32) -> Self {
        Self { leader, leader_epoch, unclean_epoch, phase: Phase::Idle }
    }

    pub fn leader(&self) -> i32 {
        self.leader
    }

    pub fn leader_epoch(&self) -> i32 {
        self.leader_epoch
    }

    /// Whether the partition has ever had an unclean election.
    pub(crate) fn had_unclean_election(&self) -> bool {
        self.unclean_epoch >= 0
    }

    /// Nothing of a former session counts any more.
    pub fn begin_session(&mut self, session: i32) {
        self.phase = Phase::AwaitingAnswer(session);
    }

    /// Processes the answer of the leader. Returns whether the log is to be truncated there now: not for another
    /// session.
    ///
    /// # Errors
    /// If acknowledged records would be lost.
    pub fn handle_answer(
        &mut self,
        session: i32,
        resumption: Resumption,
        log: LogState,
    ) -> Result<bool, WouldLoseRecords> {
        if self.phase != Phase::AwaitingAnswer(session) {
            return Ok(false);
        }
        let (Resumption::TruncateTo(end) | Resumption::RestartAt(end)) = resumption;
        if end < log.high_watermark && self.unclean_epoch <= log.latest_epoch {
            self.phase = Phase::Idle;
            let (leader_epoch, high_watermark) = (self.leader_epoch, log.high_watermark);
            return Err(WouldLoseRecords { leader_epoch, high_watermark });
        }
        self.phase = Phase::Truncating(session);
        Ok(true)
    }

    /// The log is truncated, durably. Returns whether the session continues.
    pub fn truncated(&mut self, session: i32) -> bool {
        let continues = self.is_truncating(session);
        if continues {
            self.phase = Phase::Following(session);
        }
        continues
    }

    pub fn is_truncating(&self, session: i32) -> bool {
        self.phase == Phase::Truncating(session)
    }

    /// The session whose records are taken.
    pub fn session(&self) -> Option<i32> {
        match self.phase {
            Phase::Following(session) => Some(session),
            _ => None,
        }
    }

    /// Ends the session, if it is the current one.
    pub fn end(&mut self, session: i32) {
        let (Phase::AwaitingAnswer(current)
        | Phase::Truncating(current)
        | Phase::Following(current)) = self.phase
        else {
            return;
        };
        if current == session {
            self.phase = Phase::Idle;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG: LogState = LogState { latest_epoch: 4, high_watermark: 10 };

    #[test]
    fn records_are_taken_only_in_the_last_session_after_the_truncation() {
        let mut follower = Follower::new(1, 5, -1);
        follower.begin_session(7);
        follower.begin_session(8);
        assert_eq!(follower.handle_answer(7, Resumption::TruncateTo(10), LOG), Ok(false));
        assert_eq!(follower.handle_answer(8, Resumption::TruncateTo(10), LOG), Ok(true));
        assert_eq!(follower.session(), None);
        assert!(!follower.truncated(7) && follower.truncated(8));
        assert_eq!(follower.session(), Some(8));
        follower.end(7);
        assert_eq!(follower.session(), Some(8));
        follower.end(8);
        assert_eq!(follower.session(), None);
    }

    #[test]
    fn acknowledged_records_go_only_after_an_unclean_election() {
        let mut follower = Follower::new(1, 5, 4);
        follower.begin_session(1);
        assert!(follower.handle_answer(1, Resumption::TruncateTo(9), LOG).is_err());
        let mut follower = Follower::new(1, 5, 5);
        follower.begin_session(1);
        assert_eq!(follower.handle_answer(1, Resumption::TruncateTo(9), LOG), Ok(true));
    }
}
