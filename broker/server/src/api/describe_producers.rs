//! Kafka API: DescribeProducers. The producers that a partition knows, with their open transactions.

use std::sync::Arc;

use strandline_protocol::messages::describe_producers_request::TopicRequest;
use strandline_protocol::messages::describe_producers_response::{
    PartitionResponse, ProducerState, TopicResponse,
};
use strandline_protocol::messages::{DescribeProducersRequest, DescribeProducersResponse};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_security::{Operation, check_topic_name};

use super::topic_ref::TopicRef;
use super::{Broker, RequestContext};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: DescribeProducersRequest,
) -> DescribeProducersResponse {
    let topics = request.topics.into_iter().map(|topic| describe(broker, context, topic));
    DescribeProducersResponse { topics: topics.collect(), ..DescribeProducersResponse::default() }
}

fn describe(broker: &Broker, context: &RequestContext, topic: TopicRequest) -> TopicResponse {
    let named = TopicRef::Name(topic.name.clone());
    let topic_id = match check_topic_name(&topic.name) {
        Ok(()) => named.resolve(broker, context, Operation::Read).map(|topic| topic.id),
        Err(_) => Err(ErrorCode::InvalidTopicException),
    };
    let partition = |index: i32| {
        let producers = topic_id
            .and_then(|topic_id| producers(broker, &TopicPartition { topic_id, partition: index }));
        let (error, active_producers) = match producers {
            Ok(producers) => (ErrorCode::None, producers),
            Err(error) => (error, Vec::new()),
        };
        PartitionResponse {
            partition_index: index,
            error_code: error.code(),
            error_message: (!error.is_none()).then(|| error.message().into()),
            active_producers,
        }
    };
    let partitions = topic.partition_indexes.into_iter().map(partition).collect();
    TopicResponse { name: topic.name, partitions }
}

fn producers(broker: &Broker, tp: &TopicPartition) -> Result<Vec<ProducerState>, ErrorCode> {
    let producers = broker.leading(tp)?.log().producers().into_iter();
    let state = |producer: strandline_log::ProducerState| ProducerState {
        producer_id: producer.producer_id,
        producer_epoch: producer.epoch.into(),
        last_sequence: producer.last_sequence(),
        last_timestamp: producer.last_timestamp,
        coordinator_epoch: producer.coordinator_epoch,
        current_txn_start_offset: producer.transaction_first_offset.unwrap_or(-1),
    };
    Ok(producers.map(state).collect())
}
