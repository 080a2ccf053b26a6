//! The machines of a history, and the operator who restarts and replaces them.

mod consensus;
pub(crate) mod disk;
pub(crate) mod progress;
mod settings;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use strandline_log::Journal;
use strandline_metadata::{AvailableSpace, Metadata, MetadataError, MetadataOptions};
use strandline_transport::NodeId;
use tokio::sync::Notify;

use self::consensus::Consensus;
use self::disk::Disk;
use self::progress::Progress;
pub(crate) use self::settings::Settings;
use crate::simulator::faults::{Fault, Faults};
use crate::simulator::process::{End, Process, now, true_unix_millis};
use crate::simulator::random::one_in;
use crate::simulator::schedule::Schedule;
use crate::simulator::trace::{self, fail, has_failed};
use crate::simulator::{Simulator, random};

/// A clock that is a minute ahead counts as right, and so does one within a minute of that.
pub(crate) const CLOCK_ERROR_MAX_MS: i64 = 120_000;

/// How often the checks read the state of all nodes.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// How long the next faults wait for their event.
const EVENT_TIMEOUT: Duration = Duration::from_secs(3);

/// How often a disk is copied, at most.
const COPY_INTERVAL: Duration = Duration::from_secs(20);

/// What the machines run, with its load and its checks.
pub(crate) trait Product: Sized {
    /// Starts a process of `node`. It exits without an error when it was asked to stop, or was
    /// refused with an empty disk.
    fn start(cluster: &mut Cluster<Self>, node: NodeId);

    /// Called after every step, so it has to be cheap.
    fn check_step(_: &mut Cluster<Self>) {}

    /// Called every [`CHECK_INTERVAL`].
    fn check(cluster: &mut Cluster<Self>);

    /// When the metadata last acknowledged a write of the load. `None` if a controller is enough.
    fn last_write(cluster: &Cluster<Self>) -> Option<Duration>;

    /// Whether nothing that was acknowledged depends on the newest writes of this node's disk.
    fn survives_loss(cluster: &Cluster<Self>, node: NodeId, loss: Loss) -> bool;
}

/// How the checks and the faults reach one process.
#[derive(Default)]
pub(crate) struct Handle {
    /// These two are set when its start has returned.
    pub(crate) metadata: OnceLock<Metadata>,
    pub(crate) admin: OnceLock<strandline_admin_api::Client>,
    pub(crate) journal: OnceLock<Arc<Journal>>,
    pub(crate) stop: Notify,
    /// It may serve for seconds after it was asked to stop.
    is_stopping: AtomicBool,
}

pub(crate) struct Machine {
    pub(crate) slot: String,
    pub(crate) disk: Disk,
    pub(crate) handle: Arc<Handle>,
    copy: Option<OlderCopy>,
    pub(crate) loss: Option<Loss>,
}

struct OlderCopy {
    disk: Disk,
    taken: Duration,
    /// The index of an image which says that the node has more entries than this copy.
    outdated_at: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Loss {
    /// It has not registered yet since it got an older copy.
    Older,
    /// It has an empty disk and its former id, and is replaced when the cluster has refused that.
    Empty,
}

pub(crate) struct Cluster<P> {
    pub(crate) simulator: Simulator,
    pub(crate) settings: Settings,
    pub(crate) machines: BTreeMap<NodeId, Machine>,
    pub(crate) product: P,
    /// `None` until all nodes have joined, and while the voters change.
    pub(crate) voters: Option<BTreeSet<NodeId>>,
    progress: Progress,
    consensus: Consensus,
    next_check: Duration,
}

impl Machine {
    pub(crate) fn new(slot: String) -> Self {
        Self { slot, disk: Disk::empty(), handle: Arc::default(), copy: None, loss: None }
    }

    /// `None` while it is down or starting.
    pub(crate) fn metadata(&self) -> Option<&Metadata> {
        self.handle.metadata.get()
    }

