//! Connects this broker's partitions to the object store: implements the traits of
//! `strandline-tiering` over the metadata group and the partitions, and applies retention to topics
//! without a tier.
//!
//! The entry points are [`open`], [`DiskCache`] and [`UntieredRetention`].

mod arrivals;
mod deleted;
mod disk_cache;
mod eviction;
mod host;
mod inventory;
mod local_restore;
mod locator;
mod manifests;
mod metrics;
mod missing_store;
mod offload;
mod older_topics;
mod open;
mod recovery_point;
mod stored_tails;
mod untiered_retention;

pub use deleted::DeletedTopics;
pub use disk_cache::{DiskCache, DiskCacheMetrics};
pub(crate) use eviction::UploadLimit;
pub use host::BrokerTier;
pub use inventory::{ListedObject, ObjectCursor, StoredTopic, TierInventory, selects_topic};
pub use locator::StoreLocator;
pub use manifests::{MetadataManifests, manifest};
pub use metrics::TierMetrics;
pub use missing_store::{NO_STORE, lacks_store};
pub use offload::{OffloadError, offload, offload_refusal};
pub use older_topics::{Occasion, topics_to_tier};
pub use open::{TierOpenError, TierSurroundings, open};
pub use recovery_point::{RecoveryPoint, RecoveryPointMeter};
pub use untiered_retention::{UntieredRetention, retention_interval};
