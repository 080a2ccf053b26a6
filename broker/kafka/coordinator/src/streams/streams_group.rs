//! The group: members, epochs, and the owner of each task.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::time::Duration;

use bytes::Bytes;
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::streams_group_heartbeat_request::Topology;

use super::assignor::{Assignor, OnDisk};
use super::member::{Member, Session};
use super::options::StreamsOptions;
use super::tasks::{Role, Task, Tasks};
use super::topology::{ConfiguredTopology, existing, sources};
use super::warmup::Warmup;
use crate::group::Effect;
use crate::modern::{HeartbeatError, Topics};
use crate::participants::Participant;

/// Memory of a group without members and topology.
const GROUP_OVERHEAD_BYTES: usize = 2048;

/// A decoded topology takes about this many times its bytes.
const TOPOLOGY_EXPANSION: usize = 8;

/// See the [module](super) for the rules.
#[derive(Debug)]
pub struct StreamsGroup {
    pub(super) group_id: StrBytes,
    pub(super) options: StreamsOptions,
    /// Rises with every change of members, topics or settings (I13).
    pub(super) epoch: i32,
    /// The group epoch that the targets are for. It lags while the group waits for its first
    /// members.
    pub(super) assignment_epoch: i32,
    /// Incremented when the mapping of partitions to endpoints changes.
    pub(super) endpoint_epoch: i32,
    /// With its encoding; `None` until a member has joined.
    pub(super) topology: Option<(Topology, Bytes)>,
    /// An encoded request with the topology for people, or nothing.
    pub(super) description: Bytes,
    pub(super) configured: ConfiguredTopology,
    /// The version of the topics that `configured` was made of.
    pub(super) topics_version: Option<u64>,
    /// Of the tasks and settings that the group epoch is for.
    pub(super) inputs_hash: i64,
    pub(super) members: BTreeMap<StrBytes, Member>,
    pub(super) sessions: HashMap<StrBytes, Session>,
    /// The members that have a task, or have not given it back.
    holders: HashMap<Task, Vec<(StrBytes, Role)>>,
    pub(super) delayed_until: Option<Duration>,
    /// The member that has asked all to end.
    pub(super) shutdown_by: Option<StrBytes>,
    /// A lower bound of all deadlines.
    pub(super) wake_at: Option<Duration>,
    members_bytes: usize,
    pub(super) unsaved: Unsaved,
}

/// What the metadata does not have yet.
#[derive(Debug, Default)]
pub(super) struct Unsaved {
    /// The whole group is new there.
    pub(super) all: bool,
    /// Topology and description.
    pub(super) topology: bool,
    /// Whether anything has changed since the last `Persist`.
    pub(super) is_new: bool,
    /// Ids of members that changed or are gone.
    pub(super) members: BTreeSet<StrBytes>,
}

impl StreamsGroup {
    /// A group without members. Its epochs continue after `epoch`, the last one of the group that had the name before.
    pub fn new(group_id: StrBytes, options: StreamsOptions, epoch: i32) -> Self {
        Self {
            group_id,
            options,
            epoch,
            assignment_epoch: epoch,
            endpoint_epoch: 0,
            topology: None,
            description: Bytes::new(),
            configured: ConfiguredTopology::default(),
            topics_version: None,
            inputs_hash: 0,
            members: BTreeMap::new(),
            sessions: HashMap::new(),
            holders: HashMap::new(),
            delayed_until: None,
            shutdown_by: None,
            wake_at: None,
            members_bytes: 0,
            unsaved: Unsaved { all: true, ..Unsaved::default() },
        }
    }

    pub fn group_id(&self) -> &StrBytes {
        &self.group_id
    }

    pub fn epoch(&self) -> i32 {
        self.epoch
    }

    pub fn member_count(&self) -> usize {
        self.members.len()
    }

    pub fn has_member(&self, member_id: &str) -> bool {
        self.members.contains_key(member_id)
    }

    pub(crate) fn participant(&self, member_id: &str) -> Option<Participant> {
        let member = self.members.get(member_id)?;
        Some(Participant::new(&member.member_id, &member.client_id, &member.client_host))
    }

    pub(crate) fn member_ids(&self) -> impl Iterator<Item = &StrBytes> {
        self.members.keys()
    }

    /// A member that has not given tasks back, or has not learned of its target yet.
    pub(crate) fn awaited(&self) -> Option<&StrBytes> {
        let members = || self.members.values();
        let is_assigned = self.assignment_epoch == self.epoch;
        let is_behind = |member: &&Member| is_assigned && member.epoch != self.epoch;
        let revoking = members().find(|member| !member.revoking.is_empty());
        revoking.or_else(|| members().find(is_behind)).map(|member| &member.member_id)
    }

