//! One attempt of this node to become the leader: a pre-vote, and then the election.
//!
//! A higher term deposes the leader, so a node that merely cannot hear it must not raise its own.
//! It first asks for votes in term 0, which changes nothing at a voter. The response says whether
//! the voter still has a leader, and where its log ends.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use openraft::raft::{AppendEntriesRequest, VoteRequest};
use strandline_transport::Link;

use super::leader_contact::LeaderContact;
use super::leadership::Leadership;
use super::messages::{self, Request};
use super::network;
use super::terms::Terms;
use super::types::{LogId, Raft, Vote};
use crate::controller::is_majority;
use crate::records::VoteAnswer;

/// No node has this id, so a vote for it elects nobody.
const NO_NODE: u64 = 0;

/// No log gets as long.
const NO_INDEX: u64 = u64::MAX - 1;

/// Moves this node to `term` if its own is lower, which also ends the lease of its leader.
pub(super) async fn raise_term(raft: &Raft, term: u64) {
    // openraft accepts the vote of such a request without checking the lease. It follows an entry
    // that no log has, so that nothing else comes of it.
    let vote = Vote::new(term, NO_NODE);
    let nothing = AppendEntriesRequest {
        vote,
        prev_log_id: Some(LogId::new(vote.leader_id, NO_INDEX)),
        entries: Vec::new(),
        leader_commit: None,
    };
    // An error means that the group has stopped.
    drop(raft.append_entries(nothing).await);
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

#[derive(Clone)]
pub(super) struct Campaign {
    pub(super) raft: Raft,
    pub(super) link: Arc<dyn Link>,
    pub(super) leadership: Leadership,
    pub(super) contact: Arc<LeaderContact>,
    pub(super) terms: Terms,
}

impl Campaign {
    /// Starts an election if a majority would vote for this node. A request of a leader, a vote
    /// for another candidate, the next campaign, or the success of an earlier one cancels it.
    /// Returns whether there was such a majority, also if it came too late.
    pub(super) fn start(self) -> impl Future<Output = bool> {
        self.contact.expect_leader();
        let began = self.contact.last_sign_of_leader();
        async move {
            let has_majority = self.ask_voters().await;
            let is_late = self.contact.last_sign_of_leader() > began || self.leadership.is_own();
            if !has_majority || is_late {
                return has_majority;
            }
            self.contact.expect_leader();
            // An error means that the group has stopped.
            drop(self.terms.elect(&self.raft).await);
            true
        }
    }

    async fn ask_voters(&self) -> bool {
        let (own, voters) = (self.leadership.own(), self.leadership.voters());
        let others: BTreeSet<u64> =
            voters.iter().flatten().copied().filter(|id| *id != own).collect();
        let mut answers: FuturesUnordered<_> = others.into_iter().map(|id| self.ask(id)).collect();
        let mut agreed = BTreeSet::from([own]);
        while !is_majority(&voters, |id| agreed.contains(&id)) {
            match answers.next().await {
                Some(voter) => agreed.extend(voter),
                None => return false,
            }
        }
        true
    }

    /// Returns the voter if it would vote for this node.
    async fn ask(&self, voter: u64) -> Option<u64> {
        let request = Request::VoteRequest(messages::vote_request(&pre_vote()));
        let answer: VoteAnswer = network::ask(&self.link, voter, &request).await.ok()?;
        let response = messages::vote_response(&answer);
        if response.vote.leader_id.term > self.leadership.term() {
            raise_term(&self.raft, response.vote.leader_id.term).await;
        }
        let lacks_entries = response.last_log_id > self.raft.data_metrics().borrow().last_log;
        if lacks_entries {
            self.contact.defer_to_others();
        }
        (!lacks_entries && !answer.has_leader).then_some(voter)
    }
}
