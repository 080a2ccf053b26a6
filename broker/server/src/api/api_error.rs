//! An error code with its message, for the administrative APIs, and what else they have in common.

use std::future::Future;
use std::time::Duration;

use strandline_metadata::{ProposeError, Reply};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_security::quota::ControllerMutationQuota;
use strandline_security::{PolicyViolation, explain_refusal};

use super::{Broker, READ_ONLY};

/// As Kafka's class of that name: the error of one entry of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ApiError {
    pub(crate) code: ErrorCode,
    pub(crate) message: StrBytes,
}

impl ApiError {
    pub(crate) fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: StrBytes::from(message.into()) }
    }

    /// An error with Kafka's usual message. The one policy that comes without a message of its own is that of a replica.
    pub(crate) fn plain(code: ErrorCode) -> Self {
        Self::new(code, if code == ErrorCode::PolicyViolation { READ_ONLY } else { code.message() })
    }
}

impl From<PolicyViolation> for ApiError {
    fn from(violation: PolicyViolation) -> Self {
        Self::new(ErrorCode::PolicyViolation, violation.0)
    }
}

/// As [`proposed`], for a proposal that a limit of `tenant` can refuse.
pub(crate) fn proposed_for(
    broker: &Broker,
    tenant: &str,
    outcome: Result<Reply, ProposeError>,
) -> Result<Reply, ApiError> {
    outcome.map_err(|error| {
        ApiError::new(
            error.error_code(),
            explain_refusal(&broker.metadata.topology(), tenant, &error),
        )
    })
}

/// The result of a proposal with Kafka's error.
pub(crate) fn proposed(outcome: Result<Reply, ProposeError>) -> Result<Reply, ApiError> {
    outcome.map_err(|error| ApiError::new(error.error_code(), error.to_string()))
}

/// Takes `partitions` from the client's quota for changes (KIP-599).
///
/// # Errors
/// THROTTLING_QUOTA_EXCEEDED if there is none: the client tries again after the time in the response.
pub(crate) fn charge_mutations(
    mutations: &mut ControllerMutationQuota<'_>,
    partitions: usize,
) -> Result<(), ApiError> {
    let is_taken = mutations.take(partitions);
    is_taken.then_some(()).ok_or_else(|| ApiError::plain(ErrorCode::ThrottlingQuotaExceeded))
}

/// Waits until this broker has applied the current metadata.
pub(crate) async fn wait_until_applied(broker: &Broker) {
    broker.partitions.applied(broker.metadata.topology().index).await;
}

/// The shortest timeout of an administrative request: clients that send 0 do not want to wait for other
/// brokers, but they do not want an error.
const TIMEOUT_MIN: Duration = Duration::from_secs(1);

/// The longest timeout of an administrative request.
const TIMEOUT_MAX: Duration = Duration::from_secs(300);

/// The timeout of a request that sends `timeout_ms`.
pub(crate) fn timeout(timeout_ms: i32) -> Duration {
    let asked = Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0));
    asked.clamp(TIMEOUT_MIN, TIMEOUT_MAX)
}

/// Runs `work` for at most the request's timeout.
///
/// # Errors
/// The error of `work`, or REQUEST_TIMED_OUT. The work may still complete later.
pub(crate) async fn with_timeout<T>(
    timeout_ms: i32,
    work: impl Future<Output = Result<T, ApiError>>,
) -> Result<T, ApiError> {
    match tokio::time::timeout(timeout(timeout_ms), work).await {
        Ok(outcome) => outcome,
        Err(_) => Err(ApiError::plain(ErrorCode::RequestTimedOut)),
    }
}
