//! The Raft group's own thread: its runtime, and the tasks of this node.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use futures::future::{FutureExt as _, OptionFuture};
use openraft::{Config, SnapshotPolicy};
use parking_lot::Mutex;
use strandline_protocol::clock::{Clock, Stopwatch};
use strandline_protocol::codec::Uuid;
use strandline_supervisor::host::RuntimeThread;
use strandline_supervisor::spawn_owned;
use tokio::sync::{Notify, mpsc, oneshot, watch};

use super::active_controller::ActiveController;
use super::bootstrap::{self, Peers};
use super::entry_timestamps::EntryTimestamps;
use super::leadership::Leadership;
use super::log_erasure::{self, LogErasures};
use super::log_store::{LogGauge, LogStore};
use super::network::{self, Network};
use super::other_history::HistoryCheck;
use super::process_events::ProcessEvents;
use super::proposal_queue::ProposalQueue;
use super::proposals::{Batcher, EntryWriter, Proposal};
use super::quorum_driver::QuorumDriver;
use super::quorum_handle::Quorum;
use super::service::PeerService;
use super::snapshot_trigger::{self, SnapshotTrigger};
use super::state_machine::StateMachine;
use super::suspects::Suspects;
use super::types::{Member, Raft};
use super::vote_filter::VoteFilter;
use super::wal::memory::SimulatedLog;
use crate::controller::Liveness;
use crate::deletion_clock::DeletionClock;
use crate::directory_lock::DirectoryLock;
use crate::error::MetadataError;
use crate::options::{ClusterOptions, RaftTimers};
use crate::quorum::Timeouts;
use crate::snapshot::SnapshotStore;
use crate::snapshot::reserve::AvailableSpace;

/// With one voter nobody waits for heartbeats: ten seconds cost nothing when idle.
const SINGLE_VOTER_HEARTBEAT: Duration = Duration::from_secs(10);

/// Number of entries that are kept in the log although a snapshot covers them, so that a briefly
/// unavailable member does not need the snapshot.
const LOG_TAIL: u64 = 256;

/// How long a stop waits for the entry in flight: without a majority it is never written.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

/// Options of the Raft thread.
#[derive(Debug)]
pub(crate) struct NodeOptions {
    pub(crate) node_id: u64,
    pub(crate) snapshot_log_bytes: u64,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) reset_time: bool,
    pub(crate) cluster: Option<ClusterOptions>,
}

/// The opened files and the image that they hold so far.
#[derive(Debug)]
pub(crate) struct Storage {
    pub(crate) log: LogStore,
    pub(crate) snapshots: Arc<SnapshotStore>,
    pub(crate) machine: StateMachine,
    pub(crate) directory_id: Uuid,
    /// The directory is this process's until the last of this is gone.
    lock: DirectoryLock,
}

/// How a node ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stop {
    /// It keeps running.
    No,
    /// Cleanly.
    Clean,
    /// At once, as if the process was killed: for tests.
    Kill,
}

/// A running node of the group.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) stop: watch::Sender<Stop>,
    pub(crate) log: LogGauge,
    pub(crate) leadership: Leadership,
    pub(crate) log_erasures: LogErasures,
    pub(crate) thread: RuntimeThread,
}

/// State that the Raft thread shares with [`Metadata`](crate::Metadata).
#[derive(Debug, Clone)]
pub(crate) struct SharedState {
    pub(crate) queue: ProposalQueue,
    pub(crate) quorum: Arc<Quorum>,
    pub(crate) suspects: Arc<Suspects>,
    pub(crate) last_live: Arc<Mutex<BTreeMap<i32, Duration>>>,
    /// The last durable group of this broker's journal, -1 before it has one.
    pub(crate) journal_sequence: Arc<AtomicI64>,
    /// Runs while that journal writes.
    pub(crate) journal_writing: Arc<Stopwatch>,
    /// Runs while this follower stores entries.
    pub(crate) log_writing: Arc<Stopwatch>,
    pub(crate) deletion_clock: Arc<DeletionClock>,
    pub(crate) space: Space,
}

/// Where the disk space for more metadata is missing.
#[derive(Debug, Clone, Default)]
pub(crate) struct Space {
    /// At the last proposal or heartbeat.
    pub(crate) is_full_here: Arc<AtomicBool>,
    /// As the controller has last answered.
    pub(crate) is_full_in_cluster: Arc<AtomicBool>,
}