    /// Takes the settings of now. The next heartbeat acts on them.
    pub fn set_options(&mut self, options: StreamsOptions) {
        if self.options != options {
            (self.options, self.topics_version) = (options, None);
        }
    }

    /// The name of its state in ListGroups and StreamsGroupDescribe.
    pub fn state_name(&self) -> &'static str {
        if self.members.is_empty() {
            "Empty"
        } else if self.configured.problem.is_some() {
            "NotReady"
        } else if self.assignment_epoch < self.epoch {
            "Assigning"
        } else if self.members.values().all(|member| member.has_reached(self.epoch)) {
            "Stable"
        } else {
            "Reconciling"
        }
    }

    /// When [`Self::wake`] is due. It may come early.
    pub fn wake_at(&self) -> Option<Duration> {
        self.wake_at
    }

    /// Approximate memory.
    pub fn size_bytes(&self) -> usize {
        let topology = self.topology.as_ref().map_or(0, |(_, bytes)| bytes.len());
        GROUP_OVERHEAD_BYTES
            + 3 * self.group_id.len()
            + TOPOLOGY_EXPANSION * topology
            + self.description.len()
            + self.members_bytes
            + self.sessions.values().map(Session::size_bytes).sum::<usize>()
    }

    /// The topics that its members read, sorted.
    pub(crate) fn source_topics(&self) -> BTreeSet<&StrBytes> {
        let subtopologies = self.topology.iter().flat_map(|(topology, _)| &topology.subtopologies);
        subtopologies.flat_map(sources).collect()
    }

    pub fn is_subscribed_to(&self, topic: &str) -> bool {
        !self.members.is_empty() && self.source_topics().iter().any(|name| ***name == *topic)
    }

    /// Checks a commit or a read of offsets. An older epoch will do if the member has lost no task since: clients learn a
    /// new one in another thread than the one that commits, and a refusal makes them drop all their tasks.
    ///
    /// # Errors
    /// UNKNOWN_MEMBER_ID or STALE_MEMBER_EPOCH.
    pub fn validate_epoch(&self, member_id: &str, epoch: i32) -> Result<(), ErrorCode> {
        if epoch < 0 && self.members.is_empty() {
            return Ok(());
        }
        let member = self.members.get(member_id).ok_or(ErrorCode::UnknownMemberId)?;
        let is_valid = (member.oldest_commit_epoch..=member.epoch).contains(&epoch);
        is_valid.then_some(()).ok_or(ErrorCode::StaleMemberEpoch)
    }

    /// Removes members that were silent or did not give tasks back in time, and ends the wait for first members.
    pub fn wake(&mut self, now: Duration, topics: &dyn Topics, effects: &mut Vec<Effect>) {
        let due = self.sessions.iter().filter(|(_, session)| session.deadline() <= now);
        let due: Vec<StrBytes> = due.map(|(id, _)| id.clone()).collect();
        for member_id in &due {
            tracing::info!(group = %self.group_id, member = %member_id, "member expired");
            self.remove(member_id);
        }
        self.rebalance(now, topics, !due.is_empty());
        self.persist(effects);
        self.wake_at =
            self.sessions.values().map(Session::deadline).chain(self.delayed_until).min();
    }

    pub(super) fn wake_by(&mut self, deadline: Duration) {
        self.wake_at = Some(self.wake_at.map_or(deadline, |wake| wake.min(deadline)));
    }

    /// Re-evaluates the topics if they have changed.
    pub(super) fn configure(&mut self, topics: &dyn Topics) {
        let Some((topology, _)) = &self.topology else { return };
        if self.topics_version.replace(topics.version()) != Some(topics.version()) {
            let configured = ConfiguredTopology::new(topology, &existing(topology, topics));
            self.configured =
                configured.unwrap_or_else(|error: HeartbeatError| ConfiguredTopology {
                    problem: Some(super::response::unusable(error)),
                    ..ConfiguredTopology::default()
                });
        }
    }

    /// Begins a group epoch if members, tasks or settings have changed, and computes the targets when they are due.
    pub(super) fn rebalance(&mut self, now: Duration, topics: &dyn Topics, members_changed: bool) {
        let is_current = self.topics_version == Some(topics.version());
        self.configure(topics);
        let inputs_hash = if is_current { self.inputs_hash } else { self.hash_inputs() };
        if members_changed || inputs_hash != self.inputs_hash {
            (self.epoch, self.inputs_hash) = (self.epoch.saturating_add(1), inputs_hash);
            self.unsaved.is_new = true;
        }
        self.delayed_until.take_if(|until| *until <= now || self.members.is_empty());
        if self.assignment_epoch == self.epoch || self.delayed_until.is_some() {
            return;
        }
        let (topology, options) = (&self.configured, &self.options);
        let is_caught_up = |member: &Member, task: &Task| {
            self.sessions.get(&member.member_id).is_some_and(|s| s.is_caught_up(task, options, now))
        };
        let members: Vec<&Member> = self.members.values().collect();
        let on_disk = self.on_disk();
        let targets =
            Assignor { topology, options, members, on_disk, is_caught_up: &is_caught_up }.assign();
        let members: Vec<Member> = self.members.values().cloned().collect();
        for (member, target) in members.into_iter().zip(targets) {
            self.note_warmups(&member.member_id, &target, now);
            self.put(Member { target, ..member });
        }
        (self.assignment_epoch, self.unsaved.is_new) = (self.epoch, true);
    }

    fn on_disk(&self) -> OnDisk<'_> {
        let mut on_disk = OnDisk::new();
        for (id, member) in &self.members {
            let reported = self.sessions.get(id).and_then(|session| session.offsets.as_ref());
            // A negative offset is unknown.
            let known = reported
                .into_iter()
                .flatten()
                .filter(|(task, offset)| **offset >= 0 && self.configured.is_stateful(task));
            on_disk
                .entry(&member.process_id)
                .or_default()
                .extend(known.map(|(task, offset)| (task, *offset)));
        }
        on_disk
    }

    pub(super) fn note_warmups(&mut self, member_id: &StrBytes, target: &Tasks, now: Duration) {
        let warmups = &mut self.sessions.entry(member_id.clone()).or_default().warmups;
        warmups.retain(|task, _| target.get(task) == Some(&Role::Warmup));
        for (task, _) in target.iter().filter(|(_, role)| **role == Role::Warmup) {
            warmups.entry(task.clone()).or_insert_with(|| Warmup::new(now));
        }
    }

    /// Another build may compute another number, which costs one rebalance that moves nothing.
    fn hash_inputs(&self) -> i64 {
        let mut hasher = DefaultHasher::new();
        for (id, tasks) in &self.configured.tasks {
            (id.as_str(), tasks.count).hash(&mut hasher);
        }
        let StreamsOptions { standbys, warmups, rack_tags, .. } = &self.options;
        let problem = self.configured.problem.as_ref().map(|status| status.status_code);
        (standbys, warmups, rack_tags, problem).hash(&mut hasher);
        hasher.finish().cast_signed()
    }

    /// Whether `member` can have a task in a role now.
    pub(super) fn is_free(&self, member: &Member, task: &Task, role: Role) -> bool {
        let mut others = self.holders.get(task).into_iter().flatten();
        !others.any(|(id, held)| {
            *id != member.member_id
                && ((role, *held) == (Role::Active, Role::Active)
                    || self.members[id].process_id == member.process_id)
        })
    }

    /// Adds or changes a member.
    pub(super) fn put(&mut self, member: Member) {
        let former = self.members.get(&member.member_id);
        if former == Some(&member) {
            return;
        }
        let before = former.map(|former| (&former.endpoint, &former.assigned));
        let had_endpoint = former.is_some_and(|former| former.endpoint.is_some());
        if (had_endpoint || member.endpoint.is_some())
            && before != Some((&member.endpoint, &member.assigned))
        {
            self.endpoint_epoch = self.endpoint_epoch.wrapping_add(1);
        }
        let id = member.member_id.clone();
        self.take(&id);
        for (task, role) in member.held() {
            self.holders.entry(task.clone()).or_default().push((id.clone(), *role));
        }
        self.members_bytes += member.size_bytes();
        self.members.insert(id, member);
    }

    /// Removes a member with everything that it has. The caller raises the group epoch.
    pub(super) fn remove(&mut self, member_id: &StrBytes) {
        self.sessions.remove(member_id);
        if self.take(member_id).is_some_and(|member| member.endpoint.is_some()) {
            self.endpoint_epoch = self.endpoint_epoch.wrapping_add(1);
        }
        if self.members.is_empty() {
            self.shutdown_by = None;
        }
    }

    fn take(&mut self, member_id: &StrBytes) -> Option<Member> {
        self.unsaved.members.insert(member_id.clone());
        self.unsaved.is_new = true;
        let member = self.members.remove(member_id)?;
        for (task, _) in member.held() {
            let holders = self.holders.entry(task.clone()).or_default();
            holders.retain(|(id, _)| id != member_id);
            if holders.is_empty() {
                self.holders.remove(task);
            }
        }
        self.members_bytes -= member.size_bytes();
        Some(member)
    }

    /// Requests that changes become durable, if there are any.
    pub(super) fn persist(&mut self, effects: &mut Vec<Effect>) {
        if std::mem::take(&mut self.unsaved.is_new) {
            effects.push(Effect::Persist);
        }
    }
}
