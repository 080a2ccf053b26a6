//! Confirms a 404 with a listing, because callers take it for lost data or for a replaced bucket.
//!
//! For 15 minutes after versioning is first enabled, S3 may answer `NoSuchKey` for objects that were
//! written since (see PutBucketVersioning in its API reference). MinIO answers 404 while an object's
//! KMS key is missing. An object that is really missing costs one listing.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures::stream::BoxStream;
use futures::{TryStreamExt as _, future};
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta,
    ObjectStore, ObjectStoreExt as _, PutMultipartOptions, PutOptions, PutPayload, PutResult,
    Result,
};
use strandline_protocol::clock::Clock;

use super::classify::{NOT_READABLE_YET, class_of};
use crate::error::StoreFaultClass;

/// Those 15 minutes, and the 15 by which S3 lets a client's clock differ. An older object that is
/// listed and cannot be read is lost.
const NEW_FOR_MS: i64 = 30 * 60 * 1_000;

const ATTEMPTS_MAX: u32 = 10;
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Returns `NotFound` only for objects that are gone.
#[derive(Debug)]
pub(super) struct ConfirmingStore {
    pub(super) inner: Arc<dyn ObjectStore>,
    pub(super) clock: Arc<dyn Clock>,
}

impl ConfirmingStore {
    /// The age of the object, if the bucket lists it.
    async fn age_ms(&self, key: &Path) -> Result<Option<i64>> {
        let text = key.as_ref();
        let folder = text.rsplit_once('/').and_then(|(folder, _)| Path::parse(folder).ok());
        // A listing begins after its offset.
        let mut before = text.chars();
        before.next_back();
        let before = Path::parse(before.as_str()).unwrap_or_default();
        let listed = self.inner.list_with_offset(folder.as_ref(), &before);
        let mut listed = listed.try_filter(|object| future::ready(object.location >= *key));
        match listed.try_next().await {
            Ok(first) => Ok(first
                .filter(|object| object.location == *key)
                .map(|object| self.clock.unix_millis() - object.last_modified.timestamp_millis())),
            Err(error) if class_of(&error).is_outage() => Err(error),
            // For example, the credentials may not list this folder.
            Err(_) => Ok(None),
        }
    }
}

/// Fails if `result` is an error of the KMS, in a form that no caller takes for a missing object.
fn unless_key_is_missing<T>(result: Result<T>) -> Result<Result<T>> {
    match result {
        Err(error) if class_of(&error) == StoreFaultClass::EncryptionKey => {
            Err(Error::Generic { store: "S3", source: error.into() })
        }
        result => Ok(result),
    }
}

impl fmt::Display for ConfirmingStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}

#[async_trait]
impl ObjectStore for ConfirmingStore {
    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        for attempt in 1..=ATTEMPTS_MAX {
            let missing = match unless_key_is_missing(
                self.inner.get_opts(location, options.clone()).await,
            )? {
                Err(error @ Error::NotFound { .. }) if options.version.is_none() => error,
                // The caller has just listed this version.
                Err(Error::NotFound { .. }) if attempt < ATTEMPTS_MAX => {
                    tokio::time::sleep(RETRY_DELAY).await;
                    continue;
                }
                result => return result,
            };
            let Some(age_ms) = self.age_ms(location).await? else { return Err(missing) };
            if options.head {
                // The response to a HEAD has no body that could name the key.
                drop(unless_key_is_missing(self.inner.get_range(location, 0..1).await)?);
            }
            if age_ms >= NEW_FOR_MS {
                return Err(missing);
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
        Err(Error::Generic { store: "S3", source: NOT_READABLE_YET.into() })
    }

    async fn put_opts(&self, key: &Path, body: PutPayload, opts: PutOptions) -> Result<PutResult> {
        self.inner.put_opts(key, body, opts).await
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.inner.put_multipart_opts(location, options).await
    }

    fn delete_stream(
        &self,
        locations: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        self.inner.delete_stream(locations)
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.inner.list(prefix)
    }

    fn list_with_offset(
        &self,
        prefix: Option<&Path>,
        offset: &Path,
    ) -> BoxStream<'static, Result<ObjectMeta>> {
        self.inner.list_with_offset(prefix, offset)
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.inner.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.inner.copy_opts(from, to, options).await
    }
}
