//! Compaction of the history in the store.
//!
//! The tiered part of a log is compacted separately, by the rules of
//! [`strandline_log::compaction`], and only by the leader. A pass records the last offset of every
//! key in the part that was never compacted, and then rewrites that part and the older objects in
//! which something is superseded. An unchanged object is merged with its neighbours only while it is
//! smaller than all that follows it, so that happens a logarithmic number of times.
//!
//! Each new object replaces its sources in one compare-and-set of the manifest,
//! and the sources move to the trash. A reader therefore finds every offset in exactly one object.
//! A reader in the middle of an old object continues there or in the new one, which has the same
//! offsets.
//!
//! The root of the manifest records where the last complete pass ended
//! ([`clean_end_offset`](crate::Tier::clean_end_offset)). Local logs keep tombstones above that
//! offset, and a pass keeps those that the local log has not compacted yet: a reader that got the
//! deleted record from one must find the tombstone in the other.
//!
//! | a pass is interrupted | left behind | what happens next |
//! |---|---|---|
//! | while it collects keys | nothing | the next pass starts again |
//! | while an object is written | perhaps an orphan | the sweep of the next leader moves it to the trash, as its sources are in the manifest |
//! | after the trash list was written | a list of objects that are in use | they are looked up again when it is due, and stay |
//! | between two objects | some compacted objects and some old ones | the next pass begins with the same keys |
//!
//! An unreadable object is left unchanged. The objects after it are still compacted, but keep their
//! tombstones until `topic repair` has discarded it.
//!
//! A pass ends before a transaction whose marker has not been uploaded yet.

mod compacted_segment;
mod groups;
mod markers;
mod object_batches;
mod pass;
mod swapper;

use std::path::PathBuf;
use std::sync::Arc;

use async_trait::async_trait;
use strandline_log::PartitionLog;

pub(crate) use compacted_segment::{CompactedSegment, Piece, Sources};
pub(crate) use object_batches::ObjectBatches;
pub(crate) use pass::{Pass, Unreadable};
pub(crate) use swapper::Swapper;

/// What compaction needs from the broker.
#[async_trait]
pub trait CompactionHost: Send + Sync {
    /// Runs `work`, which decompresses one batch at a time, on a thread that may block. `work` is
    /// dropped if the process stops.
    async fn run(&self, work: Box<dyn FnOnce() + Send>);

    /// Reports that `bytes` were read or written, and waits as long as the throttle requires.
    /// Returns false if the pass must stop.
    async fn worked(&self, bytes: u64) -> bool;

    /// The local log, which tells a marker that is not uploaded yet from one that is lost.
    fn local_log(&self) -> Option<Arc<PartitionLog>>;
}

/// Options of a compaction pass.
#[derive(Clone, Debug)]
pub struct TierCompactionOptions {
    /// Objects that end above it stay as they are.
    pub end_offset: Option<i64>,
    /// The time, ms since 1970.
    pub now_ms: i64,
    /// `delete.retention.ms`
    pub delete_retention_ms: i64,
    /// Objects with a record younger than this stay as they are (`min.compaction.lag.ms`); 0 for
    /// none.
    pub lag_ms: i64,
    /// Tombstones and markers at or above it stay: the local log may have what they delete.
    pub deletes_below: i64,
    /// Memory for keys, in bytes.
    pub key_bytes_max: usize,
    /// `max.message.bytes`
    pub message_bytes_max: usize,
    /// A directory for the keys that exceed it, and the bytes that they may take there.
    pub spill: Option<(PathBuf, u64)>,
    /// Objects are merged while the total size of the sources is at most this many bytes.
    pub segment_bytes: u64,
    /// `retention.ms`, if the topic also deletes by time. It limits how much time an object spans.
    pub retention_ms: Option<i64>,
}
