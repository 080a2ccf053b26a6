//! The latest rebalances of groups: what caused them, how long they took, and for whom they waited.
//!
//! The state machines know nothing of this. The driver compares a group before and after each
//! input. The history is in memory only, so it starts again when a shard moves to another broker.

use std::collections::VecDeque;
use std::time::Duration;

use strandline_protocol::codec::StrBytes;

use super::any_group::{AnyGroup, Input};
use super::group::Event;
use super::participants::Participant;

/// Entries of one group, and of all groups of a shard.
const GROUP_ENTRIES_MAX: usize = 20;
const SHARD_ENTRIES_MAX: usize = 128;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RebalanceCause {
    Joined,
    Left,
    /// The member's session ended, or it did not take part in a rebalance in time.
    Expired,
    /// The member's subscription or the topics changed, or the member asked for a new assignment.
    Changed,
}

/// An event that started a rebalance or became part of one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rebalance {
    /// On the monotonic clock.
    pub started: Duration,
    pub cause: RebalanceCause,
    pub member: Option<Participant>,
    /// The time until the group was stable again; `None` while it is not.
    pub duration: Option<Duration>,
    /// The member that the group has waited for longest, and that time.
    pub awaited: Option<(Participant, Duration)>,
}

/// A group before an input.
#[derive(Debug)]
pub(super) struct Before {
    generation: i32,
    /// The member that the request is from, and its state if it is in the group.
    sender: Option<(StrBytes, Option<Participant>)>,
    /// All members, if the input can remove any of them.
    members: Vec<Participant>,
    /// Why they would be removed.
    removal: RebalanceCause,
    /// Whether the input only takes part in the rebalance of a classic group.
    is_rejoin: bool,
}

impl Before {
    pub(super) fn new(group: &AnyGroup, input: &Input, is_rebalancing: bool) -> Self {
        let sender = match input {
            Input::Event(Event::Join(join)) if join.member_id.is_empty() => {
                Some(&join.new_member_id)
            }
            Input::Event(Event::Join(join)) => Some(&join.member_id),
            Input::Heartbeat(_, request) => Some(&request.member_id),
            Input::StreamsHeartbeat(heartbeat) => Some(&heartbeat.request.member_id),
            _ => None,
        };
        let (members, removal) = match input {
            Input::Event(Event::Wake) => (group.participants(), RebalanceCause::Expired),
            Input::Event(Event::Leave(_)) => (group.participants(), RebalanceCause::Left),
            _ => (Vec::new(), RebalanceCause::Left),
        };
        Self {
            generation: group.generation(),
            sender: sender.map(|id| (id.clone(), group.participant(id))),
            members,
            removal,
            is_rejoin: is_rebalancing && matches!(group, AnyGroup::Classic(_)),
        }
    }

    /// What the input has changed. `has_started` says whether it made a stable group rebalance.
    fn causes(
        self,
        group: &AnyGroup,
        has_started: bool,
    ) -> Vec<(RebalanceCause, Option<Participant>)> {
        let is_gone = |member: &Participant| group.participant(&member.member_id).is_none();
        let gone = self.members.into_iter().filter(is_gone).take(GROUP_ENTRIES_MAX);
        let mut causes: Vec<_> = gone.map(|member| (self.removal, Some(member))).collect();
        let is_new = has_started || (group.generation() > self.generation && !self.is_rejoin);
        match self.sender.map(|(id, before)| (before, group.participant(&id))) {
            Some((None, member @ Some(_))) => causes.push((RebalanceCause::Joined, member)),
            Some((member @ Some(_), None)) => causes.push((RebalanceCause::Left, member)),
            sender if is_new && causes.is_empty() => {
                causes.push((RebalanceCause::Changed, sender.and_then(|(_, member)| member)));
            }
            _ => {}
        }
        causes
    }
}

/// A rebalance in progress.
#[derive(Debug, Default)]
pub(super) struct Ongoing {
    /// The member that the group waits for, and since when.
    current: Option<(Participant, Duration)>,
    /// The longest wait that is over, and its length.
    longest: Option<(Participant, Duration)>,
}

