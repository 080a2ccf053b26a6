//! Applies committed commands to the image, which changes nowhere else.
//!
//! **Contract (I12).** The result is a function of the image and the entry: no clock, no random
//! number, no iteration without an order. Every precondition that the proposer checked is checked
//! again here, where nothing can change in between; a command that fails one changes nothing.
//! Each numbered proposal is taken once and in order; a repeat is answered with the stored result.
//!
//! | command | what is checked |
//! |---|---|
//! | any of a broker | its incarnation is the registered one |
//! | any of a shard | shard epoch is current |
//! | `RegisterBroker` | the former incarnation is the one that is registered |
//! | `CommitOffsets` | generation and member, as Kafka does; the topic exists |
//! | `PutGroup` | the generation does not go back (I13) |
//! | `UpdateModernGroup` | the group is there, and its epoch does not go back (I13) |
//! | `PutSharePartition`, `ChangeSharePartitions` | leader, leader epoch and epoch of the state; the start offset does not go back |
//! | `SetShareOffsets` | the share group has no members |
//! | `DeleteGroup` | the group has no members |
//! | `CreateStoredTopic` | as `CreateTopic`; the id is that of a deleted topic, or reserved |
//! | `CreateTopic` | name, id, `.` against `_`, replicas registered and distinct |
//! | `CreatePartitions` | the number of partitions is what the caller saw |
//! | `DeleteTopic`, `Erase`, `SetConfigs`, `SetLogStart` | the protection of the topic |
//! | `AllocateProducerIds` | count in range |
//! | `AlterScramCredentials` | number and length |
//! | `RotatePassword` | the password is the one that the caller saw |
//! | `PutCertificate` | the user exists in a tenant; no other user has it; one that has ended returns only on request |
//! | `RestoreGroup` | the group has no members, and is of the same kind |
//! | `NoteDeletedEnds` | each end is of the last leader epoch; others are ignored |
//! | `SetLogStart` | leader epoch; never backwards |
//! | `CommitTier` | leader epoch, tiered end, version; no gap, no overlap, nothing lost (I18, I19) |
//! | `SetTierStore` | the store that the caller saw is the remembered one |
//! | `SetTierLocation` | the version that the caller saw is the current one |
//! | `RaiseLeaderEpoch` | the topic exists; never backwards |
//! | `SetLevel` | upwards only, within what every registered broker supports |
//! | `MigrateLevel` | upwards only; a repeat changes nothing |
//! | `FenceBroker` | the incarnation is the registered one |
//! | `SetSlowBroker` | the one that the caller saw is set aside; the new one is registered |
//! | `RemoveBroker` | the broker is fenced and no partition has only it in sync |
//! | `InitTransactionalId` | the producer that the caller had is the current one; no transaction is open |
//! | `AddToTransaction` | producer; the transaction before has ended; the partitions exist |
//! | `CommitTransactionalOffsets` | as `CommitOffsets`; producer; the group is part of the transaction |
//! | `EndTransaction` | producer; the transaction is ongoing (I15) |
//! | `CompleteTransaction` | the transaction was decided by that entry |
//! | `AddAcls`, `SetQuotas` | number and length |
//! | `SetLinkStates` | link and version of each state; an open topic stays open |
//! | `SetTableState` | the version that the caller saw; no other table of the tenant has the name |
//! | `PutTenant`, `PutPlan` | the version that the caller saw; a tenant's plan exists; a deleted tenant is erased |
//! | `PutOperation` | the version that the caller saw; no other running operation has the lock |
//! | `FencedCommand` | the version of the operation; then the checks of the command inside |
//! | `ChangeSchemas` | the revision that the caller saw; each version has its schema; number and size |
//! | `AlterPartition` | leader, leader epoch and partition epoch; every member is alive and the one that the leader knows |
//! | `ReassignPartition` | partition epoch; replicas registered and distinct; to cancel: one is under way |
//! | `ForgetUsage` | the hour is as it was written to the store |
//! | `HandOver` | leader and leader epoch; the successor is alive and in sync (I9) |
//! | `NoteProgress` | each incarnation is the registered one; nothing goes back |
//! | `DisputeLeader` | leader epoch; the proposer is alive and has a replica |
//! | `ElectLeader` | the partition has another leader or none; the replica that is to lead is alive, and in sync unless unclean |

mod access;
mod assignment_epochs;
#[cfg(test)]
mod assignment_epochs_test;
pub(crate) mod brokers;
pub(crate) mod certificates;
mod cluster;
mod credentials;
mod deleted_topics;
mod erasures;
mod groups;
mod invariants;
mod limits;
mod links;
#[cfg(test)]
mod model_test;
#[cfg(test)]
mod offset_order_test;
mod offsets;
mod operations;
mod password_rotation;
#[cfg(test)]
mod producer_ids_test;
mod proposers;
#[cfg(test)]
mod protection_test;
mod recovery;
mod replicas;
pub(crate) mod schemas;
mod share_groups;
mod table_states;
mod tenant_limits;
pub(crate) mod tenant_links;
mod tenant_restore;
mod tenants;
mod tier;
mod topics;
mod transactions;
#[cfg(test)]
mod transactions_test;
mod usage;

