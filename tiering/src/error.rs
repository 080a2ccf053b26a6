//! Errors of the tier, classified by what the caller must do about them.
//!
//! A store reports failures as HTTP statuses, XML bodies and operating system errors. They are
//! classified once, in [`crate::store::classify`], into [`StoreFaultClass`]; everything above works
//! with classes, and [`TierError::explain`] turns one into a sentence for operators.

use std::sync::Arc;

use strandline_protocol::TopicPartition;
use strandline_protocol::invariant::Violation;

/// Kinds of errors, by what the caller should do about them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ErrorKind {
    /// The store or the metadata did not respond in time or asked us to slow down: try again later.
    Retriable,
    /// The leader epoch is no longer the current one: stop acting for this partition.
    Fenced,
    /// Another change of the manifest came first: read the state again and decide again.
    Conflict,
    /// The offset, argument or setting is wrong: trying again does not help.
    Invalid,
    /// Stored bytes do not match their checksum or format: never serve them, look for another copy.
    Corrupt,
    /// Credentials, permissions, bucket, region or endpoint have to be corrected; retrying
    /// meanwhile is harmless.
    Misconfigured,
}

/// Classes of store failures, as a person would name the cause.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum StoreFaultClass {
    /// No credentials were found in the environment, profile or instance metadata.
    CredentialsMissing,
    /// The access key is unknown, the secret does not match it, or the token has expired.
    CredentialsWrong,
    /// The credentials are valid and may not do this.
    AccessDenied,
    /// The bucket does not exist.
    BucketMissing,
    /// The bucket lives in another region than the one that signs the requests.
    WrongRegion,
    /// The clock of this machine and that of the store are too far apart for signatures to hold.
    ClockSkew,
    /// Name resolution, connection or TLS failed.
    Unreachable,
    /// The store limits the request rate (503 SlowDown, 429).
    SlowDown,
    /// The store reported an internal error (5xx).
    ServerError,
    /// No answer in time; for a write the outcome is unknown.
    Timeout,
    /// The object does not exist.
    NotFound,
    /// A conditional write found the object already there, or changed.
    Exists,
    /// The device of a directory store is full.
    StoreFull,
    /// The directory store may not be read or written by this user.
    PermissionDenied,
    /// The response was shorter than the requested range, or was cut off.
    Truncated,
    /// The object is in a storage class from which it has to be restored first.
    Archived,
    /// The KMS key of the bucket is disabled, or may not be used.
    EncryptionKey,
    /// The identity service of Google or Azure did not issue a token. That is usual in the first
    /// seconds of a pod.
    NoToken,
    /// Anything else.
    Other,
}

impl StoreFaultClass {
    /// All classes, for metrics that show zeroes.
    pub const ALL: [Self; 19] = [
        Self::CredentialsMissing,
        Self::CredentialsWrong,
        Self::AccessDenied,
        Self::BucketMissing,
        Self::WrongRegion,
        Self::ClockSkew,
        Self::Unreachable,
        Self::SlowDown,
        Self::ServerError,
        Self::Timeout,
        Self::NotFound,
        Self::Exists,
        Self::StoreFull,
        Self::PermissionDenied,
        Self::Truncated,
        Self::Archived,
        Self::EncryptionKey,
        Self::NoToken,
        Self::Other,
    ];

