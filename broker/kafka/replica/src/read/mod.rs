//! The read path of consumers.
//!
//! Fetch and ShareFetch both use it, so tables and read-only replicas do too. The tail cache, the
//! journal's files and the object store only supply batches and what they know about them. The rules
//! are here, once for all of them:
//!
//! | rule | where |
//! |---|---|
//! | An offset is between the committed log start and the end that the isolation level shows. | `range` |
//! | Only the first batch with records may exceed the byte limits of a response. | `round` |
//! | A consumer gets an empty batch only alone, and only if no records were found after it. | `gap`, `search` |
//! | Records have reserved memory until the response is written. | `round` |
//! | A consumer gets the original of a packed batch, unless it has zstd. Limits and memory count the original's size. | `round`, `originals` |
//! | A response names the aborted transactions among its batches, and no others that would hide one. | `aborted`, `markers` |
//!
//! The entry point is [`Round`].

mod aborted;
mod batches;
mod gap;
mod markers;
mod originals;
mod originals_cache;
mod range;
mod round;
mod search;
mod sources;

use std::borrow::Cow;
use std::sync::Arc;

use strandline_log::PartitionLog;
use strandline_protocol::ErrorCode;
use strandline_resources::{Blocking, MemoryBudget};
use strandline_tiering::{Budget, Tier};

pub use self::batches::count_records;
pub use self::gap::has_only_gaps;
pub use self::markers::MarkersAhead;
pub use self::originals::{Originals, packed_as_zstd};
pub use self::round::Round;
use crate::{Isolation, Partition};

/// What a read needs to know of a partition. Tests implement it without a cluster.
pub trait Readable: Sync {
    fn log(&self) -> &Arc<PartitionLog>;
    fn high_watermark(&self) -> i64;
    /// `None` on a follower.
    fn leader_epoch(&self) -> Option<i32>;
    /// See [`Partition::check_read_epoch`].
    ///
    /// # Errors
    /// If the client's epoch is not this replica's.
    fn check_read_epoch(&self, claimed: i32) -> Result<bool, ErrorCode>;
    /// `max.message.bytes`.
    fn batch_bytes_max(&self) -> usize;
    /// Whether a link still copies it from another cluster.
    fn is_linked(&self) -> bool;
    /// See [`Partition::has_lost_records`].
    fn has_lost_records(&self) -> bool;

    fn topic_label(&self) -> Cow<'_, str>;
}

/// Where a client's records come from, and what it may use to get them.
#[derive(Debug, Clone, Copy)]
pub struct Reader<'a> {
    pub tier: Option<&'a Arc<Tier>>,
    pub markers: &'a MarkersAhead,
    pub originals: &'a Originals,
    /// The client's tenant, whose share of that cache it uses. Empty for the operator.
    pub tenant: &'a str,
    pub memory: &'a MemoryBudget,
    pub blocking: &'a Blocking,
    /// The client's share of the memory for reading ahead in the object store.
    pub read_ahead: Option<&'a Budget>,
}

/// Limits of a whole response.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    pub isolation: Isolation,
    /// The most bytes of records; the first batch may exceed it.
    pub max_bytes: usize,
    /// Bytes that the client waits for.
    pub min_bytes: usize,
    /// Whether empty batches are sent as they are stored. A table needs the leader epoch of every
    /// offset, to find out where a restored log differs from what it has read.
    pub keeps_empty_batches: bool,
}

/// What a client wants of one partition.
#[derive(Debug, Clone, Copy)]
pub struct Position {
    pub partition: i32,
    pub offset: i64,
    pub max_bytes: i32,
    /// -1 for none.
    pub current_leader_epoch: i32,
    /// The epoch of the record before the offset, -1 if unknown.
    pub last_fetched_epoch: i32,
    /// The log start in the metadata. A follower's log adopts it only at the next check of retention.
    pub committed_log_start: i64,
    /// A replica in the rack of the client, which is to read there if its offset is valid.
    pub nearby: Option<i32>,
    /// Whether packed batches stay as they are stored. The caller passes them to [`packed_as_zstd`].
    pub keeps_packed: bool,
}

impl Readable for Partition {
    fn log(&self) -> &Arc<PartitionLog> {
        self.log()
    }

    fn high_watermark(&self) -> i64 {
        self.high_watermark()
    }

    fn leader_epoch(&self) -> Option<i32> {
        self.leader_epoch()
    }

    fn check_read_epoch(&self, claimed: i32) -> Result<bool, ErrorCode> {
        self.check_read_epoch(claimed)
    }

    fn batch_bytes_max(&self) -> usize {
        self.topic().config().max_message_bytes
    }

    fn is_linked(&self) -> bool {
        self.topic().config().active_link().is_some()
    }

    fn has_lost_records(&self) -> bool {
        self.has_lost_records()
    }

    fn topic_label(&self) -> Cow<'_, str> {
        self.topic().label()
    }
}
