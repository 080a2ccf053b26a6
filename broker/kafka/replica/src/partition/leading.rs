//! The leader's side of replication.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use strandline_protocol::Uuid;

use super::{Partition, State};
use crate::epoch_history::{EpochHistory, Resumption};
use crate::follower_session::FollowerSession;
use crate::leader::{Event, IsrProposal, Leader};
use crate::push_compression::PushCompressor;

impl Partition {
    /// Whether a returning replica has discarded records, because this broker lacked them when it
    /// restarted as the only in-sync replica.
    pub fn has_discarded_records(&self) -> bool {
        self.has_discarded_records.load(Ordering::Relaxed)
    }

    /// The epoch in which this broker is the leader, even if it does not serve clients yet.
    pub fn elected_epoch(&self) -> Option<i32> {
        self.state.lock().replica.leader().map(Leader::leader_epoch)
    }

    /// Whether this broker is the leader, but has restarted and not yet compared its log with those of
    /// its in-sync followers.
    pub fn awaits_comparison(&self) -> bool {
        self.leader_epoch().is_none() && self.state.lock().replica.awaits_comparison()
    }

    /// Waits until that comparison has ended: this broker serves clients, or has handed over.
    pub async fn compared(&self) {
        loop {
            let changed = self.leadership_changed.notified();
            if !self.awaits_comparison() {
                return;
            }
            changed.await;
        }
    }

    /// Accepts the session of a follower, which is the `registered` process and whose log is `follower`. Returns where it
    /// continues; see [`Replica::accept_session`].
    pub(crate) fn accept_session(
        &self,
        (session, registered): (&Arc<FollowerSession>, Option<Uuid>),
        leader_epoch: i32,
        follower: &EpochHistory,
        tiered_end: i64,
    ) -> Option<Resumption> {
        let mut state = self.state.lock();
        let replica = session.replica;
        let own = self.epoch_history();
        let logs = (&own, follower, tiered_end);
        let begun =
            state.replica.accept_session((replica, session.id), registered, leader_epoch, logs);
        let Some(resumption) = begun else {
            self.publish(state);
            return None;
        };
        if state.replica.has_skipped_comparison()
            && state.replica.leader().is_some_and(|leader| leader.is_eligible(replica))
            && let Some(common_end) = own.common_end(follower).filter(|end| *end < follower.end)
        {
            tracing::warn!(topic = &*self.topic.label(), partition = %self.topic_partition,
                follower = replica, offsets = ?(common_end..follower.end),
                "a returning replica discards records that this broker lacked when it restarted \
                 as the only in-sync replica. They were not acknowledged, unless this broker was \
                 started from a disk snapshot");
            self.has_discarded_records.store(true, Ordering::Relaxed);
        }
        let is_in_isr = state.replica.leader().is_some_and(|l| l.is_in_isr(replica));
        session.set_catching_up(!is_in_isr);
        state.followers.retain(|known| known.upgrade().is_some_and(|f| f.replica != replica));
        state.followers.push(Arc::downgrade(session));
        self.log.serve_followers();
        match resumption {
            Resumption::TruncateTo(_) => session.set_local_start(follower.start, -1),
            Resumption::RestartAt(offset) => {
                session.set_local_start(offset, -1);
                session.restart_at(offset);
            }
        }
        self.publish(state);
        Some(resumption)
    }

    /// The compressor that the sessions of its followers share.
    pub(crate) fn compressor(&self) -> Arc<Mutex<PushCompressor>> {
        let mut state = self.state.lock();
        let compressor = state.compressor.upgrade().unwrap_or_default();
        state.compressor = Arc::downgrade(&compressor);
        compressor
    }

    /// Where the logs of all followers start on their disks, with the version of the manifest that
    /// each knew then. `None` while one is unavailable, or if this broker does not lead.
    pub fn local_starts(&self) -> Option<Vec<(i64, i64)>> {
        let state = self.state.lock();
        let leader = state.replica.leader()?;
        let sessions: Vec<_> = state.followers.iter().filter_map(Weak::upgrade).collect();
        let of = |replica: i32| {
            let mut sessions = sessions.iter();
            sessions.find(|s| s.replica == replica && leader.has_session(replica, s.id))
        };
        leader.followers().map(|replica| of(replica).map(|session| session.local_start())).collect()
    }

    /// Processes a message of a follower.
    pub(crate) fn handle(&self, event: Event<'_>) {
        let mut state = self.state.lock();
        state.replica.handle(event);
        self.publish(state);
        if matches!(event, Event::Stalled { .. }) {
            self.wake_tier();
        }
    }

    /// Asks for a call of [`check_lag`](Self::check_lag), if the leader needs one. This must follow
    /// every change of the leader's state.
    pub(super) fn request_lag_check(&self, state: &mut State) {
        if !state.lag_check_pending && state.replica.leader().is_some_and(Leader::needs_tick) {
            state.lag_check_pending = true;
            self.wakers.lag_checks.push(self.topic_partition);
        }
    }

    /// Tells the leader the time, so that it detects lagging followers.
    pub(crate) fn check_lag(&self, now: Duration) {
        let mut state = self.state.lock();
        state.lag_check_pending = false;
        state.replica.handle(Event::Tick(now));
        self.publish(state);
    }

    /// The in-sync replicas to propose, if they are to change; see [`Leader::propose`].
    pub(crate) fn propose_isr(
        &self,
        is_alive: impl Fn(i32, Option<Uuid>) -> bool,
    ) -> Option<IsrProposal> {
        let mut state = self.state.lock();
        state.isr_changes = false;
        let proposal = state.replica.propose(is_alive);
        self.request_lag_check(&mut state);
        proposal
    }
}
