//! A bucket of S3 or of a compatible store, through the SDK.

mod extensions;
mod read;
mod versions;
mod write;

use std::time::Duration;

use aws_config::SdkConfig;
use aws_sdk_s3::Client;
use aws_sdk_s3::config::timeout::TimeoutConfig;
use aws_sdk_s3::error::{ProvideErrorMetadata, SdkError};
use futures::future::BoxFuture;

use crate::BucketError;
use crate::versions::folder;

/// How long one attempt of a request may take.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(30);

type Answer<'a, T> = BoxFuture<'a, Result<T, BucketError>>;

/// A prefix in a bucket.
#[derive(Debug, Clone)]
pub struct S3Bucket {
    client: Client,
    bucket: String,
    /// Empty, or with a slash at its end.
    prefix: String,
    is_aws: bool,
}

impl S3Bucket {
    /// Uses the region, credentials and HTTP client of `config`, and sends no request yet.
    /// `endpoint` is `None` for AWS itself.
    #[must_use]
    pub fn new(config: &SdkConfig, endpoint: Option<&str>, bucket: &str, prefix: &str) -> Self {
        let timeouts = TimeoutConfig::builder().operation_attempt_timeout(ATTEMPT_TIMEOUT).build();
        let mut builder = aws_sdk_s3::config::Builder::from(config)
            .timeout_config(timeouts)
            .force_path_style(endpoint.is_some());
        builder.set_endpoint_url(endpoint.map(str::to_owned));
        let (client, bucket) = (Client::from_conf(builder.build()), bucket.to_owned());
        Self { client, bucket, prefix: folder(prefix), is_aws: endpoint.is_none() }
    }

    /// The region in AWS; `None` for a compatible store.
    #[must_use]
    pub fn aws_region(&self) -> Option<&str> {
        self.client.config().region().filter(|_| self.is_aws).map(AsRef::as_ref)
    }

    fn absolute(&self, key: &str) -> String {
        format!("{}{key}", self.prefix)
    }

    fn relative(&self, key: Option<&str>) -> Option<String> {
        key?.strip_prefix(&self.prefix).map(str::to_owned)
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
    match error.code() {
        _ if is_unsupported(error) => BucketError::Unsupported { action },
        Some("AccessDenied") => BucketError::Denied { action },
        Some("NoSuchBucket") => BucketError::NoBucket,
        Some(code) => {
            let reason = format!("{code}: {}", error.message().unwrap_or_default());
            BucketError::Failed { action, reason }
        }
        None => BucketError::failed(action, error),
    }
}
