//! Recovery from a lost quorum: a group that has permanently lost its majority continues with the
//! remaining members.
//!
//! Raft has no safe way to do this, because entries that only the lost members had are gone. It is
//! therefore an operator's decision, applied to the log of a stopped node: the last entry becomes a
//! membership in which this node is the only voter. The lost members are not part of it, and are
//! rejected if they ever return. The entry before it makes the cluster recover every partition.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use openraft::storage::{RaftLogStorage as _, RaftLogStorageExt as _};
use openraft::{CommittedLeaderId, EntryPayload, LeaderId, StorageHelper};
use strandline_protocol::Uuid;
use strandline_protocol::clock::Clock;

use super::bootstrap::failed;
use super::node::Storage;
use super::other_history;
use super::terms::{TermStarts, after_unseen};
use super::types::{Entry, EntryBytes, LogId, Membership, Vote};
use crate::command::ProposerId;
use crate::command::batch::{self, NumberedCommand};
use crate::directory_lock::DirectoryLock;
use crate::error::MetadataError;
use crate::image::NO_BROKER;
use crate::level;
use crate::records::FenceBroker;
use crate::snapshot::reserve::AvailableSpace;

/// Chunks of the log while only two entries are written.
const CHUNK_BYTES: usize = 8 << 20;

/// The group as a stopped node knows it.
#[derive(Debug)]
pub struct QuorumRecovery {
    storage: Storage,
    membership: Membership,
    last: Option<LogId>,
    /// The term from which the others had another history, if this node has exited for that.
    other_term: Option<u64>,
}

impl QuorumRecovery {
    /// Opens the metadata of a stopped node.
    ///
    /// # Errors
    /// If the node runs, or its log is missing or damaged.
    pub async fn open(dir: &Path, clock: Arc<dyn Clock>) -> Result<Self, MetadataError> {
        if !super::has_log(dir) {
            return Err(MetadataError::NothingToJoin);
        }
        let lock = DirectoryLock::take(dir)?;
        let space = AvailableSpace::default();
        let mut storage = Storage::open(dir, lock, CHUNK_BYTES, space, Uuid::ZERO, clock, None)?;
        let mut helper = StorageHelper::new(&mut storage.log, &mut storage.machine);
        let state = helper.get_membership().await.map_err(|error| failed(&error))?;
        let membership = state.effective().membership().clone();
        let log = storage.log.get_log_state().await.map_err(|error| failed(&error))?;
        let last = log.last_log_id;
        let other_term =
            other_history::term(storage.snapshots.directory(), last.map_or(0, |last| last.index))
                .map_err(|source| MetadataError::Io { dir: dir.to_path_buf(), source })?;
        Ok(Self { storage, membership, last, other_term })
    }

    /// Whether an entry of `term` that follows this log may belong to another history, which this
    /// node has met.
    pub fn may_be_other_history(&self, term: u64) -> bool {
        self.other_term.is_some_and(|other| other <= term)
    }

    /// Whether this node has met another history, or its log has another term at the entry
    /// `stored`, which is an index and a term.
    pub fn has_split(&self, stored: Option<(u64, u64)>) -> bool {
        let purged = TermStarts::from_current(&self.storage.snapshots);
        let own = |index| self.storage.log.gauge().id_at(index).or_else(|| purged.id_at(index));
        let differs = |(index, term)| {
            index <= self.last_index() && own(index).is_some_and(|id| id.leader_id.term != term)
        };
        self.other_term.is_some() || stored.is_some_and(differs)
    }

    /// Index of the last entry. The member with the highest one has lost least.
    pub fn last_index(&self) -> u64 {
        self.last.map_or(0, |last| last.index)
    }

    /// The members with their addresses.
    pub fn members(&self) -> BTreeMap<u64, String> {
        self.membership.nodes().map(|(id, member)| (*id, member.address.clone())).collect()
    }

    /// Whether the group can continue without `lost` by itself.
    pub fn has_majority(&self, lost: &BTreeSet<u64>) -> bool {
        let sets = self.membership.get_joint_config();
        sets.iter().all(|voters| voters.difference(lost).count() > voters.len() / 2)
    }

    /// Makes `own` the only voter and forgets the `lost` members. Durable when it returns.
    /// If it `migrates`, the partitions are recovered by the rules of the current level.
    ///
    /// # Errors
    /// If the log cannot be written.
    pub async fn exclude(
        mut self,
        own: u64,
        lost: &BTreeSet<u64>,
        migrates: bool,
    ) -> Result<(), MetadataError> {
        let log = &mut self.storage.log;
        let vote = log.read_vote().await.map_err(|error| failed(&error))?;
        let voted = vote.map_or(0, |vote| vote.leader_id.term);
        let written = self.last.map_or(0, |last| last.leader_id.term);
        let term = after_unseen(voted.max(written));
        // Not committed: after a crash before the entry is there, this node is a candidate like any other.
        let vote = Vote { leader_id: LeaderId::new(term, own), committed: false };
        log.save_vote(&vote).await.map_err(|error| failed(&error))?;
        let nodes = self.membership.nodes().filter(|(id, _)| !lost.contains(id));
        let nodes: BTreeMap<_, _> = nodes.map(|(id, member)| (*id, member.clone())).collect();
        let lost = lost.iter().filter_map(|id| i32::try_from(*id).ok()).collect();
        let fence = FenceBroker { broker_id: NO_BROKER, incarnation: Uuid::ZERO, lost }.into();
        let proposer = ProposerId::Unnumbered { incarnation: Uuid::ZERO };
        let commands = migrates.then(|| level::MIGRATION.into()).into_iter().chain([fence]);
        let commands = commands.map(|command| NumberedCommand::new(proposer, 0, &command));
        let fence = batch::encode(commands.collect());
        let fence = fence.expect("a list of members is far below the limit of an entry");
        let payloads = [
            EntryPayload::Normal(EntryBytes(batch::with_timestamp(0.into(), &fence))),
            EntryPayload::Membership(Membership::new(vec![BTreeSet::from([own])], nodes)),
        ];
        let entries = (self.last_index() + 1..).zip(payloads).map(|(index, payload)| Entry {
            log_id: LogId::new(CommittedLeaderId::new(term, own), index),
            payload,
        });
        let entries: Vec<Entry> = entries.collect();
        let log = &mut self.storage.log;
        log.blocking_append(entries).await.map_err(|error| failed(&error))
    }
}
