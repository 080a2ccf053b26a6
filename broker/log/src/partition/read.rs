//! Reads a log: serves data from the tail cache immediately, or returns a plan for a thread that
//! may block.

use std::sync::Arc;

use parking_lot::MutexGuard;
use strandline_protocol::codec::Records;

use super::extents;
use super::log::{Inner, PartitionLog};
use super::read_plan::{Collector, ReadPlan, damaged};
use crate::error::ReadError;
use crate::format::run::Run;
use crate::store::counters::Counters;

/// Files that one plan goes through at most.
const PLAN_FILES_MAX: usize = 16;
/// Batches, or the way to them.
#[derive(Debug)]
pub enum LocalRead {
    /// From memory.
    Ready(Records),
    /// To be read from files by [`ReadPlan::run`], which blocks.
    Disk(ReadPlan),
}

impl PartitionLog {
    /// Batches from the one that contains `offset` up to `max_bytes`, at least one whatever
    /// its size if `at_least_one`, and none that reaches above `limit_offset` (exclusive) or
    /// the durable end. Never blocks: answers with a plan if a file has to be read.
    ///
    /// # Errors
    ///
    /// If the offset is not here or damaged.
    pub fn read(
        &self,
        offset: i64,
        max_bytes: usize,
        limit_offset: i64,
        at_least_one: bool,
    ) -> Result<LocalRead, ReadError> {
        let collector = Collector::new(offset, limit_offset, max_bytes, at_least_one);
        self.read_locked(self.inner.lock(), collector)
    }

    /// As [`read`](Self::read), with the lock held by the caller.
    pub(super) fn read_locked(
        &self,
        inner: MutexGuard<'_, Inner>,
        mut collector: Collector,
    ) -> Result<LocalRead, ReadError> {
        let offset = collector.offset;
        inner.check_offset(offset)?;
        collector.limit = collector.limit.min(inner.durable_end);
        if offset >= collector.limit {
            return Ok(LocalRead::Ready(Records::default()));
        }
        let open_start = inner.open_start();
        let open = inner.open_runs.first().map(|first| first.base_offset.max(open_start));
        if open.is_some_and(|start| offset >= start) {
            let (file, runs) = (inner.open_file, inner.open_runs_for(&collector));
            drop(inner);
            if let Some(records) = self.collect_from_tail(file, &runs, collector.clone())? {
                return Ok(LocalRead::Ready(records));
            }
            // The file was sealed and left the cache in between: it has an extent now, unless that
            // was dropped already.
            let inner = self.inner.lock();
            inner.check_offset(offset)?;
            return self.plan(&inner, collector);
        }
        let plan = self.plan(&inner, collector)?;
        drop(inner);
        let LocalRead::Disk(plan) = plan else {
            return Ok(plan);
        };
        Ok(match plan.run_in_memory() {
            Some(records) => LocalRead::Ready(records),
            None => LocalRead::Disk(plan),
        })
    }

    fn collect_from_tail(
        &self,
        file: u64,
        runs: &[Run],
        mut collector: Collector,
    ) -> Result<Option<Records>, ReadError> {
        for run in runs {
            let payload =
                self.core.store.tail.get(file, run.payload_position(), run.length as usize);
            let Some(payload) = payload else {
                return Ok(None);
            };
            collector.add(&payload, run.base_offset, run.end_offset());
            if collector.full {
                break;
            }
        }
        Counters::add(&self.core.store.counters.tail_hits, 1);
        Ok(Some(collector.into_records()))
    }

    /// The files that the wanted offsets are in. The caller holds the lock of `inner`.
    fn plan(&self, inner: &Inner, collector: Collector) -> Result<LocalRead, ReadError> {
        if inner.deleted {
            return Err(ReadError::Deleted);
        }
        let Some(first) = extents::find(&inner.extents, collector.offset) else {
            let start = collector.offset;
            self.core.found_damage(self.topic_partition, start);
            let reason = "no file holds these offsets".to_owned();
            return Err(ReadError::Damaged { start, end: inner.gap_end(start), file: 0, reason });
        };
        let mut pieces = Vec::new();
        let (mut bytes, mut next) = (0, collector.offset);
        for extent in &inner.extents[first..] {
            // Also the files of the next read, for the read-ahead.
            let enough = bytes >= 2 * collector.bytes_left as u64;
            let beyond = extent.base_offset > next || extent.base_offset >= collector.limit;
            if pieces.len() == PLAN_FILES_MAX || (!pieces.is_empty() && (enough || beyond)) {
                break;
            }
            let Some(pin) = self.core.store.files.pin(extent.file) else {
                return Err(damaged(extent, "the file no longer exists"));
            };
            let wanted = extent.cut(next, i64::MAX).map_or(0, |cut| cut.bytes);
            bytes += wanted;
            next = extent.end_offset;
            pieces.push((*extent, pin));
        }
        Ok(LocalRead::Disk(ReadPlan {
            core: Arc::clone(&self.core),
            topic_partition: self.topic_partition,
            pieces,
            collector,
        }))
    }
}

impl Inner {
    /// Whether an offset is here, or is the end.
    fn check_offset(&self, offset: i64) -> Result<(), ReadError> {
        if offset < self.local_start {
            return Err(ReadError::BelowLocalStart { local_log_start_offset: self.local_start });
        }
        if offset > self.log_end {
            return Err(ReadError::AboveEnd { log_end_offset: self.log_end });
        }
        Ok(())
    }

    /// Runs of the open file that a read goes through.
    fn open_runs_for(&self, collector: &Collector) -> Vec<Run> {
        let first = self.open_runs.partition_point(|r| r.end_offset() <= collector.offset);
        let mut bytes = 0;
        let runs = self.open_runs[first..].iter().take_while(|run| {
            let wanted = bytes <= collector.bytes_left && run.base_offset < collector.limit;
            bytes += run.length as usize;
            wanted
        });
        runs.copied().collect()
    }

    /// Where files have the log again after an offset that is in no sealed file.
    pub(super) fn gap_end(&self, offset: i64) -> i64 {
        let after = self.extents.partition_point(|extent| extent.base_offset <= offset);
        let sealed = self.extents.get(after).map(|extent| extent.base_offset);
        sealed.or_else(|| self.open_runs.first().map(|run| run.base_offset)).unwrap_or(self.log_end)
    }
}
