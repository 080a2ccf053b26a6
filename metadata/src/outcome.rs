//! Result of applying a command.

use strandline_protocol::{ErrorCode, TopicPartition};

use crate::image::Limit;

/// Result of applying a command: the same on every node, and again for a repeated proposal.
pub type Outcome = Result<Reply, Refusal>;

/// The answer to a command that was applied.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reply {
    /// The command has no other result.
    Done,
    /// The broker is registered, and its data is an older copy: it is in sync with nothing.
    OlderData,
    /// Producer ids `first` to `first + count - 1` are the caller's.
    ProducerIds {
        /// The first id.
        first: i64,
        /// Number of ids.
        count: i32,
    },
    /// Offsets are committed, or the progress of a share group is stored, except in some partitions.
    OffsetsCommitted {
        /// Partitions that no longer exist, or whose share state the proposer may not change.
        unknown: Vec<TopicPartition>,
    },
    /// The manifest was changed.
    Tiered {
        /// The new manifest version.
        version: i64,
    },
    /// The producer of a transactional id continues with this id and epoch.
    Producer {
        /// The producer id.
        producer_id: i64,
        /// The producer epoch.
        epoch: i16,
    },
}

/// Why `apply` refused a command. Nothing was changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// A field of the command contradicts another or lies outside its range.
    #[error("the command is malformed")]
    Malformed,
    /// Another process start of that broker is registered.
    #[error("another incarnation of the broker is registered")]
    StaleIncarnation,
    /// A proposal of the same proposer is missing before this one.
    #[error("an earlier proposal of the same proposer is missing")]
    OutOfOrder,
    /// The proposal was applied, but so long ago that its result is forgotten.
    #[error("the proposal was applied, but its result is no longer available")]
    Forgotten,
    /// The coordinator shard has another owner or epoch. As with Kafka's NOT_COORDINATOR, a command
    /// that was sent more than once may have been applied before that change.
    #[error("the coordinator shard has another owner or epoch")]
    NotCoordinator,
    /// No such broker is registered.
    #[error("the broker is not registered")]
    UnknownBroker,
    /// No such topic or partition.
    #[error("the topic or partition does not exist")]
    UnknownTopic,
    /// A topic of that name or id exists.
    #[error("the topic already exists")]
    TopicExists,
    /// The name is not allowed, or differs from an existing one only by `.` and `_`.
    #[error("the topic name is not allowed, or collides with that of another topic")]
    InvalidTopic,
    /// The number of partitions is not what the caller believed, or not allowed.
    #[error("the number of partitions is invalid, or has changed")]
    InvalidPartitions,
    /// A replica list is empty, repeats a broker or names one that is not registered.
    #[error("the replica assignment is invalid")]
    InvalidReplicaAssignment,
    /// The leader epoch is not the current one.
    #[error("the leader epoch is not current")]
    FencedLeaderEpoch,
    /// An offset lies outside of what is allowed.
    #[error("the offset is out of range")]
    OffsetOutOfRange,
    /// The manifest is not in the state that the caller believed.
    #[error("the manifest was changed concurrently")]
    ManifestConflict,
    /// The manifest's tail is full: fold it first.
    #[error("the manifest tail is full")]
    ManifestTailFull,
    /// The group does not exist.
    #[error("the group does not exist")]
    GroupIdNotFound,
    /// The group has members.
    #[error("the group is not empty")]
    NonEmptyGroup,
    /// The member is not in the group's current generation.
    #[error("the member is unknown")]
    UnknownMemberId,
    /// The generation is not the group's current one.
    #[error("the generation is not current")]
    IllegalGeneration,
    /// The level or feature cannot be set to that.
    #[error("the level or feature cannot be set to that value")]
    InvalidUpdateVersion,
    /// The cluster id is another.
    #[error("the cluster has another id")]
    InconsistentClusterId,
    /// The broker is alive, or nobody else is in sync with a partition of it.
    #[error("the broker is alive, or has the last in-sync replica of a partition")]
    BrokerInUse,
    /// The partition was changed since.
    #[error("the partition was changed concurrently")]
    PartitionConflict,
    /// A replica is fenced, was restarted, or is none of the partition's.
    #[error("a replica is not eligible for the ISR")]
    IneligibleReplica,
    /// The transactional id is unknown, or has another producer id.
    #[error("the transactional id has another producer id")]
    InvalidProducerIdMapping,
    /// The transactional id has a newer producer.
    #[error("the producer was replaced by a newer one")]
    ProducerFenced,
    /// The transaction before has not ended yet.
    #[error("a transaction of the producer has not ended yet")]
    ConcurrentTransactions,
    /// The transaction is in another state, or does not include what the command is about.
    #[error("the transaction is in another state")]
    InvalidTransactionState,
    /// The member has another epoch (KIP-848).
    #[error("the member epoch is not current")]
    StaleMemberEpoch,
    /// The share group was moved since (KIP-932).
    #[error("the state epoch of the share group is not current")]
    FencedStateEpoch,
    /// There is no room for more of what the command adds.
    #[error("the cluster has reached its limit for this kind of resource")]
    LimitExceeded,
    /// The replicas of the partition are not being changed.
    #[error("no partition reassignment is in progress")]
    NoReassignmentInProgress,
    /// The partition has the wanted leader, or any.
    #[error("the partition already has a leader")]
    ElectionNotNeeded,
    /// The preferred replica is down or not in sync.
    #[error("the preferred replica is down or not in sync")]
    PreferredLeaderNotAvailable,
    /// No replica is alive.
    #[error("no replica is alive")]
    EligibleLeadersNotAvailable,
    /// The tenant or plan is not what the caller saw.
    #[error("the tenant or plan was changed concurrently")]
    TenantConflict,
    /// The tenant was deleted, and has not been created again.
    #[error("the tenant was deleted")]
    TenantDeleted,
    /// The tenant has as much of something as its plan allows.
    #[error("the tenant has reached its limit `{0}`")]
    TenantLimit(Limit),
    /// The broker is new in a slot that another one still has.
    #[error("a live broker has the same cluster.slot")]
    SlotInUse,
    /// The broker was removed from its slot.
    #[error("the broker was removed from the cluster, and its id cannot be used again")]
    BrokerRetired,
    /// The schema registry is not what the caller saw.
    #[error("the schema registry was changed concurrently")]
    SchemaConflict,
    /// The state of a table is not what the caller saw, or its name is taken.
    #[error("the table was changed concurrently")]
    TableConflict,
    /// The record of an operation is not what the caller saw, or another operation has its lock.
    #[error("another broker has taken the operation, or a conflicting one is running")]
    OperationConflict,
    /// The command would delete records of a protected topic.
    #[error(
        "the topic is protected; to lift that, set deletion.protection=false on it, in a change of its own"
    )]
    TopicProtected,
}

