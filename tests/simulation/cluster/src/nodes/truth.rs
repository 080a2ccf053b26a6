//! The checks that the health report and `can-stop` tell the truth.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use strandline_admin_api::types::{CheckStop, GetHealth, Health};
use strandline_metadata::{SlowBroker, SlowCause};
use strandline_transport::NodeId;

use super::Cluster;
use super::plan::Place;
use super::progress::{registration, write_timeout};
use crate::cluster::node_id;
use crate::simulator::faults::Fault;
use crate::simulator::process::now;
use crate::simulator::random::{millis, pick};
use crate::simulator::trace::{self, fail};

/// Health must not be green when a fault or a waiting write has lasted this long.
pub(super) const NOTICE_TIMEOUT: Duration = Duration::from_secs(40);

/// The same for the store, whose requests are repeated for longer.
pub(super) const STORE_NOTICE_TIMEOUT: Duration = Duration::from_secs(240);

/// A link can only be probed while both of its brokers are live.
const PROBE_NOTICE_TIMEOUT: Duration = Duration::from_secs(20);

/// A report that takes longer is not green.
const REPORT_TIMEOUT: Duration = Duration::from_secs(10);

/// A disk or a link is judged by its writes, which takes some time.
const DISK_NOTICE_TIME: Duration = Duration::from_secs(15);

/// The time of a packet between two continents.
const DISTANCE_MAX: Duration = Duration::from_millis(200);

/// A fault that has healed this long ago is no reason to set a broker aside.
const SLOWNESS_AGE_MAX: Duration = Duration::from_secs(60);

/// Asks a random broker for the health report every few seconds.
#[derive(Default)]
pub(super) struct HealthWatch {
    asked: Option<(NodeId, Arc<OnceLock<Option<Health>>>)>,
    next: Duration,
    /// When each node last had a fault that delays writes, and whether its disk seemed slow.
    slowed: BTreeMap<(NodeId, bool), Duration>,
    set_aside: Option<i32>,
    live_since: BTreeMap<NodeId, Duration>,
}

impl HealthWatch {
    pub(super) fn check(&mut self, cluster: &Cluster) {
        self.check_slow_broker(cluster);
        self.note_live_brokers(cluster);
        if let Some((node, answer)) = self.asked.take_if(|(_, answer)| answer.get().is_some())
            && answer.get().unwrap().as_ref().is_some_and(|health| health.is_healthy)
        {
            trace::count("green reports", 1);
            if let Some(trouble) = lasting_trouble(cluster, &self.live_since) {
                fail(format_args!(
                    "node {node} reports no finding, although {trouble}{}",
                    cluster.describe()
                ));
            }
        }
        if now() >= self.next {
            self.next = now() + REPORT_TIMEOUT + millis(0..2_000);
            self.asked = cluster.any_node().map(|node| (node, cluster.send(node, GetHealth {})));
        }
    }

    fn note_live_brokers(&mut self, cluster: &Cluster) {
        let Some(topology) = cluster.newest().map(|newest| newest.topology()) else { return };
        let live = topology.live_brokers().map(|it| node_id(it.broker_id));
        let since = |node| (node, self.live_since.get(&node).copied().unwrap_or_else(now));
        self.live_since = live.map(since).collect();
    }

    /// Neither distance nor a fault of the store or a clock sets a broker aside, and no fault of the
    /// network is blamed on a disk.
    fn check_slow_broker(&mut self, cluster: &Cluster) {
        for (fault, _) in cluster.faults().all() {
            let (nodes, is_disk) = match fault {
                Fault::SlowDisk(node, _)
                | Fault::StallingDisk(node)
                | Fault::HungDisk(node)
                | Fault::FullDisk(node)
                | Fault::Pause(node) => ([node; 2], true),
                Fault::NarrowLink(node, _)
                | Fault::NarrowUplink(node, _)
                | Fault::Firewall(node) => ([node; 2], false),
                Fault::Cut(a, b) | Fault::BlockedPort(a, b) => ([a, b], false),
                Fault::Delay(a, b, delay) if delay > DISTANCE_MAX => ([a, b], false),
                _ => continue,
            };
            self.slowed.extend(nodes.map(|node| ((node, is_disk), now())));
        }
        let Some(topology) = cluster.newest().map(|newest| newest.topology()) else { return };
        let slow = topology.slow_broker().map(|slow| slow.id);
        if let Some(SlowBroker { id, cause, .. }) =
            topology.slow_broker().filter(|_| slow != self.set_aside)
        {
            trace::event("brokers set aside", node_id(id));
            let had = |is_disk| {
                self.slowed
                    .get(&(node_id(id), is_disk))
                    .is_some_and(|at| now() <= *at + SLOWNESS_AGE_MAX)
            };
            if !had(true) && (cause == Some(SlowCause::Disk) || !had(false)) {
                fail(format_args!("node {id} is set aside for {cause:?}, and has no such fault"));
            }
        }
        self.set_aside = slow.or_else(|| self.set_aside.filter(|_| !cluster.is_healthy()));
    }
}