pub(crate) use proposers::{Proposer, Proposers};
pub(crate) use transactions::LAST_EPOCH;

use bytes::Bytes;
use strandline_protocol::codec::Uuid;

use self::limits::LIMITS;
use crate::command::{Command, DecodeError, ProposerId, batch};
use crate::image::{Tables, Topology};
use crate::outcome::{Outcome, Refusal};
use crate::records::{CommandStream, CommitOffsets};

/// The outcome of one proposal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Applied {
    pub(crate) proposer: ProposerId,
    pub(crate) number: i64,
    pub(crate) outcome: Outcome,
}

/// The state that entries are applied to.
#[derive(Debug, Default)]
pub(crate) struct Image {
    pub(crate) topology: Topology,
    pub(crate) tables: Tables,
    pub(crate) proposers: Proposers,
    /// Cluster time: the timestamp of the last entry. Goes back only when an operator resets it.
    pub(crate) timestamp: i64,
    /// The first producer id that was never handed out.
    pub(crate) next_producer_id: i64,
    /// Whether the topology changed since it was last published.
    pub(crate) topology_changed: bool,
    /// Whether the brokers have come further since: nobody is woken for it.
    pub(crate) progress_changed: bool,
}

impl Image {
    /// Applies one entry.
    ///
    /// # Errors
    /// An entry that this build cannot read. The node must stop: continuing without the entry would
    /// make its image differ from all others.
    pub(crate) fn apply(&mut self, index: u64, entry: &Bytes) -> Result<Vec<Applied>, DecodeError> {
        let (stamp, batch) = batch::decode(entry)?;
        let time = stamp.timestamp;
        self.timestamp = if stamp.reset { time } else { self.timestamp.max(time) };
        let commands = batch.streams.iter().map(|stream| stream.commands.len()).sum();
        let mut applied = Vec::with_capacity(commands);
        let changed_before = std::mem::take(&mut self.topology_changed);
        for stream in batch.streams {
            self.apply_stream(index, stream, &mut applied)?;
        }
        // By entry: how many entries are applied at once differs between nodes.
        if self.topology_changed {
            self.topology.index = index;
        }
        self.topology_changed |= changed_before;
        Ok(applied)
    }

    fn apply_stream(
        &mut self,
        index: u64,
        stream: CommandStream,
        applied: &mut Vec<Applied>,
    ) -> Result<(), DecodeError> {
        let proposer = batch::proposer(&stream)?;
        for (number, encoded) in (stream.first_number..).zip(stream.commands) {
            let command = Command::decode(encoded.kind, owned(encoded.kind, encoded.body))?;
            let outcome = match self.admit(proposer, number) {
                Ok(()) => {
                    let before = self.counters();
                    let outcome = self.execute(index, proposer, self.unfence(command)?);
                    self.check(before);
                    self.proposers.store(proposer, number, &outcome, LIMITS.results);
                    outcome
                }
                Err(stored) => stored,
            };
            applied.push(Applied { proposer, number, outcome });
        }
        Ok(())
    }

    /// `Err` holds the answer to a proposal that must not be executed.
    fn admit(&self, proposer: ProposerId, number: i64) -> Result<(), Outcome> {
        match proposer {
            ProposerId::Unnumbered { .. } => return Ok(()),
            ProposerId::Broker { broker_id, incarnation } => {
                if !self.is_registered(broker_id, incarnation) {
                    return Err(Err(Refusal::StaleIncarnation));
                }
            }
            ProposerId::Shard { shard, epoch } => {
                let owner = usize::try_from(shard).ok().and_then(|s| self.topology.shards.get(s));
                if owner.is_none_or(|owner| owner.epoch != epoch || owner.broker_id < 0) {
                    return Err(Err(Refusal::NotCoordinator));
                }
            }
        }
        self.proposers.admit(proposer, number)
    }

