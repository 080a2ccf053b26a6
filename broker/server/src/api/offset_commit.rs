//! Kafka API: OffsetCommit. Stores the offsets of a group.
//!
//! Unknown topics, unauthorized topics and oversized offset metadata fail only their own
//! partitions. A group error fails the whole request. The retention time of old versions overrides
//! `offsets.retention.minutes`. A limit on offsets fails only the partitions that have none yet.

use std::collections::HashSet;
use std::sync::Arc;

use strandline_coordinator::{CommitError, MemberIdentity};
use strandline_metadata::Topic;
use strandline_metadata::records::{OffsetCommit, OffsetCommitTopic};
use strandline_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_protocol::messages::offset_commit_response::{
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use strandline_protocol::messages::{OffsetCommitRequest, OffsetCommitResponse};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_security::{Operation, Resource};

use super::topic_ref::TopicRef;
use super::{Broker, RequestContext, authorization};

/// First version that names topics by id.
const TOPIC_IDS: i16 = 10;
/// First version whose clients know GROUP_ID_NOT_FOUND and member epochs.
const MEMBER_EPOCHS: i16 = 9;

/// Responds when the offsets are in the metadata.
pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: OffsetCommitRequest,
) -> OffsetCommitResponse {
    let resource = Resource::group(&request.group_id);
    if let Err(error) = authorization::require(broker, context, Operation::Read, resource) {
        let topics = request.topics.into_iter();
        return OffsetCommitResponse {
            topics: topics.map(|topic| refused(topic, error)).collect(),
            ..OffsetCommitResponse::default()
        };
    }
    let mut accepted = Vec::new();
    let take = |topic| take_topic(broker, context, TOPIC_IDS, topic, &mut accepted);
    let mut answers: Vec<Answer> = request.topics.into_iter().map(take).collect();
    if request.retention_time_ms >= 0 {
        // Offsets expire by cluster time, which may be later than this clock.
        let now = broker.clock.unix_millis();
        let now = now.max(broker.metadata.cluster_time_ms());
        for commit in accepted.iter_mut().flat_map(|topic| &mut topic.partitions) {
            commit.expire_timestamp = now.saturating_add(request.retention_time_ms);
        }
    }
    if !accepted.is_empty() {
        let key = broker.namespace.group_key(&context.tenant, &request.group_id);
        let member = MemberIdentity {
            member_id: &request.member_id,
            group_instance_id: request.group_instance_id.as_deref(),
            generation: request.generation_id_or_member_epoch,
        };
        let knows_epochs = context.api_version >= MEMBER_EPOCHS;
        let new = broker.groups.split_off_new_offsets(&key, &mut accepted);
        let result = if knows_epochs || !broker.groups.has_epoch(&key, &request.member_id) {
            broker.groups.commit_offsets(&key, member, accepted).await
        } else {
            Err(ErrorCode::UnsupportedVersion.into())
        };
        let commits_new = result.is_ok() && !new.is_empty();
        settle(knows_epochs, &mut answers, result);
        if commits_new {
            let partitions = partitions_of(&new);
            let result = Box::pin(broker.groups.commit_offsets(&key, member, new)).await;
            settle_part(knows_epochs, &mut answers, result, |key| partitions.contains(key));
        }
    }
    OffsetCommitResponse {
        topics: answers.into_iter().map(|answer| answer.response).collect(),
        ..OffsetCommitResponse::default()
    }
}

fn partitions_of(topics: &[OffsetCommitTopic]) -> HashSet<TopicPartition> {
    let mut all = HashSet::new();
    for topic in topics {
        let key =
            |o: &OffsetCommit| TopicPartition { topic_id: topic.topic_id, partition: o.partition };
        all.extend(topic.partitions.iter().map(key));
    }
    all
}

/// The response for a topic, and the topic in the metadata.
pub(super) struct Answer {
    pub(super) response: OffsetCommitResponseTopic,
    topic: Option<Arc<Topic>>,
}

