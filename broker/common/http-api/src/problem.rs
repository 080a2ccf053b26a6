//! Errors, as problem details (RFC 9457).

use std::fmt;

use crate::shape::{choices, objects};

pub type Result<T, E = Problem> = std::result::Result<T, E>;

choices! {
    /// The kind of an error.
    enum Code {
        /// The request is malformed, or a value is not allowed.
        Invalid = "invalid",
        /// The login is missing or wrong.
        Unauthenticated = "unauthenticated",
        /// The user lacks a permission, or the request comes from another web site.
        Forbidden = "forbidden",
        /// The resource does not exist.
        NotFound = "not_found",
        /// The path does not support the method.
        MethodNotAllowed = "method_not_allowed",
        /// The state of the cluster does not allow the request.
        Conflict = "conflict",
        /// The broker has no bucket.
        NoStore = "no_store",
        /// The source of a link is ahead. Try again later.
        Behind = "behind",
        /// The body is too large, or did not arrive in time.
        TooLarge = "too_large",
        /// The body is not `application/json`.
        UnsupportedMediaType = "unsupported_media_type",
        /// The source cluster of a link cannot be reached.
        SourceUnavailable = "source_unavailable",
        /// A broker, the metadata or the bucket does not respond. Try again later.
        Unavailable = "unavailable",
    }
}

objects! {
    /// An error, as problem details (RFC 9457).
    struct Problem {
        /// The code as a URI.
        r#type: String,
        /// The code in words.
        title: String,
        /// The HTTP status.
        status: u16,
        /// What failed and what to do, for people.
        detail: String,
        /// The kind of the error, for programs.
        code: Code,
        /// The tenant's limit that has refused the request, if one has.
        limit: Option<Box<ExceededLimit>>,
    }

    /// A limit that a request would exceed.
    struct ExceededLimit {
        /// Its name, such as `topics`.
        name: String,
        /// Its value.
        value: u64,
    }
}

impl Code {
    pub fn status(self) -> u16 {
        match self {
            Self::Invalid => 400,
            Self::Unauthenticated => 401,
            Self::Forbidden => 403,
            Self::NotFound => 404,
            Self::MethodNotAllowed => 405,
            Self::Conflict | Self::NoStore | Self::Behind => 409,
            Self::TooLarge => 413,
            Self::UnsupportedMediaType => 415,
            Self::SourceUnavailable => 424,
            Self::Unavailable => 503,
        }
    }

    /// A problem of this kind.
    pub fn because(self, detail: impl fmt::Display) -> Problem {
        Problem {
            r#type: format!("urn:strandline:problem:{}", self.word()),
            title: self.word().replace('_', " "),
            status: self.status(),
            detail: detail.to_string(),
            code: self,
            limit: None,
        }
    }

    /// Whether the guard has refused the request.
    pub fn is_refusal(self) -> bool {
        matches!(self, Self::Unauthenticated | Self::Forbidden)
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.detail)
    }
}

impl std::error::Error for Problem {}
