//! What only the API of S3 can do with a bucket: old versions of objects, delete markers and
//! unfinished uploads. Everything else goes through `object_store`.
//!
//! The SDK is large and is compiled without optimization. Its types and generic code stay in this
//! crate, which is why every request returns a boxed future.

use std::time::Duration;

use aws_config::SdkConfig;
use aws_sdk_s3::Client;
use aws_sdk_s3::config::timeout::TimeoutConfig;
use aws_sdk_s3::error::{ProvideErrorMetadata, SdkError};
use aws_sdk_s3::types::ObjectLockEnabled;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use thiserror::Error;

/// How long one attempt of a request may take.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(30);

/// Why a request failed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum BucketError {
    /// A retention period or a legal hold protects a version.
    #[error(
        "the bucket has Object Lock, and refuses to delete a version of `{key}`: wait for the end \
         of its retention, or lift it, and check the right s3:DeleteObjectVersion"
    )]
    Locked {
        /// The object.
        key: String,
    },
    /// The credentials lack a right.
    #[error("the bucket denies s3:{action}: grant this right to the brokers")]
    Denied {
        /// The name of the right in IAM.
        action: &'static str,
    },
    /// Anything else. Another attempt may succeed.
    #[error("s3:{action} has failed: {reason}")]
    Failed {
        /// What was tried.
        action: &'static str,
        /// The error of the SDK.
        reason: String,
    },
}

/// A version of an object.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Version {
    /// The key below the prefix.
    pub key: String,
    /// `null` if it was written while versioning was off.
    pub id: String,
    /// Its length.
    pub bytes: u64,
    /// Whether it is the newest version of its key.
    pub is_latest: bool,
    /// Whether it is a delete marker.
    pub is_marker: bool,
}

/// Where a listing continues.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Position {
    key: Option<String>,
    id: Option<String>,
}

/// A part of a listing, with at most 1,000 entries.
#[derive(Debug, Default)]
pub struct Page {
    /// Versions first, then delete markers.
    pub versions: Vec<Version>,
    /// `None` at the end.
    pub next: Option<Position>,
}

/// A multipart upload that was neither completed nor aborted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Upload {
    /// The key below the prefix.
    pub key: String,
    id: String,
}

/// The versions and unfinished uploads below a prefix of a bucket.
#[derive(Debug, Clone)]
pub struct Versions {
    client: Client,
    bucket: String,
    /// Empty, or with a slash at its end.
    prefix: String,
}

/// The answer to a request.
pub type Answer<'a, T> = BoxFuture<'a, Result<T, BucketError>>;

impl Versions {
    /// Uses the region, credentials and HTTP client of `config`, and sends no request yet.
    /// `endpoint` is `None` for AWS itself.
    #[must_use]
    pub fn new(config: &SdkConfig, endpoint: Option<&str>, bucket: &str, prefix: &str) -> Self {
        let timeouts = TimeoutConfig::builder().operation_attempt_timeout(ATTEMPT_TIMEOUT).build();
        let mut builder = aws_sdk_s3::config::Builder::from(config)
            .timeout_config(timeouts)
            .force_path_style(endpoint.is_some());
        builder.set_endpoint_url(endpoint.map(str::to_owned));
        let prefix = if prefix.is_empty() { String::new() } else { format!("{prefix}/") };
        Self { client: Client::from_conf(builder.build()), bucket: bucket.to_owned(), prefix }
    }

    fn relative(&self, key: Option<&str>) -> Option<String> {
        key?.strip_prefix(&self.prefix).map(str::to_owned)
    }

    /// Lists the versions and delete markers whose keys begin with `prefix`. A store that has no
    /// such request has none.
    pub fn list<'a>(&'a self, prefix: &'a str, from: Position) -> Answer<'a, Page> {
        const ACTION: &str = "ListBucketVersions";
        let request = self.client.list_object_versions().bucket(&self.bucket);
        let request = request.prefix(format!("{}{prefix}", self.prefix));
        let request = request.set_key_marker(from.key.clone());
        let request = request.set_version_id_marker(from.id.clone());
        async move {
            let listed = match request.send().await {
                Err(error) if is_unsupported(&error) => return Ok(Page::default()),
                listed => listed.map_err(|error| failure(ACTION, &error))?,
            };
            let objects = listed.versions().iter();
            let objects = objects.map(|v| (v.key(), v.version_id(), v.size, v.is_latest, false));
            let markers = listed.delete_markers().iter();
            let markers = markers.map(|m| (m.key(), m.version_id(), None, m.is_latest, true));
            let versions = objects.chain(markers).filter_map(|(key, id, size, latest, marker)| {
                Some(Version {
                    key: self.relative(key)?,
                    id: id.filter(|id| !id.is_empty()).unwrap_or("null").to_owned(),
                    bytes: size.unwrap_or(0).unsigned_abs(),
                    is_latest: latest.unwrap_or(true),
                    is_marker: marker,
                })
            });
            let versions = versions.collect();
            let next = Position { key: listed.next_key_marker, id: listed.next_version_id_marker };
            Ok(Page { versions, next: continued(ACTION, listed.is_truncated, &from, next)? })
        }
        .boxed()
    }