    /// The class as a metric label.
    pub fn label(self) -> &'static str {
        match self {
            Self::CredentialsMissing => "credentials_missing",
            Self::CredentialsWrong => "credentials_wrong",
            Self::AccessDenied => "access_denied",
            Self::BucketMissing => "bucket_missing",
            Self::WrongRegion => "wrong_region",
            Self::ClockSkew => "clock_skew",
            Self::Unreachable => "unreachable",
            Self::SlowDown => "slow_down",
            Self::ServerError => "server_error",
            Self::Timeout => "timeout",
            Self::NotFound => "not_found",
            Self::Exists => "exists",
            Self::StoreFull => "store_full",
            Self::PermissionDenied => "permission_denied",
            Self::Truncated => "truncated",
            Self::Archived => "archived",
            Self::EncryptionKey => "encryption_key",
            Self::NoToken => "no_token",
            Self::Other => "other",
        }
    }

    /// True if the store did not respond. That is slow, and likely to recur with the next request.
    pub(crate) fn is_unresponsive(self) -> bool {
        matches!(self, Self::Unreachable | Self::Timeout)
    }

    /// True if the same request may succeed later, with nothing changed.
    pub fn is_outage(self) -> bool {
        self.is_unresponsive()
            || matches!(self, Self::SlowDown | Self::ServerError | Self::Truncated | Self::NoToken)
    }

    /// True if an operator has to change something before it can work.
    pub fn needs_operator(self) -> bool {
        matches!(
            self,
            Self::CredentialsMissing
                | Self::CredentialsWrong
                | Self::AccessDenied
                | Self::BucketMissing
                | Self::WrongRegion
                | Self::ClockSkew
                | Self::EncryptionKey
                | Self::PermissionDenied
        )
    }
}

/// One failed request to the store.
#[derive(Debug, Clone, thiserror::Error)]
#[error("failed to {operation} `{key}`: {}", class.label())]
pub struct StoreFault {
    /// The cause.
    pub class: StoreFaultClass,
    /// What was tried: `put`, `get`, `list`, `delete`, ...
    pub operation: &'static str,
    /// The object or prefix.
    pub key: String,
    /// The error of the store's client.
    #[source]
    pub source: Arc<dyn std::error::Error + Send + Sync>,
}

