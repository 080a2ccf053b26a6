//! Kafka API: AddOffsetsToTxn. Makes a group part of a transaction, before a producer of the old protocol commits offsets
//! of the group with it.

use std::sync::Arc;

use strandline_coordinator::transaction::TransactionalProducer;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};
use strandline_security::{Operation, Resource};

use super::{Broker, RequestContext, authorization, transactional_id};

/// First version whose clients know PRODUCER_FENCED.
const PRODUCER_FENCED: i16 = 2;

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: AddOffsetsToTxnRequest,
) -> AddOffsetsToTxnResponse {
    let error = add(broker, context, &request).await.err().unwrap_or(ErrorCode::None);
    let error = transactional_id::down_mapped(context.api_version, PRODUCER_FENCED, error);
    AddOffsetsToTxnResponse { error_code: error.code(), ..AddOffsetsToTxnResponse::default() }
}

async fn add(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: &AddOffsetsToTxnRequest,
) -> Result<(), ErrorCode> {
    let id = transactional_id::require(broker, context, &request.transactional_id)?;
    authorization::require(broker, context, Operation::Read, Resource::group(&request.group_id))?;
    let group = broker.namespace.group_key(&context.tenant, &request.group_id);
    let producer = TransactionalProducer {
        transactional_id: &id,
        producer_id: request.producer_id,
        epoch: request.producer_epoch,
    };
    broker.transactions.add(producer, Vec::new(), Some((&*group).into())).await
}
