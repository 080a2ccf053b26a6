//! Why requests for delegation tokens are refused: there are none, as in Kafka without `delegation.token.secret.key`.

use strandline_protocol::ErrorCode;
use strandline_security::Principal;

use super::{RequestContext, SecurityProtocol};

/// The error of every such request.
pub(super) fn disabled_error(context: &RequestContext) -> ErrorCode {
    let is_authenticated = match context.listener.security_protocol {
        SecurityProtocol::Plaintext => false,
        SecurityProtocol::Ssl => context.principal != Principal::anonymous(),
        SecurityProtocol::SaslPlaintext | SecurityProtocol::SaslSsl => true,
    };
    if is_authenticated {
        ErrorCode::DelegationTokenAuthDisabled
    } else {
        ErrorCode::DelegationTokenRequestNotAllowed
    }
}
