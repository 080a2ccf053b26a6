//! Kafka API: TxnOffsetCommit. Commits offsets of a group that take effect when the transaction
//! commits.
//!
//! From version 5 on (KIP-890) the group becomes part of the transaction with the first commit; before, the producer has
//! sent AddOffsetsToTxn.

use std::sync::Arc;

use strandline_coordinator::transaction::TransactionalProducer;
use strandline_coordinator::{CommitError, GroupCoordinator, MemberIdentity};
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_protocol::messages::txn_offset_commit_request::TxnOffsetCommitRequestTopic;
use strandline_protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use strandline_protocol::messages::{TxnOffsetCommitRequest, TxnOffsetCommitResponse};
use strandline_security::{Operation, Resource};

use super::offset_commit::{Answer, refused, settle, take_topic};
use super::{Broker, RequestContext, authorization, transactional_id};

/// First version that names topics by id.
const TOPIC_IDS: i16 = 6;
/// First version that makes the group part of the transaction.
const ADDS_GROUP: i16 = 5;
/// First version whose clients know TRANSACTION_ABORTABLE.
const TRANSACTION_ABORTABLE: i16 = 4;
/// First version whose clients know the errors of consumer groups, GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH.
const CONSUMER_GROUPS: i16 = 6;

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: TxnOffsetCommitRequest,
) -> TxnOffsetCommitResponse {
    let (transactional_id, group_id) = (&request.transactional_id, &request.group_id);
    let allowed = transactional_id::require(broker, context, transactional_id).and_then(|id| {
        authorization::require(broker, context, Operation::Read, Resource::group(group_id))
            .map(|()| id)
    });
    let topics = request.topics.into_iter().map(requested);
    let answers = match allowed {
        Err(error) => topics.map(|topic| refused(topic, error)).collect(),
        Ok(id) => {
            let mut accepted = Vec::new();
            let take = |topic| take_topic(broker, context, TOPIC_IDS, topic, &mut accepted);
            let mut answers: Vec<Answer> = topics.map(take).collect();
            if !accepted.is_empty() {
                let key = broker.namespace.group_key(&context.tenant, group_id);
                let member = MemberIdentity {
                    member_id: &request.member_id,
                    group_instance_id: request.group_instance_id.as_deref(),
                    generation: request.generation_id_or_member_epoch,
                };
                let producer = TransactionalProducer {
                    transactional_id: &id,
                    producer_id: request.producer_id,
                    epoch: request.producer_epoch,
                };
                let adds_group = context.api_version >= ADDS_GROUP;
                let groups = &broker.groups;
                let committed = async {
                    GroupCoordinator::validate_group_id(group_id)?;
                    groups.commit_in_transaction(&key, member, accepted, producer, adds_group).await
                };
                let version = context.api_version;
                let result = committed.await.map_err(|error| known_to_clients(version, error));
                settle(version >= CONSUMER_GROUPS, &mut answers, result);
            }
            answers.into_iter().map(|answer| answer.response).collect::<Vec<_>>()
        }
    };
    let topic = |topic: strandline_protocol::messages::offset_commit_response::OffsetCommitResponseTopic| {
        let partitions = topic.partitions.into_iter();
        TxnOffsetCommitResponseTopic {
            name: topic.name,
            topic_id: topic.topic_id,
            partitions: partitions
                .map(|partition| TxnOffsetCommitResponsePartition {
                    partition_index: partition.partition_index,
                    error_code: partition.error_code,
                })
                .collect(),
        }
    };
    TxnOffsetCommitResponse {
        topics: answers.into_iter().map(topic).collect(),
        ..TxnOffsetCommitResponse::default()
    }
}

/// A coordinator of groups tells a fenced producer that its epoch is invalid.
fn known_to_clients(version: i16, error: CommitError) -> CommitError {
    match error {
        CommitError::Code(ErrorCode::InvalidTxnState) if version >= TRANSACTION_ABORTABLE => {
            ErrorCode::TransactionAbortable.into()
        }
        CommitError::Code(ErrorCode::StaleMemberEpoch) if version < CONSUMER_GROUPS => {
            ErrorCode::IllegalGeneration.into()
        }
        CommitError::Code(ErrorCode::ProducerFenced) => ErrorCode::InvalidProducerEpoch.into(),
        error => error,
    }
}

/// The topic as OffsetCommit has it.
fn requested(topic: TxnOffsetCommitRequestTopic) -> OffsetCommitRequestTopic {
    let partitions = topic.partitions.into_iter();
    OffsetCommitRequestTopic {
        name: topic.name,
        topic_id: topic.topic_id,
        partitions: partitions
            .map(|partition| OffsetCommitRequestPartition {
                partition_index: partition.partition_index,
                committed_offset: partition.committed_offset,
                committed_leader_epoch: partition.committed_leader_epoch,
                committed_metadata: partition.committed_metadata,
            })
            .collect(),
    }
}
