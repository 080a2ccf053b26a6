//! The steps of a tenant's restore that otherwise only a coordinator may propose. They go through
//! the checks of the coordinator's commands.

use super::Image;
use crate::image::{TransactionState, coordinator_shard};
use crate::outcome::{Outcome, Reply};
use crate::records::{
    AbortTransaction, CommitOffsets, EndTransaction, RestoreGroup, SetShareOffsets,
};

impl Image {
    /// Refused while the group has members (I13).
    pub(super) fn restore_group(&mut self, index: u64, command: RestoreGroup) -> Outcome {
        let RestoreGroup { group_id, topics, shares } = command;
        let (shard, group_id) = (coordinator_shard(&group_id), group_id.detached());
        if shares.is_empty() {
            let commit = CommitOffsets { shard, group_id, topics, ..CommitOffsets::default() };
            return self.commit_offsets(commit);
        }
        let command = SetShareOffsets { shard, shard_epoch: 0, group_id, partitions: shares };
        self.set_share_offsets(index, &command)
    }

    /// The coordinator writes the markers at its next sweep.
    pub(super) fn abort_transaction(&mut self, index: u64, command: &AbortTransaction) -> Outcome {
        let known = self.tables.transaction(&command.transactional_id);
        let Some(record) = known.filter(|of| of.current_state() == TransactionState::Ongoing)
        else {
            return Ok(Reply::Done);
        };
        let end = EndTransaction {
            shard: coordinator_shard(&record.transactional_id),
            shard_epoch: 0,
            transactional_id: record.transactional_id.clone(),
            producer_id: record.producer_id,
            producer_epoch: record.producer_epoch,
            committed: false,
            epoch_change: EndTransaction::FENCES,
        };
        self.end_transaction(index, &end)
    }
}
