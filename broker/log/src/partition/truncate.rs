//! Truncation: removes the end of a log.

use std::sync::atomic::Ordering;

use strandline_protocol::invariant::{self, Violation};
use strandline_protocol::record_batch::batch_headers;

use super::journal_core::JournalCore;
use super::log::{Inner, PartitionLog};
use super::pending::PendingChange;
use super::run_reader::RunReader;
use crate::batch::cut_run;
use crate::error::{LogError, ReadError};
use crate::format::run::Run;

impl PartitionLog {
    /// Removes every batch that ends above `end_offset`, durably: the log then ends at the
    /// last batch boundary at or below it. Blocks. Appends are refused meanwhile.
    ///
    /// # Errors
    ///
    /// If the offset is below the local log start, a header cannot be read, or the journal
    /// stops.
    pub fn truncate(&self, end_offset: i64, leader_epoch: i32) -> Result<(), LogError> {
        let _generation = self.generation_lock.lock();
        self.close_for_truncation(end_offset, leader_epoch)?;
        let result = self.truncate_closed(end_offset, leader_epoch);
        self.reopen();
        result
    }

    fn close_for_truncation(&self, end_offset: i64, leader_epoch: i32) -> Result<(), LogError> {
        let ticket = {
            let mut inner = self.inner.lock();
            let (start, end) = (inner.local_start, inner.log_end);
            if end_offset < start {
                return Err(LogError::OffsetOutOfRange { offset: end_offset, start, end });
            }
            if inner.closed {
                return Err(LogError::Stopped);
            }
            inner.closed = true;
            let dropped = inner.pending.drop_batches(end_offset);
            self.core.store.space.settle(dropped);
            if dropped > 0 {
                inner.forget_dropped();
                // Facts about the dropped batches may be on their way already.
                let entry = PendingChange::Truncate {
                    end_offset: inner.log_end,
                    leader_epoch,
                    effective_sequence: 0,
                };
                let _ = inner.pending.push_change(entry);
                self.enqueue(&mut inner);
            }
            inner.pending.enqueued
        };
        // What the writer has taken already is published first: then nothing is in flight.
        let flushed = self.wait_published(ticket);
        if flushed.is_err() {
            self.reopen();
        }
        flushed
    }

    /// Takes appends again, unless the log was deleted meanwhile.
    pub(super) fn reopen(&self) {
        let mut inner = self.inner.lock();
        inner.closed = inner.deleted;
    }

    fn truncate_closed(&self, end_offset: i64, leader_epoch: i32) -> Result<(), LogError> {
        let end_offset = self.batch_boundary(end_offset).map_err(|error| LogError::Io {
            action: "read the batch to truncate at in",
            path: self.core.store.options.dir.clone(),
            source: std::io::Error::other(error),
        })?;
        // A batch that reaches below the local start goes as a whole.
        let end_offset = end_offset.max(self.local_log_start_offset());
        let mut producers = self.replay_producers(end_offset).map_err(|error| LogError::Io {
            action: "read the producers before the truncation in",
            path: self.core.store.options.dir.clone(),
            source: std::io::Error::other(error),
        })?;
        producers.mark_seen(self.core.store.steady_ms());
        let ticket = {
            let mut inner = self.inner.lock();
            // A state after the entry that deletes the log would bring it back.
            if inner.deleted {
                return Err(LogError::Stopped);
            }
            if end_offset >= inner.durable_end {
                inner.log_end = inner.durable_end;
                inner.forget_above();
                inner.producers = (!producers.is_empty()).then(|| Box::new(producers));
                return Ok(());
            }
            self.cut_end(&mut inner, end_offset)?;
            inner.producers = (!producers.is_empty()).then(|| Box::new(producers));
            let entry = PendingChange::Truncate { end_offset, leader_epoch, effective_sequence: 0 };
            let _ = inner.pending.push_change(entry);
            let bounds = inner.bounds_queued();
            let entry = PendingChange::complete_state(&self.topic_partition, &bounds, Vec::new());
            let ticket = inner.pending.push_change(entry);
            self.enqueue(&mut inner);
            ticket
        };
        self.wait_published(ticket)
    }

