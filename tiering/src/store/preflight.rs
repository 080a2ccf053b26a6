//! Checks in advance that a bucket supports everything the tier needs, with the client that the
//! tier uses.
//!
//! Each operation is really executed under the prefix: list the bucket, write, read, conditional
//! write, delete. The first failure ends the check, with an explanation for operators.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures::TryStreamExt as _;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _, PutMode};
use rand::RngExt;
use rand::rngs::SmallRng;
use strandline_bucket::Change;
use strandline_protocol::clock::SystemClock;

use super::classify::{classify, classify_bucket};
use super::clients::{azure_container, bucket_store, open_s3_bucket};
use super::{Cloud, StoreLocation, StoreOptions, copy};
use crate::error::{StoreFault, StoreFaultClass, TierError};

/// One thing that was tried.
#[derive(Debug, Clone)]
pub struct PreflightStep {
    /// Description of the step, for operators.
    pub name: &'static str,
    /// What went wrong, if something did.
    pub error: Option<TierError>,
}

/// Result of trying everything that the tier needs from a store.
#[derive(Debug, Clone, Default)]
pub struct PreflightReport {
    /// In the order in which they were tried; the last one may have failed.
    pub steps: Vec<PreflightStep>,
    /// Why objects cannot be deleted. That is no failure: some buckets keep everything on purpose.
    pub undeletable: Option<TierError>,
}

impl PreflightReport {
    /// True if everything worked.
    pub fn is_good(&self) -> bool {
        self.steps.iter().all(|step| step.error.is_none())
    }

    /// The failure that ended the list.
    pub fn error(&self) -> Option<&TierError> {
        self.steps.iter().find_map(|step| step.error.as_ref())
    }
}

impl fmt::Display for PreflightReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for step in &self.steps {
            match &step.error {
                None => writeln!(f, "ok      {}", step.name)?,
                Some(error) => writeln!(f, "failed  {}: {}", step.name, error.explain())?,
            }
        }
        Ok(())
    }
}

/// Checks a bucket. Directories and memory need no check.
pub async fn preflight(location: &StoreLocation, options: &StoreOptions) -> PreflightReport {
    let mut report = PreflightReport::default();
    let StoreLocation::Bucket(place) = location else {
        return report;
    };
    let mut note = |name, outcome: Result<(), TierError>| {
        let is_good = outcome.is_ok();
        report.steps.push(PreflightStep { name, error: outcome.err() });
        is_good
    };
    let store = match bucket_store(place, options, Arc::new(SystemClock::default())).await {
        Ok(store) => store,
        Err(error) => {
            note("the location is valid", Err(error));
            return report;
        }
    };
    if !note("the bucket exists and may be seen", see(&store, &place.bucket).await) {
        return report;
    }
    let key = probe_key(location);
    let written = store.put(&key, BODY.into()).await;
    if !note("objects may be written", outcome("put", &key, written)) {
        return report;
    }
    let read = store.get(&key).await;
    if !note("objects may be read", outcome("get", &key, read)) {
        return report;
    }
    if !note("conditional writes are honoured", conditional_write(&store, &key).await) {
        return report;
    }
    if let Err(error) = delete(&store, &key).await {
        tracing::warn!(%error, "the object store does not allow deleting objects: expired data will remain there");
        report.undeletable = Some(error);
    }
    report
}

const BODY: &str = "strandline preflight";

fn outcome<T>(
    operation: &'static str,
    key: &Path,
    result: object_store::Result<T>,
) -> Result<(), TierError> {
    result.map(drop).map_err(|error| classify(operation, key, error))
}

/// Lists an empty prefix; the response shows whether the bucket exists.
async fn see(store: &dyn ObjectStore, bucket: &str) -> Result<(), TierError> {
    let nothing = Path::from("preflight-lists-nothing");
    let listed = store.list(Some(&nothing)).try_next().await;
    listed.map(drop).map_err(|error| classify("list", bucket, error))
}

/// Writes an object that exists already on the condition that it does not: the store must refuse.
async fn conditional_write(store: &dyn ObjectStore, key: &Path) -> Result<(), TierError> {
    match store.put_opts(key, BODY.into(), PutMode::Create.into()).await {
        Err(
            object_store::Error::AlreadyExists { .. } | object_store::Error::Precondition { .. },
        ) => Ok(()),
        Err(error) => Err(classify("conditional put", key, error)),
        Ok(_) => Err(fault(
            StoreFaultClass::Other,
            "conditional put",
            key.as_ref(),
            "the store ignores If-None-Match",
        )),
    }
}

/// MinIO closes the connection on which it has refused the conditional write. The client may reuse
/// it just before, and does not repeat a deletion, because S3 takes that as a POST.
async fn delete(store: &dyn ObjectStore, key: &Path) -> Result<(), TierError> {
    match copy::delete(store, key).await {
        Err(error) if error.store_class().is_some_and(StoreFaultClass::is_outage) => {
            copy::delete(store, key).await
        }
        deleted => deleted,
    }
}

/// Creates the bucket of a location unless it exists.
///
/// # Errors
/// `Store` with the class of what the store answered.
pub async fn create_bucket_if_missing(
    location: &StoreLocation,
    options: &StoreOptions,
) -> Result<(), TierError> {
    let StoreLocation::Bucket(location) = location else {
        return Ok(());
    };
    let store = bucket_store(location, options, Arc::new(SystemClock::default())).await?;
    let missing = match see(&store, &location.bucket).await {
        Err(error) if error.store_class() == Some(StoreFaultClass::BucketMissing) => error,
        seen => return seen,
    };
    let created = match (&location.cloud, open_s3_bucket(location, options).await) {
        (_, Some(bucket)) => bucket.apply(&Change::Create).await,
        (Cloud::Azure { account }, _) => azure_container(location, account)?.create().await,
        // Google needs a project and a place, which the URL does not have.
        _ => return Err(missing),
    };
    created.map_err(|error| classify_bucket("create", &location.bucket, error))
}

/// The store did not answer in time.
pub(super) fn timed_out(
    operation: &'static str,
    location: &StoreLocation,
    limit: Duration,
) -> TierError {
    let text = format!("no response within {limit:?}");
    let bucket = location.to_string();
    fault(StoreFaultClass::Timeout, operation, &bucket, &text)
}

/// A unique key under the prefix, so that the checks of two clusters do not collide.
fn probe_key(location: &StoreLocation) -> Path {
    let name = format!("preflight-{:016x}", rand::make_rng::<SmallRng>().random::<u64>());
    Path::from(location.prefix()).join(name)
}

fn fault(class: StoreFaultClass, operation: &'static str, key: &str, text: &str) -> TierError {
    TierError::Store(StoreFault {
        class,
        operation,
        key: key.to_owned(),
        source: Arc::new(std::io::Error::other(text.to_owned())),
    })
}