    #[allow(clippy::too_many_lines, reason = "it has one line for each command")]
    fn execute(&mut self, index: u64, proposer: ProposerId, command: Command) -> Outcome {
        // A numbering that is not the command's own would let it past the checks of its owner. From
        // here on no numbered command is refused for its incarnation or shard epoch: those two
        // refusals tell the proposer that its number was not taken.
        let (broker_id, incarnation) = match proposer {
            ProposerId::Broker { broker_id, incarnation } => (broker_id, incarnation),
            ProposerId::Unnumbered { incarnation } => (-1, incarnation),
            ProposerId::Shard { .. } => (-1, Uuid::ZERO),
        };
        if command.proposer(broker_id, incarnation) != proposer {
            return Err(Refusal::Malformed);
        }
        match command {
            Command::InitCluster(c) => self.init_cluster(&c),
            Command::RegisterBroker(c) => self.register_broker(index, c),
            Command::CreateTopic(c) => self.create_topic(index, c),
            Command::DeleteTopic(c) => self.delete_unless_protected(&c),
            Command::CreatePartitions(c) => self.create_partitions(c),
            Command::SetConfigs(c) => self.set_configs(c),
            Command::AlterScramCredentials(c) => self.alter_scram_credentials(&c),
            Command::RotatePassword(c) => self.rotate_password(&c),
            Command::SetEnforcement(c) => self.set_enforcement(&c),
            Command::PutCertificate(c) => self.put_certificate(&c),
            Command::RestoreGroup(c) => self.restore_group(index, c),
            Command::AbortTransaction(c) => self.abort_transaction(index, &c),
            Command::AllocateProducerIds(c) => self.allocate_producer_ids(&c),
            Command::CommitOffsets(c) => self.commit_offsets(c),
            Command::DeleteOffsets(c) => self.delete_offsets(&c),
            Command::PutGroup(c) => self.put_group(c),
            Command::DeleteGroup(c) => self.delete_group(&c),
            Command::ExpireOffsets(c) => self.expire_offsets(&c),
            Command::SetLogStart(c) => self.set_log_start(&c),
            Command::CommitTier(c) => self.commit_tier(c),
            Command::SetFeature(c) => self.set_feature(c),
            Command::SetLevel(c) => self.set_level(&c),
            Command::MigrateLevel(c) => self.migrate_level(&c),
            Command::ForgetTopic(c) => self.forget_topic(&c),
            Command::NoteDeletedEnds(c) => self.note_deleted_ends(&c),
            Command::ReserveTopic(c) => self.reserve_topic(c),
            Command::CreateStoredTopic(c) => self.create_stored_topic(index, c),
            Command::SetTierStore(c) => self.set_tier_store(&c),
            Command::SetTierLocation(c) => self.set_tier_location(&c),
            Command::RaiseLeaderEpoch(c) => self.raise_leader_epoch(&c),
            Command::FenceBroker(c) if !c.lost.is_empty() => self.lose_majority(index, &c.lost),
            Command::FenceBroker(c) => self.fence_broker(&c),
            Command::SetSlowBroker(c) => self.set_slow_broker(&c),
            Command::RemoveBroker(c) => self.remove_broker(&c),
            Command::AlterPartition(c) => self.alter_partition(broker_id, &c),
            Command::ReassignPartition(c) => self.reassign_partition(index, c),
            Command::HandOver(c) => self.hand_over(broker_id, &c),
            Command::ElectLeader(c) => self.elect_leader(&c),
            Command::NoteProgress(c) => self.note_progress(&c),
            Command::DisputeLeader(c) => self.dispute_leader(broker_id, &c),
            Command::PutOperation(c) => self.put_operation(&c),
            Command::FencedCommand(_) => Err(Refusal::OperationConflict),
            Command::RecoverPartition(c) => self.recover_partition(broker_id, &c),
            Command::InitTransactionalId(c) => self.init_transactional_id(&c),
            Command::AddToTransaction(c) => self.add_to_transaction(c),
            Command::CommitTransactionalOffsets(c) => self.commit_transactional_offsets(c),
            Command::EndTransaction(c) => self.end_transaction(index, &c),
            Command::CompleteTransaction(c) => self.complete_transaction(&c),
            Command::ExpireTransactionalIds(c) => self.expire_transactional_ids(&c),
            Command::UpdateModernGroup(c) => self.update_modern_group(c),
            Command::PutSharePartition(c) => self.put_share_partition(index, broker_id, c),
            Command::ChangeSharePartitions(c) => self.change_share_partitions(index, broker_id, &c),
            Command::SetShareOffsets(c) => self.set_share_offsets(index, &c),
            Command::AddAcls(c) => self.add_acls(&c),
            Command::RemoveAcls(c) => self.remove_acls(&c),
            Command::SetQuotas(c) => self.set_quotas(&c),
            Command::ReportUsage(c) => self.report_usage(&c),
            Command::ForgetUsage(c) => self.forget_usage(&c),
            Command::SetLinkStates(c) => self.set_link_states(&c),
            Command::SetTableState(c) => self.set_table_state(&c),
            Command::PutTenant(c) => self.put_tenant(&c),
            Command::PutPlan(c) => self.put_plan(&c),
            Command::ChangeSchemas(c) => self.change_schemas(&c),
            Command::Erase(c) => self.erase(index, &c),
            Command::NoteErasure(c) => self.note_erasure(&c),
        }
    }

    fn is_registered(&self, broker_id: i32, incarnation: Uuid) -> bool {
        let broker = self.topology.brokers.get(&broker_id);
        broker.is_some_and(|broker| broker.incarnation == incarnation)
    }
}

/// What a command leaves in the image are slices of its bytes: they must not keep the whole entry
/// alive. Offset commits, of which there are most, leave no slice.
fn owned(kind: u16, body: Bytes) -> Bytes {
    if kind == CommitOffsets::KIND { body } else { Bytes::copy_from_slice(&body) }
}
