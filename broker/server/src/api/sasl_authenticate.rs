//! SaslAuthenticate (key 36): a token of the mechanism that SaslHandshake has chosen. Authenticated clients send it again
//! before their session ends (KIP-368).

use std::sync::Arc;

use bytes::Bytes;
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use strandline_security::Step;

use super::{Broker, RequestContext};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: SaslAuthenticateRequest,
) -> SaslAuthenticateResponse {
    let Some(sasl) = &context.sasl else {
        let text = "SASL is not enabled on this listener.";
        return failed(ErrorCode::IllegalSaslState, text.to_owned());
    };
    let answer = |message: Vec<u8>, lifetime_ms| SaslAuthenticateResponse {
        auth_bytes: Bytes::from(message),
        session_lifetime_ms: lifetime_ms,
        ..Default::default()
    };
    match sasl.authenticate(&broker.users, &*broker.clock, &request.auth_bytes).await {
        Step::Challenge(message) => answer(message, 0),
        Step::Done { message, lifetime } => {
            answer(message, i64::try_from(lifetime.as_millis()).unwrap_or(i64::MAX))
        }
        Step::Failed(reason) => refusal(&reason),
        // Java clients give up after SASL_AUTHENTICATION_FAILED, and reconnect after other errors.
        Step::Undecided(reason) => failed(ErrorCode::RequestTimedOut, reason),
    }
}

pub(super) fn refusal(reason: &str) -> SaslAuthenticateResponse {
    failed(ErrorCode::SaslAuthenticationFailed, format!("Authentication failed: {reason}"))
}

fn failed(code: ErrorCode, text: String) -> SaslAuthenticateResponse {
    SaslAuthenticateResponse {
        error_code: code.code(),
        error_message: Some(StrBytes::from(text)),
        ..Default::default()
    }
}
