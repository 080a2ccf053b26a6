//! Kafka API: DescribeTransactions. The state of transactional ids that this broker coordinates.

use std::sync::Arc;

use strandline_metadata::records::TransactionTopic;
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::describe_transactions_response::{TopicData, TransactionState};
use strandline_protocol::messages::{DescribeTransactionsRequest, DescribeTransactionsResponse};
use strandline_security::{Operation, Resource};

use super::{Broker, RequestContext, authorization};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: DescribeTransactionsRequest,
) -> DescribeTransactionsResponse {
    let describe = |id: StrBytes| match describe(broker, context, &id) {
        Ok(state) => TransactionState { transactional_id: id, ..state },
        Err(error) => TransactionState {
            transactional_id: id,
            error_code: error.code(),
            ..TransactionState::default()
        },
    };
    DescribeTransactionsResponse {
        transaction_states: request.transactional_ids.into_iter().map(describe).collect(),
        ..DescribeTransactionsResponse::default()
    }
}

fn describe(
    broker: &Broker,
    context: &RequestContext,
    id: &str,
) -> Result<TransactionState, ErrorCode> {
    let resource = Resource::transactional_id(id);
    authorization::require(broker, context, Operation::Describe, resource)?;
    if id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    let key = broker.namespace.group_key(&context.tenant, id);
    let record = broker.transactions.describe(&key)?;
    let topology = broker.metadata.topology();
    let topic = |topic: &TransactionTopic| {
        let known = broker.namespace.topic_by_id(&topology, &context.tenant, &topic.topic_id)?;
        let resource = Resource::topic(&known.name);
        let is_shown = authorization::is_allowed(broker, context, Operation::Describe, resource);
        is_shown
            .then(|| TopicData { topic: known.name.clone(), partitions: topic.partitions.clone() })
    };
    Ok(TransactionState {
        transaction_state: record.current_state().name().into(),
        transaction_timeout_ms: record.timeout_ms,
        transaction_start_time_ms: record.began_at(),
        producer_id: record.producer_id,
        producer_epoch: record.producer_epoch,
        topics: record.topics.iter().filter_map(topic).collect(),
        ..TransactionState::default()
    })
}
