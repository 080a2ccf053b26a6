//! The second stage: the node is in its metadata group, and has recovered its journal.

use std::sync::Arc;

use strandline_broker::server::BoundListener;
use strandline_health::{HealthMonitor, HealthOptions};
use strandline_log::{GroupHook, Journal, JournalOptions, RecoveryReport};
use strandline_metadata::records::BrokerListener;
use strandline_metadata::{ClusterOptions, Metadata, MetadataOptions, Registration, Reply};
use strandline_protocol::codec::{StrBytes, Uuid};
use strandline_resources::{Descriptors, PoolName, random_id};
use strandline_security::{AclAuthorizer, AllowAll, Audit, Authorizer, Inspecting, Users};
use strandline_settings::broker_settings::BROKER_RACK;
use strandline_settings::own_settings::{
    CLUSTER_ID, CLUSTER_JOIN, CLUSTER_LISTENER, CLUSTER_SLOT, JOURNAL_DIRECT_IO, JOURNAL_FILE_SIZE,
    JOURNAL_PREALLOC, METADATA_RESERVE, TIME_RESET,
};
use strandline_supervisor::Phase;
use strandline_supervisor::host::spawn_blocking;
use strandline_transport::Link;
use tokio::sync::watch;

use super::{Process, reachable};
use crate::discovery::{Discovery, own_address};
use crate::discovery_reconciler::DiscoveryReconciler;
use crate::ignored_denials::IgnoredDenials;
use crate::metrics::{JournalMetrics, LinkMetrics};
use crate::own_health::OwnHealth;
use crate::{StartError, cluster};

/// Maximum length of the Raft log before a snapshot of small metadata, in bytes.
const SNAPSHOT_LOG_BYTES_MAX: u64 = 64 << 20;

/// The first journal file is filled before the broker is ready, so it is small.
const FIRST_FILE_BYTES_MAX: u64 = 16 << 20;

/// The footers of about 420,000 runs.
const FOOTER_CACHE_BYTES_MIN: usize = 16 << 20;

#[derive(Debug)]
pub(crate) struct Joined {
    pub(crate) metadata: Metadata,
    pub(crate) journal: Arc<Journal>,
    recovery: RecoveryReport,
    /// The links to other brokers, `None` for a standalone broker.
    pub(crate) link: Option<Arc<dyn Link>>,
    pub(crate) access: Access,
    pub(crate) health: HealthMonitor,
}

/// Decides about users and their rights.
#[derive(Debug)]
pub(crate) struct Access {
    pub(crate) users: Users,
    pub(crate) authorizer: Arc<dyn Authorizer>,
    pub(crate) audit: Arc<Audit>,
}

impl Joined {
    /// Without an `authorizer`, it uses the one that the settings ask for.
    pub(crate) async fn start(
        process: &Arc<Process>,
        discovery: Option<Discovery>,
        authorizer: Option<Arc<dyn Authorizer>>,
        audit: Audit,
        migrates: bool,
    ) -> Result<Arc<Self>, StartError> {
        let Process { settings, metrics, supervisor, .. } = &**process;
        let join = watch::Sender::new(settings.get(&CLUSTER_JOIN));
        let (others, incarnation) = (join.subscribe(), random_id());
        if let Some(store) = discovery {
            let stages = Arc::clone(&process.stages);
            let reconciler = DiscoveryReconciler::new(store, Arc::clone(settings), stages)?;
            reconciler.start(join, process.readiness.clone(), supervisor);
        }
        let cluster = cluster::options(process, incarnation, others, migrates)?;
        let link = cluster.as_ref().map(|cluster| Arc::clone(&cluster.link));
        let (metadata, journal, recovery) = open(process, incarnation, cluster, migrates).await?;
        for tls in process.tls.all() {
            let following = tls.follow_registrations(metadata.clone());
            supervisor.spawn("registered_certificates", Phase::Background, following);
        }
        let authorizer = authorizer.unwrap_or_else(|| {
            let rules = AclAuthorizer::from_settings(settings, &metadata);
            rules.map_or_else(|| Arc::new(AllowAll) as _, |rules| Arc::new(rules) as _)
        });
        let authorizer = Arc::new(Inspecting(authorizer));
        let users = Users::new(metadata.clone(), Arc::clone(&process.clock), settings);
        let access = Access { users, authorizer, audit: Arc::new(audit) };
        let health = HealthMonitor::start(HealthOptions {
            metadata: metadata.clone(),
            settings: Arc::clone(settings),
            supervisor: supervisor.clone(),
            link: link.clone(),
        });
        health.add(Arc::new(IgnoredDenials::new(Arc::clone(process), metadata.clone())));
        health.add(Arc::new(OwnHealth::new(Arc::clone(process), Arc::clone(&access.audit))));
        let sizes = JournalMetrics::new(Arc::clone(&journal), &process.memory);
        metrics.add_source(Box::new(sizes));
        metrics.add_source(Box::new(health.clone()));
        access.audit.metrics().into_iter().for_each(|source| metrics.add_source(source));
        link.iter().for_each(|link| metrics.add_source(Box::new(LinkMetrics(Arc::clone(link)))));
        let joined = Self { metadata, journal, recovery, link, access, health };
        Ok(Arc::clone(process.stages.joined.get_or_init(|| Arc::new(joined))))
    }

