//! Opening the object store as the settings say.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use object_store::ObjectStore;
use strandline_log::Journal;
use strandline_metadata::Metadata;
use strandline_protocol::Uuid;
use strandline_protocol::clock::Clock;
use strandline_resources::{Descriptors, upload_memory};
use strandline_settings::own_settings::TIER_COMPRESSION;
use strandline_settings::own_settings::{
    TIER_CACHE_SIZE, TIER_CREATE_BUCKET, TIER_ORPHAN_RETENTION, TIER_TRASH_RETENTION,
    TIER_UPLOAD_MEMORY, TIER_URL,
};
use strandline_settings::{ConfigSource, Profile, Settings};
use strandline_supervisor::host::spawn_blocking;
use strandline_tiering::cache::CacheFiles;
use strandline_tiering::store::{Locator as _, MovingStore, ReadOnlyStore};
use strandline_tiering::{
    Bucket, ChunkCacheOptions, ManifestLog, StoreFaultClass, StoreLocation, StoreOptions, Tier,
    TierError, TierOptions, cluster_of, open_store,
};
use thiserror::Error;

use super::locator::StoreLocator;
use super::manifests::MetadataManifests;
use super::untiered_retention::retention_interval;

/// As many as a replay of small objects uses at once.
const IDLE_CONNECTIONS_MIN: usize = 192;

/// The chunk cache takes no less on the disk.
const CACHE_BYTES_MIN: u64 = 64 << 20;

/// How long startup waits to learn which cluster owns the prefix. An unavailable or slow store does
/// not keep a broker from starting: the prefix is then claimed before the first upload.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(1);

/// Why the object store cannot be used.
#[derive(Debug, Error)]
pub enum TierOpenError {
    /// The setting names no store.
    #[error("tier.url `{url}`: {reason}")]
    Location {
        /// The setting.
        url: String,
        /// What is wrong with it.
        reason: String,
    },
    /// The directory cannot be used, or another cluster owns the prefix.
    #[error("tier.url `{url}`: {}", error.explain())]
    Store {
        /// The setting.
        url: String,
        /// What the store said.
        error: TierError,
    },
}

/// What the tier gets from its broker.
#[derive(Debug)]
pub struct TierSurroundings {
    pub clock: Arc<dyn Clock>,
    /// Takes the place of the store that `tier.url` names.
    pub store: Option<Arc<dyn ObjectStore>>,
    /// See [`TierOptions::writer`].
    pub directory_id: Uuid,
    /// See [`TierOptions::machine`].
    pub machine_id: Uuid,
    /// Shares its disk with the chunk cache.
    pub journal: Arc<Journal>,
    /// The bytes that the memory budget gives.
    pub chunk_memory: usize,
    pub read_ahead: usize,
}

