//! `strandline.level`: which records a cluster may write.
//!
//! This build runs at [`RUNNABLE_MIN`] and above. It only replays and reads what lower levels have
//! stored, and raises them with [`MIGRATION`].

use crate::command::Command;
use crate::records::MigrateLevel;

/// The lowest level that this build reads. Stored data must open forever, so it never changes.
pub const MIN: i32 = 1;

/// The lowest level at which a broker of this build serves: that of the previous release.
pub const RUNNABLE_MIN: i32 = 9;

/// The highest level that this build reads, and writes once it is finalized.
pub const MAX: i32 = 10;

/// Raises a cluster that this build cannot run, and leaves any other as it is.
pub(crate) const MIGRATION: MigrateLevel = MigrateLevel { below: RUNNABLE_MIN, level: MAX };

// Each constant is the level from which a feature is available. A released value must not change.

// `apply` replays old entries by the rules of their level.

/// Partitions can change their replicas.
pub(crate) const REASSIGNMENT: i32 = 2;
/// Pending offsets have their places in the order of commits.
pub(crate) const ORDERED_OFFSETS: i32 = 3;
/// Members of groups are stored with their principals.
pub(crate) const MEMBER_PRINCIPALS: i32 = 3;
/// Replicas leave a partition only when its leader asks for it.
pub(crate) const LEADER_ENDS_REASSIGNMENT: i32 = 3;
/// The metadata has the progress of each broker.
pub(crate) const BROKER_PROGRESS: i32 = 3;
/// The metadata has what a deleted topic needs to come back.
pub(crate) const UNDELETE: i32 = 3;
/// Brokers are registered with their slots.
pub(crate) const SLOTS: i32 = 4;
/// Leader epochs belong to a life of the cluster, which a restore ends.
pub(crate) const CLUSTER_LIVES: i32 = 4;
/// Tenants have plans and limits, and can be erased.
pub(crate) const TENANTS: i32 = 4;
/// Partitions have eligible leader replicas and are recovered from their best copy.
pub(crate) const ELIGIBLE_LEADERS: i32 = 5;
/// Tables, also of deleted topics, track whether a rebuild would change their rows.
pub(crate) const EXACT_TABLE_REBUILDS: i32 = 5;
/// Links remember the topics that have left them.
pub(crate) const LINK_DELETIONS: i32 = 5;
/// Erasing a tenant also clears the ACLs on its resources and the notes of its deleted topics.
pub(crate) const FULL_TENANT_ERASURE: i32 = 5;
/// Topics can be protected.
pub(crate) const PROTECTION: i32 = 6;
/// Deleted topics keep their unclean epochs.
pub(crate) const TABLE_RESTORES: i32 = 6;
/// Each tenant has its own folder for tables.
pub(crate) const TABLE_FOLDERS: i32 = 6;
/// A member of a consumer group can commit its partitions with an earlier epoch.
pub(crate) const ASSIGNMENT_EPOCHS: i32 = 7;
/// A broker can be held, so that it gets neither partitions nor groups.
pub(crate) const HELD_BROKERS: i32 = 7;
/// Protection also refuses to pause uploads, discard stored records or elect unclean leaders.
pub(crate) const FULL_PROTECTION: i32 = 7;
/// A new cluster remembers its first level.
pub(crate) const INITIAL_LEVEL: i32 = 8;
/// With a bucket, the new stored forms of a level wait for its first restore point.
pub(crate) const STORED_LEVEL: i32 = 9;
/// Snapshots name the first entries of the latest terms.
pub(crate) const TERM_STARTS: i32 = 9;

// Forms in the bucket and the journal. Readers compare these with the level of a restore point, and
// writers with `Topology::stored_level`, which stays low for a while after a migration.

/// Objects in the store can be compressed and merged.
pub const PACKED_OBJECTS: i32 = 5;
/// Tail objects are compressed, and several of one partition are uploaded at once.
pub const PACKED_TAILS: i32 = 6;
/// Restore points record which transaction markers were written.
pub const MARKED_PRODUCERS: i32 = 7;
/// The footers of objects hold the log start offset.
pub const FOOTER_LOG_START: i32 = 7;
/// Leaders pack uncompressed batches.
pub const PACKED_BATCHES: i32 = 8;
/// Leaders also pack compacted and linked topics, those with `retention.bytes`, and those of tenants.
pub const PACKING_OF_ALL_TOPICS: i32 = 9;

