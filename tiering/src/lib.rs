//! Tiered storage: sealed segments become immutable objects in a store, and the history in the
//! store is read back.
//!
//! The entry point is [`Tier`]: it uploads, reads, retains. [`TierDriver`] drives it for all
//! partitions that a broker leads, through the seams [`TierHost`] (the broker's partitions) and
//! [`ManifestLog`] (the metadata). The tier knows neither the metadata nor the network between
//! brokers.
//!
//! ```text
//! sealed segment ──SegmentSource──> object ──> store          [`object`]
//!                                     └─ entry ──ManifestLog──> tail ──fold──> page objects   [`manifest`]
//! read(offset) ──> manifest ──> footer ──> chunks: cache | GET                                [`read`]
//! objects ──> without superseded records ──> one object in their place                       [`compaction`]
//! small objects ──> one object with the same batches                                         [`merge`]
//! damaged object ──> its intact batches, and those of other copies ──> one object in its place [`repair`]
//! ```
//!
//! Rules that hold everywhere (numbers are those of the design):
//!
//! - An object that no manifest refers to is not part of the log. Upload, read back and verify,
//!   then commit (I19).
//! - Local data goes only after the covering manifest is committed, read again, and complete (I21).
//! - Only the [`Collector`] deletes committed objects: those that no manifest, clone or restore
//!   point reaches, and only while the prefix is ours (I20). The one exception is the [`Purge`]
//!   of topics that a user has erased.
//! - No byte is served before it matched a checksum on a path of checksums that begins in the
//!   metadata.
//! - Memory is bounded by options, not by history, segments or readers (I25).

mod backup;
mod budget;
pub mod cache;
mod checksum;
mod collector;
mod compaction;
mod damaged;
mod driver;
mod error;
mod failed_reads;
pub mod footprint;
pub mod format;
mod ids;
pub mod inspect;
mod inventory;
mod manifest;
mod manifest_log;
mod merge;
mod object;
mod old_versions;
mod options;
mod outage;
mod purge;
mod read;
mod recovery;
mod repair;
mod retention;
mod schedule;
mod scrub;
mod scrub_schedule;
mod sealed_segment;
mod segment_source;
mod stats;
pub mod store;
mod sweep;
mod tier;
pub mod transfer;
mod trash;
mod unfinished;
mod upload_plan;
mod uploader;
mod usage;
mod waker;

pub use backup::{
    BackupKind, BackupObject, BackupStore, Catalog, Erasures, TailObject, UndoOwner, cluster_of,
    last_seen_ms, writer_of,
};
pub use budget::{Budget, Reservation};
pub use collector::{Collector, DeletedObject, Garbage, Roots, Span};
pub use compaction::{CompactionHost, TierCompactionOptions};
pub use driver::{LocalBackfill, TierDriver, TierHost};
pub use error::{ErrorKind, StoreFault, StoreFaultClass, TierError};
pub use format::{
    ErasureEntry, NamedSegment, PageRef, RestoreEnd, RestorePoint, SegmentEntry, TailRange,
};
pub use inventory::{ObjectUse, ReferencedObject};
pub use manifest_log::{
    CommitOutcome, ManifestChange, ManifestChangeKind, ManifestLog, ManifestState, Member,
    RootEntry, TailEntry,
};
pub use merge::{MergeOptions, MergeOutcome, Merger};
pub use object::{EPOCHS_PER_LIFE, Keys, ParsedKey, is_same_life};
pub use old_versions::OldVersions;
pub use options::{BLOCK_BYTES, CHUNK_BYTES, ChunkCacheOptions, TierOptions, Verify};
pub use outage::Problem;
pub use purge::{Purge, PurgeError};
pub use read::Wanted;
pub use recovery::{Recovery, RecoveryPlan};
pub use repair::{Copies, CutTransaction, Found, Missing, Repaired, Spares};
pub use retention::{
    RetainedSegment, RetentionScan, RetentionSettings, segments_to_expire, start_after_retention,
};
pub use scrub::{ScrubOptions, Scrubber};
pub use scrub_schedule::{Due, ScrubSchedule};
pub use segment_source::{EpochStart, ProducersAtEnd, SegmentSource, SourceBatches};
pub use stats::TierStats;
pub use store::{Bucket, StoreJob, StoreLocation, StoreOptions, open_store};
pub use sweep::{SweepFacts, Swept};
pub use tier::{CheckedObject, Lineage, MissingRange, Tier, TieredRange};
pub use unfinished::UnfinishedUpload;
pub use upload_plan::{
    Candidate, LedPartition, OtherReplicas, TierMode, UploadPlan, backlog_bytes, next_segment,
};
pub use uploader::Uploaded;
pub use usage::UsageStore;
pub use waker::TierWaker;
