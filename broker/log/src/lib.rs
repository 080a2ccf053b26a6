//! The journal: where batches of all partitions become durable, and the logs over it.
//!
//! The entry point is [`Journal`]: one per node, in one directory. Its [`PartitionLog`]s accept
//! batches, assign their offsets and hand them to one writer thread. The writer copies the queued
//! batches into an aligned buffer and makes it durable with one direct write. Observers are then
//! notified, and readers get slices of that same buffer.
//!
//! ```text
//!  append ──> PartitionLog ──queue──> writer ──group──> hot file (O_DIRECT | O_DSYNC)
//!               offsets,                │                  │ full: footer, next file
//!               producers               ▼                  ▼
//!  read  <──────────────────────── tail cache        sealed files ──copy-forward──> cold files
//!        <──page cache, verified───────────────────────────┘                            │
//!        <──────────────────────────────────────────────────────────────────────────────┘
//! ```
//!
//! # Modules
//!
//! | module | |
//! |---|---|
//! | [`format`] | the bytes, with tables |
//! | `store` | files, the account of space, tail cache, footers; knows no logs |
//! | `journal` | writer, recovery, recycling, copy-forward, purge, scrub, patches |
//! | `partition` | one log: append, read, truncate, segments, producers, epochs, time; `queued_log` is what the writer sees of it |
//! | [`compaction`] | which records of a compacted topic stay, and a pass over a log |
//! | [`disk`] | the seam to the disk, and the simulated one |
//! | `batch` | runs of record batches: order, epochs, checksums |
//! | [`inspect`] | a stopped or copied journal, read only: list, dump, verify, find |
//!
//! # Invariants
//!
//! The numbers I1 to I25 in this crate refer to the invariants of the design. The journal is
//! responsible for I2 (with leader epochs supplied by the caller), I3, I4, I17, I18, I21, I23, I24
//! and I25.

mod batch;
pub mod compaction;
pub mod disk;
mod error;
pub mod format;
pub mod inspect;
mod journal;
mod options;
mod partition;
mod signal;
mod store;
mod transaction_outcomes;

pub use batch::PayloadError;
pub use disk::platform::{lower_thread_priority, sync_file_system};
pub use disk::{Disk, OsDisk};
pub use error::{AppendError, LogError, ReadError};
pub use journal::recovery::{Corruption, DamagedRange, RecoveryReport, TornEnd};
pub use journal::stats::JournalStats;
pub use journal::{Backfill, Journal, Purge, PurgeError, Scrubbed};
pub use options::{BATCH_BYTES_MAX, FatalHook, GroupHook, JournalOptions, PartitionLogOptions};
pub use partition::{
    AbortedTransaction, AppendOrigin, Appended, Checked, Checkpoint, Damage, Dirtiness, LocalPart,
    LocalRead, LogObserver, LogView, PartitionLog, ProducerBatch, ProducerState, ReadPlan,
    SealedSegment, SegmentBatches, SegmentInfo, TransactionEnd,
};
pub use store::space::DiskLevel;
pub use transaction_outcomes::{
    LINKED_PRODUCER_IDS, Outcome, TransactionOutcomes, is_in_transaction,
};