    /// Takes the snapshot to which [`Fault::OlderDisk`] goes back.
    pub(crate) fn copy_disk(&mut self) {
        let copy = OlderCopy { disk: self.disk.copy(), taken: now(), outdated_at: None };
        copy.disk.journal.crash();
        self.copy.replace(copy).into_iter().for_each(|former| former.disk.discard());
    }

    fn is_registered(&self) -> bool {
        let is_live = |it: &Metadata| it.topology().is_live(it.broker_id(), Some(it.incarnation()));
        self.metadata().is_some_and(is_live)
    }
}

pub(crate) fn node_id(broker: i32) -> NodeId {
    broker.unsigned_abs().into()
}

/// Puts the metadata on the simulated disk.
pub(crate) fn on_disk(options: MetadataOptions, disk: &Disk, faults: &Faults) -> MetadataOptions {
    let (node, faults) = (node_id(options.broker_id), faults.clone());
    let space = move |_: &_| Ok(if faults.has(Fault::FullDisk(node)) { 0 } else { 1 << 40 });
    let (simulated_log, available) = (Some(disk.log.clone()), AvailableSpace::new(space));
    MetadataOptions { simulated_log, available, ..options }
}

/// `strandline cluster init`. An outdated level stays as it is, until the next start migrates it.
async fn init(process: Arc<Process>, options: MetadataOptions) -> Result<(), String> {
    match Metadata::start(options, process).await {
        Ok(metadata) => metadata.shutdown().await,
        Err(MetadataError::Outdated { .. }) => {}
        Err(error) => return Err(error.to_string()),
    }
    Ok(())
}

impl<P: Product> Cluster<P> {
    /// Node 1 founds the cluster. The others join it from the first step on.
    pub(crate) fn found(settings: Settings, product: impl FnOnce(&mut Simulator) -> P) -> Self {
        tracing::info!("{settings:?}");
        let mut simulator = Simulator::new();
        let machine = |node| (node, Machine::new(format!("slot-{node}")));
        let machines: BTreeMap<_, _> = (1..=settings.nodes).map(machine).collect();
        let disk = &machines[&1].disk;
        let options = MetadataOptions::new(disk.dir.join("metadata"), 1, random::uuid());
        let options = MetadataOptions { initial_level: settings.level, ..options };
        let options = on_disk(options, disk, &simulator.faults);
        simulator.start(1, |process| init(process, options));
        while simulator.has_process(1) {
            simulator.step();
        }
        assert_eq!(simulator.take_ended(), [(1, End::Exited(Ok(())))]);
        disk.log.crash(|written| written);
        Self {
            product: product(&mut simulator),
            simulator,
            settings,
            machines,
            voters: None,
            progress: Progress::default(),
            consensus: Consensus::default(),
            next_check: Duration::ZERO,
        }
    }

    pub(crate) fn faults(&self) -> &Faults {
        &self.simulator.faults
    }

    /// The image that is furthest.
    pub(crate) fn newest(&self) -> Option<&Metadata> {
        self.running().map(|(_, it)| it).max_by_key(|it| it.applied_index())
    }

    pub(crate) fn nodes(&self) -> Vec<NodeId> {
        self.machines.keys().copied().collect()
    }

    /// The nodes that have started, and are not paused.
    pub(crate) fn running(&self) -> impl Iterator<Item = (NodeId, &Metadata)> {
        let running = self.machines.iter().filter(|(node, _)| self.simulator.runs(**node));
        running.filter_map(|(node, machine)| Some((*node, machine.metadata()?)))
    }

    pub(crate) fn controller(&self) -> Option<NodeId> {
        self.running().find(|(_, metadata)| metadata.is_controller()).map(|(node, _)| node)
    }

