//! DescribeDelegationToken (key 41): refused.

use std::sync::Arc;

use strandline_protocol::messages::{
    DescribeDelegationTokenRequest, DescribeDelegationTokenResponse,
};

use super::delegation_token::disabled_error;
use super::{Broker, RequestContext};

pub async fn handle(
    _broker: &Arc<Broker>,
    context: &RequestContext,
    _request: DescribeDelegationTokenRequest,
) -> DescribeDelegationTokenResponse {
    DescribeDelegationTokenResponse {
        error_code: disabled_error(context).code(),
        ..Default::default()
    }
}
