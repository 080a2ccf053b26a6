//! `strandline.level`: which records a cluster may write.

use crate::command::Command;
use crate::controller::LEADER_ZONES;
use crate::image::MoveReason;
use crate::image::table_state::{TABLE_MODE, is_table_mode};
use crate::resource_type::LINK;

/// The lowest level that this build reads.
pub const MIN: i32 = 1;

/// The highest level that this build reads, and writes once it is finalized.
pub const MAX: i32 = 10;

// Each constant is the level from which a feature is available. A released value must not change.

/// Tails and leader epochs belong to a life of the cluster, which a restore ends.
pub const CLUSTER_LIVES: i32 = 4;
/// Restore points name the objects that they need.
pub const NAMED_OBJECTS: i32 = 4;
/// The object store can move to a bucket that is not S3.
pub const NON_S3_STORES: i32 = 4;
/// The journal accepts batches above the limit of level 3.
pub const LARGE_BATCHES: i32 = 4;
/// Linked topics have a state.
pub const LINK_STATES: i32 = 4;
/// Tenants have plans and can be erased, and their usage is metered.
pub const TENANTS: i32 = 4;
/// The metadata holds schemas, whose ids a restore must not reuse.
pub const SCHEMA_REGISTRY: i32 = 4;
/// The balancer can give `MoveReason::Restored` as the reason for a move.
pub const RESTORED_MOVES: i32 = 4;

/// Partitions have eligible leader replicas and are recovered from their best copy.
pub const ELIGIBLE_LEADERS: i32 = 5;
/// Objects in the store can be compressed and merged.
pub const PACKED_OBJECTS: i32 = 5;
/// Restore points mark the partitions whose objects they could not all name.
pub const UNCERTAIN_ENDS: i32 = 5;
/// Tables, also of deleted topics, track whether a rebuild would change their rows.
pub const EXACT_TABLE_REBUILDS: i32 = 5;
/// The form of table locations on Azure is configurable.
pub const AZURE_TABLE_LOCATIONS: i32 = 5;
/// Links remember the topics that have left them.
pub const LINK_DELETIONS: i32 = 5;
/// Operations are in the metadata.
pub const OPERATIONS: i32 = 5;
/// Brokers report health findings.
pub const HEALTH_FINDINGS: i32 = 5;
/// The operator can inspect tenants.
pub const TENANT_INSPECTION: i32 = 5;
/// Erasing a tenant also clears the ACLs on its resources and the notes of its deleted topics.
pub const FULL_TENANT_ERASURE: i32 = 5;
/// A broker with a full disk withdraws while a majority of the voters has space.
pub const FULL_DISK_WITHDRAWAL: i32 = 5;

/// Tail objects are compressed, and several of one partition are uploaded at once.
pub const PACKED_TAILS: i32 = 6;
/// Topics can be protected.
pub const PROTECTION: i32 = 6;
/// Tables follow restored topics, and deleted topics keep their unclean epochs.
pub const TABLE_RESTORES: i32 = 6;
/// Tables record why they may differ from their source, and whose problem blocks them.
pub const TABLE_DIFFERENCES: i32 = 6;
/// Mirror tables keep the values that an event leaves out.
pub const UNCHANGED_VALUES: i32 = 6;
/// Each tenant has its own folder for tables.
pub const TABLE_FOLDERS: i32 = 6;
/// Health reports can name shared addresses and shortened retention.
pub const ADDRESS_AND_LOSS_FINDINGS: i32 = 6;

/// A member of a consumer group can commit its partitions with an earlier epoch.
pub const ASSIGNMENT_EPOCHS: i32 = 7;
/// Restore points record which transaction markers were written.
pub const MARKED_PRODUCERS: i32 = 7;
/// Records can be removed on request or by a deadline.
pub const FORGET: i32 = 7;
/// Followers can read their records from a bucket.
pub const STORE_REPLICATION: i32 = 7;
/// Leaders can compress the records that they send to followers.
pub const COMPRESSED_REPLICATION: i32 = 7;
/// The footers of objects hold the log start offset.
pub const FOOTER_LOG_START: i32 = 7;
/// Commits to an external catalog leave copies of their metadata files.
pub const TABLE_STATE_COPIES: i32 = 7;
/// ACLs apply to the groups in a token.
pub const TOKEN_GROUPS: i32 = 7;
/// Brokers answer `GetTenantPins`.
pub const TENANT_PINS: i32 = 7;
/// A broker can be held, so that it gets neither partitions nor groups.
pub const HELD_BROKERS: i32 = 7;
/// Topics can name the zones of their leaders.
pub const PREFERRED_ZONES: i32 = 7;
/// Protection also refuses to pause uploads, discard stored records or elect unclean leaders.
pub const FULL_PROTECTION: i32 = 7;

