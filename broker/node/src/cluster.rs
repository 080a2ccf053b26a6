//! The links of this broker to the others.

use std::net::{SocketAddr, ToSocketAddrs as _};
use std::path::PathBuf;
use std::sync::Arc;

use strandline_metadata::records::ScramCredentialRecord;
use strandline_metadata::{
    ClusterOptions, Metadata, MetadataError, MetadataOptions, Outdated, RaftTimers, Registration,
    level, outdated,
};
use strandline_protocol::Uuid;
use strandline_protocol::clock::SystemClock;
use strandline_resources::random_id;
use strandline_security::alteration;
use strandline_settings::broker_settings::{
    BROKER_HEARTBEAT_INTERVAL_MS, BROKER_SESSION_TIMEOUT_MS, NODE_ID,
};
use strandline_settings::own_settings::{
    CLUSTER_ADVERTISED, CLUSTER_CERTIFICATES, CLUSTER_LISTENER, CLUSTER_REPLICATION_CONNECTIONS,
    METADATA_INITIAL_LEVEL, METADATA_MIGRATE, METADATA_VOTERS,
};
use strandline_settings::{Settings, split_host_port};
use strandline_transport::{
    AUTHORITY_FILE, Authority, Certificates, Identity, Link as _, LinkError, QuicLink, QuicOptions,
};
use tokio::sync::watch;

use crate::StartError;
use crate::discovery::{Discovery, own_address};
use crate::stages::Process;

/// The directory with the certificates of this broker.
#[must_use]
pub fn certificates_dir(settings: &Settings) -> PathBuf {
    let dir = settings.get(&CLUSTER_CERTIFICATES).map(PathBuf::from);
    dir.unwrap_or_else(|| settings.data_dir().join("certificates"))
}

/// Makes a cluster of the broker with these settings, so that others can join it: a new one if its data directory is
/// empty. Creates the authority that issues certificates, and the certificate of this broker, and sets the passwords of
/// `users`. Returns the id of the cluster.
///
/// # Errors
/// If the broker runs, its directories cannot be written, or `cluster.join` names the store of another cluster.
pub async fn init(
    settings: &Settings,
    users: Vec<ScramCredentialRecord>,
) -> Result<Uuid, StartError> {
    let (node, authority) = certify(settings, users).await?;
    if let Some(discovery) = Discovery::open(settings, Arc::new(SystemClock::default())).await? {
        discovery.publish(node, &authority).await?;
    }
    Ok(authority.cluster_id())
}

/// The cluster whose brokers have met in the store that `cluster.join` names.
///
/// # Errors
/// If the store cannot be used.
pub async fn joined_cluster(settings: &Settings) -> Result<Option<Uuid>, StartError> {
    let Some(discovery) = Discovery::open(settings, Arc::new(SystemClock::default())).await? else {
        return Ok(None);
    };
    Ok(discovery.authority().await?.map(|founded| founded.authority.cluster_id()))
}

/// As [`init`], for a restored data directory. New brokers that look for the former cluster in the
/// store of `cluster.join` find this broker instead.
///
/// # Errors
/// If the directories cannot be written, or the store cannot be used.
pub async fn init_restored(settings: &Settings) -> Result<(), StartError> {
    let (node, authority) = certify(settings, Vec::new()).await?;
    match Discovery::open(settings, Arc::new(SystemClock::default())).await? {
        Some(discovery) => discovery.take_over(node, &authority).await,
        None => Ok(()),
    }
}

/// The object in the store of `cluster.join` which records that a restore is done.
#[derive(Debug)]
pub struct RestoreRecord {
    store: Discovery,
    key: String,
}

impl RestoreRecord {
    /// # Errors
    /// If `cluster.join` names no store, or the store cannot be used.
    pub async fn open(settings: &Settings, id: &str) -> Result<Self, StartError> {
        let store = Discovery::open(settings, Arc::new(SystemClock::default())).await?;
        let missing = || StartError::Cluster("cluster.join must name an object store".to_owned());
        Ok(Self { store: store.ok_or_else(missing)?, key: format!("restores/{id}") })
    }

    /// # Errors
    /// If the store cannot be used.
    pub async fn exists(&self) -> Result<bool, StartError> {
        Ok(self.store.read(&self.key.as_str().into()).await?.is_some())
    }

    /// # Errors
    /// If the store cannot be used.
    pub async fn create(&self) -> Result<(), StartError> {
        self.store.create(&self.key, "done\n".to_owned()).await.map(drop)
    }
}