/// Any failure of the tier. Cheap to clone, because concurrent readers share one failed request.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum TierError {
    /// The operation was refused, and the partition has to stop on this broker.
    #[error(transparent)]
    Violation(#[from] Violation),
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreFault),
    /// Stored bytes failed a checksum or a format rule. They were not served.
    #[error("corrupt {what} in `{key}`: {detail}")]
    Corrupt {
        /// Which part: `footer`, `page`, `block 17`, `batch`.
        what: String,
        /// The object.
        key: String,
        /// What was expected and what was found.
        detail: String,
    },
    /// The offset is not in the tier: below the log start or at or above the tiered end.
    #[error(
        "offset `{offset}` of `{tp}` is not tiered: log start `{log_start_offset}`, tiered end \
         `{tiered_end_offset}`"
    )]
    NotTiered {
        /// The partition.
        tp: TopicPartition,
        /// The requested offset.
        offset: i64,
        /// First retained offset.
        log_start_offset: i64,
        /// End of the tiered range, exclusive.
        tiered_end_offset: i64,
    },
    /// The manifest has no entry for an offset that it should cover.
    #[error("manifest of `{tp}` has a hole at offset `{offset}`")]
    Hole {
        /// The partition.
        tp: TopicPartition,
        /// The first offset that is not covered.
        offset: i64,
    },
    /// The manifest was changed concurrently; nothing was committed.
    #[error("manifest of `{tp}` is no longer at version `{expected_version}`")]
    Conflict {
        /// The partition.
        tp: TopicPartition,
        /// The version the change was based on.
        expected_version: i64,
    },
    /// This broker no longer leads the partition.
    #[error("leader epoch `{leader_epoch}` of `{tp}` is fenced")]
    Fenced {
        /// The partition.
        tp: TopicPartition,
        /// The epoch that was used.
        leader_epoch: i32,
    },
    /// The metadata did not answer a commit; it may or may not have happened.
    #[error("manifest commit of `{tp}` has an unknown outcome: {reason}")]
    CommitUnknown {
        /// The partition.
        tp: TopicPartition,
        /// Why.
        reason: String,
    },
    /// The metadata did not commit a change that concerns the whole store.
    #[error("the metadata quorum did not respond: {0}")]
    Metadata(String),
    /// A segment does not continue the tiered range.
    #[error(
        "segment `[{base_offset}, {end_offset})` does not continue `{tp}` at `{expected_offset}`"
    )]
    NotContiguous {
        /// The partition.
        tp: TopicPartition,
        /// Base of the segment.
        base_offset: i64,
        /// End of the segment, exclusive.
        end_offset: i64,
        /// Where the tiered range ends.
        expected_offset: i64,
    },
    /// The local segment could not be read for upload.
    #[error("failed to read the local segment at `{base_offset}`: {reason}")]
    Source {
        /// Base of the segment.
        base_offset: i64,
        /// Why.
        reason: String,
    },
    /// The prefix of the store belongs to another cluster.
    #[error("`{location}` belongs to cluster `{owner}`, this is cluster `{cluster}`")]
    PrefixOwned {
        /// The store.
        location: String,
        /// The cluster id found in the owner object.
        owner: String,
        /// Our own cluster id.
        cluster: String,
    },
    /// Another broker of this cluster writes under the prefix, or did a moment ago.
    #[error("another broker of this cluster writes to `{location}`")]
    PrefixInUse {
        /// The store.
        location: String,
        /// How long it has to be silent before this broker takes over.
        left: std::time::Duration,
    },
    /// The metadata refers to objects, and this is not the store that holds them.
    #[error("`{location}` is not the store that holds the history of this cluster")]
    StoreReplaced {
        /// The store.
        location: String,
        /// It has no owner object, as an unmounted directory or a new bucket.
        empty: bool,
    },
    /// The store has a newer history of this cluster than the metadata.
    #[error("the object store has a newer history than this cluster")]
    StoreAhead,
    /// The store does not have an object that a manifest refers to.
    #[error("object `{key}` of `{tp}` is missing in the store")]
    ObjectMissing {
        /// The partition.
        tp: TopicPartition,
        /// The object.
        key: String,
    },
    /// A location, option or record that cannot be used.
    #[error("{0}")]
    Invalid(String),
    /// A record was written by a newer version than this binary reads.
    #[error("`{key}` has format version `{found}`, this binary reads up to `{supported}`")]
    FormatFromTheFuture {
        /// The object.
        key: String,
        /// Version found.
        found: i32,
        /// Highest version read.
        supported: i32,
    },
    /// The tier is shutting down.
    #[error("the tier is closed")]
    Closed,
}

impl From<strandline_bucket::BucketError> for TierError {
    fn from(error: strandline_bucket::BucketError) -> Self {
        Self::Invalid(error.to_string())
    }
}

impl TierError {
    /// Builds a corruption error.
    pub fn corrupt(
        what: impl Into<String>,
        key: impl std::fmt::Display,
        detail: impl Into<String>,
    ) -> Self {
        Self::Corrupt { what: what.into(), key: key.to_string(), detail: detail.into() }
    }

