//! The clients of a bucket: `object_store` for objects, and `strandline_bucket` for everything else.
//! Both get the same address and credentials.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use object_store::aws::{AmazonS3, AmazonS3Builder, Checksum, S3ConditionalPut};
use object_store::azure::{MicrosoftAzure, MicrosoftAzureBuilder};
use object_store::client::{HttpClient, HttpConnector as _, ReqwestConnector};
use object_store::gcp::{GoogleCloudStorage, GoogleCloudStorageBuilder};
use object_store::{BackoffConfig, ClientOptions, ObjectStore, RetryConfig};
use strandline_bucket::{AzureContainer, GcsBucket, S3Bucket, Versions};
use strandline_protocol::clock::Clock;

use super::confirming::ConfirmingStore;
use super::connections::Connector;
use super::credentials::{ChainCredentials, load_config};
use super::s3::S3Address;
use super::{BucketLocation, Cloud, StoreLocation, StoreOptions};
use crate::error::TierError;

const GOOGLE_ENDPOINT: &str = "https://storage.googleapis.com";

/// The objects of the whole bucket.
pub(super) async fn bucket_store(
    location: &BucketLocation,
    options: &StoreOptions,
    clock: Arc<dyn Clock>,
) -> Result<Arc<dyn ObjectStore>, TierError> {
    Ok(match &location.cloud {
        Cloud::S3 { region } => {
            let address =
                S3Address::resolve(location, region.as_deref(), options.profile.as_deref()).await;
            let store = s3_store(&address, options, Arc::clone(&clock));
            Arc::new(ConfirmingStore { inner: Arc::new(store.map_err(unusable(location))?), clock })
        }
        Cloud::Google => Arc::new(google_store(location, options)?.0),
        Cloud::Azure { account } => Arc::new(azure_store(location, account, options)?.0),
    })
}

/// The old versions in a bucket; `None` for other stores.
pub(crate) async fn open_versions(
    location: &StoreLocation,
) -> Result<Option<Arc<dyn Versions>>, TierError> {
    let StoreLocation::Bucket(location) = location else {
        return Ok(None);
    };
    let options = StoreOptions::default();
    Ok(match &location.cloud {
        Cloud::S3 { .. } => {
            open_s3_bucket(location, &options).await.map(|bucket| Arc::new(bucket) as _)
        }
        Cloud::Google => Some(Arc::new(google_bucket(location)?)),
        Cloud::Azure { account } => Some(Arc::new(azure_container(location, account)?)),
    })
}

/// The configuration and versions of a bucket; `None` unless it has the API of S3.
pub async fn open_s3_bucket(location: &BucketLocation, options: &StoreOptions) -> Option<S3Bucket> {
    let Cloud::S3 { region } = &location.cloud else {
        return None;
    };
    let profile = options.profile.as_deref();
    let address = S3Address::resolve(location, region.as_deref(), profile).await;
    let config = load_config(profile, Some(&address.region)).boxed().await;
    Some(S3Bucket::new(
        &config,
        address.endpoint.as_deref(),
        &location.bucket,
        &location.stored_prefix(),
    ))
}

pub(super) fn google_bucket(location: &BucketLocation) -> Result<GcsBucket, TierError> {
    let (store, url) = google_store(location, &StoreOptions::default())?;
    let (client, credentials) = (http_client(location, &url)?, Arc::clone(store.credentials()));
    Ok(GcsBucket::new(client, credentials, url, &location.bucket, &location.stored_prefix()))
}

pub(super) fn azure_container(
    location: &BucketLocation,
    account: &str,
) -> Result<AzureContainer, TierError> {
    let (store, url) = azure_store(location, account, &StoreOptions::default())?;
    let (client, credentials) = (http_client(location, &url)?, Arc::clone(store.credentials()));
    let url = format!("{url}/{}", location.bucket);
    Ok(AzureContainer::new(client, credentials, account.to_owned(), url, &location.stored_prefix()))
}

