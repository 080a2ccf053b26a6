//! Elections of the metadata group's leader.
//!
//! openraft retries an election after a fixed time, each time in a higher term. If votes take
//! longer than that, because of a busy machine, a slow disk or a distant peer, no attempt ever
//! succeeds, and a node that lacks entries keeps raising the term above that of the node that could
//! win. openraft's own timer is therefore disabled. A voter that does not hear from a leader starts
//! a [`Campaign`], and doubles its timeout each time, both for votes and for the leader: the
//! requests of a distant leader are spaced as far apart as its responses.
//!
//! A campaign that finds no majority disturbs nobody, and says nothing about how slow the others
//! are. It leaves the timeout as it is, and is repeated after the shortest one, so that an outage
//! does not delay the elections after it.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_protocol::panics;
use strandline_supervisor::spawn_owned;

use super::campaign::Campaign;
use super::leader_contact::{LeaderContact, LeaderEnd};
use super::leadership::Leadership;
use super::terms;
use crate::options::RaftTimers;

/// Longest wait for votes.
const VOTE_TIMEOUT_MAX: Duration = Duration::from_secs(10);

/// After this time without an election the wait for the next one becomes shorter again.
const BACKOFF_RESET_AFTER: Duration = Duration::from_secs(60);

#[derive(Default)]
struct Attempts {
    /// The campaigns of this node that a majority has agreed to.
    count: u32,
    changed: Duration,
    /// When the last campaign began that has found no majority.
    refused: Option<Duration>,
}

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
        let all_attempts = Arc::new(Mutex::new(Attempts::default()));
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
                    epoch = terms::epoch(new.term),
                    "a controller was elected"
                );
                logged = leader;
            }
            let voters = self.leadership.voters();
            let rank = voters.iter().flatten().position(|id| *id == self.own);
            let rank = rank.and_then(|rank| u32::try_from(rank).ok());
            let now = self.contact.now();
            let attempts = {
                let Attempts { count, changed, refused } = &mut *all_attempts.lock();
                if leader.is_some() && now.saturating_sub(*changed) >= BACKOFF_RESET_AFTER {
                    (*count, *changed) = (count.saturating_sub(1), now);
                }
                if *refused == Some(self.contact.last_sign_of_leader()) { 0 } else { *count }
            };
            if self.contact.is_ready_leader(&self.leadership) {
                // Until its first commit, a concurrent election can depose it. The quick campaigns
                // must then go on, because it may be the only node that can win.
                self.contact.forget_leader_end();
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
                // Campaigns after a leader's end follow each other quickly, and say nothing about how slow the network is.
                let is_succession = self.is_succession(attempts, successions);
                successions += u32::from(is_succession);
                self.start_campaign(Arc::clone(&all_attempts), is_succession);
                continue;
            }
            tokio::select! {
                // A campaign that ends meanwhile may shorten the wait.
                () = tokio::time::sleep(wait.min(self.shortest_timeout())) => {}
                () = self.leadership.changed(leader) => {}
                () = self.contact.leader_end_changed() => {}
            }
        }
    }

    fn start_campaign(&self, attempts: Arc<Mutex<Attempts>>, is_succession: bool) {
        let campaign = tokio::time::timeout(VOTE_TIMEOUT_MAX, self.campaign.clone().start());
        let began = self.contact.last_sign_of_leader();
        spawn_owned(async move {
            let has_majority = campaign.await == Ok(true);
            let Attempts { count, changed, refused } = &mut *attempts.lock();
            if !has_majority {
                *refused = Some(began).max(*refused);
            } else if !is_succession {
                (*count, *changed) = (*count + 1, began);
            }
        });
    }

    fn shortest_timeout(&self) -> Duration {
        self.timers.lease_max() + self.timers.election
    }

    /// Whether the leader has ended, and the quick campaigns after that still come sooner than ordinary ones.
    fn is_succession(&self, attempts: u32, successions: u32) -> bool {
        let RaftTimers { election, spread, .. } = self.timers;
        let ordinary = self.timers.lease_max() + doubled(election, attempts);
        self.contact.leader_end().is_some()
            && (successions == 0 || doubled(spread, successions) < ordinary.min(VOTE_TIMEOUT_MAX))
    }

    /// The silence after which this node campaigns, after `attempts` that were too early and `successions` since the
    /// former leader has ended. Candidates wait for each other, so that the votes are not split, and one that lacks entries
    /// or has stepped down waits for the others.
    fn timeout(&self, rank: u32, attempts: u32, successions: u32) -> Duration {
        let RaftTimers { election, spread, .. } = self.timers;
        // Nobody grants a vote before the leader's lease is over.
        let lease = self.timers.lease_max();
        let wait = match (self.contact.leader_end(), successions) {
            (Some(LeaderEnd::Certain), 0) => return spread / 3 * rank,
            (Some(LeaderEnd::Refused), 0) => return lease + spread / 3 * rank,
            _ if self.is_succession(attempts, successions) => doubled(spread, successions),
            _ => lease + doubled(election, attempts),
        };
        let deferred = match self.contact.defers_to_others() {
            true => wait.min(self.shortest_timeout()),
            false => Duration::ZERO,
        };
        wait + deferred + spread * rank
    }
}

fn doubled(base: Duration, times: u32) -> Duration {
    (base * 2_u32.saturating_pow(times.min(8))).min(VOTE_TIMEOUT_MAX)
}
