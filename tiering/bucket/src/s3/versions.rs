//! Versions, delete markers and unfinished uploads in S3.

use std::time::Duration;

use async_trait::async_trait;
use aws_sdk_s3::config::timeout::TimeoutConfig;
use aws_sdk_s3::primitives::DateTime;
use aws_sdk_s3::types::{MetadataDirective, TaggingDirective};
use futures::FutureExt as _;

use super::{Answer, S3Bucket, failure, is_unsupported, status};
use crate::rest::{encoded, encoded_path};
use crate::versions::{class, is_archive_class};
use crate::{BucketError, Page, Position, Upload, Version, Versions};

/// How long the store may take to copy an object. A segment has up to 2 GiB.
const COPY_TIMEOUT: Duration = Duration::from_secs(600);

impl S3Bucket {
    /// Makes a copy of an old version the current one. All other versions stay.
    pub fn copy_to_latest<'a>(&'a self, version: &'a Version) -> Answer<'a, ()> {
        let key = self.absolute(&version.key);
        let source =
            format!("{}/{}?versionId={}", self.bucket, encoded_path(&key), encoded(&version.id));
        let request = self.client.copy_object().bucket(&self.bucket).key(key).copy_source(source);
        // Tags would need further rights, and a lifecycle rule may select objects by them.
        let request = request
            .metadata_directive(MetadataDirective::Replace)
            .tagging_directive(TaggingDirective::Replace);
        let timeouts = TimeoutConfig::builder().operation_attempt_timeout(COPY_TIMEOUT).build();
        let config = aws_sdk_s3::Config::builder().timeout_config(timeouts);
        async move {
            let copied = request.customize().config_override(config).send().await;
            copied.map(drop).map_err(|error| failure("s3:GetObjectVersion or s3:PutObject", &error))
        }
        .boxed()
    }

    /// What versions and delete markers have in common.
    fn entry(
        &self,
        key: Option<&str>,
        id: Option<&str>,
        written: Option<DateTime>,
        is_latest: Option<bool>,
    ) -> Option<Version> {
        Some(Version {
            key: self.relative(key)?,
            id: id.filter(|id| !id.is_empty()).unwrap_or("null").to_owned(),
            written_ms: written.and_then(|time| time.to_millis().ok()).unwrap_or(0),
            is_latest: is_latest.unwrap_or(true),
            ..Version::default()
        })
    }
}

#[async_trait]
impl Versions for S3Bucket {
    async fn list(&self, prefix: &str, from: Position) -> Result<Page, BucketError> {
        const ACTION: &str = "s3:ListBucketVersions";
        let request = self.client.list_object_versions().bucket(&self.bucket);
        let request = request.prefix(self.absolute(prefix)).set_key_marker(from.key.clone());
        let listed = match request.set_version_id_marker(from.id.clone()).send().await {
            Err(error) if is_unsupported(&error) => return Ok(Page::default()),
            listed => listed.map_err(|error| failure(ACTION, &error))?,
        };
        let objects = listed.versions().iter().filter_map(|of| {
            Some(Version {
                bytes: of.size.unwrap_or(0).unsigned_abs(),
                class: class(of.storage_class().map(AsRef::as_ref)),
                is_archived: of
                    .storage_class()
                    .is_some_and(|class| is_archive_class(class.as_str())),
                ..self.entry(of.key(), of.version_id(), of.last_modified, of.is_latest)?
            })
        });
        let markers = listed.delete_markers().iter().filter_map(|of| {
            let entry = self.entry(of.key(), of.version_id(), of.last_modified, of.is_latest)?;
            Some(Version { is_marker: true, ..entry })
        });
        let versions = objects.chain(markers).collect();
        let next =
            Position { key: listed.next_key_marker, id: listed.next_version_id_marker, ..from };
        let next = (listed.is_truncated == Some(true)).then(|| from.advance(ACTION, next));
        Ok(Page { versions, next: next.transpose()?, hides_soft_deleted: false })
    }

    async fn delete(&self, version: &Version) -> Result<(), BucketError> {
        let request = self.client.delete_object().bucket(&self.bucket);
        let request = request.key(self.absolute(&version.key)).version_id(&version.id);
        let Err(error) = request.send().await else {
            return Ok(());
        };
        match status(&error) {
            Some(404) => Ok(()),
            // AWS answers for a locked version as for a missing right, and MinIO with 400.
            Some(400 | 403)
                if !version.is_marker && matches!(self.lock_days().await, Ok(Some(_))) =>
            {
                Err(BucketError::Locked { key: version.key.clone() })
            }
            _ => Err(failure("s3:DeleteObjectVersion", &error)),
        }
    }

    /// Asks for the whole bucket, because MinIO takes a prefix for a complete key.
    async fn uploads(&self) -> Result<Vec<Upload>, BucketError> {
        const ACTION: &str = "s3:ListBucketMultipartUploads";
        let (mut uploads, mut from) = (Vec::new(), Position::default());
        loop {
            let request = self.client.list_multipart_uploads().bucket(&self.bucket);
            let request = request.set_key_marker(from.key.clone());
            let listed = match request.set_upload_id_marker(from.id.clone()).send().await {
                Err(error) if is_unsupported(&error) => return Ok(uploads),
                listed => listed.map_err(|error| failure(ACTION, &error))?,
            };
            uploads.extend(listed.uploads().iter().filter_map(|upload| {
                Some(Upload { key: self.relative(upload.key())?, id: upload.upload_id.clone()? })
            }));
            if listed.is_truncated != Some(true) {
                return Ok(uploads);
            }
            let next =
                Position { key: listed.next_key_marker, id: listed.next_upload_id_marker, ..from };
            from = from.advance(ACTION, next)?;
        }
    }

    /// One page has 1,000 parts, which is more than any of our objects has.
    async fn upload_bytes(&self, upload: &Upload) -> Result<u64, BucketError> {
        let request = self.client.list_parts().bucket(&self.bucket);
        match request.key(self.absolute(&upload.key)).upload_id(&upload.id).send().await {
            Ok(listed) => {
                Ok(listed.parts().iter().filter_map(|part| part.size).map(i64::unsigned_abs).sum())
            }
            Err(error) if status(&error) == Some(404) => Ok(0),
            Err(error) => Err(failure("s3:ListMultipartUploadParts", &error)),
        }
    }

    async fn abort(&self, upload: &Upload) -> Result<(), BucketError> {
        let request = self.client.abort_multipart_upload().bucket(&self.bucket);
        match request.key(self.absolute(&upload.key)).upload_id(&upload.id).send().await {
            Err(error) if status(&error) != Some(404) => {
                Err(failure("s3:AbortMultipartUpload", &error))
            }
            _ => Ok(()),
        }
    }
}
