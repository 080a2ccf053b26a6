//! What a share partition knows of the members that read it.
//!
//! A member may release records because it is broken itself. If another member reads the
//! partition, the records therefore wait a little for that one.

use std::num::NonZero;
use std::time::Duration;

use siphasher::sip::SipHasher13;

use super::{Run, SharePartition, State};

/// How long a released record is kept from the member that has released it.
const PREFERENCE_TIMEOUT: Duration = Duration::from_secs(5);

/// The hash of a member's id. It is stored, so it must never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Member(pub(super) NonZero<i64>);

impl Member {
    /// A member with a share session.
    pub fn new(id: &str) -> Self {
        let hash = (SipHasher13::new().hash(id.as_bytes()) >> 1).cast_signed();
        Self(NonZero::new(hash).unwrap_or(NonZero::<i64>::MAX))
    }

    /// A worker without a session, which sends its acknowledgements to whichever broker leads.
    pub fn without_session(id: &str) -> Self {
        Self(-Self::new(id).0)
    }

    pub(super) fn has_session(self) -> bool {
        self.0.is_positive()
    }
}

/// The last two members that have asked for records, with the times, the later one first.
#[derive(Debug, Default)]
pub(super) struct RecentMembers([Option<(Member, Duration)>; 2]);

impl RecentMembers {
    /// Makes records available. A member that has not asked for `lock` no longer counts as a reader.
    pub(super) fn offer(&self, run: &mut Run, now: Duration, lock: Duration) {
        let mut recent = self.0.iter().flatten();
        let has_other = recent.any(|(other, at)| Some(*other) != run.member && now < *at + lock);
        (run.state, run.until) = (State::Available, now + PREFERENCE_TIMEOUT);
        run.member = run.member.filter(|_| has_other);
    }
}

impl SharePartition {
    /// Notes that a member asks for records.
    pub fn note_reader(&mut self, member: Member) {
        let other = self.recent.0.into_iter().flatten().find(|(other, _)| *other != member);
        self.recent.0 = [Some((member, self.now)), other];
    }

    /// Releases everything that a member has, which no longer reads the partition.
    pub fn release_member(&mut self, member: Member) {
        for recent in &mut self.recent.0 {
            recent.take_if(|(other, _)| *other == member);
        }
        self.release_where(|run| run.is_held_by(member));
    }

    /// How long a member has had its newest records, if its acknowledgement can let others be
    /// delivered: later ones of their keys, or those beyond a full window.
    pub fn awaited_for(&self, member: Member) -> Option<Duration> {
        let held = self.runs.values().filter(|run| run.is_held_by(member));
        let until = held.map(|run| run.until).max()?;
        let is_waiting = |run: &Run| run.state == State::Available && !run.has_turn;
        let is_awaited = self.end >= self.window_end()
            || (self.limits.is_ordered && self.runs.values().any(is_waiting));
        is_awaited.then(|| (self.now + self.limits.lock).saturating_sub(until))
    }
}