    /// Deletes a version for good. One that is already gone is no error.
    pub fn delete<'a>(&'a self, version: &'a Version) -> Answer<'a, ()> {
        let request = self.client.delete_object().bucket(&self.bucket);
        let request = request.key(format!("{}{}", self.prefix, version.key));
        async move {
            let Err(error) = request.version_id(&version.id).send().await else {
                return Ok(());
            };
            match status(&error) {
                Some(404) => Ok(()),
                // AWS answers for a locked version as for a missing right, and MinIO with 400.
                Some(400 | 403) if self.has_object_lock().await => {
                    Err(BucketError::Locked { key: version.key.clone() })
                }
                _ => Err(failure("DeleteObjectVersion", &error)),
            }
        }
        .boxed()
    }

    async fn has_object_lock(&self) -> bool {
        let answer = self.client.get_object_lock_configuration().bucket(&self.bucket).send().await;
        let configuration = answer.ok().and_then(|answer| answer.object_lock_configuration);
        configuration.and_then(|lock| lock.object_lock_enabled) == Some(ObjectLockEnabled::Enabled)
    }

    /// Lists the unfinished uploads. It asks for the whole bucket, because MinIO takes a prefix
    /// for a complete key.
    pub fn uploads(&self) -> Answer<'_, Vec<Upload>> {
        const ACTION: &str = "ListBucketMultipartUploads";
        async move {
            let (mut uploads, mut next) = (Vec::new(), Some(Position::default()));
            while let Some(from) = next {
                let request = self.client.list_multipart_uploads().bucket(&self.bucket);
                let request = request.set_key_marker(from.key.clone());
                let listed = match request.set_upload_id_marker(from.id.clone()).send().await {
                    Err(error) if is_unsupported(&error) => break,
                    listed => listed.map_err(|error| failure(ACTION, &error))?,
                };
                uploads.extend(listed.uploads().iter().filter_map(|upload| {
                    Some(Upload {
                        key: self.relative(upload.key())?,
                        id: upload.upload_id.clone()?,
                    })
                }));
                let at = Position { key: listed.next_key_marker, id: listed.next_upload_id_marker };
                next = continued(ACTION, listed.is_truncated, &from, at)?;
            }
            Ok(uploads)
        }
        .boxed()
    }

    /// Aborts an upload, which deletes its parts.
    pub fn abort<'a>(&'a self, upload: &'a Upload) -> Answer<'a, ()> {
        let request = self.client.abort_multipart_upload().bucket(&self.bucket);
        let request = request.key(format!("{}{}", self.prefix, upload.key)).upload_id(&upload.id);
        async move {
            match request.send().await {
                Err(error) if status(&error) != Some(404) => {
                    Err(failure("AbortMultipartUpload", &error))
                }
                _ => Ok(()),
            }
        }
        .boxed()
    }
}

/// Where a listing continues. One that makes no progress must neither loop nor count as complete.
fn continued(
    action: &'static str,
    is_truncated: Option<bool>,
    from: &Position,
    next: Position,
) -> Result<Option<Position>, BucketError> {
    match is_truncated {
        Some(true) if next.key.is_none() || next == *from => {
            let reason = "the store does not say where its listing continues".to_owned();
            Err(BucketError::Failed { action, reason })
        }
        Some(true) => Ok(Some(next)),
        _ => Ok(None),
    }
}

fn status<E>(error: &SdkError<E>) -> Option<u16> {
    error.raw_response().map(|response| response.status().as_u16())
}

fn is_unsupported<E: ProvideErrorMetadata>(error: &SdkError<E>) -> bool {
    status(error) == Some(501) || error.code() == Some("NotImplemented")
}

fn failure<E>(action: &'static str, error: &SdkError<E>) -> BucketError
where
    E: ProvideErrorMetadata + std::error::Error + 'static,
{
    if error.code() == Some("AccessDenied") {
        return BucketError::Denied { action };
    }
    let first: &dyn std::error::Error = error;
    let causes = std::iter::successors(Some(first), |error| error.source());
    let reason = match error.code() {
        Some(code) => format!("{code}: {}", error.message().unwrap_or_default()),
        None => causes.map(ToString::to_string).collect::<Vec<_>>().join(": "),
    };
    BucketError::Failed { action, reason }
}
