//! The active controller, as in KRaft: the leader of the metadata group fences brokers that do not answer, admits members,
//! and chooses the voters.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::ChangeMembers;
use parking_lot::Mutex;
use strandline_protocol::codec::Uuid;
use strandline_protocol::panics;
use strandline_supervisor::spawn_owned;
use strandline_transport::Link;
use tokio::sync::Notify;

use super::leadership::Leadership;
use super::messages::unsigned;
use super::proposals::EntryWriter;
use super::quorum_handle::Quorum;
use super::types::Member;
use crate::command::batch::{self, NumberedCommand};
use crate::command::{Command, ProposerId};
use crate::controller::{
    Clocks, Liveness, Suspicion, exchange_voter, is_majority, may_vote, missing_voters,
};
use crate::deletion_clock::comparison;
use crate::error::MetadataError;
use crate::image::NO_BROKER;
use crate::level;
use crate::published::Published;
use crate::quorum::{Event, QuorumState};
use crate::records::*;

/// Entries that a learner may lack and still become a voter.
const CAUGHT_UP: u64 = 100;

/// Pause before a new leader tries again to commit its first entry.
const PAUSE: Duration = Duration::from_millis(10);

/// Results of a join.
const ACCEPTED: i8 = 0;
const NOT_LEADER: i8 = 1;
const REFUSED: i8 = 2;

/// The controller. Every node has one, which is active while the node leads.
#[derive(Debug)]
pub(super) struct ActiveController {
    pub(super) own: u64,
    pub(super) writer: EntryWriter,
    pub(super) leadership: Leadership,
    pub(super) quorum: Arc<Quorum>,
    pub(super) published: Arc<Published>,
    /// The session timeout: how long a silent broker counts as alive.
    pub(super) session: Duration,
    pub(super) voters: usize,
    pub(super) incarnation: Uuid,
    pub(super) liveness: Mutex<Liveness>,
    /// Brokers without space for larger metadata.
    pub(super) full: Mutex<BTreeSet<i32>>,
    /// The last durable group of each broker's journal, with its process.
    pub(super) journals: Mutex<BTreeMap<i32, (Uuid, i64)>>,
    pub(super) clocks: Mutex<Clocks>,
    /// Wakes the watch over brokers.
    pub(super) process_ended: Notify,
}

impl ActiveController {
    /// Writes commands that another node has numbered.
    pub(super) async fn write(&self, batch: &[u8]) -> bool {
        self.writer.write(batch).await
    }

    /// Without a lease another leader may have been elected: this one decides nothing then.
    pub(super) fn has_leader_lease(&self) -> bool {
        self.quorum.read(QuorumState::has_leader_lease)
    }

    fn is_ready_leader(&self) -> bool {
        self.quorum.read(|state, _| state.is_ready_leader())
    }

    pub(super) fn heartbeat(&self, beat: &BeatRequest) -> BeatAnswer {
        let now = self.quorum.now();
        let from = beat.broker_id.unsigned_abs().into();
        self.quorum.handle(Event::Heartbeat { from, can_write: !beat.hangs });
        if beat.hangs {
            return self.report_disk_stall(beat, now);
        }
        // The broker is alive, whether or not this node may tell it that it is heard.
        let counts = self.liveness.lock().heartbeat(beat.broker_id, beat.incarnation, now);
        if !counts || !self.has_leader_lease() {
            return BeatAnswer::default();
        }
        let index = i64::try_from(self.published.topology().index).unwrap_or(i64::MAX);
        let journal = (beat.incarnation, beat.journal_sequence);
        self.journals.lock().insert(beat.broker_id, journal);
        let (full, withdraws) = self.weigh_space(beat);
        BeatAnswer { accepted: true, full, withdraws, index, ..self.compare_clocks(beat, now) }
    }

    /// Whether the metadata must stop growing, and whether the sender is to withdraw instead because
    /// the voters with space are a majority.
    fn weigh_space(&self, beat: &BeatRequest) -> (bool, bool) {
        let (topology, mut full) = (self.published.topology(), self.full.lock());
        full.retain(|id| *id != beat.broker_id && topology.is_live(*id, None));
        full.extend(beat.full.then_some(beat.broker_id));
        if full.is_empty() {
            return (false, false);
        }
        let has_space = |id: u64| {
            i32::try_from(id).is_ok_and(|id| topology.is_live(id, None) && !full.contains(&id))
        };
        let can_continue = is_majority(&self.leadership.voters(), has_space);
        (!can_continue, can_continue && beat.full)
    }

