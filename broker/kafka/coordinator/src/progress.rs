//! How far groups have read, and their latest rebalances.

use std::collections::{BTreeMap, BTreeSet};

use strandline_metadata::{Topology, tenant_of_key};
use strandline_protocol::codec::StrBytes;
use strandline_protocol::{ErrorCode, TopicPartition, Uuid, subscription};

use super::any_group::{AnyGroup, STREAMS};
use super::group_coordinator::GroupCoordinator;
use super::history::Rebalance;
use super::listing::{GroupType, ListedGroup};

/// The position of a group in a partition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PartitionProgress {
    /// The committed offset, or the start offset of a share group. `None` before the first commit.
    pub offset: Option<i64>,
    /// The records after it that a share group has finished.
    pub finished: i64,
}

#[derive(Debug, Clone)]
pub struct GroupProgress {
    pub members: usize,
    pub partitions: BTreeMap<TopicPartition, PartitionProgress>,
}

impl GroupCoordinator {
    /// The partitions that a group reads: those with an offset, and for a group whose members
    /// subscribe to topics, all other partitions of its topics.
    ///
    /// # Errors
    /// NOT_COORDINATOR.
    pub fn progress(&self, group: &ListedGroup) -> Result<GroupProgress, ErrorCode> {
        let (key, metadata) = (&group.group_id, &self.inner().metadata);
        let (topology, tables) = (metadata.topology(), metadata.tables());
        let (members, mut topics) = match self.owned(key)?.shard.groups.get(key) {
            Some(slot) => (slot.group.member_count(), slot.group.topics(key, &topology)),
            None => Default::default(),
        };
        if group.group_type == GroupType::Share {
            let states = tables.share_partitions(key).into_iter().map(|(tp, state)| {
                let finished = state.runs.iter().filter(|run| run.deliveries < 0);
                let finished = finished.map(|run| i64::from(run.count)).sum();
                (tp, PartitionProgress { offset: Some(state.start_offset), finished })
            });
            let partitions = states.filter(|(_, at)| at.offset >= Some(0)).collect();
            return Ok(GroupProgress { members, partitions });
        }
        let committed = tables.offsets(key).into_iter().map(|(tp, committed)| {
            let offset = Some(committed.offset).filter(|offset| *offset >= 0);
            (tp, PartitionProgress { offset, finished: 0 })
        });
        let mut partitions: BTreeMap<_, _> = committed.collect();
        if matches!(&*group.protocol_type, subscription::CONSUMER | STREAMS) {
            topics.extend(partitions.keys().map(|tp| tp.topic_id));
            for topic in topics.iter().filter_map(|id| topology.topic(id)) {
                for (partition, _) in (0..).zip(&topic.partitions) {
                    partitions.entry(TopicPartition { topic_id: topic.id, partition }).or_default();
                }
            }
        }
        Ok(GroupProgress { members, partitions })
    }

    /// The latest rebalances of a group that this broker has seen, oldest first.
    ///
    /// # Errors
    /// NOT_COORDINATOR.
    pub fn rebalances(&self, group_id: &str) -> Result<Vec<Rebalance>, ErrorCode> {
        let owned = self.owned(group_id)?;
        let ongoing = owned.shard.groups.get(group_id).and_then(|slot| slot.ongoing.as_deref());
        Ok(owned.shard.history.of(group_id, ongoing, self.inner().clock.monotonic()))
    }
}

impl AnyGroup {
    /// The topics that its members read.
    fn topics(&self, key: &StrBytes, topology: &Topology) -> BTreeSet<Uuid> {
        let id_of = |name: &str| Some(topology.topic_by_name(tenant_of_key(key), name)?.id);
        match self {
            Self::Classic(group) if group.protocol_type() == subscription::CONSUMER => {
                let protocols = group.members().filter_map(|member| member.protocols.first());
                let names = protocols.filter_map(|of| subscription::topics(&of.metadata));
                names.flatten().filter_map(id_of).collect()
            }
            Self::Classic(_) => BTreeSet::new(),
            Self::Modern(group) => {
                let topics = group.members().flat_map(|member| member.target.topics());
                topics.map(|(id, _)| *id).collect()
            }
            Self::Streams(group) if group.member_count() == 0 => BTreeSet::new(),
            Self::Streams(group) => {
                group.source_topics().into_iter().filter_map(|name| id_of(name)).collect()
            }
        }
    }
}
