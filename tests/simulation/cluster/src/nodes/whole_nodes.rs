//! Whole brokers on the machines of a cluster, with their store and their clients.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use strandline_admin_api::Endpoint;
use strandline_metadata::PartitionRegistration;
use strandline_settings::Settings;
use strandline_transport::NodeId;

use super::clients::Clients;
use super::environment::Simulated;
use super::key_order::OrderedGroup;
use super::ledger::Ledger;
use super::plan::Plan;
use super::progress::{Progress, registration};
use super::replicas::{Replicas, check_producers};
use super::storage::Storage;
use super::truth::HealthWatch;
use super::{Cluster, broker, images};
use crate::cluster::{Loss, Product};
use crate::simulator::process::End;
use crate::simulator::random::{self, one_in, pick};
use crate::simulator::store::Store;
use crate::simulator::{CLIENTS, Simulator};

/// How long an operator waits for the answer to a request of the admin API.
const ADMIN_TIMEOUT: Duration = Duration::from_secs(20);

/// More offsets than the clients of one partition write at a time.
const IN_FLIGHT_MAX: i64 = 50;

pub(crate) struct WholeNodes {
    pub(super) clients: Clients,
    pub(super) store: Store,
    pub(super) storage: Storage,
    /// The broker that may be drained.
    pub(super) drained: Option<i32>,
    /// Whether every partition has had all its replicas in sync since a disk was last lost.
    has_reserve: bool,
    pub(super) replicas: Replicas,
    progress: Progress,
    health: HealthWatch,
}

impl WholeNodes {
    pub(super) fn new(simulator: &mut Simulator, plan: Plan) -> Self {
        let ordered_group = OrderedGroup::draw(&plan.places()).filter(|_| !plan.is_quiet);
        let has_share_group = !plan.is_quiet && !one_in(3);
        let clients = Clients {
            ledger: Arc::new(Mutex::new(Ledger::new(&plan))),
            plan: Arc::new(plan),
            brokers: Arc::default(),
            insight: Default::default(),
            work: Arc::default(),
            network: simulator.network.clone(),
            faults: simulator.faults.clone(),
            has_share_group,
            ordered_group,
            is_ending: Arc::default(),
        };
        let (store, progress, health) =
            (Store::start(simulator), Default::default(), Default::default());
        Self {
            clients,
            store,
            storage: Storage::default(),
            drained: None,
            has_reserve: false,
            replicas: Replicas::default(),
            progress,
            health,
        }
    }
}

pub(super) fn is_whole(partition: &PartitionRegistration) -> bool {
    partition.isr.len() == 3 && partition.replicas.len() == 3 && partition.reassignment.is_none()
}

impl Product for WholeNodes {
    fn start(cluster: &mut Cluster, node: NodeId) {
        *cluster.product.clients.brokers.lock() = cluster.nodes();
        let (machine, settings) = (&cluster.machines[&node], cluster.node_settings(node));
        let (Self { clients, store, .. }, has_lost_disk) =
            (&cluster.product, machine.loss == Some(Loss::Empty));
        cluster.simulator.start(node, |process| {
            let environment = Simulated {
                process,
                handle: Arc::clone(&machine.handle),
                disk: machine.disk.clone(),
                faults: clients.faults.clone(),
                network: clients.network.clone(),
                store: store.for_node(node),
                replication_store: cluster.product.storage.replication_store(node),
                snapshot_log_bytes: cluster.settings.snapshot_log_bytes,
                journal_file_bytes: clients.plan.journal_file_bytes,
            };
            broker::run(environment, settings, has_lost_disk, clients.insight.clone())
        });
    }

    fn check_step(cluster: &mut Cluster) {
        cluster.check_replicas(false);
    }

    fn check(cluster: &mut Cluster) {
        for node in cluster.machines.keys() {
            let error_ms = cluster.faults().clock_error_ms(*node);
            cluster.product.clients.ledger.lock().clock_errors.note(error_ms);
        }
        cluster.check_replicas(true);
        cluster.note_whole_partitions();
        if one_in(10) {
            images::compare(cluster);
            check_producers(cluster);
        }
        if cluster.voters.is_none()
            || cluster.machines.values().any(|machine| machine.loss.is_some())
        {
            cluster.product.has_reserve = false;
        } else if !cluster.product.has_reserve
            && let Some(newest) = cluster.newest()
        {
            cluster.product.has_reserve =
                newest.topology().partitions().all(|(_, it)| is_whole(it));
        }
        Storage::check(cluster);
        let mut progress = std::mem::take(&mut cluster.product.progress);
        let mut health = std::mem::take(&mut cluster.product.health);
        progress.check(cluster);
        health.check(cluster);
        (cluster.product.progress, cluster.product.health) = (progress, health);
    }

