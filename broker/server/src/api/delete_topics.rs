//! DeleteTopics (key 20). Topics are identified by name, or by id from version 6. A topic is
//! removed from the metadata before the response is sent; its data is deleted later. The
//! operator deletes the topic of a tenant by the name `TENANT/NAME`.

use std::collections::HashMap;
use std::sync::Arc;

use futures::stream::{self, StreamExt as _};
use strandline_metadata::records::DeleteTopic;
use strandline_metadata::{Command, ProposeError, Refusal, Topic};
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::delete_topics_request::{DeleteTopicState, DeleteTopicsRequest};
use strandline_protocol::messages::delete_topics_response::{
    DeletableTopicResult, DeleteTopicsResponse,
};
use strandline_protocol::{ErrorCode, Uuid};
use strandline_resources::TimeSlice;
use strandline_security::{Namespace, Operation, Resource, refusal_of_protected};
use strandline_settings::broker_settings::DELETE_TOPIC_ENABLE;
use strandline_settings::own_settings::OFFSETS_TOPIC_ENABLE;
use strandline_tenancy::Work;

use super::api_error::{ApiError, charge_mutations, proposed, wait_until_applied, with_timeout};
use super::authorization::{self, is_allowed};
use super::duplicates::count_occurrences;
use super::{Broker, RequestContext};

/// The version from which topics can be named by id.
const FIRST_WITH_IDS: i16 = 6;

/// The version from which clients know TOPIC_DELETION_DISABLED.
const FIRST_WITH_DELETION_DISABLED: i16 = 3;

/// The version from which clients know THROTTLING_QUOTA_EXCEEDED.
const FIRST_WITH_QUOTA: i16 = 5;

/// They share entries of the metadata log.
const CONCURRENT_DELETIONS: usize = 256;

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: DeleteTopicsRequest,
) -> DeleteTopicsResponse {
    let topics = if context.api_version >= FIRST_WITH_IDS {
        request.topics
    } else {
        let by_name = |name| DeleteTopicState { name: Some(name), ..Default::default() };
        request.topic_names.into_iter().map(by_name).collect()
    };
    let key = |topic: &DeleteTopicState| (topic.name.clone(), topic.topic_id);
    let mut times = count_occurrences(topics.iter().map(key).collect()).await;
    let is_strict = context.api_version >= FIRST_WITH_QUOTA;
    let mut mutations = broker.quotas.controller_mutations(context.quota_client(), is_strict);
    // A principal that may delete anything in the cluster needs no permission on the topic.
    let may_delete_all = is_allowed(broker, context, Operation::Delete, Resource::CLUSTER);
    let (mut found, mut slice) = (HashMap::new(), TimeSlice::begin());
    let mut resolved = Vec::with_capacity(times.len());
    for topic in topics {
        let Some(times) = times.remove(&key(&topic)) else {
            continue;
        };
        let require = |operation, name: &str| match may_delete_all {
            true => Ok(()),
            false => authorization::require(broker, context, operation, Resource::topic(name)),
        };
        let outcome = resolve(broker, context, &topic, times > 1, require).and_then(|topic| {
            let times = found.entry(topic.id).or_insert(0);
            *times += 1;
            if *times == 1 {
                charge_mutations(&mut mutations, topic.partitions.len())?;
                context.charge(Work::Partitions(topic.partitions.len()));
            }
            Ok(topic)
        });
        resolved.push((topic, outcome));
        slice.step().await;
    }
    // A topic that is named by name and by id is not deleted, and the name gets the error.
    resolved.retain_mut(|(asked, outcome)| {
        let Some(id) = outcome.as_ref().ok().map(|topic| topic.id).filter(|id| found[id] > 1)
        else {
            return true;
        };
        asked.topic_id = id;
        let text = "The provided topic name maps to an ID that was already supplied.";
        *outcome = Err(ApiError::new(ErrorCode::InvalidRequest, text));
        asked.name.is_some()
    });
    let responses = delete_all(broker, context, resolved, request.timeout_ms).await;
    DeleteTopicsResponse { responses, throttle_time_ms: mutations.throttle_time_ms() }
}

/// Deletes the topics that are not refused, and keeps what their undelete needs.
async fn delete_all(
    broker: &Arc<Broker>,
    context: &RequestContext,
    resolved: Vec<(DeleteTopicState, Result<Arc<Topic>, ApiError>)>,
    timeout: i32,
) -> Vec<DeletableTopicResult> {
    let is_tiered = |topic: &Topic| broker.settings.topic(&topic.configs).tiered;
    let topics = resolved.iter().filter_map(|(_, it)| it.as_ref().ok().filter(|it| is_tiered(it)));
    let tiered: Vec<_> = topics.filter(|it| !it.is_protected()).map(|topic| topic.id).collect();
    let points = broker.restore_points.as_ref().filter(|_| !tiered.is_empty());
    let store_timeout = super::api_error::timeout(timeout) / 2;
    if let Some(points) = points {
        Box::pin(points.store_before_deletion(tiered.clone(), store_timeout)).await;
    }
    let jobs = resolved.into_iter().map(|(asked, outcome)| async move {
        let outcome = match outcome {
            Ok(topic) => {
                let name = asked.name.as_ref().unwrap_or(&topic.name);
                delete(broker, context, topic.id, name, timeout).await.map(|()| topic)
            }
            Err(refused) => Err(refused),
        };
        result(broker, context, asked, outcome)
    });
    let mut deleting = stream::iter(jobs).buffered(CONCURRENT_DELETIONS);
    let (mut responses, mut slice) = (Vec::new(), TimeSlice::begin());
    while let Some(response) = deleting.next().await {
        responses.push(response);
        slice.step().await;
    }
    if let Some(points) = points {
        Box::pin(points.note_deleted_ends(tiered, store_timeout / 2)).await;
    }
    responses
}

