//! Errors of the links between nodes.

use std::path::PathBuf;

use strandline_protocol::codec::CodecError;

/// An error of a link. Each message is one line.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum LinkError {
    /// No address of the node is known.
    #[error("no address of node {0} is known")]
    Unknown(u64),
    /// The node does not answer, or the connection broke.
    #[error("{0}")]
    Lost(String),
    /// The response did not arrive in time.
    #[error("the request timed out")]
    TimedOut,
    /// One of the two nodes refused the other, because certificate, cluster or version do not
    /// match.
    #[error("{0}")]
    Refused(String),
    /// A frame is too large or malformed.
    #[error("invalid frame: {0}")]
    Frame(String),
    /// The certificates cannot be used.
    #[error("cannot use the certificates in `{}`: {reason}", dir.display())]
    Certificates {
        /// The directory.
        dir: PathBuf,
        /// What is wrong.
        reason: String,
    },
    /// The authority that issues certificates cannot be used.
    #[error("cannot use the certificate authority of the cluster: {0}")]
    Authority(String),
    /// An address cannot be listened on.
    #[error("cannot listen on {address} for other brokers: {reason}")]
    Listen {
        /// The address.
        address: String,
        /// What the system said.
        reason: String,
    },
}

impl From<CodecError> for LinkError {
    fn from(error: CodecError) -> Self {
        Self::Frame(error.to_string())
    }
}

impl LinkError {
    /// A malformed frame, with its cause.
    pub fn frame(error: impl std::fmt::Display) -> Self {
        Self::Frame(error.to_string())
    }

    /// A request that gets no response, with its cause.
    pub fn lost(error: impl std::fmt::Display) -> Self {
        Self::Lost(error.to_string())
    }
}
