//! Kafka API: OffsetDelete. Deletes offsets of topics that a group no longer consumes.

use std::sync::Arc;

use strandline_coordinator::{DeletedOffset, GroupCoordinator};
use strandline_metadata::Topic;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::offset_delete_request::OffsetDeleteRequestTopic;
use strandline_protocol::messages::offset_delete_response::{
    OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use strandline_protocol::messages::{OffsetDeleteRequest, OffsetDeleteResponse};
use strandline_security::{Operation, Resource};

use super::topic_ref::TopicRef;
use super::{Broker, RequestContext, authorization};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: OffsetDeleteRequest,
) -> OffsetDeleteResponse {
    let resource = Resource::group(&request.group_id);
    let allowed = authorization::require(broker, context, Operation::Delete, resource);
    let valid = allowed.and_then(|()| GroupCoordinator::validate_group_id(&request.group_id));
    if let Err(error) = valid {
        return refused(error);
    }
    let mut deleted = Vec::new();
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in request.topics {
        let named = TopicRef::Name(topic.name.clone());
        let found = named.resolve(broker, context, Operation::Read);
        if let Ok(found) = &found {
            let indexes = topic.partitions.iter().map(|p| p.partition_index);
            deleted.push(DeletedOffset {
                topic: found.name.clone(),
                topic_id: found.id,
                partitions: indexes.filter(|p| found.partition(*p).is_some()).collect(),
            });
        }
        topics.push((topic, found));
    }
    let key = broker.namespace.group_key(&context.tenant, &request.group_id);
    let codes = match broker.groups.delete_offsets(&key, &deleted).await {
        Ok(codes) => codes,
        Err(error) => return refused(error),
    };
    if !deleted.is_empty() {
        authorization::changed(broker, context, resource, "");
    }
    let mut codes = codes.into_iter();
    let answered = topics.into_iter().map(|(topic, found)| {
        let code = match &found {
            Ok(_) => codes.next().unwrap_or(ErrorCode::None),
            Err(error) => *error,
        };
        answer(topic, found.ok().as_deref(), code)
    });
    OffsetDeleteResponse { topics: answered.collect(), ..OffsetDeleteResponse::default() }
}

fn answer(
    topic: OffsetDeleteRequestTopic,
    found: Option<&Topic>,
    code: ErrorCode,
) -> OffsetDeleteResponseTopic {
    let partitions = topic.partitions.into_iter().map(|partition| {
        let index = partition.partition_index;
        let gone = found.is_some_and(|found| found.partition(index).is_none());
        let code = if gone { ErrorCode::UnknownTopicOrPartition } else { code };
        OffsetDeleteResponsePartition { partition_index: index, error_code: code.code() }
    });
    OffsetDeleteResponseTopic { name: topic.name, partitions: partitions.collect() }
}

fn refused(error: ErrorCode) -> OffsetDeleteResponse {
    OffsetDeleteResponse { error_code: error.code(), ..OffsetDeleteResponse::default() }
}
