//! Backfill: restores an older part of a log from another copy.
//!
//! The restored range ends at the local log start offset. Its file is made durable first; then an
//! entry lowers the local log start offset to include it. A crash before that entry loses only this
//! file. Ranges that were restored earlier are kept, and the local log start offset records the
//! progress.

use std::sync::Arc;

use bytes::Bytes;

use super::rewrite::Rewrite;
use crate::error::LogError;
use crate::partition::PartitionLog;
use crate::partition::state_records::{SegmentStart, SegmentSummary};

/// What is to stand in front of a log.
#[derive(Debug)]
pub struct Backfill {
    rewrite: Rewrite,
    end_offset: i64,
}

impl Backfill {
    /// The most bytes of batches that one part has, unless a single batch is larger.
    #[must_use]
    pub fn bytes_max(log: &PartitionLog) -> u64 {
        log.core().store.space.file_size / 2
    }

    /// Whether the disk has space for another part.
    #[must_use]
    pub fn has_space(log: &PartitionLog) -> bool {
        log.core().store.space.account().can_spare_file()
    }

    /// Begins a part of about `bytes` of batches; `None` if a file of that kind is being written, or there is no space. No
    /// log of the journal is compacted until this is dropped: read what is to come back after this call, so that it has
    /// nothing that a tombstone deletes which is gone here.
    ///
    /// # Errors
    ///
    /// If the journal stops.
    pub fn begin(log: &Arc<PartitionLog>, bytes: u64) -> Result<Option<Self>, LogError> {
        if !Self::has_space(log) {
            return Ok(None);
        }
        let scope = log.compaction_scope(0);
        let all = usize::try_from(bytes).unwrap_or(usize::MAX);
        let begun = Rewrite::begin(log, (all, bytes), scope.generation, &[]);
        let rewrite = stop_after(log, begun)?;
        let end_offset = log.local_log_start_offset();
        Ok(rewrite.map(|rewrite| Self { rewrite, end_offset }))
    }

    /// Where the part has to end: the local log start.
    #[must_use]
    pub fn end_offset(&self) -> i64 {
        self.end_offset
    }

    /// Adds the next batch. False if the log has changed, or the file has no room for it. Blocks.
    ///
    /// # Errors
    ///
    /// If the journal stops.
    pub fn push(&mut self, batch: Bytes) -> Result<bool, LogError> {
        let log = Arc::clone(&self.rewrite.log);
        // Housekeeping has to write the next file, which makes space.
        if log.core().store.space.account().is_short() {
            return Ok(false);
        }
        stop_after(&log, self.rewrite.push(batch))
    }

    /// Puts the part in front of the log, which starts here at `start_offset` when this returns true; the first batch may
    /// begin below. `created_ms` is when its records were appended, for those without a timestamp. False if the log has
    /// changed, or the part does not reach it. Blocks.
    ///
    /// # Errors
    ///
    /// If the journal stops or has no space.
    pub fn finish(self, start_offset: i64, created_ms: i64) -> Result<bool, LogError> {
        let log = Arc::clone(&self.rewrite.log);
        stop_after(&log, self.put_before(start_offset, created_ms))
    }

    fn put_before(mut self, start_offset: i64, created_ms: i64) -> Result<bool, LogError> {
        let (rewrite, end) = (&mut self.rewrite, self.end_offset);
        if !rewrite.write_group()? {
            return Ok(false);
        }
        let log = Arc::clone(&rewrite.log);
        let _generation = log.hold_generation();
        let reaches = |first: i64, last: i64| first <= start_offset && last == end;
        let ends = rewrite.runs.first().zip(rewrite.runs.last());
        let fits = ends.is_some_and(|(first, last)| reaches(first.base_offset, last.end_offset()));
        if !fits || start_offset >= end {
            return Ok(false);
        }
        let segment = SegmentSummary {
            base_offset: start_offset,
            created_ms,
            bytes: rewrite.runs.iter().map(|run| u64::from(run.length)).sum(),
            max_timestamp: rewrite.runs.iter().map(|run| run.max_timestamp).max().unwrap_or(-1),
        };
        let next = SegmentStart {
            base_offset: end,
            created_ms: log.segments().first().map_or(created_ms, |first| first.created_ms),
            previous: segment,
        };
        let Some(extent) = rewrite.seal((start_offset, end), start_offset, vec![next])? else {
            return Ok(false);
        };
        let Some(ticket) = log.prepend(extent, next) else {
            return Ok(false);
        };
        // The entry counts even if it has to wait: the file stays.
        let durable = log.wait_published(ticket);
        rewrite.hand_over()?;
        durable.map(|()| true)
    }
}

/// (I23) A failed write or flush is never tried again.
pub(super) fn stop_after<T>(
    log: &PartitionLog,
    result: Result<T, LogError>,
) -> Result<T, LogError> {
    if let Err(error) = &result
        && !matches!(error, LogError::Stopped | LogError::NoSpace)
    {
        log.core().fail(error);
    }
    result
}
