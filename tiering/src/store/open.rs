//! Opens the store that a [`StoreLocation`] names.

use std::sync::Arc;
use std::time::Duration;

use object_store::aws::{AmazonS3, AmazonS3Builder, Checksum, S3ConditionalPut};
use object_store::local::LocalFileSystem;
use object_store::memory::InMemory;
use object_store::prefix::PrefixStore;
use object_store::{BackoffConfig, ClientOptions, ObjectStore, RetryConfig};
use strandline_bucket::Versions;
use strandline_protocol::clock::Clock;

use super::StoreLocation;
use super::credentials::{ChainCredentials, load_config};
use super::s3::S3Address;
use crate::error::TierError;

/// How a store is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreOptions {
    /// Create a directory that does not exist. Buckets: see [`Bucket`](super::Bucket).
    pub create_missing: bool,
    /// Profile in the AWS configuration files; `None` for the default chain.
    pub profile: Option<String>,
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
            connect_timeout: Duration::from_secs(5),
            idle_connections: 16,
            create_timeout: Duration::from_secs(30),
            retry_max: 3,
            retry_timeout: Duration::from_secs(20),
            retry_pause: Duration::from_millis(200),
        }
    }
}

/// Opens a store. For S3 no request is sent yet, because a broker must start while its object store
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
        StoreLocation::S3 { .. } => open_s3(location, options, clock).await,
    }
}

async fn open_directory(
    path: std::path::PathBuf,
    options: &StoreOptions,
) -> Result<Arc<dyn ObjectStore>, TierError> {
    let create = options.create_missing;
    let shown = path.display().to_string();
    let opened = tokio::task::spawn_blocking(move || {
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

async fn open_s3(
    location: &StoreLocation,
    options: &StoreOptions,
    clock: Arc<dyn Clock>,
) -> Result<Arc<dyn ObjectStore>, TierError> {
    let (store, _) = bucket_client(location, options, clock).await?;
    let prefix = location.prefix();
    Ok(if prefix.is_empty() { Arc::new(store) } else { Arc::new(PrefixStore::new(store, prefix)) })
}

/// Access to the old versions in a bucket, with the address and credentials of [`open_store`].
/// `None` for other stores.
pub(crate) async fn open_versions(location: &StoreLocation) -> Option<Versions> {
    let StoreLocation::S3 { bucket, prefix, endpoint, region } = location else {
        return None;
    };
    let address = S3Address::resolve(bucket, endpoint.as_deref(), region.as_deref(), None).await;
    let config = load_config(None, Some(&address.region)).await;
    Some(Versions::new(&config, address.endpoint.as_deref(), bucket, prefix))
}

/// The client of a whole bucket, and where its requests go.
pub(super) async fn bucket_client(
    location: &StoreLocation,
    options: &StoreOptions,
    clock: Arc<dyn Clock>,
) -> Result<(AmazonS3, S3Address), TierError> {
    let StoreLocation::S3 { bucket, endpoint, region, .. } = location else {
        return Err(TierError::Invalid(format!("`{location}` is not a bucket")));
    };
    let profile = options.profile.as_deref();
    let address = S3Address::resolve(bucket, endpoint.as_deref(), region.as_deref(), profile).await;
    let region = address.region.clone();
    let credentials = ChainCredentials::new(options.profile.clone(), Some(region.clone()), clock);
    let url = address.url();
    let encrypted = url.starts_with("https://");
    let mut builder = AmazonS3Builder::new()
        .with_bucket_name(bucket)
        .with_region(region)
        .with_credentials(Arc::new(credentials))
        .with_conditional_put(S3ConditionalPut::ETagMatch)
        .with_virtual_hosted_style_request(!address.is_path_style())
        .with_client_options(client_options(options, !encrypted))
        .with_retry(retry_config(options))
        // A signed payload would be hashed a second time. TLS protects the bytes in transit,
        // loopback needs no protection, and every object is read back before it is committed.
        .with_unsigned_payload(encrypted || is_loopback(&url))
        .with_endpoint(url)
        .with_allow_http(!encrypted);
    // A bucket with Object Lock rejects uploads without a checksum. Other stores often do not
    // support this algorithm, and every object is read back and verified with our own checksums
    // anyway.
    if address.endpoint.is_none() {
        builder = builder.with_checksum_algorithm(Checksum::CRC64NVME);
    }
    let store = builder
        .build()
        .map_err(|error| TierError::Invalid(format!("`{location}` cannot be used: {error}")))?;
    Ok((store, address))
}

/// Sets no timeout for a whole request, because a large segment on a slow connection can take
/// arbitrarily long. [`DeadlineStore`] aborts requests that make no progress.
///
/// [`DeadlineStore`]: super::deadline::DeadlineStore
fn client_options(options: &StoreOptions, allow_http: bool) -> ClientOptions {
    ClientOptions::new()
        .with_allow_http(allow_http)
        .with_connect_timeout(options.connect_timeout)
        .with_timeout_disabled()
        .with_pool_idle_timeout(Duration::from_secs(20))
        .with_pool_max_idle_per_host(options.idle_connections)
}

fn retry_config(options: &StoreOptions) -> RetryConfig {
    RetryConfig {
        backoff: BackoffConfig {
            init_backoff: options.retry_pause,
            max_backoff: options.retry_pause * 10,
            base: 2.0,
        },
        max_retries: options.retry_max,
        retry_timeout: options.retry_timeout,
    }
}

/// True for an endpoint on this machine.
fn is_loopback(endpoint: &str) -> bool {
    let host = endpoint.split("://").nth(1).unwrap_or("").split('/').next().unwrap_or("");
    host.starts_with("127.") || host.starts_with("localhost") || host.starts_with("[::1]")
}