    /// The disk of a broker stalls. The leader fences it; any node can tell it that this has happened.
    fn report_disk_stall(&self, beat: &BeatRequest, now: Duration) -> BeatAnswer {
        let topology = self.published.topology();
        let broker = topology.brokers.get(&beat.broker_id);
        let fenced = broker.is_some_and(|b| b.is_fenced && b.incarnation == beat.incarnation);
        if !fenced {
            self.liveness.lock().report_disk_stall(beat.broker_id, beat.incarnation, now);
        }
        BeatAnswer { fenced, ..BeatAnswer::default() }
    }

    /// The process of a broker has exited: the current leader fences it.
    pub(super) fn report_ended(&self, broker_id: i32, incarnation: Uuid) {
        self.liveness.lock().report_ended(broker_id, incarnation);
        self.process_ended.notify_one();
    }

    /// Adds the clock of a broker, and compares those of all.
    fn compare_clocks(&self, beat: &BeatRequest, now: Duration) -> BeatAnswer {
        let mut clocks = self.clocks.lock();
        clocks.hear(beat.broker_id, beat.clock_ms, beat.clock_jumped, now);
        comparison(clocks.agree(&self.published.topology().brokers, now, self.session))
    }

    /// The index that a read at this moment has to see, and how far the members are.
    pub(super) async fn read(&self, request: &ReadRequest) -> ReadAnswer {
        let (topology, sender) = (self.published.topology(), broker_id(request.node_id));
        let none = ReadAnswer {
            index: -1,
            members: Vec::new(),
            follows: false,
            fenced: topology.brokers.get(&sender).is_some_and(|broker| broker.is_fenced),
            drained: sender >= 0 && topology.retired(sender).is_some_and(|it| it.was_drained),
        };
        drop(topology);
        if none.fenced {
            self.quorum.handle(Event::FencedCaller(sender));
        }
        // What former leaders have committed may be missing here still. That includes a former process of this node,
        // whose term it continues.
        if !self.is_ready_leader() {
            return none;
        }
        let Ok((index, _)) = self.writer.raft.get_read_log_id().await else {
            return none;
        };
        let signed = |number: u64| i64::try_from(number).unwrap_or(i64::MAX);
        let members = self.progress().into_iter();
        ReadAnswer {
            index: index.map_or(0, |log_id| signed(log_id.index)),
            members: members
                .map(|(id, index)| MemberProgress { node_id: signed(id), index: signed(index) })
                .collect(),
            ..none
        }
    }

    pub(super) fn progress(&self) -> BTreeMap<u64, u64> {
        let metrics = self.writer.raft.metrics();
        let metrics = metrics.borrow();
        let replication = metrics.replication.iter().flatten();
        let mut progress: BTreeMap<u64, u64> =
            replication.map(|(id, at)| (*id, at.map_or(0, |at| at.index))).collect();
        progress.insert(self.own, metrics.last_log_index.unwrap_or(0));
        progress
    }

    /// Admits a node as a learner, or takes its new address.
    pub(super) async fn admit(&self, join: &JoinRequest) -> JoinAnswer {
        let answer = |result, detail: String| JoinAnswer { result, detail: detail.into() };
        let membership = self.leadership.membership();
        let leader = self.leadership.leader();
        // One that was started again as leader may be alone: nobody else would know the node.
        let Some(leader) = leader.filter(|_| self.is_ready_leader()) else {
            let leader = leader.map(|leader| leader.node_id);
            let member = leader.and_then(|id| membership.membership().get_node(&id).cloned());
            return answer(NOT_LEADER, member.unwrap_or_default().address);
        };
        let node_id = unsigned(join.node_id);
        if self.published.topology().retired(broker_id(join.node_id)).is_some() {
            return answer(REFUSED, MetadataError::Removed { node: node_id }.to_string());
        }
        let member = Member { address: join.address.to_string(), directory_id: join.directory_id };
        let known = membership.membership().get_node(&node_id);
        let is_committed =
            membership.log_id().is_some_and(|at| at.index <= self.published.applied_index());
        let changed = match known {
            // A node that is admitted asks no more, but the next leader may drop an uncommitted entry.
            Some(known) if *known == member => {
                return answer(if is_committed { ACCEPTED } else { NOT_LEADER }, String::new());
            }
            Some(known) if ![Uuid::ZERO, member.directory_id].contains(&known.directory_id) => {
                tracing::warn!(node_id, "rejected a node that has lost its data directory");
                let reason = format!(
                    "node {node_id} is registered in the cluster with another data directory. A \
                     node that lost its data needs a new node.id; replace the old node with \
                     `strandline cluster replace {node_id}`, unless that id now belongs to a healthy \
                     broker"
                );
                return answer(REFUSED, reason);
            }
            Some(_) => {
                let nodes = BTreeMap::from([(node_id, member)]);
                let change = ChangeMembers::SetNodes(nodes);
                self.writer.raft.change_membership(change, true).await
            }
            // It may lack the permission to migrate, so it waits until that is done.
            None if level::is_outdated(self.published.topology().level) => {
                return answer(NOT_LEADER, String::new());
            }
            None => self.writer.raft.add_learner(node_id, member, false).await,
        };
        match changed {
            Ok(_) => {
                tracing::info!(node_id, address = &*join.address, "a node has joined");
                answer(ACCEPTED, String::new())
            }
            // Another change is under way, or the leadership went: the node tries again.
            Err(error) => {
                tracing::debug!(node_id, term = leader.term, %error, "cannot admit a node now");
                answer(NOT_LEADER, String::new())
            }
        }
    }

