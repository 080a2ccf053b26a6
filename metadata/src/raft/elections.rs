//! Elections of the metadata group's leader.
//!
//! openraft retries an election after a fixed time, each time in a higher term. If votes take
//! longer than that, because of a busy machine, a slow disk or a distant peer, no attempt ever
//! succeeds, and a node that lacks entries keeps raising the term above that of the node that could
//! win. openraft's own timer is therefore disabled. A voter that does not hear from a leader starts
//! a [`Campaign`], and doubles its timeout each time, both for votes and for the leader: the
//! requests of a distant leader are spaced as far apart as its responses.

use std::sync::Arc;
use std::time::Duration;

use strandline_protocol::panics;
use strandline_supervisor::spawn_owned;

use super::campaign::Campaign;
use super::leader_contact::{LeaderContact, LeaderEnd};
use super::leadership::Leadership;
use crate::options::RaftTimers;

/// Longest wait for votes.
const VOTE_TIMEOUT_MAX: Duration = Duration::from_secs(10);

/// After this time without an election the wait for the next one becomes shorter again.
const BACKOFF_RESET_AFTER: Duration = Duration::from_secs(60);

/// The elections in which this node takes part.
pub(super) struct Elections {
    pub(super) own: u64,
    pub(super) campaign: Campaign,
    pub(super) leadership: Leadership,
    pub(super) contact: Arc<LeaderContact>,
    pub(super) timers: RaftTimers,
}

impl Elections {
    pub(super) async fn run(mut self) {
        // A leader gets the time to make itself heard.
        self.contact.hear_leader();
        let (mut attempts, mut last_campaign) = (0_u32, self.contact.now());
        // Campaigns since the former leader has ended.
        let mut successions = 0;
        let mut logged = None;
        loop {
            panics::point("elections");
            let leader = self.leadership.leader();
            if let Some(new) = leader.filter(|_| leader != logged) {
                tracing::info!(
                    controller = new.node_id,
                    term = new.term,
                    "a controller was elected"
                );
                logged = leader;
            }
            let voters = self.leadership.voters();
            let rank = voters.iter().flatten().position(|id| *id == self.own);
            let rank = rank.and_then(|rank| u32::try_from(rank).ok());
            let now = self.contact.now();
            if leader.is_some() && now.saturating_sub(last_campaign) >= BACKOFF_RESET_AFTER {
                (attempts, last_campaign) = (attempts.saturating_sub(1), now);
            }
            if self.contact.leader_end().is_none() {
                successions = 0;
            }
            if self.contact.is_withdrawn() {
                // It must not depose the leader when it returns.
                self.contact.hear_leader();
            }
            let wait = match rank.filter(|_| !self.contact.is_withdrawn()) {
                Some(rank) if !self.leadership.is_own() => {
                    let timeout = self.timeout(rank, attempts, successions);
                    timeout.saturating_sub(self.contact.leader_silence())
                }
                _ => self.timers.election,
            };
            if wait.is_zero() {
                spawn_owned(tokio::time::timeout(VOTE_TIMEOUT_MAX, self.campaign.clone().start()));
                // Campaigns after a leader's end follow each other quickly, and say nothing about how slow the network is.
                if self.contact.leader_end().is_none() {
                    (attempts, last_campaign) = (attempts + 1, now);
                } else {
                    successions += 1;
                }
                continue;
            }
            tokio::select! {
                () = tokio::time::sleep(wait) => {}
                () = self.leadership.changed(leader) => {}
                () = self.contact.leader_end_changed() => {}
            }
        }
    }

    /// The silence after which this node campaigns, after `attempts` that were too early and `successions` since the
    /// former leader has ended. Candidates wait for each other, so that the votes are not split, and one that lacks entries
    /// or has stepped down waits for the others.
    fn timeout(&self, rank: u32, attempts: u32, successions: u32) -> Duration {
        let RaftTimers { election, spread, .. } = self.timers;
        let doubled = |base: Duration, times: u32| {
            (base * 2_u32.saturating_pow(times.min(8))).min(VOTE_TIMEOUT_MAX)
        };
        // Nobody grants a vote before the leader's lease is over.
        let lease = self.timers.lease_max();
        let wait = match (self.contact.leader_end(), successions) {
            (Some(LeaderEnd::Certain), 0) => return spread / 3 * rank,
            (Some(LeaderEnd::Refused), 0) => return lease + spread / 3 * rank,
            (Some(_), _) => doubled(spread, successions),
            (None, _) => lease + doubled(election, attempts),
        };
        let factor = if self.contact.defers_to_others() { 2 } else { 1 };
        factor * wait + spread * rank
    }
}
