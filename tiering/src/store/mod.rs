//! Object stores: where they are, how to reach them, and what is put around them.
//!
//! ```text
//! uploader, readers ──> dyn ObjectStore (object_store)
//!                          InstrumentedStore   the scheduler; counts by operation and job
//!                          DeadlineStore       a timeout on every request; repeats slow ones; measures the uplink
//!                          MovingStore         the location that the metadata names; two during a move
//!                          ConfirmingStore     only for S3: checks a 404 against a listing
//!                          S3 | Google | Azure | LocalFileSystem (fsync) | InMemory
//! ```
//!
//! Transient failures are retried inside object_store's clients ([`StoreOptions::retry_max`]).
//! Longer ones are retried by the driver, which first decides again what to do.

mod batch_errors;
mod bucket;
mod bucket_location;
mod check;
pub mod classify;
mod clients;
mod confirming;
mod connections;
pub(crate) mod copy;
mod credential_cache;
mod credentials;
mod current_bucket;
pub mod deadline;
mod fault;
mod get;
pub mod instrument;
mod job_counts;
mod location;
mod moving;
mod open;
pub mod owner;
mod owner_challenge;
pub mod preflight;
mod read_only;
mod repeats;
mod s3;
mod scheduler;
mod uplink;

pub use bucket::Bucket;
pub use bucket_location::{BucketLocation, Cloud};
pub use check::{check_configuration, check_for_replication, check_objects};
pub use clients::open_s3_bucket;
pub(crate) use clients::open_versions;
pub use credentials::ChainCredentials;
pub use current_bucket::CurrentBucket;
pub use fault::InjectedFault;
pub(crate) use get::{body, get_parts};
pub use get::{get_all, get_exact};
pub use job_counts::JobRequests;
pub use location::StoreLocation;
pub use moving::{Locations, Locator, MovingStore};
pub use open::{StoreOptions, open_store};
pub use read_only::ReadOnlyStore;
pub use scheduler::{HOUSEKEEPING_REQUESTS, StoreJob};
pub(crate) use uplink::Uplink;
