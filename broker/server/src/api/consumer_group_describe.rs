//! Kafka API: ConsumerGroupDescribe. Consumer groups whose members have epochs (KIP-848); clients describe all
//! others with DescribeGroups.

use std::collections::HashSet;
use std::sync::Arc;

use strandline_coordinator::modern::{self, GroupKind, Partitions};
use strandline_coordinator::{ConsumerGroupDescription, GroupCoordinator};
use strandline_metadata::Topology;
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::consumer_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use strandline_protocol::messages::{ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse};
use strandline_security::{Operation, Resource};

use super::duplicates::deduplicate;
use super::{Broker, RequestContext, authorization};

/// `MemberType` of members that use the classic and the consumer protocol.
const CLASSIC: i8 = 0;
const CONSUMER: i8 = 1;

/// Describes each group once.
pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: ConsumerGroupDescribeRequest,
) -> ConsumerGroupDescribeResponse {
    let groups = deduplicate(request.group_ids).into_iter().map(|group_id| {
        let mut group = describe(broker, context, group_id);
        if request.include_authorized_operations && group.error_code == 0 {
            let resource = Resource::group(&group.group_id);
            group.authorized_operations =
                authorization::authorized_operations(broker, context, resource);
        }
        group
    });
    ConsumerGroupDescribeResponse {
        groups: groups.collect(),
        ..ConsumerGroupDescribeResponse::default()
    }
}

fn describe(broker: &Broker, context: &RequestContext, group_id: StrBytes) -> DescribedGroup {
    let refused = |group_id, error: ErrorCode, text: String| DescribedGroup {
        group_id,
        error_code: error.code(),
        error_message: Some(text.into()),
        ..DescribedGroup::default()
    };
    let resource = Resource::group(&group_id);
    let described = authorization::require(broker, context, Operation::Describe, resource)
        .and_then(|()| {
            GroupCoordinator::validate_group_id(&group_id)?;
            let key = broker.namespace.group_key(&context.tenant, &group_id);
            broker.groups.describe_modern_group(GroupKind::Consumer, &key)
        });
    let description = match described {
        Ok(Some(description)) => description,
        Ok(None) => {
            let text = format!("Group {group_id} is not a consumer group.");
            return refused(group_id, ErrorCode::GroupIdNotFound, text);
        }
        Err(error) => return refused(group_id, error, error.message().to_owned()),
    };
    let topology = broker.metadata.topology();
    // As in Kafka, all topics of a group or none of it.
    let mut names: HashSet<&str> = HashSet::new();
    for member in &description.members {
        names.extend(member.topic_names.iter().map(|name| name.as_str()));
        let topics = member.assigned.topics().chain(member.target.topics());
        names.extend(topics.filter_map(|(id, _)| topology.topic(id)).map(|t| t.name.as_str()));
    }
    let is_visible = |name: &&str| {
        authorization::is_allowed(broker, context, Operation::Describe, Resource::topic(name))
    };
    if !names.iter().all(is_visible) {
        let text =
            "The group has described topic(s) that the client is not authorized to describe.";
        return refused(group_id, ErrorCode::TopicAuthorizationFailed, text.to_owned());
    }
    found(group_id, description, &topology)
}

fn found(
    group_id: StrBytes,
    description: ConsumerGroupDescription,
    topology: &Topology,
) -> DescribedGroup {
    let member = |member: modern::Member| Member {
        // A member reads partitions until it has given them back.
        assignment: assignment(
            &member.assigned.iter().chain(member.revoking.iter()).collect(),
            topology,
        ),
        target_assignment: assignment(&member.target, topology),
        member_id: member.member_id,
        instance_id: member.instance_id,
        rack_id: member.rack_id,
        member_epoch: member.epoch,
        client_id: member.client_id,
        client_host: member.client_host,
        subscribed_topic_names: member.topic_names,
        subscribed_topic_regex: Some(member.topic_regex.unwrap_or_default()),
        member_type: if member.classic.is_some() { CLASSIC } else { CONSUMER },
    };
    DescribedGroup {
        group_id,
        group_state: description.state.name().into(),
        group_epoch: description.group_epoch,
        // A target is computed at once for each group epoch.
        assignment_epoch: description.group_epoch,
        assignor_name: description.assignor.name().into(),
        members: description.members.into_iter().map(member).collect(),
        ..DescribedGroup::default()
    }
}

/// Deleted topics are left out.
fn assignment(partitions: &Partitions, topology: &Topology) -> Assignment {
    let lists = partitions.lists(|topic_id, partitions| {
        let topic_name = topology.topic(&topic_id)?.name.clone();
        Some(TopicPartitions { topic_id, topic_name, partitions })
    });
    Assignment { topic_partitions: lists.into_iter().flatten().collect() }
}