/// Creates the metadata and the authority where they are missing, and issues this broker's
/// certificate.
async fn certify(
    settings: &Settings,
    users: Vec<ScramCredentialRecord>,
) -> Result<(u64, Authority), StartError> {
    let cluster_id = bootstrap(settings, None, users).await?;
    let dir = certificates_dir(settings);
    let authority = if dir.join(AUTHORITY_FILE).exists() {
        Authority::open(&dir)?
    } else {
        Authority::create(&dir, cluster_id)?
    };
    if authority.cluster_id() != cluster_id {
        return Err(StartError::Cluster(format!(
            "the certificates in {} are for cluster {}, but the data directory belongs to \
             cluster {cluster_id}",
            dir.display(),
            authority.cluster_id()
        )));
    }
    let node = u64::try_from(settings.get(&NODE_ID)).unwrap_or(0);
    authority.issue(node, &dir)?;
    Ok((node, authority))
}

pub(crate) fn initial_level(settings: &Settings) -> i32 {
    settings.get(&METADATA_INITIAL_LEVEL).unwrap_or(level::MAX)
}

/// Whether the metadata of this stopped broker is too old to run. Blocks, and changes no data.
///
/// # Errors
/// If a migration has to begin and `metadata.migrate` is not set, or if the metadata cannot be read.
pub fn must_migrate(settings: &Settings) -> Result<bool, StartError> {
    match outdated(&settings.data_dir().join("metadata"))? {
        Some(Outdated::Level(level)) if !settings.get(&METADATA_MIGRATE) => {
            Err(MetadataError::Outdated { level }.into())
        }
        found => Ok(found.is_some()),
    }
}

/// Starts and stops the metadata of this broker alone, which makes a cluster of an empty data directory. Returns the id
/// of the cluster: `wanted`, or a random one.
pub(crate) async fn bootstrap(
    settings: &Settings,
    wanted: Option<Uuid>,
    users: Vec<ScramCredentialRecord>,
) -> Result<Uuid, StartError> {
    let dir = settings.data_dir().join("metadata");
    let options = MetadataOptions {
        cluster_id: wanted,
        initial_level: initial_level(settings),
        migrates: must_migrate(settings)?,
        ..MetadataOptions::new(dir, settings.get(&NODE_ID), random_id())
    };
    let metadata = Metadata::start(options, Arc::new(SystemClock::default())).await?;
    let cluster_id = metadata.topology().cluster_id;
    let stored = match users.is_empty() {
        true => Ok(()),
        false => set_passwords(&metadata, settings.get(&NODE_ID), users).await,
    };
    metadata.shutdown().await;
    stored.map(|()| cluster_id)
}

async fn set_passwords(
    metadata: &Metadata,
    node_id: i32,
    credentials: Vec<ScramCredentialRecord>,
) -> Result<(), StartError> {
    // Only a registered broker can change something. Its journal is the one that it had: another one would have lost
    // its records.
    let topology = metadata.topology();
    let former = topology.brokers.get(&node_id);
    let registration = former.map(|broker| Registration {
        journal_id: broker.journal_id,
        data_directory: broker.data_directory,
        ..Registration::default()
    });
    let registered = metadata.register(registration.unwrap_or_default()).await;
    registered.map_err(StartError::Register)?;
    let stored = metadata.propose(alteration(credentials)).await;
    stored.map(drop).map_err(|error| StartError::Cluster(format!("cannot set passwords: {error}")))
}

/// How this broker takes part in its cluster. A broker alone opens no port for others.
pub(crate) fn options(
    process: &Process,
    incarnation: Uuid,
    join: watch::Receiver<Vec<String>>,
    migrates: bool,
) -> Result<Option<ClusterOptions>, StartError> {
    let settings = &process.settings;
    if settings.get(&CLUSTER_LISTENER).is_none() {
        return Ok(None);
    }
    // An older broker that still runs would serve at the old level, and could not apply the migration.
    let lowest_level = if migrates { level::MAX } else { level::RUNNABLE_MIN };
    Ok(Some(ClusterOptions {
        link: process.environment.link(settings, incarnation, lowest_level)?,
        address: advertised_address(settings)?,
        join,
        voters: usize::try_from(settings.get(&METADATA_VOTERS)).unwrap_or(3),
        heartbeat_interval: settings.get(&BROKER_HEARTBEAT_INTERVAL_MS),
        session_timeout: settings.get(&BROKER_SESSION_TIMEOUT_MS),
        timers: RaftTimers::default(),
    }))
}

