//! The group: members, epochs, and the owner of each partition.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;
use std::time::Duration;

use regex::Regex;
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::{StrBytes, Uuid};

use super::assignor::Assignor;
use super::member::{Member, MemberState};
use crate::group::Effect;
use crate::participants::Participant;

/// Memory of a group without members.
const GROUP_OVERHEAD_BYTES: usize = 1024;

/// How the members of a group share its topics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GroupKind {
    /// The partitions of the topics: each has one reader (KIP-848).
    Consumer,
    /// The records of the partitions, which have several readers (KIP-932).
    Share,
}

/// The same for every group of a kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ModernOptions {
    pub kind: GroupKind,
    /// The most members of a group (`group.consumer.max.size`).
    pub max_size: usize,
    /// Whether a group whose last members use the classic protocol becomes a classic group
    /// (`group.consumer.migration.policy`).
    pub downgrades: bool,
    /// How long a member may be silent, unless the group has its own setting
    /// (`group.consumer.session.timeout.ms`).
    pub session_timeout: Duration,
}

/// The state of a group, with the names in ListGroups and ConsumerGroupDescribe.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ModernState {
    Empty,
    /// Some members have not reached their target.
    Reconciling,
    Stable,
}

impl ModernState {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::Reconciling => "Reconciling",
            Self::Stable => "Stable",
        }
    }
}

impl fmt::Display for ModernState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A consumer group with member epochs. See the [module](super) for the rules.
#[derive(Debug)]
pub struct ModernGroup {
    pub(super) group_id: StrBytes,
    pub(super) options: ModernOptions,
    /// Rises with every change of members, subscriptions or topics (I13). Targets are those of this epoch.
    pub(super) epoch: i32,
    pub(super) members: BTreeMap<StrBytes, Member>,
    /// Member ids by static id.
    pub(super) static_members: BTreeMap<StrBytes, StrBytes>,
    /// The member that reads a partition, or has not revoked it yet.
    readers: HashMap<(Uuid, i32), StrBytes>,
    pub(super) deadlines: HashMap<StrBytes, Deadlines>,
    /// Compiled patterns of the members.
    pub(super) patterns: BTreeMap<StrBytes, Regex>,
    /// The topics and partitions that the targets were computed for.
    pub(super) metadata_hash: i64,
    /// The version of the topics that was compared last, and when.
    pub(super) topics_seen: Option<(u64, Duration)>,
    /// A lower bound of all deadlines.
    pub(super) wake_at: Option<Duration>,
    members_bytes: usize,
    pub(super) unsaved: Unsaved,
}

/// The timers of a member. They start again at another coordinator.
#[derive(Debug, Clone, Copy)]
pub(super) struct Deadlines {
    /// The end of its session.
    pub(super) session: Duration,
    /// When partitions must have been given back.
    pub(super) revocation: Option<Duration>,
    /// When a member of the classic protocol must have joined again, or sent SyncGroup.
    pub(super) classic: Option<Duration>,
}

/// What the metadata does not have yet.
#[derive(Debug, Default)]
pub(super) struct Unsaved {
    /// The whole group is new there.
    pub(super) all: bool,
    pub(super) epoch: bool,
    /// Ids of members that changed or are gone.
    pub(super) members: BTreeSet<StrBytes>,
}

impl Default for Deadlines {
    fn default() -> Self {
        Self { session: Duration::MAX, revocation: None, classic: None }
    }
}

impl Deadlines {
    pub(super) fn earliest(&self) -> Duration {
        [self.revocation, self.classic].into_iter().flatten().fold(self.session, Duration::min)
    }
}

impl ModernGroup {
    /// A group without members. Its epochs continue after `epoch`, the last generation of the group that had the
    /// name before.
    pub fn new(group_id: StrBytes, options: ModernOptions, epoch: i32) -> Self {
        Self {
            group_id,
            options,
            epoch,
            members: BTreeMap::new(),
            static_members: BTreeMap::new(),
            readers: HashMap::new(),
            deadlines: HashMap::new(),
            patterns: BTreeMap::new(),
            metadata_hash: 0,
            topics_seen: None,
            wake_at: None,
            members_bytes: 0,
            unsaved: Unsaved { all: true, ..Unsaved::default() },
        }
    }

