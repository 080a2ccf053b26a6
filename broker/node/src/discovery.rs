//! How brokers find their cluster through an object store: `cluster.join = "s3://BUCKET/PREFIX"`.
//!
//! | object | content | written |
//! |---|---|---|
//! | `authority` | `founder N`, then certificate and key of the cluster's authority | by the founder; by any member if it is missing |
//! | `nodes/N` | address of broker N for other brokers | when the id is taken, at every start, and if it is missing |
//! | `restores/ID` | `done` | when the Helm chart's restore with this id is done or not needed |
//!
//! The broker whose `authority` is stored first founds the cluster. All others wait for its `nodes/N`, take the next id,
//! issue their own certificate and join. A broker that is a member starts without the store.
//!
//! A store without `authority` may be new, or may have lost the object. Members check every few
//! seconds and restore what is missing (`discovery_reconciler.rs`), so a broker stores a new
//! authority only after the object has been absent for longer than that.
//!
//! Each step can be repeated after a crash. The founder has its certificate and the file `founding` on disk before it
//! stores `authority`: a data directory without that file never founds the cluster, whatever the store has lost. An id that
//! was taken and not used is lost, which is harmless.

use std::net::{IpAddr, UdpSocket};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::TryStreamExt as _;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _, PutMode};
use strandline_protocol::Uuid;
use strandline_protocol::clock::{Clock, SystemClock};
use strandline_resources::random_id;
use strandline_settings::Settings;
use strandline_settings::broker_settings::NODE_ID;
use strandline_settings::own_settings::{
    CLUSTER_ID, CLUSTER_JOIN, CLUSTER_LISTENER, TIER_CREATE_BUCKET,
};
use strandline_supervisor::host::file_io;
use strandline_tiering::store::classify::{class_of, classify};
use strandline_tiering::store::get_all;
use strandline_tiering::transfer::open_new;
use strandline_tiering::{StoreFaultClass, StoreLocation, StoreOptions, TierError, open_store};
use strandline_transport::{Authority, Certificates};

use crate::StartError;
use crate::cluster::{advertised_address, bootstrap, certificates_dir, open_certificates};
use crate::{discovery_reconciler, private_file};

const AUTHORITY: &str = "authority";
const FOUNDER: &str = "founder ";
const NODES: &str = "nodes";
const OBJECT_BYTES_MAX: u64 = 64 << 10;

/// Most addresses that a broker tries. The newest brokers come first: old ones may be gone.
const ADDRESSES_MAX: usize = 16;

const RETRY_DELAY: Duration = Duration::from_millis(200);

/// How long a store has no authority before that: members of an existing cluster check it more often.
const FOUND_CLUSTER_AFTER: Duration =
    Duration::from_secs(3 * discovery_reconciler::INTERVAL.as_secs());

/// In the data directory of a founder: the id of the cluster that it founds.
const FOUNDING: &str = "founding";

/// In the data directory until the broker has found its cluster: the authority that it tries to store.
const CANDIDATE: &str = "candidate";

/// For the wait for the founder.
const WAIT_LOG_INTERVAL: Duration = Duration::from_secs(5);

/// The object store where the brokers of a cluster find each other.
#[derive(Debug, Clone)]
pub(crate) struct Discovery {
    pub(crate) url: String,
    store: Arc<dyn ObjectStore>,
    /// The path of a store that is a directory.
    directory: Option<PathBuf>,
    /// [`FOUND_CLUSTER_AFTER`], but for tests.
    found_cluster_after: Duration,
}

/// The broker that created the cluster's authority.
pub(crate) struct Founded {
    founder: u64,
    pub(crate) authority: Authority,
}

impl Discovery {
    /// The store that `cluster.join` names, `None` if it has addresses.
    pub(crate) async fn open(
        settings: &Settings,
        clock: Arc<dyn Clock>,
    ) -> Result<Option<Self>, StartError> {
        let join = settings.get(&CLUSTER_JOIN);
        let Some(url) = join.into_iter().find(|entry| entry.contains("://")) else {
            return Ok(None);
        };
        if settings.get(&CLUSTER_LISTENER).is_none() {
            let message = "cluster.join requires a cluster listener: set cluster.listener, for example to \
                 \":9192\"";
            return Err(StartError::Cluster(message.to_owned()));
        }
        let failed = |error: TierError| failed(&url, error);
        let location: StoreLocation = url.parse().map_err(failed)?;
        let options = StoreOptions { create_missing: true, ..StoreOptions::default() };
        let store = open_store(&location, &options, clock).await.map_err(failed)?;
        let directory = match location {
            StoreLocation::Directory(path) => Some(path),
            _ => None,
        };
        // The file may be a copy, or from a version that left its mode to the umask.
        if let Some(path) = directory.as_ref().map(|directory| directory.join(AUTHORITY))
            && let Err(error) = file_io(move || private_file::restrict(&path)).await
        {
            tracing::warn!("cannot give the CA's key, `{AUTHORITY}` in {url}, mode 600: {error}");
        }
        Ok(Some(Self { url, store, directory, found_cluster_after: FOUND_CLUSTER_AFTER }))
    }