/// Opens the ports for the other brokers that support `lowest_level` or a higher one.
pub(crate) fn listen(
    settings: &Settings,
    incarnation: Uuid,
    lowest_level: i32,
) -> Result<QuicLink, StartError> {
    let (listener, node_id) = (settings.get(&CLUSTER_LISTENER), settings.get(&NODE_ID));
    let certificates = open_certificates(settings)?;
    if u64::try_from(node_id) != Ok(certificates.node()) {
        let node = certificates.node();
        return Err(StartError::Cluster(format!(
            "the certificate in {} is for node {node}, but node.id is {node_id}",
            certificates_dir(settings).display()
        )));
    }
    let listen = resolve(&listener.unwrap_or_default())?;
    let directory = settings.data_dir().join("metadata");
    let directory_id = strandline_metadata::directory_id(&directory, incarnation)
        .map_err(|source| StartError::Directory { dir: directory, source })?;
    let identity = Identity { incarnation, directory_id, levels: lowest_level..=level::MAX };
    let bulk_threads = usize::try_from(settings.get(&CLUSTER_REPLICATION_CONNECTIONS)).unwrap_or(1);
    Ok(QuicLink::start(QuicOptions { listen, certificates, identity, bulk_threads })?)
}

/// The id in the certificate of this broker, if it has one.
#[must_use]
pub fn own_node(settings: &Settings) -> Option<u64> {
    open_certificates(settings).ok().map(|certificates| certificates.node())
}

/// The id of the node that answers at an address, asked by a broker that is stopped.
///
/// # Errors
/// If this broker has no certificate or cannot use its ports.
pub async fn node_at(settings: &Settings, address: &str) -> Result<Option<u64>, StartError> {
    let listener = settings.get(&CLUSTER_LISTENER).unwrap_or_default();
    let (listen, certificates) = (resolve(&listener)?, open_certificates(settings)?);
    let incarnation = random_id();
    let levels = level::MIN..=level::MAX;
    let identity = Identity { incarnation, directory_id: Uuid::ZERO, levels };
    let link = QuicLink::start(QuicOptions { listen, certificates, identity, bulk_threads: 1 })?;
    let found = link.find(address).await;
    link.close();
    Ok(found.ok())
}

/// The certificates of this broker.
pub(crate) fn open_certificates(settings: &Settings) -> Result<Certificates, StartError> {
    Certificates::open(&certificates_dir(settings)).map_err(|error| {
        StartError::Cluster(format!(
            "{error}. Create the certificates with `strandline cluster init` for the first \
             broker, and with `strandline cluster certificate` for the others"
        ))
    })
}

/// The address of this broker for other brokers.
pub(crate) fn advertised_address(settings: &Settings) -> Result<String, StartError> {
    if let Some(address) = settings.get(&CLUSTER_ADVERTISED) {
        return Ok(address);
    }
    let listener = settings.get(&CLUSTER_LISTENER).unwrap_or_default();
    let mut listen = resolve(&listener)?;
    if !listen.ip().is_unspecified() {
        return Ok(listener);
    }
    let own = own_address().ok_or_else(|| {
        StartError::Cluster(
            "cluster.listener binds to every interface, and this machine has no default route to \
             derive its address from: set cluster.advertised.listener to the address that other \
             brokers connect to"
                .to_owned(),
        )
    })?;
    listen.set_ip(own);
    Ok(listen.to_string())
}

fn resolve(listener: &str) -> Result<SocketAddr, StartError> {
    let failed = |reason: String| {
        StartError::Cluster(format!("cannot listen on {listener} (cluster.listener): {reason}"))
    };
    let (host, port) = split_host_port(listener).map_err(|reason| failed(reason.to_owned()))?;
    if port == 0 {
        return Err(failed("the port must be fixed, because other brokers store it".to_owned()));
    }
    let host = if host.is_empty() { "0.0.0.0".to_owned() } else { host };
    let mut found =
        (host.as_str(), port).to_socket_addrs().map_err(|error| failed(error.to_string()))?;
    found.next().ok_or_else(|| failed("no address".to_owned()))
}

impl From<LinkError> for StartError {
    fn from(error: LinkError) -> Self {
        Self::Cluster(error.to_string())
    }
}
