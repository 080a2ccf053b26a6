//! The composition of a node: the only module that uses every crate.
//!
//! Order of a start: bind sockets, so that a used port is reported before anything is touched;
//! recover the journal and start the metadata concurrently, which in a cluster takes a majority;
//! check that the metadata is as new as the journal requires; register this incarnation, which
//! raises leader epochs (I2, I10); create and lead partitions; open the object store; start the
//! group coordinator; accept clients. A stop reverses the order.

mod admin;
mod apply_metadata;
mod backup;
mod broker;
pub mod cluster;
mod console;
mod discovery;
mod discovery_reconciler;
mod erasure;
mod last_write;
mod links;
mod maintenance;
mod metering;
mod metrics;
mod predecessor;
mod start_error;
mod tables;

use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use strandline_log::{GroupHook, Journal, JournalOptions, LogError, OsDisk, RecoveryReport};
use strandline_metadata::records::BrokerListener;
use strandline_metadata::{ClusterOptions, Metadata, MetadataOptions, Registration, Reply};
use strandline_protocol::clock::{Clock, Stopwatch, SystemClock};
use strandline_protocol::codec::{StrBytes, Uuid};
use strandline_telemetry::Exporter;
use strandline_tiering::Tier;
use strandline_transport::Link;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::apply_metadata::apply_metadata_changes;
use self::discovery::{Discovery, own_address};
use self::last_write::last_write_ms;
use self::metrics::{
    JournalMetrics, LinkMetrics, OfflinePartitionMetrics, ProcessMetrics, TierMemoryReport,
};
pub use self::start_error::StartError;
use futures::future::OptionFuture;
use strandline_backup::{
    BucketWatch, Drills, FollowedManifests, LastBackup, LineageCheck, RestorePoints, StoredTopics,
    TierMove, UNFINISHED, check_directory,
};
use strandline_link::Links;
use strandline_metrics::Metrics;
use strandline_replica::tier::{BrokerTier, TierInventory, TierMetrics};
use strandline_replica::{
    Applier, AuditTopic, Balancer, BrokerLoads, HighWatermarks, Partitions, Replication,
    TransactionMarkers,
};
use strandline_resources::{MemoryBudget, PoolName, limit_tail_cache, random_id};
use strandline_security::{Audit, AuditLines, Authorizer, check_super_users};
use strandline_settings::Settings;
use strandline_settings::broker_settings::{BROKER_RACK, NODE_ID};
use strandline_settings::own_settings::{
    AUDIT_TOPIC, CLUSTER_ID, CLUSTER_JOIN, CLUSTER_LISTENER, CLUSTER_SLOT, JOURNAL_DIRECT_IO,
    JOURNAL_FILE_SIZE, JOURNAL_PREALLOC, METADATA_RESERVE, METRICS_SERIES_MAX, TIER_READ_ONLY,
    TIME_RESET,
};

use self::discovery_reconciler::DiscoveryReconciler;
use crate::admin::{Access, Readiness};
use crate::api::{Broker, Forwarding};
use crate::diagnostics::Warnings;
use crate::server::{Acceptor, BoundListener, Connections};

/// Maximum length of the Raft log before a snapshot of small metadata, in bytes.
const SNAPSHOT_LOG_BYTES_MAX: u64 = 64 << 20;

/// For running requests and unread responses.
const SHUTDOWN_GRACE_PERIOD: Duration = Duration::from_secs(5);

const TASKS_STOP_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub struct Node {
    broker: Arc<Broker>,
    forwarding: Forwarding,
    listeners: Vec<(String, SocketAddr)>,
    http: admin::HttpPorts,
    /// The links to other brokers, `None` for a broker alone.
    link: Option<Arc<dyn Link>>,
    replication: Option<Arc<Replication>>,
    connections: TaskTracker,
    background: TaskTracker,
    stop_background: CancellationToken,
    stop_tier: watch::Sender<bool>,
    readiness: Readiness,
    services: AdminServices,
}

