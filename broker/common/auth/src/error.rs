//! Errors of SASL.

/// Why a SASL exchange fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SaslError {
    /// A message does not have the form that the mechanism prescribes.
    #[error("malformed message: {0}")]
    Malformed(&'static str),
    /// The user does not exist, or the password is another one.
    #[error("invalid username or password")]
    InvalidCredentials,
    /// The client wants to act as another user.
    #[error("the authorization id does not match the username")]
    AuthorizationId,
    /// The message belongs to another exchange.
    #[error(
        "the nonce does not match this exchange; librdkafka clients need version 2.6.1 or later"
    )]
    Nonce,
    /// The client proves a delegation token.
    #[error("delegation tokens are not supported")]
    DelegationToken,
    /// The server has not proved that it knows the password.
    #[error("the server failed to prove that it knows the password")]
    Server,
    /// The server asks for more work than is reasonable.
    #[error("the server requested too many iterations")]
    Iterations,
}
