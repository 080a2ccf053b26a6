//! Kafka API: ShareAcknowledge. A consumer of a share group has finished records, gives them back, or needs more
//! time for them (KIP-932).

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_protocol::messages::share_acknowledge_response::{
    LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareAcknowledgeTopicResponse,
};
use strandline_protocol::messages::{ShareAcknowledgeRequest, ShareAcknowledgeResponse};
use strandline_protocol::{ErrorCode, TopicPartition};

use super::leader_hints::{LeaderHints, LeaderNode};
use super::share_consumer::ShareConsumer;
use super::{Broker, RequestContext};

/// Responds when the acknowledgements are in the metadata.
pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: ShareAcknowledgeRequest,
) -> ShareAcknowledgeResponse {
    let failed = |error: ErrorCode| ShareAcknowledgeResponse {
        error_code: error.code(),
        error_message: Some(error.message().into()),
        ..ShareAcknowledgeResponse::default()
    };
    let epoch = request.share_session_epoch;
    let consumer = ShareConsumer::new(broker, context, request.group_id, request.member_id, epoch);
    let consumer = match consumer {
        Ok(consumer) => consumer,
        Err(error) => return failed(error),
    };
    let (group, member_id) = (&consumer.group, &consumer.member_id);
    let opened =
        consumer.has_session.then(|| broker.share_sessions.acknowledge((group, member_id), epoch));
    let opened = match opened.transpose() {
        Ok(opened) => opened,
        Err(error) => return failed(error),
    };
    let mut partitions = Vec::new();
    for topic in request.topics {
        for partition in topic.partitions {
            let tp =
                TopicPartition { topic_id: topic.topic_id, partition: partition.partition_index };
            let batches = partition.acknowledgement_batches.into_iter();
            let batches = batches.map(|b| (b.first_offset, b.last_offset, b.acknowledge_types));
            partitions.push((tp, batches.collect()));
        }
    }
    let (mut changes, renews) = (broker.shares.changes(), request.is_renew_ack);
    let mut results =
        consumer.acknowledge((broker, context), &mut changes, partitions, renews).await;
    results.extend(changes.store().await);
    if let Some(opened) = opened.filter(|opened| opened.is_final) {
        consumer.release(broker, &opened.partitions);
    }
    respond(broker, context, &consumer, results)
}

fn respond(
    broker: &Broker,
    context: &RequestContext,
    consumer: &ShareConsumer,
    results: BTreeMap<TopicPartition, ErrorCode>,
) -> ShareAcknowledgeResponse {
    let mut leaders = LeaderHints::default();
    let mut responses: Vec<ShareAcknowledgeTopicResponse> = Vec::new();
    for (tp, error) in results {
        let mut data = PartitionData {
            partition_index: tp.partition,
            error_code: error.code(),
            error_message: (!error.is_none()).then(|| error.message().into()),
            ..PartitionData::default()
        };
        if error == ErrorCode::NotLeaderOrFollower {
            let (leader_id, leader_epoch) =
                leaders.leader(broker, context, &tp).unwrap_or((-1, -1));
            data.current_leader = LeaderIdAndEpoch { leader_id, leader_epoch };
        }
        match responses.last_mut() {
            Some(last) if last.topic_id == tp.topic_id => last.partitions.push(data),
            _ => responses.push(ShareAcknowledgeTopicResponse {
                topic_id: tp.topic_id,
                partitions: vec![data],
            }),
        }
    }
    let endpoint = |node: LeaderNode| NodeEndpoint {
        node_id: node.node_id,
        host: node.address.host.into(),
        port: node.address.port.into(),
        rack: node.rack,
    };
    ShareAcknowledgeResponse {
        acquisition_lock_timeout_ms: if context.api_version >= 2 { consumer.lock_ms() } else { 0 },
        responses,
        node_endpoints: leaders.into_nodes(endpoint),
        ..ShareAcknowledgeResponse::default()
    }
}