/// What the admin port offers once the node runs.
#[derive(Debug, Clone, Default)]
struct AdminServices {
    restore_points: Arc<OnceLock<Arc<RestorePoints>>>,
    store: Arc<OnceLock<Arc<strandline_backup::StoreService>>>,
    tier_move: Arc<OnceLock<Arc<TierMove>>>,
    stored_topics: Arc<OnceLock<StoredTopics>>,
    drills: Arc<OnceLock<Arc<Drills>>>,
    bucket: Arc<OnceLock<Arc<BucketWatch>>>,
    lineage: Arc<OnceLock<Arc<LineageCheck>>>,
    links: Arc<OnceLock<Links>>,
    tables: Arc<OnceLock<strandline_tables::Tables>>,
    usage_counters: Arc<OnceLock<Arc<strandline_metering::Counters>>>,
    usage_history: Arc<OnceLock<strandline_metering::History>>,
    console: Arc<OnceLock<strandline_console::Console>>,
}

/// The parts of a node before its [`Broker`] exists.
struct Parts {
    settings: Arc<Settings>,
    clock: Arc<dyn Clock>,
    metrics: Arc<Metrics>,
    exporter: Option<Exporter>,
    memory: MemoryBudget,
    node_id: i32,
    warnings: Warnings,
    inventory: Arc<OnceLock<TierInventory>>,
    /// For the admin port, which is there first.
    admin_metadata: Arc<OnceLock<Metadata>>,
    /// Access control for the admin port.
    admin_access: Arc<OnceLock<Access>>,
    admin_loads: Arc<OnceLock<BrokerLoads>>,
    services: AdminServices,
    /// Runs while the journal writes.
    writing: Arc<Stopwatch>,
}

impl Node {
    /// Starts a node. It serves clients when this returns.
    ///
    /// # Errors
    /// [`StartError`], one line with a hint.
    pub async fn start(settings: Settings, warnings: Warnings) -> Result<Self, StartError> {
        Self::start_with(settings, warnings, None).await
    }

