//! Several reads of a log's state under one lock.

use parking_lot::MutexGuard;

use super::log::{Inner, PartitionLog};
use super::producers::AbortedTransaction;
use super::read::LocalRead;
use super::read_plan::Collector;
use crate::error::ReadError;

/// A consistent view of a log. It holds the log's lock.
#[derive(Debug)]
pub struct LogView<'a> {
    log: &'a PartitionLog,
    inner: MutexGuard<'a, Inner>,
}

impl PartitionLog {
    /// Locks the log. The view must be dropped soon, and before any other call to this log.
    #[must_use]
    pub fn view(&self) -> LogView<'_> {
        LogView { log: self, inner: self.inner.lock() }
    }
}

impl LogView<'_> {
    /// As [`PartitionLog::log_start_offset`].
    #[must_use]
    pub fn log_start_offset(&self) -> i64 {
        self.inner.log_start
    }

    /// As [`PartitionLog::log_end_offset`].
    #[must_use]
    pub fn log_end_offset(&self) -> i64 {
        self.inner.log_end
    }

    /// As [`PartitionLog::last_stable_offset_at`].
    #[must_use]
    pub fn last_stable_offset_at(&self, high_watermark: i64) -> i64 {
        self.inner.stable_at(high_watermark)
    }

    /// As [`PartitionLog::aborted_transactions`]; `None` if a file has to be read for it.
    #[must_use]
    pub fn aborted_transactions(&self, start: i64, end: i64) -> Option<Vec<AbortedTransaction>> {
        self.inner.aborted_within(start, end)
    }

    /// As [`PartitionLog::epoch_end_offset`].
    #[must_use]
    pub fn epoch_end_offset(&self, leader_epoch: i32) -> (i32, i64) {
        self.inner.epochs.end_offset(leader_epoch, self.inner.log_end)
    }

    /// As [`PartitionLog::read`], but `max_bytes` limits the size that the batches have once they
    /// are unpacked. Releases the lock before it copies anything.
    ///
    /// # Errors
    ///
    /// If the offset is not here or damaged.
    pub fn read_for_consumer(
        self,
        offset: i64,
        max_bytes: usize,
        limit_offset: i64,
        at_least_one: bool,
    ) -> Result<LocalRead, ReadError> {
        let collector = Collector::new(offset, limit_offset, max_bytes, at_least_one);
        self.log.read_locked(self.inner, collector.counting_originals())
    }
}