    pub fn kind(&self) -> GroupKind {
        self.options.kind
    }

    /// Changes the session timeout to that of the group's settings.
    pub fn set_session_timeout(&mut self, timeout: Duration) {
        self.options.session_timeout = timeout;
    }

    pub fn group_id(&self) -> &StrBytes {
        &self.group_id
    }

    /// The group epoch.
    pub fn epoch(&self) -> i32 {
        self.epoch
    }

    /// Members by id.
    pub fn members(&self) -> impl Iterator<Item = &Member> {
        self.members.values()
    }

    pub fn member_count(&self) -> usize {
        self.members.len()
    }

    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    pub fn state(&self) -> ModernState {
        // Members of a share group do not wait for each other.
        let is_settled = |m: &Member| {
            let has_target = m.state == MemberState::Stable && m.epoch == self.epoch;
            has_target || self.kind() == GroupKind::Share
        };
        match self.members.values().all(is_settled) {
            _ if self.members.is_empty() => ModernState::Empty,
            true => ModernState::Stable,
            false => ModernState::Reconciling,
        }
    }

    pub(crate) fn participant(&self, member_id: &str) -> Option<Participant> {
        let member = self.members.get(member_id)?;
        Some(Participant::new(&member.member_id, &member.client_id, &member.client_host))
    }

    /// A member that has not given partitions back, or has not learned of the group epoch yet.
    pub(crate) fn awaited(&self) -> Option<&StrBytes> {
        let revokes = |member: &&Member| member.state == MemberState::UnrevokedPartitions;
        let is_behind = |member: &&Member| member.epoch != self.epoch;
        let member = self.members().find(revokes).or_else(|| self.members().find(is_behind));
        member.map(|member| &member.member_id)
    }

    /// The assignor that most members ask for.
    pub fn assignor(&self) -> Assignor {
        if self.kind() == GroupKind::Share {
            return Assignor::Simple;
        }
        let wishes = self.members.values().filter_map(|member| member.server_assignor.as_deref());
        let mut votes: BTreeMap<Assignor, usize> = BTreeMap::new();
        for assignor in wishes.filter_map(Assignor::from_name) {
            *votes.entry(assignor).or_default() += 1;
        }
        let most = votes.values().copied().max();
        votes.into_iter().find(|(_, count)| Some(*count) == most).map_or(Assignor::ALL[0], |v| v.0)
    }

    /// When [`ModernGroup::wake`] is due. It may come early.
    pub fn wake_at(&self) -> Option<Duration> {
        self.wake_at
    }

    /// Approximate memory.
    pub fn size_bytes(&self) -> usize {
        GROUP_OVERHEAD_BYTES + 3 * self.group_id.len() + self.members_bytes
    }

    /// Whether a member reads or subscribes to the topic.
    pub fn is_subscribed_to(&self, topic: &str, topic_id: &Uuid) -> bool {
        self.members.values().any(|member| {
            member.topic_names.iter().any(|name| *name == *topic)
                || member.target.topics().any(|(id, _)| id == topic_id)
        })
    }

    /// Whether there is such a member and it uses the consumer protocol.
    pub fn has_epoch(&self, member_id: &str) -> bool {
        self.members.get(member_id).is_some_and(|member| member.classic.is_none())
    }

    /// Checks a commit. Whether an earlier epoch is enough depends on the partitions (KIP-1251), which
    /// the metadata's `apply` decides.
    ///
    /// # Errors
    /// As [`validate_epoch`](Self::validate_epoch).
    pub fn validate_commit(&self, member_id: &str, epoch: i32) -> Result<(), ErrorCode> {
        let later = self.members.get(member_id).filter(|member| (0..member.epoch).contains(&epoch));
        self.validate_epoch(member_id, later.map_or(epoch, |member| member.epoch))
    }

