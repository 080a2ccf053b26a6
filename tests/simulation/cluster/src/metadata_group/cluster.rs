//! The machines of a history, and the operator who restarts and replaces them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use strandline_metadata::{DurableLog, Metadata};
use strandline_transport::NodeId;
use tokio::sync::watch;

use super::broker::{self, Broker, Handle, Settings};
use super::disk::Disk;
use super::load::Load;
use super::progress::Progress;
use super::reference;
use crate::simulator::faults::Fault;
use crate::simulator::process::{End, now};
use crate::simulator::trace::{self, fail, has_failed};
use crate::simulator::{Simulator, random};

/// How often the checks read the state of all nodes.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// How often a disk is copied, at most.
const COPY_INTERVAL: Duration = Duration::from_secs(20);

pub(super) struct Machine {
    slot: String,
    pub(super) disk: Disk,
    /// Its log when its process started.
    pub(super) started_with: DurableLog,
    handle: Arc<Handle>,
    copy: Option<OlderCopy>,
    pub(super) loss: Option<Loss>,
}

struct OlderCopy {
    disk: Disk,
    taken: Duration,
    /// The index of an image which says that the node has more entries than this copy.
    outdated_at: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Loss {
    /// It has not registered yet since it got an older copy.
    Older,
    /// It has an empty disk and its former id, and is replaced when the cluster has refused that.
    Empty,
}

pub(super) struct Cluster {
    pub(super) simulator: Simulator,
    pub(super) settings: Settings,
    pub(super) machines: BTreeMap<NodeId, Machine>,
    pub(super) load: Load,
    /// `None` until all nodes have joined, and while a node is replaced.
    pub(super) voters: Option<BTreeSet<NodeId>>,
    join: watch::Sender<Vec<String>>,
    progress: Progress,
    next_check: Duration,
}

impl Machine {
    fn new(slot: String) -> Self {
        let disk = Disk::empty();
        let started_with = disk.log.durable();
        Self { slot, disk, started_with, handle: Arc::default(), copy: None, loss: None }
    }

    /// `None` while it is down or starting.
    pub(super) fn metadata(&self) -> Option<&Metadata> {
        self.handle.metadata.get()
    }

    fn is_registered(&self) -> bool {
        let is_live = |it: &Metadata| it.topology().is_live(it.broker_id(), Some(it.incarnation()));
        self.metadata().is_some_and(is_live)
    }
}

impl Cluster {
    /// Node 1 founds the cluster. The others join it from the first step on.
    pub(super) fn found(settings: Settings) -> Self {
        tracing::info!("{settings:?}");
        let mut simulator = Simulator::new();
        let machine = |node| (node, Machine::new(format!("slot-{node}")));
        let machines: BTreeMap<_, _> = (1..=settings.nodes).map(machine).collect();
        simulator.start(1, |process| broker::found(process, machines[&1].disk.clone()));
        while simulator.has_process(1) {
            simulator.step();
        }
        assert_eq!(simulator.take_ended(), [(1, End::Exited(Ok(())))]);
        machines[&1].disk.log.crash(|written| written);
        Self {
            load: Load::draw(simulator.faults.clone(), 1),
            simulator,
            settings,
            join: watch::Sender::new(machines.keys().map(NodeId::to_string).collect()),
            machines,
            voters: None,
            progress: Progress::default(),
            next_check: Duration::ZERO,
        }
    }

    pub(super) fn nodes(&self) -> Vec<NodeId> {
        self.machines.keys().copied().collect()
    }

    /// The nodes that have started, and are not paused.
    pub(super) fn running(&self) -> impl Iterator<Item = (NodeId, &Metadata)> {
        let running = self.machines.iter().filter(|(node, _)| self.simulator.runs(**node));
        running.filter_map(|(node, machine)| Some((*node, machine.metadata()?)))
    }

    pub(super) fn controller(&self) -> Option<NodeId> {
        self.running().find(|(_, metadata)| metadata.is_controller()).map(|(node, _)| node)
    }

