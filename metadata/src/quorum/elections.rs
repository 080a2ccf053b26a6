//! When this node campaigns.
//!
//! openraft retries an election after a fixed time, each time in a higher term. If votes take
//! longer than that, because of a busy machine, a slow disk or a distant peer, no attempt ever
//! succeeds, and a node that lacks entries keeps raising the term above that of the node that could
//! win. openraft's own timer is therefore disabled. A voter that does not hear from a leader starts
//! a [`Campaign`], and doubles its timeout each time, both for votes and for the leader: the
//! requests of a distant leader are spaced as far apart as its responses.
//!
//! A higher term deposes the leader, so a campaign begins with a pre-vote, which changes nothing at
//! a voter. One that finds no majority says nothing about how slow the others are. It leaves the
//! timeout as it is, and is repeated after the shortest one, so that an outage does not delay the
//! elections after it.

use std::time::Duration;

use super::{Action, Leader, QuorumState};
use crate::options::RaftTimers;
use crate::raft::terms;

/// After this time without an election the wait for the next one becomes shorter again.
const BACKOFF_RESET_AFTER: Duration = Duration::from_secs(60);

/// One attempt to become the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Campaign {
    began: Duration,
    /// It is one of the quick campaigns after a leader's end, which say nothing about the network.
    is_succession: bool,
}

impl Campaign {
    /// Longest wait for votes.
    pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);
}

/// How it is known that the leader will not come back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LeaderEnd {
    /// Nobody listens on its port. A firewall may say the same, so its lease counts.
    Refused,
    /// Its process has exited, and nobody waits for its lease.
    Certain,
}

#[derive(Debug, Default)]
pub(super) struct Elections {
    /// When the last request of a leader came.
    pub(super) heard: Duration,
    /// The leader of the highest term that has sent one. Raft names it only when that is on disk.
    pub(super) newest: Option<Leader>,
    /// The same time, or when this node last had a reason to expect a new leader.
    last_sign: Duration,
    /// Another voter would be a better leader.
    defers: bool,
    leader_end: Option<LeaderEnd>,
    /// The term of the last leader whose process has certainly exited.
    ended_term: Option<u64>,
    /// The campaigns since the leader's end.
    successions: u32,
    /// The other campaigns that a majority has agreed to, and when that number last changed.
    attempts: u32,
    attempted: Duration,
    /// When the last campaign began that has found no majority.
    refused: Option<Duration>,
}

impl Elections {
    pub(super) fn hear_leader(&mut self, now: Duration) {
        (self.heard, self.last_sign, self.defers) = (now, now, false);
        self.forget_leader_end();
    }

    /// The last requests of a dead leader may come after the news of its end.
    pub(super) fn hear_request(&mut self, leader: Leader, now: Duration) {
        if Some(leader.term) > self.ended_term {
            self.hear_leader(now);
            self.newest = self.newest.filter(|it| it.term > leader.term).or(Some(leader));
        }
    }

    pub(super) fn expect_leader(&mut self, now: Duration) {
        self.last_sign = now;
    }

    /// Lets the other voters campaign first.
    pub(super) fn defer(&mut self) {
        self.defers = true;
    }

    pub(super) fn suspect_leader(&mut self) {
        self.leader_end.get_or_insert(LeaderEnd::Refused);
    }

    pub(super) fn forget_leader_end(&mut self) {
        (self.leader_end, self.successions) = (None, 0);
    }

    fn attempts(&self) -> u32 {
        if self.refused == Some(self.last_sign) { 0 } else { self.attempts }
    }
}

impl QuorumState {
    /// Whether the leader's process has exited, and Raft no longer protects its lease.
    pub(crate) fn has_leader_ended(&self) -> bool {
        self.elections.leader_end == Some(LeaderEnd::Certain)
    }

    /// When this node campaigns, unless it hears of a leader before. Candidates wait for each other,
    /// so that the votes are not split.
    pub(crate) fn next_campaign(&self) -> Option<Duration> {
        let rank = self.raft.voters.iter().flatten().position(|id| *id == self.own)?;
        if self.led_term().is_some() || self.serving.is_withdrawn {
            return None;
        }
        let Elections { last_sign, leader_end, successions, defers, .. } = self.elections;
        let RaftTimers { election, spread, .. } = self.timeouts.raft;
        // Nobody grants a vote before the leader's lease is over.
        let (lease, turn) = (self.timeouts.raft.lease_max(), spread * u32::try_from(rank).ok()?);
        let wait = match (leader_end, successions) {
            (Some(LeaderEnd::Certain), 0) => return Some(last_sign + turn / 3),
            (Some(LeaderEnd::Refused), 0) => return Some(last_sign + lease + turn / 3),
            _ if self.is_succession() => doubled(spread, successions),
            _ => lease + doubled(election, self.elections.attempts()),
        };
        let deferred = if defers { wait.min(lease + election) } else { Duration::ZERO };
        Some(last_sign + wait + deferred + turn)
    }

    /// Whether the leader has ended, and the quick campaigns after that still come sooner than ordinary ones.
    fn is_succession(&self) -> bool {
        let (timers, successions) = (self.timeouts.raft, self.elections.successions);
        let ordinary = timers.lease_max() + doubled(timers.election, self.elections.attempts());
        let is_sooner = doubled(timers.spread, successions) < ordinary.min(Campaign::TIMEOUT);
        self.elections.leader_end.is_some() && (successions == 0 || is_sooner)
    }

    pub(super) fn campaign_if_due(&mut self, now: Duration) {
        if self.next_campaign().is_some_and(|due| now >= due) {
            let is_succession = self.is_succession();
            self.elections.successions += u32::from(is_succession);
            self.elections.expect_leader(now);
            self.actions.push(Action::PreVote(Campaign { began: now, is_succession }));
        }
    }

    /// A request of a leader, a vote for another candidate, the next campaign, or the success of an
    /// earlier one cancels the election. A majority lengthens the timeout even then.
    pub(super) fn end_pre_vote(&mut self, campaign: Campaign, has_majority: bool, now: Duration) {
        let is_late = self.elections.last_sign > campaign.began || self.led_term().is_some();
        let elections = &mut self.elections;
        if !has_majority {
            elections.refused = elections.refused.max(Some(campaign.began));
            return;
        }
        if !campaign.is_succession {
            (elections.attempts, elections.attempted) = (elections.attempts + 1, campaign.began);
        }
        if !is_late {
            elections.expect_leader(now);
            self.raise_term(terms::next(self.raft.term, self.incarnation), true);
        }
    }

    pub(super) fn relax_backoff(&mut self, now: Duration) {
        let Elections { attempts, attempted, .. } = &mut self.elections;
        if self.raft.leader.is_some() && now >= *attempted + BACKOFF_RESET_AFTER {
            (*attempts, *attempted) = (attempts.saturating_sub(1), now);
        }
    }

    /// A leader whose process has exited needs no protection from other candidates.
    pub(super) fn end_lease_of(&mut self, node: u64) {
        if let Some(leader) = self.raft.leader.filter(|leader| leader.node_id == node) {
            self.elections.ended_term = Some(leader.term);
            self.raise_term(leader.term + 1, false);
        }
    }

    pub(super) fn note_raised_term(&mut self, term: u64) {
        if self.elections.ended_term == Some(term - 1) && self.raft.leader.is_none() {
            self.elections.leader_end = Some(LeaderEnd::Certain);
        }
    }
}

fn doubled(base: Duration, times: u32) -> Duration {
    (base * 2_u32.pow(times.min(8))).min(Campaign::TIMEOUT)
}
