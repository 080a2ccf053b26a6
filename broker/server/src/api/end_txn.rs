//! Kafka API: EndTxn. Commits or aborts a transaction; the response is sent once the decision is
//! final.
//!
//! From version 5 (KIP-890), the response gives the producer its next epoch, so that a delayed
//! request cannot become part of its next transaction.

use std::sync::Arc;

use strandline_coordinator::transaction::TransactionalProducer;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::{EndTxnRequest, EndTxnResponse};

use super::{Broker, RequestContext, transactional_id};

/// First version that gives the producer its next epoch.
const NEXT_EPOCH: i16 = 5;

/// First version whose clients know PRODUCER_FENCED.
const PRODUCER_FENCED: i16 = 2;

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: EndTxnRequest,
) -> EndTxnResponse {
    let version = context.api_version;
    match end(broker, context, &request).await {
        Ok((producer_id, producer_epoch)) if version >= NEXT_EPOCH => {
            EndTxnResponse { producer_id, producer_epoch, ..EndTxnResponse::default() }
        }
        Ok(_) => EndTxnResponse::default(),
        Err(error) => {
            let error = transactional_id::down_mapped(version, PRODUCER_FENCED, error);
            EndTxnResponse { error_code: error.code(), ..EndTxnResponse::default() }
        }
    }
}

async fn end(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: &EndTxnRequest,
) -> Result<(i64, i16), ErrorCode> {
    let id = transactional_id::require(broker, context, &request.transactional_id)?;
    let producer = TransactionalProducer {
        transactional_id: &id,
        producer_id: request.producer_id,
        epoch: request.producer_epoch,
    };
    let next_epoch = context.api_version >= NEXT_EPOCH;
    broker.transactions.end(producer, request.committed, next_epoch).await
}