/// What clients feel, or what leaves no reserve.
fn lasting_trouble(cluster: &Cluster, live_since: &BTreeMap<NodeId, Duration>) -> Option<String> {
    let wait = cluster.product.clients.ledger.lock().longest_wait();
    // A new fault may have taken over from a former one, and needs its own time to be noticed.
    if wait.min(now().saturating_sub(cluster.faults().last_change())) > NOTICE_TIMEOUT {
        return Some(format!("a write waits for {wait:.1?}"));
    }
    let exists = |node| cluster.machines.contains_key(&node);
    let is_new = |node| live_since.get(&node).is_some_and(|at| now() < *at + PROBE_NOTICE_TIMEOUT);
    let is_trouble = |(fault, since): &(Fault, Duration)| {
        let age = now().saturating_sub(*since);
        match *fault {
            Fault::Kill(node)
            | Fault::PowerCut(node)
            | Fault::Pause(node)
            | Fault::Firewall(node) => exists(node) && age > NOTICE_TIMEOUT,
            Fault::Cut(a, b) | Fault::BlockedPort(a, b) => {
                [a, b].into_iter().all(|it| exists(it) && !is_new(it)) && age > NOTICE_TIMEOUT
            }
            Fault::SilentStore(node) | Fault::FailingStore(node, 100) => {
                cluster.controller() == Some(node) && age > STORE_NOTICE_TIMEOUT
            }
            _ => false,
        }
    };
    let (fault, since) = cluster.faults().all().into_iter().find(is_trouble)?;
    Some(format!("{fault:?} lasts since {since:.1?}"))
}

impl Cluster {
    fn accepts_writes(&self, place: Place) -> bool {
        let (clients, topology) = (&self.product.clients, self.newest().map(|it| it.topology()));
        let registered = topology.as_ref().and_then(|topology| registration(topology, place));
        registered.is_some_and(|it| it.leader >= 0 && it.isr.len() >= clients.plan.min_isr)
            && clients.ledger.lock().partition(place).waits_since.is_none()
    }

    /// Whether the next write would wait for a broken link in an ISR that `node` is not part of.
    fn is_cut_without(&self, place: Place, node: NodeId) -> bool {
        let Some(topology) = self.newest().map(|it| it.topology()) else { return false };
        let isr = registration(&topology, place).into_iter().flat_map(|it| it.isr.iter());
        let isr: Vec<NodeId> = isr.map(|id| node_id(*id)).collect();
        !isr.contains(&node)
            && isr.iter().any(|a| isr.iter().any(|b| !self.faults().has_healthy_link(*a, *b)))
    }

    /// Asks whether a broker can stop, and stops it if so. The faults that are in force stay, and
    /// every partition that accepted writes has to continue.
    pub(super) fn check_stop(&mut self) {
        let is_unnoticed = |(fault, since): &(Fault, Duration)| {
            matches!(
                fault,
                Fault::HungDisk(_)
                    | Fault::FullDisk(_)
                    | Fault::SlowDisk(..)
                    | Fault::StallingDisk(_)
                    | Fault::NarrowLink(..)
            ) && (now() < *since + DISK_NOTICE_TIME || self.faults().has(Fault::Idle))
        };
        let Some(asked) = self.any_node() else { return };
        if self.faults().all().iter().any(is_unnoticed) || self.voters.is_none() {
            return;
        }
        let plan = Arc::clone(&self.product.clients.plan);
        let ledger = Arc::clone(&self.product.clients.ledger);
        let mut places = plan.places();
        places.retain(|place| self.accepts_writes(*place));
        let (stopped, timeout) = (pick(&[asked, pick(&self.nodes())]), write_timeout(&plan));
        self.faults().end_after(2 * timeout, |fault| fault != Fault::Idle);
        let answer = self.ask(asked, CheckStop { broker: i32::try_from(stopped).unwrap() });
        if answer.is_some_and(|answer| answer.can_stop) {
            tracing::info!("node {asked} says that node {stopped} can stop");
            // The answer takes seconds, in which a fault may show that has nothing to do with it.
            places.retain(|it| self.accepts_writes(*it) && !self.is_cut_without(*it, stopped));
            trace::count("stops that were allowed", 1);
            self.inject(Fault::Stop(stopped), timeout);
            self.faults().end_after(Duration::ZERO, |fault| fault == Fault::Idle);
            let since = now() + millis(1_000..5_000);
            let what =
                format!("writes continue after node {asked} has allowed node {stopped} to stop");
            self.expect(&what, timeout, |_| {
                places.iter().all(|place| ledger.lock().partition(*place).last_write > since)
            });
        }
        self.faults().end_after(millis(0..5_000), |_| true);
    }
}