    /// Runs until `is_done`, and returns false if `timeout` passes or a check fails first.
    pub(super) fn run_until(&mut self, timeout: Duration, is_done: impl Fn(&Self) -> bool) -> bool {
        let deadline = now() + timeout;
        while now() < deadline && !has_failed() {
            self.simulator.step();
            self.clear_up();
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

    pub(super) fn run_for(&mut self, time: Duration) {
        self.run_until(time, |_| false);
    }

    /// Injects the fault, unless the product promises nothing after it.
    pub(super) fn inject(&mut self, fault: Fault, duration: Duration) {
        if !self.may_inject(fault) {
            return;
        }
        self.simulator.inject(fault, duration);
        self.clear_up();
        match fault {
            Fault::Stop(node) => self.machines[&node].handle.stop.notify_one(),
            Fault::OlderDisk(node) => {
                let machine = self.machines.get_mut(&node).unwrap();
                std::mem::replace(&mut machine.disk, machine.copy.take().unwrap().disk).discard();
                machine.loss = Some(Loss::Older);
            }
            Fault::LostDisk(node) => {
                let machine = self.machines.get_mut(&node).unwrap();
                std::mem::replace(&mut machine.disk, Disk::empty()).discard();
                (machine.loss, self.voters) = (Some(Loss::Empty), None);
            }
            _ => {}
        }
    }

    /// Cuts the power of all machines, and returns the time that has passed.
    pub(super) fn switch_off_for(&mut self, time: Duration) -> Duration {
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
            Fault::OlderDisk(node) => is_whole && self.is_copy_recognisable(node),
            Fault::LostDisk(node) => is_whole && i32::try_from(node) != Ok(self.load.replica),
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
    fn clear_up(&mut self) {
        for (node, end) in self.simulator.take_ended() {
            let machine = self.machines.get_mut(&node).unwrap();
            machine.handle = Arc::default();
            machine.disk.log.crash(|written| random::range(0..=written));
            match end {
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
        self.join.send_replace(self.machines.keys().map(NodeId::to_string).collect());
    }

    /// Starts the nodes that are down, and copies disks.
    fn operate(&mut self) {
        for (node, machine) in &mut self.machines {
            if !self.simulator.has_process(*node) && self.simulator.faults.may_start(*node) {
                machine.started_with = machine.disk.log.durable();
                let broker = Broker {
                    settings: self.settings,
                    slot: machine.slot.clone(),
                    disk: machine.disk.clone(),
                    has_lost_disk: machine.loss == Some(Loss::Empty),
                    network: self.simulator.network.clone(),
                    join: self.join.subscribe(),
                    load: self.load.clone(),
                    handle: Arc::clone(&machine.handle),
                };
                self.simulator.start(*node, |process| broker.run(process));
            }
            if machine.loss.is_some() && machine.is_registered() {
                trace::count("older disks caught up", 1);
                machine.loss = None;
            }
            let is_due =
                |copy: &OlderCopy| now() > copy.taken + COPY_INTERVAL && random::one_in(2_000);
            if self.voters.is_some()
                && machine.loss.is_none()
                && machine.copy.as_ref().is_none_or(is_due)
            {
                let copy = OlderCopy { disk: machine.disk.copy(), taken: now(), outdated_at: None };
                machine.copy.replace(copy).into_iter().for_each(|former| former.disk.discard());
            }
        }
        if self.voters.is_none() {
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
        let newest = self.running().map(|(_, it)| it).max_by_key(|it| it.applied_index()).cloned();
        if let Some(newest) = newest {
            for (_, metadata) in self.running() {
                self.load.reference.lock().check_image(metadata);
                reference::check_clocks(metadata);
                reference::check_lease(metadata, &newest);
            }
            self.note_outdated_copies(&newest);
        }
        let mut progress = std::mem::take(&mut self.progress);
        progress.check(self);
        self.progress = progress;
    }

    fn note_outdated_copies(&mut self, newest: &Metadata) {
        for (id, broker) in &newest.topology().brokers {
            let machine = self.machines.get_mut(&id.unsigned_abs().into());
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
    pub(super) fn is_healthy(&self) -> bool {
        let controller = self.controller().and_then(|node| i32::try_from(node).ok());
        let serves = |metadata: &Metadata| {
            Some(metadata.controller_id()) == controller
                && metadata.may_coordinate()
                && !*metadata.refuses_clients().borrow()
                && metadata.topology().live_brokers().count() == self.machines.len()
        };
        let is_healthy = |it: &Machine| it.is_registered() && it.metadata().is_some_and(serves);
        self.voters.is_some() && self.machines.values().all(is_healthy)
    }

    /// One line about all nodes, for a failure.
    pub(super) fn describe(&self) -> String {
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
