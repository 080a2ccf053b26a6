//! Common parts of commands that send requests to a broker.

use anyhow::{Context as _, Error, Result, ensure};
use strandline_admin_api::{Code, Problem};
use strandline_client::ClientError;
use strandline_protocol::ErrorCode;

/// Timeout for changes, in milliseconds.
pub const TIMEOUT_MS: i32 = 30_000;

/// An error code in a response.
#[derive(Debug, thiserror::Error)]
#[error("{what}: {message} ({})", code.name())]
struct Refusal {
    what: String,
    message: String,
    code: ErrorCode,
}

/// An error with Kafka's name and the broker's message, if there is one.
pub fn check(code: i16, message: Option<&str>, what: &str) -> Result<()> {
    if code == 0 {
        return Ok(());
    }
    let code = ErrorCode::from_code(code);
    let message = message.filter(|message| !message.is_empty()).unwrap_or_else(|| code.message());
    Err(Refusal { what: what.to_owned(), message: message.to_owned(), code }.into())
}

/// The code with which a broker has refused, if that is the error.
pub fn error_code(error: &Error) -> Option<ErrorCode> {
    match error.downcast_ref() {
        Some(ClientError::Kafka { code, .. }) => Some(ErrorCode::from_code(*code)),
        _ => error.downcast_ref::<Refusal>().map(|refusal| refusal.code),
    }
}

/// The error as the admin API reports it.
pub fn problem(error: &Error) -> Problem {
    use ErrorCode as E;
    let code = match error_code(error) {
        Some(
            E::TopicAuthorizationFailed
            | E::GroupAuthorizationFailed
            | E::ClusterAuthorizationFailed,
        ) => Code::Forbidden,
        Some(E::UnknownTopicOrPartition | E::GroupIdNotFound | E::ResourceNotFound) => {
            Code::NotFound
        }
        Some(
            E::TopicAlreadyExists
            | E::NonEmptyGroup
            | E::ReassignmentInProgress
            | E::SecurityDisabled
            | E::TopicDeletionDisabled,
        ) => Code::Conflict,
        Some(code) if code.is_retriable() => Code::Unavailable,
        None if error.is::<ClientError>() => Code::Unavailable,
        _ => error.downcast_ref::<Problem>().map_or(Code::Invalid, |problem| problem.code),
    };
    code.because(format!("{error:#}"))
}

/// Splits `NAME=VALUE`.
pub fn assignment(text: &str) -> Result<(&str, &str)> {
    text.split_once('=')
        .with_context(|| format!("`{text}` is not NAME=VALUE, for example retention.ms=3600000"))
}

/// Splits each `NAME=VALUE`. The last value of a name counts.
pub fn assignments(texts: &[String]) -> Result<std::collections::BTreeMap<String, String>> {
    let owned = |(name, value): (&str, &str)| (name.trim().to_owned(), value.to_owned());
    texts.iter().map(|text| assignment(text).map(owned)).collect()
}

/// An error if `partition` is not one of the `partitions` of `topic`.
pub fn check_partition(topic: &str, partitions: &[i32], partition: i32) -> Result<()> {
    let missing = format!("{topic} has no partition {partition}");
    ensure!(partitions.contains(&partition), Code::NotFound.because(missing));
    Ok(())
}
