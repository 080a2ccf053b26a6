//! Kafka APIs of streams groups (KIP-1071): StreamsGroupHeartbeat, StreamsGroupDescribe and
//! StreamsGroupTopologyDescriptionUpdate.

use std::sync::Arc;

use strandline_coordinator::GroupCoordinator;
use strandline_coordinator::modern::HeartbeatError;
use strandline_coordinator::streams::{self, StreamsAnswer, StreamsHeartbeat};
use strandline_protocol::messages::streams_group_describe_response::DescribedGroup;
use strandline_protocol::messages::{self, CreateTopicsRequest};
use strandline_protocol::{ApiKey, ErrorCode};
use strandline_security::{Operation, Resource, check_topic_name};

use super::authorization::{authorized_operations, require};
use super::{Broker, RequestContext, create_topics};

/// How long a heartbeat waits for the internal topics that it creates.
const CREATE_TIMEOUT_MS: i32 = 2_000;

pub(super) mod streams_group_heartbeat {
    use super::*;
    use crate::api::join_group::client_host;

    pub(crate) async fn handle(
        broker: &Arc<Broker>,
        context: &RequestContext,
        request: messages::StreamsGroupHeartbeatRequest,
    ) -> messages::StreamsGroupHeartbeatResponse {
        if let Err(refused) = check(broker, context, &request) {
            return StreamsAnswer::from(refused).response;
        }
        let key = broker.namespace.group_key(&context.tenant, &request.group_id).into_owned();
        let make = |token| StreamsHeartbeat {
            token,
            version: context.api_version,
            client_id: context.client_id_str().into(),
            client_host: client_host(context.peer.ip()),
            request,
        };
        let StreamsAnswer { mut response, missing_topics: topics } =
            broker.groups.streams_heartbeat(&key, make).await;
        if topics.is_empty() {
            return response;
        }
        // With the member's rights and quota, as if it had asked itself.
        let mut creator = context.clone();
        creator.api_key = ApiKey::CreateTopics;
        creator.api_version = *ApiKey::CreateTopics.versions().end();
        let request =
            CreateTopicsRequest { topics, timeout_ms: CREATE_TIMEOUT_MS, validate_only: false };
        let created = create_topics::handle(broker, &creator, request).await.topics;
        let is_there = [ErrorCode::None, ErrorCode::TopicAlreadyExists].map(ErrorCode::code);
        let mut statuses = response.status.iter_mut().flatten();
        if let Some(failed) =
            created.into_iter().find(|topic| !is_there.contains(&topic.error_code))
            && let Some(status) =
                statuses.find(|s| s.status_code == streams::MISSING_INTERNAL_TOPICS)
        {
            let (detail, reason) =
                (&status.status_detail, failed.error_message.unwrap_or_default());
            status.status_detail =
                format!("{detail}; Creation failed: {} ({reason})", failed.name).into();
        }
        response
    }

    fn check(
        broker: &Broker,
        context: &RequestContext,
        request: &messages::StreamsGroupHeartbeatRequest,
    ) -> Result<(), HeartbeatError> {
        require(broker, context, Operation::Read, Resource::group(&request.group_id))?;
        streams::validate_heartbeat(request)?;
        for topic in request.topology.iter().flat_map(streams::topic_names) {
            check_topic_name(topic)
                .map_err(|text| HeartbeatError::new(ErrorCode::StreamsInvalidTopology, text))?;
            require(broker, context, Operation::Describe, Resource::topic(topic))?;
        }
        Ok(())
    }
}

pub(super) mod streams_group_describe {
    use super::*;
    use crate::api::duplicates::deduplicate;

    pub(crate) async fn handle(
        broker: &Arc<Broker>,
        context: &RequestContext,
        request: messages::StreamsGroupDescribeRequest,
    ) -> messages::StreamsGroupDescribeResponse {
        let groups = deduplicate(request.group_ids).into_iter().map(|group_id| {
            let described =
                describe(broker, context, &group_id, request.include_topology_description);
            let mut group = described.unwrap_or_else(|refused| DescribedGroup {
                error_code: refused.code.code(),
                error_message: Some(refused.message.into()),
                ..DescribedGroup::default()
            });
            if request.include_authorized_operations && group.error_code == 0 {
                group.authorized_operations =
                    authorized_operations(broker, context, Resource::group(&group_id));
            }
            DescribedGroup { group_id, ..group }
        });
        messages::StreamsGroupDescribeResponse { groups: groups.collect(), throttle_time_ms: 0 }
    }

    fn describe(
        broker: &Broker,
        context: &RequestContext,
        group_id: &str,
        with_description: bool,
    ) -> Result<DescribedGroup, HeartbeatError> {
        require(broker, context, Operation::Describe, Resource::group(group_id))?;
        GroupCoordinator::validate_group_id(group_id)?;
        let key = broker.namespace.group_key(&context.tenant, group_id);
        let group = broker.groups.describe_streams_group(&key, with_description)?;
        // As in Kafka, all topics of a group or none of it.
        for part in
            group.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten())
        {
            let internal =
                part.repartition_source_topics.iter().chain(&part.state_changelog_topics);
            let named = part.source_topics.iter().chain(&part.repartition_sink_topics);
            for topic in named.chain(internal.map(|topic| &topic.name)) {
                require(broker, context, Operation::Describe, Resource::topic(topic))?;
            }
        }
        Ok(group)
    }
}

pub(super) mod streams_group_topology_description_update {
    use super::*;

    pub(crate) async fn handle(
        broker: &Arc<Broker>,
        context: &RequestContext,
        request: messages::StreamsGroupTopologyDescriptionUpdateRequest,
    ) -> messages::StreamsGroupTopologyDescriptionUpdateResponse {
        let key = broker.namespace.group_key(&context.tenant, &request.group_id).into_owned();
        let answer =
            match require(broker, context, Operation::Read, Resource::group(&request.group_id)) {
                Err(error) => HeartbeatError::from(error).into(),
                Ok(())
                    if request.group_id.trim().is_empty()
                        || request.member_id.trim().is_empty() =>
                {
                    HeartbeatError::new(
                        ErrorCode::InvalidRequest,
                        "GroupId and MemberId can't be empty.",
                    )
                    .into()
                }
                Ok(()) => broker.groups.set_streams_description(&key, request).await,
            };
        messages::StreamsGroupTopologyDescriptionUpdateResponse {
            error_code: answer.response.error_code,
            error_message: answer.response.error_message,
            throttle_time_ms: 0,
        }
    }
}