impl Refusal {
    /// Every refusal, in the order of its stored number. New ones go to the end (lasting).
    pub(crate) const ALL: [Self; 51] = [
        Self::Malformed,
        Self::StaleIncarnation,
        Self::OutOfOrder,
        Self::Forgotten,
        Self::NotCoordinator,
        Self::UnknownBroker,
        Self::UnknownTopic,
        Self::TopicExists,
        Self::InvalidTopic,
        Self::InvalidPartitions,
        Self::InvalidReplicaAssignment,
        Self::FencedLeaderEpoch,
        Self::OffsetOutOfRange,
        Self::ManifestConflict,
        Self::ManifestTailFull,
        Self::GroupIdNotFound,
        Self::NonEmptyGroup,
        Self::UnknownMemberId,
        Self::IllegalGeneration,
        Self::InvalidUpdateVersion,
        Self::InconsistentClusterId,
        Self::BrokerInUse,
        Self::PartitionConflict,
        Self::IneligibleReplica,
        Self::InvalidProducerIdMapping,
        Self::ProducerFenced,
        Self::ConcurrentTransactions,
        Self::InvalidTransactionState,
        Self::StaleMemberEpoch,
        Self::FencedStateEpoch,
        Self::LimitExceeded,
        Self::NoReassignmentInProgress,
        Self::ElectionNotNeeded,
        Self::PreferredLeaderNotAvailable,
        Self::EligibleLeadersNotAvailable,
        Self::TenantConflict,
        Self::TenantDeleted,
        Self::TenantLimit(Limit::Topics),
        Self::TenantLimit(Limit::Partitions),
        Self::TenantLimit(Limit::Groups),
        Self::TenantLimit(Limit::Offsets),
        Self::TenantLimit(Limit::TransactionalIds),
        Self::TenantLimit(Limit::Users),
        Self::TenantLimit(Limit::Acls),
        Self::SlotInUse,
        Self::BrokerRetired,
        Self::SchemaConflict,
        Self::TenantLimit(Limit::Schemas),
        Self::TableConflict,
        Self::OperationConflict,
        Self::TopicProtected,
    ];

