//! Kafka API: WriteTxnMarkers. Ends open transactions in single partitions, as an operator asks for it with
//! `kafka-transactions.sh abort`. Coordinators of this cluster send their markers in another way.

use std::sync::Arc;

use strandline_log::TransactionEnd;
use strandline_protocol::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic,
};
use strandline_protocol::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
};
use strandline_protocol::messages::{WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_security::{Operation, Resource};

use super::{Broker, RequestContext, authorization};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: WriteTxnMarkersRequest,
) -> WriteTxnMarkersResponse {
    let cluster = Resource::CLUSTER;
    let allowed = match authorization::is_allowed(broker, context, Operation::Alter, cluster) {
        true => Ok(()),
        false => authorization::require(broker, context, Operation::ClusterAction, cluster),
    };
    let mut markers = Vec::with_capacity(request.markers.len());
    for marker in request.markers {
        let mut topics = Vec::with_capacity(marker.topics.len());
        for topic in &marker.topics {
            let errors = match allowed {
                Ok(()) => write(broker, context, &marker, topic).await,
                Err(error) => vec![error; topic.partition_indexes.len()],
            };
            topics.push(result(topic, &errors));
        }
        markers.push(WritableTxnMarkerResult { producer_id: marker.producer_id, topics });
    }
    WriteTxnMarkersResponse { markers }
}

async fn write(
    broker: &Broker,
    context: &RequestContext,
    marker: &WritableTxnMarker,
    topic: &WritableTxnMarkerTopic,
) -> Vec<ErrorCode> {
    let topology = broker.metadata.topology();
    let Some(found) = broker.namespace.topic(&topology, &context.tenant, &topic.name) else {
        return vec![ErrorCode::UnknownTopicOrPartition; topic.partition_indexes.len()];
    };
    let end = TransactionEnd {
        producer_id: marker.producer_id,
        producer_epoch: marker.producer_epoch,
        committed: marker.transaction_result,
        coordinator_epoch: marker.coordinator_epoch,
        decision_index: None,
    };
    let known: Vec<i32> =
        topic.partition_indexes.iter().copied().filter(|i| found.partition(*i).is_some()).collect();
    let partition = |index: &i32| TopicPartition { topic_id: found.id, partition: *index };
    let partitions: Vec<_> = known.iter().map(partition).collect();
    let mut errors = broker.transactions.markers().write_local(&end, &partitions).await.into_iter();
    let error = |index: &i32| match found.partition(*index) {
        Some(_) => errors.next().unwrap_or(ErrorCode::None),
        None => ErrorCode::UnknownTopicOrPartition,
    };
    topic.partition_indexes.iter().map(error).collect()
}

fn result(topic: &WritableTxnMarkerTopic, errors: &[ErrorCode]) -> WritableTxnMarkerTopicResult {
    let partitions = topic.partition_indexes.iter().zip(errors);
    WritableTxnMarkerTopicResult {
        name: topic.name.clone(),
        partitions: partitions
            .map(|(index, error)| WritableTxnMarkerPartitionResult {
                partition_index: *index,
                error_code: error.code(),
            })
            .collect(),
    }
}
