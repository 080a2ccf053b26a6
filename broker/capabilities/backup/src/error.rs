//! Errors of restores and restore points.

use std::io;
use std::path::PathBuf;

use strandline_log::{AppendError, LogError};
use strandline_metadata::{MetadataError, ProposeError, StaleMetadata};
use strandline_protocol::record_batch::BatchError;
use strandline_tiering::{StoreFaultClass, TierError};
use thiserror::Error;

/// Why a restore failed.
#[derive(Debug, Error)]
pub enum RestoreError {
    /// The store failed, or an object in it is damaged.
    #[error("{}", .0.explain())]
    Store(#[from] TierError),
    /// A listing failed.
    #[error("cannot list the object store: {0}")]
    List(#[from] object_store::Error),
    /// There is no point that could be restored.
    #[error("{0}")]
    NoPoint(String),
    /// A read-only replica lacks the logins or ACLs of its cluster.
    #[error("{0}")]
    Unsecured(String),
    /// The data directory already contains data.
    #[error(
        "`{}` already contains data: delete it if it is no longer needed, or choose another \
         directory",
        .0.display()
    )]
    NotEmpty(PathBuf),
    /// Another restore is writing to the data directory.
    #[error("another restore into `{}` is running", .0.display())]
    Running(PathBuf),
    /// The partition that was being recovered has got a leader.
    #[error("the partition has a leader by now")]
    Superseded,
    /// The metadata rejected a change.
    #[error("the metadata change was rejected: {0}")]
    Refused(#[from] ProposeError),
    /// The data directory cannot be written.
    #[error("cannot write to `{}`: {source}", path.display())]
    Directory {
        /// The path that could not be written.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The journal cannot be written.
    #[error("cannot write the journal: {0}")]
    Log(#[from] LogError),
    /// A batch of the backup is refused.
    #[error("a batch in the store cannot be restored: {0}")]
    Append(#[from] AppendError),
    /// A batch of the backup is damaged.
    #[error("a batch in the store is damaged: {0}")]
    Batch(#[from] BatchError),
    /// The metadata cannot be read or written.
    #[error("cannot restore the metadata: {0}")]
    Metadata(#[from] MetadataError),
}

/// Why a restore point could not be created.
#[derive(Debug, Error)]
pub enum RestorePointError {
    /// The store fails.
    #[error("{}", .0.explain())]
    Store(#[from] TierError),
    /// A broker has not uploaded its newest records.
    #[error("broker {broker} has not uploaded its newest records: {reason}")]
    Broker {
        /// Its id.
        broker: i32,
        /// The reason that it gave.
        reason: String,
    },
    /// Only a complete point was wanted.
    #[error("some partitions have no leader, or could not be uploaded")]
    Incomplete,
    /// The metadata has no snapshot.
    #[error("the metadata cannot be read: {0}")]
    Metadata(#[from] io::Error),
    /// The metadata may be outdated.
    #[error(transparent)]
    Stale(#[from] StaleMetadata),
}

/// Whether the error concerns one missing or damaged object rather than the whole store.
pub(crate) fn is_damage(error: &TierError) -> bool {
    let is_missing = error.store_class() == Some(StoreFaultClass::NotFound);
    is_missing || matches!(error, TierError::Corrupt { .. } | TierError::ObjectMissing { .. })
}
