//! [`Metadata`]: the handle through which a broker reads and changes the metadata.

mod catch_up;
mod migration;
mod registration;
mod silence;
mod simulated_group;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_protocol::clock::Clock;
use strandline_protocol::codec::Uuid;
use strandline_supervisor::host::{RuntimeThread, spawn_blocking};
use tokio::sync::{Semaphore, mpsc, oneshot, watch};

use self::catch_up::CaughtUp;
pub use self::registration::Registration;
use self::simulated_group::SimulatedGroup;
use crate::command::Command;
use crate::command::batch::BATCH_BYTES_MAX;
use crate::controller::missing_voters;
use crate::deletion_clock::{ClockProblem, DeletionClock};
use crate::directory_lock::DirectoryLock;
use crate::error::{LogErasureError, MetadataError, ProposeError};
use crate::image::{NO_BROKER, Tables, Topology};
use crate::level;
use crate::options::MetadataOptions;
use crate::outcome::{Refusal, Reply};
use crate::published::Published;
use crate::quorum::{Event, QuorumState};
use crate::raft::incarnations::Incarnations;
use crate::raft::leadership::Leadership;
use crate::raft::log_erasure::LogErasures;
use crate::raft::log_store::LogGauge;
use crate::raft::node::Space;
use crate::raft::node::{Node, NodeOptions, SharedState, Stop, Storage};
use crate::raft::proposal_queue::ProposalQueue;
use crate::raft::proposals::{Proposal, QUEUE_LEN};
use crate::raft::{Quorum, Request, ask};
use crate::records::{
    FenceBroker, FencedCommand, InitCluster, JoinAnswer, MemberProgress, ReadAnswer, ReadRequest,
    RemoveBroker, RemoveRequest, SetLevel,
};
use crate::snapshot::SnapshotStore;

/// Time limit of a request to the leader.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// The metadata of the cluster, as this node has it. A clone is a handle to the same.
///
/// Reads are immediate and never block: [`topology`](Self::topology) and [`tables`](Self::tables)
/// show what was applied last. Changes go through [`propose`](Self::propose).
#[derive(Debug, Clone)]
pub struct Metadata {
    inner: Arc<Inner>,
    /// Wraps every proposal of this handle: see [`Self::fenced_by`].
    fence: Option<Arc<FencedCommand>>,
}

#[derive(Debug)]
struct Inner {
    options: MetadataOptions,
    shared: SharedState,
    caught_up: CaughtUp,
    group: Group,
}

/// What orders the commands.
#[derive(Debug)]
enum Group {
    Raft(Box<RaftGroup>),
    Simulated(Box<SimulatedGroup>),
}

#[derive(Debug)]
struct RaftGroup {
    leadership: Leadership,
    stop: watch::Sender<Stop>,
    thread: Mutex<Option<RuntimeThread>>,
    log: LogGauge,
    log_erasures: LogErasures,
    snapshots: Arc<SnapshotStore>,
    incarnations: Incarnations,
}

/// A member of the metadata group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberStatus {
    /// Its node.
    pub node_id: u64,
    /// Its data directory.
    pub directory_id: Uuid,
    /// Where the others reach it.
    pub address: String,
    /// Whether it votes.
    pub votes: bool,
    /// Whether it leads.
    pub leads: bool,
    /// Index of the last entry that it has for certain, `None` while nobody leads.
    pub last_index: Option<u64>,
}

/// Statistics for metrics and the admin port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MetadataStats {
    /// Index of the last applied entry.
    pub applied_index: u64,
    /// Raft's term at this node. It rises with every election.
    pub term: u64,
    /// Bytes of the Raft log on disk.
    pub log_bytes: u64,
    /// Durable flushes of the log since the start.
    pub log_flushes: u64,
    /// Bytes of the current snapshot, 0 without one.
    pub snapshot_bytes: u64,
    /// Bytes that are set aside for the next snapshot.
    pub reserve_bytes: u64,
    /// Index of the current snapshot, 0 without one.
    pub snapshot_index: u64,
    /// Partitions of all topics.
    pub partitions: usize,
}