    /// Gives this broker its id, its certificate and the addresses that it joins. Waits for the founder, and for a store
    /// that does not answer: machines often start before their network does.
    ///
    /// # Errors
    /// If the store cannot be used, or `node.id` is another broker's.
    pub(crate) async fn join_cluster(&self, settings: &mut Settings) -> Result<(), StartError> {
        loop {
            match self.try_to_join(settings).await {
                Err(error) if is_outage(&error) => {
                    tracing::warn!("waiting for the store: {error}");
                    tokio::time::sleep(RETRY_DELAY).await;
                }
                entered => return entered,
            }
        }
    }

    async fn create_bucket(&self) -> Result<(), TierError> {
        let location @ StoreLocation::Bucket(_) = self.url.parse()? else { return Ok(()) };
        Box::pin(open_new(&location, true, Arc::new(SystemClock::default()))).await.map(drop)
    }

    async fn try_to_join(&self, settings: &mut Settings) -> Result<(), StartError> {
        let dir = certificates_dir(settings);
        let is_member = strandline_metadata::has_log(&settings.data_dir().join("metadata"));
        let mut join = Vec::new();
        if !is_member {
            if settings.get(&TIER_CREATE_BUCKET) {
                self.create_bucket().await.map_err(|error| failed(&self.url, error))?;
            }
            self.check_conditions().await?;
            let founded = self.founded(settings).await?;
            if !founded.authority.has_issued(&dir) {
                let node = self.take_id(settings, founded.founder).await?;
                founded.authority.issue(node, &dir)?;
            }
            let cluster_id = founded.authority.cluster_id();
            if Certificates::open(&dir)?.node() == founded.founder
                && is_founding(settings, cluster_id)
            {
                tracing::info!(%cluster_id, node = founded.founder, "creating the cluster");
                settings.assign(&NODE_ID, &founded.founder.to_string(), CLUSTER_JOIN.name);
                bootstrap(settings, Some(cluster_id), Vec::new()).await?;
            } else {
                join = self.addresses(founded.founder).await?;
            }
        }
        // Most brokers have none.
        let _ = std::fs::remove_dir_all(settings.data_dir().join(CANDIDATE));
        let own = open_certificates(settings)?;
        settings.assign(&NODE_ID, &own.node().to_string(), CLUSTER_JOIN.name);
        settings.assign(&CLUSTER_ID, &own.cluster_id().to_string(), CLUSTER_JOIN.name);
        settings.assign(&CLUSTER_JOIN, &join.join(","), CLUSTER_JOIN.name);
        Ok(())
    }

    /// Lets others find a cluster that was created without the store.
    ///
    /// # Errors
    /// If the store cannot be used, or is another cluster's.
    pub(crate) async fn publish(&self, node: u64, authority: &Authority) -> Result<(), StartError> {
        if self.put_authority(node, authority, PutMode::Create).await?
            || self
                .authority()
                .await?
                .is_some_and(|founded| founded.authority.to_pem() == authority.to_pem())
        {
            return Ok(());
        }
        Err(StartError::Cluster(format!(
            "another cluster uses {}: choose another prefix",
            self.url
        )))
    }

    /// Makes a restored broker the founder in place of the lost brokers, whose ids become free.
    ///
    /// # Errors
    /// If the store cannot be used.
    pub(crate) async fn take_over(
        &self,
        node: u64,
        authority: &Authority,
    ) -> Result<(), StartError> {
        self.put_authority(node, authority, PutMode::Overwrite).await?;
        for key in self.nodes().await?.into_iter().map(node_key) {
            let deleted = self.store.delete(&key).await;
            deleted.map_err(|error| failed(&self.url, classify("delete", &key, error)))?;
        }
        Ok(())
    }

    /// Two brokers would found two clusters in a store that takes every write.
    async fn check_conditions(&self) -> Result<(), StartError> {
        let key = format!("probe-{}", random_id());
        let is_honoured =
            self.create(&key, String::new()).await? && !self.create(&key, String::new()).await?;
        // What is left of it does no harm.
        let _ = self.store.delete(&Path::from(key)).await;
        if is_honoured {
            return Ok(());
        }
        Err(StartError::Cluster(format!(
            "cluster.join `{}`: the store ignores If-None-Match, so brokers cannot use it to \
             discover each other. Use another store, or use `strandline cluster init` and \
             `strandline cluster certificate` and list broker addresses in cluster.join",
            self.url
        )))
    }

