//! The state that the metadata log describes: topology and tables.

pub(crate) mod acls;
mod backup_state;
mod certificates;
pub(crate) mod credentials;
mod erasures;
pub(crate) mod group_offsets;
mod group_watch;
pub(crate) mod link_state;
pub(crate) mod modern_group;
pub(crate) mod offset_expiration;
mod offsets_topic;
pub(crate) mod operations;
pub(crate) mod pending_offsets;
mod plans;
pub mod protection;
pub(crate) mod quotas;
pub(crate) mod reassignment;
pub(crate) mod schemas;
pub(crate) mod sharded;
mod share_runs;
mod slots;
pub(crate) mod slow_broker;
pub(crate) mod table_state;
pub(crate) mod table_usage;
pub(crate) mod tables;
pub(crate) mod tenant_counts;
mod tenants;
mod tier_location;
pub(crate) mod topology;
pub(crate) mod transaction;
mod usage;

pub use acls::{AclRule, Acls, PatternType, ResourcePattern, SUBJECT_PREFIX, WILDCARD};
pub use backup_state::DrillRecord;
pub use certificates::{Certificates, RegisteredCertificate};
pub use credentials::{Credentials, ScramCredential};
pub use erasures::{ERASURES_OPEN_MAX, Erasure, StoreErasure};
pub use group_watch::GroupWatch;
pub use modern_group::ModernGroup;
pub use offsets_topic::{OFFSETS_TOPIC, offsets_topic_id};
pub use plans::{Limit, Plan, TopicRule};
pub use quotas::{QuotaEntity, QuotaLimits, Quotas};
pub use reassignment::{MoveReason, Reassignment};
pub use sharded::{ShardKey, ShardedMap};
pub use slots::RetiredBroker;
pub use tables::{
    CommittedOffset, DeletedTopic, DeletedTopics, FormerTopic, ManifestEntry, ManifestRoot,
    PartitionState, Tables,
};
pub use tenants::{TenantEntry, TenantState, UnfinishedRestore};
pub(crate) use topology::live_broker;
pub use topology::{
    BrokerRegistration, Brokers, COORDINATOR_SHARDS, EPOCHS_PER_LIFE, Listener, NO_BROKER,
    PartitionRegistration, Progress, ShardOwner, Topic, Topology, coordinator_shard,
};
pub use transaction::TransactionState;
pub use usage::{MeteredUsage, UsageFigures, UsageHour, UsageKey};
