//! The bucket of `replication.store.url`. A carrier is named `carriers/CLUSTER/BROKER/ID`.
//!
//! Failures are text for the health report, because all of them have the same consequence.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use object_store::path::Path;
use object_store::{ObjectStore, PutOptions};
use strandline_protocol::Uuid;
use strandline_protocol::clock::Clock;
use strandline_settings::Settings;
use strandline_settings::own_settings::{REPLICATION_STORE_URL, TIER_CREATE_BUCKET, TIER_URL};
use strandline_tiering::store::classify::classify;
use strandline_tiering::store::get_exact;
use strandline_tiering::store::instrument::{InstrumentedStore, StoreStats};
use strandline_tiering::store::preflight::create_bucket_if_missing;
use strandline_tiering::{StoreFaultClass, StoreLocation, StoreOptions, TierError, open_store};

use crate::outbox::TIMEOUT;
use crate::records::SectionPointer;
use crate::seal::Carrier;

/// The most carriers in one listing.
pub(crate) const LISTED_MAX: usize = 2_000;

/// For a listing, and for deleting its carriers.
const SWEEP_TIMEOUT: Duration = Duration::from_secs(20);

/// The bucket's own text in a failure is cut to this length.
const CAUSE_CHARACTERS_MAX: usize = 1_000;

/// Why `replication.store.url` cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum CarrierStoreError {
    /// It is malformed, or its directory cannot be created.
    #[error("replication.store.url: {}", .0.explain())]
    Location(TierError),
    /// It names the store of the tier.
    #[error(
        "replication.store.url needs another bucket or directory than tier.url: versions and \
         copies of its short-lived objects could cost more than it saves"
    )]
    SharedWithTier,
}

#[derive(Debug)]
pub(crate) struct CarrierStore {
    objects: Arc<dyn ObjectStore>,
    pub(crate) stats: Arc<StoreStats>,
    cluster: Uuid,
    /// Set if a missing bucket is to be created.
    creatable: Option<StoreLocation>,
}

impl CarrierStore {
    /// Sends no request, because a broker must start while the bucket is unavailable.
    pub(crate) async fn open(
        settings: &Settings,
        cluster: Uuid,
        clock: Arc<dyn Clock>,
    ) -> Result<Option<Self>, CarrierStoreError> {
        let Some(url) = settings.get(&REPLICATION_STORE_URL) else { return Ok(None) };
        let location: StoreLocation = url.parse().map_err(CarrierStoreError::Location)?;
        let tier = settings.get(&TIER_URL).and_then(|url| url.parse().ok());
        if tier.is_some_and(|tier| location.shares_store_with(&tier)) {
            return Err(CarrierStoreError::SharedWithTier);
        }
        let options = StoreOptions {
            create_missing: true,
            // The follower authenticates every byte.
            signs_payloads: false,
            idle_connections: 128,
            retry_max: 1,
            retry_pause: Duration::from_millis(20),
            ..StoreOptions::default()
        };
        let objects = Box::pin(open_store(&location, &options, Arc::clone(&clock))).await;
        let store = Self::new(objects.map_err(CarrierStoreError::Location)?, cluster, clock);
        Ok(Some(Self { creatable: settings.get(&TIER_CREATE_BUCKET).then_some(location), ..store }))
    }

    pub(crate) fn new(objects: Arc<dyn ObjectStore>, cluster: Uuid, clock: Arc<dyn Clock>) -> Self {
        let objects = InstrumentedStore::new(objects, clock);
        Self { stats: objects.stats(), objects: Arc::new(objects), cluster, creatable: None }
    }

    pub(crate) async fn put(&self, broker: i32, carrier: &Carrier) -> Result<(), String> {
        let key = self.key(broker, carrier.id);
        let payload = carrier.parts.iter().cloned().collect();
        let put = self.objects.put_opts(&key, payload, PutOptions::default());
        within(TIMEOUT, async { put.await.map(drop).map_err(|error| classify("put", &key, error)) })
            .await
    }

    pub(crate) async fn get(&self, broker: i32, pointer: &SectionPointer) -> Result<Bytes, String> {
        let key = self.key(broker, pointer.carrier);
        let start = u64::from(pointer.position.unsigned_abs());
        let length = pointer.length.unsigned_abs().max(1);
        let range = start..start + u64::from(length);
        let buffers =
            within(TIMEOUT, get_exact(&*self.objects, &key, range, length as usize)).await;
        Ok(buffers?.pop().unwrap_or_default())
    }

    /// The carriers of one broker, or of all in this cluster.
    pub(crate) async fn list(&self, broker: Option<i32>) -> Result<Vec<Path>, String> {
        let broker = broker.map(|id| id.to_string()).unwrap_or_default();
        let prefix = Path::from(format!("carriers/{}/{broker}", self.cluster));
        let listing = self.objects.list(Some(&prefix)).map_ok(|object| object.location);
        within(SWEEP_TIMEOUT, async {
            let listed = listing.take(LISTED_MAX).try_collect().await;
            match (listed.map_err(|error| classify("list", &prefix, error)), &self.creatable) {
                (Err(error), Some(location))
                    if error.store_class() == Some(StoreFaultClass::BucketMissing) =>
                {
                    Box::pin(create_bucket_if_missing(location, &StoreOptions::default())).await?;
                    Ok(Vec::new())
                }
                (listed, _) => listed,
            }
        })
        .await
    }

    pub(crate) async fn delete(&self, keys: Vec<Path>) -> Result<(), String> {
        let mut results = self.objects.delete_stream(stream::iter(keys).map(Ok).boxed());
        within(SWEEP_TIMEOUT, async {
            while let Some(result) = results.next().await {
                match result {
                    // Another broker may sweep at the same time.
                    Ok(_) | Err(object_store::Error::NotFound { .. }) => {}
                    Err(error) => return Err(classify("delete", "carriers", error)),
                }
            }
            Ok(())
        })
        .await
    }

    fn key(&self, broker: i32, carrier: Uuid) -> Path {
        Path::from(format!("carriers/{}/{broker}/{carrier}", self.cluster))
    }
}

async fn within<T>(
    timeout: Duration,
    request: impl Future<Output = Result<T, TierError>>,
) -> Result<T, String> {
    match tokio::time::timeout(timeout, request).await {
        Ok(answer) => {
            answer.map_err(|error| error.explain().chars().take(CAUSE_CHARACTERS_MAX).collect())
        }
        Err(_) => Err(format!("the bucket did not answer within {timeout:?}")),
    }
}
