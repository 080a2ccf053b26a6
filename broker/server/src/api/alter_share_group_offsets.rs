//! Kafka API: AlterShareGroupOffsets. Resets the offsets of a share group that has no members
//! (KIP-932).

use std::sync::Arc;

use strandline_metadata::records::ShareOffset;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::alter_share_group_offsets_response::{
    AlterShareGroupOffsetsResponsePartition, AlterShareGroupOffsetsResponseTopic,
};
use strandline_protocol::messages::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse,
};
use strandline_security::{Operation, Resource};

use super::topic_ref::TopicRef;
use super::{Broker, RequestContext, authorization};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: AlterShareGroupOffsetsRequest,
) -> AlterShareGroupOffsetsResponse {
    let failed = |error: ErrorCode| AlterShareGroupOffsetsResponse {
        error_code: error.code(),
        error_message: Some(error.message().into()),
        ..AlterShareGroupOffsetsResponse::default()
    };
    let group = Resource::group(&request.group_id);
    if let Err(error) = authorization::require(broker, context, Operation::Read, group) {
        return failed(error);
    }
    let (mut moved, mut details) = (Vec::new(), Vec::new());
    let mut responses = Vec::with_capacity(request.topics.len());
    for topic in request.topics {
        let named = TopicRef::Name(topic.topic_name.clone());
        let found = named.resolve(broker, context, Operation::Read);
        let topic_id = found.as_ref().map(|topic| topic.id).unwrap_or_default();
        let partitions = topic.partitions.into_iter().map(|partition| {
            let error = match &found {
                Ok(topic) if topic.partition(partition.partition_index).is_none() => {
                    ErrorCode::UnknownTopicOrPartition
                }
                Ok(_) if partition.start_offset < 0 => ErrorCode::InvalidRequest,
                Ok(topic) => {
                    let (name, offset) = (&topic.name, partition.start_offset);
                    details.push(format!("{name}-{} to {offset}", partition.partition_index));
                    moved.push(ShareOffset {
                        topic_id,
                        partition: partition.partition_index,
                        start_offset: partition.start_offset,
                        runs: Vec::new(),
                    });
                    ErrorCode::None
                }
                Err(error) => *error,
            };
            AlterShareGroupOffsetsResponsePartition {
                partition_index: partition.partition_index,
                error_code: error.code(),
                error_message: (!error.is_none()).then(|| error.message().into()),
            }
        });
        responses.push(AlterShareGroupOffsetsResponseTopic {
            partitions: partitions.collect(),
            topic_name: topic.topic_name,
            topic_id,
        });
    }
    let key = broker.namespace.group_key(&context.tenant, &request.group_id);
    match broker.groups.set_share_offsets(&key, moved).await {
        Ok(()) => {
            for detail in details {
                authorization::changed(broker, context, group, &detail);
            }
            AlterShareGroupOffsetsResponse { responses, ..Default::default() }
        }
        Err(error) => failed(error),
    }
}
