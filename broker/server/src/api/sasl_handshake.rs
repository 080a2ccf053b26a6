//! SaslHandshake (key 17): a client chooses a mechanism. After version 0 it sends tokens without requests around them.

use std::sync::Arc;

use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::{SaslHandshakeRequest, SaslHandshakeResponse};

use super::{Broker, RequestContext};

pub async fn handle(
    _: &Arc<Broker>,
    context: &RequestContext,
    request: SaslHandshakeRequest,
) -> SaslHandshakeResponse {
    let (code, mechanisms) = match &context.sasl {
        None => (ErrorCode::IllegalSaslState, Vec::new()),
        Some(sasl) => {
            let chosen = sasl.select_mechanism(&request.mechanism, context.api_version == 0);
            let code = chosen.map_or(ErrorCode::UnsupportedSaslMechanism, |()| ErrorCode::None);
            let names = sasl.mechanisms().iter().map(|one| StrBytes::from_static(one.name()));
            (code, names.collect())
        }
    };
    SaslHandshakeResponse { error_code: code.code(), mechanisms }
}
