//! Conversion between groups and their state in the metadata.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use strandline_metadata::ModernGroup as StoredGroup;
use strandline_metadata::records::{
    ModernGroupMember, ModernGroupRecord, StreamsClientTag, StreamsMemberRecord, StreamsTaskList,
};
use strandline_protocol::codec::{StrBytes, decode_versioned, encode_versioned};
use strandline_protocol::messages::StreamsGroupHeartbeatRequest;
use strandline_protocol::messages::streams_group_heartbeat_request::Topology;

use super::member::{Member, Session};
use super::options::StreamsOptions;
use super::streams_group::{StreamsGroup, Unsaved};
use super::tasks::{Role, Tasks, lists};
use super::topology::sources;
use crate::modern::{ModernChange, Topics};

/// Equal topologies give equal bytes, in whatever order a client lists their parts.
pub(super) fn encode_topology(topology: &Topology) -> Bytes {
    let mut topology = topology.clone();
    topology.subtopologies.sort_by(|a, b| a.subtopology_id.cmp(&b.subtopology_id));
    for subtopology in &mut topology.subtopologies {
        subtopology.repartition_sink_topics.sort();
        subtopology.state_changelog_topics.sort_by(|a, b| a.name.cmp(&b.name));
        let changelogs = subtopology.state_changelog_topics.iter_mut();
        for topic in changelogs.chain(&mut subtopology.repartition_source_topics) {
            topic.topic_configs.sort_by(|a, b| a.key.cmp(&b.key));
        }
    }
    encode_versioned(&StreamsGroupHeartbeatRequest {
        topology: Some(topology),
        ..Default::default()
    })
}

/// The topology, and its encoding in this build's version.
pub(super) fn decode_topology(bytes: &Bytes) -> Option<(Topology, Bytes)> {
    let topology = decode_versioned::<StreamsGroupHeartbeatRequest>(bytes.clone()).ok()?.topology?;
    let encoded = encode_topology(&topology);
    Some((topology, encoded))
}

impl StreamsGroup {
    /// Takes the changes that are not durable. `timestamp` is the wall-clock time in milliseconds.
    pub fn take_change(&mut self, timestamp: i64) -> ModernChange {
        let unsaved = std::mem::take(&mut self.unsaved);
        let (present, removed_members): (Vec<_>, Vec<_>) =
            unsaved.members.into_iter().partition(|id| self.has_member(id));
        let topic_names: Vec<StrBytes> = self.source_topics().into_iter().cloned().collect();
        let topology = self.topology.as_ref().filter(|_| unsaved.topology);
        let group = ModernGroupRecord {
            group_id: self.group_id.clone(),
            kind: ModernGroupRecord::STREAMS,
            epoch: self.epoch,
            metadata_hash: self.inputs_hash,
            state_timestamp: timestamp,
            members: present.iter().map(|id| member_record(&self.members[id])).collect(),
            assignment_epoch: self.assignment_epoch,
            endpoint_epoch: self.endpoint_epoch,
            source_topics: topology.map(|_| topic_names).unwrap_or_default(),
            topology: topology.map(|(_, bytes)| bytes.clone()).unwrap_or_default(),
            description: topology.map(|_| self.description.clone()).unwrap_or_default(),
        };
        ModernChange { replaces: unsaved.all, group, removed_members }
    }

    /// Restores a group at monotonic time `now`: sessions start again.
    pub fn from_stored(
        stored: &StoredGroup,
        options: StreamsOptions,
        now: Duration,
        topics: &dyn Topics,
    ) -> Self {
        let record = &stored.record;
        let mut group = Self::new(record.group_id.detached(), options, record.epoch);
        group.topology = decode_topology(&record.topology);
        group.description = record.description.clone();
        for member in stored.members.values().map(|record| member(record)) {
            let session = Session {
                ends: now + group.options.session_timeout,
                revocation: (!member.revoking.is_empty()).then(|| now + member.rebalance_timeout),
                // A member with a warm-up has reported offsets, and will again.
                offsets: member.target.values().any(|r| *r == Role::Warmup).then(BTreeMap::new),
                ..Session::default()
            };
            group.wake_by(session.deadline());
            group.sessions.insert(member.member_id.clone(), session);
            group.note_warmups(&member.member_id, &member.target, now);
            group.put(member);
        }
        group.configure(topics);
        // The next event compares the tasks of now with those of the targets.
        (group.topics_version, group.inputs_hash) = (None, record.metadata_hash);
        (group.assignment_epoch, group.endpoint_epoch) =
            (record.assignment_epoch, record.endpoint_epoch);
        group.unsaved = Unsaved::default();
        group
    }
}

