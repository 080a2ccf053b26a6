//! The records that a group has in the topic, as a function of the metadata.

use std::collections::{BTreeMap, BTreeSet};

use strandline_coordinator::streams::partitions_read;
use strandline_metadata::records::{
    GroupMember, GroupMemberProtocol, GroupRecord, ModernGroupMember, TopicPartitionList,
};
use strandline_metadata::{ModernGroup, Tables, Topology};
use strandline_protocol::codec::StrBytes;
use strandline_protocol::subscription::CONSUMER;
use strandline_security::{Namespace, Tenant};

use crate::format::{self, STRING_BYTES_MAX, Subject};

/// The protocol that a group of the consumer or streams protocol is shown with. The metadata does
/// not record which assignor its coordinator has used.
const BROKER_ASSIGNOR: &str = "broker";

/// The metadata. Its tables may be newer than its topology.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Image<'a> {
    pub(crate) topology: &'a Topology,
    pub(crate) tables: &'a Tables,
}

#[derive(Debug, Default)]
pub(crate) struct Records {
    pub(crate) values: BTreeMap<Subject, Vec<u8>>,
    /// Some offsets are left out, because the topology does not have their topic yet.
    pub(crate) is_partial: bool,
}

/// The name of the group with this key in the metadata; `None` if the topic must not show it.
pub(crate) fn name_of(key: &str) -> Option<&str> {
    Namespace.name_of_key(&Tenant::default(), key).filter(|name| name.len() <= STRING_BYTES_MAX)
}

impl Image<'_> {
    /// The records of a group without a tenant. Offsets in open transactions are not among them.
    pub(crate) fn records(&self, group: &str) -> Records {
        let (key, mut records) =
            (Namespace.group_key(&Tenant::default(), group), Records::default());
        for (tp, committed) in self.tables.offsets(&key) {
            let Some(topic) = self.topology.topic(&tp.topic_id) else {
                records.is_partial = true;
                continue;
            };
            let subject = Subject::Offset { topic: topic.name.clone(), partition: tp.partition };
            records.values.insert(subject, format::offset_value(&committed));
        }
        // Every group has a state, because Burrow forgets a group only by the tombstone of that.
        let state = match (self.tables.group(&key), self.tables.modern_group(&key)) {
            (Some(classic), _) => format::state_value(&classic),
            (_, Some(modern)) if !self.tables.is_share_group(&key) => {
                format::state_value(&self.as_classic(&modern))
            }
            _ if records.values.is_empty() => return records,
            _ => format::state_value(&GroupRecord::default()),
        };
        records.values.insert(Subject::State, state);
        records
    }

    /// Monitors skip the records that Kafka has for the newer protocols, and find owners only in this form
    /// and with this protocol type.
    fn as_classic(&self, group: &ModernGroup) -> GroupRecord {
        let members = group.members.values();
        let members = match group.record.is_streams() {
            true => {
                let read = partitions_read(group, |name| {
                    let topic = self.topology.topic_by_name("", name);
                    topic.map_or(0, |topic| {
                        i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX)
                    })
                });
                members.zip(read).map(|(member, read)| streams_member(member, read)).collect()
            }
            false => members.map(|member| self.consumer_member(member)).collect(),
        };
        GroupRecord {
            protocol_type: CONSUMER.into(),
            protocol_name: Some(BROKER_ASSIGNOR.into()),
            generation: group.record.epoch,
            state_timestamp: group.record.state_timestamp,
            members,
            ..GroupRecord::default()
        }
    }

    fn consumer_member(&self, member: &ModernGroupMember) -> GroupMember {
        let name =
            |list: &TopicPartitionList| Some(self.topology.topic(&list.topic_id)?.name.clone());
        let assigned = member.assigned.iter();
        let assigned: Vec<_> =
            assigned.filter_map(|list| Some((name(list)?, &list.partitions[..]))).collect();
        classic_member(member, &member.topic_names, &assigned)
    }
}

fn streams_member(
    member: &ModernGroupMember,
    read: BTreeMap<StrBytes, BTreeSet<i32>>,
) -> GroupMember {
    let (topics, partitions): (Vec<_>, Vec<_>) =
        read.into_iter().map(|(topic, partitions)| (topic, Vec::from_iter(partitions))).unzip();
    let assigned = topics.iter().cloned().zip(partitions.iter().map(Vec::as_slice));
    classic_member(member, &topics, &Vec::from_iter(assigned))
}

fn classic_member(
    member: &ModernGroupMember,
    subscribed: &[StrBytes],
    assigned: &[(StrBytes, &[i32])],
) -> GroupMember {
    let metadata = format::subscription(subscribed);
    GroupMember {
        member_id: member.member_id.clone(),
        group_instance_id: member.instance_id.clone(),
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        session_timeout_ms: member.classic_session_timeout_ms,
        rebalance_timeout_ms: member.rebalance_timeout_ms,
        protocols: vec![GroupMemberProtocol { name: BROKER_ASSIGNOR.into(), metadata }],
        assignment: format::assignment(assigned),
    }
}