    fn last_write(_: &Cluster) -> Option<Duration> {
        None
    }

    fn survives_loss(cluster: &Cluster, node: NodeId, loss: Loss) -> bool {
        cluster.product.has_reserve
            && cluster.product.storage.survives_loss(node, loss)
            && cluster.product.clients.plan.min_isr > 1
    }
}

impl Cluster {
    /// Any broker that has all replicas in sync, by its own image, may remove tombstones.
    fn note_whole_partitions(&self) {
        let topologies: Vec<_> = self.running().map(|(_, it)| it.topology()).collect();
        for (place, partition) in &mut self.product.clients.ledger.lock().partitions {
            let is_in_sync = |it: &PartitionRegistration| it.isr.len() == it.replicas.len();
            if topologies.iter().any(|it| registration(it, *place).is_some_and(is_in_sync)) {
                partition.replicated_end = i64::MAX;
            } else if partition.replicated_end == i64::MAX {
                // Records that are in flight may be committed already.
                partition.replicated_end = partition.log.end() + IN_FLIGHT_MAX;
            }
        }
    }

    fn check_replicas(&mut self, is_due: bool) {
        let mut replicas = std::mem::take(&mut self.product.replicas);
        replicas.check(self, is_due);
        self.product.replicas = replicas;
    }

    pub(super) fn node_settings(&self, node: NodeId) -> Settings {
        let machine = &self.machines[&node];
        self.product.clients.plan.settings(
            self.settings,
            (node, &machine.slot, &machine.disk),
            &self.nodes(),
        )
    }

    pub(super) fn any_node(&self) -> Option<NodeId> {
        let running: Vec<_> = self.running().map(|(node, _)| node).collect();
        (!running.is_empty()).then(|| pick(&running))
    }

    /// Sends a request of the admin API to a running node. The answer is `None` after an error.
    pub(super) fn send<E>(&self, node: NodeId, request: E) -> Arc<OnceLock<Option<E::Response>>>
    where
        E: Endpoint<Response: Send + Sync> + Send + Sync + 'static,
    {
        let Some(admin) = self.machines[&node].handle.admin.get().cloned() else {
            // It has only just been started, and its port is still closed.
            return Arc::new(OnceLock::from(None));
        };
        let answer = Arc::new(OnceLock::new());
        let shared = Arc::clone(&answer);
        self.simulator.spawn(node, async move {
            let result = admin.call(request).await;
            let result =
                result.inspect_err(|error| tracing::debug!("the admin API refuses: {error}"));
            shared.get_or_init(|| result.ok());
        });
        answer
    }

    /// The same, and waits for the answer.
    pub(super) fn ask<E>(&mut self, node: NodeId, request: E) -> Option<E::Response>
    where
        E: Endpoint<Response: Send + Sync + Clone> + Send + Sync + 'static,
    {
        let answer = self.send(node, request);
        self.run_until(ADMIN_TIMEOUT, |_| answer.get().is_some());
        answer.get()?.clone()
    }

    /// Starts the process of the clients.
    pub(super) fn start_in_clients<F>(&mut self, main: impl FnOnce(Clients) -> F + Send + 'static)
    where
        F: Future<Output = Result<(), String>> + Send + 'static,
    {
        let clients = self.product.clients.clone();
        self.simulator.start(CLIENTS, |_| async move {
            let _link = clients.network.link(random::uuid());
            main(clients).await
        });
    }

    pub(super) fn start_clients(&mut self) {
        self.product.clients.work = Arc::default();
        self.start_in_clients(Clients::run);
    }

    pub(super) fn stop_clients(&mut self) {
        self.simulator.end(CLIENTS, End::Killed);
        self.product.clients.ledger.lock().end_clients();
        self.product.clients.work.lock().commit_waits_since = None;
    }
}