    /// The authority in the store, if there is one.
    pub(crate) async fn authority(&self) -> Result<Option<Founded>, StartError> {
        let Some(text) = self.read(&Path::from(AUTHORITY)).await? else {
            return Ok(None);
        };
        let (first, authority) = text.split_once('\n').unwrap_or_default();
        let founder = first.strip_prefix(FOUNDER).and_then(|node| node.parse().ok());
        let founder = founder.ok_or_else(|| {
            StartError::Cluster(format!(
                "`{AUTHORITY}` in {} does not name the broker that created the cluster",
                self.url
            ))
        })?;
        Ok(Some(Founded { founder, authority: Authority::from_pem(authority)? }))
    }

    /// The authority of the cluster. If there is none, this broker becomes the founder.
    async fn founded(&self, settings: &Settings) -> Result<Founded, StartError> {
        let since = tokio::time::Instant::now();
        let mut is_first = true;
        loop {
            if let Some(founded) = self.authority().await? {
                return Ok(founded);
            }
            if since.elapsed() < self.found_cluster_after {
                if std::mem::take(&mut is_first) {
                    let seconds = self.found_cluster_after.as_secs();
                    tracing::info!(
                        "{} has no cluster. This broker will create one in {seconds} s, unless \
                         members of an existing cluster appear",
                        self.url
                    );
                }
                tokio::time::sleep(RETRY_DELAY).await;
                continue;
            }
            let cluster_id = match settings.get(&CLUSTER_ID) {
                Some(id) => id.parse().map_err(|_| StartError::ClusterId)?,
                None => random_id(),
            };
            // An earlier write may have succeeded, even if the store denies it for now.
            let dir = settings.data_dir().join(CANDIDATE);
            let authority =
                Authority::open(&dir).or_else(|_| Authority::create(&dir, cluster_id))?;
            let founder = own_id(settings).unwrap_or(1);
            authority.issue(founder, &certificates_dir(settings))?;
            begin_founding(settings, authority.cluster_id())?;
            // Another broker may be first.
            if self.put_authority(founder, &authority, PutMode::Create).await? {
                return Ok(Founded { founder, authority });
            }
        }
    }

    /// Takes `node.id`, or the next free id if it is not set.
    async fn take_id(&self, settings: &Settings, founder: u64) -> Result<u64, StartError> {
        let address = advertised_address(settings)?;
        if let Some(node) = own_id(settings) {
            let key = node_key(node);
            let is_free = node != founder && self.create(key.as_ref(), address.clone()).await?;
            // Taken by this broker before a crash.
            if is_free || self.read(&key).await?.as_ref() == Some(&address) {
                return Ok(node);
            }
            return Err(StartError::Cluster(format!(
                "node.id {node} belongs to another broker. Ids are never reused: choose another \
                 one, or omit node.id to get a free one"
            )));
        }
        loop {
            let highest = self.nodes().await?.into_iter().max().unwrap_or(0).max(founder);
            if self.create(node_key(highest + 1).as_ref(), address.clone()).await? {
                return Ok(highest + 1);
            }
        }
    }

    /// Addresses of other brokers, after the founder has started.
    async fn addresses(&self, founder: u64) -> Result<Vec<String>, StartError> {
        let mut since = tokio::time::Instant::now();
        let founder = loop {
            if let Some(address) = self.read(&node_key(founder)).await? {
                break address;
            }
            if since.elapsed() >= WAIT_LOG_INTERVAL {
                since = tokio::time::Instant::now();
                tracing::warn!(
                    "waiting for broker {founder}, which creates the cluster. If it never \
                     starts, delete {} and restart all brokers with empty data directories",
                    self.url
                );
            }
            tokio::time::sleep(RETRY_DELAY).await;
        };
        let mut nodes = self.nodes().await?;
        nodes.sort_unstable_by(|a, b| b.cmp(a));
        let mut addresses = vec![founder];
        self.add_addresses(nodes, &mut addresses).await?;
        Ok(addresses)
    }

    /// Adds where `nodes` are, without those that are permanently gone.
    pub(crate) async fn add_addresses(
        &self,
        nodes: Vec<u64>,
        addresses: &mut Vec<String>,
    ) -> Result<(), StartError> {
        for node in nodes.into_iter().take(ADDRESSES_MAX) {
            let address = self.read(&node_key(node)).await?;
            addresses.extend(address.filter(|address| !addresses.contains(address)));
        }
        addresses.retain(|address| !address.is_empty());
        Ok(())
    }