/// The topic that `asked` names, if it may be deleted.
fn resolve(
    broker: &Broker,
    context: &RequestContext,
    asked: &DeleteTopicState,
    repeated: bool,
    require: impl Fn(Operation, &str) -> Result<(), ErrorCode>,
) -> Result<Arc<Topic>, ApiError> {
    let refuse = |text: &str| Err(ApiError::new(ErrorCode::InvalidRequest, text));
    let by_id = !asked.topic_id.is_zero();
    let topology = broker.metadata.topology();
    match &asked.name {
        Some(_) if by_id => refuse("You may not specify both topic name and topic id."),
        None if !by_id => refuse("Neither topic name nor id were specified."),
        Some(_) if repeated => refuse("Duplicate topic name."),
        None if repeated => refuse("Duplicate topic id."),
        Some(name) => {
            check_enabled(broker, context)?;
            // Also for a topic that does not exist, so that the error does not tell.
            require(Operation::Describe, name).map_err(ApiError::plain)?;
            let topic = Namespace.administered_topic(&topology, &context.tenant, name);
            let topic = topic.ok_or_else(|| ApiError::plain(ErrorCode::UnknownTopicOrPartition))?;
            require(Operation::Delete, name).map_err(ApiError::plain)?;
            check_not_written(broker, topic)?;
            Ok(Arc::clone(topic))
        }
        None => {
            check_enabled(broker, context)?;
            let topic = Namespace.topic_by_id(&topology, &context.tenant, &asked.topic_id);
            let unknown = || ApiError::plain(context.missing(ErrorCode::UnknownTopicId));
            let topic = topic.ok_or_else(unknown)?;
            require(Operation::Delete, &topic.name).map_err(ApiError::plain)?;
            check_not_written(broker, topic)?;
            Ok(Arc::clone(topic))
        }
    }
}

/// Brokers would create `__consumer_offsets` again, and its readers would miss the new offsets.
pub(super) fn check_not_written(broker: &Broker, topic: &Topic) -> Result<(), ApiError> {
    if topic.is_derived() && broker.settings.get(&OFFSETS_TOPIC_ENABLE) {
        let text = "Brokers write this topic. Set offsets.topic.enable=false before you delete it.";
        return Err(ApiError::new(ErrorCode::PolicyViolation, text));
    }
    Ok(())
}

pub(super) fn check_enabled(broker: &Broker, context: &RequestContext) -> Result<(), ApiError> {
    if broker.settings.get(&DELETE_TOPIC_ENABLE) {
        return Ok(());
    }
    let code = if context.api_version >= FIRST_WITH_DELETION_DISABLED {
        ErrorCode::TopicDeletionDisabled
    } else {
        ErrorCode::InvalidRequest
    };
    Err(ApiError::new(code, "Topic deletion is disabled."))
}

async fn delete(
    broker: &Arc<Broker>,
    context: &RequestContext,
    topic_id: Uuid,
    name: &str,
    timeout_ms: i32,
) -> Result<(), ApiError> {
    let command = Command::DeleteTopic(DeleteTopic { topic_id, is_forced: false });
    with_timeout(timeout_ms, async {
        match broker.metadata.propose(command).await {
            Err(ProposeError::Refused(Refusal::TopicProtected)) => {
                return Err(refusal_of_protected(name, "it cannot be deleted").into());
            }
            outcome => proposed(outcome)?,
        };
        wait_until_applied(broker).await;
        authorization::changed(broker, context, Resource::topic(name), "");
        Ok(())
    })
    .await
}

fn result(
    broker: &Broker,
    context: &RequestContext,
    asked: DeleteTopicState,
    outcome: Result<Arc<Topic>, ApiError>,
) -> DeletableTopicResult {
    match outcome {
        Ok(topic) => DeletableTopicResult {
            name: asked.name.or_else(|| Some(topic.name.clone())),
            topic_id: topic.id,
            ..Default::default()
        },
        Err(refused) => {
            let topic_id = asked.topic_id;
            let name = asked.name.or_else(|| visible_name(broker, context, topic_id));
            DeletableTopicResult {
                name,
                topic_id,
                error_code: refused.code.code(),
                error_message: Some(refused.message),
            }
        }
    }
}

/// The name of a topic that the request names by id, if the client may see it.
fn visible_name(broker: &Broker, context: &RequestContext, topic_id: Uuid) -> Option<StrBytes> {
    let topology = broker.metadata.topology();
    let name = Namespace.topic_by_id(&topology, &context.tenant, &topic_id)?.name.clone();
    is_allowed(broker, context, Operation::Describe, Resource::topic(&name)).then_some(name)
}
