//! Describing, listing and deleting groups.

use std::sync::Arc;

use bytes::Bytes;
use strandline_metadata::records::{self, DeleteGroup, SetShareOffsets, SharePartitionRecord};
use strandline_protocol::codec::StrBytes;
use strandline_protocol::{ErrorCode, TopicPartition};

use super::admission::{log_if_limit, log_refusal};
use super::any_group::{AnyGroup, STREAMS, kind_of, protocol_type};
use super::group::{ClassicGroup, GroupState, Member};
use super::group_coordinator::GroupCoordinator;
use super::modern::{self, Assignor, GroupKind, ModernGroup, ModernState};
use super::offsets::coordinator_error;
use super::options::GROUP_ID_BYTES_MAX;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupDescription {
    pub state: GroupState,
    /// Kind of the group; empty if no member ever joined.
    pub protocol_type: StrBytes,
    /// The selected protocol, while the group is stable.
    pub protocol_name: StrBytes,
    /// Members by id.
    pub members: Vec<DescribedMember>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DescribedMember {
    pub member_id: StrBytes,
    pub group_instance_id: Option<StrBytes>,
    pub client_id: StrBytes,
    pub client_host: StrBytes,
    /// Its metadata, while the group is stable.
    pub metadata: Bytes,
    /// Its last assignment, also during a rebalance.
    pub assignment: Bytes,
}

/// How far a share group has come in a partition.
pub type ShareOffset = (TopicPartition, Arc<SharePartitionRecord>);

/// A group in a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedGroup {
    /// Its key: the tenant's group id.
    pub group_id: StrBytes,
    pub protocol_type: StrBytes,
    /// The name of its state.
    pub state: &'static str,
    pub group_type: GroupType,
}

/// The protocol of a group's members, with the names in ListGroups.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GroupType {
    Classic,
    Consumer,
    Share,
    Streams,
}

impl From<GroupKind> for GroupType {
    fn from(kind: GroupKind) -> Self {
        match kind {
            GroupKind::Consumer => Self::Consumer,
            GroupKind::Share => Self::Share,
        }
    }
}

impl GroupType {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Classic => "classic",
            Self::Consumer => "consumer",
            Self::Share => "share",
            Self::Streams => STREAMS,
        }
    }
}

/// A consumer group whose members have epochs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumerGroupDescription {
    pub state: ModernState,
    pub group_epoch: i32,
    pub assignor: Assignor,
    /// Members by id.
    pub members: Vec<modern::Member>,
}

impl GroupCoordinator {
    /// Describes a group of the classic protocol; `None` if there is none of this name.
    ///
    /// # Errors
    /// NOT_COORDINATOR.
    pub fn describe(&self, group_id: &str) -> Result<Option<GroupDescription>, ErrorCode> {
        let owned = self.owned(group_id)?;
        match owned.shard.groups.get(group_id).map(|slot| &slot.group) {
            Some(AnyGroup::Classic(group)) => return Ok(Some(description(group))),
            Some(_) => return Ok(None),
            None => {}
        }
        let tables = self.inner().metadata.tables();
        if !tables.has_group(group_id) || tables.modern_group(group_id).is_some() {
            return Ok(None);
        }
        let record = tables.group(group_id);
        Ok(Some(GroupDescription {
            state: GroupState::Empty,
            protocol_type: record.map(|record| record.protocol_type.clone()).unwrap_or_default(),
            protocol_name: StrBytes::default(),
            members: Vec::new(),
        }))
    }

    /// Describes a group whose members have epochs; `None` if there is none of this name.
    ///
    /// # Errors
    /// NOT_COORDINATOR.
    pub fn describe_modern_group(
        &self,
        kind: GroupKind,
        group_id: &str,
    ) -> Result<Option<ConsumerGroupDescription>, ErrorCode> {
        let owned = self.owned(group_id)?;
        let description = |group: &ModernGroup| ConsumerGroupDescription {
            state: group.state(),
            group_epoch: group.epoch(),
            assignor: group.assignor(),
            members: group.members().cloned().collect(),
        };
        if let Some(slot) = owned.shard.groups.get(group_id) {
            return Ok(match &slot.group {
                AnyGroup::Modern(group) if group.kind() == kind => Some(description(group)),
                _ => None,
            });
        }
        // A group that is not in memory has no members.
        let stored = self.inner().metadata.tables().modern_group(group_id);
        let stored =
            stored.filter(|stored| !stored.record.is_streams() && kind_of(&stored.record) == kind);
        Ok(stored.map(|stored| ConsumerGroupDescription {
            state: ModernState::Empty,
            group_epoch: stored.record.epoch,
            assignor: match kind {
                GroupKind::Consumer => Assignor::ALL[0],
                GroupKind::Share => Assignor::Simple,
            },
            members: Vec::new(),
        }))
    }