    pub(crate) async fn nodes(&self) -> Result<Vec<u64>, StartError> {
        let listed = self.store.list(Some(&Path::from(NODES)));
        let ids = listed.map_ok(|object| object.location.filename()?.parse().ok());
        let ids: Vec<Option<u64>> = ids
            .try_collect()
            .await
            .map_err(|error| failed(&self.url, classify("list", NODES, error)))?;
        Ok(ids.into_iter().flatten().collect())
    }

    /// Stores where a broker is.
    pub(crate) async fn put_node(&self, node: u64, address: &str) -> Result<(), StartError> {
        let key = node_key(node);
        let stored = self.store.put(&key, address.to_owned().into()).await;
        stored.map(drop).map_err(|error| failed(&self.url, classify("put", &key, error)))
    }

    pub(crate) async fn read(&self, key: &Path) -> Result<Option<String>, StartError> {
        match get_all(&*self.store, key, OBJECT_BYTES_MAX).await {
            Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
            Err(error) if error.store_class() == Some(StoreFaultClass::NotFound) => Ok(None),
            Err(error) => Err(failed(&self.url, error)),
        }
    }

    /// Returns whether the object was created: false if there is one.
    pub(crate) async fn create(&self, key: &str, text: String) -> Result<bool, StartError> {
        self.put(key, text, PutMode::Create).await
    }

    /// Returns whether it was stored. The store would create a file that everybody can read.
    pub(crate) async fn put_authority(
        &self,
        founder: u64,
        authority: &Authority,
        mode: PutMode,
    ) -> Result<bool, StartError> {
        let text = record(founder, authority);
        let Some(directory) = self.directory.clone() else {
            return self.put(AUTHORITY, text, mode).await;
        };
        let replaces = mode == PutMode::Overwrite;
        let written = file_io(move || private_file::write(&directory, AUTHORITY, &text, replaces));
        written.await.map_err(|error| {
            let error =
                object_store::Error::Generic { store: "LocalFileSystem", source: error.into() };
            failed(&self.url, classify("put", AUTHORITY, error))
        })
    }

    async fn put(&self, key: &str, text: String, mode: PutMode) -> Result<bool, StartError> {
        let (key, creates) = (Path::from(key), mode == PutMode::Create);
        match self.store.put_opts(&key, text.into(), mode.into()).await {
            Ok(_) => Ok(true),
            Err(error) if creates && class_of(&error) == StoreFaultClass::Exists => Ok(false),
            Err(error) => Err(failed(&self.url, classify("put", &key, error))),
        }
    }
}

/// Notes that this data directory is to hold the first broker of a cluster. Durable when it returns.
fn begin_founding(settings: &Settings, cluster_id: Uuid) -> Result<(), StartError> {
    let dir = settings.data_dir();
    let written = std::fs::create_dir_all(&dir)
        .and_then(|()| std::fs::write(dir.join(FOUNDING), cluster_id.to_string()))
        .and_then(|()| std::fs::File::open(dir.join(FOUNDING))?.sync_all())
        .and_then(|()| std::fs::File::open(&dir)?.sync_all());
    written.map_err(|source| StartError::Directory { dir, source })
}

fn is_founding(settings: &Settings, cluster_id: Uuid) -> bool {
    let noted = std::fs::read_to_string(settings.data_dir().join(FOUNDING));
    noted.is_ok_and(|noted| noted == cluster_id.to_string())
}

/// The content of `authority`.
fn record(founder: u64, authority: &Authority) -> String {
    format!("{FOUNDER}{founder}\n{}", authority.to_pem())
}

pub(crate) fn node_key(node: u64) -> Path {
    Path::from(format!("{NODES}/{node}"))
}

/// The id that an operator has chosen.
fn own_id(settings: &Settings) -> Option<u64> {
    settings.place(NODE_ID.setting())?;
    u64::try_from(settings.get(&NODE_ID)).ok()
}

fn failed(url: &str, error: TierError) -> StartError {
    StartError::JoinStore { url: url.to_owned(), error }
}

/// Whether the store may answer the same request later.
fn is_outage(error: &StartError) -> bool {
    matches!(error, StartError::JoinStore { error, .. } if error.store_class().is_some_and(StoreFaultClass::is_outage))
}

/// The address of this machine in its network: the one that packets to other networks come from. Nothing is sent.
pub(crate) fn own_address() -> Option<IpAddr> {
    // Addresses for documentation (RFC 5737, RFC 3849): only the default route leads there.
    let ways = [("0.0.0.0", "192.0.2.1"), ("::", "2001:db8::1")];
    ways.into_iter().find_map(|(any, remote)| {
        let socket = UdpSocket::bind((any, 0)).ok()?;
        socket.connect((remote, 9)).ok()?;
        let own = socket.local_addr().ok()?.ip();
        (!own.is_loopback() && !own.is_unspecified()).then_some(own)
    })
}

#[cfg(test)]
#[path = "discovery_test.rs"]
mod tests;
