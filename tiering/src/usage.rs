//! The objects with the hourly usage of tenants.
//!
//! ```text
//! CLUSTER/usage/HOUR-UUID.usage
//! ```
//!
//! HOUR is the number of hours since 1970, with 10 digits. An hour has several objects if a broker
//! reported late. They belong to no life of the cluster and are never deleted, so a restore keeps
//! them.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures::TryStreamExt as _;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _};

use crate::backup::BackupStore;
use crate::error::TierError;
use crate::format::envelope::{self, Kind};
use crate::ids::Ids;
use crate::store::classify::classify;
use crate::store::get_all;

/// Upper bound of a usage object.
const OBJECT_BYTES_MAX: usize = 256 << 20;

/// Reads and writes the usage objects of one cluster.
#[derive(Debug)]
pub struct UsageStore {
    store: Arc<dyn ObjectStore>,
    prefix: Path,
}

impl UsageStore {
    /// For the cluster and the store of `backup`.
    pub fn new(backup: &BackupStore) -> Self {
        let prefix = Path::from(format!("{}/usage", backup.cluster_id()));
        Self { store: Arc::clone(backup.store()), prefix }
    }

    /// Adds an object to an hour.
    ///
    /// # Errors
    /// `Store` if the store fails.
    pub async fn put(&self, hour: i64, body: &Bytes) -> Result<(), TierError> {
        let key = Path::from(format!("{}/{hour:010}-{}.usage", self.prefix, Ids::new(None).next()));
        let put = self.store.put(&key, envelope::seal(Kind::Usage, body)?.into()).await;
        put.map(drop).map_err(|error| classify("put", &key, error))
    }

    /// The keys of the objects of some hours, by hour.
    ///
    /// # Errors
    /// `Store` if the store fails.
    pub async fn list(&self, hours: Range<i64>) -> Result<BTreeMap<i64, Vec<String>>, TierError> {
        let offset = Path::from(format!("{}/{:010}", self.prefix, hours.start));
        let mut listed = self.store.list_with_offset(Some(&self.prefix), &offset);
        let mut keys = BTreeMap::<i64, Vec<String>>::new();
        let failed = |error| classify("list", &self.prefix, error);
        while let Some(object) = listed.try_next().await.map_err(failed)? {
            let name = object.location.filename().and_then(|name| name.strip_suffix(".usage"));
            let hour = name.and_then(|name| name.split_once('-')?.0.parse::<i64>().ok());
            if let Some(hour) = hour.filter(|hour| hours.contains(hour)) {
                keys.entry(hour).or_default().push(object.location.into());
            }
        }
        Ok(keys)
    }

    /// The body of an object.
    ///
    /// # Errors
    /// `Corrupt` if it is not what was written, `Store` if the store fails.
    pub async fn read(&self, key: &str) -> Result<Bytes, TierError> {
        let key = Path::from(key);
        let stored = get_all(self.store.as_ref(), &key, OBJECT_BYTES_MAX as u64).await?;
        envelope::open(Kind::Usage, &key, &stored, OBJECT_BYTES_MAX)
    }
}
