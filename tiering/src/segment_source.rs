//! What the tier needs to know about a sealed segment. The log's `SealedSegment` is one; tests have
//! their own.

use bytes::Bytes;
use futures::future::BoxFuture;

use crate::format::SegmentEntry;

/// A leader epoch and the first offset that was appended under it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct EpochStart {
    /// The epoch.
    pub leader_epoch: i32,
    /// First offset of the epoch.
    pub start_offset: i64,
}

/// Producers at the end of a segment.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ProducersAtEnd {
    /// Encoded [`crate::format::ProducerSnapshot`].
    pub snapshot: Bytes,
    /// First offset of the oldest transaction whose marker is not below the end.
    pub open_transaction_offset: Option<i64>,
}

/// Batches in order. Each item holds one or several whole batches, and may block. It is an error
/// when the source cannot be read there; nothing follows that.
pub type SourceBatches = Box<dyn Iterator<Item = Result<Bytes, String>> + Send>;

/// A sealed, immutable, stable range `[base_offset, end_offset)` of one partition.
pub trait SegmentSource: Send + Sync {
    /// First offset of the range.
    fn base_offset(&self) -> i64;
    /// End of the range, exclusive.
    fn end_offset(&self) -> i64;
    /// Bytes of all batches.
    fn size_bytes(&self) -> u64;
    /// Largest record timestamp in milliseconds, -1 if there is none.
    fn max_timestamp(&self) -> i64;
    /// When its first batch was appended, in milliseconds, if it is a segment of a local log.
    fn created_ms(&self) -> Option<i64> {
        None
    }
    /// Leader epochs of the log that concern the range, by start offset; the first may begin before
    /// the range.
    fn leader_epochs(&self) -> Vec<EpochStart>;
    /// Producer state as of `end_offset`. Runs on a blocking thread.
    ///
    /// # Errors
    /// When the local log cannot be read.
    fn producers(&self) -> Result<ProducersAtEnd, String>;
    /// The last object that this was compacted from; `None` for a segment of a log.
    fn last_source(&self) -> Option<&SegmentEntry> {
        None
    }
    /// The batches that it has from the beginning.
    fn batches(&self) -> SourceBatches;
    /// Waits for further batches, if they are produced during the upload. `None` after the last.
    fn more_batches(&self) -> BoxFuture<'_, Option<SourceBatches>> {
        Box::pin(std::future::ready(None))
    }
}
