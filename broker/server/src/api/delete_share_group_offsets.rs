//! Kafka API: DeleteShareGroupOffsets. Deletes the offsets that a share group without members has
//! for the given topics (KIP-932).

use std::sync::Arc;

use strandline_metadata::records::ShareOffset;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic;
use strandline_protocol::messages::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse,
};
use strandline_security::{Operation, Resource};

use super::api_error::ApiError;
use super::share_group_describe::not_a_share_group;
use super::topic_ref::TopicRef;
use super::{Broker, RequestContext, authorization};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: DeleteShareGroupOffsetsRequest,
) -> DeleteShareGroupOffsetsResponse {
    let result = delete(broker, context, request).await;
    result.unwrap_or_else(|refused| DeleteShareGroupOffsetsResponse {
        error_code: refused.code.code(),
        error_message: Some(refused.message),
        ..DeleteShareGroupOffsetsResponse::default()
    })
}

async fn delete(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: DeleteShareGroupOffsetsRequest,
) -> Result<DeleteShareGroupOffsetsResponse, ApiError> {
    let group_id = &request.group_id;
    let group = Resource::group(group_id);
    authorization::require(broker, context, Operation::Delete, group).map_err(ApiError::plain)?;
    let key = broker.namespace.group_key(&context.tenant, group_id);
    if !broker.groups.is_share_group(&key).map_err(ApiError::plain)? {
        return Err(not_a_share_group(broker, &key, group_id));
    }
    let known = broker.groups.share_offsets(&key).map_err(ApiError::plain)?;
    let (mut forgotten, mut names) = (Vec::new(), Vec::new());
    let mut responses = Vec::with_capacity(request.topics.len());
    for topic in request.topics {
        let named = TopicRef::Name(topic.topic_name.clone());
        let found = named.resolve(broker, context, Operation::Read).map(|topic| topic.id);
        let of_topic = known.iter().filter(|(tp, _)| found == Ok(tp.topic_id));
        let partitions: Vec<_> = of_topic
            .map(|(tp, _)| ShareOffset {
                topic_id: tp.topic_id,
                partition: tp.partition,
                start_offset: -1,
                runs: Vec::new(),
            })
            .collect();
        let (error, message) = match found {
            Ok(_) if partitions.is_empty() => {
                let text = "There is no offset information to delete.";
                (ErrorCode::UnknownTopicOrPartition, text)
            }
            Ok(_) => (ErrorCode::None, ""),
            Err(error) => (error, error.message()),
        };
        if !partitions.is_empty() {
            names.push(topic.topic_name.clone());
        }
        forgotten.extend(partitions);
        responses.push(DeleteShareGroupOffsetsResponseTopic {
            topic_name: topic.topic_name,
            topic_id: found.unwrap_or_default(),
            error_code: error.code(),
            error_message: (!error.is_none()).then(|| message.into()),
        });
    }
    broker.groups.set_share_offsets(&key, forgotten).await.map_err(ApiError::plain)?;
    for name in names {
        authorization::changed(broker, context, group, &format!("offsets of {name}"));
    }
    Ok(DeleteShareGroupOffsetsResponse { responses, ..DeleteShareGroupOffsetsResponse::default() })
}