    /// Starts a node with an authorizer, or with the one that the settings ask for.
    ///
    /// # Errors
    /// As [`start`](Self::start).
    pub async fn start_with(
        mut settings: Settings,
        warnings: Warnings,
        authorizer: Option<Arc<dyn Authorizer>>,
    ) -> Result<Self, StartError> {
        check_super_users(&settings).map_err(StartError::Security)?;
        prepare_directory(&settings.data_dir(), settings.get(&TIER_READ_ONLY))?;
        let bound = bind(&settings).await?;
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::default());
        let audit = Audit::open(&settings, Arc::clone(&clock));
        let (audit, audit_lines) = audit.map_err(StartError::Audit)?;
        let discovery = Discovery::open(&settings, Arc::clone(&clock)).await?;
        if let Some(discovery) = &discovery {
            // Boxed: once in the life of a broker, and large.
            Box::pin(discovery.join_cluster(&mut settings)).await?;
        }
        let parts = Parts::new(settings, clock, warnings)?;
        let readiness = Readiness::default();
        let stop_background = CancellationToken::new();
        let (http, admin_state) = parts.start_admin(&bound, &readiness, &stop_background).await?;
        let joined = parts.seek(discovery, &readiness, &stop_background)?;
        let incarnation = random_id();
        let cluster = cluster::listen(&parts.settings, parts.node_id, incarnation, joined)?;
        let link = cluster.as_ref().map(|cluster| Arc::clone(&cluster.link));
        let (metadata, journal, report) = parts.open(incarnation, cluster).await?;
        parts.register(&metadata, &bound, &journal, &report).await?;
        let partitions = Arc::new(Partitions::default());
        let loads = parts.loads(&metadata, &journal, &partitions, link.clone());
        let replication = link.clone().map(|link| {
            let (partitions, clock) = (Arc::clone(&partitions), Arc::clone(&parts.clock));
            let own = (parts.node_id, Arc::clone(&parts.settings));
            Replication::start(own, link, partitions, metadata.clone(), clock, loads.clone())
        });
        let applier = parts.apply(&metadata, &journal, &partitions, replication.clone()).await?;
        let (tier, followed) = parts.open_tier(&metadata).await?;
        let markers = TransactionMarkers::new(parts.node_id, Arc::clone(&partitions), link.clone());
        let high_watermarks =
            HighWatermarks::new(parts.node_id, Arc::clone(&partitions), link.clone());
        let reach = (partitions, markers, high_watermarks);
        let (services, warnings) = (parts.services.clone(), parts.warnings.clone());
        let access = (authorizer, Arc::new(audit));
        let broker = parts.broker(metadata, journal, reach, (tier, link.clone()), access);
        let listeners = bound.iter().map(|b| (b.listener().name.clone(), b.listener().bound));
        let listeners = listeners.collect();
        if let Some(link) = &link {
            broker.metrics.add_source(Box::new(LinkMetrics(Arc::clone(link))));
        }
        let acceptors = listen(bound)?;
        let listener = Arc::clone(acceptors[0].listener());
        let node = Self {
            forwarding: Forwarding { broker: Arc::clone(&broker), listener, link: link.clone() },
            listeners,
            http,
            link,
            replication,
            connections: TaskTracker::new(),
            background: TaskTracker::new(),
            stop_background,
            stop_tier: watch::Sender::new(false),
            readiness,
            services,
            broker,
        };
        node.serve_admin(admin_state);
        node.check_lineage().await;
        node.run(applier, acceptors, warnings);
        node.follow_original(followed).await;
        node.write_audit_topic(audit_lines);
        if node.link.is_some() {
            node.balance(loads);
        }
        Ok(node)
    }

    fn write_audit_topic(&self, lines: Option<AuditLines>) {
        let broker = &self.broker;
        if let Some((name, lines)) = broker.settings.get(&AUDIT_TOPIC).zip(lines) {
            let topic = AuditTopic {
                name,
                metadata: broker.metadata.clone(),
                partitions: Arc::clone(&broker.partitions),
                clock: Arc::clone(&broker.clock),
            };
            self.background.spawn(topic.run(lines, self.stop_background.clone()));
        }
    }

    fn run(&self, applier: Applier, acceptors: Vec<Acceptor>, warnings: Warnings) {
        self.open_console(&acceptors, warnings);
        let broker = &self.broker;
        let (partitions, stop) = (Arc::clone(&broker.partitions), self.stop_background.clone());
        self.background.spawn(apply_metadata_changes(applier, partitions, stop));
        let host = BrokerTier::new(
            Arc::clone(&broker.partitions),
            broker.metadata.clone(),
            Arc::clone(&broker.journal),
            Arc::clone(&broker.clock),
        );
        if let Some(tier) = &broker.tier {
            let metrics = TierMetrics::new(Arc::clone(tier), host.clone());
            broker.metrics.add_source(Box::new(metrics));
        }
        if !broker.is_read_only {
            self.maintain(&host);
            self.link_topics(host);
            self.write_dead_letters();
            self.write_tables();
        }
        self.erase();
        self.report_usage();
        self.export_telemetry();
        let serving = self.forwarding.clone().serve();
        self.background.spawn(self.stop_background.clone().run_until_cancelled_owned(serving));
        let revoking = broker.users.clone().revoke_logins();
        self.background.spawn(self.stop_background.clone().run_until_cancelled_owned(revoking));
        let limiting = limit_tail_cache(Arc::clone(&broker.journal), broker.memory.clone());
        self.background.spawn(self.stop_background.clone().run_until_cancelled_owned(limiting));
        let connections = Arc::new(Connections::default());
        broker.metrics.add_source(Box::new(Arc::clone(&connections)));
        for acceptor in acceptors {
            if let Some(tls) = acceptor.listener().tls.clone() {
                broker.metrics.add_source(Box::new(Arc::clone(&tls)));
                let watching = self.stop_background.clone().run_until_cancelled_owned(tls.watch());
                self.background.spawn(watching);
            }
            self.connections.spawn(acceptor.serve(
                Arc::clone(broker),
                Arc::clone(&connections),
                self.connections.clone(),
                broker.stopping.clone(),
            ));
        }
        let keeping =
            Arc::clone(&broker.gate).close_while_relieved(broker.metadata.refuses_clients());
        self.background.spawn(self.stop_background.clone().run_until_cancelled_owned(keeping));
        self.readiness.set(!broker.is_read_only);
    }

    /// Takes part in moving replicas between brokers.
    fn balance(&self, loads: BrokerLoads) {
        let broker = &self.broker;
        let (settings, metadata) = (Arc::clone(&broker.settings), broker.metadata.clone());
        let balancer = Balancer::new(broker.node_id, settings, metadata, loads.clone());
        self.background.spawn(balancer.run(self.stop_background.clone()));
        let serving = self.stop_background.clone().run_until_cancelled_owned(loads.serve());
        self.background.spawn(serving);
    }

    /// The state of the handlers, for tests and tools in the same process.
    pub fn broker(&self) -> &Arc<Broker> {
        &self.broker
    }

    /// Names and addresses of the bound listeners.
    pub fn listeners(&self) -> &[(String, SocketAddr)] {
        &self.listeners
    }

    /// An address for clients on this machine.
    pub fn bootstrap(&self) -> String {
        reachable(self.listeners[0].1).to_string()
    }

    pub fn ready(&self) -> bool {
        self.readiness.is_ready()
    }

    /// Stops the node: refuses new clients, completes running requests, updates the backup, and seals the
    /// journal, so that the next start is quick. Acknowledged data is durable already.
    pub async fn shutdown(self) {
        self.readiness.set(false);
        let points = self.services.restore_points.get();
        let mut backup = OptionFuture::from(points.map(|points| LastBackup::begin(points))).await;
        if let Some(replication) = &self.replication {
            replication.prepare_controlled_shutdown().await;
            backup.iter_mut().for_each(LastBackup::note_ends);
        }
        self.broker.metadata.controlled_shutdown().await;
        self.broker.stopping.cancel();
        self.connections.close();
        let answered = tokio::time::timeout(SHUTDOWN_GRACE_PERIOD, self.connections.wait()).await;
        if answered.is_err() {
            self.broker.gate.close();
        }
        if tokio::time::timeout(TASKS_STOP_TIMEOUT, self.connections.wait()).await.is_err() {
            tracing::warn!("some connections did not close in time");
        }
        OptionFuture::from(backup.map(LastBackup::finish)).await;
        self.stop_tier.send_replace(true);
        self.stop_background.cancel();
        self.background.close();
        if tokio::time::timeout(TASKS_STOP_TIMEOUT, self.background.wait()).await.is_err() {
            tracing::warn!("some background tasks did not stop in time");
        }
        if let Some(replication) = &self.replication {
            replication.stop().await;
        }
        let journal = Arc::clone(&self.broker.journal);
        let closed = tokio::task::spawn_blocking(move || journal.close()).await;
        match closed {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::error!(%error, "cannot close the journal"),
            Err(error) => tracing::error!(%error, "cannot close the journal"),
        }
        let broker = Arc::clone(&self.broker);
        let _ = tokio::task::spawn_blocking(move || broker.audit.close()).await;
        self.broker.metadata.shutdown().await;
        if let Some(link) = &self.link {
            link.close();
        }
    }
}

