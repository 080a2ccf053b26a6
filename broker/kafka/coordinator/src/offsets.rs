//! Committed offsets: checks, storage and retention.

use std::collections::HashSet;
use std::sync::Arc;

use strandline_metadata::records::{
    CommitOffsets, CommitTransactionalOffsets, DeleteOffsets, DeleteOffsetsTopic, ExpireOffsets,
    OffsetCommitTopic,
};
use strandline_metadata::{CommittedOffset, ProposeError, Refusal, Reply};
use strandline_protocol::codec::{StrBytes, Uuid};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_supervisor::{Job, JobSpec, Phase};

use super::admission::{limit_error, log_if_limit};
use super::any_group::AnyGroup;
use super::group_coordinator::{GroupCoordinator, Inner, MemberIdentity, Shard};
use super::options::GROUP_ID_BYTES_MAX;
use super::slot::Slot;
use super::transaction::{Participation, TransactionalProducer, transaction_error};

pub(super) const EXPIRATION: JobSpec = JobSpec {
    phase: Phase::Clients,
    ..JobSpec::new("offset_expiration", "The offsets of unused groups stay in the metadata.")
};

/// Groups in one entry of the metadata log.
const GROUPS_PER_COMMAND: usize = 1_000;

/// Why a commit failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum CommitError {
    /// The group does not exist, and the commit names a generation.
    #[error("the group does not exist")]
    UnknownGroup,
    /// Kafka's code for the whole request.
    #[error("{0}")]
    Code(ErrorCode),
}

impl From<ErrorCode> for CommitError {
    fn from(code: ErrorCode) -> Self {
        Self::Code(code)
    }
}

/// Offsets of a topic to be deleted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeletedOffset {
    pub topic: StrBytes,
    pub topic_id: Uuid,
    pub partitions: Vec<i32>,
}

impl GroupCoordinator {
    /// Commits all offsets or none. Returns partitions that do not exist; their offsets are skipped.
    ///
    /// The group id may be empty, as the first consumers sent it.
    ///
    /// # Errors
    /// If the member may not commit now. Checked here and again in `apply`.
    pub async fn commit_offsets(
        &self,
        group_id: &str,
        member: MemberIdentity<'_>,
        topics: Vec<OffsetCommitTopic>,
    ) -> Result<Vec<TopicPartition>, CommitError> {
        let command = self.offset_commit(group_id, member, topics, false).await?;
        if command.topics.is_empty() {
            return Ok(Vec::new());
        }
        let committed = self.inner().metadata.propose(command).await;
        let committed =
            committed.inspect_err(|error| log_if_limit(&self.inner().metadata, group_id, error));
        committed.map(unknown_partitions).map_err(|error| commit_error(&error).into())
    }

    /// Commits offsets that count when the transaction of `producer` is committed. With `add_group` (KIP-890) the group
    /// becomes part of the transaction, otherwise it must be. Returns partitions that do not exist.
    ///
    /// # Errors
    /// As [`commit_offsets`](Self::commit_offsets), and if the producer has no such transaction.
    pub async fn commit_in_transaction(
        &self,
        group_id: &str,
        member: MemberIdentity<'_>,
        topics: Vec<OffsetCommitTopic>,
        producer: TransactionalProducer<'_>,
        add_group: bool,
    ) -> Result<Vec<TopicPartition>, CommitError> {
        let commit = self.offset_commit(group_id, member, topics, true).await?;
        let command = CommitTransactionalOffsets {
            transactional_id: producer.transactional_id.into(),
            producer_id: producer.producer_id,
            producer_epoch: producer.epoch,
            add_group,
            commit,
        };
        let participation = Participation::new(self.inner().metadata.clone());
        let id = producer.transactional_id;
        let committed = participation.propose(id, || command.clone().into()).await;
        let committed =
            committed.inspect_err(|error| log_if_limit(&self.inner().metadata, group_id, error));
        committed.map(unknown_partitions).map_err(|error| transaction_error(&error).into())
    }

