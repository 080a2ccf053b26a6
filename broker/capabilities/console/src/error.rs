//! The error shown when a page cannot be rendered or a change fails.

use axum::http::StatusCode;
use strandline_admin::answer::error_code;
use strandline_admin::answer::problem;
use strandline_admin::reading::Undelivered;
use strandline_admin_api::Code;
use strandline_admin_api::Problem;
use strandline_client::ClientError;
use strandline_protocol::ErrorCode;

pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

#[derive(Debug)]
pub(crate) struct Error {
    pub(crate) status: StatusCode,
    /// A human-readable message.
    pub(crate) message: String,
}

impl Error {
    pub(crate) fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, message: message.into() }
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, message)
    }

    pub(crate) fn forbidden(message: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, message)
    }

    pub(crate) fn not_found(message: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, message)
    }

    pub(crate) fn unavailable(message: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, message)
    }
}

impl From<anyhow::Error> for Error {
    fn from(error: anyhow::Error) -> Self {
        let status = match problem(&error).code {
            _ if error_code(&error) == Some(ErrorCode::OffsetOutOfRange) => StatusCode::NOT_FOUND,
            _ if error.is::<Undelivered>() => StatusCode::SERVICE_UNAVAILABLE,
            Code::Forbidden => StatusCode::FORBIDDEN,
            Code::NotFound => StatusCode::NOT_FOUND,
            Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::BAD_REQUEST,
        };
        Self::new(status, format!("{error:#}"))
    }
}

impl From<Problem> for Error {
    fn from(problem: Problem) -> Self {
        Self::new(
            StatusCode::from_u16(problem.status).unwrap_or(StatusCode::CONFLICT),
            problem.detail,
        )
    }
}

impl From<ClientError> for Error {
    fn from(error: ClientError) -> Self {
        anyhow::Error::from(error).into()
    }
}