/// Replaces `0.0.0.0` and `::`, which clients cannot connect to.
fn reachable(mut address: SocketAddr) -> SocketAddr {
    if address.ip().is_unspecified() {
        address.set_ip([127, 0, 0, 1].into());
    }
    address
}

fn prepare_directory(dir: &Path, is_read_only: bool) -> Result<(), StartError> {
    let failed = |source| StartError::Directory { dir: dir.to_owned(), source };
    if dir.join(UNFINISHED).exists() {
        return Err(StartError::UnfinishedRestore { dir: dir.to_owned() });
    }
    std::fs::create_dir_all(dir).map_err(failed)?;
    let probe = dir.join(".writable");
    std::fs::write(&probe, b"").map_err(failed)?;
    std::fs::remove_file(&probe).map_err(failed)?;
    check_directory(dir, is_read_only).map_err(StartError::Role)
}

async fn bind(settings: &Settings) -> Result<Vec<BoundListener>, StartError> {
    predecessor::wait_for_exit(settings).await;
    let mut bound = Vec::new();
    for address in settings.listeners() {
        let listener = BoundListener::bind(settings, &address).await;
        bound.push(listener.map_err(StartError::Listen)?);
    }
    Ok(bound)
}

/// Accepts clients from now on.
fn listen(bound: Vec<BoundListener>) -> Result<Vec<Acceptor>, StartError> {
    let listening: Result<_, String> = bound.into_iter().map(BoundListener::listen).collect();
    listening.map_err(StartError::Listen)
}

