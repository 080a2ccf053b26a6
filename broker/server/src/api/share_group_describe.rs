//! Kafka API: ShareGroupDescribe. State and members of share groups (KIP-932).

use std::collections::BTreeSet;
use std::sync::Arc;

use strandline_coordinator::modern::{self, GroupKind, Partitions};
use strandline_metadata::Topology;
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::share_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use strandline_protocol::messages::{ShareGroupDescribeRequest, ShareGroupDescribeResponse};
use strandline_security::{Operation, Resource};

use super::api_error::ApiError;
use super::duplicates::deduplicate;
use super::{Broker, RequestContext, authorization};

/// Describes each group once.
pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: ShareGroupDescribeRequest,
) -> ShareGroupDescribeResponse {
    let groups = deduplicate(request.group_ids).into_iter().map(|group_id| {
        let described = describe(broker, context, &group_id);
        let mut group = described.unwrap_or_else(|refused| DescribedGroup {
            error_code: refused.code.code(),
            error_message: Some(refused.message),
            ..DescribedGroup::default()
        });
        if request.include_authorized_operations && group.error_code == 0 {
            let resource = Resource::group(&group_id);
            group.authorized_operations =
                authorization::authorized_operations(broker, context, resource);
        }
        DescribedGroup { group_id, ..group }
    });
    ShareGroupDescribeResponse { groups: groups.collect(), ..ShareGroupDescribeResponse::default() }
}

fn describe(
    broker: &Broker,
    context: &RequestContext,
    group_id: &StrBytes,
) -> Result<DescribedGroup, ApiError> {
    authorization::require(broker, context, Operation::Describe, Resource::group(group_id))
        .map_err(ApiError::plain)?;
    let key = broker.namespace.group_key(&context.tenant, group_id);
    let description = broker.groups.describe_modern_group(GroupKind::Share, &key);
    let description = description
        .map_err(ApiError::plain)?
        .ok_or_else(|| not_a_share_group(broker, &key, group_id))?;
    let topology = broker.metadata.topology();
    let names: BTreeSet<_> =
        description.members.iter().flat_map(|member| &member.topic_names).collect();
    for name in names {
        authorization::require(broker, context, Operation::Describe, Resource::topic(name))
            .map_err(ApiError::plain)?;
    }
    let member = |member: modern::Member| Member {
        assignment: assignment(&member.assigned, &topology),
        member_id: member.member_id,
        rack_id: member.rack_id,
        member_epoch: member.epoch,
        client_id: member.client_id,
        client_host: member.client_host,
        subscribed_topic_names: member.topic_names,
    };
    Ok(DescribedGroup {
        group_state: description.state.name().into(),
        group_epoch: description.group_epoch,
        assignment_epoch: description.group_epoch,
        assignor_name: description.assignor.name().into(),
        members: description.members.into_iter().map(member).collect(),
        ..DescribedGroup::default()
    })
}

/// The error for a group that is not there or of another type, with Kafka's text.
pub(super) fn not_a_share_group(broker: &Broker, key: &str, group_id: &str) -> ApiError {
    let text = match broker.metadata.tables().has_group(key) {
        true => format!("Group {group_id} is not a share group."),
        false => format!("Group {group_id} not found."),
    };
    ApiError::new(ErrorCode::GroupIdNotFound, text)
}

/// Deleted topics are left out.
fn assignment(partitions: &Partitions, topology: &Topology) -> Assignment {
    let lists = partitions.lists(|topic_id, partitions| {
        let topic_name = topology.topic(&topic_id)?.name.clone();
        Some(TopicPartitions { topic_id, topic_name, partitions })
    });
    Assignment { topic_partitions: lists.into_iter().flatten().collect() }
}
