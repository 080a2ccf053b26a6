//! Finds the topic of a write.

use std::sync::Arc;

use strandline_metadata::Topic;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::MetadataRequest;
use strandline_protocol::messages::metadata_request::MetadataRequestTopic;

use super::Record;
use crate::caller::{Caller, check_partition};
use crate::error::{Kind, Result};

const METADATA_VERSION: i16 = 12;

/// The topic, if it has the partitions that `records` name. A missing one is created under the same
/// conditions as for a Kafka producer.
pub(crate) async fn find_or_create(
    caller: &Caller,
    name: &str,
    records: &[Record],
) -> Result<Arc<Topic>> {
    let check = |topic: &Arc<Topic>| {
        records.iter().try_for_each(|record| check_partition(topic, record.partition))
    };
    match caller.topic(name, check).await {
        Err(error) if error.kind == Kind::NoTopic => {}
        found => return found,
    }
    let request = MetadataRequest {
        topics: Some(vec![MetadataRequestTopic { name: Some(name.into()), ..Default::default() }]),
        allow_auto_topic_creation: true,
        ..Default::default()
    };
    let own = caller.broker().metadata.broker_id();
    let response = caller.leaders().ask(own, &request, METADATA_VERSION).await;
    let code = response.and_then(|response| Some(response.topics.first()?.error_code));
    let code = code.map_or(ErrorCode::NetworkException, ErrorCode::from_code);
    caller.topic(name, check).await.map_err(|error| match code {
        _ if error.kind != Kind::NoTopic => error,
        ErrorCode::None
        | ErrorCode::UnknownTopicOrPartition
        | ErrorCode::TopicAuthorizationFailed => error,
        ErrorCode::InvalidTopicException => {
            Kind::Invalid.because(format!("`{name}` is not a valid name for a new topic"))
        }
        ErrorCode::LeaderNotAvailable => Kind::Unavailable.because(format!(
            "the topic {name} was not created; try again, or see why with: strandline topic create {name}"
        )),
        _ => Kind::from(code)
            .because(format!("the topic {name} cannot be created: {}", code.message())),
    })
}