    /// Runs until `is_done`, and returns false if `timeout` passes or a check fails first.
    pub(crate) fn run_until(&mut self, timeout: Duration, is_done: impl Fn(&Self) -> bool) -> bool {
        let deadline = now() + timeout;
        while now() < deadline && !has_failed() && !trace::has_awaited_event() {
            self.simulator.step();
            self.clear_up();
            let mut consensus = std::mem::take(&mut self.consensus);
            consensus.check(self);
            self.consensus = consensus;
            P::check_step(self);
            if now() >= self.next_check {
                self.next_check = now() + CHECK_INTERVAL;
                self.operate();
                self.check();
                if is_done(self) {
                    return true;
                }
            }
        }
        false
    }

    pub(crate) fn run_for(&mut self, time: Duration) {
        self.run_until(time, |_| false);
    }

    pub(crate) fn expect(
        &mut self,
        what: &str,
        timeout: Duration,
        is_done: impl Fn(&Self) -> bool,
    ) {
        if !self.run_until(timeout, is_done) {
            fail(format_args!("not within {timeout:?}: {what}{}", self.describe()));
        }
    }

    /// Injects the next faults of the schedule, which all heal by `end`, and lets them act.
    pub(crate) fn suffer(&mut self, schedule: &Schedule, end: Duration) {
        let victim = if one_in(3) { self.run_to_event() } else { None };
        let victim = victim.or_else(|| self.controller().filter(|_| one_in(3)));
        let (faults, duration) = schedule.next(&self.nodes(), victim);
        for fault in faults {
            self.inject(fault, duration.min(end.saturating_sub(now())));
        }
        self.run_for(schedule.pause().min(end.saturating_sub(now())));
    }

    /// Runs until an event of a random kind, or a moment longer, and returns its node.
    fn run_to_event(&mut self) -> Option<NodeId> {
        trace::await_event();
        self.run_for(EVENT_TIMEOUT);
        let node = trace::take_awaited_event()?;
        self.run_for(random::millis(0..random::pick(&[1, 10, 100])));
        self.machines.contains_key(&node).then_some(node)
    }

    /// Injects the fault, unless the product promises nothing after it.
    pub(crate) fn inject(&mut self, fault: Fault, duration: Duration) {
        if self.may_inject(fault) {
            self.force(fault, duration);
        }
    }

    /// Injects the fault. The caller knows that the cluster has to survive it.
    pub(crate) fn force(&mut self, fault: Fault, duration: Duration) {
        self.simulator.inject(fault, duration);
        self.clear_up();
        match fault {
            Fault::Stop(node) => {
                let handle = &self.machines[&node].handle;
                handle.is_stopping.store(true, Ordering::Relaxed);
                handle.stop.notify_one();
            }
            Fault::OlderDisk(node) => {
                let machine = self.machines.get_mut(&node).unwrap();
                std::mem::replace(&mut machine.disk, machine.copy.take().unwrap().disk).discard();
                machine.loss = Some(Loss::Older);
            }
            Fault::LostDisk(node) => {
                let machine = self.machines.get_mut(&node).unwrap();
                std::mem::replace(&mut machine.disk, Disk::empty()).discard();
                (machine.loss, self.voters) = (Some(Loss::Empty), None);
                self.faults().end_after(Duration::ZERO, |fault| fault == Fault::FullDisk(node));
            }
            _ => {}
        }
    }

    /// Cuts the power of all machines, and returns the time that has passed.
    pub(crate) fn switch_off_for(&mut self, time: Duration) -> Duration {
        for node in self.nodes() {
            self.inject(Fault::PowerCut(node), time);
        }
        self.simulator.skip(time);
        self.progress = Progress::default();
        time
    }