    /// The command that commits offsets, when the member may do that and the metadata has its record.
    async fn offset_commit(
        &self,
        group_id: &str,
        member: MemberIdentity<'_>,
        topics: Vec<OffsetCommitTopic>,
        in_transaction: bool,
    ) -> Result<CommitOffsets, CommitError> {
        if group_id.len() > GROUP_ID_BYTES_MAX {
            return Err(ErrorCode::InvalidGroupId.into());
        }
        // Old clients name no member with the offsets of a transaction.
        let is_anonymous = in_transaction && member.generation < 0 && member.member_id.is_empty();
        let (shard, shard_epoch) = loop {
            let behind = {
                let mut owned = self.owned(group_id)?;
                if !is_anonymous {
                    self.validate_commit(&mut owned.shard, group_id, member)?;
                }
                // Pending records first: `apply` must see the same members.
                let slot = owned.shard.groups.get_mut(group_id);
                match slot.and_then(|slot| slot.when_durable()) {
                    None => break (owned.number, owned.epoch),
                    Some(behind) => behind,
                }
            };
            // An error means that the group was closed: the loop checks it again.
            let _ = behind.await;
        };
        self.admit_offsets(group_id, &topics, in_transaction)?;
        Ok(CommitOffsets {
            shard,
            shard_epoch,
            group_id: group_id.into(),
            generation_id: member.generation,
            member_id: member.member_id.into(),
            topics,
        })
    }

    fn validate_commit(
        &self,
        shard: &mut Shard,
        group_id: &str,
        member: MemberIdentity<'_>,
    ) -> Result<(), CommitError> {
        if let Some(slot) = shard.groups.get_mut(group_id) {
            return Ok(slot.group.validate_commit(self.inner().clock.monotonic(), member)?);
        }
        // Groups that are not in memory have no members.
        if member.generation < 0 {
            return Ok(());
        }
        let known = self.inner().metadata.tables().has_group(group_id);
        Err(if known { ErrorCode::UnknownMemberId.into() } else { CommitError::UnknownGroup })
    }

    /// Whether the member uses the consumer protocol, which has epochs.
    pub fn has_epoch(&self, group_id: &str, member_id: &str) -> bool {
        let owned = self.owned(group_id);
        let group = owned.as_ref().ok().and_then(|owned| owned.shard.groups.get(group_id));
        match group.map(|slot| &slot.group) {
            Some(AnyGroup::Modern(group)) => group.has_epoch(member_id),
            Some(AnyGroup::Streams(group)) => group.has_member(member_id),
            _ => false,
        }
    }

    /// Checks the member that reads offsets (OffsetFetch version 9). Clients without member epochs send none.
    ///
    /// # Errors
    /// UNKNOWN_MEMBER_ID, STALE_MEMBER_EPOCH, or NOT_COORDINATOR.
    pub fn validate_reader(
        &self,
        group_id: &str,
        member_id: Option<&str>,
        member_epoch: i32,
    ) -> Result<(), ErrorCode> {
        if member_id.is_none() && member_epoch < 0 {
            return Ok(());
        }
        let member_id = member_id.unwrap_or_default();
        let owned = self.owned(group_id)?;
        match owned.shard.groups.get(group_id).map(|slot| &slot.group) {
            Some(AnyGroup::Modern(group)) => group.validate_epoch(member_id, member_epoch),
            Some(AnyGroup::Streams(group)) => group.validate_epoch(member_id, member_epoch),
            _ => Ok(()),
        }
    }

    /// The offset that a group committed for a partition.
    ///
    /// # Errors
    /// NOT_COORDINATOR.
    pub fn committed_offset(
        &self,
        group_id: &str,
        topic_id: &Uuid,
        partition: i32,
    ) -> Result<Option<CommittedOffset>, ErrorCode> {
        drop(self.owned(group_id)?);
        Ok(self.inner().metadata.tables().committed_offset(group_id, topic_id, partition))
    }

    /// The partitions whose offsets a transaction that is not decided may change.
    ///
    /// # Errors
    /// NOT_COORDINATOR.
    pub fn undecided_offsets(&self, group_id: &str) -> Result<HashSet<TopicPartition>, ErrorCode> {
        drop(self.owned(group_id)?);
        Ok(self
            .inner()
            .metadata
            .tables()
            .pending_transactional_offsets(group_id)
            .into_iter()
            .collect())
    }

    /// All committed offsets of a group by topic and partition.
    ///
    /// # Errors
    /// NOT_COORDINATOR.
    pub fn committed_offsets(
        &self,
        group_id: &str,
    ) -> Result<Vec<(TopicPartition, CommittedOffset)>, ErrorCode> {
        drop(self.owned(group_id)?);
        Ok(self.inner().metadata.tables().offsets(group_id))
    }

