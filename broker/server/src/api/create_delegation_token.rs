//! CreateDelegationToken (key 38): refused.

use std::sync::Arc;

use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::{CreateDelegationTokenRequest, CreateDelegationTokenResponse};

use super::delegation_token::disabled_error;
use super::{Broker, RequestContext};

/// Version from which the response names the requester.
const REQUESTER_FROM: i16 = 3;

pub async fn handle(
    _broker: &Arc<Broker>,
    context: &RequestContext,
    request: CreateDelegationTokenRequest,
) -> CreateDelegationTokenResponse {
    let (kind, name) = (context.principal.kind(), context.principal.name());
    // Clients may ask for the token of another user.
    let other = request.owner_principal_name.filter(|name| !name.is_empty());
    let (principal_type, principal_name) = match other {
        Some(name) => (request.owner_principal_type.unwrap_or_default(), name),
        None => (StrBytes::from(kind), StrBytes::from(name)),
    };
    let mut response = CreateDelegationTokenResponse {
        error_code: disabled_error(context).code(),
        principal_type,
        principal_name,
        issue_timestamp_ms: -1,
        expiry_timestamp_ms: -1,
        max_timestamp_ms: -1,
        ..Default::default()
    };
    if context.api_version >= REQUESTER_FROM {
        response.token_requester_principal_type = StrBytes::from(kind);
        response.token_requester_principal_name = StrBytes::from(name);
    }
    response
}
