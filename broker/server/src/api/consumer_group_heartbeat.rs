//! Kafka API: ConsumerGroupHeartbeat. A member joins, stays in or leaves its consumer group, and learns its
//! partitions (KIP-848).

use std::sync::Arc;
use std::time::Duration;

use strandline_coordinator::GroupCoordinator;
use strandline_coordinator::group::Token;
use strandline_coordinator::modern::{
    Assignor, GroupKind, HeartbeatAnswer, HeartbeatError, HeartbeatRequest, LEFT_STATIC,
};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::consumer_group_heartbeat_response::{
    Assignment, TopicPartitions,
};
use strandline_protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
};
use strandline_resources::random_id;
use strandline_security::{Operation, Resource};

use super::join_group::client_host;
use super::{Broker, RequestContext, authorization};

/// First version in which the client chooses its member id.
const CLIENT_MEMBER_ID: i16 = 1;

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    mut request: ConsumerGroupHeartbeatRequest,
) -> ConsumerGroupHeartbeatResponse {
    if let Err(refused) = check(broker, context, &request) {
        return response(refused.into(), Duration::ZERO);
    }
    if request.member_id.is_empty() {
        request.member_id = random_id().to_string().into();
    }
    let key = broker.namespace.group_key(&context.tenant, &request.group_id);
    let make = |token| heartbeat(context, &request, token);
    let (answer, interval) = broker.groups.modern_heartbeat(GroupKind::Consumer, &key, make).await;
    response(answer, interval)
}

/// Kafka's checks (`throwIfConsumerGroupHeartbeatRequestIsInvalid`).
fn check(
    broker: &Broker,
    context: &RequestContext,
    request: &ConsumerGroupHeartbeatRequest,
) -> Result<(), HeartbeatError> {
    authorization::require(broker, context, Operation::Read, Resource::group(&request.group_id))?;
    for topic in request.subscribed_topic_names.iter().flatten() {
        authorization::require(broker, context, Operation::Describe, Resource::topic(topic))?;
    }
    let invalid = |text: &str| Err(HeartbeatError::new(ErrorCode::InvalidRequest, text));
    let is_blank = |text: &Option<StrBytes>| text.as_ref().is_some_and(|t| t.trim().is_empty());
    if request.group_id.trim().is_empty() {
        return invalid("GroupId can't be empty.");
    }
    GroupCoordinator::validate_group_id(&request.group_id)?;
    if is_blank(&request.instance_id) {
        return invalid("InstanceId can't be empty.");
    }
    if is_blank(&request.rack_id) {
        return invalid("RackId can't be empty.");
    }
    let joins = request.member_epoch == 0;
    if request.member_id.trim().is_empty() && (!joins || context.api_version >= CLIENT_MEMBER_ID) {
        return invalid("MemberId can't be empty.");
    }
    if request.member_epoch < LEFT_STATIC {
        return invalid("MemberEpoch is invalid.");
    }
    if request.member_epoch == LEFT_STATIC && request.instance_id.is_none() {
        return invalid("InstanceId can't be null.");
    }
    if joins {
        if request.rebalance_timeout_ms == -1 {
            return invalid("RebalanceTimeoutMs must be provided in first request.");
        }
        if request.topic_partitions.as_ref().is_none_or(|owned| !owned.is_empty()) {
            return invalid("TopicPartitions must be empty when (re-)joining.");
        }
        if request.subscribed_topic_names.is_none() && request.subscribed_topic_regex.is_none() {
            return invalid(
                "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.",
            );
        }
    }
    if let Some(name) = &request.server_assignor
        && Assignor::from_name(name).is_none()
    {
        let known = Assignor::ALL.map(Assignor::name).join(", ");
        let text = format!("ServerAssignor {name} is not supported. Supported assignors: {known}.");
        return Err(HeartbeatError::new(ErrorCode::UnsupportedAssignor, text));
    }
    Ok(())
}

/// Copies strings out of the frame: a member outlives its request.
fn heartbeat(
    context: &RequestContext,
    request: &ConsumerGroupHeartbeatRequest,
    token: Token,
) -> HeartbeatRequest {
    let copy = |text: &Option<StrBytes>| text.as_ref().map(StrBytes::detached);
    let owned = request.topic_partitions.iter().flatten();
    let owned = owned.flat_map(|list| list.partitions.iter().map(|p| (list.topic_id, *p)));
    HeartbeatRequest {
        token,
        member_id: request.member_id.detached(),
        member_epoch: request.member_epoch,
        instance_id: copy(&request.instance_id),
        rack_id: copy(&request.rack_id),
        client_id: context.client_id_str().into(),
        client_host: client_host(context.peer.ip()),
        principal: context.principal.encode().into(),
        rebalance_timeout: u64::try_from(request.rebalance_timeout_ms)
            .ok()
            .map(Duration::from_millis),
        topic_names: request
            .subscribed_topic_names
            .as_ref()
            .map(|names| names.iter().map(StrBytes::detached).collect()),
        topic_regex: copy(&request.subscribed_topic_regex),
        server_assignor: copy(&request.server_assignor),
        owned: request.topic_partitions.is_some().then(|| owned.collect()),
    }
}

fn response(answer: HeartbeatAnswer, interval: Duration) -> ConsumerGroupHeartbeatResponse {
    if let Some(refused) = answer.refused {
        return ConsumerGroupHeartbeatResponse {
            error_code: refused.code.code(),
            error_message: Some(refused.message.into()),
            ..ConsumerGroupHeartbeatResponse::default()
        };
    }
    ConsumerGroupHeartbeatResponse {
        member_id: Some(answer.member_id),
        member_epoch: answer.member_epoch,
        heartbeat_interval_ms: i32::try_from(interval.as_millis()).unwrap_or(i32::MAX),
        assignment: answer.assignment.map(|partitions| Assignment {
            topic_partitions: partitions
                .lists(|topic_id, partitions| TopicPartitions { topic_id, partitions }),
        }),
        ..ConsumerGroupHeartbeatResponse::default()
    }
}
