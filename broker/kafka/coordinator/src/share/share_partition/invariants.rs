//! Assertions on the state of a share partition.

use super::{Acquired, SharePartition, State};

impl SharePartition {
    /// Checks the runs after a change.
    pub(super) fn check(&self) {
        let mut next = self.start;
        for (&first, run) in &self.runs {
            debug_assert!(
                first == next && first < run.end,
                "{run:?} at {first} does not follow {next}"
            );
            let is_valid = match run.state {
                State::Available | State::Delayed => run.deliveries < self.limits.deliveries,
                // It may exceed a limit that was lowered meanwhile.
                State::Acquired => run.deliveries > 0 && run.member.is_some(),
                State::Dead(_) => self.limits.has_dead_letter_queue,
                State::Done => first > self.start,
            };
            debug_assert!(is_valid, "{run:?} at {first} is invalid with {:?}", self.limits);
            next = run.end;
        }
        debug_assert_eq!(next, self.end, "the runs do not reach the end");
    }

    /// Checks the records that a member is about to get.
    pub(super) fn check_delivery(&self, acquired: &[Acquired]) {
        for records in acquired {
            let is_allowed = records.deliveries <= self.limits.deliveries;
            debug_assert!(is_allowed, "{records:?} exceeds the limit");
            debug_assert!(self.is_changed, "the next leader would not count {records:?}");
        }
    }
}
