//! The role of this node in the metadata group, as a state machine without I/O.
//!
//! [`QuorumState`] takes [`Event`]s with the time, and returns [`Action`]s, which
//! `raft/quorum_driver.rs` carries out. Each file makes one kind of decision:
//!
//! | file | whether this node |
//! |---|---|
//! | `lease` | may coordinate groups, or decide as the controller |
//! | `elections` | campaigns |
//! | `tenure` | steps down as the controller |
//! | `serving` | sends heartbeats, asks others to take over, or refuses clients |
//!
//! The state is always ahead of Raft: it gives up a term before it asks Raft to do so.

mod elections;
mod lease;
mod serving;
mod tenure;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use strandline_protocol::Uuid;

pub(crate) use self::elections::Campaign;
use self::elections::Elections;
use self::lease::Lease;
pub(crate) use self::lease::Timeouts;
pub(crate) use self::serving::Peer;
use self::serving::Serving;
use self::tenure::Tenure;
use crate::image::Topology;
use crate::records::RegisterBroker;

/// The leader of one term.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Leader {
    pub(crate) node_id: u64,
    pub(crate) term: u64,
}

/// What this node's Raft has on its disk.
#[derive(Debug, Clone, Default)]
pub(crate) struct RaftView {
    pub(crate) leader: Option<Leader>,
    pub(crate) term: u64,
    /// Each set has to agree. There are two while the voters change.
    pub(crate) voters: Vec<BTreeSet<u64>>,
}

#[derive(Debug)]
pub(crate) enum Event<'a> {
    /// The node begins to answer the other members.
    Start,
    /// The time of [`QuorumState::next_campaign`] may have come.
    Timer,
    /// A heartbeat is due. `write_age` is how long the journal's current write has taken, and
    /// `followers` are the members that have stored an entry of this leader.
    Interval {
        topology: &'a Topology,
        write_age: Duration,
        followers: BTreeSet<u64>,
    },
    Raft(RaftView),
    /// Raft has carried out an [`Action::RaiseTerm`].
    TermRaised(u64),
    /// The image of this leader has everything that former leaders have committed.
    Ready {
        term: u64,
    },
    /// An AppendEntries request has come.
    LeaderRequest(Leader),
    /// A follower has acknowledged a request of this leader.
    Acknowledged {
        follower: u64,
        sent: Duration,
    },
    /// The leader asks for a renewal of its lease, because its last request is not answered yet.
    LeaseRequest(Leader),
    /// Raft is about to decide on a vote in this term.
    Voting(u64),
    VoteGranted,
    /// The answer to a pre-vote has a higher term.
    HigherTerm(u64),
    /// A voter has more entries than this candidate.
    LongerLog,
    PreVoteEnded {
        campaign: Campaign,
        has_majority: bool,
    },
    /// Nobody listens on the leader's port. A firewall may say the same.
    LeaderPortClosed,
    /// The process of this node has certainly exited.
    ProcessEnded(u64),
    /// A heartbeat has come to this node.
    Heartbeat {
        from: u64,
        can_write: bool,
    },
    /// The leader has accepted a heartbeat, and the image has what the leader had then.
    HeartbeatAccepted {
        sent: Duration,
    },
    /// Whether this node is to take no part in Raft, because its disk has no space for the log.
    Withdrawn(bool),
    /// A member has confirmed the [`Action::RequestTakeover`].
    TakenOver,
    /// The result of an [`Action::Survey`], with the member that has answered as the controller.
    Surveyed {
        peers: BTreeMap<u64, Peer>,
        controller: Option<u64>,
    },
    /// A fenced broker has sent a request.
    FencedCaller(i32),
    /// An [`Action::Probe`] that began at `since` has failed.
    Unreachable {
        broker: i32,
        since: Duration,
    },
    Registered(Box<RegisterBroker>),
    /// The broker shuts down. If it `hands_over`, it is about to ask to be fenced.
    Stopping {
        hands_over: bool,
    },
    /// Whether this broker is being set aside, and its image does not show that yet.
    SteppingAside(bool),
}

#[derive(Debug, PartialEq)]
pub(crate) enum Action {
    /// Ask the voters whether they would elect this node.
    PreVote(Campaign),
    /// Move Raft to a higher term, which ends the lease of its leader. A candidate then starts an election.
    RaiseTerm {
        term: u64,
        is_candidate: bool,
    },
    SendHeartbeat {
        leader: u64,
    },
    /// Tell all members that this broker cannot write.
    RequestTakeover,
    /// Ask all members about this broker.
    Survey,
    /// Try for a whole session to reach this broker.
    Probe(i32),
    Register(Box<RegisterBroker>),
}

#[derive(Debug)]
pub(crate) struct QuorumState {
    own: u64,
    incarnation: Uuid,
    timeouts: Timeouts,
    raft: RaftView,
    lease: Lease,
    elections: Elections,
    tenure: Tenure,
    serving: Serving,
    actions: Vec<Action>,
}

