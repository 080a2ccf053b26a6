//! Committed offsets.

use std::sync::Arc;

use strandline_protocol::TopicPartition;
use strandline_protocol::codec::{StrBytes, Uuid};

use super::{Image, assignment_epochs};
use crate::image::ModernGroup;
use crate::image::group_offsets::{OffsetExtras, StoredOffset};
use crate::image::offset_expiration::OffsetExpiration;
use crate::image::tables::{GroupEntry, group_shard};
use crate::image::topology::coordinator_shard;
use crate::level;
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::{CommitOffsets, DeleteOffsets, ExpireOffsets, GroupRecord, OffsetCommit};

impl Image {
    /// I13: a commit of a former generation is refused here too, whatever the coordinator believed.
    pub(super) fn commit_offsets(&mut self, command: CommitOffsets) -> Outcome {
        self.store_offsets(command, None)
    }

    /// Commits offsets, or lets the transaction of a producer decide on them.
    pub(super) fn store_offsets(
        &mut self,
        command: CommitOffsets,
        producer_id: Option<i64>,
    ) -> Outcome {
        check_shard(command.shard, &command.group_id)?;
        let in_order = level::allows(self.topology.level, level::ORDERED_OFFSETS);
        let mut unknown = Vec::new();
        let mut known = Vec::with_capacity(command.topics.len());
        for topic in command.topics {
            let partitions = self.topology.topic(&topic.topic_id).map_or(0, |t| t.partitions.len());
            for offset in topic.partitions {
                let (topic_id, partition) = (topic.topic_id, offset.partition);
                if usize::try_from(partition).is_ok_and(|number| number < partitions) {
                    known.push((topic_id, stored(&offset, self.timestamp)));
                } else {
                    unknown.push(TopicPartition { topic_id, partition });
                }
            }
        }
        let key = &command.group_id;
        self.admit_offsets(key, partitions(&known), |partition| {
            self.tables.has_offset(key, partition)
        })?;
        self.tables.change_group(key, |shard| {
            let group = shard.groups.get(&command.group_id);
            let (generation, member_id) = (command.generation_id, &command.member_id);
            let in_transaction = producer_id.is_some();
            if group.is_some_and(|group| group.is_share()) {
                return Err(Refusal::GroupIdNotFound);
            }
            match group.and_then(|group| group.modern.as_deref()) {
                Some(modern) => {
                    check_modern_member(modern, generation, member_id, in_transaction, &known)?;
                }
                None => {
                    let record = group.and_then(|group| group.record.as_deref());
                    check_member(record, generation, member_id, in_transaction)?;
                }
            }
            if !known.is_empty() {
                // A slice of the entry's bytes becomes a key only when the group is new.
                if !shard.groups.contains_key(&command.group_id) {
                    shard.groups.insert(command.group_id.detached(), Arc::default());
                }
                let group = shard.groups.get_mut(&command.group_id).expect("it was just added");
                let group = Arc::make_mut(group);
                for (topic_id, offset) in known {
                    store(group, producer_id, (topic_id, offset), in_order);
                }
            }
            Ok(Reply::OffsetsCommitted { unknown })
        })
    }

    pub(super) fn delete_offsets(&mut self, command: &DeleteOffsets) -> Outcome {
        check_shard(command.shard, &command.group_id)?;
        let in_order = level::allows(self.topology.level, level::ORDERED_OFFSETS);
        self.tables.change_group(&command.group_id, |shard| {
            let Some(group) = shard.groups.get_mut(&command.group_id) else {
                return Err(Refusal::GroupIdNotFound);
            };
            let group = Arc::make_mut(group);
            for topic in &command.topics {
                for partition in &topic.partitions {
                    group.offsets.remove(&topic.topic_id, *partition);
                    if in_order {
                        group.remove_pending(&topic.topic_id, *partition);
                    }
                }
            }
            Ok(Reply::Done)
        })
    }

