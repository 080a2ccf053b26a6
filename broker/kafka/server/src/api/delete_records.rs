//! Kafka API: DeleteRecords. Moves log starts; the data below them is removed later.
//!
//! `strandline topic repair` specifies lost offsets in Strandline's own fields. They are replaced
//! by empty batches, and the log start offset does not change.
//!
//! The new log start is committed to the metadata, then applied to the journal, then acknowledged. A
//! restart in between applies it again.

use std::ops::Range;
use std::sync::Arc;

use strandline_log::compaction::CompactionError;
use strandline_metadata::Refusal;
use strandline_metadata::records::SetLogStart;
use strandline_protocol::codec::Uuid;
use strandline_protocol::messages::delete_records_request::DeleteRecordsPartition;
use strandline_protocol::messages::delete_records_response::{
    DeleteRecordsPartitionResult, DeleteRecordsTopicResult,
};
use strandline_protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_replica::Partition;
use strandline_security::{Operation, Resource};
use strandline_tiering::SegmentSource;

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
        let found = named.resolve(broker, context, Operation::Delete);
        let topic_id = found.map(|topic| topic.id);
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for asked in &topic.partitions {
            let deleted = match topic_id {
                Ok(topic_id) => {
                    let deleting = delete(broker, topic_id, asked);
                    let deleted = tokio::time::timeout(timeout, deleting).await;
                    let deleted = deleted.unwrap_or(Err(ErrorCode::RequestTimedOut));
                    let resource = Resource::topic(&topic.name);
                    deleted.inspect(|_| authorization::changed(broker, context, resource, ""))
                }
                Err(error) => Err(error),
            };
            partitions.push(DeleteRecordsPartitionResult {
                partition_index: asked.partition_index,
                low_watermark: deleted.unwrap_or(-1),
                error_code: deleted.err().unwrap_or(ErrorCode::None).code(),
            });
        }
        topics.push(DeleteRecordsTopicResult { name: topic.name, partitions });
    }
    DeleteRecordsResponse { topics, ..DeleteRecordsResponse::default() }
}

async fn delete(
    broker: &Arc<Broker>,
    topic_id: Uuid,
    asked: &DeleteRecordsPartition,
) -> Result<i64, ErrorCode> {
    let tp = TopicPartition { topic_id, partition: asked.partition_index };
    let partition = broker.leading(&tp)?;
    if asked.lost_from >= 0 {
        return discard(broker, &partition, asked.lost_from..asked.lost_to).await;
    }
    if !partition.topic().config().cleanup_delete {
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
    set_log_start(broker, &partition, offset).await?;
    Ok(partition.log().log_start_offset())
}

/// Discards the unreadable parts of a range, in the object store and locally.
async fn discard(
    broker: &Arc<Broker>,
    partition: &Arc<Partition>,
    lost: Range<i64>,
) -> Result<i64, ErrorCode> {
    let leader_epoch = partition.leader_epoch().ok_or(ErrorCode::NotLeaderOrFollower)?;
    let (tp, log) = (partition.topic_partition(), partition.log());
    let (start, local) = (log.log_start_offset(), log.local_log_start_offset());
    if lost.end > partition.high_watermark() || lost.start < start {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    if lost.start < local
        && let Some(tier) = &broker.tier
    {
        // The rest of the last damaged object is taken from sealed segments.
        let active = log.segments().into_iter().rfind(|segment| segment.active);
        if active.is_some_and(|active| active.base_offset < tier.tiered_end_offset(tp)) {
            log.roll();
        }
        let sealed = log.sealed_segments().into_iter();
        let sealed: Vec<_> = sealed.map(|it| Arc::new(it) as Arc<dyn SegmentSource>).collect();
        let there = lost.start..lost.end.min(local);
        let discarded = tier.repair(tp, leader_epoch, &there, &sealed, local).await;
        discarded.map_err(|error| {
            tier.report(Some(tp), &error);
            ErrorCode::KafkaStorageError
        })?;
    }
    let here = lost.start.max(local)..lost.end;
    if !here.is_empty() {
        let log = Arc::clone(log);
        let discarded = broker.blocking.run(move || log.discard_damaged(&here)).await;
        match discarded {
            Some(Ok(())) => {}
            // Another file of that kind is being written.
            Some(Err(CompactionError::Interrupted | CompactionError::NoSpace)) => {
                return Err(ErrorCode::RequestTimedOut);
            }
            Some(Err(error)) => {
                let topic = &*partition.topic().label();
                tracing::error!(topic, partition = %tp, %error, "cannot discard a damaged range");
                return Err(ErrorCode::KafkaStorageError);
            }
            None => return Err(ErrorCode::KafkaStorageError),
        }
    }
    let topic = &*partition.topic().label();
    tracing::warn!(topic, partition = %tp, ?lost, "discarded a range of lost records");
    Ok(start)
}

/// Commits a log start and applies it.
///
/// # Errors
/// Kafka's code. Nothing is deleted, or it is deleted after the next start.
pub async fn set_log_start(
    broker: &Arc<Broker>,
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
        })
        .await;
    committed.map_err(|error| match error.refusal() {
        Some(Refusal::FencedLeaderEpoch) => ErrorCode::NotLeaderOrFollower,
        _ => error.error_code(),
    })?;
    let index = broker.metadata.applied_index();
    let topic = &*partition.topic().label();
    let partition = Arc::clone(partition);
    let outcome =
        broker.blocking.run(move || partition.log().set_log_start_offset(offset, index)).await;
    match outcome {
        Some(Ok(())) => Ok(()),
        Some(Err(error)) => {
            tracing::error!(topic, partition = %tp, %error, "cannot advance the log start offset");
            Err(ErrorCode::KafkaStorageError)
        }
        None => Err(ErrorCode::KafkaStorageError),
    }
}
