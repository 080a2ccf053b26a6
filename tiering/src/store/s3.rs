//! Region and endpoint of a bucket.

use std::time::Duration;

use aws_config::imds::region::ImdsRegionProvider;
use aws_config::{SdkConfig, imds};
use aws_types::service_config::ServiceConfigKey;
use futures::FutureExt as _;

use super::BucketLocation;
use super::credentials::load_config;

/// Region of a store that has none of its own: every S3-compatible store accepts it.
const ANY_REGION: &str = "us-east-1";

/// Timeout for the instance metadata service, which responds immediately on AWS and never
/// elsewhere.
const METADATA_TIMEOUT: Duration = Duration::from_secs(1);

/// Domains of the AWS partitions that are not `amazonaws.com`, by how their regions begin.
const DOMAINS: [(&str, &str); 4] = [
    ("cn-", "amazonaws.com.cn"),
    ("eusc-", "amazonaws.eu"),
    ("us-isob-", "sc2s.sgov.gov"),
    ("us-iso-", "c2s.ic.gov"),
];

/// Where requests for a bucket go.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct S3Address {
    pub(crate) bucket: String,
    pub(crate) region: String,
    /// `None` for AWS itself.
    pub(crate) endpoint: Option<String>,
}

impl S3Address {
    /// What the location leaves out comes from the AWS configuration: environment, profile,
    /// instance.
    pub(crate) async fn resolve(
        location: &BucketLocation,
        region: Option<&str>,
        profile: Option<&str>,
    ) -> Self {
        // Boxed: the SDK's futures are nested so deeply that callers exceed the compiler's limit.
        let config = load_config(profile, region).boxed().await;
        let endpoint = location.endpoint.clone().or_else(|| configured_endpoint(&config));
        let region = match config.region() {
            Some(region) => region.to_string(),
            None if endpoint.is_some() => ANY_REGION.to_owned(),
            None => region_of_instance().boxed().await.unwrap_or_else(|| ANY_REGION.to_owned()),
        };
        Self { bucket: location.bucket.clone(), region, endpoint }
    }

    /// Whether the bucket is in the path instead of the host name. Other stores would need a DNS
    /// entry for each bucket, and AWS has no certificate for names with dots.
    pub(crate) fn is_path_style(&self) -> bool {
        self.endpoint.is_some() || self.bucket.contains('.')
    }

    /// The address of the store, with the bucket in the host name where it belongs there.
    pub(crate) fn url(&self) -> String {
        if let Some(endpoint) = &self.endpoint {
            return endpoint.clone();
        }
        let Self { bucket, region, .. } = self;
        let special = DOMAINS.iter().find(|(start, _)| region.starts_with(start));
        let domain = special.map_or("amazonaws.com", |(_, domain)| domain);
        if self.is_path_style() {
            format!("https://s3.{region}.{domain}")
        } else {
            format!("https://{bucket}.s3.{region}.{domain}")
        }
    }
}

/// `AWS_ENDPOINT_URL_S3`, `AWS_ENDPOINT_URL`, or `endpoint_url` of the profile.
fn configured_endpoint(config: &SdkConfig) -> Option<String> {
    let key = ServiceConfigKey::builder()
        .service_id("S3")
        .env("AWS_ENDPOINT_URL")
        .profile("endpoint_url")
        .build()
        .ok()?;
    let of_service = config.service_config().and_then(|service| service.load_config(key));
    let found = of_service.or_else(|| config.endpoint_url().map(str::to_owned));
    found.map(|url| url.trim_end_matches('/').to_owned())
}

async fn region_of_instance() -> Option<String> {
    let client = imds::Client::builder()
        .max_attempts(1)
        .connect_timeout(METADATA_TIMEOUT)
        .read_timeout(METADATA_TIMEOUT)
        .build();
    let provider = ImdsRegionProvider::builder().imds_client(client).build();
    provider.region().await.map(|region| region.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(bucket: &str, region: &str, endpoint: Option<&str>) -> S3Address {
        let endpoint = endpoint.map(str::to_owned);
        S3Address { bucket: bucket.into(), region: region.into(), endpoint }
    }

    #[test]
    fn every_partition_of_aws_has_its_domain() {
        for (bucket, region, url) in [
            ("history", "eu-central-1", "https://history.s3.eu-central-1.amazonaws.com"),
            ("acme.history", "eu-central-1", "https://s3.eu-central-1.amazonaws.com"),
            ("history", "cn-north-1", "https://history.s3.cn-north-1.amazonaws.com.cn"),
            ("history", "us-isob-east-1", "https://history.s3.us-isob-east-1.sc2s.sgov.gov"),
            ("history", "us-gov-west-1", "https://history.s3.us-gov-west-1.amazonaws.com"),
        ] {
            assert_eq!(address(bucket, region, None).url(), url);
        }
    }

    #[test]
    fn other_stores_have_the_bucket_in_the_path() {
        let address = address("history", "us-east-1", Some("http://127.0.0.1:9000"));
        assert!(address.is_path_style());
        assert_eq!(address.url(), "http://127.0.0.1:9000");
    }
}
