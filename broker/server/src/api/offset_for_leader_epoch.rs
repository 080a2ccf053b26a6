//! Kafka API: OffsetForLeaderEpoch. The end offset of a leader epoch, by which clients detect that records
//! they read were replaced.

use std::sync::Arc;

use strandline_protocol::codec::Uuid;
use strandline_protocol::messages::offset_for_leader_epoch_request::OffsetForLeaderPartition;
use strandline_protocol::messages::offset_for_leader_epoch_response::{
    EpochEndOffset, OffsetForLeaderTopicResult,
};
use strandline_protocol::messages::{OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_replica::Partition;
use strandline_security::{Operation, Resource};

use super::topic_ref::TopicRef;
use super::{Broker, RequestContext, authorization};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: OffsetForLeaderEpochRequest,
) -> OffsetForLeaderEpochResponse {
    let is_broker =
        authorization::is_allowed(broker, context, Operation::ClusterAction, Resource::CLUSTER);
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in request.topics {
        let named = TopicRef::Name(topic.topic.clone());
        let found = match is_broker {
            true => named.find(broker, context),
            false => named.resolve(broker, context, Operation::Describe),
        };
        let topic_id = found.map(|topic| topic.id);
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for asked in &topic.partitions {
            partitions.push(match topic_id {
                Ok(topic_id) => partition(broker, topic_id, asked).await,
                Err(error) => failed(asked.partition, error),
            });
        }
        topics.push(OffsetForLeaderTopicResult { topic: topic.topic, partitions });
    }
    OffsetForLeaderEpochResponse { topics, ..OffsetForLeaderEpochResponse::default() }
}

fn failed(partition: i32, error: ErrorCode) -> EpochEndOffset {
    EpochEndOffset { partition, error_code: error.code(), leader_epoch: -1, end_offset: -1 }
}

async fn partition(
    broker: &Arc<Broker>,
    topic_id: Uuid,
    asked: &OffsetForLeaderPartition,
) -> EpochEndOffset {
    let tp = TopicPartition { topic_id, partition: asked.partition };
    let found = async {
        let partition = broker.leading(&tp)?;
        let current = partition.check_leader_epoch(asked.current_leader_epoch)?;
        let log = partition.log();
        // In this order: records that are appended meanwhile belong to the current epoch.
        let end = log.log_end_offset();
        let newest = log.latest_leader_epoch().max(0);
        if (newest..=current).contains(&asked.leader_epoch) {
            // Every start has its own epoch, perhaps without records. There are none in a later epoch: it
            // ends at the end of the log.
            return Ok((asked.leader_epoch, end));
        }
        let (epoch, end) = log.epoch_end_offset(asked.leader_epoch);
        if epoch >= 0 {
            return Ok((epoch, end));
        }
        Ok(remote(broker, &partition, asked.leader_epoch).await?.unwrap_or((-1, -1)))
    };
    match found.await {
        Ok((leader_epoch, end_offset)) => {
            EpochEndOffset { partition: asked.partition, error_code: 0, leader_epoch, end_offset }
        }
        Err(error) => failed(asked.partition, error),
    }
}

/// Looks up an epoch that is older than the local log. A consumer resets its offset if there is none,
/// so a store that cannot be read is an error.
async fn remote(
    broker: &Broker,
    partition: &Partition,
    epoch: i32,
) -> Result<Option<(i32, i64)>, ErrorCode> {
    let last = partition.log().local_log_start_offset() - 1;
    if last < partition.log().log_start_offset() {
        return Ok(None);
    }
    let tier = broker.tier.as_ref().ok_or(ErrorCode::KafkaStorageError)?;
    let epochs = tier.leader_epochs_at(partition.topic_partition(), last).await;
    let epochs = epochs.map_err(|_| ErrorCode::KafkaStorageError)?;
    let at = epochs.iter().rposition(|e| e.leader_epoch <= epoch);
    Ok(at.and_then(|at| Some((epochs[at].leader_epoch, epochs.get(at + 1)?.start_offset))))
}
