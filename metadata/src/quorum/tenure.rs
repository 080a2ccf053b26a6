//! A controller steps down if another one would do better: most voters do not reach it, it is set
//! aside, or it keeps out a broker that partitions need.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use strandline_protocol::situation;
use strandline_supervisor::Backoff;

use super::{Action, QuorumState};
use crate::controller::{Reach, is_majority, may_vote};
use crate::image::{NO_BROKER, Topology};

const NO_MAJORITY: &str = "most voters do not respond";
const UNREACHABLE: &str = "most voters cannot connect to it: check that cluster.advertised.listener \
    resolves to this broker, and that its port is open";

/// The time between two elections that one node causes for brokers that it cannot connect to. The
/// fault may be that broker's, and then no other controller does better.
const SHUT_OUT_PAUSES: Backoff = Backoff::new(Duration::from_secs(30), Duration::from_secs(3_600));

#[derive(Debug)]
pub(super) struct Tenure {
    reach: Reach,
    /// When each fenced broker last sent a request.
    fenced_callers: BTreeMap<i32, Duration>,
    next_probes: Duration,
    pauses: Backoff,
}

impl Tenure {
    pub(super) fn new(own: u64, session: Duration) -> Self {
        Self {
            reach: Reach::new(own, session),
            fenced_callers: BTreeMap::new(),
            next_probes: Duration::ZERO,
            pauses: SHUT_OUT_PAUSES,
        }
    }

    /// A leader was elected.
    pub(super) fn begin(&mut self, first_probes: Duration) {
        self.reach.reset();
        self.next_probes = self.next_probes.max(first_probes);
    }

    pub(super) fn hear_fenced(&mut self, broker: i32, now: Duration) {
        self.fenced_callers.insert(broker, now);
    }
}

impl QuorumState {
    /// Whether the silence of a broker is its own fault, because most voters send heartbeats.
    pub(crate) fn is_reached(&self, now: Duration) -> bool {
        self.tenure.reach.has_majority(&self.raft.voters, now)
    }

    /// A voter that cannot write keeps no controller in office that lacks its lease.
    pub(super) fn hear_heartbeat(&mut self, from: u64, can_write: bool, now: Duration) {
        if can_write || self.has_leader_lease(now) {
            self.tenure.reach.hear(from, now);
        }
    }

    pub(super) fn step_down_if_unfit(
        &mut self,
        topology: &Topology,
        followers: &BTreeSet<u64>,
        now: Duration,
    ) {
        if self.led_term().is_none() {
            return;
        }
        // A voter that has died is not fenced yet, so only those count that have followed in this
        // term. Otherwise this node may be the only one that can win, and would never commit.
        let can_succeed = |id| id != self.own && may_vote(topology, id) && followers.contains(&id);
        let has_lease = self.has_leader_lease(now);
        if self.tenure.reach.must_step_down(&self.raft.voters, has_lease, now) {
            self.step_down(if has_lease { UNREACHABLE } else { NO_MAJORITY }, now);
        } else if topology.is_set_aside(self.broker_id())
            && is_majority(&self.raft.voters, can_succeed)
        {
            self.step_down("it is set aside", now);
        } else if has_lease && now >= self.tenure.next_probes {
            self.probe_needed_callers(topology, now);
        }
    }

    /// A firewall or a stale resolver can stop the controller's new connections and leave its open
    /// ones. It then keeps its majority, but a broker that restarts gets no entries and stays fenced.
    fn probe_needed_callers(&mut self, topology: &Topology, now: Duration) {
        let is_needed = |broker: &i32| {
            let mut stuck = topology.partitions().map(|(_, it)| it);
            !topology.is_live(*broker, None)
                && stuck.any(|it| {
                    (it.leader == NO_BROKER || it.isr.len() < it.min_isr)
                        && it.replicas.contains(broker)
                })
        };
        let session = self.timeouts.session;
        self.tenure.fenced_callers.retain(|_, called| now <= *called + session);
        self.tenure.next_probes = now + session;
        if self.raft.voters.iter().flatten().any(|id| *id != self.own) {
            let needed = self.tenure.fenced_callers.keys().copied().filter(is_needed);
            self.actions.extend(needed.map(Action::Probe));
        }
    }

    pub(super) fn make_way_for(&mut self, broker: i32, since: Duration, now: Duration) {
        let is_alive = self.tenure.fenced_callers.get(&broker).is_some_and(|at| *at > since);
        if is_alive && self.has_leader_lease(now) {
            self.tenure.next_probes = now + self.tenure.pauses.next_pause();
            let cause = format!(
                "it cannot connect to broker {broker}, which runs and which partitions need: check \
                 the firewalls, and that broker's cluster.advertised.listener"
            );
            self.step_down(&cause, now);
        }
    }

    fn step_down(&mut self, cause: &str, now: Duration) {
        situation::reached("a controller steps down");
        tracing::warn!("this controller steps down, because {cause}");
        // It would otherwise campaign before all others.
        self.elections.forget_leader_end();
        self.elections.defer();
        self.elections.expect_leader(now);
        self.raise_term(self.raft.term + 1, false);
    }
}
