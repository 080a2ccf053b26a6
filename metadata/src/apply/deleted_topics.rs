//! What a deleted topic keeps so that an undelete is whole, or can say that it is not: where its
//! partitions ended, and how far the groups had read them.

use std::sync::Arc;

use strandline_protocol::TopicPartition;
use strandline_protocol::codec::{StrBytes, Uuid};

use super::Image;
use super::offsets::stored;
use super::share_groups::epoch_at;
use crate::image::Topic;
use crate::image::tables::GroupEntry;
use crate::level;
use crate::outcome::{Outcome, Reply};
use crate::records::{
    FormerGroup, FormerShare, LastPositions, NoteDeletedEnds, OffsetCommit, SharePartitionRecord,
};

/// The most memory for the offsets of one tenant's deleted topics. No limit of its plan counts them.
const TENANT_GROUP_BYTES_MAX: i64 = 4 << 20;

/// The same for the topics without a tenant.
const GROUP_BYTES_MAX: i64 = 256 << 20;

impl Image {
    /// Removes every group's offsets for a topic that is being deleted, and returns what its note
    /// keeps of them. The ends are unknown until the leaders have reported them.
    pub(super) fn take_positions(&mut self, topic: &Topic) -> Option<Arc<LastPositions>> {
        let mut groups = self.take_groups(&topic.id);
        if self.topology.level < level::LAST_POSITIONS {
            return None;
        }
        let mut group_bytes = groups.iter().map(bytes_of).sum();
        let lacks_groups = group_bytes > 0 && group_bytes > self.room_for_groups(&topic.tenant);
        if lacks_groups {
            (groups, group_bytes) = (Vec::new(), 0);
        }
        let ends = vec![-1; topic.partitions.len()];
        Some(Arc::new(LastPositions { ends, groups, group_bytes, lacks_groups }))
    }

    fn take_groups(&mut self, topic_id: &Uuid) -> Vec<FormerGroup> {
        let holds = |group: &GroupEntry| {
            group.offsets.has_topic(topic_id)
                || group.pending.values().any(|p| p.has_topic(topic_id))
                || group.shares.keys().any(|tp| tp.topic_id == *topic_id)
        };
        let mut taken = Vec::new();
        for shard in self.tables.capture() {
            let holders = shard.groups.iter().filter(|(_, group)| holds(group));
            let ids: Vec<StrBytes> = holders.map(|(id, _)| id.clone()).collect();
            drop(shard);
            for id in ids {
                taken.extend(self.tables.change_group(&id, |shard| {
                    let group = Arc::make_mut(shard.groups.get_mut(&id)?);
                    Some(take_topic(&id, group, topic_id))
                }));
            }
        }
        taken
    }

    fn room_for_groups(&self, tenant: &str) -> i64 {
        let notes = self.tables.deleted_topics();
        let own = notes.values().filter(|note| *note.tenant == *tenant);
        let used: i64 = own.filter_map(|note| note.positions()).map(|it| it.group_bytes).sum();
        (if tenant.is_empty() { GROUP_BYTES_MAX } else { TENANT_GROUP_BYTES_MAX }) - used
    }

    /// Gives the groups their offsets back, in the entry that undeletes the topic. A running member
    /// that found the topic without them would skip its backlog.
    pub(super) fn return_groups(&mut self, index: u64, topic_id: Uuid, groups: &[FormerGroup]) {
        for FormerGroup { group_id, offsets, shares } in groups {
            let is_share = self.tables.is_share_group(group_id);
            // A consumer group expires with its last offset. A share group is only ever deleted on
            // purpose, and the id may belong to the other kind of group by now.
            if if is_share { shares.is_empty() } else { offsets.is_empty() } {
                continue;
            }
            let now = self.timestamp;
            self.tables.change_group(group_id, |shard| {
                let group = Arc::make_mut(shard.groups.entry(group_id.detached()).or_default());
                for offset in offsets {
                    group.offsets.set(topic_id, stored(offset, now));
                }
                for FormerShare { partition, state } in shares {
                    let state = SharePartitionRecord { epoch: epoch_at(index), ..state.clone() };
                    let tp = TopicPartition { topic_id, partition: *partition };
                    group.set_share(tp, Some(state));
                }
            });
        }
    }

    /// Only the last leader of a partition knows its end.
    pub(super) fn note_deleted_ends(&mut self, command: &NoteDeletedEnds) -> Outcome {
        self.tables.change_deleted(|notes| {
            let former = notes.get_mut(&command.topic_id).map(Arc::make_mut);
            let Some(former) = former.and_then(|note| note.former.as_mut()) else { return };
            let Some(positions) = former.positions.as_mut().map(Arc::make_mut) else { return };
            for end in &command.ends {
                let Ok(partition) = usize::try_from(end.partition) else { continue };
                if former.leader_epochs.get(partition) == Some(&end.leader_epoch) {
                    positions.ends[partition] = end.end_offset;
                }
            }
        });
        Ok(Reply::Done)
    }
}

/// Offsets in open transactions are dropped, because an undelete aborts those transactions.
fn take_topic(group_id: &StrBytes, group: &mut GroupEntry, topic_id: &Uuid) -> FormerGroup {
    let committed = group.offsets.iter().filter(|(id, _)| *id == topic_id);
    let offsets = committed.map(|(_, stored)| {
        let (partition, read) = (stored.partition, stored.read());
        let (offset, leader_epoch, metadata) = (read.offset, read.leader_epoch, read.metadata);
        OffsetCommit { partition, offset, leader_epoch, metadata, ..OffsetCommit::default() }
    });
    let offsets = offsets.collect();
    group.offsets.remove_topic(topic_id);
    group.pending.values_mut().for_each(|offsets| offsets.remove_topic(topic_id));
    let shared: Vec<_> =
        group.shares.keys().filter(|tp| tp.topic_id == *topic_id).copied().collect();
    let shares = shared.into_iter().filter_map(|tp| Some((tp, group.set_share(tp, None)?)));
    let shares = shares.map(|(tp, state)| FormerShare {
        partition: tp.partition,
        state: Arc::unwrap_or_clone(state),
    });
    FormerGroup { group_id: group_id.clone(), offsets, shares: shares.collect() }
}

/// An estimate of its memory. It decides what `apply` keeps, so it must never change.
fn bytes_of(group: &FormerGroup) -> i64 {
    let offsets = group.offsets.iter().map(|offset| 64 + offset.metadata.len());
    let shares = group.shares.iter().map(|share| 64 + 8 * share.state.runs.len());
    let bytes = 128 + group.group_id.len() + offsets.chain(shares).sum::<usize>();
    i64::try_from(bytes).unwrap_or(i64::MAX)
}
