//! Errors of requests.

use std::io;

use strandline_protocol::ErrorCode;
use strandline_protocol::codec::CodecError;
use strandline_protocol::record_batch::BatchError;
use thiserror::Error;

/// Error of a request.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ClientError {
    /// No bootstrap broker could be reached.
    #[error("cannot connect to {address}")]
    Connect {
        /// The last address.
        address: String,
        /// Why it failed.
        source: io::Error,
    },
    /// A confined client may not connect to any address of `HOST:PORT`.
    #[error(
        "{0} has no address that the operator allows; ask for it to be added to \
         tenant.link.allowed.addresses"
    )]
    NotAllowed(String),
    /// The connection cannot be encrypted.
    #[error("TLS with {address} failed: {reason}")]
    Tls {
        /// The broker.
        address: String,
        /// Why it failed, and what to do.
        reason: String,
    },
    /// The broker refuses the client, or the client the broker.
    #[error("{mechanism}: {reason}")]
    Authentication {
        /// The SASL mechanism.
        mechanism: &'static str,
        /// Why it failed.
        reason: String,
    },
    /// The connection ended before the response.
    #[error("the broker closed the connection")]
    Closed,
    /// The broker answers with an alert of TLS.
    #[error(
        "the port expects TLS: security.protocol=SSL or SASL_SSL is needed, in a file for --command-config"
    )]
    NoTls,
    /// The broker answered ApiVersions, which needs no login, and closed the connection at the next
    /// request.
    #[error(
        "the broker closed the connection at its first request. If the port needs a login, set security.protocol=SASL_SSL or \
         SASL_PLAINTEXT, sasl.mechanism and sasl.jaas.config in a file for --command-config"
    )]
    NoLogin,
    /// No response in time.
    #[error("no response to {api} within {seconds} s")]
    Timeout {
        /// API that was called.
        api: &'static str,
        /// The limit.
        seconds: u64,
    },
    /// A search by time in this topic has not ended.
    #[error(
        "cannot search {0} by time: the object store or a disk is unavailable or slow; see: \
         strandline status"
    )]
    StoreUnavailable(String),
    /// The response is larger than this client reads, because a batch in it is.
    #[error("the response has {0} bytes, but the limit is 256 MiB, or 16 MiB for a tenant")]
    TooLarge(usize),
    /// The response cannot be decoded.
    #[error("malformed response")]
    Malformed(#[from] CodecError),
    /// What is to be sent is not a batch.
    #[error("invalid batch")]
    InvalidBatch(#[from] BatchError),
    /// Broker and client have no common version of an API.
    #[error("the broker does not support {0} in any version that this client supports")]
    UnsupportedApi(&'static str),
    /// An error code in the response.
    #[error("{what}: {name} ({code})")]
    Kafka {
        /// The operation that failed.
        what: String,
        /// Kafka's error code.
        code: i16,
        /// Kafka's name of the code.
        name: &'static str,
    },
    /// The records at an offset are damaged, and there is no intact copy.
    #[error("{topic}-{partition} is damaged at offset {offset}")]
    Damaged {
        /// Topic of the partition.
        topic: String,
        /// The partition.
        partition: i32,
        /// The requested offset.
        offset: i64,
    },
    /// The response lacks a requested part.
    #[error("the response lacks {0}")]
    Missing(String),
    /// The bootstrap list is not HOST:PORT[,HOST:PORT]...
    #[error("`{0}` is not HOST:PORT")]
    InvalidAddress(String),
}

impl ClientError {
    /// Whether the broker could not read its disk or its object store.
    #[must_use]
    pub fn is_storage_error(&self) -> bool {
        matches!(self, Self::Kafka { code, .. } if *code == ErrorCode::KafkaStorageError.code())
    }

    /// Whether another attempt may succeed: leaders move, and brokers restart.
    #[must_use]
    pub fn is_retriable(&self) -> bool {
        match self {
            // Without a login, the broker may also have stopped.
            Self::Closed | Self::NoLogin | Self::Connect { .. } => true,
            Self::Kafka { code, .. } => ErrorCode::from_code(*code).is_retriable(),
            _ => false,
        }
    }
}
