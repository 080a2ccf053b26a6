//! Kafka API: InitProducerId. Ids for idempotent producers.
//!
//! Ids without a transactional id come from a block that this broker allocated in the metadata. A block is
//! never allocated twice (I10); unused ids are lost with the process.
//!
//! A transactional id keeps its producer id; every new producer gets the next epoch, which fences the former one.

use std::sync::Arc;

use parking_lot::Mutex;
use strandline_metadata::records::AllocateProducerIds;
use strandline_metadata::{ProposeError, Reply};
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::{InitProducerIdRequest, InitProducerIdResponse};
use strandline_security::{Operation, Resource, ResourceType};

use super::transactional_id::{self, down_mapped};
use super::{Broker, RequestContext, authorization};

/// First version whose clients know PRODUCER_FENCED.
const PRODUCER_FENCED: i16 = 4;

/// Ids per allocation, as in Kafka.
const BLOCK: i32 = 1000;

/// The current block of ids.
#[derive(Debug, Default)]
pub struct ProducerIds {
    block: Mutex<(i64, i64)>,
    refill: tokio::sync::Mutex<()>,
}

impl ProducerIds {
    fn take(&self) -> Option<i64> {
        let mut block = self.block.lock();
        let (next, end) = *block;
        (next < end).then(|| {
            block.0 += 1;
            next
        })
    }

    /// The next id.
    ///
    /// # Errors
    /// If no block can be allocated.
    pub async fn next(&self, broker: &Broker) -> Result<i64, ProposeError> {
        loop {
            if let Some(id) = self.take() {
                return Ok(id);
            }
            let _one_at_a_time = self.refill.lock().await;
            if let Some(id) = self.take() {
                return Ok(id);
            }
            let allocate = AllocateProducerIds {
                broker_id: broker.node_id,
                incarnation: broker.metadata.incarnation(),
                count: BLOCK,
            };
            let Reply::ProducerIds { first, count } = broker.metadata.propose(allocate).await?
            else {
                return Err(ProposeError::Stopped);
            };
            *self.block.lock() = (first, first + i64::from(count));
        }
    }
}

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: InitProducerIdRequest,
) -> InitProducerIdResponse {
    match init(broker, context, &request).await {
        Ok((producer_id, producer_epoch)) => InitProducerIdResponse {
            producer_id,
            producer_epoch,
            ..InitProducerIdResponse::default()
        },
        Err(error) => InitProducerIdResponse {
            error_code: down_mapped(context.api_version, PRODUCER_FENCED, error).code(),
            producer_id: -1,
            producer_epoch: -1,
            ..InitProducerIdResponse::default()
        },
    }
}

async fn init(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: &InitProducerIdRequest,
) -> Result<(i64, i16), ErrorCode> {
    if let Some(id) = &request.transactional_id {
        let id = transactional_id::require(broker, context, id)?;
        return init_transactional(broker, &id, request).await;
    }
    if !authorization::is_allowed(broker, context, Operation::IdempotentWrite, Resource::CLUSTER) {
        authorization::require_any(broker, context, Operation::Write, ResourceType::Topic)?;
    }
    if (request.producer_id == -1) != (request.producer_epoch == -1) {
        return Err(ErrorCode::InvalidRequest);
    }
    let id = broker.producer_ids.next(broker).await;
    id.map(|id| (id, 0)).map_err(|error| {
        tracing::warn!(%error, "cannot allocate a block of producer ids");
        ErrorCode::CoordinatorLoadInProgress
    })
}

async fn init_transactional(
    broker: &Broker,
    id: &str,
    request: &InitProducerIdRequest,
) -> Result<(i64, i16), ErrorCode> {
    let had = match (request.producer_id, request.producer_epoch) {
        (-1, -1) => None,
        (-1, _) | (_, -1) => return Err(ErrorCode::InvalidRequest),
        had => Some(had),
    };
    let timeout_ms = request.transaction_timeout_ms;
    if !(1..=broker.transactions.options().timeout_ms_max).contains(&timeout_ms) {
        return Err(ErrorCode::InvalidTransactionTimeout);
    }
    broker.transactions.init_producer_id(id, timeout_ms, had).await
}