impl Storage {
    /// Opens and verifies log and snapshot in `dir`, on which `lock` is held. Blocks. A new directory gets
    /// `new_directory_id`.
    pub(crate) fn open(
        dir: &Path,
        lock: DirectoryLock,
        chunk_bytes: usize,
        space: AvailableSpace,
        new_directory_id: Uuid,
        clock: Arc<dyn Clock>,
        simulated_log: Option<&SimulatedLog>,
    ) -> Result<Self, MetadataError> {
        let failed = |source| MetadataError::opening(dir, source);
        let directory_id = super::directory::open(dir, new_directory_id).map_err(failed)?;
        let (snapshots, image) =
            SnapshotStore::open(&dir.join("snapshots"), space).map_err(failed)?;
        let log = match simulated_log {
            Some(log) => LogStore::new(log.open(chunk_bytes)),
            None => open_log(dir, chunk_bytes).map_err(failed)?,
        };
        let held = snapshots.current().and_then(|s| s.header.last_log_id).map(|at| at.index);
        if let Some(purged) = log.purged().filter(|purged| held.is_none_or(|held| held < *purged)) {
            return Err(MetadataError::SnapshotMissing {
                dir: dir.to_path_buf(),
                first: purged + 1,
            });
        }
        let snapshots = Arc::new(snapshots);
        let machine = StateMachine::new(snapshots.clone(), image, clock);
        Ok(Self { log, snapshots, machine, directory_id, lock })
    }
}

fn open_log(dir: &Path, chunk_bytes: usize) -> io::Result<LogStore> {
    let (log, report) = LogStore::open(&dir.join("log"), chunk_bytes)?;
    if report.torn_bytes > 0 {
        let bytes = report.torn_bytes;
        tracing::warn!(
            bytes,
            end = report.end,
            "truncated an incomplete write at the end of the metadata log"
        );
    }
    Ok(log)
}

impl Node {
    /// Starts the thread and waits until the node is in its group and its image complete.
    pub(crate) async fn start(
        storage: Storage,
        options: NodeOptions,
        shared: SharedState,
        proposals: mpsc::Receiver<Proposal>,
    ) -> Result<Self, MetadataError> {
        let (stop, stopping) = watch::channel(Stop::No);
        let (ready, started) = oneshot::channel();
        let Storage { log, snapshots, machine, directory_id, lock } = storage;
        let parts = Parts { log, snapshots, machine, directory_id, options, shared };
        let log = parts.log.gauge();
        // The lock outlives the tasks of the group, and with them the last that could write.
        let thread = RuntimeThread::spawn("metadata", run(parts, proposals, stopping, ready), lock)
            .map_err(|error| bootstrap::failed(&error))?;
        match started.await.unwrap_or_else(|_| Err(bootstrap::failed(&"its thread exited"))) {
            Ok((leadership, log_erasures)) => {
                Ok(Self { stop, log, leadership, log_erasures, thread })
            }
            Err(error) => {
                // The directory stays locked until the thread has ended.
                thread.join().await;
                Err(error)
            }
        }
    }
}

async fn run(
    parts: Parts,
    proposals: mpsc::Receiver<Proposal>,
    mut stopping: watch::Receiver<Stop>,
    mut ready: oneshot::Sender<Result<(Leadership, LogErasures), MetadataError>>,
) {
    let started = tokio::select! {
        started = Box::pin(parts.start(proposals)) => started,
        // The caller has stopped waiting for the start.
        () = ready.closed() => return,
    };
    match started {
        Ok(running) => {
            drop(ready.send(Ok((running.leadership.clone(), running.log_erasures.clone()))));
            running.serve(&mut stopping).await;
        }
        Err(error) => drop(ready.send(Err(error))),
    }
}

/// The parts of a node before it runs.
struct Parts {
    log: LogStore,
    snapshots: Arc<SnapshotStore>,
    machine: StateMachine,
    directory_id: Uuid,
    options: NodeOptions,
    shared: SharedState,
}

/// A node that is in its group.
struct Running {
    raft: Raft,
    leadership: Leadership,
    log_erasures: LogErasures,
    batcher: Batcher,
    trigger: Arc<Mutex<SnapshotTrigger>>,
    space: Space,
}

