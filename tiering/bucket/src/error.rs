//! The errors of this crate.

use thiserror::Error;

/// Why a request failed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum BucketError {
    /// A retention period or a legal hold protects a version.
    #[error(
        "the bucket has Object Lock, and refuses to delete a version of `{key}`: wait for the end \
         of its retention, or lift it, and check the right s3:DeleteObjectVersion"
    )]
    Locked {
        /// The object.
        key: String,
    },
    /// The credentials lack a right.
    #[error("the bucket denies {action}: grant this right")]
    Denied {
        /// The name of the right in IAM.
        action: &'static str,
    },
    /// The bucket does not exist.
    #[error("the bucket does not exist")]
    NoBucket,
    /// The store does not implement the request.
    #[error("the store does not support {action}")]
    Unsupported {
        /// What was tried.
        action: &'static str,
    },
    /// Anything else. Another attempt may succeed.
    #[error("{action} has failed: {reason}")]
    Failed {
        /// What was tried.
        action: &'static str,
        /// The error of the store or of the client.
        reason: String,
    },
}

impl BucketError {
    /// A failure whose reason is `error` with all its causes.
    pub(crate) fn failed(action: &'static str, error: &dyn std::error::Error) -> Self {
        let causes = std::iter::successors(Some(error), |error| error.source());
        let reason = causes.map(ToString::to_string).collect::<Vec<_>>().join(": ");
        Self::Failed { action, reason }
    }
}
