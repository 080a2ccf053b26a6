//! Errors of requests: which ones are retried, and for how long.

use std::time::{Duration, Instant};

use anyhow::{Error, Result};
use strandline_client::ClientError;
use strandline_protocol::ErrorCode;

/// How long a request is repeated after its first failure. An election takes far less.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

const BACKOFF: Duration = Duration::from_millis(50);

/// An error code in a response.
#[derive(Debug, thiserror::Error)]
#[error("{message} ({})", code.name())]
struct Refusal {
    message: String,
    code: ErrorCode,
}

/// An error with the broker's message for every code except 0.
pub(crate) fn check(code: i16, message: Option<&str>) -> Result<()> {
    ErrorCode::from_code(code).into_result().map_err(|code| {
        let message = message.filter(|text| !text.is_empty()).unwrap_or_else(|| code.message());
        Refusal { message: message.to_owned(), code }.into()
    })
}

/// The code with which a broker has refused, if that is the error.
pub(crate) fn code(error: &Error) -> Option<ErrorCode> {
    match error.downcast_ref() {
        Some(ClientError::Kafka { code, .. }) => Some(ErrorCode::from_code(*code)),
        _ => error.downcast_ref::<Refusal>().map(|refusal| refusal.code),
    }
}

/// The name under which an error is counted; `None` if a retry cannot help.
pub(crate) fn retriable(error: &Error) -> Option<&'static str> {
    if let Some(code) = code(error) {
        // A checksum error must not disappear in a retry.
        return (code.is_retriable() && code != ErrorCode::CorruptMessage).then(|| code.name());
    }
    match error.downcast_ref::<ClientError>()? {
        ClientError::Timeout { .. } => Some(ErrorCode::RequestTimedOut.name()),
        error => error.is_retriable().then(|| ErrorCode::NetworkException.name()),
    }
}

/// Says what failed, and what to do if the user lacks a right.
pub(crate) fn explained(error: Error, what: &str, if_denied: &str) -> Error {
    match code(&error) {
        Some(ErrorCode::TopicAuthorizationFailed | ErrorCode::ClusterAuthorizationFailed) => {
            anyhow::anyhow!("cannot {what}: {error:#}; {if_denied}")
        }
        _ => error.context(format!("cannot {what}")),
    }
}

/// Consecutive failures of one request.
#[derive(Debug, Default)]
pub(crate) struct Retries {
    first_failure: Option<Instant>,
}

impl Retries {
    /// Waits before the next attempt, or returns the error if there is none.
    pub(crate) async fn pause(&mut self, error: Error) -> Result<()> {
        if retriable(&error).is_none() {
            return Err(error);
        }
        if self.first_failure.get_or_insert_with(Instant::now).elapsed() >= RETRY_TIMEOUT {
            return Err(error.context(format!("still failing after {RETRY_TIMEOUT:?}")));
        }
        tokio::time::sleep(BACKOFF).await;
        Ok(())
    }
}

/// Repeats a call until it succeeds or [`Retries`] ends it.
pub(crate) async fn retry<T>(call: impl AsyncFn() -> Result<T>) -> Result<T> {
    let mut retries = Retries::default();
    loop {
        match call().await {
            Ok(value) => return Ok(value),
            Err(error) => retries.pause(error).await?,
        }
    }
}
