//! Runs processes in turn on one thread, in virtual time, over a network with faults.
//!
//! ```text
//!  step:  heal what has expired --> deliver packets --> run each process until the end of the step
//! ```
//!
//! Between steps all processes have the same time, and checks may read their state. Processes
//! affect each other only through packets, so a long step merely delays those. Steps take a
//! millisecond while packets arrive, and grow while none do.

pub(crate) mod faults;
pub(crate) mod link;
pub(crate) mod network;
pub(crate) mod process;
pub(crate) mod random;
pub(crate) mod schedule;
pub(crate) mod seeds;
pub(crate) mod store;
pub(crate) mod trace;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use strandline_transport::NodeId;

use self::faults::{Fault, Faults};
use self::network::Network;
use self::process::{End, Process, Tasks, now};

/// The processes of all clients and of the object store. Those of brokers have lower ids.
pub(crate) const CLIENTS: NodeId = 1_000;
pub(crate) const STORE: NodeId = 1_001;

const STEP_MIN: Duration = Duration::from_millis(1);
const STEP_MAX: Duration = Duration::from_millis(16);

/// How often connections are checked for their timeout.
const EXPIRY_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) struct Simulator {
    pub(crate) faults: Faults,
    pub(crate) network: Network,
    processes: BTreeMap<NodeId, Tasks>,
    ended: Vec<(NodeId, End)>,
    step: Duration,
    next_expiry: Duration,
}

impl Simulator {
    pub(crate) fn new() -> Self {
        let faults = Faults::draw();
        Self {
            network: Network::new(faults.clone()),
            faults,
            processes: BTreeMap::new(),
            ended: Vec::new(),
            step: STEP_MIN,
            next_expiry: Duration::ZERO,
        }
    }

    /// Starts a process of `node`, which exits when `main` returns.
    pub(crate) fn start<F>(&mut self, node: NodeId, main: impl FnOnce(Arc<Process>) -> F)
    where
        F: Future<Output = Result<(), String>> + 'static,
    {
        tracing::info!("node {node} starts");
        let former = self.processes.insert(node, Tasks::start(node, self.faults.clone(), main));
        assert!(former.is_none(), "node {node} has two processes");
    }

    /// Adds a task to the process of `node`.
    pub(crate) fn spawn(&self, node: NodeId, task: impl Future<Output = ()> + Send + 'static) {
        self.runtime(node).spawn(task);
    }

    pub(crate) fn runtime(&self, node: NodeId) -> &tokio::runtime::Handle {
        self.processes[&node].runtime.handle()
    }

    pub(crate) fn has_process(&self, node: NodeId) -> bool {
        self.processes.contains_key(&node)
    }

    /// Whether the node has a process that is not paused.
    pub(crate) fn runs(&self, node: NodeId) -> bool {
        self.has_process(node) && !self.faults.has(Fault::Pause(node))
    }

    /// The caller does what the fault means for disks and for a process that is asked to stop.
    pub(crate) fn inject(&mut self, fault: Fault, duration: Duration) {
        self.faults.add(fault, duration);
        let name = format!("{fault:?}");
        trace::count(&format!("fault {}", name.split('(').next().unwrap()), 1);
        match fault {
            Fault::Kill(node) => self.end(node, End::Killed),
            Fault::PowerCut(node) | Fault::OlderDisk(node) | Fault::LostDisk(node) => {
                self.end(node, End::PowerCut);
            }
            _ => {}
        }
    }

    pub(crate) fn end(&mut self, node: NodeId, end: End) {
        if let Some(tasks) = self.processes.remove(&node) {
            let end = tasks.process.end(end);
            tracing::info!("node {node} has ended: {end:?}");
            self.network.remove(node, end != End::PowerCut);
            self.ended.push((node, end));
        }
    }

    /// The processes that have ended since the last call.
    pub(crate) fn take_ended(&mut self) -> Vec<(NodeId, End)> {
        std::mem::take(&mut self.ended)
    }

    /// Lets time pass in which no process runs. It does not count as simulated.
    pub(crate) fn skip(&mut self, time: Duration) {
        process::set_now(now() + time);
    }

    pub(crate) fn step(&mut self) {
        self.faults.heal_expired();
        if now() >= self.next_expiry {
            self.next_expiry = now() + EXPIRY_INTERVAL;
            self.network.expire_connections();
        }
        self.step = if self.network.deliver() { STEP_MIN } else { (2 * self.step).min(STEP_MAX) };
        let end = (now() + self.step).min(self.network.next_arrival().unwrap_or(Duration::MAX));
        let mut exited = Vec::new();
        for (node, tasks) in self.processes.iter().filter(|(node, _)| self.runs(**node)) {
            tasks.run_until(end);
            exited.extend((!tasks.process.is_alive()).then_some(*node));
        }
        if !self.processes.is_empty() {
            trace::count(seeds::SIMULATED_MS, u64::try_from((end - now()).as_millis()).unwrap());
        }
        process::set_now(end);
        for node in exited {
            self.end(node, End::Killed);
        }
    }
}