    fn may_inject(&self, fault: Fault) -> bool {
        // Two losses at a time can take the only copies of an entry.
        let is_whole = self.voters.is_some() && self.machines.values().all(|it| it.loss.is_none());
        match fault {
            Fault::OlderDisk(node) => {
                is_whole
                    && self.is_copy_recognisable(node)
                    && P::survives_loss(self, node, Loss::Older)
            }
            Fault::LostDisk(node) => is_whole && P::survives_loss(self, node, Loss::Empty),
            // A broker rightly refuses to create its journal on a full disk.
            Fault::FullDisk(node) => {
                self.voters.is_some() || self.machines[&node].metadata().is_some()
            }
            Fault::WrongClock(node, _) => {
                let is_wrong = |id: &&NodeId| self.simulator.faults.clock_error_ms(**id) != 0;
                let others = self.machines.keys().filter(|id| **id != node).filter(is_wrong);
                self.voters.is_some() && 2 * (others.count() + 1) < self.machines.len()
            }
            _ => true,
        }
    }

    /// An older copy has forgotten entries and votes. Only the other nodes can make up for that:
    /// each must know that the copy is older, and of the last election in which it took part.
    fn is_copy_recognisable(&self, node: NodeId) -> bool {
        let machine = &self.machines[&node];
        let Some(outdated_at) = machine.copy.as_ref().and_then(|copy| copy.outdated_at) else {
            return false;
        };
        let vote = machine.disk.log.durable().vote;
        let others = self.machines.iter().filter(|(id, _)| **id != node);
        let mut logs = others.map(|(_, other)| other.disk.log.durable());
        logs.all(|log| log.committed_index >= outdated_at && log.vote >= vote)
    }

    /// Leaves on the disks what the ends of their processes would.
    pub(crate) fn clear_up(&mut self) {
        for (node, end) in self.simulator.take_ended() {
            let Some(machine) = self.machines.get_mut(&node) else { continue };
            let disk = &mut machine.disk;
            disk.log.crash(|written| random::range(0..=written));
            disk.last_write_ms =
                Some(true_unix_millis() + self.simulator.faults.clock_error_ms(node));
            match end {
                // The journal writes what it has queued, until the power goes.
                End::PowerCut => disk.journal.crash_at(disk.journal.steps() + random::range(0..2)),
                _ => disk.journal.end_process(),
            }
            if let Some(journal) = std::mem::take(&mut machine.handle).journal.get() {
                drop(journal.close());
            }
            if end == End::PowerCut {
                disk.journal.crash();
            }
            let failing = Fault::FailingDisk(node);
            match end {
                End::Exited(Err(_)) if self.simulator.faults.has(failing) => {
                    trace::count("exits after a failed write", 1);
                    self.faults().end_after(Duration::ZERO, |fault| fault == failing);
                }
                End::Exited(Err(error)) => fail(format_args!("node {node} has exited: {error}")),
                End::Exited(Ok(())) if machine.loss == Some(Loss::Empty) => self.replace(node),
                _ => {}
            }
        }
    }

    /// A node with a new id takes the slot, and the controller removes the former one.
    fn replace(&mut self, node: NodeId) {
        let successor = self.nodes().last().unwrap() + 1;
        tracing::info!("node {successor} replaces node {node}");
        let former = self.machines.remove(&node).unwrap();
        self.machines.insert(successor, Machine::new(former.slot));
    }

    /// Starts the nodes that are down, and copies disks.
    fn operate(&mut self) {
        for node in self.nodes() {
            if !self.simulator.has_process(node) && self.faults().may_start(node) {
                trace::event("starts", node);
                P::start(self, node);
            }
        }
        for machine in self.machines.values_mut() {
            if machine.loss.is_some() && machine.is_registered() {
                trace::count("older disks caught up", 1);
                machine.loss = None;
            }
            let is_due = |copy: &OlderCopy| now() > copy.taken + COPY_INTERVAL && one_in(2_000);
            if self.voters.is_some()
                && machine.loss.is_none()
                && machine.copy.as_ref().is_none_or(is_due)
            {
                machine.copy_disk();
            }
        }
        let differs =
            |voters| self.running().any(|(_, it)| it.voters() != [voters].map(Clone::clone));
        if self.voters.as_ref().is_none_or(differs) {
            self.voters = self.final_voters();
        }
    }

