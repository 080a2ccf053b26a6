//! Goal: each decision of the state machine is made at its time, and not before.
//! Method: node 1 gets events in virtual time. The simulation runs several such nodes together.

use std::sync::Arc;

use super::Peer::{Accounted, HasFenced, Silent};
use super::*;
use crate::controller::broker;
use crate::options::RaftTimers;

const TERM: u64 = 5;

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

struct Node {
    state: QuorumState,
    topology: Topology,
    now: Duration,
    write_age: Duration,
}

impl Node {
    /// A registered broker that has just had contact with a majority.
    fn new(leader: u64, voters: &[u64]) -> Self {
        let timeouts =
            Timeouts { interval: ms(200), session: ms(3_000), raft: RaftTimers::default() };
        let brokers = (1..=5).map(|id| (id, Arc::new(broker(id)))).collect();
        let mut node = Self {
            state: QuorumState::new(1, broker(1).incarnation, timeouts),
            topology: Topology { brokers, ..Topology::default() },
            now: ms(100_000),
            write_age: Duration::ZERO,
        };
        let (leader, sent) = (Some(Leader { node_id: leader, term: TERM }), node.now);
        let voters = vec![voters.iter().copied().collect()];
        node.handle(Event::Start);
        node.handle(Event::Raft(RaftView { leader, term: TERM, voters }));
        node.handle(Event::Registered(Box::default()));
        if node.state.led_term().is_some() {
            node.handle(Event::Ready { term: TERM });
            node.hear(2);
        } else {
            node.handle(Event::HeartbeatAccepted { sent });
        }
        node
    }

    fn handle(&mut self, event: Event<'_>) -> Vec<Action> {
        self.state.handle(event, self.now)
    }

    fn hear(&mut self, follower: u64) {
        self.handle(Event::Acknowledged { follower, sent: self.now });
        self.handle(Event::Heartbeat { from: follower, can_write: true });
    }

    fn interval(&mut self) -> Vec<Action> {
        self.now += ms(200);
        let (topology, write_age) = (&self.topology, self.write_age);
        let interval = Event::Interval { topology, write_age, followers: [2, 3].into() };
        self.state.handle(interval, self.now)
    }

    /// Waits for the next campaign, and returns how long that took.
    fn campaign(&mut self) -> (Campaign, Duration) {
        let (before, due) = (self.now, self.state.next_campaign().unwrap());
        if due > before {
            self.now = due - ms(1);
            assert_eq!(self.handle(Event::Timer), []);
            self.now = due;
        }
        let [Action::PreVote(campaign)] = self.handle(Event::Timer)[..] else { panic!() };
        (campaign, self.now - before)
    }

    fn set_fenced(&mut self, is_fenced: bool) {
        Arc::make_mut(self.topology.brokers.get_mut(&1).unwrap()).is_fenced = is_fenced;
    }
}

#[test]
fn only_a_pre_vote_with_a_majority_raises_the_term_and_the_timeout() {
    let mut node = Node::new(2, &[1, 2, 3]);
    for (has_majority, wait) in [(false, 1_600), (true, 1_600), (true, 2_200), (false, 3_400)] {
        let (campaign, waited) = node.campaign();
        let actions = node.handle(Event::PreVoteEnded { campaign, has_majority });
        let is_election = matches!(actions[..], [Action::RaiseTerm { is_candidate: true, .. }]);
        assert_eq!((waited, is_election), (ms(wait), has_majority));
    }
    assert_eq!(node.campaign().1, ms(1_600), "an outage does not delay the next election");
}

#[test]
fn a_leader_that_is_heard_during_a_pre_vote_stays() {
    let mut node = Node::new(2, &[1, 2, 3]);
    let (campaign, _) = node.campaign();
    node.now += ms(1);
    node.handle(Event::LeaderRequest(Leader { node_id: 2, term: TERM }));
    assert_eq!(node.handle(Event::PreVoteEnded { campaign, has_majority: true }), []);
}

#[test]
fn only_a_certain_exit_ends_the_lease_of_the_leader() {
    let mut node = Node::new(2, &[1, 2, 3]);
    node.handle(Event::LeaderPortClosed);
    assert_eq!(node.state.next_campaign(), Some(node.now + ms(1_000)));
    assert_eq!(node.handle(Event::ProcessEnded(3)), []);
    let raise = Action::RaiseTerm { term: TERM + 1, is_candidate: false };
    assert_eq!(node.handle(Event::ProcessEnded(2)), [raise]);
    node.handle(Event::TermRaised(TERM + 1));
    node.handle(Event::LeaderRequest(Leader { node_id: 2, term: TERM }));
    assert_eq!(node.campaign().1, Duration::ZERO, "that request was its last");
}