impl Metadata {
    /// Opens the directory, verifies log and snapshot, and returns when this node is in its group
    /// and everything that was committed is applied here. In a cluster that takes a majority of the voters.
    ///
    /// It [migrates](MetadataOptions::migrates) an outdated cluster. The broker registers next
    /// ([`register`](Self::register)), before it serves anything.
    ///
    /// # Errors
    /// When another process holds the directory, when anything that was acknowledged is missing or
    /// damaged, when the metadata is of another cluster, node or level, or when the cluster refuses the node.
    pub async fn start(
        options: MetadataOptions,
        clock: Arc<dyn Clock>,
    ) -> Result<Self, MetadataError> {
        let (dir, node_id, incarnation) =
            (options.dir.clone(), options.node_id, options.incarnation);
        let chunk_bytes = chunk_bytes(options.snapshot_log_bytes);
        let (space, its_clock) = (options.available.clone(), Arc::clone(&clock));
        let log = options.simulated_log.clone();
        let opened = spawn_blocking(move || {
            let lock = DirectoryLock::take(&dir)?;
            let storage = Storage::open(
                &dir,
                lock,
                chunk_bytes,
                space,
                incarnation,
                its_clock,
                log.as_ref(),
            )?;
            let incarnations = Incarnations::open(&dir, incarnation);
            let incarnations = incarnations.map_err(|source| MetadataError::Io { dir, source })?;
            Ok::<_, MetadataError>((storage, incarnations))
        });
        let joined = opened.await.map_err(|error| MetadataError::Raft(error.to_string()))?;
        let (storage, incarnations) = joined?;
        let cluster = options.cluster.clone();
        let (sender, proposals) = mpsc::channel(QUEUE_LEN);
        let shared = shared_state(&options, storage.machine.published(), sender, &clock);
        let snapshots = storage.snapshots.clone();
        let MetadataOptions { snapshot_log_bytes, reset_time, .. } = options;
        let node_options = NodeOptions { node_id, snapshot_log_bytes, clock, reset_time, cluster };
        let node = Node::start(storage, node_options, shared.clone(), proposals).await?;
        let group = Group::Raft(Box::new(RaftGroup {
            leadership: node.leadership,
            stop: node.stop,
            thread: Mutex::new(Some(node.thread)),
            log: node.log,
            log_erasures: node.log_erasures,
            snapshots,
            incarnations,
        }));
        let inner = Inner { options, shared, caught_up: CaughtUp::default(), group };
        let metadata = Self { inner: Arc::new(inner), fence: None };
        metadata.init_cluster().await?;
        if let Err(error) = metadata.migrate().await {
            metadata.shutdown().await;
            return Err(error);
        }
        Ok(metadata)
    }

    fn raft(&self) -> &RaftGroup {
        match &self.inner.group {
            Group::Raft(raft) => raft,
            Group::Simulated(_) => unreachable!("simulations do not use the members or the files"),
        }
    }

    fn quorum(&self) -> &Quorum {
        &self.inner.shared.quorum
    }

    fn published(&self) -> &Published {
        &self.inner.shared.queue.published
    }

    /// The cluster as it was after the last applied entry.
    pub fn topology(&self) -> Arc<Topology> {
        self.published().topology()
    }