/// Leaders pack uncompressed batches.
pub const PACKED_BATCHES: i32 = 8;
/// A new cluster remembers its first level.
pub const INITIAL_LEVEL: i32 = 8;

/// Leaders also pack compacted and linked topics, those with `retention.bytes`, and those of tenants.
pub const PACKING_OF_ALL_TOPICS: i32 = 9;
/// With a bucket, the new stored forms of a level wait for its first restore point.
pub const STORED_LEVEL: i32 = 9;
/// A broker with a slow disk is set aside. A leader of an earlier version would admit it again.
pub const SLOW_DISKS: i32 = 9;
/// Share groups can keep the order of each key. A leader of an earlier version would ignore that.
pub const KEY_ORDER: i32 = 9;
/// Raft's terms have 32 random bits, and snapshots name the first entries of the latest ones.
pub const UNIQUE_TERMS: i32 = 9;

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
/// `topic forget` compacts records that a table has not read.
pub const FORGET_PASSES_TABLES: i32 = 10;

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

/// The level that a cluster must have for a command: brokers of an older version do not know it. A new command needs a
/// place here, and so does a new value in an existing one.
pub(crate) fn of_command(command: &Command) -> i32 {
    if sets_config(command, names_leader_zones) { 7 } else { of_other(command) }
}

fn of_other(command: &Command) -> i32 {
    match command {
        _ if sets_config(command, chooses_replication_path) => 7,
        _ if sets_config(command, protects) => 6,
        _ if has_value_of_fifth(command) => 5,
        // An older broker would accept every record, or delete records that a table has not read.
        _ if sets_config(command, validates) || sets_config(command, makes_table) => 4,
        Command::RecoverPartition(_) => 5,
        Command::PutOperation(_) | Command::FencedCommand(_) => 5,
        Command::NoteDeletedEnds(_) => LAST_POSITIONS,
        Command::PutCertificate(_) => 7,
        Command::SetEnforcement(_) => ENFORCEMENT,
        Command::InitCluster(_)
        | Command::RegisterBroker(_)
        | Command::CreateTopic(_)
        | Command::DeleteTopic(_)
        | Command::CreatePartitions(_)
        | Command::AllocateProducerIds(_)
        | Command::CommitOffsets(_)
        | Command::DeleteOffsets(_)
        | Command::PutGroup(_)
        | Command::DeleteGroup(_)
        | Command::ExpireOffsets(_)
        | Command::SetLogStart(_)
        | Command::SetFeature(_)
        | Command::SetLevel(_)
        | Command::ForgetTopic(_)
        | Command::SetTierStore(_)
        | Command::FenceBroker(_)
        | Command::AlterPartition(_)
        | Command::InitTransactionalId(_)
        | Command::AddToTransaction(_)
        | Command::CommitTransactionalOffsets(_)
        | Command::EndTransaction(_)
        | Command::CompleteTransaction(_)
        | Command::ExpireTransactionalIds(_) => MIN,
        Command::RemoveBroker(c) if c.is_automatic => 4,
        // An older broker does not run links.
        Command::SetConfigs(c) if c.resource_type == LINK && c.tenant.is_empty() => 3,
        Command::SetConfigs(c) if c.resource_type == LINK => 4,
        Command::RemoveBroker(_) | Command::SetConfigs(_) => MIN,
        Command::SetLinkStates(_)
        | Command::SetTableState(_)
        | Command::PutTenant(_)
        | Command::PutPlan(_)
        | Command::Erase(_)
        | Command::NoteErasure(_)
        | Command::RotatePassword(_)
        | Command::RestoreGroup(_)
        | Command::AbortTransaction(_) => 4,
        Command::ReportUsage(_) | Command::ForgetUsage(_) | Command::ChangeSchemas(_) => 4,
        Command::CommitTier(c) if c.leaving == 0 => MIN,
        Command::CommitTier(_) => 3,
        Command::UpdateModernGroup(c) if c.group.is_streams() => 3,
        // An older broker takes a share group for a consumer group.
        Command::UpdateModernGroup(c) if !c.group.is_share() => MIN,
        Command::ReassignPartition(c) if c.reason == MoveReason::Restored.number() => 4,
        Command::UpdateModernGroup(_)
        | Command::ReassignPartition(_)
        | Command::HandOver(_)
        | Command::ElectLeader(_)
        | Command::AlterScramCredentials(_)
        | Command::PutSharePartition(_)
        | Command::SetShareOffsets(_)
        | Command::AddAcls(_)
        | Command::RemoveAcls(_)
        | Command::SetQuotas(_) => 2,
        Command::NoteProgress(_)
        | Command::DisputeLeader(_)
        | Command::ReserveTopic(_)
        | Command::SetTierLocation(_)
        | Command::RaiseLeaderEpoch(_)
        | Command::CreateStoredTopic(_) => 3,
    }
}

