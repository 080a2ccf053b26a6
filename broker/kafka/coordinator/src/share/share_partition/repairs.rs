//! What an operator can do to one record while the workers run.

use super::{Failure, Run, SharePartition, State};

/// An operator's change to one record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Repair {
    /// Gives it up.
    Skip,
    /// Says what `Skip` would do.
    CheckSkip,
    /// Ends its delay.
    Retry,
}

/// When a repair takes effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Repaired {
    Now,
    /// A worker has the record, and may still accept it.
    AfterLock,
}

/// Why a record cannot be repaired.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RepairError {
    #[error("it is finished already")]
    Finished,
    #[error("it is given up already, and waits for the dead-letter topic")]
    Abandoned,
    #[error("it is not among the next share.partition.max.record.locks offsets")]
    BeyondWindow,
    #[error("a worker has it")]
    InFlight,
    #[error("it has no delay; it waits for a worker, or for an earlier record of its key")]
    NotDelayed,
}

impl SharePartition {
    /// The log must have this offset, or have had it.
    ///
    /// # Errors
    /// The record is not in a state for that, and nothing has changed.
    pub fn repair(&mut self, offset: i64, repair: Repair) -> Result<Repaired, RepairError> {
        let run = self.runs.range(..=offset).next_back().filter(|(_, run)| offset < run.end);
        let repaired = match (run.map(|(_, run)| run.state), repair) {
            (None, _) if offset < self.start => Err(RepairError::Finished),
            (Some(State::Done), _) => Err(RepairError::Finished),
            (Some(State::Dead(_)), _) => Err(RepairError::Abandoned),
            (Some(State::Acquired), Repair::Retry) => Err(RepairError::InFlight),
            (None | Some(State::Available), Repair::Retry) => Err(RepairError::NotDelayed),
            (None, _) if offset - self.start - self.gaps >= self.limits.records => {
                Err(RepairError::BeyondWindow)
            }
            (Some(State::Acquired), _) => Ok(Repaired::AfterLock),
            _ => Ok(Repaired::Now),
        }?;
        if repair == Repair::CheckSkip {
            return Ok(repaired);
        }
        self.push(Run::new(offset + 1, State::Available, 0));
        self.split(offset);
        self.split(offset + 1);
        let run = self.runs.get_mut(&offset).expect("it was just split off");
        match (repair, repaired) {
            (Repair::Retry, _) => (run.state, run.member) = (State::Available, None),
            // Ending the lock would fail the acknowledgement of the worker's other records.
            (_, Repaired::AfterLock) => run.deliveries = run.deliveries.max(self.limits.deliveries),
            (_, Repaired::Now) => self.archive(offset, Failure::Rejected),
        }
        self.is_changed = true;
        self.advance();
        Ok(repaired)
    }
}