impl Parts {
    fn new(
        settings: Settings,
        clock: Arc<dyn Clock>,
        warnings: Warnings,
    ) -> Result<Self, StartError> {
        let exporter =
            Exporter::new(&settings, Arc::clone(&clock)).map_err(StartError::Telemetry)?;
        let series_max = usize::try_from(settings.get(&METRICS_SERIES_MAX)).unwrap_or(0);
        Ok(Self {
            memory: MemoryBudget::new(settings.memory()),
            node_id: settings.get(&NODE_ID),
            metrics: Arc::new(Metrics::new(series_max)),
            exporter,
            settings: Arc::new(settings),
            clock,
            warnings,
            inventory: Arc::default(),
            admin_metadata: Arc::default(),
            admin_access: Arc::default(),
            admin_loads: Arc::default(),
            services: AdminServices::default(),
            writing: Arc::default(),
        })
    }

    fn loads(
        &self,
        metadata: &Metadata,
        journal: &Arc<Journal>,
        partitions: &Arc<Partitions>,
        link: Option<Arc<dyn Link>>,
    ) -> BrokerLoads {
        let own = (self.node_id, self.settings.data_dir());
        let (journal, partitions) = (Arc::clone(journal), Arc::clone(partitions));
        let loads = BrokerLoads::new(own, metadata.clone(), journal, partitions, link);
        // The node starts once, so the cell is empty.
        let _ = self.admin_loads.set(loads.clone());
        loads
    }

    /// Where other brokers may be. If that is in a store, this broker maintains it as long as it
    /// runs.
    fn seek(
        &self,
        store: Option<Discovery>,
        readiness: &Readiness,
        stop: &CancellationToken,
    ) -> Result<watch::Receiver<Vec<String>>, StartError> {
        let join = watch::Sender::new(self.settings.get(&CLUSTER_JOIN));
        let joined = join.subscribe();
        if let Some(store) = store {
            let (settings, metadata) = (&self.settings, &self.admin_metadata);
            let mut reconciler =
                DiscoveryReconciler::new(store, Arc::clone(settings), Arc::clone(metadata))?;
            reconciler.inventory = Arc::clone(&self.inventory);
            let reconciler = reconciler.run(join, readiness.clone());
            tokio::spawn(stop.clone().run_until_cancelled_owned(reconciler));
        }
        Ok(joined)
    }