    /// Deletes committed offsets, except for topics that a member consumes. The result has
    /// GROUP_SUBSCRIBED_TO_TOPIC or no error for each topic, in the order of the request.
    ///
    /// # Errors
    /// The code for the whole request.
    pub async fn delete_offsets(
        &self,
        group_id: &str,
        topics: &[DeletedOffset],
    ) -> Result<Vec<ErrorCode>, ErrorCode> {
        Self::validate_group_id(group_id)?;
        let mut codes = vec![ErrorCode::None; topics.len()];
        let (shard, shard_epoch) = {
            let owned = self.owned(group_id)?;
            if let Some(slot) = owned.shard.groups.get(group_id) {
                slot.group.validate_offset_delete()?;
                for (topic, code) in topics.iter().zip(&mut codes) {
                    if slot.group.is_subscribed_to(&topic.topic, &topic.topic_id) {
                        *code = ErrorCode::GroupSubscribedToTopic;
                    }
                }
            } else if !self.inner().metadata.tables().has_group(group_id) {
                return Err(ErrorCode::GroupIdNotFound);
            }
            (owned.number, owned.epoch)
        };
        let deleted = topics.iter().zip(&codes).filter(|(_, code)| code.is_none());
        let topics: Vec<DeleteOffsetsTopic> = deleted
            .map(|(topic, _)| DeleteOffsetsTopic {
                topic_id: topic.topic_id,
                partitions: topic.partitions.clone(),
            })
            .collect();
        if topics.is_empty() {
            return Ok(codes);
        }
        let command = DeleteOffsets { shard, shard_epoch, group_id: group_id.into(), topics };
        match self.inner().metadata.propose(command).await {
            // A group that never committed has no offsets.
            Ok(_) | Err(ProposeError::Refused(Refusal::GroupIdNotFound)) => Ok(codes),
            Err(error) => Err(coordinator_error(&error)),
        }
    }

    /// Deletes offsets that are older than the retention and not needed by a member.
    ///
    /// # Errors
    /// The last proposal that has failed.
    pub async fn expire_offsets(&self) -> Result<(), ProposeError> {
        let inner = self.inner();
        let retention = inner.options.offsets_retention.as_millis();
        let retention_ms = i64::try_from(retention).unwrap_or(i64::MAX);
        let Some(now) = inner.metadata.deletion_time_ms() else {
            return Ok(());
        };
        let mut result = Ok(());
        for shard in self.shard_numbers() {
            let (tables, topology) = (inner.metadata.tables(), inner.metadata.topology());
            let mut due = tables.expired_groups(&topology, shard, now, retention_ms);
            if due.is_empty() {
                continue;
            }
            let Ok(shard_epoch) = self.owned_number(shard).map(|owned| {
                // During a rebalance the record lacks the newest members and subscriptions.
                due.retain(|id| owned.shard.groups.get(id).is_none_or(is_settled));
                owned.epoch
            }) else {
                continue;
            };
            for group_ids in due.chunks(GROUPS_PER_COMMAND) {
                let command = ExpireOffsets {
                    shard,
                    shard_epoch,
                    retention_ms,
                    group_ids: group_ids.to_vec(),
                };
                if let Err(error) = inner.metadata.propose(command).await {
                    tracing::warn!(shard, %error, "failed to expire offsets");
                    result = Err(error);
                }
            }
        }
        result
    }
}

fn is_settled(slot: &Slot) -> bool {
    slot.group.is_settled()
}

/// Deletes expired offsets periodically. Proposes nothing if there are none.
pub(super) async fn expire(inner: Arc<Inner>, job: Job) {
    let coordinator = GroupCoordinator::from_inner(inner);
    loop {
        job.pause(coordinator.options().retention_check_interval).await;
        let _ = job.attempt(coordinator.expire_offsets()).await;
    }
}

/// Kafka's code for a failed proposal about a group.
pub(super) fn coordinator_error(error: &ProposeError) -> ErrorCode {
    match error {
        ProposeError::Refused(
            refusal @ (Refusal::NotCoordinator
            | Refusal::GroupIdNotFound
            | Refusal::NonEmptyGroup
            | Refusal::UnknownMemberId
            | Refusal::StaleMemberEpoch
            | Refusal::IllegalGeneration),
        ) => refusal.error_code(),
        ProposeError::Refused(_) | ProposeError::TooLarge { .. } => {
            limit_error(error).unwrap_or(ErrorCode::UnknownServerError)
        }
        // Clients look for the coordinator again.
        _ => ErrorCode::CoordinatorNotAvailable,
    }
}

fn unknown_partitions(reply: Reply) -> Vec<TopicPartition> {
    match reply {
        Reply::OffsetsCommitted { unknown } => unknown,
        _ => Vec::new(),
    }
}

fn commit_error(error: &ProposeError) -> ErrorCode {
    match error {
        ProposeError::TooLarge { .. } => ErrorCode::InvalidCommitOffsetSize,
        // A commit can create its group, but its clients know no error for that.
        ProposeError::Refused(Refusal::TenantLimit(_)) => ErrorCode::InvalidCommitOffsetSize,
        error => coordinator_error(error),
    }
}
