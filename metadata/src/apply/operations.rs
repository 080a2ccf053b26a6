//! The records of operations, and the commands that operations propose.

use strandline_protocol::codec::Uuid;

use super::Image;
use crate::command::{Command, DecodeError};
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::{FencedCommand, PutOperation};

impl Image {
    pub(super) fn put_operation(&mut self, command: &PutOperation) -> Outcome {
        if command.version != self.topology.operation_version(&command.tenant, &command.id) {
            return Err(Refusal::OperationConflict);
        }
        if command.version == 0 {
            self.topology.check_not_deleted(&command.tenant)?;
        }
        if command.owner != Uuid::ZERO && !command.lock.is_empty() {
            let mut others = self.topology.operations().filter(|other| *other.id != *command.id);
            if others.any(|other| other.owner.is_some() && *other.lock == *command.lock) {
                return Err(Refusal::OperationConflict);
            }
        }
        self.topology.set_operation(command);
        self.topology_changed = true;
        Ok(Reply::Done)
    }

    /// Takes a command out of its fence. One that is left inside is refused.
    pub(super) fn unfence(&self, command: Command) -> Result<Command, DecodeError> {
        match command {
            Command::FencedCommand(FencedCommand { tenant, id, version, command_kind, body })
                if version == self.topology.operation_version(&tenant, &id) =>
            {
                Command::decode(command_kind.cast_unsigned(), body)
            }
            other => Ok(other),
        }
    }
}