    /// Tells the index of the topology whenever it changes.
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.published().watch()
    }

    /// Groups, committed offsets and what is tiered.
    pub fn tables(&self) -> &Tables {
        self.published().tables()
    }

    /// Index of the last applied entry.
    pub fn applied_index(&self) -> u64 {
        self.published().applied_index()
    }

    /// Waits until the image is newer than `index`.
    pub async fn wait_until_newer(&self, index: u64) {
        self.published().reached(index + 1).await;
    }

    /// Cluster time: the timestamp of the last applied entry, in milliseconds since 1970. It never goes
    /// back, and stands still while nothing is proposed.
    pub fn cluster_time_ms(&self) -> i64 {
        self.published().timestamp()
    }

    /// Cluster time at this moment, which advances while nothing is proposed: the timestamp of the last entry and the time
    /// since it came.
    pub fn cluster_now_ms(&self) -> i64 {
        let Some((stamp, came)) = self.published().last_timestamp() else {
            return self.cluster_time_ms();
        };
        let since = self.quorum().now().saturating_sub(came);
        stamp.saturating_add(i64::try_from(since.as_millis()).unwrap_or(i64::MAX))
    }

    /// The time by which data may be deleted, `None` while no clock can be trusted.
    pub fn deletion_time_ms(&self) -> Option<i64> {
        let now = self.check_clock();
        self.inner.shared.deletion_clock.log(now.err());
        now.ok()
    }

    /// Why nothing is deleted by time, if that is so.
    pub fn clock_problem(&self) -> Option<ClockProblem> {
        self.check_clock().err()
    }

    fn check_clock(&self) -> Result<i64, ClockProblem> {
        let is_alone = self.topology().brokers.len() < 2;
        self.inner.shared.deletion_clock.now_ms(self.cluster_time_ms(), is_alone)
    }

    /// Brokers whose clocks differ from those of most others, and by how many milliseconds they are ahead.
    pub fn wrong_clocks(&self) -> Vec<(i32, i64)> {
        self.inner.shared.deletion_clock.wrong_clocks()
    }

    /// Kafka's id of this broker.
    pub fn broker_id(&self) -> i32 {
        self.inner.options.broker_id
    }

    /// This process start.
    pub fn incarnation(&self) -> Uuid {
        self.inner.options.incarnation
    }

    /// The broker that leads the metadata group, [`NO_BROKER`] while there is none that a majority follows.
    pub fn controller_id(&self) -> i32 {
        if matches!(self.inner.group, Group::Simulated(_)) {
            return self.broker_id();
        }
        let is_lost = self.quorum().read(QuorumState::is_lost);
        let leader = self.raft().leadership.leader().filter(|_| !is_lost);
        leader.and_then(|leader| i32::try_from(leader.node_id).ok()).unwrap_or(NO_BROKER)
    }

    /// Whether this broker leads the metadata group. That can change at any time, so the safety of
    /// a job must not depend on it.
    pub fn is_controller(&self) -> bool {
        self.controller_id() == self.broker_id()
    }

    /// The leader epoch of the metadata group, which rises with every election; 0 without a leader.
    pub fn quorum_epoch(&self) -> u64 {
        self.raft().leadership.leader().map_or(0, |leader| crate::raft::terms::epoch(leader.term))
    }

    /// Whether this broker may coordinate groups: its last heartbeat is recent enough that no other broker has taken over
    /// (I13).
    pub fn may_coordinate(&self) -> bool {
        self.quorum().read(QuorumState::may_coordinate)
    }

    /// Makes this broker [refuse its clients](Self::refuses_clients) while it is being set aside.
    /// They would otherwise keep asking it for the leaders, which it learns last.
    pub fn set_stepping_aside(&self, is_stepping_aside: bool) {
        self.quorum().handle(Event::SteppingAside(is_stepping_aside));
    }

    /// True while other brokers may have taken over and this one's image cannot show it, because
    /// its disk finishes no write or it is cut off from them.
    pub fn refuses_clients(&self) -> watch::Receiver<bool> {
        self.quorum().refuses_clients.subscribe()
    }

    /// How long this follower has been storing the leader's last request.
    pub fn log_write_age(&self) -> Duration {
        self.inner.shared.log_writing.elapsed(self.quorum().now())
    }

    /// Whether the voters are changing, or this node may be about to become one.
    pub fn has_pending_vote(&self) -> bool {
        let (Some(cluster), topology) = (&self.inner.options.cluster, self.topology()) else {
            return false;
        };
        let [voters] = &self.raft().leadership.voters()[..] else {
            return true;
        };
        let is_retired =
            |id: &u64| i32::try_from(*id).is_ok_and(|id| topology.retired(id).is_some());
        let live = topology.live_brokers().filter_map(|it| u64::try_from(it.broker_id).ok());
        let learners: BTreeSet<u64> = live.filter(|id| !voters.contains(id)).collect();
        voters.iter().any(is_retired)
            || (learners.contains(&self.inner.options.node_id)
                && !missing_voters(voters, &learners, cluster.voters).is_empty())
    }

    /// Waits for a late heartbeat, before a request that [`may_coordinate`](Self::may_coordinate) would refuse.
    pub async fn wait_for_heartbeat(&self) {
        self.quorum().wait(QuorumState::time_to_wait).await;
    }

    /// Waits until it is decided whether brokers are gone that have just broken off, before somebody is sent to them.
    pub async fn wait_for_suspects(&self) {
        let SharedState { suspects, queue, quorum, .. } = &self.inner.shared;
        let closed = self.inner.options.cluster.iter().flat_map(|cluster| cluster.link.suspected());
        for broker_id in closed.filter_map(|node| i32::try_from(node).ok()) {
            suspects.add(broker_id, &self.topology(), quorum.now());
        }
        suspects.wait(&queue.published, quorum).await;
    }

    /// Whether a broker counted as alive within this time, and was not found silent since.
    pub fn was_live_within(&self, broker_id: i32, time: Duration) -> bool {
        let SharedState { last_live, quorum, .. } = &self.inner.shared;
        last_live.lock().get(&broker_id).is_some_and(|last| quorum.now() <= *last + time)
    }

    /// Whether a broker has just broken off, and it is not decided yet if it is gone.
    pub fn is_suspected(&self, broker_id: i32) -> bool {
        self.inner.shared.suspects.contains(broker_id)
    }

    /// The members of the metadata group, by id.
    pub async fn members(&self) -> Vec<MemberStatus> {
        let inner = &self.inner;
        let leader = self.raft().leadership.leader().map(|leader| leader.node_id);
        let mut last: BTreeMap<u64, u64> = BTreeMap::new();
        if inner.options.cluster.is_none() {
            last.insert(inner.options.node_id, self.applied_index());
        } else if leader.is_some() {
            let request = Request::ReadRequest(ReadRequest::default());
            let answer: ReadAnswer = self.ask_leader(request).await.unwrap_or_default();
            let progress = |member: &MemberProgress| {
                Some((u64::try_from(member.node_id).ok()?, u64::try_from(member.index).ok()?))
            };
            last.extend(answer.members.iter().filter_map(progress));
        }
        let membership = self.raft().leadership.membership();
        let voters = self.raft().leadership.voters();
        let status = |(id, member): (&u64, &crate::raft::types::Member)| MemberStatus {
            node_id: *id,
            directory_id: member.directory_id,
            address: member.address.clone(),
            votes: voters.iter().any(|voters| voters.contains(id)),
            leads: leader == Some(*id),
            last_index: last.get(id).copied(),
        };
        membership.membership().nodes().map(status).collect()
    }

    /// The voters, as far as this node knows: two sets while they change.
    pub fn voters(&self) -> Vec<BTreeSet<u64>> {
        self.raft().leadership.voters()
    }

    /// Where the members of the metadata group are, as far as this node knows.
    pub fn addresses(&self) -> BTreeMap<u64, String> {
        let membership = self.raft().leadership.membership();
        let nodes = membership.membership().nodes();
        nodes.map(|(id, member)| (*id, member.address.clone())).collect()
    }

    /// The members that answer now. Without a leader nobody else knows who is alive.
    pub async fn reachable_members(&self) -> BTreeSet<u64> {
        let own = self.inner.options.node_id;
        let Some(cluster) = &self.inner.options.cluster else {
            return BTreeSet::from([own]);
        };
        let asked = self.addresses().into_keys().filter(|id| *id != own).map(async |id| {
            let request = Request::ReadRequest(ReadRequest::default());
            let answer = ask::<ReadAnswer>(&cluster.link, id, &request);
            let answers = matches!(tokio::time::timeout(REQUEST_TIMEOUT, answer).await, Ok(Ok(_)));
            answers.then_some(id)
        });
        let answered = futures::future::join_all(asked).await;
        answered.into_iter().flatten().chain([own]).collect()
    }

    async fn ask_leader<A: strandline_protocol::codec::Message>(
        &self,
        request: Request,
    ) -> Option<A> {
        let leader = self.raft().leadership.leader()?;
        let link = &self.inner.options.cluster.as_ref()?.link;
        // The leader reaches itself through the link as well as any other.
        let asked = ask::<A>(link, leader.node_id, &request);
        tokio::time::timeout(REQUEST_TIMEOUT, asked).await.ok()?.ok()
    }

    /// Removes a node that never comes back from the cluster. Its broker must be fenced and hold no partitions.
    ///
    /// # Errors
    /// If it is alive or needed, or the group does not agree in time.
    pub async fn remove_broker(&self, broker_id: i32) -> Result<(), ProposeError> {
        let membership = self.raft().leadership.membership();
        let node = u64::try_from(broker_id).ok();
        let node = node.and_then(|node| membership.membership().get_node(&node));
        match self.propose(RemoveBroker { broker_id, is_automatic: false }).await {
            Ok(_) => {}
            // Repeated after a failure half way, or after the controller has finished the removal.
            Err(ProposeError::Refused(Refusal::UnknownBroker))
                if node.is_some() || self.topology().retired(broker_id).is_some() => {}
            Err(error) => return Err(error),
        }
        let request = RemoveRequest { node_id: broker_id.into() };
        match self.ask_leader::<JoinAnswer>(Request::RemoveRequest(request)).await {
            Some(answer) if answer.result == 0 => Ok(()),
            _ => Err(ProposeError::TimedOut),
        }
    }

    /// Removes all entries so far from this node's disk, and replaces its snapshot. Whatever the
    /// image no longer has is then in none of its files.
    ///
    /// # Errors
    /// If the disk is full or fails, or the node has stopped.
    pub async fn erase_log(&self) -> Result<(), LogErasureError> {
        let (sender, answer) = oneshot::channel();
        self.raft().log_erasures.send(sender).await.map_err(|_| LogErasureError::Stopped)?;
        answer.await.map_err(|_| LogErasureError::Stopped)?
    }

    /// Statistics for metrics and the admin port.
    pub fn stats(&self) -> MetadataStats {
        let snapshot = self.raft().snapshots.current();
        let at = snapshot.as_ref().and_then(|stored| stored.header.last_log_id);
        MetadataStats {
            applied_index: self.applied_index(),
            term: self.raft().leadership.term(),
            log_bytes: self.raft().log.size_bytes(),
            log_flushes: self.raft().log.flushes(),
            snapshot_bytes: snapshot.as_ref().map_or(0, |stored| stored.bytes),
            reserve_bytes: self.raft().snapshots.reserve.bytes(),
            snapshot_index: at.map_or(0, |position| position.index),
            partitions: self.topology().partition_count(),
        }
    }

    /// Hands the partitions and groups of this broker to others, before it stops. A single broker has nobody to hand them
    /// to.
    pub async fn controlled_shutdown(&self) {
        if self.inner.options.cluster.is_none() {
            return;
        }
        let hands_over = self.topology().live_brokers().count() > 1;
        self.quorum().handle(Event::Stopping { hands_over });
        if !hands_over {
            return;
        }
        let (broker_id, incarnation) = (self.inner.options.broker_id, self.incarnation());
        let fence = self.propose(FenceBroker { broker_id, incarnation, lost: Vec::new() });
        if !matches!(tokio::time::timeout(REQUEST_TIMEOUT, fence).await, Ok(Ok(_))) {
            tracing::warn!("no other broker took over before this one stopped");
        }
    }

    /// Raises the level of the metadata to the highest that this build knows. Brokers of an older version cannot come back
    /// after that.
    ///
    /// # Errors
    /// As [`propose`](Self::propose): refused while a broker does not support the level.
    pub async fn finalize_level(&self) -> Result<(), ProposeError> {
        self.propose(SetLevel { level: level::MAX }).await.map(drop)
    }

    /// Proposes a command and answers after this node's image has applied it, whichever node leads the group.
    ///
    /// Commands that are proposed at the same time share an entry and its flush. A command may be
    /// carried out even when the returned future is dropped.
    ///
    /// # Errors
    /// [`ProposeError::Refused`] when a check in `apply` failed; nothing was changed then.
    pub async fn propose(&self, command: impl Into<Command>) -> Result<Reply, ProposeError> {
        let command = command.into();
        let command = match &self.fence {
            Some(fence) => command.fenced(fence),
            None => command,
        };
        match &self.inner.group {
            Group::Raft(_) => self.inner.shared.queue.propose(command).await,
            Group::Simulated(group) => Ok(group.apply(self, command)?),
        }
    }

    /// A handle whose proposals are refused once the record of an operation no longer has `version`,
    /// so that a broker which has lost the operation cannot disturb its successor. It is for the
    /// commands of brokers, not for those of coordinators.
    #[must_use]
    pub fn fenced_by(&self, tenant: &str, id: &str, version: i32) -> Self {
        let (tenant, id) = (tenant.into(), id.into());
        let fence = FencedCommand { tenant, id, version, ..FencedCommand::default() };
        Self { inner: Arc::clone(&self.inner), fence: Some(Arc::new(fence)) }
    }

    /// Whether a lack of disk space, here or in the cluster, makes this broker reject offset commits
    /// and other changes that enlarge the metadata.
    pub fn is_full(&self) -> bool {
        let shared = &self.inner.shared;
        // An idle broker without a cluster has no other reason to check again.
        let has_room = || {
            let RaftGroup { snapshots, log, .. } = self.raft();
            let snapshot_bytes = snapshots.current().map_or(0, |stored| stored.bytes);
            snapshots.reserve.covers(log.size_bytes(), snapshot_bytes).unwrap_or(false)
        };
        shared.space.is_full_in_cluster.load(Ordering::Relaxed)
            || (shared.space.is_full_here.load(Ordering::Relaxed) && !has_room())
    }

    /// Stops the group cleanly. The entry in flight is answered; proposals that still wait for one,
    /// and later ones, fail.
    pub async fn shutdown(&self) {
        self.stop(Stop::Clean).await;
    }

    /// Ends the node at once, as if its process was killed. For tests.
    #[doc(hidden)]
    pub async fn kill(&self) {
        self.stop(Stop::Kill).await;
    }

    /// Waits until this node's image has reached `index`.
    pub async fn reached(&self, index: u64) {
        self.published().reached(index).await;
    }

    /// Index and bytes of a snapshot of everything that is applied now: equal images give equal bytes.
    ///
    /// # Errors
    /// If the snapshot cannot be read.
    pub async fn snapshot(&self) -> std::io::Result<(u64, Vec<u8>)> {
        if let Group::Simulated(group) = &self.inner.group {
            return Ok(group.snapshot().await);
        }
        loop {
            let index = self.applied_index();
            self.raft().leadership.take_snapshot().await;
            let deadline = tokio::time::Instant::now() + REQUEST_TIMEOUT;
            while tokio::time::Instant::now() < deadline {
                let current = self.raft().snapshots.current();
                let at = current.and_then(|s| Some((s.header.last_log_id?.index, s.path)));
                if let Some((at, path)) = at.filter(|(at, _)| *at >= index) {
                    return Ok((at, fs::read(path)?));
                }
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        }
    }

    async fn stop(&self, how: Stop) {
        self.raft().stop.send_replace(how);
        let Some(thread) = self.raft().thread.lock().take() else {
            return;
        };
        if !thread.join().await {
            tracing::error!("the metadata thread did not exit cleanly");
        }
    }

    async fn init_cluster(&self) -> Result<(), MetadataError> {
        let options = &self.inner.options;
        let found = self.topology().cluster_id;
        let expected = options.cluster_id.unwrap_or(options.incarnation);
        if found == Uuid::ZERO {
            level::check(options.initial_level)?;
            let init = InitCluster { cluster_id: expected, level: options.initial_level };
            self.propose(init).await.map_err(MetadataError::Init)?;
        } else if options.cluster_id.is_some_and(|expected| expected != found) {
            self.shutdown().await;
            return Err(MetadataError::ForeignCluster { found, expected });
        }
        Ok(())
    }
}

