//! Kafka API: ShareGroupHeartbeat. A member joins, stays in or leaves its share group, and learns the partitions that
//! it reads with others (KIP-932).

use std::sync::Arc;
use std::time::Duration;

use strandline_coordinator::GroupCoordinator;
use strandline_coordinator::modern::{
    GroupKind, HeartbeatAnswer, HeartbeatError, HeartbeatRequest, LEAVE,
};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::share_group_heartbeat_response::{Assignment, TopicPartitions};
use strandline_protocol::messages::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use strandline_security::{Operation, Resource};

use super::join_group::client_host;
use super::{Broker, RequestContext, authorization};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: ShareGroupHeartbeatRequest,
) -> ShareGroupHeartbeatResponse {
    if let Err(refused) = check(broker, context, &request) {
        return response(refused.into(), Duration::ZERO);
    }
    let key = broker.namespace.group_key(&context.tenant, &request.group_id);
    let tables = broker.metadata.tables();
    // It has committed offsets, or had members of the classic protocol.
    if request.member_epoch == 0 && tables.has_group(&key) && tables.modern_group(&key).is_none() {
        let text = format!("Group {} is not a share group.", request.group_id);
        return response(
            HeartbeatError::new(ErrorCode::GroupIdNotFound, text).into(),
            Duration::ZERO,
        );
    }
    let names = request.subscribed_topic_names.as_ref();
    let make = |token| HeartbeatRequest {
        token,
        member_id: request.member_id.detached(),
        member_epoch: request.member_epoch,
        instance_id: None,
        rack_id: request.rack_id.as_ref().map(StrBytes::detached),
        client_id: context.client_id_str().into(),
        client_host: client_host(context.peer.ip()),
        principal: StrBytes::default(),
        rebalance_timeout: None,
        topic_names: names.map(|names| names.iter().map(StrBytes::detached).collect()),
        topic_regex: None,
        server_assignor: None,
        owned: None,
    };
    let (answer, interval) = broker.groups.modern_heartbeat(GroupKind::Share, &key, make).await;
    response(answer, interval)
}

/// Kafka's checks (`throwIfShareGroupHeartbeatRequestIsInvalid`).
fn check(
    broker: &Broker,
    context: &RequestContext,
    request: &ShareGroupHeartbeatRequest,
) -> Result<(), HeartbeatError> {
    authorization::require(broker, context, Operation::Read, Resource::group(&request.group_id))?;
    for topic in request.subscribed_topic_names.iter().flatten() {
        authorization::require(broker, context, Operation::Describe, Resource::topic(topic))?;
    }
    let invalid = |text: &str| Err(HeartbeatError::new(ErrorCode::InvalidRequest, text));
    if request.member_id.trim().is_empty() {
        return invalid("MemberId can't be empty.");
    }
    if request.group_id.trim().is_empty() {
        return invalid("GroupId can't be empty.");
    }
    GroupCoordinator::validate_group_id(&request.group_id)?;
    if request.rack_id.as_ref().is_some_and(|rack| rack.trim().is_empty()) {
        return invalid("RackId can't be empty.");
    }
    if request.member_epoch < LEAVE {
        return invalid("MemberEpoch is invalid.");
    }
    if request.member_epoch == 0
        && request.subscribed_topic_names.as_ref().is_none_or(Vec::is_empty)
    {
        return invalid("SubscribedTopicNames must be set in first request.");
    }
    Ok(())
}

fn response(answer: HeartbeatAnswer, interval: Duration) -> ShareGroupHeartbeatResponse {
    if let Some(refused) = answer.refused {
        return ShareGroupHeartbeatResponse {
            error_code: refused.code.code(),
            error_message: Some(refused.message.into()),
            ..ShareGroupHeartbeatResponse::default()
        };
    }
    ShareGroupHeartbeatResponse {
        member_id: Some(answer.member_id),
        member_epoch: answer.member_epoch,
        heartbeat_interval_ms: i32::try_from(interval.as_millis()).unwrap_or(i32::MAX),
        assignment: answer.assignment.map(|partitions| Assignment {
            topic_partitions: partitions
                .lists(|topic_id, partitions| TopicPartitions { topic_id, partitions }),
        }),
        ..ShareGroupHeartbeatResponse::default()
    }
}