/// Opens the tier, or `None` if no store is configured. A read-only replica has the manifests that it has `followed`.
///
/// # Errors
/// If the setting names no store, a directory cannot be used or created, or the store immediately
/// reports that the prefix belongs to another cluster (I20). A store that is unavailable or rejects
/// the credentials is not an error: the tier's driver reports the cause and keeps retrying.
pub async fn open(
    settings: &Arc<Settings>,
    metadata: &Metadata,
    surroundings: TierSurroundings,
    followed: Option<Arc<dyn ManifestLog>>,
) -> Result<Option<Arc<Tier>>, TierOpenError> {
    let Some(url) = settings.get(&TIER_URL) else {
        return Ok(None);
    };
    let TierSurroundings { clock, store, journal, chunk_memory, .. } = surroundings;
    let locator = StoreLocator::new(metadata.clone(), url);
    let url = locator.locations().current;
    if url != locator.configured() {
        tracing::warn!(
            "the object store has moved to {url}, and the broker uses that location: update \
             tier.url"
        );
    }
    let location: StoreLocation = url.parse().map_err(|error: TierError| {
        TierOpenError::Location { url: url.clone(), reason: error.explain() }
    })?;
    let failed = |error| TierOpenError::Store { url: url.clone(), error };
    let cluster_id = metadata.topology().cluster_id;
    let defaults = TierOptions::new(cluster_id).with_upload_bytes(upload_bytes(settings));
    let mut options =
        StoreOptions { create_missing: followed.is_none(), ..StoreOptions::default() };
    // A request that has to open a connection pays for two handshakes and a slow start.
    options.idle_connections =
        IDLE_CONNECTIONS_MIN.max(defaults.upload_bytes / defaults.part_bytes);
    let store = match store {
        Some(store) => store,
        None => open_store(&location, &options, Arc::clone(&clock)).await.map_err(failed)?,
    };
    let is_private =
        matches!(&location, StoreLocation::Directory(dir) if is_private(settings, dir));
    let create = settings.get(&TIER_CREATE_BUCKET);
    let bucket = matches!(location, StoreLocation::Bucket(_))
        .then(|| Bucket::new(location, options, create));

    let options = TierOptions {
        chunk_cache: chunk_cache(settings, chunk_memory, &journal).await,
        bucket,
        writer: surroundings.directory_id,
        start: metadata.incarnation(),
        machine: surroundings.machine_id,
        is_private,
        compresses: settings.get(&TIER_COMPRESSION) == "zstd",
        read_ahead_bytes: surroundings.read_ahead,
        trash_retention: settings.get(&TIER_TRASH_RETENTION),
        retention_interval: retention_interval(settings),
        orphan_grace: settings.get(&TIER_ORPHAN_RETENTION),
        ..defaults
    };
    if let Some(manifests) = followed {
        let cluster_id =
            cluster_of(store.as_ref()).await.map_err(|error| match error.store_class() {
                Some(StoreFaultClass::NotFound) => {
                    let reason = "no cluster has written to this store".to_owned();
                    TierOpenError::Location { url: url.clone(), reason }
                }
                _ => failed(error),
            })?;
        let options = TierOptions { cluster_id, is_read_only: true, ..options };
        return Ok(Some(Tier::open(Arc::new(ReadOnlyStore(store)), options, manifests, clock)));
    }
    let store = MovingStore::new(url.clone(), store, Arc::new(locator), Arc::clone(&clock));
    let manifests = Arc::new(MetadataManifests::new(metadata.clone(), settings));
    let tier = Tier::open(Arc::new(store), options, manifests, clock);
    match tokio::time::timeout(CLAIM_TIMEOUT, tier.claim()).await {
        Ok(Err(error @ TierError::PrefixOwned { .. })) => Err(failed(error)),
        _ => Ok(Some(tier)),
    }
}

/// Frees the space of a cache that was larger.
async fn chunk_cache(
    settings: &Settings,
    memory_bytes: usize,
    journal: &Arc<Journal>,
) -> ChunkCacheOptions {
    let mut bytes = settings.get(&TIER_CACHE_SIZE).unsigned_abs();
    if settings.effective(&TIER_CACHE_SIZE).1 == ConfigSource::Default
        && let Ok(share) = journal.disk_space().map(|space| space.total / 10)
    {
        bytes = if share < CACHE_BYTES_MIN { 0 } else { bytes.min(share) };
    }
    let files = CacheFiles {
        dir: settings.data_dir().join("chunk-cache"),
        bytes,
        files_max: Descriptors::of(settings).cache_files as u64,
        journal: Arc::downgrade(journal),
    };
    let former = files.clone();
    if let Ok(Err(error)) = spawn_blocking(move || former.remove_unusable()).await {
        let dir = files.dir.display();
        tracing::warn!(%dir, %error, "cannot free the space of the former chunk cache");
    }
    ChunkCacheOptions { memory_bytes, files: (bytes > 0).then_some(files) }
}

fn upload_bytes(settings: &Settings) -> usize {
    let configured = settings.get(&TIER_UPLOAD_MEMORY).map(i64::unsigned_abs);
    let bytes = configured.unwrap_or_else(|| upload_memory(settings.memory()));
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

/// Whether a store is in the data directory, or beside those of the brokers of `dev --nodes`.
fn is_private(settings: &Settings, store: &Path) -> bool {
    let find = |dir: &Path| Some((dir.canonicalize().ok()?, dir.metadata().ok()?.dev()));
    let Some(((data, device), (store, store_device))) = find(&settings.data_dir()).zip(find(store))
    else {
        return false;
    };
    let is_of_nodes = settings.profile() == Profile::Dev
        && data.with_extension("toml").exists()
        && store == data.with_file_name("tier");
    device == store_device && (store.starts_with(&data) || is_of_nodes)
}