impl Ongoing {
    /// The longest wait up to `now`.
    fn awaited(&self, now: Duration) -> Option<(Participant, Duration)> {
        let current = self.current.iter().map(|(member, since)| (member, now - *since));
        let longest = self.longest.iter().map(|(member, length)| (member, *length));
        let (member, length) = longest.chain(current).max_by_key(|(_, length)| *length)?;
        Some((member.detached(), length))
    }

    fn wait_for(&mut self, member: Option<Participant>, now: Duration) {
        if self.current.as_ref().map(|(current, _)| current) != member.as_ref() {
            self.longest = self.awaited(now);
            self.current = member.map(|member| (member, now));
        }
    }
}

/// The rebalances of the groups of one shard, oldest first.
#[derive(Debug, Default)]
pub(super) struct History(VecDeque<(StrBytes, Rebalance)>);

impl History {
    /// Records what an input has done to `group`.
    pub(super) fn observe(
        &mut self,
        now: Duration,
        before: Before,
        group: &AnyGroup,
        ongoing: &mut Option<Box<Ongoing>>,
    ) {
        // A stable group with member epochs changes its state only together with its epoch. This
        // spares its heartbeats a pass over all members.
        let may_change = ongoing.is_some()
            || group.generation() != before.generation
            || matches!(group, AnyGroup::Classic(_));
        let is_rebalancing = may_change && group.is_rebalancing();
        let has_effect = is_rebalancing || group.generation() != before.generation;
        if has_effect {
            for (cause, member) in before.causes(group, is_rebalancing && ongoing.is_none()) {
                let member = member.as_ref().map(Participant::detached);
                let entry =
                    Rebalance { started: now, cause, member, duration: None, awaited: None };
                self.push(group.group_id(), entry);
            }
        }
        if is_rebalancing {
            ongoing.get_or_insert_default().wait_for(group.awaited(), now);
        } else if has_effect || ongoing.is_some() {
            let awaited = ongoing.take().and_then(|ongoing| ongoing.awaited(now));
            let own = self.0.iter_mut().filter(|(key, _)| key == group.group_id());
            for (_, entry) in own.filter(|(_, entry)| entry.duration.is_none()) {
                entry.duration = Some(now - entry.started);
                entry.awaited = within(awaited.clone(), now - entry.started);
            }
        }
    }

    /// Drops the entries of the groups that `is_deleted` selects.
    pub(super) fn forget(&mut self, is_deleted: impl Fn(&str) -> bool) {
        self.0.retain(|(key, _)| !is_deleted(key));
    }

    /// The entries of a group, oldest first.
    pub(super) fn of(&self, key: &str, ongoing: Option<&Ongoing>, now: Duration) -> Vec<Rebalance> {
        let own = self.0.iter().filter(|(of, _)| **of == *key).map(|(_, entry)| entry.clone());
        let current = |entry: Rebalance| match (entry.duration, ongoing) {
            (None, Some(ongoing)) => {
                Rebalance { awaited: within(ongoing.awaited(now), now - entry.started), ..entry }
            }
            _ => entry,
        };
        own.map(current).collect()
    }

    fn push(&mut self, key: &StrBytes, entry: Rebalance) {
        let own = || self.0.iter().enumerate().filter(|(_, (of, _))| of == key);
        let oldest = match own().count() {
            GROUP_ENTRIES_MAX.. => own().next().map(|(at, _)| at),
            _ => (self.0.len() >= SHARD_ENTRIES_MAX).then_some(0),
        };
        if let Some(at) = oldest {
            self.0.remove(at);
        }
        self.0.push_back((key.clone(), entry));
    }
}

/// An entry that was added during a rebalance has not seen all of the wait.
fn within(
    awaited: Option<(Participant, Duration)>,
    length_max: Duration,
) -> Option<(Participant, Duration)> {
    let awaited = awaited.map(|(member, length)| (member, length.min(length_max)));
    awaited.filter(|(_, length)| !length.is_zero())
}
