//! Conversion between groups and their state in the metadata.

use std::time::Duration;

use strandline_metadata::ModernGroup as StoredGroup;
use strandline_metadata::records::{GroupMemberProtocol, ModernGroupMember, ModernGroupRecord};
use strandline_protocol::codec::StrBytes;

use super::member::{ClassicProtocol, Member, MemberState};
use super::modern_group::{GroupKind, ModernGroup, ModernOptions, Unsaved};
use super::partitions::Partitions;
use crate::group::Protocol;
use crate::time::{duration, millis};

/// What changed since the last durable state.
#[derive(Debug, Clone, PartialEq)]
pub struct ModernChange {
    /// Takes the place of any former group of that name.
    pub replaces: bool,
    /// The group with the members that changed.
    pub group: ModernGroupRecord,
    pub removed_members: Vec<StrBytes>,
}

impl ModernGroup {
    /// Takes the changes that are not durable. `timestamp` is the wall-clock time in milliseconds, from which the
    /// retention of an empty group's offsets counts.
    pub fn take_change(&mut self, timestamp: i64) -> ModernChange {
        let unsaved = std::mem::take(&mut self.unsaved);
        let changed: Vec<StrBytes> = match unsaved.all {
            true => self.members.keys().cloned().collect(),
            false => unsaved.members.into_iter().collect(),
        };
        let (mut members, mut removed_members) = (Vec::new(), Vec::new());
        for id in changed {
            match self.members.get(&id) {
                Some(changed) => {
                    let record = member_record(changed);
                    debug_assert_eq!(
                        member(&record),
                        *changed,
                        "the next coordinator would differ"
                    );
                    members.push(record);
                }
                None => removed_members.push(id),
            }
        }
        let group = ModernGroupRecord {
            group_id: self.group_id.clone(),
            kind: i8::from(self.kind() == GroupKind::Share),
            epoch: self.epoch,
            metadata_hash: self.metadata_hash,
            state_timestamp: timestamp,
            members,
            ..ModernGroupRecord::default()
        };
        ModernChange { replaces: unsaved.all, group, removed_members }
    }

    /// Restores a group at monotonic time `now`: sessions start again.
    pub fn from_stored(stored: &StoredGroup, options: ModernOptions, now: Duration) -> Self {
        let group_id = stored.record.group_id.detached();
        let mut group = Self::new(group_id, options, stored.record.epoch);
        group.metadata_hash = stored.record.metadata_hash;
        for record in stored.members.values() {
            let member = member(record);
            let id = member.member_id.clone();
            let classic = member.classic.as_ref().map(|classic| classic.session_timeout);
            let revokes = member.state == MemberState::UnrevokedPartitions && classic.is_none();
            let revocation = revokes.then(|| now + member.rebalance_timeout);
            group.put(member);
            group.set_deadlines(&id, |deadlines| {
                deadlines.session = now + classic.unwrap_or(options.session_timeout);
                deadlines.revocation = revocation;
            });
        }
        group.unsaved = Unsaved::default();
        group
    }
}

fn member_record(member: &Member) -> ModernGroupMember {
    let classic = member.classic.as_ref();
    let protocol = |protocol: &Protocol| GroupMemberProtocol {
        name: protocol.name.clone(),
        metadata: protocol.metadata.clone(),
    };
    ModernGroupMember {
        member_id: member.member_id.clone(),
        instance_id: member.instance_id.clone(),
        rack_id: member.rack_id.clone(),
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        rebalance_timeout_ms: millis(member.rebalance_timeout),
        topic_names: member.topic_names.clone(),
        topic_regex: member.topic_regex.clone(),
        principal: member.principal.clone(),
        server_assignor: member.server_assignor.clone(),
        epoch: member.epoch,
        previous_epoch: member.previous_epoch,
        state: match member.state {
            MemberState::Stable => 0,
            MemberState::UnrevokedPartitions => 1,
            MemberState::UnreleasedPartitions => 2,
        },
        assigned: member.assigned.to_record(),
        revoking: member.revoking.to_record(),
        target: member.target.to_record(),
        classic_session_timeout_ms: classic.map_or(-1, |classic| millis(classic.session_timeout)),
        classic_protocols: classic
            .map(|classic| classic.protocols.iter().map(protocol).collect())
            .unwrap_or_default(),
        ..ModernGroupMember::default()
    }
}

fn member(record: &ModernGroupMember) -> Member {
    let protocols = record
        .classic_protocols
        .iter()
        .map(|offered| Protocol { name: offered.name.clone(), metadata: offered.metadata.clone() });
    let session_timeout_ms = record.classic_session_timeout_ms;
    Member {
        member_id: record.member_id.clone(),
        instance_id: record.instance_id.clone(),
        rack_id: record.rack_id.clone(),
        client_id: record.client_id.clone(),
        client_host: record.client_host.clone(),
        rebalance_timeout: duration(record.rebalance_timeout_ms),
        topic_names: record.topic_names.clone(),
        topic_regex: record.topic_regex.clone(),
        principal: record.principal.clone(),
        server_assignor: record.server_assignor.clone(),
        epoch: record.epoch,
        previous_epoch: record.previous_epoch,
        state: match record.state {
            1 => MemberState::UnrevokedPartitions,
            2 => MemberState::UnreleasedPartitions,
            _ => MemberState::Stable,
        },
        assigned: Partitions::from_record(&record.assigned),
        revoking: Partitions::from_record(&record.revoking),
        target: Partitions::from_record(&record.target),
        classic: (session_timeout_ms >= 0).then(|| ClassicProtocol {
            session_timeout: duration(session_timeout_ms),
            protocols: protocols.collect(),
        }),
    }
}
