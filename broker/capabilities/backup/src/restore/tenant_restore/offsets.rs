//! Moves the offsets of a restore point to the restored topics. No I/O.

use std::collections::{BTreeMap, HashMap};

use strandline_metadata::records::{OffsetCommit, OffsetCommitTopic, RestoreGroup, ShareOffset};
use strandline_metadata::{RestoredOffsets, Tables, level};
use strandline_protocol::codec::StrBytes;
use strandline_protocol::{TopicPartition, Uuid};

/// For each partition of the point, the partition that has its records now, and its offsets.
pub(super) type Successors = HashMap<TopicPartition, (TopicPartition, RestoredOffsets)>;

/// The offsets that a group has in `former`, as [`RestoredOffsets::position`] moves them.
pub(super) fn restored_group(
    former: &Tables,
    group_id: &StrBytes,
    successors: &Successors,
    level: i32,
) -> RestoreGroup {
    let mut topics: BTreeMap<Uuid, Vec<OffsetCommit>> = BTreeMap::new();
    for (tp, committed) in former.offsets(group_id) {
        let Some(&(tp, log)) = successors.get(&tp) else { continue };
        let offset = log.position(committed.offset);
        topics.entry(tp.topic_id).or_default().push(OffsetCommit {
            partition: tp.partition,
            offset,
            leader_epoch: if offset == committed.offset { committed.leader_epoch } else { -1 },
            metadata: committed.metadata,
            ..OffsetCommit::default()
        });
    }
    let topics =
        topics.into_iter().map(|(topic_id, partitions)| OffsetCommitTopic { topic_id, partitions });
    let shares = former.share_partitions(group_id).into_iter().filter_map(|(tp, state)| {
        let &(TopicPartition { topic_id, partition }, log) = successors.get(&tp)?;
        let start_offset = log.position(state.start_offset);
        let keeps_runs = start_offset == state.start_offset && level >= level::SHARE_CHANGES;
        let end = if keeps_runs { log.records_end } else { 0 };
        let runs = state.without_deadlines(end).runs;
        Some(ShareOffset { topic_id, partition, start_offset, runs })
    });
    RestoreGroup { group_id: group_id.clone(), topics: topics.collect(), shares: shares.collect() }
}

/// Whether `tables` have all offsets of `group`.
pub(super) fn is_restored(tables: &Tables, group: &RestoreGroup) -> bool {
    let id = &group.group_id;
    let has_topic = |topic: &OffsetCommitTopic| {
        topic.partitions.iter().all(|wanted| {
            let found = tables.committed_offset(id, &topic.topic_id, wanted.partition);
            found.is_some_and(|found| found.offset == wanted.offset)
        })
    };
    let has_share = |&ShareOffset { topic_id, partition, start_offset, .. }: &ShareOffset| {
        let found = tables.share_partition(id, &TopicPartition { topic_id, partition });
        found.is_some_and(|found| found.start_offset == start_offset)
    };
    group.topics.iter().all(has_topic) && group.shares.iter().all(has_share)
}