/// For each member of a stored streams group, in order: the partitions that its active tasks read, by
/// topic. `partitions` returns how many a topic has, which can be fewer than the tasks that read it.
pub fn partitions_read(
    stored: &StoredGroup,
    partitions: impl Fn(&str) -> i32,
) -> Vec<BTreeMap<StrBytes, BTreeSet<i32>>> {
    let (topology, _) = decode_topology(&stored.record.topology).unwrap_or_default();
    let read_by = |member: Member| {
        let mut read = BTreeMap::<_, BTreeSet<_>>::new();
        for (id, numbers) in lists(&member.assigned, Role::Active, |id, numbers| (id, numbers)) {
            let subtopology = topology.subtopologies.iter().find(|of| of.subtopology_id == id);
            for topic in subtopology.into_iter().flat_map(sources) {
                let count = partitions(topic);
                for number in numbers.iter().take_while(|number| **number < count) {
                    read.entry(topic.clone()).or_default().insert(*number);
                }
            }
        }
        read
    };
    stored.members.values().map(|record| read_by(member(record))).collect()
}

fn member_record(member: &Member) -> ModernGroupMember {
    let member = member.clone();
    let (endpoint_host, endpoint_port) = member.endpoint.unzip();
    let streams = StreamsMemberRecord {
        topology_epoch: member.topology_epoch,
        process_id: member.process_id,
        endpoint_host,
        endpoint_port: endpoint_port.unwrap_or_default(),
        tags: member.tags.into_iter().map(|(key, value)| StreamsClientTag { key, value }).collect(),
        assigned: task_lists(&member.assigned),
        revoking: task_lists(&member.revoking),
        target: task_lists(&member.target),
    };
    ModernGroupMember {
        member_id: member.member_id,
        instance_id: member.instance_id,
        rack_id: member.rack_id,
        client_id: member.client_id,
        client_host: member.client_host,
        rebalance_timeout_ms: i32::try_from(member.rebalance_timeout.as_millis())
            .unwrap_or(i32::MAX),
        epoch: member.epoch,
        previous_epoch: member.previous_epoch,
        oldest_commit_epoch: member.oldest_commit_epoch,
        streams: encode_versioned(&streams),
        ..ModernGroupMember::default()
    }
}

fn member(record: &ModernGroupMember) -> Member {
    let record = record.clone();
    let streams: StreamsMemberRecord =
        decode_versioned(record.streams).expect("the metadata has what a coordinator wrote");
    Member {
        member_id: record.member_id,
        instance_id: record.instance_id,
        rack_id: record.rack_id,
        client_id: record.client_id,
        client_host: record.client_host,
        rebalance_timeout: Duration::from_millis(record.rebalance_timeout_ms.unsigned_abs().into()),
        topology_epoch: streams.topology_epoch,
        process_id: streams.process_id,
        endpoint: streams.endpoint_host.map(|host| (host, streams.endpoint_port)),
        tags: streams.tags.into_iter().map(|tag| (tag.key, tag.value)).collect(),
        epoch: record.epoch,
        previous_epoch: record.previous_epoch,
        oldest_commit_epoch: record.oldest_commit_epoch,
        assigned: tasks(&streams.assigned),
        revoking: tasks(&streams.revoking),
        target: tasks(&streams.target),
    }
}

fn task_lists(tasks: &Tasks) -> Vec<StreamsTaskList> {
    let of_role = |(role, code)| {
        lists(tasks, role, |subtopology_id, partitions| StreamsTaskList {
            role: code,
            subtopology_id,
            partitions,
        })
    };
    Role::ALL.into_iter().zip(0..).flat_map(of_role).collect()
}

fn tasks(lists: &[StreamsTaskList]) -> Tasks {
    let mut tasks = Tasks::new();
    for (role, code) in Role::ALL.into_iter().zip(0..) {
        for list in lists.iter().filter(|list| list.role == code) {
            tasks.extend(list.partitions.iter().map(|p| ((list.subtopology_id.clone(), *p), role)));
        }
    }
    tasks
}