    /// Opens metadata and journal concurrently.
    async fn open(
        &self,
        incarnation: Uuid,
        cluster: Option<ClusterOptions>,
    ) -> Result<(Metadata, Arc<Journal>, RecoveryReport), StartError> {
        let settings = &self.settings;
        let dir = settings.data_dir();
        let cluster_id = settings.get(&CLUSTER_ID);
        let cluster_id = cluster_id.map(|id| id.parse()).transpose();
        let cluster_id = cluster_id.map_err(|_| StartError::ClusterId)?;
        // Log, snapshot and the space for the next one fit into the reserve.
        let reserve = u64::try_from(settings.get(&METADATA_RESERVE)).unwrap_or(0);
        let metadata_options = MetadataOptions {
            cluster_id,
            initial_level: cluster::initial_level(settings),
            snapshot_log_bytes: (reserve / 4).min(SNAPSHOT_LOG_BYTES_MAX),
            reset_time: settings.get(&TIME_RESET),
            written_ms: last_write_ms(&dir),
            journal_writing: Arc::clone(&self.writing),
            cluster,
            ..MetadataOptions::new(dir.join("metadata"), self.node_id, incarnation)
        };
        let journal_options = JournalOptions {
            durable_sequence: Arc::clone(&metadata_options.journal_sequence),
            writing: Arc::clone(&self.writing),
            ..self.journal_options()
        };
        let clock = Arc::clone(&self.clock);
        let opening = tokio::task::spawn_blocking(move || {
            Journal::open(Arc::new(OsDisk), clock, journal_options)
        });
        let metadata = Metadata::start(metadata_options, Arc::clone(&self.clock));
        let (metadata, opened) = tokio::join!(metadata, opening);
        let opened = opened.map_err(|e| StartError::Panicked(e.to_string()))?;
        let (journal, report) = opened?;
        let metadata = metadata?;
        // The metadata is opened once, so the cell is empty.
        let _ = self.admin_metadata.set(metadata.clone());
        // (I21) Deleted data must not reappear.
        let (needed, has) = (journal.applied_metadata_index(), metadata.applied_index());
        if has < needed {
            return Err(StartError::MetadataBehind { needed, has });
        }
        self.metrics.add_source(Box::new(JournalMetrics::new(
            Arc::clone(&journal),
            &self.memory,
            dir,
        )));
        self.metrics.add_source(Box::new(ProcessMetrics::new(&*self.clock)));
        Ok((metadata, journal, report))
    }

    fn journal_options(&self) -> JournalOptions {
        let bytes = |pool| usize::try_from(self.memory.pool(pool).limit()).unwrap_or(usize::MAX);
        let setting = |value: i64| u64::try_from(value).unwrap_or(0);
        let settings = &self.settings;
        let groups = self.metrics.journal_groups.clone();
        JournalOptions {
            group_written: GroupHook::new(move |bytes, took| groups.written(bytes, took)),
            direct_io: settings.get(&JOURNAL_DIRECT_IO),
            file_size_bytes: settings.get(&JOURNAL_FILE_SIZE).map_or(0, setting),
            prealloc_bytes: setting(settings.get(&JOURNAL_PREALLOC)),
            tail_cache_bytes: bytes(PoolName::TailCache),
            pending_bytes_max: bytes(PoolName::Requests) + bytes(PoolName::SmallRequests),
            metadata_reserve_bytes: setting(settings.get(&METADATA_RESERVE)),
            ..JournalOptions::new(settings.data_dir().join("journal"))
        }
    }

