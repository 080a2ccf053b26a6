//! Entries of a log that wait for the writer.

use std::collections::VecDeque;

use bytes::Bytes;

use super::extents::Extent;
use super::producer_snapshot::ProducerSnapshot;
use super::state_records::{LogBounds, SegmentStart};
use crate::format::entry::{ENTRY_HEADER_LEN, padded_entry_len};
use crate::format::footer::{PartitionState, cost, encode_record};
use crate::format::generated;
use crate::format::run::Run;
use strandline_protocol::TopicPartition;
use strandline_protocol::record_batch::{BatchHeader, TransactionMarker};

/// A batch that waits for the next group.
#[derive(Debug)]
pub(crate) struct PendingBatch {
    pub(crate) bytes: Bytes,
    /// Its header with the final base offset and epoch.
    pub(crate) header: BatchHeader,
    /// The writer sets offset and epoch in its copy.
    pub(crate) patch: bool,
    pub(crate) log_append_time: Option<i64>,
    /// The batch starts a segment.
    pub(crate) segment: Option<Box<SegmentStart>>,
    /// The end of a transaction.
    pub(crate) marker: Option<TransactionMarker>,
}

impl PendingBatch {
    /// What it takes in its group and in the footer of its file, in bytes.
    pub(super) fn cost(&self) -> usize {
        let producer = if self.header.has_producer() { cost::PRODUCER } else { 0 };
        let segment = if self.segment.is_some() { 256 } else { 0 };
        padded_entry_len(self.bytes.len()) + cost::RUN + cost::LIST_ITEM + producer + segment
    }
}

/// An entry that goes before the batches of its log and does not wait for space.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PendingChange {
    Create,
    Delete {
        metadata_index: u64,
    },
    /// The log starts there from when this is durable.
    Start {
        log_start: i64,
        local_start: i64,
        metadata_index: u64,
        producers: Option<Box<ProducerSnapshot>>,
        /// Payloads of the `state` entries that go before it, in the same group.
        records: Vec<Bytes>,
        /// What comes back in front of the log; the local start moves down then.
        prepended: Option<Box<PrependedSegment>>,
    },
    Truncate {
        end_offset: i64,
        leader_epoch: i32,
        effective_sequence: u64,
    },
    /// A delete or truncation of former times that files still need, with its sequence.
    DeleteAgain {
        effective_sequence: u64,
    },
    /// A generated `PartitionState`; a complete one says everything about the log.
    State {
        record: Bytes,
        complete: bool,
    },
}

impl PendingChange {
    /// The `state` entry with the starts, the end and the epochs of a log.
    pub(super) fn complete_state(
        tp: &TopicPartition,
        bounds: &LogBounds,
        segments: Vec<generated::SegmentStart>,
    ) -> Self {
        let record = PartitionState {
            topic_id: tp.topic_id,
            partition: tp.partition,
            segments,
            ..bounds.to_record()
        };
        Self::State { record: encode_record(&record), complete: true }
    }

    /// Bytes that it takes in its group.
    pub(crate) fn len_in_group(&self) -> usize {
        match self {
            Self::State { record, .. } => padded_entry_len(record.len()),
            Self::Start { records, .. } => {
                let states = records.iter().map(|r| padded_entry_len(r.len()));
                ENTRY_HEADER_LEN + states.sum::<usize>()
            }
            _ => ENTRY_HEADER_LEN,
        }
    }

    /// The same with what it adds to the footer.
    pub(super) fn cost(&self) -> usize {
        2 * self.len_in_group() + cost::LIST_ITEM
    }
}

/// A segment that comes back in front of a log, and counts once its entry is durable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PrependedSegment {
    pub(super) extent: Extent,
    /// Where the log has started, and the segment that is before it now.
    pub(super) next: SegmentStart,
}

/// The queue of one log.
#[derive(Debug, Default)]
pub(crate) struct Pending {
    pub(crate) batches: VecDeque<PendingBatch>,
    pub(crate) changes: Vec<PendingChange>,
    pub(crate) bytes: usize,
    /// One past the last offset that the writer took.
    pub(crate) taken_end: i64,
    /// The runs that are being written, with their bytes. Empty unless the log serves followers.
    pub(crate) encoded: Vec<(Run, Bytes)>,
    /// The log is in the writer's queue, or the writer is processing it.
    pub(crate) queued: bool,
    /// Entries queued so far, and how many of these are durable.
    pub(crate) enqueued: u64,
    pub(crate) published: u64,
}

impl Pending {
    pub(crate) fn push_change(&mut self, change: PendingChange) -> u64 {
        self.changes.push(change);
        self.enqueued += 1;
        self.enqueued
    }

    pub(crate) fn push_batch(&mut self, batch: PendingBatch) {
        self.bytes += batch.bytes.len();
        self.batches.push_back(batch);
        self.enqueued += 1;
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.batches.is_empty() && self.changes.is_empty()
    }

    /// Drops batches that were not taken by the writer. Answers their bytes.
    pub(crate) fn drop_batches(&mut self, from_offset: i64) -> usize {
        let mut dropped = 0;
        while let Some(last) = self.batches.back() {
            if last.header.end_offset() <= from_offset {
                break;
            }
            dropped += last.bytes.len();
            self.published += 1;
            let _ = self.batches.pop_back();
        }
        self.bytes -= dropped;
        dropped
    }
}