/// Whether a config makes a topic validate records against their schemas.
fn validates(name: &str, value: &str) -> bool {
    name.contains("schema.")
        && name.ends_with(".validation")
        && !["none", "false", ""].iter().any(|off| value.trim().eq_ignore_ascii_case(off))
}

fn has_value_of_fifth(command: &Command) -> bool {
    matches!(command, Command::AlterPartition(c) if c.min_isr > 0)
        || sets_config(command, is_of_fifth)
}

/// An older broker would ignore these, and check records or write a table in another way.
fn is_of_fifth(name: &str, value: &str) -> bool {
    let is_of_tables =
        name.starts_with("table.upsert.") || ["table.envelope", "table.time.type"].contains(&name);
    (is_of_tables && !value.is_empty())
        || (validates(name, value) && value.trim().eq_ignore_ascii_case("strict"))
}

/// An older broker would not enforce the protection.
fn protects(name: &str, value: &str) -> bool {
    name == crate::protection::PROTECTION && !value.is_empty()
}

/// An older follower cannot read its records from a bucket.
fn chooses_replication_path(name: &str, value: &str) -> bool {
    ["replication.path", "default.replication.path"].contains(&name) && !value.is_empty()
}

fn makes_table(name: &str, value: &str) -> bool {
    name == TABLE_MODE && is_table_mode(value)
}

/// The balancer of an older broker would move the leaders out of their zones.
fn names_leader_zones(name: &str, value: &str) -> bool {
    name.strip_prefix("default.").unwrap_or(name) == LEADER_ZONES && !value.is_empty()
}

fn sets_config(command: &Command, is_meant: impl Fn(&str, &str) -> bool) -> bool {
    match command {
        Command::CreateTopic(c) => c.configs.iter().any(|of| is_meant(&of.name, &of.value)),
        Command::SetConfigs(c) => {
            c.changes.iter().any(|of| is_meant(&of.name, of.value.as_deref().unwrap_or_default()))
        }
        _ => false,
    }
}

/// Whether a cluster at `level` may have what needs another one. 0 is a cluster without entries.
pub const fn allows(level: i32, needed: i32) -> bool {
    level == 0 || level >= needed
}

/// The lowest id that a new producer gets at a level. Apache Kafka counts from 0 and never gets
/// that far; the ids of linked producers start at 2⁵⁶.
#[must_use]
pub const fn lowest_producer_id(level: i32) -> i64 {
    if level >= 4 { 1 << 54 } else { 0 }
}

/// Whether partitions change their replicas at a level.
pub(crate) const fn supports_reassignment(level: i32) -> bool {
    allows(level, 2)
}

/// Whether compacted topics may be in the object store at a level.
pub(crate) const fn supports_compacted_tier(level: i32) -> bool {
    allows(level, 2)
}

/// Whether pending offsets have their places in the order of commits at a level.
pub(crate) const fn orders_offsets(level: i32) -> bool {
    allows(level, 3)
}

/// Whether members of groups are stored with their principals at a level.
pub(crate) const fn stores_member_principals(level: i32) -> bool {
    allows(level, 3)
}

/// Whether a topic can leave the object store at a level.
pub(crate) const fn supports_leaving_tier(level: i32) -> bool {
    allows(level, 3)
}

/// Whether replicas leave only by the word of the leader that stays, at a level.
pub(crate) const fn leader_ends_reassignment(level: i32) -> bool {
    allows(level, 3)
}

/// Whether the metadata has the progress of each broker at a level.
pub(crate) const fn stores_broker_progress(level: i32) -> bool {
    allows(level, 3)
}

/// Whether brokers are registered with their slots at a level.
pub(crate) const fn stores_slots(level: i32) -> bool {
    allows(level, 4)
}

/// Whether the metadata has what a deleted topic needs to come back, at a level.
pub(crate) const fn remembers_deleted_topics(level: i32) -> bool {
    allows(level, 3)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::{ModernGroupRecord, UpdateModernGroup};

    #[test]
    fn share_groups_came_later_than_consumer_groups() {
        let of = |kind| {
            let group = ModernGroupRecord { kind, ..Default::default() };
            of_command(&UpdateModernGroup { group, ..Default::default() }.into())
        };
        assert_eq!((of(0), of(1), of(2)), (1, 2, 3));
    }
}