    async fn register(
        &self,
        metadata: &Metadata,
        bound: &[BoundListener],
        journal: &Journal,
        report: &RecoveryReport,
    ) -> Result<(), StartError> {
        let is_unnamed = |bound: &&BoundListener| {
            bound.listener().advertised.is_none() && bound.listener().bound.ip().is_unspecified()
        };
        let in_cluster = self.settings.get(&CLUSTER_LISTENER).is_some();
        let own = in_cluster.then(own_address).flatten();
        if in_cluster
            && own.is_none()
            && let Some(bound) = bound.iter().find(is_unnamed)
        {
            return Err(StartError::Cluster(format!(
                "listener {} binds to every interface, and this machine has no default route to \
                 derive its address from: set advertised.listeners to the address that the other \
                 brokers should give to clients",
                bound.listener().name
            )));
        }
        let listener = |bound: &BoundListener| {
            let listener = bound.listener();
            let mut local = listener.bound;
            match own {
                Some(own) if local.ip().is_unspecified() => local.set_ip(own),
                _ => local = reachable(local),
            }
            let address = listener.advertised_to(local);
            BrokerListener {
                name: listener.name.as_str().into(),
                host: address.host.into(),
                port: address.port.into(),
                security_protocol: listener.security_protocol.code(),
            }
        };
        let rack = self.settings.get(&BROKER_RACK).map(StrBytes::from);
        let listeners = bound.iter().map(listener).collect();
        let registration = Registration {
            rack,
            slot: self.settings.get(&CLUSTER_SLOT).map(StrBytes::from).unwrap_or_default(),
            listeners,
            journal_id: Uuid(journal.id().0),
            journal_sequence: report.last_sequence,
            journal_damaged: report.is_damaged(),
            data_directory: strandline_replica::tier::directory_id(&self.settings.data_dir()),
        };
        let registered = metadata.register(registration).await.map_err(StartError::Register)?;
        if registered == Reply::OlderData {
            tracing::warn!(
                dir = %self.settings.data_dir().display(),
                "the data directory is an older copy: this broker leaves every ISR and copies \
                 the missing records from the other brokers"
            );
        }
        Ok(())
    }

    async fn apply(
        &self,
        metadata: &Metadata,
        journal: &Arc<Journal>,
        partitions: &Arc<Partitions>,
        replication: Option<Arc<Replication>>,
    ) -> Result<Applier, StartError> {
        self.open_usage(metadata);
        let applier = Applier::new(
            Arc::clone(&self.settings),
            self.node_id,
            metadata.clone(),
            Arc::clone(journal),
            Arc::clone(partitions),
            Arc::clone(&self.metrics),
        )
        .with_replication(replication);
        self.metrics.add_source(Box::new(Arc::clone(partitions)));
        let (metadata, partitions) = (metadata.clone(), Arc::clone(partitions));
        self.metrics.add_source(Box::new(OfflinePartitionMetrics { metadata, partitions }));
        let starting = tokio::task::spawn_blocking(move || {
            let mut applier = applier;
            let started = applier.start();
            (applier, started)
        });
        let (applier, started) = starting.await.map_err(|e| StartError::Panicked(e.to_string()))?;
        match started {
            // Something else took the disk's last space. It is tried again while clients are served.
            Err(LogError::NoSpace) => {
                tracing::error!("not enough disk space to apply all metadata changes");
                Ok(applier)
            }
            started => Ok(started.map(|()| applier)?),
        }
    }

    async fn open_tier(
        &self,
        metadata: &Metadata,
    ) -> Result<(Option<Arc<Tier>>, Option<Arc<FollowedManifests>>), StartError> {
        let followed = self.settings.get(&TIER_READ_ONLY).then(Arc::<FollowedManifests>::default);
        let bytes = |pool| usize::try_from(self.memory.pool(pool).limit()).unwrap_or(usize::MAX);
        let tier = strandline_replica::tier::open(
            &self.settings,
            metadata,
            Arc::clone(&self.clock),
            bytes(PoolName::ChunkCache),
            bytes(PoolName::ReadAhead),
            followed.clone().map(|manifests| manifests as _),
        )
        .await?;
        if let Some(tier) = &tier {
            let memory = TierMemoryReport::new(Arc::clone(tier), &self.memory);
            self.metrics.add_source(Box::new(memory));
            let inventory = TierInventory::new(metadata.clone(), Arc::clone(tier));
            // The tier is opened once, so the cell is empty.
            let _ = self.inventory.set(inventory);
        }
        Ok((tier, followed))
    }
}
