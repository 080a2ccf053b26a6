//! Backup and restore with the object store: the objects that a restore needs in addition to the
//! segments, and the restore itself.
//!
//! ```text
//! running broker:  newest records ──TailUploads──> tail objects
//!                  metadata, ends ──RestorePoints──> restore points, each written after its tails
//!                  what no point or manifest needs ──Collection──> deleted
//! empty machine:   restore point + segments + tails ──restore──> data directory of a broker
//! lost replicas:   the best remaining log + tails ──PartitionRecovery──> a new leader
//! another machine: the same, continuously ──ReadOnlyReplica──> logs that consumers read
//! ```
//!
//! A restore point is a consistent cut through the cluster (I22): the metadata up to one entry, and
//! every record that was acknowledged before the brokers applied that entry. [`Drills`] check that
//! it can be restored, and [`LineageCheck`] that the cluster is not older than it.

mod collect;
mod error;
#[cfg(test)]
mod histories_test;
mod points;
mod records;
mod recovery;
mod restore;
mod store;
mod tails;
mod verify;

pub use collect::collection::{Collection, Root, RootKind};
pub use collect::roots::erased_in;
pub use error::{RestoreError, RestorePointError};
pub use points::last_backup::LastBackup;
pub use points::lineage::LineageCheck;
pub use points::point_reader::{date, point_date, point_metadata};
pub use points::restore_points::{Effort, RestorePoints, Taken};
pub use points::retention::{FormerSetting, Retention};
pub use points::store_service::StoreService;
pub use points::table_states::TableStates;
pub use recovery::{PartitionRecovery, RecoveryOptions};
pub use restore::access_changes::AccessChanges;
pub use restore::admission::Admission;
pub use restore::cluster_restore::{
    PlannedRestore, Progress, Restore, Restored, RestoredTopic, SUPERSEDED, UNFINISHED,
};
pub use restore::copy_guard::CopyGuard;
pub use restore::read_only::{
    FollowedManifests, ReadOnlyOptions, ReadOnlyReplica, check_directory,
};
pub use restore::retention_guard::check_restored_retention;
pub use restore::stored_topics::{
    StoredTopic, StoredTopicError, StoredTopics, StoredTopicsOptions, TopicName, undo_period,
};
pub use restore::table_check::table_warnings;
pub use restore::tenant_restore::{TenantRestoration, TenantRestoreError};
pub use store::bucket_watch::{BucketWatch, transitions};
pub use store::health::StoreHealth;
pub use store::tier_move::{TierMove, TierMoveError};
use strandline_metadata::EPOCHS_PER_LIFE;
pub use tails::tail_copies::TailCopies;
pub use tails::tail_uploads::TailUploads;
pub use verify::completeness::Completeness;
pub use verify::copy_drill::CopyDrill;
pub use verify::drill::{DrillWatch, Drills};
pub use verify::stored_cluster::{StoredCluster, StoredPartition, StoredState, Verified};
pub use verify::verification::{scrub_tails, verify};

const _: () = assert!(EPOCHS_PER_LIFE == strandline_tiering::EPOCHS_PER_LIFE);

/// A leader epoch, and the later ones of the same life.
fn life_epochs(leader_epoch: i32) -> std::ops::Range<i32> {
    leader_epoch..(leader_epoch / EPOCHS_PER_LIFE + 1).saturating_mul(EPOCHS_PER_LIFE)
}