    /// What the caller should do.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Store(fault) if fault.class.needs_operator() => ErrorKind::Misconfigured,
            Self::Store(fault) if fault.class == StoreFaultClass::NotFound => ErrorKind::Corrupt,
            Self::Store(_)
            | Self::CommitUnknown { .. }
            | Self::Metadata(_)
            | Self::Closed
            | Self::Source { .. }
            | Self::PrefixInUse { .. } => ErrorKind::Retriable,
            Self::Corrupt { .. }
            | Self::Hole { .. }
            | Self::ObjectMissing { .. }
            | Self::FormatFromTheFuture { .. } => ErrorKind::Corrupt,
            Self::Conflict { .. } => ErrorKind::Conflict,
            Self::Fenced { .. } => ErrorKind::Fenced,
            Self::NotTiered { .. }
            | Self::NotContiguous { .. }
            | Self::Invalid(_)
            | Self::Violation(_) => ErrorKind::Invalid,
            Self::PrefixOwned { .. } | Self::StoreReplaced { .. } | Self::StoreAhead => {
                ErrorKind::Misconfigured
            }
        }
    }

    /// True if the cause is the store or its ownership, so that the error lasts until that is
    /// fixed.
    pub(crate) fn is_about_store(&self) -> bool {
        !self.is_archived()
            && matches!(
                self,
                Self::Store(_)
                    | Self::PrefixOwned { .. }
                    | Self::PrefixInUse { .. }
                    | Self::StoreReplaced { .. }
                    | Self::StoreAhead
                    | Self::ObjectMissing { .. }
            )
    }

    /// The class of the store failure, if that is what happened.
    pub fn store_class(&self) -> Option<StoreFaultClass> {
        match self {
            Self::Store(fault) => Some(fault.class),
            _ => None,
        }
    }

    /// True if an object exists, but is archived. The rest of the store is not affected.
    pub fn is_archived(&self) -> bool {
        self.store_class() == Some(StoreFaultClass::Archived)
    }

    /// Whether an object is damaged, lost or archived, so that another attempt would not help.
    pub(crate) fn is_unreadable(&self) -> bool {
        self.kind() == ErrorKind::Corrupt || self.is_archived()
    }

    /// One word for what went wrong, to tell causes apart.
    pub fn cause(&self) -> &'static str {
        match (self, self.kind()) {
            (Self::Store(fault), _) => fault.class.label(),
            (Self::PrefixOwned { .. }, _) => "prefix_owned",
            (Self::PrefixInUse { .. }, _) => "prefix_in_use",
            (Self::StoreReplaced { .. }, _) => "store_replaced",
            (Self::StoreAhead, _) => "store_ahead",
            (Self::ObjectMissing { .. }, _) => "object_missing",
            (_, ErrorKind::Retriable) => "retriable",
            (_, ErrorKind::Fenced) => "fenced",
            (_, ErrorKind::Conflict) => "conflict",
            (_, ErrorKind::Invalid) => "invalid",
            (_, ErrorKind::Corrupt) => "corrupt",
            (_, ErrorKind::Misconfigured) => "misconfigured",
        }
    }

    /// What happened, why, and what to do next, for operators.
    pub fn explain(&self) -> String {
        match self {
            Self::Store(fault) => explain_store(fault),
            Self::PrefixOwned { location, owner, cluster } => format!(
                "{location} already holds the history of cluster {owner}, and this is cluster \
                 {cluster}. Two clusters cannot share a prefix: use another prefix for this one. \
                 If the other cluster is lost, `strandline cluster restore` restores it into an \
                 empty data directory"
            ),
            Self::PrefixInUse { location, left } => format!(
                "another broker of this cluster writes to {location}, or did until a moment ago. \
                 If this broker runs on a copy of its data directory or a clone of its disk, stop \
                 one of the two. If the other broker is gone, this one takes over in {} s",
                left.as_secs()
            ),
            Self::StoreReplaced { location, empty } => format!(
                "{location} {}, and the metadata refers to objects elsewhere. Nothing is uploaded \
                 and no local data is deleted. Mount or restore the right store, and tiering \
                 resumes automatically. `strandline tier recover` undoes deletions in a versioned \
                 bucket. If its objects are permanently lost, run `strandline tier adopt`",
                if *empty {
                    "has no owner object, like an unmounted directory or a new bucket"
                } else {
                    "is not the store that this cluster wrote to, or the cluster was restored \
                     from it by another broker (in that case, stop this broker)"
                }
            ),
            Self::StoreAhead => format!(
                "{self}, whose data directories are older copies. Nothing is uploaded, and \
                 partitions with newer records in the store reject writes. To continue with the \
                 newer history, stop all brokers and run `strandline cluster restore` in an empty \
                 data directory. To continue with this older one, run `strandline tier adopt \
                 --execute`. If the original brokers are still running, stop this copy"
            ),
            Self::ObjectMissing { tp, key } => format!(
                "{key} of {tp} is missing in the store although the manifest refers to it. It is \
                 restored from another copy, if there is one"
            ),
            Self::Corrupt { what, key, detail } => format!(
                "{what} of {key} is damaged ({detail}). It was not served, and is restored from \
                 another copy, if there is one"
            ),
            Self::FormatFromTheFuture { .. } => {
                format!(
                    "{self}: it was written by a newer release. Run that release or a later one"
                )
            }
            other => root_cause(other),
        }
    }
}

