//! Opens the store that a [`StoreLocation`] names.

use std::sync::Arc;
use std::time::Duration;

use object_store::ObjectStore;
use object_store::local::LocalFileSystem;
use object_store::memory::InMemory;
use object_store::prefix::PrefixStore;
use strandline_protocol::clock::Clock;
use strandline_supervisor::host::spawn_blocking;

use super::StoreLocation;
use super::clients::bucket_store;
use crate::error::TierError;

/// How a store is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreOptions {
    /// Create a directory that does not exist. Buckets: see [`Bucket`](super::Bucket).
    pub create_missing: bool,
    /// Profile in the AWS configuration files; `None` for the default chain.
    pub profile: Option<String>,
    /// Whether uploads to another machine without TLS are protected by a signed hash.
    pub signs_payloads: bool,
    /// Time to establish a connection.
    pub connect_timeout: Duration,
    /// Idle connections that are kept for later requests.
    pub idle_connections: usize,
    /// Time to create a missing bucket.
    pub create_timeout: Duration,
    /// Retries of one request inside the client.
    pub retry_max: usize,
    /// Time after which one request is not retried again.
    pub retry_timeout: Duration,
    /// First pause between retries; it grows to ten times as much.
    pub retry_pause: Duration,
}

impl Default for StoreOptions {
    fn default() -> Self {
        Self {
            create_missing: false,
            profile: None,
            signs_payloads: true,
            connect_timeout: Duration::from_secs(5),
            idle_connections: 16,
            create_timeout: Duration::from_secs(30),
            retry_max: 3,
            retry_timeout: Duration::from_secs(20),
            retry_pause: Duration::from_millis(200),
        }
    }
}

/// Opens a store. For a bucket no request is sent yet, because a broker must start while its object store
/// is unavailable.
///
/// # Errors
/// `Invalid` for options the client refuses, and when a directory cannot be used or created.
pub async fn open_store(
    location: &StoreLocation,
    options: &StoreOptions,
    clock: Arc<dyn Clock>,
) -> Result<Arc<dyn ObjectStore>, TierError> {
    match location {
        StoreLocation::Memory => Ok(Arc::new(InMemory::new())),
        StoreLocation::Directory(path) => open_directory(path.clone(), options).await,
        StoreLocation::Bucket(location) => {
            let (store, prefix) =
                (bucket_store(location, options, clock).await?, location.prefix.as_str());
            Ok(if prefix.is_empty() { store } else { Arc::new(PrefixStore::new(store, prefix)) })
        }
    }
}

async fn open_directory(
    path: std::path::PathBuf,
    options: &StoreOptions,
) -> Result<Arc<dyn ObjectStore>, TierError> {
    let create = options.create_missing;
    let shown = path.display().to_string();
    let opened = spawn_blocking(move || {
        if create {
            std::fs::create_dir_all(&path)?;
        }
        if !std::fs::metadata(&path)?.is_dir() {
            return Err(std::io::Error::other("it is not a directory"));
        }
        let store = LocalFileSystem::new_with_prefix(&path).map_err(std::io::Error::other)?;
        Ok(store.with_fsync(true).with_automatic_cleanup(true))
    })
    .await
    .map_err(|_| TierError::Closed)?;
    opened.map(|store| Arc::new(store) as Arc<dyn ObjectStore>).map_err(|error| {
        TierError::Invalid(format!("the tier directory `{shown}` cannot be used: {error}"))
    })
}