    /// Checks a read of offsets: members must know their epoch, and anybody may while the group is empty.
    ///
    /// # Errors
    /// UNKNOWN_MEMBER_ID, STALE_MEMBER_EPOCH, or ILLEGAL_GENERATION for a member of the classic protocol;
    /// GROUP_ID_NOT_FOUND for a share group, which has no committed offsets.
    pub fn validate_epoch(&self, member_id: &str, epoch: i32) -> Result<(), ErrorCode> {
        if self.kind() == GroupKind::Share {
            return Err(ErrorCode::GroupIdNotFound);
        }
        if epoch < 0 && self.members.is_empty() {
            return Ok(());
        }
        let member = self.members.get(member_id).ok_or(ErrorCode::UnknownMemberId)?;
        match epoch == member.epoch {
            true => Ok(()),
            false if member.classic.is_some() => Err(ErrorCode::IllegalGeneration),
            false => Err(ErrorCode::StaleMemberEpoch),
        }
    }

    /// Whether another member than `member_id` reads the partition or has not given it back.
    pub(super) fn is_taken(&self, partition: (Uuid, i32), member_id: &str) -> bool {
        self.readers.get(&partition).is_some_and(|reader| *reader != *member_id)
    }

    /// Adds or changes a member.
    pub(super) fn put(&mut self, member: Member) {
        let former = self.members.get(&member.member_id);
        if former == Some(&member) {
            return;
        }
        let id = member.member_id.clone();
        let is_exclusive = self.options.kind == GroupKind::Consumer;
        let moves = is_exclusive
            && former.is_none_or(|former| {
                former.assigned != member.assigned || former.revoking != member.revoking
            });
        if moves {
            self.release(&id);
            for partition in member.assigned.iter().chain(member.revoking.iter()) {
                let other = self.readers.insert(partition, id.clone());
                debug_assert!(other.is_none(), "{partition:?} is read by {id} and {other:?}");
            }
        }
        if let Some(instance) = &member.instance_id {
            self.static_members.insert(instance.clone(), id.clone());
        }
        self.members_bytes += member.size_bytes();
        if let Some(former) = self.members.insert(id.clone(), member) {
            self.members_bytes -= former.size_bytes();
        }
        self.unsaved.members.insert(id);
    }

    /// Removes a member with everything that it has. The caller raises the group epoch.
    pub(super) fn remove(&mut self, member_id: &str) -> Option<Member> {
        self.release(member_id);
        self.deadlines.remove(member_id);
        let member = self.members.remove(member_id)?;
        self.members_bytes -= member.size_bytes();
        if let Some(instance) = &member.instance_id {
            self.static_members.remove(instance);
        }
        self.unsaved.members.insert(member.member_id.clone());
        Some(member)
    }

    fn release(&mut self, member_id: &str) {
        let Some(member) =
            self.members.get(member_id).filter(|_| self.options.kind == GroupKind::Consumer)
        else {
            return;
        };
        for partition in member.assigned.iter().chain(member.revoking.iter()) {
            self.readers.remove(&partition);
        }
    }

    /// Changes a member's timers.
    pub(super) fn set_deadlines(
        &mut self,
        member_id: &StrBytes,
        change: impl FnOnce(&mut Deadlines),
    ) {
        let deadlines = self.deadlines.entry(member_id.clone()).or_default();
        change(deadlines);
        let earliest = deadlines.earliest();
        self.wake_at = Some(self.wake_at.map_or(earliest, |wake| wake.min(earliest)));
    }

    /// Requests that changes become durable, if there are any.
    pub(super) fn persist(&self, effects: &mut Vec<Effect>) {
        if self.unsaved.epoch || !self.unsaved.members.is_empty() {
            effects.push(Effect::Persist);
        }
    }
}