fn s3_store(
    address: &S3Address,
    options: &StoreOptions,
    clock: Arc<dyn Clock>,
) -> object_store::Result<AmazonS3> {
    let region = address.region.clone();
    let credentials = ChainCredentials::new(options.profile.clone(), Some(region.clone()), clock);
    let url = address.url();
    let encrypted = url.starts_with("https://");
    let mut builder = AmazonS3Builder::new()
        .with_bucket_name(&address.bucket)
        .with_region(region)
        .with_credentials(Arc::new(credentials))
        .with_conditional_put(S3ConditionalPut::ETagMatch)
        .with_virtual_hosted_style_request(!address.is_path_style())
        .with_client_options(client_options(options, &url))
        .with_http_connector(Connector)
        .with_retry(retry_config(options))
        // A signed payload would be hashed a second time. TLS protects the bytes in transit,
        // loopback needs no protection, and every object is read back before it is committed.
        .with_unsigned_payload(encrypted || is_loopback(&url) || !options.signs_payloads)
        .with_endpoint(url)
        .with_allow_http(!encrypted);
    // A bucket with Object Lock rejects uploads without a checksum. Other stores often do not
    // support this algorithm, and every object is read back and verified with our own checksums
    // anyway.
    if address.endpoint.is_none() {
        builder = builder.with_checksum_algorithm(Checksum::CRC64NVME);
    }
    builder.build()
}

/// The store and its endpoint. Credentials come from the environment, or else from the metadata
/// server, which is how GKE provides a workload identity.
fn google_store(
    location: &BucketLocation,
    options: &StoreOptions,
) -> Result<(GoogleCloudStorage, String), TierError> {
    let url = location.endpoint.as_deref().unwrap_or(GOOGLE_ENDPOINT);
    let builder = GoogleCloudStorageBuilder::from_env()
        .with_bucket_name(&location.bucket)
        .with_base_url(url)
        // The client does not retry a deletion that fails inside a batch, and most of ours are single.
        .with_disable_bulk_delete(true)
        .with_client_options(client_options(options, url))
        .with_http_connector(Connector)
        .with_retry(retry_config(options));
    Ok((builder.build().map_err(unusable(location))?, url.to_owned()))
}

/// The store and its endpoint. Credentials come from the environment, which is how AKS provides a
/// workload identity, or else from the managed identity of the machine.
fn azure_store(
    location: &BucketLocation,
    account: &str,
    options: &StoreOptions,
) -> Result<(MicrosoftAzure, String), TierError> {
    let public = || format!("https://{account}.blob.core.windows.net");
    let url = location.endpoint.clone().unwrap_or_else(public);
    let builder = MicrosoftAzureBuilder::from_env()
        // The emulator's mode would ignore the endpoint.
        .with_use_emulator(false)
        .with_account(account)
        .with_container_name(&location.bucket)
        .with_endpoint(url.clone())
        .with_client_options(client_options(options, &url))
        .with_http_connector(Connector)
        .with_retry(retry_config(options));
    Ok((builder.build().map_err(unusable(location))?, url))
}

fn http_client(location: &BucketLocation, url: &str) -> Result<HttpClient, TierError> {
    let options = client_options(&StoreOptions::default(), url);
    ReqwestConnector::default().connect(&options).map_err(unusable(location))
}

fn unusable(location: &BucketLocation) -> impl FnOnce(object_store::Error) -> TierError {
    move |error| TierError::Invalid(format!("`{location}` cannot be used: {error}"))
}

/// Sets no timeout for a whole request, because a large segment on a slow connection can take
/// arbitrarily long. [`DeadlineStore`] aborts requests that make no progress.
///
/// [`DeadlineStore`]: super::deadline::DeadlineStore
fn client_options(options: &StoreOptions, url: &str) -> ClientOptions {
    ClientOptions::new()
        .with_allow_http(!url.starts_with("https://"))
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
