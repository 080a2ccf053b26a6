//! Errors of opening the metadata and of proposing commands.

use std::io;
use std::path::{Path, PathBuf};

use strandline_protocol::ErrorCode;
use strandline_protocol::codec::Uuid;

use crate::level::{self, UnsupportedLevel};
use crate::outcome::Refusal;

/// No leader has confirmed that this node's image is current. It can be tried again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the metadata quorum does not respond, so this broker's metadata may be outdated")]
pub struct StaleMetadata;

/// Why [`Metadata::start`](crate::Metadata::start) failed. Each message is one line that says what
/// to do where that is known.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum MetadataError {
    /// Another process uses the directory.
    #[error("metadata directory `{}` is in use by another process", dir.display())]
    InUse {
        /// The directory.
        dir: PathBuf,
    },
    /// The files could not be read or written, or are damaged.
    #[error("cannot open the metadata in `{}`", dir.display())]
    Io {
        /// The directory.
        dir: PathBuf,
        /// The error of the system.
        source: io::Error,
    },
    /// The log begins after what the snapshot holds.
    #[error(
        "the metadata log in `{}` begins at entry {first}, but no snapshot covers the earlier \
         entries: restore the snapshot from a copy", dir.display()
    )]
    SnapshotMissing {
        /// The directory.
        dir: PathBuf,
        /// First entry of the log.
        first: u64,
    },
    /// Written by a build of another level.
    #[error(transparent)]
    Level(#[from] UnsupportedLevel),
    /// The cluster must be migrated before this build can serve it, and that is not permitted.
    #[error(
        "the metadata is at level {level}, but this version runs only at level {} or higher. Either \
         stop all brokers and start them with metadata.migrate=true, which cannot be undone, or \
         first upgrade one broker at a time to 0.9.0 and run `strandline cluster upgrade \
         --finalize`. If the other brokers have done that already, start this one with 0.9.0 once. \
         Until then, the former version can still use this data directory; see \
         docs/operations/upgrades.md",
        level::RUNNABLE_MIN
    )]
    Outdated {
        /// The level in the directory.
        level: i32,
    },
    /// A node that started to migrate refuses the previous release, which a rollback would need.
    #[error(
        "the cluster is at level {0} already, and needs no migration. This broker has caught up \
         with it; start it again"
    )]
    NothingToMigrate(i32),
    /// The directory belongs to another cluster.
    #[error("the metadata belongs to cluster {found}, not to cluster {expected}")]
    ForeignCluster {
        /// Cluster id in the metadata.
        found: Uuid,
        /// Cluster id that was asked for.
        expected: Uuid,
    },
    /// The directory belongs to another node.
    #[error("the metadata belongs to node {found}, not to node {expected}")]
    ForeignNode {
        /// Node id in the log.
        found: u64,
        /// Node id that was asked for.
        expected: u64,
    },
    /// The cluster has removed this node.
    #[error(
        "broker {node} was removed from its cluster. This machine can join again as a new broker: start it with an empty \
         data directory, and with a node.id that was never used, or without node.id if cluster.join names an object store"
    )]
    Removed {
        /// The node.
        node: u64,
    },
    /// The node was drained and then removed from its slot, so nothing in its directory is needed.
    #[error("broker {node} was drained and removed from its cluster")]
    Drained {
        /// The node.
        node: u64,
    },
    /// The cluster does not want this node.
    #[error("the cluster rejected this node: {0}")]
    Refused(String),
    /// An empty directory without members to join.
    #[error(
        "the data directory is empty: list brokers of the cluster in cluster.join, or create a \
         new cluster with `strandline cluster init`"
    )]
    NothingToJoin,
    /// The node cannot be elected without others, and has no link to them.
    #[error(
        "this broker belongs to a cluster of several, and cannot start without cluster.listener"
    )]
    NeedsPeers,
    /// The Raft group could not be started.
    #[error("cannot start the metadata group: {0}")]
    Raft(String),
    /// The first command was not accepted.
    #[error("cannot initialize the cluster")]
    Init(#[source] ProposeError),
    /// The command that raises an outdated level was not accepted.
    #[error("cannot migrate the metadata")]
    Migration(#[source] ProposeError),
}

impl MetadataError {
    /// The error for files in `dir` that cannot be opened.
    pub(crate) fn opening(dir: &Path, source: io::Error) -> Self {
        match source.get_ref().and_then(|error| error.downcast_ref::<UnsupportedLevel>()) {
            Some(unsupported) => Self::Level(*unsupported),
            None => Self::Io { dir: dir.to_path_buf(), source },
        }
    }
}

/// Why a command was not applied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ProposeError {
    /// `apply` refused it. Nothing was changed.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// It is larger than an entry may be. Nothing was changed.
    #[error("the command of {bytes} bytes exceeds the maximum size of a metadata entry")]
    TooLarge {
        /// Bytes that it would take.
        bytes: usize,
    },
    /// Brokers of an older version may be in the cluster, which do not know the command. Nothing was changed.
    #[error(
        "this operation requires metadata level {needed}, but the cluster is at level {level}: \
         upgrade all brokers, then run `strandline cluster upgrade --finalize`"
    )]
    Level {
        /// The level that has the command.
        needed: i32,
        /// The level of the cluster.
        level: i32,
    },
    /// The disk has no space for larger metadata. Nothing was changed; it can be tried again.
    #[error(
        "the disk has no space for more metadata: delete groups, topics or data, or enlarge the \
         disk"
    )]
    NoSpace,
    /// A majority did not agree in time. Whether the command is carried out is unknown; it can be tried again.
    #[error("the metadata group did not respond in time")]
    TimedOut,
    /// The metadata group stops or has stopped; whether the command was carried out is unknown.
    #[error("the metadata group has stopped")]
    Stopped,
}

impl ProposeError {
    /// Kafka's code for it.
    pub fn error_code(&self) -> ErrorCode {
        match self {
            Self::Refused(refusal) => refusal.error_code(),
            Self::TooLarge { .. } => ErrorCode::InvalidRequest,
            Self::Level { .. } => ErrorCode::UnsupportedVersion,
            Self::NoSpace => ErrorCode::KafkaStorageError,
            Self::TimedOut => ErrorCode::RequestTimedOut,
            Self::Stopped => ErrorCode::BrokerNotAvailable,
        }
    }

    /// What `apply` said.
    pub fn refusal(&self) -> Option<Refusal> {
        match self {
            Self::Refused(refusal) => Some(*refusal),
            _ => None,
        }
    }
}

/// Why the log still has its former entries.
#[derive(Debug, thiserror::Error)]
pub enum LogErasureError {
    /// The open chunk cannot be filled.
    #[error("the disk is too full")]
    NoSpace,
    /// The directory cannot be read or changed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The node has stopped.
    #[error("the metadata has stopped")]
    Stopped,
}
