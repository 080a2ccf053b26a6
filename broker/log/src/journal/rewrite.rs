//! Rewrites a part of one log into a cold file.
//!
//! The rewritten part joins the log as a copy does: first the runs are written, then a flush, then
//! the footer, and only then does the log point to it. A crash before the footer loses only the
//! file. Unlike a copy, it is smaller than its source, so the two must not be mixed: the footer
//! marks all older data in its range as dead ([`CompactedRange`]), and recovery relies on that as
//! long as an older file exists.
//!
//! # Invariants
//!
//! 1. The sequence of a group is allocated before the log is read: a later truncation or deletion
//!    has a higher one, as in [`super::copy_forward`].
//! 2. The log is not truncated between the last check and the end of the rewrite, because a
//!    rewritten batch may span the truncation point.
//! 3. One cold file is written at a time.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use strandline_protocol::record_batch::BatchHeader;

use super::builder::CompactedRange;
use super::group::GroupEncoder;
use super::open_file::OpenFile;
use super::recovery::scanned_file::add_producers;
use crate::disk::write_all_at;
use crate::error::{LogError, io};
use crate::format::entry::{ENTRY_HEADER_LEN, EntryKind};
use crate::format::footer::cost;
use crate::format::group::GROUP_HEADER_LEN;
use crate::format::run::Run;
use crate::format::{Stream, round_up};
use crate::partition::extents::Extent;
use crate::partition::journal_core::{ColdStream, JournalCore};
use crate::partition::state_records::SegmentStart;
use crate::partition::{AbortedTransaction, PartitionLog};
use crate::store::counters::Counters;

/// A file is full when less than this part of it is left.
const SPARE_PART: u64 = 8;

/// The file of a compacted part of a log.
#[derive(Debug)]
pub(crate) struct Rewrite {
    core: Arc<JournalCore>,
    pub(super) log: Arc<PartitionLog>,
    /// `None` once it is finished or abandoned.
    open: Option<OpenFile>,
    generation: u64,
    /// Where segments start: no run goes over it.
    borders: Vec<i64>,
    /// Batches of the next group.
    batches: Vec<(BatchHeader, Bytes)>,
    batch_bytes: usize,
    pub(super) runs: Vec<Run>,
    _cold: ColdStream,
}

impl Rewrite {
    /// Begins a file for up to `bytes` of batches, of which at least `bytes_min` fit; `None` if
    /// another cold file is being written, or there is no space.
    pub(crate) fn begin(
        log: &Arc<PartitionLog>,
        (bytes_min, bytes): (usize, u64),
        generation: u64,
        borders: &[i64],
    ) -> Result<Option<Self>, LogError> {
        let core = Arc::clone(log.core());
        if core.is_stopped() || core.store.is_closing() {
            return Err(LogError::Stopped);
        }
        let Some(cold) = ColdStream::take(&core) else {
            return Ok(None);
        };
        let store = &core.store;
        let facts = (borders.len() + 8) * (cost::LIST_ITEM + cost::PRODUCER);
        let run = store.options.run_bytes_max as u64;
        let wanted = bytes + bytes / 4 + 4 * run + 4 * store.block + facts as u64;
        let slot = match store.large_file_size(bytes_min) {
            Some(size) => store.large_file(size)?,
            None => store.file_for_compaction(wanted)?,
        };
        let Some(slot) = slot else {
            return Ok(None);
        };
        let mut open = OpenFile::open(&core, slot, Stream::Cold)?;
        let _ = open.builder.touch(log.topic_partition());
        open.builder.add_epochs(borders.len() + 1);
        Ok(Some(Self {
            log: Arc::clone(log),
            open: Some(open),
            generation,
            borders: borders.to_vec(),
            batches: Vec::new(),
            batch_bytes: 0,
            runs: Vec::new(),
            _cold: cold,
            core,
        }))
    }

    /// Whether the file should end here, if it may.
    pub(crate) fn is_full(&self) -> bool {
        let left = |open: &OpenFile| (self.left(open, 0), open.builder.size);
        self.open.as_ref().map(left).is_none_or(|(left, size)| left < size / SPARE_PART)
    }

    /// Whether a batch of `len` bytes fits in.
    pub(crate) fn has_room(&self, len: usize) -> bool {
        self.open.as_ref().is_some_and(|open| self.left(open, len) > 0)
    }

    /// Bytes that are left after the pending batches and one of `len` bytes.
    fn left(&self, open: &OpenFile, len: usize) -> u64 {
        let entries = self.batches.len() + 1;
        let footer = entries * (cost::RUN + cost::PRODUCER);
        let group = GROUP_HEADER_LEN + self.batch_bytes + len + entries * (ENTRY_HEADER_LEN + 8);
        let group = round_up(group as u64, open.builder.block);
        open.builder.remaining(footer).saturating_sub(group)
    }

    /// Adds the next batch. False if the log has changed, or the file has no room for it: the
    /// rewrite must then be abandoned.
    pub(crate) fn push(&mut self, batch: Bytes) -> Result<bool, LogError> {
        let header = BatchHeader::parse_whole(&batch);
        let Some(header) = header.filter(|_| self.has_room(batch.len())) else {
            return Ok(false);
        };
        self.batch_bytes += batch.len();
        self.batches.push((header, batch));
        if self.batch_bytes >= self.core.store.options.group_bytes / 2 {
            return self.write_group();
        }
        Ok(true)
    }

