//! Describes a streams group for administrative clients.

use std::collections::BTreeMap;

use strandline_protocol::codec::decode_versioned;
use strandline_protocol::messages::streams_group_describe_response as described;
use strandline_protocol::messages::streams_group_heartbeat_request::{Subtopology, TopicInfo};
use strandline_protocol::messages::{
    StreamsGroupTopologyDescriptionUpdateRequest,
    streams_group_topology_description_update_request as sent,
};

use super::assignor;
use super::member::Member;
use super::streams_group::StreamsGroup;
use super::tasks::{Role, Task, Tasks, lists};

/// `TopologyDescriptionStatus`.
const NOT_STORED: i8 = 1;
const AVAILABLE: i8 = 3;

impl StreamsGroup {
    /// The group without its id. `with_description` adds the topology for people.
    pub fn describe(&self, with_description: bool) -> described::DescribedGroup {
        let topology = self.topology.as_ref().map(|(topology, _)| described::Topology {
            epoch: topology.epoch,
            subtopologies: Some(
                topology.subtopologies.iter().map(|s| self.subtopology(s)).collect(),
            ),
        });
        let mut group = described::DescribedGroup {
            group_state: self.state_name().into(),
            group_epoch: self.epoch,
            assignment_epoch: self.assignment_epoch,
            topology,
            members: self.members.values().map(|member| self.member(member)).collect(),
            assignor_name: Some(assignor::NAME.into()),
            ..described::DescribedGroup::default()
        };
        if with_description {
            let stored = decode_versioned(self.description.clone()).ok();
            group.topology_description_status =
                if stored.is_some() { AVAILABLE } else { NOT_STORED };
            group.topology_description = stored.map(description);
        }
        group
    }

    fn subtopology(&self, subtopology: &Subtopology) -> described::Subtopology {
        let info = |topic: &TopicInfo| described::TopicInfo {
            name: topic.name.clone(),
            partitions: *self.configured.partitions.get(&topic.name).unwrap_or(&topic.partitions),
            replication_factor: topic.replication_factor,
            topic_configs: (topic.topic_configs.iter().cloned())
                .map(|config| described::KeyValue { key: config.key, value: config.value })
                .collect(),
        };
        described::Subtopology {
            subtopology_id: subtopology.subtopology_id.clone(),
            source_topics: subtopology.source_topics.clone(),
            repartition_sink_topics: subtopology.repartition_sink_topics.clone(),
            state_changelog_topics: subtopology.state_changelog_topics.iter().map(info).collect(),
            repartition_source_topics: subtopology
                .repartition_source_topics
                .iter()
                .map(info)
                .collect(),
        }
    }

    fn member(&self, member: &Member) -> described::Member {
        let session = self.sessions.get(&member.member_id);
        let member = member.clone();
        described::Member {
            task_offsets: offsets(session.and_then(|session| session.offsets.as_ref())),
            task_end_offsets: offsets(session.map(|session| &session.end_offsets)),
            assignment: assignment(&member.assigned),
            target_assignment: assignment(&member.target),
            member_id: member.member_id,
            member_epoch: member.epoch,
            instance_id: member.instance_id,
            rack_id: member.rack_id,
            client_id: member.client_id,
            client_host: member.client_host,
            topology_epoch: member.topology_epoch,
            process_id: member.process_id,
            user_endpoint: member.endpoint.map(|(host, port)| described::Endpoint { host, port }),
            client_tags: member
                .tags
                .into_iter()
                .map(|(key, value)| described::KeyValue { key, value })
                .collect(),
            is_classic: false,
        }
    }
}

fn offsets(offsets: Option<&BTreeMap<Task, i64>>) -> Vec<described::TaskOffset> {
    let offset = |((id, partition), offset): (&Task, &i64)| described::TaskOffset {
        subtopology_id: id.clone(),
        partition: *partition,
        offset: *offset,
    };
    offsets.into_iter().flatten().map(offset).collect()
}

fn assignment(tasks: &Tasks) -> described::Assignment {
    let list = |subtopology_id, partitions| described::TaskIds { subtopology_id, partitions };
    let [active_tasks, standby_tasks, warmup_tasks] =
        Role::ALL.map(|role| lists(tasks, role, list));
    described::Assignment { active_tasks, standby_tasks, warmup_tasks }
}

fn description(
    update: StreamsGroupTopologyDescriptionUpdateRequest,
) -> described::TopologyDescription {
    let node = |node: sent::TopologyDescriptionNode| {
        let sent::TopologyDescriptionNode {
            name,
            node_type,
            source_topics,
            sink_topic,
            stores,
            successors,
        } = node;
        described::TopologyDescriptionNode {
            name,
            node_type,
            source_topics,
            sink_topic,
            stores,
            successors,
        }
    };
    let sent::TopologyDescription { subtopologies, global_stores } = update.topology_description;
    let subtopologies =
        subtopologies.into_iter().map(|s| described::TopologyDescriptionSubtopology {
            subtopology_id: s.subtopology_id,
            nodes: s.nodes.into_iter().map(node).collect(),
        });
    let global_stores =
        global_stores.into_iter().map(|store| described::TopologyDescriptionGlobalStore {
            source: node(store.source),
            processor: node(store.processor),
        });
    described::TopologyDescription {
        subtopologies: subtopologies.collect(),
        global_stores: global_stores.collect(),
    }
}
