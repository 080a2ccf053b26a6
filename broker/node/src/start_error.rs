//! Errors of a start.

use std::path::PathBuf;

use strandline_carrier::CarrierStoreError;
use strandline_log::LogError;
use strandline_metadata::{MetadataError, ProposeError};
use strandline_replica::tier::TierOpenError;
use strandline_tiering::TierError;

/// Why a node did not start. Each message is one line, with a hint if possible.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The data directory cannot be used.
    #[error("cannot write to the data directory `{}`", dir.display())]
    Directory { dir: PathBuf, source: std::io::Error },
    /// A restore into the data directory was interrupted.
    #[error(
        "the restore into `{}` is not complete: run `strandline cluster restore` again",
        dir.display()
    )]
    UnfinishedRestore { dir: PathBuf },
    /// The data directory is that of a read-only replica and this is none, or the other way round.
    #[error("{0}")]
    Role(String),
    /// A restored broker would delete by default what its former cluster kept.
    #[error("{0}")]
    Retention(String),
    /// The audit log cannot be opened.
    #[error("cannot open the audit log (audit.file)")]
    Audit(#[source] std::io::Error),
    /// A setting would give rights to nobody, or to others than it names.
    #[error("{0}")]
    Security(String),
    #[error("{0}")]
    Telemetry(String),
    /// An address cannot be listened on.
    #[error("{0}")]
    Listen(String),
    /// The broker cannot take part in a cluster.
    #[error("{0}")]
    Cluster(String),
    /// The store where brokers meet cannot be used.
    #[error("cluster.join `{url}`: {}", error.explain())]
    JoinStore { url: String, error: TierError },
    #[error("cluster.id must be 22 characters long, in Kafka's format for ids")]
    ClusterId,
    /// The metadata cannot be opened.
    #[error(transparent)]
    Metadata(#[from] MetadataError),
    /// The journal cannot be opened, or cannot apply the metadata.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The metadata is older than the journal.
    #[error(
        "the journal has applied metadata entry {needed}, but the metadata directory ends at \
         {has}: it was replaced by an older copy; restore both from the same point in time"
    )]
    MetadataBehind {
        /// The highest index that the journal has applied.
        needed: u64,
        /// The highest index of the metadata.
        has: u64,
    },
    #[error("cannot register with the cluster: {0}")]
    Register(ProposeError),
    /// The object store cannot be used.
    #[error(transparent)]
    Tier(#[from] TierOpenError),
    /// The bucket for replication cannot be used.
    #[error(transparent)]
    ReplicationStore(#[from] CarrierStoreError),
    /// A task of the start panicked.
    #[error("internal error: {0}")]
    Panicked(String),
}
