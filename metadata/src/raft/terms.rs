//! Makes the id of an entry identify its history.
//!
//! Raft assumes that a node never leads twice in one term. A node that starts from an older copy of
//! its disk has forgotten its terms, and would often win the same one again. Different entries
//! would then have the same id, and [`other_history`](super::other_history) could not tell them
//! apart. So the upper half of a term counts the elections, and the lower half is random.
//!
//! A snapshot replaces the entries with their ids. It therefore names the first entry of each term.

use openraft::raft::{AppendEntriesRequest, VoteRequest};
use strandline_protocol::Uuid;

use super::messages;
use super::types::{LogId, Raft, Vote};
use crate::records::RaftLogId;
use crate::snapshot::{Header, SnapshotStore};

/// No node has this id, so a vote for it elects nobody.
const NO_NODE: u64 = 0;

/// No log gets as long.
const NO_INDEX: u64 = u64::MAX - 1;

/// The first term that has an upper half. The logs of levels below 9 have smaller ones.
const WIDE: u64 = 1 << u32::BITS;

/// More epochs than lost members can have used since this node has last heard of them.
const UNSEEN_EPOCHS: u64 = 1_000_000;

/// The number of terms whose first entries are kept, at 25 bytes each.
const STARTS_MAX: usize = 100_000;

/// The part of a term that counts the elections: the quorum's leader epoch for Kafka's clients.
pub(crate) fn epoch(term: u64) -> u64 {
    // Half of the 31 bits stay free for the epochs of wide terms.
    if term < WIDE { term.min(WIDE / 4) } else { term / WIDE }
}

/// A term above all that lost members may have begun after `term`.
pub(super) fn after_unseen(term: u64) -> u64 {
    term + UNSEEN_EPOCHS * if term < WIDE { 1 } else { WIDE }
}

/// The term from which a process with the number `random` starts an election after `term`.
fn skip(term: u64, random: u32) -> u64 {
    (epoch(term) + 1) * WIDE + u64::from(random)
}

/// The term from which the process with this random id starts an election after `term`.
pub(crate) fn next(term: u64, Uuid([.., a, b, c, d]): Uuid) -> u64 {
    skip(term, u32::from_be_bytes([a, b, c, d]))
}

/// Moves this node to `term` if its own is lower, which also ends the lease of its leader. A
/// candidate then starts an election in the next term.
///
/// openraft 0.9 has no call for the first step. It accepts the vote of an AppendEntries request
/// without checking the lease, so this forges one that follows an entry which no log has.
pub(super) async fn raise(raft: &Raft, term: u64, is_candidate: bool) {
    let vote = Vote::new(term, NO_NODE);
    let nothing = AppendEntriesRequest {
        vote,
        prev_log_id: Some(LogId::new(vote.leader_id, NO_INDEX)),
        entries: Vec::new(),
        leader_commit: None,
    };
    // An error means that the group has stopped.
    if raft.append_entries(nothing).await.is_ok() && is_candidate {
        drop(raft.trigger().elect().await);
    }
}

/// What openraft may learn from the vote in a response to a request that was sent with `own`.
///
/// A node with an older disk can be told of a later term in which it has led. openraft would
/// continue as the candidate or leader of that term, so it gets the term alone.
pub(super) fn without_forgotten_vote(answered: Vote, own: &Vote) -> Vote {
    let (answered_id, own_id) = (answered.leader_id, own.leader_id);
    let is_forgotten = answered_id.node_id == own_id.node_id && answered_id.term > own_id.term;
    if is_forgotten { Vote::new(answered_id.term, NO_NODE) } else { answered }
}

/// A request that every voter refuses, and answers with its term and the end of its log.
pub(super) fn pre_vote() -> VoteRequest<u64> {
    VoteRequest { vote: Vote::new(0, NO_NODE), last_log_id: None }
}

/// The first entries of the latest terms, in ascending order.
#[derive(Debug, Default)]
pub(super) struct TermStarts(Vec<LogId>);

impl TermStarts {
    pub(super) fn from_header(header: &Header) -> Self {
        Self(header.record.term_starts.iter().map(messages::log_id).collect())
    }

    pub(super) fn from_current(snapshots: &SnapshotStore) -> Self {
        snapshots.current().map(|stored| Self::from_header(&stored.header)).unwrap_or_default()
    }

    pub(super) fn records(&self) -> Vec<RaftLogId> {
        self.0.iter().copied().map(messages::log_id_record).collect()
    }

    /// Notes the next entry.
    pub(super) fn push(&mut self, id: LogId) {
        if self.0.last().is_none_or(|start| start.leader_id != id.leader_id) {
            self.0.push(id);
            self.0.drain(..self.0.len().saturating_sub(STARTS_MAX));
        }
    }

    /// The id of the entry at `index`, which must not be after the last one that was noted.
    pub(super) fn id_at(&self, index: u64) -> Option<LogId> {
        let start = self.0[..self.0.partition_point(|start| start.index <= index)].last()?;
        Some(LogId::new(start.leader_id, index))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_election_raises_the_epoch_by_one_in_a_term_that_is_unique_to_its_process() {
        let randoms = [0, 1, 10_000, 1 << 16, u32::MAX - 1];
        for term in [1, 57, 9_999_999, 3 * WIDE, 4 * WIDE - 1] {
            let terms = randoms.map(|random| skip(term, random) + 1);
            assert!(terms.is_sorted_by(|a, b| term < *a && a < b), "{terms:?}");
            assert_eq!(terms.map(epoch), [epoch(term) + 1; 5]);
        }
    }

    #[test]
    fn terms_never_exceed_their_stored_form() {
        assert_eq!([57, 57 * WIDE].map(after_unseen), [1_000_057, 1_000_057 * WIDE]);
        let largest = after_unseen(skip(WIDE - 1, u32::MAX));
        assert!(i64::try_from(largest).is_ok());
    }

    #[test]
    fn every_entry_of_the_latest_terms_keeps_its_id() {
        let id = |index: u64| LogId::new(Vote::new(index / 3, 1).leader_id, index);
        let (mut starts, kept) = (TermStarts::default(), 3 * STARTS_MAX as u64);
        (0..kept + 30).for_each(|index| starts.push(id(index)));
        assert!((0..30).all(|index| starts.id_at(index).is_none()));
        assert!((30..kept + 30).all(|index| starts.id_at(index) == Some(id(index))));
    }
}
