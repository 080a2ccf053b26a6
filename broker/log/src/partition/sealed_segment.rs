//! Closed segments, as tiering reads them.

use std::sync::Arc;

use bytes::Bytes;
use strandline_protocol::record_batch::batch_headers;

use super::log::PartitionLog;
use super::producers::ProducerState;
use super::read::LocalRead;
use super::segments::SegmentInfo;
use super::state_records::producer_record;
use crate::error::ReadError;
use crate::format::footer::{PartitionState, encode_record};

/// What one read of a segment asks for, in bytes.
const SEGMENT_READ_BYTES: usize = 1 << 20;

impl PartitionLog {
    /// The batches from the one that holds `start` up to `end`, which must be durable, in slices of whole batches. Blocks.
    #[must_use]
    pub fn batches(self: &Arc<Self>, start: i64, end: i64) -> SegmentBatches {
        let log = Arc::clone(self);
        SegmentBatches { log, next: start, end, ready: Vec::new(), failed: false }
    }

    /// Closed and durable segments from the local log start. An active segment that has
    /// reached its age is closed by this call: time needs no timer.
    #[must_use]
    pub fn sealed_segments(&self) -> Vec<SealedSegment> {
        let Some(this) = self.this.upgrade() else {
            return Vec::new();
        };
        let now = self.core.store.now_ms();
        let mut inner = self.inner.lock();
        let inner = &mut *inner;
        self.roll_if_old(inner, now);
        let durable = inner.durable_end;
        let sealed = inner.infos().filter(|s| !s.active && s.end_offset <= durable);
        sealed
            .filter(|s| s.base_offset < s.end_offset)
            .map(|info| SealedSegment { log: Arc::clone(&this), info })
            .collect()
    }

    /// The segment that holds `offset`, even the active one, cut off at `high_watermark` and at the
    /// first transaction without a durable marker. `None` if that leaves nothing from `offset` on.
    #[must_use]
    pub fn decided_part(
        self: &Arc<Self>,
        offset: i64,
        high_watermark: i64,
    ) -> Option<SealedSegment> {
        let inner = self.inner.lock();
        let mut info = inner.infos().find(|segment| segment.end_offset > offset)?;
        info.end_offset =
            info.end_offset.min(high_watermark).min(inner.stable_at(inner.durable_end));
        (info.end_offset > offset.max(info.base_offset))
            .then(|| SealedSegment { log: Arc::clone(self), info })
    }
}

/// A closed, durable range of a log: what tiering uploads as one object.
#[derive(Clone, Debug)]
pub struct SealedSegment {
    log: Arc<PartitionLog>,
    info: SegmentInfo,
}

impl SealedSegment {
    /// The log it is part of.
    #[must_use]
    pub fn log(&self) -> &Arc<PartitionLog> {
        &self.log
    }

    /// Range, size and times.
    #[must_use]
    pub fn info(&self) -> &SegmentInfo {
        &self.info
    }

    /// First offset.
    #[must_use]
    pub fn base_offset(&self) -> i64 {
        self.info.base_offset
    }

    /// One past the last offset.
    #[must_use]
    pub fn end_offset(&self) -> i64 {
        self.info.end_offset
    }

    /// Bytes of its batches.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        self.info.size_bytes
    }

    /// The part of it that starts at `offset`: what is left when the front is in the tier
    /// already. `None` if nothing is left.
    #[must_use]
    pub fn starting_at(&self, offset: i64) -> Option<Self> {
        let mut rest = self.clone();
        rest.info.base_offset = rest.info.base_offset.max(offset);
        (rest.info.base_offset < rest.info.end_offset).then_some(rest)
    }

    /// Its batches in order, in slices of whole batches. Blocks; a file is pinned while it is
    /// read. The range must not be dropped before the iterator ends.
    #[must_use]
    pub fn batches(&self) -> SegmentBatches {
        self.log.batches(self.info.base_offset, self.info.end_offset)
    }

    /// Leader epochs in the segment, with start offsets; the first starts at its base offset.
    #[must_use]
    pub fn leader_epochs(&self) -> Vec<(i32, i64)> {
        let inner = self.log.inner.lock();
        inner.epochs.range(self.info.base_offset, self.info.end_offset)
    }

    /// Producers as they were at the end of the segment, without those that have expired by now.
    /// Blocks: reads footers and headers.
    ///
    /// # Errors
    ///
    /// If something it needs cannot be read.
    pub fn producers(&self) -> Result<Vec<ProducerState>, ReadError> {
        let mut states = self.log.replay_producers_to_border(self.info.end_offset)?.states();
        let now_ms = self.log.core.store.steady_ms();
        let inner = self.log.inner.lock();
        if let Some(current) = &inner.producers {
            let oldest_ms = now_ms.saturating_sub(inner.options.producer_expiration_ms);
            states.retain(|state| {
                state.transaction_first_offset.is_some()
                    || current.knows(state.producer_id, oldest_ms)
            });
        }
        Ok(states)
    }

    /// [`Self::producers`] as an encoded `PartitionState` that says nothing else: what the
    /// footer of an object holds. Blocks.
    ///
    /// # Errors
    ///
    /// If something it needs cannot be read.
    pub fn producer_snapshot(&self) -> Result<Bytes, ReadError> {
        let tp = self.log.topic_partition;
        let record = PartitionState {
            topic_id: tp.topic_id,
            partition: tp.partition,
            producers: self.producers()?.iter().map(producer_record).collect(),
            ..PartitionState::default()
        };
        Ok(encode_record(&record))
    }
}

/// The batches of a range of a log.
#[derive(Debug)]
pub struct SegmentBatches {
    log: Arc<PartitionLog>,
    next: i64,
    end: i64,
    /// Slices that were read, last first.
    ready: Vec<Bytes>,
    failed: bool,
}

impl SegmentBatches {
    fn fill(&mut self) -> Result<(), ReadError> {
        let read = self.log.read(self.next, SEGMENT_READ_BYTES, self.end, true)?;
        let records = match read {
            LocalRead::Ready(records) => records,
            LocalRead::Disk(plan) => plan.run()?,
        };
        for slice in records.slices() {
            if let Some((_, last)) = batch_headers(slice).last() {
                self.next = last.end_offset();
            }
        }
        self.ready = records.slices().to_vec();
        self.ready.reverse();
        Ok(())
    }
}

impl Iterator for SegmentBatches {
    type Item = Result<Bytes, ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ready.is_empty() && self.next < self.end && !self.failed {
            let from = self.next;
            let filled = self.fill().and_then(|()| {
                if self.next > from { Ok(()) } else { Err(no_progress(from, self.end)) }
            });
            if let Err(error) = filled {
                self.failed = true;
                return Some(Err(error));
            }
        }
        self.ready.pop().map(Ok)
    }
}

fn no_progress(start: i64, end: i64) -> ReadError {
    ReadError::Damaged { start, end, file: 0, reason: "no batch at this offset".to_owned() }
}