#[test]
fn learners_and_withdrawn_voters_never_campaign() {
    assert_eq!(Node::new(2, &[2, 3, 4]).state.next_campaign(), None);
    let mut node = Node::new(2, &[1, 2, 3]);
    node.handle(Event::Withdrawn(true));
    (0..50).for_each(|_| assert!(node.interval().contains(&Action::RequestTakeover)));
    assert_eq!(node.state.next_campaign(), None);
    node.handle(Event::Withdrawn(false));
    assert_eq!(node.campaign().1, ms(1_600));
}

#[test]
fn a_controller_without_a_majority_stops_deciding_and_then_steps_down() {
    let mut node = Node::new(1, &[1, 2, 3]);
    let began = node.now;
    assert!(node.state.has_leader_lease(began + ms(500)));
    assert!(!node.state.has_leader_lease(began + ms(501)));
    assert!(!node.state.may_coordinate(began + ms(401)));
    let raise = Action::RaiseTerm { term: TERM + 1, is_candidate: false };
    while !node.interval().contains(&raise) {}
    assert_eq!(node.now - began, ms(3_200));
    // Raft has not stored the new term yet, and a follower acknowledges an old request.
    let (leader, voters) =
        (Some(Leader { node_id: 1, term: TERM }), node.state.raft.voters.clone());
    node.handle(Event::Raft(RaftView { leader, term: TERM, voters }));
    node.hear(2);
    assert!(!node.state.has_leader_lease(node.now));
    assert_eq!(node.campaign().1, ms(3_200), "the others campaign first");
}

#[test]
fn a_broker_with_a_stalled_disk_refuses_clients_until_it_is_registered_again() {
    let mut node = Node::new(2, &[1, 2, 3]);
    node.write_age = ms(3_000);
    assert_eq!(node.interval(), [Action::SendHeartbeat { leader: 2 }], "it may have been paused");
    assert_eq!(node.interval(), [Action::RequestTakeover]);
    assert!(node.state.is_recent(node.now) && !node.state.may_coordinate(node.now));
    node.handle(Event::TakenOver);
    node.write_age = Duration::ZERO;
    for is_fenced in [true, false] {
        assert!(node.state.refuses_clients());
        node.set_fenced(is_fenced);
        node.handle(Event::HeartbeatAccepted { sent: node.now });
        assert_eq!(node.interval().contains(&Action::Register(Box::default())), is_fenced);
    }
    assert!(!node.state.refuses_clients());
}

#[test]
fn a_broker_is_isolated_only_if_others_can_continue_without_it() {
    for (voters, peers, expected) in [
        (&[1, 2, 3][..], &[Silent, Silent][..], true),
        (&[1, 2, 3], &[Accounted, Accounted], false),
        (&[1, 2, 3], &[Silent, Accounted], false),
        (&[1, 2, 3], &[Silent, HasFenced], true),
        (&[1, 2, 3, 4, 5], &[Accounted, Silent, Silent, Silent], true),
        (&[1, 2, 3], &[Accounted, Accounted, Silent, Silent], false),
        (&[2], &[Silent], true),
    ] {
        let mut node = Node::new(2, voters);
        while !node.interval().contains(&Action::Survey) {}
        let answers = (2..).zip(peers.iter().copied()).collect();
        node.handle(Event::Surveyed { peers: answers, controller: None });
        assert_eq!(node.state.refuses_clients(), expected, "{voters:?} {peers:?}");
    }
}

#[test]
fn a_follower_renews_the_lease_only_of_a_leader_that_it_cannot_have_deposed() {
    let leader = Leader { node_id: 2, term: TERM };
    let promises = |asker, before: fn(&mut Node)| {
        let mut node = Node::new(2, &[1, 2, 3]);
        before(&mut node);
        node.handle(Event::LeaseRequest(asker));
        node.state.has_promised(node.now + ms(700))
    };
    assert!(promises(leader, |_| {}));
    assert!(!promises(Leader { node_id: 3, term: TERM + 1 }, |_| {}), "it has not stored that");
    assert!(!promises(leader, |node| drop(node.handle(Event::Voting(TERM + 1)))));
    assert!(!promises(leader, |node| drop(node.handle(Event::HigherTerm(TERM + 1)))));
    assert!(!promises(leader, |node| {
        node.write_age = ms(3_000);
        (0..2).for_each(|_| drop(node.interval()));
    }));
}
