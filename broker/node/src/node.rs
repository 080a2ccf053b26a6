//! A running node: its start, its addresses and its stop.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::OptionFuture;
use strandline_backup::LastBackup;
use strandline_broker::api::Broker;
use strandline_broker::server::{BoundListener, Server};
use strandline_coordinator::GroupCoordinator;
use strandline_log::Journal;
use strandline_metadata::Metadata;
use strandline_metrics::Metrics;
use strandline_replica::Partitions;
use strandline_resources::MemoryBudget;
use strandline_security::{Audit, Authorizer, check_super_users};
use strandline_settings::Settings;
use strandline_supervisor::Phase;
use strandline_telemetry::Exporter;

use crate::diagnostics::Warnings;
use crate::discovery::Discovery;
use crate::http::HttpPorts;
use crate::stages::{
    Joined, Outputs, Process, Replicas, Serving, StoreServices, prepare_directory, reachable,
};
use crate::tenant_endpoint::check_tenant_listener;
use crate::{Environment, StartError, System, cluster};

/// How long the jobs of one phase may take to stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub struct Node {
    process: Arc<Process>,
    joined: Arc<Joined>,
    serving: Arc<Serving>,
    server: Server,
    listeners: Vec<(String, SocketAddr)>,
    http: HttpPorts,
}

/// Parts of a node, for tests and tools in the same process.
#[derive(Debug)]
pub struct Internals<'a> {
    pub node_id: i32,
    pub settings: &'a Settings,
    pub metrics: &'a Metrics,
    pub memory: &'a MemoryBudget,
    pub metadata: &'a Metadata,
    pub journal: &'a Arc<Journal>,
    pub partitions: &'a Partitions,
    pub groups: &'a GroupCoordinator,
    pub handlers: &'a Arc<Broker>,
}

impl Node {
    /// Starts a node. It serves clients when this returns.
    ///
    /// # Errors
    /// [`StartError`], one line with a hint.
    pub async fn start(settings: Settings, warnings: Warnings) -> Result<Self, StartError> {
        Self::start_in(Arc::new(System::default()), settings, warnings, None).await
    }

    /// Starts a node in `environment`, with an authorizer or with the one that the settings ask for.
    ///
    /// # Errors
    /// As [`start`](Self::start).
    pub async fn start_in(
        environment: Arc<dyn Environment>,
        mut settings: Settings,
        warnings: Warnings,
        authorizer: Option<Arc<dyn Authorizer>>,
    ) -> Result<Self, StartError> {
        check_super_users(&settings).map_err(StartError::Security)?;
        check_tenant_listener(&settings)?;
        prepare_directory(&settings)?;
        let (mut bound, clock) = (environment.bind(&settings).await?, environment.clock());
        // After the previous process has exited, and before anything is written.
        let migrates = cluster::must_migrate(&settings)?;
        let audit = Audit::open(&settings, Arc::clone(&clock));
        let (audit, audit_lines) = audit.map_err(StartError::Audit)?;
        let discovery = Discovery::open(&settings, Arc::clone(&clock)).await?;
        if let Some(discovery) = &discovery {
            // Boxed: once in the life of a broker, and large.
            Box::pin(discovery.join_cluster(&mut settings)).await?;
            bound.iter_mut().for_each(|bound| bound.advertise(&settings));
        }
        let exporter = Exporter::new(&settings, clock).map_err(StartError::Telemetry)?;
        let outputs = Outputs { audit_lines, exporter };
        let process = Process::new(settings, environment, warnings);
        bound.iter().flat_map(|it| &it.listener().tls).for_each(|tls| process.tls.add(tls));
        let authenticators = bound.iter().filter_map(|it| it.listener().authenticator.clone());
        process.authenticators.lock().extend(authenticators);
        let http = HttpPorts::open(&process, &bound).await?;
        let joined =
            Box::pin(Joined::start(&process, discovery, authorizer, audit, migrates)).await?;
        let replicas = Box::pin(Replicas::start(&process, &joined, &bound)).await?;
        let store = StoreServices::start(&process, &joined, &replicas).await;
        let listeners = bound.iter().map(|it| (it.listener().name.clone(), it.listener().bound));
        let listeners = listeners.collect();
        let acceptors: Result<Vec<_>, _> = bound.into_iter().map(BoundListener::listen).collect();
        let acceptors = acceptors.map_err(StartError::Listen)?;
        let serving = Serving::start(&process, &joined, replicas, store, &acceptors, outputs);
        if let Some(port) = http.admin_port() {
            serving.broker().admin_port.get_or_init(|| port);
        }
        let server = Server::start(Arc::clone(serving.broker()), acceptors, &process.supervisor);
        Box::pin(serving.replicas.follow_original(&process, &joined)).await?;
        process.readiness.set(true);
        Ok(Self { process, joined, serving, server, listeners, http })
    }

    pub fn broker(&self) -> Internals<'_> {
        Internals {
            node_id: self.process.node_id,
            settings: &self.process.settings,
            metrics: &self.process.metrics,
            memory: &self.process.memory,
            metadata: &self.joined.metadata,
            journal: &self.joined.journal,
            partitions: &self.serving.replicas.partitions,
            groups: &self.serving.broker().groups,
            handlers: self.serving.broker(),
        }
    }

    /// Serves the clients of all listeners.
    pub fn server(&self) -> &Server {
        &self.server
    }

    /// The admin API with the rights of whoever can read the data directory.
    pub fn owner(&self) -> strandline_admin_api::Client {
        crate::http::owner(&self.process)
    }

    /// Names and addresses of the bound listeners.
    pub fn listeners(&self) -> &[(String, SocketAddr)] {
        &self.listeners
    }

    /// An address for clients on this machine.
    pub fn bootstrap(&self) -> String {
        reachable(self.listeners[0].1).to_string()
    }

    /// The address of the admin port, `-` if there is none.
    pub fn admin(&self) -> String {
        self.http.admin()
    }

    /// The URL of the schema registry, `-` if there is no port for it.
    pub fn registry(&self) -> String {
        self.http.registry()
    }

    /// The URL for records over HTTP, `-` if there is no port for them.
    pub fn http(&self) -> &str {
        self.http.records()
    }

    /// Stops the node: refuses new clients, completes running requests, updates the backup, and seals the
    /// journal, so that the next start is quick. Acknowledged data is durable already.
    pub async fn shutdown(self) {
        let Self { process, joined, serving, server, .. } = self;
        process.readiness.set(false);
        serving.replicas.replication.iter().for_each(|replication| replication.announce_stop());
        let points = serving.store.as_ref().map(|store| LastBackup::begin(&store.restore_points));
        let mut backup = OptionFuture::from(points).await;
        if let Some(replication) = &serving.replicas.replication {
            replication.prepare_controlled_shutdown().await;
            backup.iter_mut().for_each(LastBackup::note_ends);
        }
        joined.metadata.controlled_shutdown().await;
        process.supervisor.stop(Phase::Clients, STOP_TIMEOUT).await;
        server.drain().await;
        OptionFuture::from(backup.map(LastBackup::finish)).await;
        process.supervisor.stop(Phase::Background, STOP_TIMEOUT).await;
        process.supervisor.stop(Phase::Replication, STOP_TIMEOUT).await;
        joined.close().await;
    }
}