    pub(super) fn write_group(&mut self) -> Result<bool, LogError> {
        let batches = std::mem::take(&mut self.batches);
        let bytes = std::mem::take(&mut self.batch_bytes);
        let core = Arc::clone(&self.core);
        let sequence = core.sequence.fetch_add(1, Ordering::AcqRel);
        if core.is_stopped() || core.store.is_closing() {
            return Err(LogError::Stopped);
        }
        let Some(open) = self.open.as_mut().filter(|_| self.log.has_generation(self.generation))
        else {
            return Ok(false);
        };
        if batches.is_empty() {
            return Ok(true);
        }
        let tp = self.log.topic_partition();
        let capacity = GROUP_HEADER_LEN + bytes + batches.len() * (ENTRY_HEADER_LEN + 8);
        let mut group = GroupEncoder::new(&core.store, &mut open.builder, sequence, capacity);
        let mut rest = batches.as_slice();
        while !rest.is_empty() {
            let (now, later) =
                rest.split_at(run_len(rest, &self.borders, core.store.options.run_bytes_max));
            let run = Run::of(now.iter().map(|(header, _)| header));
            let run = group.run(EntryKind::Relocate, tp, &run, |to| {
                now.iter().for_each(|(_, batch)| to.extend(batch));
            });
            group.builder.continue_at(tp, run.base_offset);
            now.iter().for_each(|(_, batch)| add_producers(group.builder, tp, batch));
            group.builder.add_run(tp, Some(run));
            self.runs.push(run);
            rest = later;
        }
        let group = group.finish();
        let position = open.advance(&core.store, &group);
        write_all_at(&*open.handle, group.buffer.as_ref(), position)
            .map_err(io("write", &open.file.path))?;
        Counters::add(&core.store.counters.bytes_copied, bytes as u64);
        Ok(true)
    }

    /// Makes the file durable and puts it in the place of what it was made from; all keys below `clean_end` were taken
    /// into account. False if the log has changed.
    pub(crate) fn finish(mut self, clean_end: i64) -> Result<bool, LogError> {
        if !self.write_group()? {
            return Ok(false);
        }
        let log = Arc::clone(&self.log);
        let _generation = log.hold_generation();
        let (Some(first), Some(last)) = (self.runs.first(), self.runs.last()) else {
            return Ok(false);
        };
        let (start, end) = (first.base_offset, last.end_offset());
        let clean_end_offset = clean_end.clamp(start, end);
        let (_, segments) = log.segments_with(end, &self.runs);
        let Some(extent) = self.seal((start, end), clean_end_offset, segments)? else {
            return Ok(false);
        };
        let aborted = self.aborted();
        log.replace(extent, &self.runs, &aborted, clean_end_offset);
        self.hand_over().map(|()| true)
    }

    /// Makes the file durable: from then on everything older in the range is dead. `None` if the log has changed, or there
    /// is no room for the footer.
    pub(super) fn seal(
        &mut self,
        (start_offset, end_offset): (i64, i64),
        clean_end_offset: i64,
        segments: Vec<SegmentStart>,
    ) -> Result<Option<Extent>, LogError> {
        let log = &self.log;
        let Some(open) = self.open.as_mut().filter(|_| log.has_generation(self.generation)) else {
            return Ok(None);
        };
        let sequence = open.builder.first_sequence;
        let part = open.builder.touch(log.topic_partition());
        part.segments = segments;
        part.compacted.push(CompactedRange {
            sequence,
            start_offset,
            end_offset,
            clean_end_offset,
        });
        open.handle.sync_data().map_err(io("flush", &open.file.path))?;
        let Some(index) = open.write_footer(&self.core)? else {
            return Ok(None);
        };
        self.core.store.footers.insert(Arc::new(index));
        self.core.last_cold_file.store(open.file.number, Ordering::Release);
        Ok(Some(Extent {
            base_offset: start_offset,
            end_offset,
            file: open.file.number,
            bytes: self.runs.iter().map(|run| u64::from(run.length)).sum(),
            max_timestamp: self.runs.iter().map(|run| run.max_timestamp).max().unwrap_or(-1),
        }))
    }

    /// Aborted transactions with their marker in the file.
    pub(super) fn aborted(&mut self) -> Vec<AbortedTransaction> {
        let tp = self.log.topic_partition();
        self.open.as_mut().map(|open| open.builder.touch(tp).aborted.clone()).unwrap_or_default()
    }

    /// Leaves the file, which the log points to, to housekeeping.
    pub(super) fn hand_over(&mut self) -> Result<(), LogError> {
        let Some(open) = self.open.take() else {
            return Ok(());
        };
        let (store, file) = (&self.core.store, open.file);
        // What it does not need is free at once. Housekeeping leaves it alone until it is sealed.
        file.tight.store(true, Ordering::Relaxed);
        let _ = store.shorten(&file)?;
        file.sealed.store(true, Ordering::Release);
        store.files.emptied.store(true, Ordering::Release);
        store.note_largest();
        let _ = store.refresh_space();
        store.work.notify();
        Ok(())
    }
}

impl Drop for Rewrite {
    /// Abandons the rewrite. Its sources are all still intact.
    fn drop(&mut self) {
        let Some(open) = self.open.take() else {
            return;
        };
        if self.core.is_stopped() || self.core.store.is_closing() {
            return;
        }
        if let Err(error) = self.core.store.forget(&open.file) {
            self.core.fail(&error);
        }
    }
}

/// How many of the first batches make a run: one epoch, one segment, a bounded number of bytes.
fn run_len(batches: &[(BatchHeader, Bytes)], borders: &[i64], bytes_max: usize) -> usize {
    let (first, mut bytes) = (&batches[0].0, batches[0].1.len());
    let more = batches[1..].iter().take_while(|(header, batch)| {
        bytes += batch.len();
        let span = header.end_offset() - first.base_offset;
        header.partition_leader_epoch == first.partition_leader_epoch
            && borders.binary_search(&header.base_offset).is_err()
            && bytes <= bytes_max
            && span < i64::from(i32::MAX)
    });
    1 + more.count()
}