fn explain_store(fault: &StoreFault) -> String {
    let detail = root_cause(fault);
    let advice = match fault.class {
        StoreFaultClass::CredentialsMissing => {
            "no credentials for the object store were found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or \
             AWS_PROFILE, or give the instance a role"
        }
        StoreFaultClass::CredentialsWrong => {
            "the object store does not accept the credentials: check the access key, its secret and whether the \
             token has expired"
        }
        StoreFaultClass::AccessDenied => {
            "the credentials lack a permission: allow GetObject, PutObject, DeleteObject, \
             AbortMultipartUpload and ListBucket on the bucket and prefix (Google: Storage Object \
             User; Azure: Storage Blob Data Contributor)"
        }
        StoreFaultClass::BucketMissing => {
            "the bucket does not exist: create it, or correct its name"
        }
        StoreFaultClass::WrongRegion => {
            "the bucket is in another region: add ?region=... to the location"
        }
        StoreFaultClass::ClockSkew => {
            "the clocks of this machine and of the object store differ by more than 15 minutes: synchronise them"
        }
        StoreFaultClass::Unreachable => {
            "the object store cannot be reached: check the endpoint, name resolution and network. \
             A running broker continues to accept records and to serve local data, and uploads \
             resume automatically"
        }
        StoreFaultClass::SlowDown => "the object store limits the request rate; uploads slow down",
        StoreFaultClass::ServerError => {
            "the object store reported an internal error; the request is retried"
        }
        StoreFaultClass::Timeout => {
            "the object store did not respond in time; the request is retried"
        }
        StoreFaultClass::NotFound => "a referenced object does not exist",
        StoreFaultClass::Exists => "another writer created or changed the object first",
        StoreFaultClass::StoreFull => {
            "the device of the tier directory is full: free space or move the directory"
        }
        StoreFaultClass::PermissionDenied => {
            "this user has no permission to read or write the tier directory"
        }
        StoreFaultClass::Truncated => {
            "the object store's response was truncated; the request is retried"
        }
        StoreFaultClass::Archived => {
            "the object is archived, and cannot be read until you restore it to another storage \
             class; `strandline tier check` names the rule that archives objects"
        }
        StoreFaultClass::EncryptionKey => {
            "the bucket's KMS key cannot be used: enable it, and allow kms:GenerateDataKey and \
             kms:Decrypt"
        }
        StoreFaultClass::NoToken => {
            "no access token was issued: give the pod or machine an identity, or set \
             GOOGLE_APPLICATION_CREDENTIALS for gs:// or AZURE_STORAGE_ACCOUNT_KEY for az://"
        }
        StoreFaultClass::Other => "the object store returned an unexpected response",
    };
    format!("failed to {} {}: {advice} ({detail})", fault.operation, fault.key)
}

/// The innermost error in the chain holds the store's own message.
fn root_cause(error: &dyn std::error::Error) -> String {
    let mut last = error;
    while let Some(source) = last.source() {
        last = source;
    }
    // Azure indents its XML.
    let mut text = last.to_string().lines().map(str::trim).collect::<Vec<_>>().join(" ");
    if text.len() > 300 {
        text.truncate(text.floor_char_boundary(300));
        text.push_str("...");
    }
    text
}

/// Reads a second time before reporting corruption, because the bytes may have been damaged in transit.
pub(crate) async fn reread_if_corrupt<T, F>(read: impl Fn() -> F) -> Result<T, TierError>
where
    F: Future<Output = Result<T, TierError>>,
{
    match read().await {
        Err(TierError::Corrupt { .. }) => read().await,
        other => other,
    }
}