    /// Kafka's code for it.
    pub fn error_code(self) -> ErrorCode {
        match self {
            Self::Malformed | Self::OutOfOrder | Self::Forgotten => ErrorCode::InvalidRequest,
            Self::StaleIncarnation => ErrorCode::StaleBrokerEpoch,
            Self::NotCoordinator => ErrorCode::NotCoordinator,
            Self::UnknownBroker => ErrorCode::BrokerIdNotRegistered,
            Self::UnknownTopic => ErrorCode::UnknownTopicOrPartition,
            Self::TopicExists => ErrorCode::TopicAlreadyExists,
            Self::InvalidTopic => ErrorCode::InvalidTopicException,
            Self::InvalidPartitions => ErrorCode::InvalidPartitions,
            Self::InvalidReplicaAssignment => ErrorCode::InvalidReplicaAssignment,
            Self::FencedLeaderEpoch => ErrorCode::FencedLeaderEpoch,
            Self::OffsetOutOfRange => ErrorCode::OffsetOutOfRange,
            Self::ManifestConflict | Self::ManifestTailFull | Self::PartitionConflict => {
                ErrorCode::InvalidUpdateVersion
            }
            Self::GroupIdNotFound => ErrorCode::GroupIdNotFound,
            Self::NonEmptyGroup => ErrorCode::NonEmptyGroup,
            Self::UnknownMemberId => ErrorCode::UnknownMemberId,
            Self::IllegalGeneration => ErrorCode::IllegalGeneration,
            Self::InvalidUpdateVersion => ErrorCode::InvalidUpdateVersion,
            Self::InconsistentClusterId => ErrorCode::InconsistentClusterId,
            Self::BrokerInUse | Self::SlotInUse | Self::BrokerRetired => ErrorCode::InvalidRequest,
            Self::IneligibleReplica => ErrorCode::IneligibleReplica,
            Self::InvalidProducerIdMapping => ErrorCode::InvalidProducerIdMapping,
            Self::ProducerFenced => ErrorCode::ProducerFenced,
            Self::ConcurrentTransactions => ErrorCode::ConcurrentTransactions,
            Self::InvalidTransactionState => ErrorCode::InvalidTxnState,
            Self::StaleMemberEpoch => ErrorCode::StaleMemberEpoch,
            Self::FencedStateEpoch => ErrorCode::FencedStateEpoch,
            Self::LimitExceeded
            | Self::TenantLimit(_)
            | Self::TenantDeleted
            | Self::TopicProtected => ErrorCode::PolicyViolation,
            Self::TenantConflict
            | Self::SchemaConflict
            | Self::TableConflict
            | Self::OperationConflict => ErrorCode::InvalidUpdateVersion,
            Self::NoReassignmentInProgress => ErrorCode::NoReassignmentInProgress,
            Self::ElectionNotNeeded => ErrorCode::ElectionNotNeeded,
            Self::PreferredLeaderNotAvailable => ErrorCode::PreferredLeaderNotAvailable,
            Self::EligibleLeadersNotAvailable => ErrorCode::EligibleLeadersNotAvailable,
        }
    }

    pub(crate) fn number(self) -> u8 {
        let position = Self::ALL.iter().position(|refusal| *refusal == self);
        u8::try_from(position.expect("ALL holds every refusal")).expect("few refusals")
    }
}
