//! RenewDelegationToken (key 39): refused.

use std::sync::Arc;

use strandline_protocol::messages::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};

use super::delegation_token::disabled_error;
use super::{Broker, RequestContext};

pub async fn handle(
    _broker: &Arc<Broker>,
    context: &RequestContext,
    _request: RenewDelegationTokenRequest,
) -> RenewDelegationTokenResponse {
    RenewDelegationTokenResponse {
        error_code: disabled_error(context).code(),
        expiry_timestamp_ms: -1,
        ..Default::default()
    }
}
