//! What the APIs about transactions have in common.

use strandline_protocol::ErrorCode;
use strandline_security::{Operation, Resource};

use super::{Broker, RequestContext, authorization};

/// The key of a transactional id in the metadata, if the client may write with it.
///
/// # Errors
/// TRANSACTIONAL_ID_AUTHORIZATION_FAILED, or INVALID_REQUEST for an empty id.
pub(super) fn require(
    broker: &Broker,
    context: &RequestContext,
    transactional_id: &str,
) -> Result<String, ErrorCode> {
    let resource = Resource::transactional_id(transactional_id);
    authorization::require(broker, context, Operation::Write, resource)?;
    key(broker, context, transactional_id)
}

/// The key of a transactional id in the metadata.
///
/// # Errors
/// INVALID_REQUEST for an empty id.
pub(super) fn key(
    broker: &Broker,
    context: &RequestContext,
    transactional_id: &str,
) -> Result<String, ErrorCode> {
    if transactional_id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    Ok(broker.namespace.group_key(&context.tenant, transactional_id).into_owned())
}

/// Clients below version `known_from` of an API know INVALID_PRODUCER_EPOCH instead of PRODUCER_FENCED.
pub(super) fn down_mapped(version: i16, known_from: i16, error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::ProducerFenced if version < known_from => ErrorCode::InvalidProducerEpoch,
        error => error,
    }
}
