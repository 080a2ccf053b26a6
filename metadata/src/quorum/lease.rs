//! How long this node may act without hearing from the others.
//!
//! A partitioned broker does not learn that others have taken over, and must stop serving groups
//! before they do (I11, I13). The leader may fence it two heartbeat intervals after the last
//! heartbeat, because a firewall that rejects packets looks like a process that has exited. A
//! heartbeat is therefore valid for two intervals from when it was sent. The leader responds to
//! heartbeats only while it holds a lease, so no other leader can have fenced the broker:
//!
//! ```text
//!  a majority hears the leader        nobody else is elected before          a new leader fences nobody before
//!  |------------ MAJORITY ------------|-------- grace --------|-------- two intervals - grace --------|
//!                                     the last heartbeat      |
//!                                     |-------------- counts for two intervals ----------------------|
//! ```
//!
//! A follower acknowledges a request only after a write to its disk. If that is slow, it promises in
//! the meantime to elect nobody else, so that the lease does not depend on the disk.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Leader, QuorumState};
use crate::options::RaftTimers;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Timeouts {
    /// Time between two heartbeats.
    pub(crate) interval: Duration,
    /// A broker without a heartbeat for this long is fenced.
    pub(crate) session: Duration,
    pub(crate) raft: RaftTimers,
}

impl Timeouts {
    /// A new leader assumes that brokers were silent for this long.
    pub(crate) fn grace(&self) -> Duration {
        self.interval.min(self.raft.lease_min() / 2)
    }
}

#[derive(Debug, Default)]
pub(super) struct Lease {
    /// When the last accepted heartbeat was sent.
    renewed: Duration,
    /// Heartbeats that were sent before this time do not let this broker coordinate.
    resigned_until: Duration,
    /// As the leader: when the last request that each follower has acknowledged was sent.
    acknowledged: BTreeMap<u64, Duration>,
    /// The last term in which this node has led with a complete image.
    ready_term: u64,
    /// As a follower: when it last promised to elect nobody else.
    pub(super) promised: Option<Duration>,
    /// The highest term in which it may have voted. Raft shows a vote only when that is on disk.
    pub(super) voted_term: u64,
}

impl Lease {
    pub(super) fn renew(&mut self, sent: Duration) {
        self.renewed = self.renewed.max(sent);
    }

    pub(super) fn acknowledge(&mut self, follower: u64, sent: Duration) {
        let last = self.acknowledged.entry(follower).or_default();
        *last = sent.max(*last);
    }

    /// This precedes a request to be fenced, because the leader then waits for no heartbeat to expire.
    pub(super) fn resign_until(&mut self, time: Duration) {
        self.resigned_until = self.resigned_until.max(time);
    }
}

impl QuorumState {
    pub(super) fn become_ready(&mut self, term: u64) {
        self.lease.ready_term = term;
        if self.is_ready_leader() {
            // Until its first commit, a concurrent election can depose it. The quick campaigns must
            // then continue, because it may be the only node that can win.
            self.elections.forget_leader_end();
        }
    }

    /// A voter that cannot write promises nothing, or it would keep a leader that cannot commit.
    pub(super) fn promise(&mut self, leader: Leader, now: Duration) {
        let follows = self.raft.leader == Some(leader) && self.lease.voted_term <= leader.term;
        if follows && self.serving.can_write() {
            self.lease.promised = Some(now);
            self.elections.hear_leader(now);
        }
    }

    pub(crate) fn has_promised_since(&self, time: Duration) -> bool {
        self.lease.promised.is_some_and(|promised| promised >= time)
    }

    /// Whether this follower must refuse its vote, whatever Raft knows.
    pub(crate) fn has_promised(&self, now: Duration) -> bool {
        self.has_promised_since(now.saturating_sub(self.timeouts.raft.lease_min()))
    }

    /// Whether this node leads, and its image has everything that former leaders have committed.
    pub(crate) fn is_ready_leader(&self) -> bool {
        self.led_term().is_some_and(|term| self.was_ready_in(term))
    }

    pub(crate) fn was_ready_in(&self, term: u64) -> bool {
        term == self.lease.ready_term
    }

    /// The latest time at which a majority still followed this node, if it is a ready leader.
    fn last_majority(&self, now: Duration) -> Option<Duration> {
        let time = |id: &u64| match *id == self.own {
            true => now,
            false => self.lease.acknowledged.get(id).copied().unwrap_or_default(),
        };
        let of_set = |voters: &BTreeSet<u64>| {
            let mut times: Vec<Duration> = voters.iter().map(time).collect();
            times.sort_unstable_by_key(|time| std::cmp::Reverse(*time));
            times.get(voters.len() / 2).copied().unwrap_or_default()
        };
        self.is_ready_leader().then(|| self.raft.voters.iter().map(of_set).min())?
    }

    /// Whether this node leads and a majority has heard it recently. Nobody else can be elected then.
    pub(crate) fn has_leader_lease(&self, now: Duration) -> bool {
        let lease = self.timeouts.raft.lease_min() - self.timeouts.grace();
        self.last_majority(now).is_some_and(|heard| now <= heard + lease)
    }

    /// A leader needs no heartbeat: it counts from its last majority.
    fn last_contact(&self, now: Duration) -> Duration {
        self.lease.renewed.max(self.last_majority(now).unwrap_or_default())
    }

    /// Whether the last heartbeat is still valid.
    pub(crate) fn is_recent(&self, now: Duration) -> bool {
        let Timeouts { interval, session, .. } = self.timeouts;
        now <= self.last_contact(now) + (2 * interval).min(session / 2)
    }

    /// Whether no other broker can have taken over this one's groups.
    pub(crate) fn may_coordinate(&self, now: Duration) -> bool {
        self.is_recent(now) && self.last_contact(now) >= self.lease.resigned_until
    }

    /// Whether this node has known no leader with a majority for longer than an election takes.
    pub(crate) fn is_lost(&self, now: Duration) -> bool {
        now > self.last_contact(now) + self.timeouts.session
    }

    /// How long requests still wait for a late heartbeat. They give up before others take over.
    pub(crate) fn time_to_wait(&self, now: Duration) -> Duration {
        let end = self.last_contact(now) + self.timeouts.session / 2;
        if self.is_recent(now) { Duration::ZERO } else { end.saturating_sub(now) }
    }
}
