//! Gives the [`QuorumState`](crate::quorum::QuorumState) its timers, and carries out its actions.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use openraft::error::Fatal;
use parking_lot::Mutex;
use strandline_protocol::panics;
use strandline_supervisor::spawn_owned;
use strandline_transport::Link;
use tokio::time::{MissedTickBehavior, sleep, timeout};

use super::active_controller::ActiveController;
use super::messages::{self, Request};
use super::node::SharedState;
use super::snapshot_trigger::SnapshotTrigger;
use super::types::Raft;
use super::{network, terms};
use crate::controller::is_majority;
use crate::fatal::fatal;
use crate::quorum::{Action, Campaign, Event, Timeouts};
use crate::records::VoteAnswer;

pub(super) struct QuorumDriver {
    pub(super) raft: Raft,
    pub(super) link: Arc<dyn Link>,
    pub(super) controller: Arc<ActiveController>,
    pub(super) shared: SharedState,
    pub(super) trigger: Arc<Mutex<SnapshotTrigger>>,
    pub(super) timeouts: Timeouts,
}

impl QuorumDriver {
    pub(super) async fn run(self: Arc<Self>) {
        let (quorum, mut leadership) = (&self.shared.quorum, self.controller.leadership.clone());
        let mut beats = tokio::time::interval(self.timeouts.interval);
        beats.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut leader, mut members) = (leadership.leader(), leadership.membership());
        quorum.handle(Event::Start);
        loop {
            panics::point("elections");
            quorum.handle(Event::Timer);
            for action in quorum.take_actions() {
                spawn_owned(Arc::clone(&self).execute(action));
            }
            let due = quorum.read(|state, now| Some(state.next_campaign()?.saturating_sub(now)));
            tokio::select! {
                _ = beats.tick() => self.tick(),
                () = sleep(due.unwrap_or_default()), if due.is_some() => {}
                () = quorum.has_work.notified() => {}
                () = leadership.changed(leader) => {
                    leader = leadership.leader();
                    beats.reset_immediately();
                }
            }
            if !Arc::ptr_eq(&members, &leadership.membership()) {
                members = leadership.membership();
                network::learn_addresses(&self.link, leadership.own(), &members);
            }
        }
    }

    fn tick(&self) {
        panics::point("heartbeats");
        // The group ends by itself only after an error. This node would look alive, and follow nobody.
        if let Err(error) = &self.raft.metrics().borrow().running_state
            && !matches!(error, Fatal::Stopped)
        {
            fatal("the metadata group stopped", error);
        }
        let SharedState { quorum, queue, last_live, journal_writing, .. } = &self.shared;
        let (topology, now) = (&*queue.published.topology(), quorum.now());
        last_live.lock().extend(topology.live_brokers().map(|broker| (broker.broker_id, now)));
        if quorum.read(|state, _| state.is_withdrawn()) && self.trigger.lock().has_room(0) {
            quorum.handle(Event::Withdrawn(false));
        }
        let progress = self.controller.progress().into_iter();
        let followers = progress.filter(|(_, index)| *index > 0).map(|(id, _)| id).collect();
        let write_age = journal_writing.elapsed(now);
        quorum.handle(Event::Interval { topology, write_age, followers });
    }

    async fn execute(self: Arc<Self>, action: Action) {
        let quorum = &self.shared.quorum;
        match action {
            Action::PreVote(campaign) => {
                let has_majority = timeout(Campaign::TIMEOUT, self.ask_voters()).await == Ok(true);
                quorum.handle(Event::PreVoteEnded { campaign, has_majority });
            }
            Action::RaiseTerm { term, is_candidate } => {
                terms::raise(&self.raft, term, is_candidate).await;
                quorum.handle(Event::TermRaised(term));
            }
            Action::SendHeartbeat { leader } => self.send_heartbeat(leader).await,
            Action::RequestTakeover => self.request_takeover().await,
            Action::Survey => self.survey().await,
            Action::Probe(broker) => self.probe(broker).await,
            Action::Register(command) => {
                if let Err(error) = self.shared.queue.propose((*command).into()).await {
                    tracing::debug!(%error, "cannot register again yet");
                }
            }
        }
    }

    /// Whether a majority would vote for this node.
    async fn ask_voters(&self) -> bool {
        let (own, voters) = (self.controller.own, self.controller.leadership.voters());
        let others: BTreeSet<u64> =
            voters.iter().flatten().copied().filter(|id| *id != own).collect();
        let mut answers: FuturesUnordered<_> =
            others.into_iter().map(|id| self.ask_voter(id)).collect();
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
    async fn ask_voter(&self, voter: u64) -> Option<u64> {
        let request = Request::VoteRequest(messages::vote_request(&terms::pre_vote()));
        let answer: VoteAnswer = network::ask(&self.link, voter, &request).await.ok()?;
        let response = messages::vote_response(&answer);
        self.shared.quorum.handle(Event::HigherTerm(response.vote.leader_id.term));
        let lacks_entries = response.last_log_id > self.raft.data_metrics().borrow().last_log;
        if lacks_entries {
            self.shared.quorum.handle(Event::LongerLog);
        }
        (!lacks_entries && !answer.has_leader).then_some(voter)
    }
}