    /// Forgets, by cluster time, what is older than the retention. A group without members and offsets goes too.
    pub(super) fn expire_offsets(&mut self, command: &ExpireOffsets) -> Outcome {
        if command.retention_ms < 0 {
            return Err(Refusal::Malformed);
        }
        for id in &command.group_ids {
            check_shard(command.shard, id)?;
        }
        let expiry = OffsetExpiration {
            topology: &self.topology,
            now: self.timestamp,
            retention_ms: command.retention_ms,
        };
        let group_ids = match &command.group_ids[..] {
            // An entry of an earlier build.
            [] => self.tables.idle_groups(command.shard),
            named => named.to_vec(),
        };
        for id in group_ids {
            let table = group_shard(&id);
            let is_due = |group: &Arc<GroupEntry>| expiry.is_due(group);
            if !self.tables.shard(table).groups.get(&id).is_some_and(is_due) {
                continue;
            }
            self.tables.change_group(&id, |shard| {
                let group = shard.groups.get_mut(&id);
                if group.is_some_and(|group| expiry.expire(Arc::make_mut(group))) {
                    shard.groups.remove(&id);
                }
            });
        }
        Ok(Reply::Done)
    }
}

/// The command names the shard that the group belongs to.
pub(super) fn check_shard(shard: i32, group_id: &str) -> Result<(), Refusal> {
    (shard == coordinator_shard(group_id)).then_some(()).ok_or(Refusal::Malformed)
}

/// Kafka's rules (`GroupMetadataManager`, `ClassicGroup.validateOffsetCommit`).
fn check_member(
    group: Option<&GroupRecord>,
    generation: i32,
    member_id: &StrBytes,
    in_transaction: bool,
) -> Result<(), Refusal> {
    let simple = generation < 0;
    // Old clients name no member with the offsets of a transaction.
    if simple && in_transaction && member_id.is_empty() {
        return Ok(());
    }
    let Some(group) = group else {
        return if simple { Ok(()) } else { Err(Refusal::IllegalGeneration) };
    };
    if simple && group.members.is_empty() {
        return Ok(());
    }
    if !group.members.iter().any(|member| member.member_id == *member_id) {
        return Err(Refusal::UnknownMemberId);
    }
    if generation != group.generation {
        return Err(Refusal::IllegalGeneration);
    }
    Ok(())
}

/// Kafka's rules (`ConsumerGroup.validateOffsetCommit`).
fn check_modern_member(
    group: &ModernGroup,
    epoch: i32,
    member_id: &StrBytes,
    in_transaction: bool,
    offsets: &[(Uuid, StoredOffset)],
) -> Result<(), Refusal> {
    // Old clients name no member with the offsets of a transaction.
    let is_anonymous = in_transaction && member_id.is_empty();
    if epoch < 0 && (group.members.is_empty() || is_anonymous) {
        return Ok(());
    }
    let member = group.members.get(member_id).ok_or(Refusal::UnknownMemberId)?;
    let is_classic = member.classic_session_timeout_ms >= 0;
    let oldest = if group.record.is_streams() { member.oldest_commit_epoch } else { member.epoch };
    // No member has assignment epochs below level 7.
    let has_kept = || {
        !member.assignment_epochs.is_empty()
            && assignment_epochs::has_kept(member, epoch, partitions(offsets))
    };
    match (oldest..=member.epoch).contains(&epoch) || has_kept() {
        true => Ok(()),
        false if is_classic => Err(Refusal::IllegalGeneration),
        false => Err(Refusal::StaleMemberEpoch),
    }
}

fn partitions(offsets: &[(Uuid, StoredOffset)]) -> impl Iterator<Item = TopicPartition> {
    offsets.iter().map(|(id, offset)| TopicPartition { topic_id: *id, partition: offset.partition })
}

/// Commits an offset, or adds it to the transaction of a producer. `in_order`: it supersedes pending ones.
fn store(
    group: &mut GroupEntry,
    producer_id: Option<i64>,
    (topic_id, offset): (Uuid, StoredOffset),
    in_order: bool,
) {
    let Some(producer_id) = producer_id else {
        if in_order {
            group.supersede_pending(&topic_id, offset.partition, i64::MAX);
        }
        return group.offsets.set(topic_id, offset);
    };
    let place = if in_order { group.next_place(&topic_id, offset.partition) } else { 0 };
    group.pending.entry(producer_id).or_default().set(topic_id, offset.with_place(place));
}

pub(super) fn stored(offset: &OffsetCommit, now: i64) -> StoredOffset {
    StoredOffset {
        partition: offset.partition,
        leader_epoch: offset.leader_epoch,
        offset: offset.offset,
        commit_timestamp: now,
        extras: OffsetExtras::new(&offset.metadata, offset.expire_timestamp, 0),
    }
}
