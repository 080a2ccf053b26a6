//! Location of the tier: a directory, a bucket, or memory.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use super::BucketLocation;
use crate::error::TierError;

/// A place for objects.
///
/// Text forms: a path (`./tier`, `/var/lib/tier`), `s3://bucket/prefix?endpoint=URL&region=R`,
/// `gs://bucket/prefix`, `az://container/prefix?account=NAME`, `memory`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StoreLocation {
    /// A local or mounted directory. Every object is a file that is fsynced before it counts.
    Directory(PathBuf),
    /// A prefix in a bucket.
    Bucket(BucketLocation),
    /// Memory of this process, for tests.
    Memory,
}

impl StoreLocation {
    /// Whether both are in one bucket, or one directory contains the other.
    pub fn shares_store_with(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Bucket(own), Self::Bucket(other)) => {
                let is_same_cloud = own.cloud == other.cloud || (own.is_s3() && other.is_s3());
                is_same_cloud && own.bucket == other.bucket && own.endpoint == other.endpoint
            }
            (Self::Directory(own), Self::Directory(other)) => {
                let paths = std::path::absolute(own).ok().zip(std::path::absolute(other).ok());
                paths.is_some_and(|(own, other)| own.starts_with(&other) || other.starts_with(&own))
            }
            _ => false,
        }
    }

    /// The prefix inside the bucket; directories and memory have none.
    pub fn prefix(&self) -> &str {
        match self {
            Self::Bucket(bucket) => &bucket.prefix,
            Self::Directory(_) | Self::Memory => "",
        }
    }
}

impl fmt::Display for StoreLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Directory(path) => write!(f, "{}", path.display()),
            Self::Memory => f.write_str("memory"),
            Self::Bucket(bucket) => bucket.fmt(f),
        }
    }
}

impl FromStr for StoreLocation {
    type Err = TierError;

    fn from_str(text: &str) -> Result<Self, TierError> {
        let text = text.trim();
        if text.is_empty() {
            return Err(TierError::Invalid("the tier location is empty".into()));
        }
        if matches!(text, "memory" | "memory:") {
            return Ok(Self::Memory);
        }
        match text.split_once("://") {
            None => Ok(Self::Directory(PathBuf::from(text))),
            Some(("file", path)) => Ok(Self::Directory(PathBuf::from(path))),
            Some(_) => text.parse().map(Self::Bucket),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn locations_survive_their_text_form() {
        for text in [
            "s3://bucket",
            "s3://bucket/a/b",
            "s3://bucket/a?endpoint=http://127.0.0.1:9000",
            "s3://bucket?endpoint=https://minio.example&region=eu-central-1",
            "s3://bucket?region=eu-west-1",
            "gs://my_bucket/a",
            "az://container/a?account=acme",
            "memory",
            "./tier",
            "/var/lib/tier",
        ] {
            let location: StoreLocation = text.parse().unwrap();
            assert_eq!(location.to_string(), text);
        }
    }

    #[test]
    fn prefixes_of_one_bucket_and_nested_directories_share_a_store() {
        for (one, other, expected) in [
            ("s3://bucket/a", "s3://bucket/b?region=eu-west-1", true),
            ("s3://bucket/a", "s3://other/a", false),
            ("s3://bucket", "gs://bucket", false),
            ("az://bucket?account=one", "az://bucket?account=two", false),
            ("./tier", "tier/carriers", true),
            ("/data/tier", "/data/tier-2", false),
        ] {
            let [one, other] = [one, other].map(|text| text.parse::<StoreLocation>().unwrap());
            assert_eq!(one.shares_store_with(&other), expected, "{one} and {other}");
            assert_eq!(other.shares_store_with(&one), expected, "{other} and {one}");
        }
    }

    #[test]
    fn wrong_locations_say_what_is_wrong() {
        for (text, part) in [
            ("", "empty"),
            ("s3://", "bucket name"),
            ("s3://Bad_Name", "bucket name"),
            ("s3://bucket/../x", ".."),
            ("s3://bucket?endpoint=minio:9000", "http://"),
            ("s3://bucket?acl=public", "unknown parameter"),
            ("gcs://bucket", "s3://bucket/prefix"),
            ("gs://bucket?region=eu", "unknown parameter"),
            ("az://container/tier", "account=NAME"),
            ("az://container?account=a.example/", "account=NAME"),
            ("s3://history--use1-az4--x-s3/tier", "directory bucket"),
        ] {
            let error = text.parse::<StoreLocation>().unwrap_err().to_string();
            assert!(error.contains(part), "{text}: {error}");
        }
    }
}