    /// All groups in the shards of this broker: those in memory, and those that have only a record or
    /// offsets.
    pub fn list(&self) -> Vec<ListedGroup> {
        let tables = self.inner().metadata.tables();
        let mut listed = Vec::new();
        for number in self.shard_numbers() {
            let Ok(owned) = self.owned_number(number) else {
                continue;
            };
            for (group_id, slot) in &owned.shard.groups {
                listed.push(ListedGroup {
                    group_id: group_id.clone(),
                    protocol_type: slot.group.protocol_type().into(),
                    state: slot.group.state_name(),
                    group_type: match &slot.group {
                        AnyGroup::Classic(_) => GroupType::Classic,
                        AnyGroup::Modern(group) => group.kind().into(),
                        AnyGroup::Streams(_) => GroupType::Streams,
                    },
                });
            }
            for group_id in tables.groups_of_shard(number) {
                if owned.shard.groups.contains_key(&group_id) {
                    continue;
                }
                let (protocol_type, group_type) = match tables.modern_group(&group_id) {
                    Some(stored) if stored.record.is_streams() => {
                        (STREAMS.into(), GroupType::Streams)
                    }
                    Some(stored) => {
                        let kind = kind_of(&stored.record);
                        (protocol_type(kind).into(), kind.into())
                    }
                    None => {
                        let record = tables.group(&group_id);
                        let kind = record.map(|record| record.protocol_type.clone());
                        (kind.unwrap_or_default(), GroupType::Classic)
                    }
                };
                let state = GroupState::Empty.name();
                listed.push(ListedGroup { group_id, protocol_type, state, group_type });
            }
        }
        listed
    }

    /// The progress of a share group in all partitions that it has read.
    ///
    /// # Errors
    /// NOT_COORDINATOR.
    pub fn share_offsets(&self, group_id: &str) -> Result<Vec<ShareOffset>, ErrorCode> {
        drop(self.owned(group_id)?);
        Ok(self.inner().metadata.tables().share_partitions(group_id))
    }

    /// Whether it is a share group that this broker coordinates.
    ///
    /// # Errors
    /// NOT_COORDINATOR.
    pub fn is_share_group(&self, group_id: &str) -> Result<bool, ErrorCode> {
        drop(self.owned(group_id)?);
        let group = self.inner().metadata.tables().modern_group(group_id);
        Ok(group.is_some_and(|group| {
            !group.record.is_streams() && kind_of(&group.record) == GroupKind::Share
        }))
    }

    /// Moves a share group without members; -1 forgets its progress in a partition. Moving it creates it.
    ///
    /// # Errors
    /// NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND, or an error of the coordinator.
    pub async fn set_share_offsets(
        &self,
        group_id: &str,
        partitions: Vec<records::ShareOffset>,
    ) -> Result<(), ErrorCode> {
        let (shard, shard_epoch) = {
            let owned = self.owned(group_id)?;
            if owned.shard.groups.get(group_id).is_some_and(|slot| !slot.group.is_empty()) {
                return Err(ErrorCode::NonEmptyGroup);
            }
            (owned.number, owned.epoch)
        };
        if partitions.is_empty() {
            let tables = self.inner().metadata.tables();
            let is_other = tables.has_group(group_id) && tables.modern_group(group_id).is_none();
            return if is_other { Err(ErrorCode::GroupIdNotFound) } else { Ok(()) };
        }
        let metadata = &self.inner().metadata;
        let is_new = |at: &records::ShareOffset| {
            let partition = TopicPartition { topic_id: at.topic_id, partition: at.partition };
            at.start_offset >= 0
                && metadata.tables().share_partition(group_id, &partition).is_none()
        };
        if (partitions.iter().any(is_new) || !metadata.tables().has_group(group_id))
            && let Err(reason) = self.options().offset_memory.check(metadata, group_id)
        {
            log_refusal(group_id, &reason);
            return Err(ErrorCode::InvalidCommitOffsetSize);
        }
        let command = SetShareOffsets { shard, shard_epoch, group_id: group_id.into(), partitions };
        let result = metadata.propose(command).await;
        let result = result.inspect_err(|error| log_if_limit(metadata, group_id, error));
        result.map(|_| ()).map_err(|error| coordinator_error(&error))
    }

    /// Deletes a group without members, and its offsets.
    ///
    /// # Errors
    /// NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND, or an error of the coordinator.
    pub async fn delete_group(&self, group_id: &str) -> Result<(), ErrorCode> {
        if group_id.len() > GROUP_ID_BYTES_MAX {
            return Err(ErrorCode::InvalidGroupId);
        }
        let (shard, shard_epoch) = loop {
            let behind = {
                let mut owned = self.owned(group_id)?;
                let slot = owned.shard.groups.get_mut(group_id);
                let behind = match slot {
                    Some(slot) if !slot.group.is_empty() => {
                        return Err(ErrorCode::NonEmptyGroup);
                    }
                    Some(slot) => slot.when_durable(),
                    None => None,
                };
                match behind {
                    Some(behind) => behind,
                    None => {
                        // Issued and unused member ids belong to the deleted group.
                        self.close(&mut owned.shard, group_id, ErrorCode::GroupIdNotFound);
                        owned.shard.history.forget(|key| key == group_id);
                        break (owned.number, owned.epoch);
                    }
                }
            };
            // An error means that the group was closed: the loop checks it again.
            let _ = behind.await;
        };
        let command = DeleteGroup { shard, shard_epoch, group_id: group_id.into() };
        let result = self.inner().metadata.propose(command).await;
        result.map(|_| ()).map_err(|error| coordinator_error(&error))
    }
}

fn description(group: &ClassicGroup) -> GroupDescription {
    let stable = group.state() == GroupState::Stable;
    let protocol = group.protocol_name().filter(|_| stable);
    let member = |member: &Member| DescribedMember {
        member_id: member.member_id.clone(),
        group_instance_id: member.group_instance_id.clone(),
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        metadata: protocol.map_or_else(Bytes::new, |protocol| member.metadata(protocol)),
        assignment: member.assignment.clone(),
    };
    GroupDescription {
        state: group.state(),
        protocol_type: group.protocol_type().into(),
        protocol_name: protocol.cloned().unwrap_or_default(),
        members: group.members().map(member).collect(),
    }
}
