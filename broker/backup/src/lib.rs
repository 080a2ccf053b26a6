//! The bucket is the backup: what a restore needs beside the segments, and the restore itself.
//!
//! ```text
//! running broker:  newest records ──TailUploads──> tail objects
//!                  metadata, ends ──RestorePoints──> restore points, each after the tails that belong to it
//! empty machine:   restore point + segments + tails ──restore──> data directory of a broker
//! another machine: the same, again and again ──ReadOnlyReplica──> logs that consumers read
//! ```
//!
//! A restore point is one cut through the cluster (I22): the metadata up to an entry, and every record that was
//! acknowledged before the brokers had applied it.

mod cluster_copy;
mod deleted_tails;
mod log_restore;
mod newer_segments;
mod read_only;
mod records;
mod restore;
mod restore_points;
mod segments_alone;
mod stored_topics;
mod tail_index;
mod tail_uploads;
mod tier_move;
mod transactions;

pub use read_only::{FollowedManifests, ReadOnlyOptions, ReadOnlyReplica, check_directory};
pub use restore::{Progress, Restore, RestoreError, Restored, RestoredTopic, UNFINISHED, date};
pub use restore_points::{RestorePointError, RestorePoints, RestorePointsOptions};
pub use stored_topics::{
    StoredTopic, StoredTopicError, StoredTopics, StoredTopicsOptions, TopicName,
};
pub use tail_uploads::TailUploads;
pub use tier_move::{TierMove, TierMoveError};
