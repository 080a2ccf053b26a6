//! Kinds of records in a snapshot's body.

/// The end of the body.
pub(super) const END: u8 = 0;
/// `SnapshotCluster`, the first record.
pub(super) const CLUSTER: u8 = 1;
/// `SnapshotBroker`.
pub(super) const BROKER: u8 = 2;
/// `SnapshotConfigs`.
pub(super) const CONFIGS: u8 = 3;
/// `AlterScramCredentials`, up to 1,000 credentials.
pub(super) const CREDENTIALS: u8 = 34;
/// `PutCertificate`.
pub(super) const CERTIFICATE: u8 = 35;
/// `SnapshotTopic`.
pub(super) const TOPIC: u8 = 4;
/// `GroupRecord`.
pub(super) const GROUP: u8 = 5;
/// `SnapshotOffsets`, up to 1,000 of one group.
pub(super) const OFFSETS: u8 = 6;
/// `SnapshotPartitionState`.
pub(super) const PARTITION_STATE: u8 = 7;
/// `SnapshotDeletedTopic`.
pub(super) const DELETED_TOPIC: u8 = 8;
/// `TransactionRecord`.
pub(super) const TRANSACTION: u8 = 12;
/// `SnapshotProposer`.
pub(super) const PROPOSER: u8 = 9;
/// `AddAcls`, up to 1,000 rules of a tenant.
pub(super) const ACLS: u8 = 32;
/// `SetQuotas` of one entity.
pub(super) const QUOTAS: u8 = 33;
/// `ReportUsage`, up to 1,000 rows.
pub(super) const USAGE: u8 = 100;
/// `SnapshotDiscardedUsage`.
pub(super) const DISCARDED_USAGE: u8 = 101;
/// `ModernGroupRecord`.
pub(super) const MODERN_GROUP: u8 = 20;
/// `SnapshotSharePartition`.
pub(super) const SHARE_PARTITION: u8 = 21;
/// `PutPlan`.
pub(super) const PLAN: u8 = 40;
/// `PutTenant`.
pub(super) const TENANT: u8 = 41;
/// `ErasureRecord`.
pub(super) const ERASURE: u8 = 42;
/// `ChangeSchemas`, with the revision of its registry.
pub(super) const SCHEMAS: u8 = 43;