    /// The end of the last batch that ends at or below `offset`.
    fn batch_boundary(&self, offset: i64) -> Result<i64, ReadError> {
        let (open_start, open, sealed) = {
            let inner = self.inner.lock();
            let open_start = inner.open_start();
            let open = inner.open_runs.iter().find(|r| offset > open_start && cuts(r, offset));
            let open = open.copied();
            let extent = inner
                .extents
                .iter()
                .find(|e| e.base_offset < offset && offset < e.end_offset && open.is_none());
            let sealed = extent.and_then(|e| Some((*e, self.core.store.files.pin(e.file)?)));
            (open_start, open.map(|run| (inner.open_file, run)), sealed)
        };
        if let Some((file, run)) = open
            && let Some(payload) = self.open_payload(file, &run)
        {
            // What is below is elsewhere, in other batches.
            return Ok(boundary_in(&payload, run.base_offset, offset).max(open_start));
        }
        let Some((_, pin)) = sealed else {
            return Ok(offset);
        };
        let index = self.core.store.footer(&pin)?;
        let Some(row) = index.find(&self.topic_partition) else {
            return Ok(offset);
        };
        let Some(run) = index.runs(&row).iter().find(|r| cuts(r, offset)) else {
            return Ok(offset);
        };
        let reader = RunReader {
            store: &self.core.store,
            pin: &pin,
            index: &index,
            tp: row.topic_partition,
        };
        let mut boundary = offset;
        reader.read(&[run], |run, payload| {
            boundary = boundary_in(&payload, run.base_offset, offset);
            Ok(())
        })?;
        Ok(boundary)
    }

    /// Cuts runs, extents, segments and epochs. `end_offset` is a batch boundary.
    fn cut_end(&self, inner: &mut Inner, end_offset: i64) -> Result<(), Violation> {
        let (start, waiting) = (inner.local_start, inner.pending.batches.len());
        invariant::check(end_offset >= start && waiting == 0, || {
            format!(
                "I7: a truncation to {end_offset} of a log from {start} with {waiting} waiting batches"
            )
        })?;
        let file = inner.open_file;
        inner.open_runs.retain(|run| run.base_offset < end_offset);
        if let Some(last) = inner.open_runs.last_mut()
            && last.end_offset() > end_offset
            && let Some(payload) = self.open_payload(file, last)
        {
            *last = cut_run(last, &payload, end_offset);
        }
        cut_extents(&self.core, inner, i64::MIN, end_offset);
        inner.log_end = end_offset;
        inner.durable_end = end_offset;
        inner.pending.taken_end = end_offset;
        inner.runs_cut = true;
        inner.generation += 1;
        inner.clean_end = inner.clean_end.min(end_offset);
        inner.forget_above();
        Ok(())
    }
}

impl Inner {
    /// The end of the log after batches were dropped that the writer had not taken.
    fn forget_dropped(&mut self) {
        let waiting = self.pending.batches.back().map(|b| b.header.end_offset());
        self.log_end = waiting.unwrap_or(self.pending.taken_end).max(self.durable_end);
        if let Some(producers) = &mut self.producers {
            producers.forget_from(self.log_end);
        }
        self.forget_above();
    }

    /// Forgets segments, epochs and decided transactions at or above the end of the log.
    fn forget_above(&mut self) {
        let end = self.log_end;
        let bytes: u64 = self.extents.iter().map(|e| e.bytes).sum::<u64>()
            + self.open_runs.iter().map(|r| u64::from(r.length)).sum::<u64>();
        self.segments.retain(|s| s.base_offset < end);
        let closed: u64 = self.segments.iter().rev().skip(1).map(|s| s.bytes).sum();
        if let Some(active) = self.segments.last_mut() {
            active.bytes = bytes.saturating_sub(closed);
        }
        self.epochs.truncate_end(end);
        self.completed.retain(|t| t.marker_offset < end);
        self.aborted.truncate(end);
        let _ = self.border_producers.take_if(|border| border.offset > end);
    }
}

/// Whether an offset lies inside a run.
fn cuts(run: &Run, offset: i64) -> bool {
    run.base_offset < offset && offset < run.end_offset()
}

fn boundary_in(payload: &[u8], base_offset: i64, offset: i64) -> i64 {
    let ends = batch_headers(payload).map(|(_, b)| b.end_offset());
    ends.take_while(|end| *end <= offset).last().unwrap_or(base_offset)
}

/// Keeps what is in `[start, end)` of every extent, and tells the files.
pub(super) fn cut_extents(core: &JournalCore, inner: &mut Inner, start: i64, end: i64) {
    inner.extents.retain_mut(|extent| match extent.cut(start, end) {
        Some(cut) => {
            let change = extent.bytes.abs_diff(cut.bytes);
            core.store.files.count(extent.file, 0, -i64::try_from(change).unwrap_or(i64::MAX));
            *extent = cut;
            true
        }
        None => {
            core.store.files.count(
                extent.file,
                -1,
                -i64::try_from(extent.bytes).unwrap_or(i64::MAX),
            );
            false
        }
    });
    if inner.extents.capacity() > 4 * inner.extents.len() + 4 {
        inner.extents.shrink_to_fit();
    }
    if core.store.files.emptied.load(Ordering::Acquire) {
        core.store.work.notify();
    }
}