    /// Removes a member that never comes back.
    pub(super) async fn remove(&self, request: &RemoveRequest) -> JoinAnswer {
        let answer = |result, detail: String| JoinAnswer { result, detail: detail.into() };
        if !self.leadership.is_own() {
            return answer(NOT_LEADER, String::new());
        }
        let node_id = unsigned(request.node_id);
        if node_id == self.own {
            let reason = format!("node {node_id} is alive and leads the metadata; stop it first");
            return answer(REFUSED, reason);
        }
        let raft = &self.writer.raft;
        let mut voters: BTreeSet<u64> = self.leadership.voters().into_iter().flatten().collect();
        let removed = if voters.remove(&node_id) {
            // Another one votes from the same change on: two voters are no safer than one.
            voters.extend(missing_voters(&voters, &self.caught_up(), self.voters));
            raft.change_membership(ChangeMembers::ReplaceAllVoters(voters), false).await
        } else {
            let ids = BTreeSet::from([node_id]);
            raft.change_membership(ChangeMembers::RemoveNodes(ids), false).await
        };
        match removed {
            Ok(_) => answer(ACCEPTED, String::new()),
            Err(error) => answer(REFUSED, error.to_string()),
        }
    }

    /// Starts the controller's tasks.
    pub(super) fn start(self: Arc<Self>, link: &Arc<dyn Link>) {
        spawn_owned(Arc::clone(&self).note_progress());
        spawn_owned(Arc::clone(&self).replace_lost_brokers());
        spawn_owned(self.run(Arc::clone(link)));
    }

    /// Fences silent brokers and adds voters whenever this node leads.
    async fn run(self: Arc<Self>, link: Arc<dyn Link>) {
        let mut leadership = self.leadership.clone();
        loop {
            let leader = leadership.leader();
            let Some(led) = leader.filter(|leader| leader.node_id == self.own) else {
                leadership.changed(leader).await;
                self.liveness.lock().reset();
                self.full.lock().clear();
                self.journals.lock().clear();
                *self.clocks.lock() = Clocks::default();
                continue;
            };
            if !self.quorum.read(|state, _| state.was_ready_in(led.term)) {
                tokio::select! {
                    () = self.complete_image(led.term) => {}
                    () = leadership.changed(leader) => {}
                }
                continue;
            }
            let topology = self.published.topology();
            let now = self.quorum.now();
            panics::point("watch over brokers");
            let (suspects, next) = self.liveness.lock().suspects(&topology, now);
            for (broker_id, incarnation, suspicion) in suspects {
                let this = Arc::clone(&self);
                let link = Arc::clone(&link);
                spawn_owned(async move {
                    let node = u64::from(broker_id.unsigned_abs());
                    if suspicion != Suspicion::Silent || link.is_gone(node).await {
                        this.fence(broker_id, incarnation, suspicion).await;
                    }
                });
            }
            self.adjust_voters(led.term);
            tokio::select! {
                () = tokio::time::sleep(next.saturating_sub(now)) => {}
                () = leadership.changed(leader) => {}
                () = self.process_ended.notified() => {}
            }
        }
    }

    /// Completes the image of a new leader by an empty entry: when that is applied, everything before it is.
    async fn complete_image(&self, term: u64) {
        if let Ok(nothing) = batch::encode(Vec::new())
            && self.writer.write(&nothing).await
        {
            self.quorum.handle(Event::Ready { term });
        } else {
            tokio::time::sleep(PAUSE).await;
        }
    }