impl QuorumState {
    pub(crate) fn new(own: u64, incarnation: Uuid, timeouts: Timeouts) -> Self {
        Self {
            own,
            incarnation,
            timeouts,
            raft: RaftView::default(),
            lease: Lease::default(),
            elections: Elections::default(),
            tenure: Tenure::new(own, timeouts.session),
            serving: Serving::default(),
            actions: Vec::new(),
        }
    }

    pub(crate) fn handle(&mut self, event: Event<'_>, now: Duration) -> Vec<Action> {
        match event {
            // A leader gets the time to make itself heard.
            Event::Start => self.elections.hear_leader(now),
            Event::Timer => self.campaign_if_due(now),
            Event::Interval { topology, write_age, followers } => {
                self.relax_backoff(now);
                self.step_down_if_unfit(topology, &followers, now);
                self.beat(topology, write_age, now);
                self.survey_if_lost(now);
            }
            Event::Raft(view) => self.follow_raft(view, now),
            Event::TermRaised(term) => self.note_raised_term(term),
            Event::Ready { term } => self.become_ready(term),
            Event::LeaderRequest(leader) => self.elections.hear_request(leader, now),
            Event::Acknowledged { follower, sent } => self.lease.acknowledge(follower, sent),
            Event::LeaseRequest(leader) => self.promise(leader, now),
            Event::Voting(term) => self.lease.voted_term = self.lease.voted_term.max(term),
            Event::VoteGranted => self.elections.expect_leader(now),
            Event::HigherTerm(term) => self.raise_term(term, false),
            Event::LongerLog => self.elections.defer(),
            Event::PreVoteEnded { campaign, has_majority } => {
                self.end_pre_vote(campaign, has_majority, now);
            }
            Event::LeaderPortClosed if self.is_ready_leader() => {}
            Event::LeaderPortClosed => self.elections.suspect_leader(),
            Event::ProcessEnded(node) => self.end_lease_of(node),
            Event::Heartbeat { from, can_write } => self.hear_heartbeat(from, can_write, now),
            Event::HeartbeatAccepted { sent } => self.lease.renew(sent),
            Event::Withdrawn(is_withdrawn) => self.serving.is_withdrawn = is_withdrawn,
            Event::TakenOver => self.serving.note_takeover(),
            Event::Surveyed { peers, controller } => self.end_survey(&peers, controller, now),
            Event::FencedCaller(broker) => self.tenure.hear_fenced(broker, now),
            Event::Unreachable { broker, since } => self.make_way_for(broker, since, now),
            Event::Registered(command) => self.serving.registration = Some(command),
            Event::Stopping { hands_over } => self.stop(hands_over),
            Event::SteppingAside(is_leaving) => self.serving.is_stepping_aside = is_leaving,
        }
        self.check(now);
        std::mem::take(&mut self.actions)
    }

    fn follow_raft(&mut self, view: RaftView, now: Duration) {
        if view.term < self.raft.term {
            // Raft has yet to store a term that this node has raised.
            self.raft.voters = view.voters;
            return;
        }
        if let Some(new) = view.leader.filter(|_| view.leader != self.raft.leader) {
            let (controller, term) = (new.node_id, new.term);
            let epoch = crate::raft::terms::epoch(term);
            tracing::info!(controller, term, epoch, "a controller was elected");
            self.tenure.begin(now + self.timeouts.session);
        }
        self.raft = view;
    }

    fn raise_term(&mut self, term: u64, is_candidate: bool) {
        if term > self.raft.term {
            (self.raft.term, self.raft.leader, self.lease.promised) = (term, None, None);
            self.actions.push(Action::RaiseTerm { term, is_candidate });
        }
    }

    /// The term in which this node leads.
    fn led_term(&self) -> Option<u64> {
        self.raft.leader.filter(|leader| leader.node_id == self.own).map(|leader| leader.term)
    }

    fn broker_id(&self) -> i32 {
        i32::try_from(self.own).unwrap_or(i32::MAX)
    }

    fn check(&self, now: Duration) {
        debug_assert!(self.raft.leader.is_none_or(|it| it.term == self.raft.term), "{self:?}");
        for action in &self.actions {
            let is_allowed = match action {
                Action::PreVote(_) => {
                    self.led_term().is_none()
                        && !self.serving.is_withdrawn
                        && !self.has_promised(now)
                }
                // I13: another node may be elected as soon as Raft has the new term.
                Action::RaiseTerm { .. } => !self.has_leader_lease(now),
                Action::SendHeartbeat { .. } => !self.serving.is_withdrawn,
                Action::Probe(_) => self.has_leader_lease(now),
                Action::Register(_) => self.is_recent(now),
                Action::RequestTakeover | Action::Survey => true,
            };
            debug_assert!(is_allowed, "{action:?} in {self:?}");
        }
    }
}