    pub(super) async fn register(
        &self,
        process: &Process,
        bound: &[BoundListener],
    ) -> Result<(), StartError> {
        let settings = &process.settings;
        let is_unnamed = |bound: &&BoundListener| {
            bound.listener().advertised.is_none() && bound.listener().bound.ip().is_unspecified()
        };
        let in_cluster = settings.get(&CLUSTER_LISTENER).is_some();
        let own =
            (in_cluster && bound.iter().any(|it| is_unnamed(&it))).then(own_address).flatten();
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
        let rack = settings.get(&BROKER_RACK).map(StrBytes::from);
        let listeners = bound.iter().map(listener).collect();
        let registration = Registration {
            rack,
            slot: settings.get(&CLUSTER_SLOT).map(StrBytes::from).unwrap_or_default(),
            listeners,
            journal_id: Uuid(self.journal.id().0),
            journal_sequence: self.recovery.last_sequence,
            journal_damaged: self.recovery.is_damaged(),
            data_directory: process.directory.id,
        };
        let registered =
            self.metadata.register(registration).await.map_err(StartError::Register)?;
        if registered == Reply::OlderData {
            tracing::warn!(
                dir = %settings.data_dir().display(),
                "the data directory is an older copy: this broker leaves every ISR and copies \
                 the missing records from the other brokers"
            );
        }
        Ok(())
    }

    /// Seals the journal and leaves the metadata group, after all jobs have stopped.
    pub(crate) async fn close(&self) {
        let (journal, audit) = (Arc::clone(&self.journal), Arc::clone(&self.access.audit));
        let closing = spawn_blocking(move || {
            if let Err(error) = journal.close() {
                tracing::error!(%error, "cannot close the journal");
            }
            audit.close();
        });
        // A panic has been logged.
        drop(closing.await);
        self.metadata.shutdown().await;
        self.link.iter().for_each(|link| link.close());
    }
}

/// Opens metadata and journal concurrently.
async fn open(
    process: &Process,
    incarnation: Uuid,
    cluster: Option<ClusterOptions>,
    migrates: bool,
) -> Result<(Metadata, Arc<Journal>, RecoveryReport), StartError> {
    let (settings, dir) = (&process.settings, process.settings.data_dir());
    let cluster_id = settings.get(&CLUSTER_ID).map(|id| id.parse()).transpose();
    let bytes = |value: i64| u64::try_from(value).unwrap_or(0);
    let reserve = bytes(settings.get(&METADATA_RESERVE));
    let metadata_options = MetadataOptions {
        cluster_id: cluster_id.map_err(|_| StartError::ClusterId)?,
        initial_level: cluster::initial_level(settings),
        migrates,
        // Log, snapshot and the space for the next one fit into the reserve.
        snapshot_log_bytes: (reserve / 4).min(SNAPSHOT_LOG_BYTES_MAX),
        reset_time: settings.get(&TIME_RESET),
        written_ms: process.directory.last_write_ms,
        journal_writing: Arc::clone(&process.writing),
        cluster,
        ..MetadataOptions::new(dir.join("metadata"), process.node_id, incarnation)
    };
    let groups = process.metrics.journal_groups.clone();
    let prealloc_bytes = bytes(settings.get(&JOURNAL_PREALLOC));
    let journal_options = JournalOptions {
        durable_sequence: Arc::clone(&metadata_options.journal_sequence),
        writing: Arc::clone(&process.writing),
        group_written: GroupHook::new(move |bytes, took| groups.written(bytes, took)),
        direct_io: settings.get(&JOURNAL_DIRECT_IO) && cfg!(target_os = "linux"),
        file_size_bytes: settings.get(&JOURNAL_FILE_SIZE).map_or(0, bytes),
        prealloc_bytes,
        first_file_size_bytes: (prealloc_bytes / 4).min(FIRST_FILE_BYTES_MAX),
        tail_cache_bytes: process.pool_bytes(PoolName::TailCache),
        footer_cache_bytes: process.pool_bytes(PoolName::Indexes).max(FOOTER_CACHE_BYTES_MIN),
        pending_bytes_max: process.pool_bytes(PoolName::Requests)
            + process.pool_bytes(PoolName::SmallRequests),
        producer_bytes_max: process.pool_bytes(PoolName::Producers),
        metadata_reserve_bytes: reserve,
        open_files_max: Descriptors::of(settings).journal_files,
        ..JournalOptions::new(dir.join("journal"))
    };
    let environment = Arc::clone(&process.environment);
    let metadata_options = environment.metadata_options(metadata_options);
    let opening = spawn_blocking(move || {
        environment.open_journal(environment.journal_options(journal_options))
    });
    let metadata = Metadata::start(metadata_options, Arc::clone(&process.clock));
    let (metadata, opened) = tokio::join!(metadata, opening);
    let (journal, report) = opened.map_err(|error| StartError::Panicked(error.to_string()))??;
    let metadata = metadata?;
    // (I21) Deleted data must not reappear.
    let (needed, has) = (journal.applied_metadata_index(), metadata.applied_index());
    if has < needed {
        return Err(StartError::MetadataBehind { needed, has });
    }
    Ok((metadata, journal, report))
}
