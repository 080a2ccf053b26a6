//! The metadata of a cluster: brokers, topics, partitions, settings, groups and committed offsets.
//!
//! The entry point is [`Metadata`]. A [`Command`] is proposed, travels with others as one entry of
//! a Raft log ([`raft`]), is applied by `apply` on every node in the same order, and is
//! answered when this node's image shows its effect. Readers see the image in two parts: the
//! [`Topology`], immutable and swapped as a whole, and the [`Tables`], which only coordinators and
//! partition owners read.
//!
//! | module | what it holds |
//! |---|---|
//! | `command` | commands, their numbers, and the bytes of an entry |
//! | `apply` | the effect of each command on the image |
//! | `image` | topology and tables, copy-on-write |
//! | `controller` | decisions as pure functions: placement, leadership, shard owners |
//! | `quorum` | whether this node campaigns, steps down or refuses clients, without I/O |
//! | `snapshot` | the image as a file |
//! | `raft` | openraft and raft-log, the only place that imports them |
//! | `records` | everything that lasts, generated from `schema/` |
//!
//! Invariants kept here: I2 and I10 (incarnations and epochs), I12 (apply), I13 (generations),
//! I18 and I19 (manifests), I23 (failed flushes). Bytes are described in
//! `docs/formats/metadata.md`.

mod apply;
mod command;
pub mod controller;
mod deletion_clock;
mod directory_lock;
mod enforcement;
mod error;
mod fatal;
mod image;
pub mod level;
mod metadata;
mod options;
mod outcome;
mod published;
mod quorum;
mod raft;
pub mod records;
pub mod resource_type;
mod snapshot;

#[doc(hidden)]
pub use raft::{DurableLog, SimulatedLog, probe};
#[doc(hidden)]
pub mod simulated;

pub use apply::certificates::CERTIFICATE_BYTES_MAX;
pub use apply::schemas::SCHEMA_BYTES_MAX;
pub use apply::tenant_links::TENANT_LINKS_MAX;
pub use command::{Command, DecodeError};
pub use deletion_clock::{ClockProblem, describe_clock_difference};
pub use enforcement::{Coverage, Enforcement};
pub use error::{LogErasureError, MetadataError, ProposeError, StaleMetadata};
pub use fatal::EXIT_STATUS;
pub use image::link_state::LINK_DELETED_PREFIX;
pub use image::link_state::{CutoverRequest, LinkNote, LinkNoteKind, LinkPhase, LinkState};
pub use image::offset_expiration::RETURNED_MARK;
pub use image::operations::StoredOperation;
pub use image::protection;
pub use image::schemas::{
    DEFAULT_CONTEXT, Registries, Schemas, SettingKind, Version, join_subject, qualify_subject,
    split_subject, topic_of_subject,
};
pub use image::slow_broker::{SlowBroker, SlowCause};
pub use image::table_state::REJECTED_SUFFIX;
pub use image::table_usage::{commit_bytes_max, group_key, split_key, tenant_of_key};
pub use image::{
    AclRule, Acls, BrokerRegistration, Brokers, COORDINATOR_SHARDS, CommittedOffset, Credentials,
    DeletedTopic, DeletedTopics, DrillRecord, EPOCHS_PER_LIFE, FormerTopic, Listener,
    ManifestEntry, ManifestRoot, ModernGroup, MoveReason, NO_BROKER, PartitionRegistration,
    PartitionState, PatternType, Progress, QuotaEntity, QuotaLimits, Quotas, Reassignment,
    ResourcePattern, RetiredBroker, SUBJECT_PREFIX, ScramCredential, ShardKey, ShardOwner,
    ShardedMap, Tables, Topic, Topology, TransactionState, WILDCARD, coordinator_shard,
};
pub use image::{Certificates, RegisteredCertificate};
pub use image::{
    ERASURES_OPEN_MAX, Erasure, Limit, Plan, StoreErasure, TenantEntry, TenantState, TopicRule,
    UnfinishedRestore,
};
pub use image::{GroupWatch, OFFSETS_TOPIC, offsets_topic_id};
pub use image::{MeteredUsage, UsageFigures, UsageHour, UsageKey};
pub use metadata::{MemberStatus, Metadata, MetadataStats, Registration};
pub use options::{ClusterOptions, MetadataOptions, RaftTimers};
pub use outcome::{Outcome, Refusal, Reply};
pub use raft::{
    AccessExceptions, Outdated, QuorumRecovery, RestoredBy, RestoredMetadata, RestoredOffsets,
    directory_id, has_log, outdated,
};
pub use snapshot::reserve::AvailableSpace;
