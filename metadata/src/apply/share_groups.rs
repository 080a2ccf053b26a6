//! Share groups (KIP-932): their state per partition.

use std::sync::Arc;

use strandline_protocol::{TopicPartition, Uuid};

use super::Image;
use super::offsets::check_shard;
use crate::image::offset_expiration::is_idle;
use crate::image::tables::GroupEntry;
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::{
    ChangeSharePartitions, ModernGroupRecord, PutSharePartition, SetShareOffsets,
    SharePartitionChange, SharePartitionRecord,
};

impl Image {
    /// Only the leader of the partition changes it (I13). A state that was replaced is never continued: each
    /// beginning has an epoch of its own.
    pub(super) fn put_share_partition(
        &mut self,
        index: u64,
        broker_id: i32,
        command: PutSharePartition,
    ) -> Outcome {
        let PutSharePartition { topic_id, partition, leader_epoch, .. } = command;
        self.own_partition(broker_id, &topic_id, partition, leader_epoch)?;
        let key = TopicPartition { topic_id, partition };
        let topic_partitions = self.partition_count(&command.topic_id);
        let mut state = command.state;
        if state.epoch == 0 {
            self.admit_shares(&command.group_id, std::iter::once(key))?;
        }
        self.tables.change_group(&command.group_id, |shard| {
            let group = shard.groups.get_mut(&command.group_id);
            let group = group.filter(|group| group.is_share()).ok_or(Refusal::GroupIdNotFound)?;
            match group.shares.get(&key) {
                None if state.epoch == 0 => {
                    (state.epoch, state.topic_partitions) = (epoch_at(index), topic_partitions);
                }
                // Another fetch was faster.
                Some(_) if state.epoch == 0 => return Ok(Reply::Done),
                Some(current)
                    if state.epoch == current.epoch
                        && state.start_offset >= current.start_offset =>
                {
                    state.topic_partitions = current.topic_partitions;
                }
                _ => return Err(Refusal::FencedStateEpoch),
            }
            Arc::make_mut(group).set_share(key, Some(state));
            Ok(Reply::Done)
        })
    }

    /// Each partition passes the checks of [`Self::put_share_partition`] on its own.
    pub(super) fn change_share_partitions(
        &mut self,
        index: u64,
        broker_id: i32,
        command: &ChangeSharePartitions,
    ) -> Outcome {
        let mut unknown = Vec::new();
        for change in &command.partitions {
            let SharePartitionChange { topic_id, partition, leader_epoch, .. } = *change;
            let (key, group_id) =
                (TopicPartition { topic_id, partition }, command.group_id.clone());
            let state = self.tables.share_partition(&group_id, &key).map(|it| it.changed(change));
            let put = state.map(|state| PutSharePartition {
                group_id,
                topic_id,
                partition,
                leader_epoch,
                state,
            });
            if put.is_none_or(|put| self.put_share_partition(index, broker_id, put).is_err()) {
                unknown.push(key);
            }
        }
        Ok(Reply::OffsetsCommitted { unknown })
    }

    pub(super) fn set_share_offsets(&mut self, index: u64, command: &SetShareOffsets) -> Outcome {
        check_shard(command.shard, &command.group_id)?;
        for offset in &command.partitions {
            let known = self.topology.partition(&offset.topic_id, offset.partition).is_some();
            if !known && offset.start_offset >= 0 {
                return Err(Refusal::UnknownTopic);
            }
        }
        self.admit_group(&command.group_id)?;
        let set = command.partitions.iter().filter(|at| at.start_offset >= 0);
        let set = set.map(|at| TopicPartition { topic_id: at.topic_id, partition: at.partition });
        self.admit_shares(&command.group_id, set)?;
        let counts = command.partitions.iter().map(|at| self.partition_count(&at.topic_id));
        let counts: Vec<i32> = counts.collect();
        self.tables.change_group(&command.group_id, |shard| {
            if let Some(group) = shard.groups.get(&command.group_id) {
                if !group.is_share() {
                    return Err(Refusal::GroupIdNotFound);
                }
                if !is_idle(group) {
                    return Err(Refusal::NonEmptyGroup);
                }
            }
            let group = shard.groups.entry(command.group_id.detached()).or_default();
            let group = Arc::make_mut(group);
            group.modern.get_or_insert_with(|| {
                let group_id = command.group_id.detached();
                let record =
                    ModernGroupRecord { group_id, kind: SHARE, epoch: 1, ..Default::default() };
                Arc::new(crate::image::ModernGroup { record, ..Default::default() })
            });
            for (offset, count) in command.partitions.iter().zip(counts) {
                let (topic_id, partition) = (offset.topic_id, offset.partition);
                let key = TopicPartition { topic_id, partition };
                if offset.start_offset < 0 {
                    group.set_share(key, None);
                    continue;
                }
                let state = SharePartitionRecord {
                    epoch: epoch_at(index),
                    start_offset: offset.start_offset,
                    counted_offset: offset.start_offset,
                    topic_partitions: count,
                    runs: offset.runs.clone(),
                };
                group.set_share(key, Some(state));
            }
            Ok(Reply::Done)
        })
    }

    /// The progress of a share group in a partition counts as an offset.
    fn admit_shares(
        &self,
        key: &str,
        partitions: impl Iterator<Item = TopicPartition>,
    ) -> Result<(), Refusal> {
        self.admit_offsets(key, partitions, |at| self.tables.share_partition(key, at).is_some())
    }

    fn partition_count(&self, topic_id: &Uuid) -> i32 {
        let count = self.topology.topic(topic_id).map_or(0, |topic| topic.partitions.len());
        i32::try_from(count).unwrap_or(i32::MAX)
    }
}

/// `ModernGroupRecord::kind` of a share group.
const SHARE: i8 = 1;

impl ModernGroupRecord {
    /// Whether it is a share group.
    pub(crate) fn is_share(&self) -> bool {
        self.kind == SHARE
    }
}

impl GroupEntry {
    /// Whether it is a share group.
    pub(crate) fn is_share(&self) -> bool {
        self.modern.as_ref().is_some_and(|modern| modern.record.is_share())
    }

    /// Replaces or removes its progress in a partition, and returns the former one.
    pub(crate) fn set_share(
        &mut self,
        partition: TopicPartition,
        state: Option<SharePartitionRecord>,
    ) -> Option<Arc<SharePartitionRecord>> {
        self.share_runs += state.as_ref().map_or(0, |state| state.runs.len());
        let former = match state {
            Some(state) => self.shares.insert(partition, Arc::new(state)),
            None => self.shares.remove(&partition),
        };
        self.share_runs -= former.as_ref().map_or(0, |state| state.runs.len());
        former
    }
}

pub(super) fn epoch_at(index: u64) -> i64 {
    i64::try_from(index).unwrap_or(i64::MAX)
}