    async fn fence(&self, broker_id: i32, incarnation: Uuid, suspicion: Suspicion) {
        let is_live = self.published.topology().live_broker(broker_id).is_some();
        let now = self.quorum.now();
        // This node hears itself, unless its own disk stalls. Its Raft log is on the same one: the entry that it cannot
        // write stops its heartbeats to the others, and they elect another leader.
        let is_heard =
            broker_id.unsigned_abs() == self.own as u32 && suspicion != Suspicion::DiskStalled;
        let is_reached = self.quorum.read(QuorumState::is_reached);
        let is_excused = suspicion == Suspicion::Dead && !is_reached;
        // A majority that needs a slow disk seldom gives a lease. Its heartbeats show as well who is
        // missing, and the entry is not committed if there is another leader.
        let is_followed = self.has_leader_lease() || is_reached && self.is_ready_leader();
        // Written once: if this node loses its leadership, the next leader decides for itself.
        if !is_live
            || is_heard
            || is_excused
            || !is_followed
            || !self.liveness.lock().begin_fencing(broker_id, incarnation, now)
        {
            return;
        }
        let reason = match suspicion {
            Suspicion::Silent | Suspicion::Ended => "its process has exited",
            Suspicion::Dead => "it does not respond",
            Suspicion::DiskStalled => "a write to its disk is stalled",
        };
        tracing::warn!(
            broker_id,
            reason,
            "fencing a broker: others take over its partitions and groups"
        );
        self.write_unnumbered(&FenceBroker { broker_id, incarnation, lost: Vec::new() }.into())
            .await;
        self.liveness.lock().end_fencing(broker_id, incarnation);
    }

    /// Writes a command that is harmless when repeated; false if another node leads.
    pub(super) async fn write_unnumbered(&self, command: &Command) -> bool {
        let proposer = ProposerId::Unnumbered { incarnation: self.incarnation };
        // No caller waits for it, and numbers of this kind are never counted.
        let batch = batch::encode(vec![NumberedCommand::new(proposer, 0, command)]);
        match batch {
            Ok(batch) => self.writer.write(&batch).await,
            Err(_) => false,
        }
    }

    /// Learners that lack few entries, and may get a vote.
    fn caught_up(&self) -> BTreeSet<u64> {
        let progress = self.progress();
        let last = progress.get(&self.own).copied().unwrap_or(0);
        let topology = self.published.topology();
        let caught_up = |id: &u64| {
            let has_all = progress.get(id).is_some_and(|at| at + CAUGHT_UP >= last && *at > 0);
            has_all && may_vote(&topology, *id)
        };
        let membership = self.leadership.membership();
        membership.membership().learner_ids().filter(caught_up).collect()
    }

    /// Makes learners that have caught up voters, and moves votes.
    fn adjust_voters(&self, term: u64) {
        let membership = self.leadership.membership();
        let [voters] = &self.leadership.voters()[..] else {
            // A change takes two entries, and openraft writes the second only if it wrote the first.
            if membership.log_id().is_some_and(|began| began.leader_id.term < term) {
                self.change_voters(ChangeMembers::AddVoterIds(BTreeSet::new()));
            }
            return;
        };
        if membership.membership().nodes().count() <= voters.len() {
            return;
        }
        let learners = self.caught_up();
        if let Some((from, to)) = exchange_voter(&self.published.topology(), voters, &learners) {
            tracing::info!(from, to, "moving a vote off a drained broker or a crowded rack");
            let exchanged = voters.iter().copied().filter(|id| *id != from).chain([to]);
            self.change_voters(ChangeMembers::ReplaceAllVoters(exchanged.collect()));
            return;
        }
        if voters.len() >= self.voters {
            return;
        }
        let missing = missing_voters(voters, &learners, self.voters);
        if missing.is_empty() {
            return;
        }
        tracing::info!(?missing, "adding voters to the metadata group");
        self.change_voters(ChangeMembers::AddVoterIds(missing));
    }

    fn change_voters(&self, change: ChangeMembers<u64, Member>) {
        let raft = self.writer.raft.clone();
        // The change waits for the new voters: not the watch over brokers.
        spawn_owned(async move {
            if let Err(error) = raft.change_membership(change, true).await {
                tracing::debug!(%error, "cannot change the voters now");
            }
        });
    }
}

pub(super) fn broker_id(node_id: i64) -> i32 {
    i32::try_from(node_id).unwrap_or(NO_BROKER)
}
