//! What `object_store` cannot do with a bucket: its configuration, old versions of objects, delete
//! markers and unfinished uploads.
//!
//! ```text
//! S3Bucket ──> Configuration ──check──> findings        S3Bucket, GcsBucket, AzureContainer:
//!     ^              └───────── plan ──> changes ─┐     [`Versions`]
//!     └───────────────────────────────────────────┘
//! ```
//!
//! The SDK of AWS is large and is compiled without optimization. Its types and generic code stay in
//! this crate, which is why every request returns a boxed future.

#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a test panics"))]

mod azure;
mod check;
mod cloud_rules;
mod configuration;
mod error;
mod gcs;
mod policy;
mod replication_bucket;
mod rest;
mod s3;
mod setup;
mod versions;

pub use azure::AzureContainer;
pub use check::{Finding, Severity};
pub use cloud_rules::check_azure_rules;
pub use configuration::{Configuration, Transition};
pub use error::BucketError;
pub use gcs::GcsBucket;
pub use policy::{BrokerPolicy, replication_policy};
pub use s3::S3Bucket;
pub use setup::{Change, Setup};
pub use versions::{Page, Position, Upload, Version, Versions};