/// Separates partitions that can be committed from those with an error.
pub(super) fn take_topic(
    broker: &Broker,
    context: &RequestContext,
    ids_from: i16,
    topic: OffsetCommitRequestTopic,
    accepted: &mut Vec<OffsetCommitTopic>,
) -> Answer {
    let named = TopicRef::new(context, ids_from, &topic.name, topic.topic_id);
    let found = match named.resolve(broker, context, Operation::Read) {
        Ok(found) => found,
        Err(error) => {
            return Answer { response: refused(topic, error), topic: None };
        }
    };
    let note_bytes_max = broker.groups.options().offset_metadata_bytes_max;
    let mut offsets = Vec::with_capacity(topic.partitions.len());
    let answer = |partition: OffsetCommitRequestPartition| {
        let note = partition.committed_metadata.unwrap_or_default();
        let error = if found.partition(partition.partition_index).is_none() {
            ErrorCode::UnknownTopicOrPartition
        } else if note.len() > note_bytes_max {
            ErrorCode::OffsetMetadataTooLarge
        } else {
            offsets.push(OffsetCommit {
                partition: partition.partition_index,
                offset: partition.committed_offset,
                leader_epoch: partition.committed_leader_epoch,
                metadata: note,
                ..OffsetCommit::default()
            });
            ErrorCode::None
        };
        OffsetCommitResponsePartition {
            partition_index: partition.partition_index,
            error_code: error.code(),
        }
    };
    let partitions = topic.partitions.into_iter().map(answer).collect();
    if !offsets.is_empty() {
        accepted.push(OffsetCommitTopic { topic_id: found.id, partitions: offsets });
    }
    let response =
        OffsetCommitResponseTopic { name: topic.name, topic_id: topic.topic_id, partitions };
    Answer { response, topic: Some(found) }
}

/// Puts the result of the commit into the responses. `knows_missing`: the client knows GROUP_ID_NOT_FOUND.
pub(super) fn settle(
    knows_missing: bool,
    answers: &mut [Answer],
    result: Result<Vec<TopicPartition>, CommitError>,
) {
    settle_part(knows_missing, answers, result, |_| true);
}

/// As [`settle`], for a commit of those partitions that it `includes`.
fn settle_part(
    knows_missing: bool,
    answers: &mut [Answer],
    result: Result<Vec<TopicPartition>, CommitError>,
    includes: impl Fn(&TopicPartition) -> bool,
) {
    let (error, gone) = match result {
        Ok(unknown) => (None, unknown.into_iter().collect::<HashSet<_>>()),
        Err(CommitError::Code(code)) => (Some(code), HashSet::new()),
        Err(CommitError::UnknownGroup) if knows_missing => {
            (Some(ErrorCode::GroupIdNotFound), HashSet::new())
        }
        Err(CommitError::UnknownGroup) => (Some(ErrorCode::IllegalGeneration), HashSet::new()),
    };
    for answer in answers {
        let Some(topic) = &answer.topic else {
            continue;
        };
        for partition in &mut answer.response.partitions {
            let key = TopicPartition { topic_id: topic.id, partition: partition.partition_index };
            if partition.error_code != ErrorCode::None.code() || !includes(&key) {
                continue;
            }
            if let Some(error) = error {
                partition.error_code = error.code();
            } else if gone.contains(&key) {
                partition.error_code = ErrorCode::UnknownTopicOrPartition.code();
            }
        }
    }
}

pub(super) fn refused(
    topic: OffsetCommitRequestTopic,
    error: ErrorCode,
) -> OffsetCommitResponseTopic {
    let partitions = topic.partitions.into_iter();
    OffsetCommitResponseTopic {
        name: topic.name,
        topic_id: topic.topic_id,
        partitions: partitions
            .map(|partition| OffsetCommitResponsePartition {
                partition_index: partition.partition_index,
                error_code: error.code(),
            })
            .collect(),
    }
}