fn shared_state(
    options: &MetadataOptions,
    published: Arc<Published>,
    sender: mpsc::Sender<Proposal>,
    clock: &Arc<dyn Clock>,
) -> SharedState {
    SharedState {
        queue: ProposalQueue {
            sender,
            memory: Arc::new(Semaphore::new(options.queue_bytes.max(BATCH_BYTES_MAX))),
            published,
            broker_id: options.broker_id,
            incarnation: options.incarnation,
            timeout: options.propose_timeout,
        },
        space: Space::default(),
        suspects: Arc::default(),
        last_live: Arc::default(),
        quorum: Arc::new(Quorum::new(options, Arc::clone(clock))),
        journal_sequence: Arc::clone(&options.journal_sequence),
        journal_writing: Arc::clone(&options.journal_writing),
        log_writing: Arc::default(),
        deletion_clock: Arc::new(DeletionClock::new(
            Arc::clone(clock),
            options.broker_id,
            options.written_ms.filter(|_| !options.reset_time),
        )),
    }
}

/// A purge removes whole chunks, so they are a small part of what a snapshot makes superfluous.
fn chunk_bytes(snapshot_log_bytes: u64) -> usize {
    let bytes = (snapshot_log_bytes / 8).clamp(64 << 10, 8 << 20);
    usize::try_from(bytes).expect("at most 8 MiB")
}