impl Parts {
    async fn start(self, proposals: mpsc::Receiver<Proposal>) -> Result<Running, MetadataError> {
        let Self { mut log, snapshots, machine, directory_id, options, shared } = self;
        let NodeOptions { node_id, snapshot_log_bytes, clock, reset_time, cluster } = options;
        let (published, pending) = (machine.published(), machine.pending());
        log = if cluster.is_some() { log.with_peers() } else { log };
        let link = cluster.as_ref().map(|cluster| Arc::clone(&cluster.link));
        let vote_filter = Arc::new(VoteFilter::new(Arc::clone(&published)));
        let network = Network {
            link: link.clone(),
            quorum: Arc::clone(&shared.quorum),
            vote_filter: Arc::clone(&vote_filter),
        };
        let tail = if cluster.is_some() { LOG_TAIL } else { 0 };
        let config = config(node_id, cluster.as_ref().map(|cluster| &cluster.timers))?;
        let raft = Raft::new(node_id, config, network, log.clone(), machine).await;
        let raft = raft.map_err(|error| bootstrap::failed(&error))?;
        spawn_owned(snapshot_trigger::purge(raft.clone(), tail));
        let mut leadership = Leadership::new(&raft, node_id);
        vote_filter.set_leadership(leadership.clone());
        let time = Arc::clone(&shared.deletion_clock);
        let timestamps = EntryTimestamps::new(clock.clone(), time, published.clone(), reset_time);
        let writer = EntryWriter::new(raft.clone(), timestamps);
        let mut trigger =
            SnapshotTrigger::new(snapshot_log_bytes, tail, clock, log.clone(), snapshots.clone());
        trigger.is_full = Arc::clone(&shared.space.is_full_here);
        let (trigger, space) = (Arc::new(Mutex::new(trigger)), shared.space.clone());
        let log_erasures = log_erasure::start(&raft, log.clone(), &snapshots, &trigger, &published);
        let member = bootstrap::member(cluster.as_ref(), directory_id);
        let incarnation = shared.queue.incarnation;
        let is_rejoining =
            join_or_initialize(&raft, node_id, &member, cluster.as_ref(), incarnation).await?;
        let quorum = Arc::clone(&shared.quorum);
        if let Some(cluster) = &cluster {
            quorum.follow(leadership.clone());
            let tasks = ClusterTasks {
                own: node_id,
                writer: writer.clone(),
                leadership: leadership.clone(),
                history: HistoryCheck::new(log.gauge(), published.clone(), snapshots.directory()),
                snapshots,
                trigger: Arc::clone(&trigger),
            };
            tasks.start(cluster, shared);
        }
        if leadership.voters() == [BTreeSet::from([node_id])] {
            bootstrap::elect_self(&raft, node_id, incarnation).await?;
        }
        let peers = cluster.as_ref().filter(|_| is_rejoining).map(|cluster| Peers {
            link: &cluster.link,
            own: node_id,
            member: &member,
            leadership: leadership.clone(),
            join: cluster.join.clone(),
        });
        let catching_up =
            bootstrap::catch_up(&raft, link.as_ref(), &quorum, &mut leadership, &published);
        let rejoining = OptionFuture::from(peers.map(|peers| async move { peers.rejoin().await }));
        tokio::try_join!(rejoining.map(Option::transpose), catching_up.map(Ok))?;
        published.set_live();
        if link.is_some() {
            let snapshots = snapshot_trigger::run(Arc::clone(&trigger), raft.clone(), published);
            spawn_owned(snapshots);
        }
        let batcher = Batcher::new(writer, leadership.clone(), link, pending, proposals);
        Ok(Running { raft, leadership, log_erasures, batcher, trigger, space })
    }
}

/// Starts the tasks that a member of a cluster needs beside Raft.
struct ClusterTasks {
    own: u64,
    writer: EntryWriter,
    leadership: Leadership,
    history: HistoryCheck,
    snapshots: Arc<SnapshotStore>,
    trigger: Arc<Mutex<SnapshotTrigger>>,
}

impl ClusterTasks {
    /// Starts answering other members, sending heartbeats, and the controller.
    fn start(self, cluster: &ClusterOptions, shared: SharedState) {
        let link = &cluster.link;
        link.set_address(self.own, &cluster.address);
        network::learn_addresses(link, self.own, &self.leadership.membership());
        let (timeouts, raft) = (cluster.timeouts(), self.writer.raft.clone());
        let Timeouts { interval, session, .. } = timeouts;
        let controller = Arc::new(ActiveController {
            own: self.own,
            writer: self.writer,
            leadership: self.leadership,
            quorum: Arc::clone(&shared.quorum),
            published: Arc::clone(&shared.queue.published),
            session,
            voters: cluster.voters,
            incarnation: shared.queue.incarnation,
            liveness: Mutex::new(Liveness::new(interval, session, timeouts.grace())),
            full: Mutex::default(),
            journals: Mutex::default(),
            clocks: Mutex::default(),
            process_ended: Notify::new(),
        });
        let service = PeerService {
            raft: raft.clone(),
            link: Arc::clone(link),
            controller: Arc::clone(&controller),
            quorum: Arc::clone(&shared.quorum),
            log_writing: Arc::clone(&shared.log_writing),
            lease: cluster.timers.election(self.own).1,
            history: Arc::new(self.history),
            snapshots: self.snapshots,
            last_error: Arc::default(),
        };
        service.start(link);
        let processes = ProcessEvents {
            events: link.process_events(),
            controller: Arc::clone(&controller),
            suspects: Arc::clone(&shared.suspects),
        };
        spawn_owned(processes.run());
        let driver = QuorumDriver {
            raft,
            link: Arc::clone(link),
            controller: Arc::clone(&controller),
            shared,
            trigger: self.trigger,
            timeouts,
        };
        spawn_owned(Arc::new(driver).run());
        controller.start(link);
    }
}

