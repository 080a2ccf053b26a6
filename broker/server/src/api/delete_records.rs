//! Kafka API: DeleteRecords. Moves log starts; the data below them is removed later.
//!
//! `strandline topic repair` uses fields of our own: see `repair`.
//!
//! The new log start is committed to the metadata, then applied to the journal, then acknowledged. A
//! restart in between applies it again.

mod repair;

use std::sync::Arc;

use strandline_metadata::Refusal;
use strandline_metadata::records::SetLogStart;
use strandline_protocol::codec::Uuid;
use strandline_protocol::messages::delete_records_request::DeleteRecordsPartition;
use strandline_protocol::messages::delete_records_response::{
    DeleteRecordsPartitionResult, DeleteRecordsTopicResult,
};
use strandline_protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_replica::{Partition, PartitionEvent};
use strandline_security::{Operation, Resource};

use super::api_error::timeout;
use super::topic_ref::TopicRef;
use super::{Broker, RequestContext, authorization};

/// The offset that stands for the high watermark.
const HIGH_WATERMARK: i64 = -1;

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: DeleteRecordsRequest,
) -> DeleteRecordsResponse {
    let timeout = timeout(request.timeout_ms);
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in request.topics {
        let named = TopicRef::Name(topic.name.clone());
        let is_check = |asked: &DeleteRecordsPartition| asked.check_from >= 0;
        let only_checks = !topic.partitions.is_empty() && topic.partitions.iter().all(is_check);
        let operation = if only_checks { Operation::Read } else { Operation::Delete };
        let topic_id = named.resolve(broker, context, operation).map(|topic| topic.id);
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for asked in &topic.partitions {
            let handling = async {
                if is_check(asked) || asked.lost_from >= 0 {
                    return Box::pin(repair::handle(broker, topic_id?, asked)).await;
                }
                let low_watermark = delete(broker, context, topic_id?, asked).await?;
                Ok(DeleteRecordsPartitionResult { low_watermark, ..Default::default() })
            };
            let handled = tokio::time::timeout(timeout, handling).await;
            let result =
                handled.unwrap_or(Err(ErrorCode::RequestTimedOut)).unwrap_or_else(|error| {
                    DeleteRecordsPartitionResult {
                        low_watermark: -1,
                        error_code: error.code(),
                        ..Default::default()
                    }
                });
            if result.error_code == 0 && !is_check(asked) {
                authorization::changed(broker, context, Resource::topic(&topic.name), "");
            }
            partitions.push(DeleteRecordsPartitionResult {
                partition_index: asked.partition_index,
                ..result
            });
        }
        topics.push(DeleteRecordsTopicResult { name: topic.name, partitions });
    }
    DeleteRecordsResponse { topics, ..DeleteRecordsResponse::default() }
}

async fn delete(
    broker: &Arc<Broker>,
    context: &RequestContext,
    topic_id: Uuid,
    asked: &DeleteRecordsPartition,
) -> Result<i64, ErrorCode> {
    let tp = TopicPartition { topic_id, partition: asked.partition_index };
    let partition = broker.leading(&tp)?;

    if !partition.topic().config().cleanup_delete || is_protected(broker, topic_id) {
        return Err(ErrorCode::PolicyViolation);
    }
    let high_watermark = partition.high_watermark();
    let offset = match asked.offset {
        HIGH_WATERMARK => high_watermark,
        offset => offset,
    };
    if offset < 0 || offset > high_watermark {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    let before = partition.log().log_start_offset();
    if offset <= before {
        return Ok(before);
    }
    set_log_start(broker, context, &partition, offset).await?;
    Ok(partition.log().log_start_offset())
}

/// The metadata also refuses the deletion, in case another broker has just set the protection.
fn is_protected(broker: &Broker, topic_id: Uuid) -> bool {
    broker.metadata.topology().topic(&topic_id).is_some_and(|topic| topic.is_protected())
}

/// Commits a log start and applies it.
///
/// # Errors
/// Kafka's code. Nothing is deleted, or it is deleted after the next start.
async fn set_log_start(
    broker: &Arc<Broker>,
    context: &RequestContext,
    partition: &Arc<Partition>,
    offset: i64,
) -> Result<(), ErrorCode> {
    let tp = partition.topic_partition();
    let leader_epoch = partition.leader_epoch().ok_or(ErrorCode::NotLeaderOrFollower)?;
    let committed = broker
        .metadata
        .propose(SetLogStart {
            topic_id: tp.topic_id,
            partition: tp.partition,
            leader_epoch,
            log_start_offset: offset,
            is_requested: true,
        })
        .await;
    committed.map_err(|error| match error.refusal() {
        Some(Refusal::FencedLeaderEpoch) => ErrorCode::NotLeaderOrFollower,
        _ => error.error_code(),
    })?;
    let reason = format!("DeleteRecords by {} from {}", context.principal, context.peer.ip());
    let offsets = partition.log().log_start_offset()..offset;
    partition.report(PartitionEvent::Deleted { reason }, leader_epoch, offsets);
    let index = broker.metadata.applied_index();
    let topic = &*partition.topic().label();
    let log = Arc::clone(partition.log());
    let outcome = broker.blocking.run(move || log.set_log_start_offset(offset, index)).await;
    partition.wake_fetches();
    match outcome {
        Some(Ok(())) => Ok(()),
        Some(Err(error)) => {
            tracing::error!(topic, partition = %tp, %error, "cannot advance the log start offset");
            Err(ErrorCode::KafkaStorageError)
        }
        None => Err(ErrorCode::KafkaStorageError),
    }
}