    /// The voters, once every node knows that all machines have joined and no others remain.
    fn final_voters(&self) -> Option<BTreeSet<NodeId>> {
        let mut views = Vec::new();
        for machine in self.machines.values() {
            let metadata = machine.metadata().filter(|_| machine.is_registered())?;
            let is_complete = metadata.addresses().keys().eq(self.machines.keys())
                && metadata.topology().brokers.len() == self.machines.len();
            views.extend(is_complete.then(|| metadata.voters())?);
        }
        let is_final = |voters| voters == &views[0] && views[0].len() == self.settings.voters;
        views.iter().all(is_final).then(|| views[0].clone())
    }

    fn check(&mut self) {
        if let Some(newest) = self.newest().cloned() {
            for (_, metadata) in self.running() {
                check_clocks(metadata);
                check_lease(metadata, &newest);
            }
            self.note_outdated_copies(&newest);
        }
        let mut progress = std::mem::take(&mut self.progress);
        progress.check(self);
        self.progress = progress;
        P::check(self);
    }

    fn note_outdated_copies(&mut self, newest: &Metadata) {
        for (id, broker) in &newest.topology().brokers {
            let machine = self.machines.get_mut(&node_id(*id));
            if let Some(copy) = machine.and_then(|machine| machine.copy.as_mut())
                && copy.outdated_at.is_none()
                && let Some(known) = broker.progress
                && known.metadata_index > copy.disk.log.durable().last_index
            {
                copy.outdated_at = Some(newest.applied_index());
            }
        }
    }

    /// Whether every broker is registered, and serves with the same controller.
    pub(crate) fn is_healthy(&self) -> bool {
        let controller = self.controller().and_then(|node| i32::try_from(node).ok());
        let serves = |metadata: &Metadata| {
            Some(metadata.controller_id()) == controller
                && metadata.may_coordinate()
                && !*metadata.refuses_clients().borrow()
                && metadata.topology().live_brokers().count() == self.machines.len()
        };
        let is_healthy = |it: &Machine| {
            it.is_registered()
                && !it.handle.is_stopping.load(Ordering::Relaxed)
                && it.metadata().is_some_and(serves)
        };
        self.voters.is_some() && self.machines.values().all(is_healthy)
    }

    /// One line about all nodes, for a failure.
    pub(crate) fn describe(&self) -> String {
        let describe = |(node, machine): (&NodeId, &Machine)| {
            let state = match machine.metadata() {
                Some(it) => {
                    let live: Vec<_> =
                        it.topology().live_brokers().map(|it| it.broker_id).collect();
                    let (controller, voters) = (it.controller_id(), it.voters());
                    format!("controller {controller}, voters {voters:?}, live {live:?}")
                }
                None if self.simulator.has_process(*node) => "starting".to_owned(),
                None => "down".to_owned(),
            };
            format!("\n  node {node}: {state}, {:?}", machine.disk.log.durable())
        };
        self.machines.iter().map(describe).collect()
    }
}

/// I11: while most clocks are right, nothing is deleted or expired too early.
fn check_clocks(metadata: &Metadata) {
    let times = [metadata.deletion_time_ms(), Some(metadata.cluster_time_ms())];
    let ahead = times.into_iter().flatten().max().unwrap() - true_unix_millis();
    if ahead > CLOCK_ERROR_MAX_MS {
        fail(format_args!(
            "node {} would delete {ahead} ms early: {times:?}",
            metadata.broker_id()
        ));
    }
}

/// I13: a broker stops answering for its groups before the others have fenced it.
fn check_lease(metadata: &Metadata, newest: &Metadata) {
    let (id, incarnation) = (metadata.broker_id(), metadata.incarnation());
    let is_live = |at: &Metadata| at.topology().is_live(id, Some(incarnation));
    if is_live(metadata) && !is_live(newest) && metadata.may_coordinate() {
        fail(format_args!("node {id} still coordinates, but is fenced at {}", newest.broker_id()));
    }
}