fn config(node_id: u64, timers: Option<&RaftTimers>) -> Result<Arc<Config>, MetadataError> {
    let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let (heartbeat, election) = match timers {
        Some(timers) => (timers.heartbeat, timers.election(node_id)),
        None => (SINGLE_VOTER_HEARTBEAT, (2 * SINGLE_VOTER_HEARTBEAT, 3 * SINGLE_VOTER_HEARTBEAT)),
    };
    let config = Config {
        cluster_name: "strandline-metadata".to_owned(),
        heartbeat_interval: ms(heartbeat),
        election_timeout_min: ms(election.0),
        election_timeout_max: ms(election.1),
        snapshot_policy: SnapshotPolicy::Never,
        // `snapshot_trigger::purge` shortens the log instead.
        max_in_snapshot_log_to_keep: u64::MAX,
        // A member gets a snapshot only when the log lacks what it needs.
        replication_lag_threshold: u64::MAX,
        // A group of several has elections of its own.
        enable_elect: timers.is_none(),
        ..Config::default()
    };
    Ok(Arc::new(config.validate().map_err(|error| bootstrap::failed(&error))?))
}

/// Initializes a new group, joins one, or opens the former one. True if this node has to rejoin other members.
async fn join_or_initialize(
    raft: &Raft,
    node_id: u64,
    member: &Member,
    cluster: Option<&ClusterOptions>,
    incarnation: Uuid,
) -> Result<bool, MetadataError> {
    let failed = |error: &dyn std::fmt::Display| bootstrap::failed(error);
    if !raft.is_initialized().await.map_err(|error| failed(&error))? {
        match cluster {
            Some(cluster) if cluster.join.borrow().is_empty() => {
                return Err(MetadataError::NothingToJoin);
            }
            Some(cluster) => {
                bootstrap::join(&cluster.link, node_id, member, &cluster.join).await?;
            }
            None => bootstrap::initialize(raft, node_id, member.clone()).await?,
        }
        return Ok(false);
    }
    let membership = Leadership::new(raft, node_id).membership();
    let Some(known) = membership.membership().get_node(&node_id) else {
        // It was removed, or its first start ended before it had the entry that admits it. Only the
        // leader can tell which.
        if cluster.is_some() {
            return Ok(true);
        }
        let found = membership.membership().nodes().next().map_or(0, |(id, _)| *id);
        raft.shutdown().await.map_err(|error| failed(&error))?;
        return Err(MetadataError::ForeignNode { found, expected: node_id });
    };
    if cluster.is_none() && membership.membership().voter_ids().any(|id| id != node_id) {
        raft.shutdown().await.map_err(|error| failed(&error))?;
        return Err(MetadataError::NeedsPeers);
    }
    if membership.membership().nodes().count() > 1 {
        return Ok(true);
    }
    if cluster.is_some_and(|cluster| known.address != cluster.address) {
        let nodes = BTreeMap::from([(node_id, member.clone())]);
        bootstrap::elect_self(raft, node_id, incarnation).await?;
        let change = openraft::ChangeMembers::SetNodes(nodes);
        raft.change_membership(change, true).await.map_err(|error| failed(&error))?;
    }
    Ok(false)
}

impl Running {
    async fn serve(mut self, stopping: &mut watch::Receiver<Stop>) {
        loop {
            // A batch that was taken is always answered: only the wait for one is cancelled.
            let batch = tokio::select! {
                biased;
                _ = stopping.wait_for(|stop| *stop != Stop::No) => break,
                batch = self.batcher.gather() => batch,
            };
            let Some(batch) = batch else {
                break;
            };
            let bytes = batch.iter().map(|proposal| proposal.body.len()).sum();
            let room = self.trigger.lock().has_room(bytes)
                && !self.space.is_full_in_cluster.load(Ordering::Relaxed);
            let too_late = async {
                let stop = *stopping
                    .wait_for(|stop| *stop != Stop::No)
                    .await
                    .as_deref()
                    .unwrap_or(&Stop::Clean);
                if stop == Stop::Clean {
                    tokio::time::sleep(STOP_TIMEOUT).await;
                }
            };
            tokio::select! {
                biased;
                () = self.batcher.write(batch, room) => {}
                () = too_late => break,
            }
            snapshot_trigger::check(&self.trigger, &self.raft).await;
        }
        if *stopping.borrow() == Stop::Kill {
            return;
        }
        if let Err(error) = self.raft.shutdown().await {
            tracing::error!(%error, "the metadata group did not stop cleanly");
        }
    }
}
