//! The list of commands and their stable numbers.

use bytes::Bytes;
use strandline_protocol::codec::{CodecError, Uuid};

use super::proposer::ProposerId;
use crate::records::{self, FencedCommand, PutOperation, *};

/// Declares [`Command`] once. Numbers are those of the records in `schema/commands.facts`.
macro_rules! commands {
    ($($(#[$doc:meta])* $record:ident,)*) => {
        /// A change of the metadata. The records are described in `docs/formats/metadata.md`;
        /// which checks each passes in `apply` is told in [`crate::apply`].
        #[derive(Debug, Clone, PartialEq)]
        #[allow(clippy::large_enum_variant, reason = "only commands in flight are decoded")]
        pub enum Command {
            $($(#[$doc])* $record($record),)*
        }

        impl Command {
            /// The number by which the command is stored. Lasting.
            pub(crate) fn number(&self) -> u16 {
                match self {
                    $(Self::$record(_) => $record::KIND,)*
                }
            }

            pub(crate) fn encode(&self) -> Bytes {
                match self {
                    $(Self::$record(record) => records::encode(record),)*
                }
            }

            /// # Errors
            /// A number that this build does not know, or bytes that are no such command.
            pub(crate) fn decode(number: u16, body: Bytes) -> Result<Self, DecodeError> {
                match number {
                    $($record::KIND => Ok(Self::$record(records::decode(body)?)),)*
                    _ => Err(DecodeError::UnknownCommand { number }),
                }
            }
        }

        $(impl From<$record> for Command {
            fn from(record: $record) -> Self {
                Self::$record(record)
            }
        })*
    };
}

commands! {
    /// Gives a new cluster its id and level.
    InitCluster,
    /// Registers a process start, which takes every leadership of the former one.
    RegisterBroker,
    /// Creates a topic.
    CreateTopic,
    /// Deletes a topic, its offsets and what is known about its data.
    DeleteTopic,
    /// Adds partitions to a topic.
    CreatePartitions,
    /// Sets or removes settings of a topic, broker, group or of all brokers.
    SetConfigs,
    /// Sets or removes what proves the passwords of users.
    AlterScramCredentials,
    /// Gives a user a new password, and keeps the former one for some time.
    RotatePassword,
    /// Records whether the brokers require logins and apply ACLs.
    SetEnforcement,
    /// Registers a client certificate for a user, or ends its registration.
    PutCertificate,
    /// Sets the offsets of a group that has no members.
    RestoreGroup,
    /// Aborts a transaction without its coordinator.
    AbortTransaction,
    /// Hands out producer ids that were never handed out before.
    AllocateProducerIds,
    /// Commits offsets of a group.
    CommitOffsets,
    /// Forgets committed offsets.
    DeleteOffsets,
    /// Sets the record of a group.
    PutGroup,
    /// Deletes an empty group and its offsets.
    DeleteGroup,
    /// Forgets the offsets of a shard that are too old.
    ExpireOffsets,
    /// Moves the log start of a partition forward.
    SetLogStart,
    /// Changes the manifest of a partition.
    CommitTier,
    /// Finalizes a Kafka feature.
    SetFeature,
    /// Raises `strandline.level`.
    SetLevel,
    /// Raises a level at which this build cannot run.
    MigrateLevel,
    /// Forgets a deleted topic whose tiered data is gone.
    ForgetTopic,
    /// Records where the partitions of a deleted topic have ended.
    NoteDeletedEnds,
    /// Takes an id for a topic whose history is being written.
    ReserveTopic,
    /// Creates a topic that has a history in the object store.
    CreateStoredTopic,
    /// Remembers the object store that the manifests refer to.
    SetTierStore,
    /// Takes a step of a move to another object store.
    SetTierLocation,
    /// Lets a read-only replica lead in a higher epoch.
    RaiseLeaderEpoch,
    /// Takes everything from a broker that does not answer.
    FenceBroker,
    /// Sets a broker aside because writes wait for it, or none.
    SetSlowBroker,
    /// Forgets a broker.
    RemoveBroker,
    /// Changes the in-sync replicas of a partition.
    AlterPartition,
    /// Gives a partition other replicas.
    ReassignPartition,
    /// Makes another in-sync replica the leader of a partition.
    HandOver,
    /// Asks for another leader of a partition.
    ElectLeader,
    /// Remembers how far brokers have come.
    NoteProgress,
    /// Replaces a leader that lacks acknowledged records.
    DisputeLeader,
    /// Takes a step in the recovery of a partition without a leader.
    RecoverPartition,
    /// Gives the producer of a transactional id its id or its next epoch.
    InitTransactionalId,
    /// Adds partitions or a group to a transaction.
    AddToTransaction,
    /// Commits offsets with a transaction.
    CommitTransactionalOffsets,
    /// Decides a transaction.
    EndTransaction,
    /// Ends a transaction whose markers are written.
    CompleteTransaction,
    /// Forgets transactional ids that nobody uses.
    ExpireTransactionalIds,
    /// Changes a group of the consumer or share protocol.
    UpdateModernGroup,
    /// Stores the progress of a share group in a partition.
    PutSharePartition,
    /// Stores what has changed in some partitions of a share group.
    ChangeSharePartitions,
    /// Moves a share group without members.
    SetShareOffsets,
    /// Adds ACLs.
    AddAcls,
    /// Removes ACLs.
    RemoveAcls,
    /// Sets or removes quotas.
    SetQuotas,
    /// Changes the states of linked topics.
    SetLinkStates,
    /// Changes the state of an Iceberg table.
    SetTableState,
    /// Raises figures of the usage of tenants.
    ReportUsage,
    /// Drops an hour of usage that is in the object store.
    ForgetUsage,
    /// Creates or changes a tenant.
    PutTenant,
    /// Creates, changes or removes a plan.
    PutPlan,
    /// Deletes a topic or a tenant, and begins to erase its records.
    Erase,
    /// Records the progress of an erasure.
    NoteErasure,
    /// Changes the schema registry of a tenant.
    ChangeSchemas,
    /// Creates, replaces or removes the record of an operation.
    PutOperation,
    /// Another command, if the operation that proposes it still has the same owner.
    FencedCommand,
}

/// Whether commands of a kind make the metadata larger, so that they wait while the disk is full. What
/// deletes something, lets data go or keeps a broker running never waits.
pub(crate) fn grows(kind: u16) -> bool {
    matches!(
        kind,
        CreateTopic::KIND
            | ReserveTopic::KIND
            | CreateStoredTopic::KIND
            | CreatePartitions::KIND
            | SetConfigs::KIND
            | AlterScramCredentials::KIND
            | CommitOffsets::KIND
            | RestoreGroup::KIND
            | PutGroup::KIND
            | InitTransactionalId::KIND
            | AddToTransaction::KIND
            | CommitTransactionalOffsets::KIND
            | UpdateModernGroup::KIND
            | PutSharePartition::KIND
            | ChangeSharePartitions::KIND
            | SetShareOffsets::KIND
            | AddAcls::KIND
            | ReportUsage::KIND
            | SetQuotas::KIND
            | ChangeSchemas::KIND
            | FencedCommand::KIND
    )
}

/// Why an entry of the metadata log could not be understood.
#[derive(Debug, Clone, thiserror::Error)]
pub enum DecodeError {
    /// The bytes do not match the record.
    #[error(transparent)]
    Codec(#[from] CodecError),
    /// Written by a build that knows more.
    #[error("command {number} is unknown to this build")]
    UnknownCommand {
        /// Its number.
        number: u16,
    },
    /// Written by a build that knows more, or damaged.
    #[error("`{what}` is not valid")]
    Invalid {
        /// What was read.
        what: &'static str,
    },
}

impl Command {
    /// This command inside a copy of `fence`.
    pub(crate) fn fenced(&self, fence: &FencedCommand) -> Self {
        let (command_kind, body) = (self.number().cast_signed(), self.encode());
        FencedCommand { command_kind, body, ..fence.clone() }.into()
    }

    /// Whose numbering it goes by. `None` for commands that are harmless when repeated.
    pub(crate) fn proposer(&self, broker_id: i32, incarnation: Uuid) -> ProposerId {
        let shard = |shard, epoch| ProposerId::Shard { shard, epoch };
        match self {
            Self::InitCluster(_)
            | Self::MigrateLevel(_)
            | Self::RegisterBroker(_)
            | Self::FenceBroker(_)
            | Self::NoteProgress(_) => ProposerId::Unnumbered { incarnation },
            Self::RemoveBroker(c) if c.is_automatic => ProposerId::Unnumbered { incarnation },
            Self::CommitOffsets(c) => shard(c.shard, c.shard_epoch),
            Self::DeleteOffsets(c) => shard(c.shard, c.shard_epoch),
            Self::PutGroup(c) => shard(c.shard, c.shard_epoch),
            Self::UpdateModernGroup(c) => shard(c.shard, c.shard_epoch),
            Self::SetShareOffsets(c) => shard(c.shard, c.shard_epoch),
            Self::DeleteGroup(c) => shard(c.shard, c.shard_epoch),
            Self::ExpireOffsets(c) => shard(c.shard, c.shard_epoch),
            Self::InitTransactionalId(c) => shard(c.shard, c.shard_epoch),
            Self::CommitTransactionalOffsets(c) => shard(c.commit.shard, c.commit.shard_epoch),
            Self::EndTransaction(c) => shard(c.shard, c.shard_epoch),
            Self::CompleteTransaction(c) => shard(c.shard, c.shard_epoch),
            Self::ExpireTransactionalIds(c) => shard(c.shard, c.shard_epoch),
            Self::AllocateProducerIds(c) => {
                ProposerId::Broker { broker_id: c.broker_id, incarnation: c.incarnation }
            }
            _ => ProposerId::Broker { broker_id, incarnation },
        }
    }
}
