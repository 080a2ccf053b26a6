//! One partition's log: offsets, epochs, producers and segments over the journal's files.
//!
//! # Concurrency
//!
//! One mutex per log guards [`log::Inner`]; it is never held during I/O. Appends assign offsets and
//! queue; the journal's writer writes, then publishes runs and the durable end. Lock order: a
//! log before the table of files, the queue, the tail cache and the footer cache.
//!
//! # Invariants
//!
//! 1. `log_start <= local_log_start <= durable_end <= log_end`.
//! 2. Extents and open runs are sorted and disjoint; a gap between them is damage.
//! 3. Offsets at or above `durable_end` are never read.
//!
//! # Files, from the bottom to the top
//!
//! - `extents`, `epochs`, `producers`: what a log consists of; `state_records`: how files tell it
//! - `pending`, `queued_log`: entries on their way to the writer, which knows a log by the few methods of
//!   [`queued_log::JournaledLog`]
//! - `journal_core`: what all logs of a journal share with its threads
//! - `log`: the struct [`PartitionLog`]; each of the other files adds methods for one topic

mod aborted;
mod append;
mod checkpoint;
mod damage;
mod end_transaction;
pub(crate) mod epochs;
pub(crate) mod extents;
mod follower_read;
pub(crate) mod journal_core;
mod journaling;
mod lifecycle;
mod log;
mod log_start;
mod overlap;
pub(crate) mod pending;
mod prepend;
pub(crate) mod producer_limit;
pub(crate) mod producer_snapshot;
pub(crate) mod producers;
pub(crate) mod queued_log;
mod read;
mod read_ahead;
mod read_plan;
mod recently_aborted;
mod replace;
pub(crate) mod replay;
mod retention_times;
pub(crate) mod run_reader;
pub(crate) mod saved_state;
mod sealed_segment;
mod segments;
pub(crate) mod state_records;
mod timestamp_lookup;
mod truncate;
mod view;
mod writer_queue;

pub use self::append::{AppendOrigin, Appended};
pub use self::checkpoint::Checkpoint;
pub use self::damage::{Checked, Damage};
pub use self::end_transaction::TransactionEnd;
pub(crate) use self::log::Restored;
pub use self::log::{LogObserver, PartitionLog};
pub use self::log_start::LocalPart;
pub use self::producers::{AbortedTransaction, ProducerBatch, ProducerState};
pub use self::read::LocalRead;
pub use self::read_plan::ReadPlan;
pub use self::replace::Dirtiness;
pub use self::sealed_segment::{SealedSegment, SegmentBatches};
pub use self::segments::SegmentInfo;
pub use self::view::LogView;
