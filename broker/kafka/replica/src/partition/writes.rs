//! Whether a partition takes writes.

use std::sync::Arc;

use strandline_protocol::ErrorCode;

use super::{Acks, Partition, State};
use crate::replica::Replica;

/// What a producer can do with a partition on this broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum WriteState {
    /// Another broker leads, or none. A leader that has restarted is here until it has compared its log.
    NotLeading,
    /// The leadership is about to pass to another broker.
    HandingOver,
    /// New records would reuse the offsets of a newer history in the object store.
    BehindStore,
    /// Only writes that need no followers are taken.
    BelowMinIsr {
        leader_epoch: i32,
    },
    Open {
        leader_epoch: i32,
    },
}

/// The reasons beside its [`Replica`] for which a partition refuses writes.
#[derive(Debug, Default)]
pub(super) struct WriteGate {
    /// The leader epoch of each [`AppendPause`].
    pauses: Vec<i32>,
    /// The broker stops, or only serves reads.
    is_closed: bool,
    /// The end offset of a newer history in the object store; 0 if there is none.
    stored_end: i64,
    /// It was restored with fewer replicas than `min.insync.replicas`, and waits for more.
    lacks_replicas: bool,
}

impl WriteGate {
    fn state(&self, replica: &Replica, log_end: impl FnOnce() -> i64) -> WriteState {
        let Some(leader) = replica.leader().filter(|_| !replica.awaits_comparison()) else {
            return WriteState::NotLeading;
        };
        let leader_epoch = leader.leader_epoch();
        if !self.is_open_in(leader_epoch) {
            WriteState::HandingOver
        } else if self.is_behind_store(log_end) {
            WriteState::BehindStore
        } else if self.lacks_replicas || !leader.has_min_isr() {
            WriteState::BelowMinIsr { leader_epoch }
        } else {
            WriteState::Open { leader_epoch }
        }
    }

    pub(super) fn is_open_in(&self, leader_epoch: i32) -> bool {
        !self.is_closed && !self.pauses.contains(&leader_epoch)
    }

    fn is_behind_store(&self, log_end: impl FnOnce() -> i64) -> bool {
        self.stored_end > 0 && log_end() < self.stored_end
    }
}

/// Stops the appends of one leader epoch until it is dropped, so that another broker can lead.
#[derive(Debug)]
pub(crate) struct AppendPause {
    pub(crate) partition: Arc<Partition>,
    pub(crate) leader_epoch: i32,
}

impl Drop for AppendPause {
    fn drop(&mut self) {
        self.partition.change_gate(|gate| {
            if let Some(at) = gate.pauses.iter().position(|epoch| *epoch == self.leader_epoch) {
                gate.pauses.swap_remove(at);
            }
        });
    }
}

impl Partition {
    fn write_state(&self, state: &State) -> WriteState {
        state.gate.state(&state.replica, || self.log.log_end_offset())
    }

    /// The leader epoch in which a write with these `acks` is appended.
    pub(super) fn admit(&self, acks: Acks) -> Result<i32, ErrorCode> {
        match self.write_state(&self.state.lock()) {
            WriteState::NotLeading | WriteState::HandingOver => Err(ErrorCode::NotLeaderOrFollower),
            WriteState::BehindStore => Err(ErrorCode::KafkaStorageError),
            WriteState::BelowMinIsr { .. } if acks == Acks::All => {
                Err(ErrorCode::NotEnoughReplicas)
            }
            WriteState::BelowMinIsr { leader_epoch } | WriteState::Open { leader_epoch } => {
                Ok(leader_epoch)
            }
        }
    }

    /// Whether this broker leads it, and does not hand it over.
    pub fn takes_appends(&self) -> bool {
        self.takes_appends_in(&self.state.lock())
    }

    pub(super) fn takes_appends_in(&self, state: &State) -> bool {
        !matches!(self.write_state(state), WriteState::NotLeading | WriteState::HandingOver)
    }

    /// False on followers.
    pub fn is_under_min_isr(&self) -> bool {
        matches!(self.write_state(&self.state.lock()), WriteState::BelowMinIsr { .. })
    }

    /// Rejects `acks=all` without stopping the high watermark, so that restored records can be read.
    pub(crate) fn set_lacks_replicas(&self, lacks_replicas: bool) {
        self.state.lock().gate.lacks_replicas = lacks_replicas;
    }

    /// Rejects records while the log ends below `end_offset`, because a newer history in the object
    /// store has used these offsets. 0 accepts records again.
    pub fn set_stored_ahead(&self, end_offset: i64) {
        self.state.lock().gate.stored_end = end_offset;
    }

    /// Whether new records would reuse offsets of a newer history in the object store.
    pub fn is_behind_store(&self) -> bool {
        self.state.lock().gate.is_behind_store(|| self.log.log_end_offset())
    }

    /// Takes no more records in any leader epoch. Returns whether the next leader may still lack some.
    pub(crate) fn close_appends(&self) -> bool {
        self.change_gate(|gate| gate.is_closed = true);
        let end = self.log.log_end_offset();
        self.with_leader(|leader| leader.has_successor() && leader.high_watermark() < end)
    }

    /// `None` on a follower.
    pub(crate) fn pause_appends(self: &Arc<Self>) -> Option<AppendPause> {
        let leader_epoch = self.elected_epoch()?;
        self.change_gate(|gate| gate.pauses.push(leader_epoch));
        Some(AppendPause { partition: Arc::clone(self), leader_epoch })
    }

    /// The log enforces a pause, because an append that was admitted before it may still be on its way.
    fn change_gate(&self, change: impl FnOnce(&mut WriteGate)) {
        let mut state = self.state.lock();
        let epoch = state.replica.leader().map(|leader| leader.leader_epoch());
        let was_open = epoch.filter(|epoch| state.gate.is_open_in(*epoch));
        change(&mut state.gate);
        match (was_open, epoch.filter(|epoch| state.gate.is_open_in(*epoch))) {
            (None, Some(epoch)) => self.log.lead(epoch),
            (Some(_), None) => {
                self.log.follow();
                state.reroute_followers();
            }
            _ => {}
        }
    }
}
