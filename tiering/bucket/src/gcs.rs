//! Generations and unfinished uploads in Google Cloud Storage. Only its JSON API lists soft-deleted
//! objects, and only its XML API has multipart uploads.

use async_trait::async_trait;
use http::header::AUTHORIZATION;
use http::{HeaderValue, Method, StatusCode};
use object_store::client::HttpClient;
use object_store::gcp::GcpCredentialProvider;
use serde::Deserialize;
use strandline_text::dates::{Parsed, parse_rfc3339};

use crate::cloud_rules::check_google_rules;
use crate::replication_bucket::check_google;
use crate::rest::{self, Response, encoded};
use crate::versions::{class, folder};
use crate::{BucketError, Finding, Page, Position, Upload, Version, Versions};

/// A prefix in a bucket.
pub struct GcsBucket {
    client: HttpClient,
    credentials: GcpCredentialProvider,
    endpoint: String,
    bucket: String,
    prefix: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Objects {
    #[serde(default)]
    items: Vec<Object>,
    next_page_token: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Object {
    name: String,
    generation: String,
    size: String,
    time_created: String,
    time_deleted: Option<String>,
    hard_delete_time: Option<String>,
    storage_class: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Uploads {
    upload: Vec<ListedUpload>,
    is_truncated: bool,
    next_key_marker: Option<String>,
    next_upload_id_marker: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ListedUpload {
    key: String,
    upload_id: String,
}

#[derive(Deserialize)]
struct Parts {
    #[serde(default, rename = "Part")]
    parts: Vec<Part>,
}

#[derive(Deserialize)]
struct Part {
    #[serde(rename = "Size")]
    bytes: u64,
}

/// Leaves out the credentials.
impl std::fmt::Debug for GcsBucket {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("GcsBucket").field("bucket", &self.bucket).finish_non_exhaustive()
    }
}

impl GcsBucket {
    /// Sends no request yet.
    #[must_use]
    pub fn new(
        client: HttpClient,
        credentials: GcpCredentialProvider,
        endpoint: String,
        bucket: &str,
        prefix: &str,
    ) -> Self {
        Self { client, credentials, endpoint, bucket: bucket.to_owned(), prefix: folder(prefix) }
    }

    /// Checks the lifecycle rules.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn check(&self) -> Result<Vec<Finding>, BucketError> {
        const ACTION: &str = "storage.buckets.get";
        let (path, query) =
            (format!("storage/v1/b/{}", self.bucket), [("fields", Some("lifecycle"))]);
        match self.send(ACTION, Method::GET, &path, &query).await?.json() {
            // The role that brokers need for objects does not have this permission.
            Err(BucketError::Denied { action }) => {
                let message = format!(
                    "lifecycle rules, which can delete the history, were not checked: grant {action}"
                );
                Ok(vec![Finding::note("not-checked", message)])
            }
            bucket => Ok(check_google_rules(&bucket?, &self.prefix)),
        }
    }

    /// Checks the configuration of a bucket for `replication.store.url`.
    ///
    /// # Errors
    /// If the store refuses or fails.
    pub async fn check_for_replication(&self) -> Result<Vec<Finding>, BucketError> {
        let path = format!("storage/v1/b/{}", self.bucket);
        let bucket: serde_json::Value =
            self.send("storage.buckets.get", Method::GET, &path, &[]).await?.json()?;
        Ok(check_google(&bucket))
    }

    async fn send(
        &self,
        action: &'static str,
        method: Method,
        path: &str,
        query: &[(&str, Option<&str>)],
    ) -> Result<Response, BucketError> {
        let mut request =
            rest::request(action, method, &format!("{}/{path}", self.endpoint), query)?;
        let credential = self.credentials.get_credential().await;
        let credential = credential.map_err(|error| BucketError::failed(action, &error))?;
        let bearer = HeaderValue::try_from(format!("Bearer {}", credential.bearer));
        let bearer = bearer.map_err(|error| BucketError::failed(action, &error))?;
        request.headers_mut().insert(AUTHORIZATION, bearer);
        rest::send(&self.client, action, request).await
    }

    fn path(&self, key: &str) -> String {
        format!("{}/{}", self.bucket, encoded(&format!("{}{key}", self.prefix)))
    }
}

#[async_trait]
impl Versions for GcsBucket {
    async fn list(&self, prefix: &str, from: Position) -> Result<Page, BucketError> {
        const ACTION: &str = "storage.objects.list";
        let (prefix, is_soft_deleted) = (format!("{}{prefix}", self.prefix), from.is_soft_deleted);
        let which = if is_soft_deleted { "softDeleted" } else { "versions" };
        let query =
            [("prefix", Some(&*prefix)), (which, Some("true")), ("pageToken", from.key.as_deref())];
        let path = format!("storage/v1/b/{}/o", self.bucket);
        let response = self.send(ACTION, Method::GET, &path, &query).await?;
        // A bucket without soft delete rejects the parameter.
        if is_soft_deleted && from.key.is_none() && response.status == StatusCode::BAD_REQUEST {
            return Ok(Page { hides_soft_deleted: true, ..Page::default() });
        }
        let Objects { items, next_page_token: key } = response.json()?;
        let versions = items.into_iter().filter_map(|of| {
            Some(Version {
                key: of.name.strip_prefix(&self.prefix)?.to_owned(),
                id: of.generation,
                bytes: of.size.parse().unwrap_or(0),
                written_ms: parse_rfc3339(&of.time_created).map_or(0, Parsed::millis),
                class: class(of.storage_class.as_deref()),
                is_latest: of.time_deleted.is_none() && !is_soft_deleted,
                // Google's class ARCHIVE can be read at once.
                is_archived: false,
                is_marker: false,
                is_soft_deleted,
                kept_until_ms: of
                    .hard_delete_time
                    .and_then(|time| parse_rfc3339(&time))
                    .map(Parsed::millis),
            })
        });
        let next = match key {
            Some(_) => Some(from.advance(ACTION, Position { key, id: None, is_soft_deleted })?),
            None if is_soft_deleted => None,
            None => Some(Position { is_soft_deleted: true, ..Position::default() }),
        };
        Ok(Page { versions: versions.collect(), next, hides_soft_deleted: false })
    }

    async fn delete(&self, version: &Version) -> Result<(), BucketError> {
        let (path, query) = (self.path(&version.key), [("generation", Some(&*version.id))]);
        let response = self.send("storage.objects.delete", Method::DELETE, &path, &query).await?;
        response.done_or(StatusCode::NOT_FOUND)
    }

    async fn uploads(&self) -> Result<Vec<Upload>, BucketError> {
        const ACTION: &str = "storage.multipartUploads.list";
        let (mut uploads, mut from) = (Vec::new(), Position::default());
        loop {
            let query = [
                ("uploads", Some("")),
                ("prefix", Some(&*self.prefix)),
                ("key-marker", from.key.as_deref()),
                ("upload-id-marker", from.id.as_deref()),
            ];
            let listed: Uploads =
                self.send(ACTION, Method::GET, &self.bucket, &query).await?.xml()?;
            uploads.extend(listed.upload.into_iter().filter_map(|of| {
                Some(Upload {
                    key: of.key.strip_prefix(&self.prefix)?.to_owned(),
                    id: of.upload_id,
                })
            }));
            if !listed.is_truncated {
                return Ok(uploads);
            }
            let next =
                Position { key: listed.next_key_marker, id: listed.next_upload_id_marker, ..from };
            from = from.advance(ACTION, next)?;
        }
    }

    async fn upload_bytes(&self, upload: &Upload) -> Result<u64, BucketError> {
        let (path, query) = (self.path(&upload.key), [("uploadId", Some(&*upload.id))]);
        let response =
            self.send("storage.multipartUploads.listParts", Method::GET, &path, &query).await?;
        if response.status == StatusCode::NOT_FOUND {
            return Ok(0);
        }
        Ok(response.xml::<Parts>()?.parts.iter().map(|part| part.bytes).sum())
    }

    async fn abort(&self, upload: &Upload) -> Result<(), BucketError> {
        let (path, query) = (self.path(&upload.key), [("uploadId", Some(&*upload.id))]);
        let response =
            self.send("storage.multipartUploads.abort", Method::DELETE, &path, &query).await?;
        response.done_or(StatusCode::NOT_FOUND)
    }
}