// Features that wait until an upgrade from the previous release is finalized.

/// A deleted topic keeps its end offsets and those of its groups, for an undelete.
pub const LAST_POSITIONS: i32 = 10;
/// Brokers record in the store that they have stopped with all records uploaded.
pub const CLEAN_STOPS: i32 = 10;
/// The recovery from a lost majority skips the schema ids that it may have assigned.
pub const SKIPPED_SCHEMA_IDS: i32 = 10;
/// A new topic without a replication factor wants three replicas, and gains them when brokers join.
pub const DEFAULT_REPLICAS: i32 = 10;
/// Topics that are older than the bucket are tiered too.
pub const TIERED_OLDER_TOPICS: i32 = 10;
/// A user's SCRAM credentials are independent, unless one request set both.
pub const INDEPENDENT_CREDENTIALS: i32 = 10;
/// The metadata records whether the brokers require logins and apply ACLs.
pub const ENFORCEMENT: i32 = 10;
/// The broker that is set aside is a record with its cause. Brokers that support this level report
/// their waits to the controller at any level.
pub const SLOW_BROKERS: i32 = 10;
/// `topic forget` compacts records that a table has not read.
pub const FORGET_PASSES_TABLES: i32 = 10;
/// Share partitions are stored as changes, with their locks and delays, and a tenant's restore keeps their runs.
pub const SHARE_CHANGES: i32 = 10;
/// Queues can be paused and repaired, and have workers that use HTTP.
pub const QUEUES: i32 = 10;
/// A group that has only configs counts towards the limit of its tenant.
pub const CONFIGURED_GROUPS: i32 = 10;

/// The level of a cluster that this build cannot serve.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the metadata is at level {found}, this build supports levels {MIN} to {MAX}")]
pub struct UnsupportedLevel {
    /// The level found.
    pub found: i32,
}

/// # Errors
/// When `level` lies outside of what this build supports. 0 is a cluster without entries.
pub fn check(level: i32) -> Result<(), UnsupportedLevel> {
    let supported = level == 0 || (MIN..=MAX).contains(&level);
    supported.then_some(()).ok_or(UnsupportedLevel { found: level })
}

/// Whether a cluster at `level` must be migrated before this build can serve it.
pub(crate) fn is_outdated(level: i32) -> bool {
    (MIN..RUNNABLE_MIN).contains(&level)
}

/// The level that a cluster must have for a command, if the previous release does not know it. A new
/// command needs a place here, and so does a new value in an existing one.
pub(crate) fn of_command(command: &Command) -> i32 {
    match command {
        Command::NoteDeletedEnds(_) => LAST_POSITIONS,
        Command::SetEnforcement(_) => ENFORCEMENT,
        Command::SetSlowBroker(_) => SLOW_BROKERS,
        Command::ChangeSharePartitions(_) => SHARE_CHANGES,
        Command::RestoreGroup(c) if c.shares.iter().any(|it| !it.runs.is_empty()) => SHARE_CHANGES,
        _ => MIN,
    }
}

/// Whether a cluster at `level` may have what needs another one. 0 is a cluster without entries.
pub const fn allows(level: i32, needed: i32) -> bool {
    level == 0 || level >= needed
}

/// The lowest id that a new producer gets at a level. Apache Kafka counts from 0 and never gets
/// that far; the ids of linked producers start at 2⁵⁶.
pub(crate) const fn lowest_producer_id(level: i32) -> i64 {
    if level >= 4 { 1 << 54 } else { 0 }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::DecodeError;

    #[test]
    fn no_command_is_added_without_its_level() {
        let is_known = |number: &u16| {
            let decoded = Command::decode(*number, bytes::Bytes::new());
            !matches!(decoded, Err(DecodeError::UnknownCommand { .. }))
        };
        let count = (0..=u16::MAX).filter(is_known).count();
        assert_eq!(count, 64, "add the new command to `of_command`, and count it here");
    }
}
