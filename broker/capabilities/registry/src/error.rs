//! Errors, with the codes of Confluent's registry.

use std::fmt::Display;

use serde::{Deserialize, Serialize};
use strandline_admin_api::Problem;

pub type Result<T, E = Error> = std::result::Result<T, E>;

/// The body of a response that reports an error. Old clients fail on any further field.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    pub error_code: u32,
    pub message: String,
}

/// The first three digits are the HTTP status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Code {
    BadRequest = 400,
    NoRoute = 404,
    Forbidden = 40301,
    SubjectNotFound = 40401,
    VersionNotFound = 40402,
    SchemaNotFound = 40403,
    SubjectSoftDeleted = 40404,
    SubjectNotSoftDeleted = 40405,
    VersionSoftDeleted = 40406,
    VersionNotSoftDeleted = 40407,
    NoConfig = 40408,
    NoMode = 40409,
    Incompatible = 40901,
    AssociationExists = 40911,
    InvalidSchema = 42201,
    InvalidVersion = 42202,
    InvalidLevel = 42203,
    InvalidMode = 42204,
    NotPermitted = 42205,
    Referenced = 42206,
    IdMismatch = 42207,
    InvalidSubject = 42208,
    TooLarge = 42209,
    TooManyRequests = 42901,
    Failed = 50001,
    TimedOut = 50002,
}

impl Code {
    pub fn because(self, message: impl Display) -> Error {
        Error { error_code: self as u32, message: message.to_string() }
    }
}

impl Error {
    pub fn is(&self, code: Code) -> bool {
        self.error_code == code as u32
    }

    pub fn status(&self) -> u16 {
        let status = if self.error_code < 1_000 { self.error_code } else { self.error_code / 100 };
        u16::try_from(status).unwrap_or(500)
    }
}

impl From<Problem> for Error {
    fn from(problem: Problem) -> Self {
        let status = u32::from(problem.status);
        let error_code = if problem.code.is_refusal() { status * 100 + 1 } else { status };
        Self { error_code, message: problem.detail }
    }
}

impl From<strandline_schema::Error> for Error {
    fn from(error: strandline_schema::Error) -> Self {
        if error.is_too_large() { Code::TooLarge } else { Code::InvalidSchema }.because(error)
    }
}

/// Returns an error with a code and a formatted message.
macro_rules! refuse {
    ($code:ident, $($argument:tt)*) => {
        return Err($crate::Code::$code.because(format_args!($($argument)*)))
    };
}

pub(crate) use refuse;
