//! The URL of a prefix in a bucket.

use std::fmt;
use std::str::FromStr;

use crate::error::TierError;

/// The end of the name of every directory bucket of S3.
const DIRECTORY_BUCKET: &str = "--x-s3";

/// A prefix in a bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketLocation {
    /// The API of the store.
    pub cloud: Cloud,
    /// The name of the bucket, or of the container in Azure.
    pub bucket: String,
    /// Without leading and trailing slash; empty for none.
    pub prefix: String,
    /// `None` for the cloud's public endpoint.
    pub endpoint: Option<String>,
}

/// The API of a store, with what only it needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cloud {
    /// Amazon S3 or a compatible store: `s3://`.
    S3 {
        /// Region that signs the requests; `None` asks the AWS configuration, then `us-east-1`.
        region: Option<String>,
    },
    /// Google Cloud Storage: `gs://`.
    Google,
    /// Azure Blob Storage: `az://`.
    Azure {
        /// The storage account.
        account: String,
    },
}

impl BucketLocation {
    /// Whether it has the API of S3.
    #[must_use]
    pub fn is_s3(&self) -> bool {
        matches!(self.cloud, Cloud::S3 { .. })
    }

    /// The prefix as it is in the keys: `object_store` escapes some characters.
    #[must_use]
    pub fn stored_prefix(&self) -> String {
        object_store::path::Path::from(self.prefix.as_str()).into()
    }

    fn set(&mut self, parameter: &str, url: &str) -> Result<(), String> {
        match (parameter.split_once('='), &mut self.cloud) {
            (Some(("endpoint", value)), _) => {
                let is_http = value.starts_with("http://") || value.starts_with("https://");
                if !is_http || reqwest::Url::parse(value).is_err() {
                    return Err(format!(
                        "endpoint `{value}` in `{url}` must be a URL that starts with http:// or https://"
                    ));
                }
                self.endpoint = Some(value.trim_end_matches('/').to_owned());
            }
            (Some(("region", value)), Cloud::S3 { region }) if !value.is_empty() => {
                *region = Some(value.to_owned())
            }
            (Some(("account", value)), Cloud::Azure { account }) => value.clone_into(account),
            (_, cloud) => {
                let own = match cloud {
                    Cloud::S3 { .. } => " and region=NAME",
                    Cloud::Google => "",
                    Cloud::Azure { .. } => " and account=NAME",
                };
                return Err(format!(
                    "unknown parameter `{parameter}` in `{url}`: use endpoint=URL{own}"
                ));
            }
        }
        Ok(())
    }

    fn check(&self, url: &str) -> Result<(), String> {
        let is_name = |name: &str, len_max, others: &str| {
            let is_allowed =
                |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || others.contains(c);
            (3..=len_max).contains(&name.len()) && name.chars().all(is_allowed)
        };
        let (len_max, others, described) = match self.cloud {
            Cloud::S3 { .. } => (63, ".-", "digits, dots and hyphens"),
            Cloud::Google => (222, ".-_", "digits, dots, hyphens and underscores"),
            Cloud::Azure { .. } => (63, "-", "digits and hyphens"),
        };
        let bucket = &self.bucket;
        Err(match &self.cloud {
            _ if !is_name(bucket, len_max, others) => format!(
                "`{bucket}` in `{url}` is not a valid bucket name: use 3 to {len_max} lower-case \
                 letters, {described}"
            ),
            _ if self.prefix.split('/').any(|part| part == ".." || part == ".") => {
                format!("the prefix of `{url}` may not contain `.` or `..`")
            }
            Cloud::S3 { .. } if bucket.ends_with(DIRECTORY_BUCKET) => format!(
                "`{bucket}` is a directory bucket (S3 Express One Zone). It cannot list keys in \
                 order or from a given key, which restores need: use a general purpose bucket"
            ),
            Cloud::Azure { account } if !is_name(account, 24, "") => format!(
                "`{url}` needs the parameter account=NAME, with the 3 to 24 lower-case letters and \
                 digits of the storage account"
            ),
            _ => return Ok(()),
        })
    }
}

impl FromStr for BucketLocation {
    type Err = TierError;

    fn from_str(url: &str) -> Result<Self, TierError> {
        let (cloud, rest) = match url.split_once("://") {
            Some(("s3", rest)) => (Cloud::S3 { region: None }, rest),
            Some(("gs", rest)) => (Cloud::Google, rest),
            Some(("az", rest)) => (Cloud::Azure { account: String::new() }, rest),
            _ => {
                return Err(TierError::Invalid(format!(
                    "`{url}` is not a bucket: use s3://bucket/prefix?endpoint=URL&region=R, \
                     gs://bucket/prefix or az://container/prefix?account=NAME"
                )));
            }
        };
        let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (bucket, prefix) = place.split_once('/').unwrap_or((place, ""));
        let (bucket, prefix) = (bucket.to_owned(), prefix.trim_matches('/').to_owned());
        let mut location = Self { cloud, bucket, prefix, endpoint: None };
        for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
            location.set(parameter, url).map_err(TierError::Invalid)?;
        }
        location.check(url).map_err(TierError::Invalid)?;
        Ok(location)
    }
}

impl fmt::Display for BucketLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (scheme, own) = match &self.cloud {
            Cloud::S3 { region } => ("s3", region.as_ref().map(|region| ("region", region))),
            Cloud::Google => ("gs", None),
            Cloud::Azure { account } => ("az", Some(("account", account))),
        };
        write!(f, "{scheme}://{}", self.bucket)?;
        if !self.prefix.is_empty() {
            write!(f, "/{}", self.prefix)?;
        }
        let parameters = self.endpoint.iter().map(|url| ("endpoint", url)).chain(own);
        parameters
            .zip(['?', '&'])
            .try_for_each(|((name, value), separator)| write!(f, "{separator}{name}={value}"))
    }
}
