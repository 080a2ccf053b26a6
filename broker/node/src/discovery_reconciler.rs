//! Restores missing discovery objects in the object store.
//!
//! These objects may be deleted, for example by a lifecycle rule. New brokers would then create a
//! second cluster, or take the ids of other brokers. Every member therefore checks the store for as
//! long as it runs, and restores what is missing.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use object_store::PutMode;
use strandline_protocol::Uuid;
use strandline_settings::Settings;
use strandline_supervisor::{Job, JobSpec, Supervisor};
use strandline_transport::Authority;
use tokio::sync::watch;

use crate::StartError;
use crate::cluster::{advertised_address, certificates_dir, open_certificates};
use crate::discovery::{Discovery, node_key};
use crate::stages::{Readiness, Stages};

/// Time between two checks of the authority. A broker that founds a cluster waits longer.
pub(crate) const INTERVAL: Duration = Duration::from_secs(3);

/// The list of brokers is compared in every 20th round only: a store may charge ten times more for it.
const NODES_EVERY: u32 = 20;

/// Initial interval between searches for other brokers while this one starts.
const JOIN_INTERVAL_MIN: Duration = Duration::from_millis(250);

const JOB: JobSpec = JobSpec::new("discovery", "Brokers that join may not find this cluster.");

#[derive(Debug)]
pub(crate) struct DiscoveryReconciler {
    store: Discovery,
    settings: Arc<Settings>,
    cluster_id: Uuid,
    node: u64,
    stages: Arc<Stages>,
    /// All brokers that were ever seen, with the address of those that are members.
    nodes: BTreeMap<u64, String>,
}

impl DiscoveryReconciler {
    /// # Errors
    /// If this broker has no certificate.
    pub(crate) fn new(
        store: Discovery,
        settings: Arc<Settings>,
        stages: Arc<Stages>,
    ) -> Result<Self, StartError> {
        let own = open_certificates(&settings)?;
        let (cluster_id, node) = (own.cluster_id(), own.node());
        Ok(Self { store, settings, cluster_id, node, stages, nodes: BTreeMap::new() })
    }

    /// Runs as long as the broker. While it starts, `join` gets the addresses of the others.
    pub(crate) fn start(
        self,
        join: watch::Sender<Vec<String>>,
        readiness: Readiness,
        supervisor: &Supervisor,
    ) {
        supervisor.spawn_job(JOB, |job| self.run(join, readiness, job));
    }

    async fn run(mut self, join: watch::Sender<Vec<String>>, readiness: Readiness, job: Job) {
        let (mut rounds, mut last, mut seek) = (0, String::new(), JOIN_INTERVAL_MIN);
        loop {
            let problem = match job.attempt(self.reconcile(rounds == 0)).await {
                Ok(()) => String::new(),
                Err(error) => error.to_string(),
            };
            // Tried again at once.
            let is_kept = problem.is_empty();
            if !is_kept && problem != last {
                tracing::warn!("brokers that join may not find this cluster: {problem}");
            }
            last = problem;
            if readiness.is_ready() {
                rounds = if is_kept { (rounds + 1) % NODES_EVERY } else { 0 };
                tokio::time::sleep(INTERVAL).await;
            } else {
                let others = self.nodes.iter().filter(|(node, _)| **node != self.node);
                let others = others.map(|(_, address)| address.clone());
                let others: Vec<String> = others.filter(|address| !address.is_empty()).collect();
                join.send_if_modified(|known| {
                    let is_new = !others.is_empty() && *known != others;
                    if is_new {
                        *known = others;
                    }
                    is_new
                });
                tokio::time::sleep(seek).await;
                seek = (seek * 5 / 4).min(INTERVAL);
            }
        }
    }

    /// Restores what is missing in the store. Whether a broker is missing is looked up only with `nodes`.
    pub(crate) async fn reconcile(&mut self, nodes: bool) -> Result<(), StartError> {
        let dir = certificates_dir(&self.settings);
        let founded = self.store.authority().await?;
        if let Some(founded) = &founded {
            let found = founded.authority.cluster_id();
            if found != self.cluster_id {
                return Err(StartError::Cluster(format!(
                    "{} belongs to another cluster, {found}. Give each cluster its own prefix in cluster.join",
                    self.store.url
                )));
            }
            if founded.authority.has_issued(&dir) {
                founded.authority.keep(&dir)?;
            } else if let Ok(own) = Authority::open(&dir)
                && let Ok(serving) = self.stages.serving()
                && let Some(inventory) = &serving.replicas.inventory
                && Box::pin(inventory.is_own()).await
            {
                // A restore takes the object store first, so `tier adopt` has undone that one.
                self.store.take_over(self.node, &own).await?;
                tracing::warn!("took {} back from a restored cluster", self.store.url);
                return self.reconcile_nodes().await;
            }
        }
        if nodes || founded.is_none() {
            self.reconcile_nodes().await?;
        }
        if founded.is_none() {
            let authority = Authority::open(&dir)?;
            // Last, because brokers that join wait for it. Another member may be first.
            if self.store.put_authority(self.node, &authority, PutMode::Create).await? {
                tracing::warn!(
                    "restored the cluster's discovery objects in {}: they had been deleted",
                    self.store.url
                );
            }
        }
        Ok(())
    }

    /// Stores where this broker is, and every other one that the store has lost.
    async fn reconcile_nodes(&mut self) -> Result<(), StartError> {
        let own = advertised_address(&self.settings)?;
        if self.store.read(&node_key(self.node)).await?.as_ref() != Some(&own) {
            self.store.put_node(self.node, &own).await?;
        }
        let members = self.stages.joined().map(|it| it.metadata.addresses()).unwrap_or_default();
        let listed = self.store.nodes().await?;
        for node in listed.iter().filter(|node| !members.contains_key(node)) {
            let address = self.store.read(&node_key(*node)).await?;
            self.nodes.insert(*node, address.unwrap_or_default());
        }
        self.nodes.extend(members);
        self.nodes.insert(self.node, own);
        for (node, address) in self.nodes.iter().filter(|(node, _)| !listed.contains(node)) {
            // Also without an address: the id must not be used again.
            self.store.create(node_key(*node).as_ref(), address.clone()).await?;
        }
        Ok(())
    }
}
