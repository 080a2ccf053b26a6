//! The one thread that appends to the hot file: gather, encode, write, publish.
//!
//! # Invariants
//!
//! 1. The disk writes one group at a time, in order. What arrives meanwhile goes into the next,
//!    which is encoded ahead if it is already as large as the one being written. There is no timer.
//! 2. Offsets are published in order, and only after the group that holds them is durable (I1).
//! 3. A group starts on a block that no earlier group touches (I3).
//! 4. The footer of a file is written after all its groups, and is durable before the header of the
//!    next file is written.
//!
//! # Failure
//!
//! A failed or short write or flush terminates the process through the fatal hook; nothing of the
//! group, nor anything after it, is published (I23).

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use strandline_protocol::{TopicPartition, panics};

use super::builder::FilePartition;
use super::disk_queue::DiskQueue;
use super::encode_entries::len_in_group;
use super::group::GroupEncoder;
use super::group_size::GroupSize;
use super::open_file::OpenFile;
use crate::error::LogError;
use crate::format::Stream;
use crate::format::entry::ENTRY_HEADER_LEN;
use crate::format::group::GROUP_HEADER_LEN;
use crate::format::run::Run;
use crate::partition::journal_core::JournalCore;
use crate::partition::queued_log::{GroupBudget, JournaledLog, PendingEntries, QueuedLog};
use crate::store::counters::Counters;
use crate::store::space::FilePurpose;

/// How long a writer without space waits before it checks again.
const STALLED_INTERVAL: Duration = Duration::from_millis(50);

/// What a step did.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    /// Wrote a group or took a file into use.
    Made,
    /// There is nothing to write.
    Idle,
    /// There is something to write, but no space for it.
    Stalled,
}

/// The writer of the hot stream.
#[derive(Debug)]
pub(crate) struct Writer {
    waiting: VecDeque<QueuedLog>,
    recycles: Vec<u64>,
    /// The next group is written even if it is empty.
    has_probe: bool,
    /// When a step that is taken in two parts has begun.
    step_began: Option<Duration>,
    open: Option<OpenFile>,
    /// The cost of the largest entry that the open file had no room for.
    largest_cut: usize,
    /// Logs that the open file touches.
    touched: HashMap<TopicPartition, Arc<dyn JournaledLog>>,
    group_size: GroupSize,
    /// The groups in `disk`, oldest first: two at most.
    submitted: VecDeque<SubmittedGroup>,
    disk: DiskQueue,
}

/// A larger group counts as several writes, so that a busy disk does not look slow.
const TIMED_BYTES: usize = 4 << 20;

/// What is to be published when a group is durable.
#[derive(Debug)]
struct SubmittedGroup {
    sequence: u64,
    len: usize,
    entries: Vec<PendingEntries>,
    recycles: Vec<u64>,
}

/// The outcome of an attempt to fill a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Gathered {
    Submitted,
    Nothing,
    /// The open file is full, or the next batch does not fit.
    NoRoom,
}

impl Writer {
    pub(crate) fn new(core: &Arc<JournalCore>) -> Result<Self, LogError> {
        Ok(Self {
            waiting: VecDeque::new(),
            recycles: Vec::new(),
            has_probe: false,
            step_began: None,
            open: None,
            largest_cut: 0,
            touched: HashMap::new(),
            group_size: GroupSize::new(core.store.options.group_bytes),
            submitted: VecDeque::new(),
            disk: DiskQueue::new(core)?,
        })
    }

    /// Writes until the queue is closed and empty, or the journal stops. Answers the writer, which has its
    /// last file open.
    pub(crate) fn run(mut self, core: &JournalCore) -> Self {
        let mut stalled = None;
        while core.queue.wait(stalled) && !core.is_stopped() {
            let mut progress = self.step(core);
            while progress == Progress::Made {
                core.set_stalled(false);
                progress = self.step(core);
            }
            core.set_stalled(progress == Progress::Stalled);
            stalled = (progress == Progress::Stalled).then_some(STALLED_INTERVAL);
        }
        self
    }

    /// Writes what is left and seals the last file.
    pub(crate) fn finish(&mut self, core: &JournalCore) -> Result<(), LogError> {
        while self.step(core) == Progress::Made {}
        if core.is_stopped() {
            return Err(LogError::Stopped);
        }
        self.seal(core)
    }

    /// Writes one group and publishes it.
    pub(crate) fn step(&mut self, core: &JournalCore) -> Progress {
        self.work(core, |this, roll| match roll {
            Some(file) => this.roll_on_request(core, file),
            None => this.write_group(core),
        })
    }

    /// The part of a step before the disk: followers get the group, and the next step writes it.
    pub(crate) fn begin_step(&mut self, core: &JournalCore) -> Progress {
        let progress = self.work(core, |this, roll| match roll {
            None if this.submitted.is_empty() => this.submit_or_roll(core),
            _ => Ok(Progress::Made),
        });
        if progress == Progress::Made {
            core.store.options.writing.start(*self.step_began.insert(core.store.clock.monotonic()));
        }
        progress
    }

    /// Takes what is queued, and calls `write` with the file to seal unless there is nothing to do.
    fn work(
        &mut self,
        core: &JournalCore,
        write: impl FnOnce(&mut Self, Option<u64>) -> Result<Progress, LogError>,
    ) -> Progress {
        let roll = core.queue.take(&mut self.waiting, &mut self.recycles);
        self.has_probe |= core.queue.take_probe();
        let is_idle = self.waiting.is_empty() && self.recycles.is_empty() && roll.is_none();
        if core.is_stopped() || (is_idle && !self.has_probe && self.submitted.is_empty()) {
            return Progress::Idle;
        }
        // Everything that may hang counts: files are also taken into use and sealed here.
        core.store.options.writing.start(core.store.clock.monotonic());
        let written = write(self, roll);
        core.store.options.writing.stop();
        match written {
            Ok(progress) => progress,
            Err(error) => {
                core.fail(&error);
                Progress::Idle
            }
        }
    }

    fn roll_on_request(&mut self, core: &JournalCore, file: u64) -> Result<Progress, LogError> {
        if self.open.as_ref().is_some_and(|open| open.file.number == file) {
            let _ = self.roll(core)?;
        }
        core.queue.end_roll();
        core.durable.notify();
        Ok(Progress::Made)
    }

    /// Whether the open file has enough runs to be sealed early. Its rest is unusable until
    /// housekeeping has copied it, so a disk that is almost full accepts the longer pause.
    fn has_enough_runs(&self, core: &JournalCore) -> bool {
        let runs = self.open.as_ref().map_or(0, |open| open.builder.run_count);
        runs >= core.store.options.file_runs_max && core.store.space.account().can_spare_file()
    }

    fn write_group(&mut self, core: &JournalCore) -> Result<Progress, LogError> {
        if self.has_enough_runs(core) && self.roll(core)? {
            return Ok(Progress::Made);
        }
        if self.submitted.is_empty() {
            let progress = self.submit_or_roll(core)?;
            if progress != Progress::Made {
                return Ok(progress);
            }
        }
        self.submit_ahead(core)?;
        self.complete(core)?;
        Ok(Progress::Made)
    }

    /// Encodes the next group while the disk writes, if that group would not be smaller. One that is
    /// closed too early would make later batches wait for one more write.
    fn submit_ahead(&mut self, core: &JournalCore) -> Result<(), LogError> {
        let Some(current) = self.submitted.front() else { return Ok(()) };
        let target = self.group_size.target();
        // Two groups of oversized batches would take twice the memory.
        let is_oversized = current.len > 2 * target;
        if !is_oversized && self.disk.wait_for_backlog(core, current.len.min(target)) {
            // A request to roll stays in the queue for the next step.
            let _ = core.queue.take(&mut self.waiting, &mut self.recycles);
            self.submit_next(core)?;
        }
        Ok(())
    }

    fn submit_next(&mut self, core: &JournalCore) -> Result<Gathered, LogError> {
        let (remaining, is_probe) = (self.remaining(core), std::mem::take(&mut self.has_probe));
        if remaining < core.store.block {
            return Ok(Gathered::NoRoom);
        }
        let (entries, cut) = self.gather(core, remaining);
        if entries.is_empty() && self.recycles.is_empty() && !is_probe {
            return Ok(if cut { Gathered::NoRoom } else { Gathered::Nothing });
        }
        self.submit(core, entries).map(|()| Gathered::Submitted)
    }

    /// Submits the next group, in another file if necessary.
    fn submit_or_roll(&mut self, core: &JournalCore) -> Result<Progress, LogError> {
        let mut rolled = false;
        loop {
            match self.submit_next(core)? {
                Gathered::Submitted => return Ok(Progress::Made),
                Gathered::Nothing => return Ok(Progress::Idle),
                Gathered::NoRoom => {}
            }
            // The next batch may be too large for the first file, which is smaller, or for any file
            // of the usual size.
            let large = core.store.large_file_size(self.largest_cut);
            let size = large.unwrap_or(core.store.space.file_size);
            let is_small = |open: &OpenFile| open.file.size.load(Ordering::SeqCst) < size;
            if rolled && !self.open.as_ref().is_some_and(is_small) {
                return Ok(Progress::Stalled);
            }
            rolled = self.roll(core)?;
            if !rolled {
                return Ok(Progress::Stalled);
            }
        }
    }

    /// Bytes that the open file has for the next group. The last quarter of a file that no other can
    /// follow is for entries that recycle files.
    fn remaining(&self, core: &JournalCore) -> u64 {
        let Some(open) = &self.open else { return 0 };
        let remaining = open.builder.remaining(0);
        let frees = !self.recycles.is_empty() || core.recycling.load(Ordering::SeqCst);
        if frees || core.store.space.account().allows(FilePurpose::Housekeeping) {
            return remaining;
        }
        remaining.saturating_sub(open.builder.size / 4)
    }

    /// Takes entries of waiting logs, first come first served, up to the size of a group.
    /// Answers whether something was left because the file is too full for it.
    fn gather(&mut self, core: &JournalCore, remaining: u64) -> (Vec<PendingEntries>, bool) {
        let room = usize::try_from(remaining).unwrap_or(usize::MAX) - GROUP_HEADER_LEN;
        let mut budget = GroupBudget {
            target: self.group_size.target().min(room),
            room,
            used: self.recycles.len() * (ENTRY_HEADER_LEN + 16),
            cut: false,
            largest_cut: 0,
        };
        // Appends stop while only the reserve is left; entries that free space do not.
        let may_append = core.store.space.account().takes_batches();
        let mut taken: Vec<PendingEntries> = Vec::new();
        for _ in 0..self.waiting.len() {
            let Some(log) = self.waiting.pop_front() else {
                break;
            };
            let (entries, more) = log.take(&mut budget, may_append);
            if !entries.is_empty() {
                taken.push(entries);
            }
            if more {
                self.waiting.push_back(log);
            }
            if budget.used >= budget.target {
                break;
            }
        }
        let batches = taken.iter().flat_map(|entries| &entries.batches);
        core.store.space.settle(batches.map(|b| b.bytes.len()).sum());
        // Entries of one partition are contiguous, and in the order in which they came.
        taken.sort_by_key(|entries| entries.topic_partition);
        self.largest_cut = budget.largest_cut.max(self.largest_cut);
        let cut = budget.cut || (!may_append && !self.waiting.is_empty());
        (taken, cut)
    }

    /// Encodes a group, hands it to the disk, and offers its batches to followers.
    fn submit(
        &mut self,
        core: &JournalCore,
        mut entries: Vec<PendingEntries>,
    ) -> Result<(), LogError> {
        let open = self.open.as_mut().ok_or(LogError::Stopped)?;
        let recycles = std::mem::take(&mut self.recycles);
        let sequence = core.sequence.fetch_add(1, Ordering::AcqRel);
        let run_bytes_max = core.store.options.run_bytes_max;
        let body: usize = entries.iter().map(|e| len_in_group(e, run_bytes_max)).sum();
        let len = GROUP_HEADER_LEN + body + recycles.len() * ENTRY_HEADER_LEN;
        let mut group = GroupEncoder::new(&core.store, &mut open.builder, sequence, len);
        for taken in &mut entries {
            group.log_entries(core, taken);
        }
        for number in &recycles {
            group.recycle(*number);
        }
        let (store, group) = (&core.store, group.finish());
        let position = open.advance(store, &group);
        store.space.open.store(open.builder.remaining(0), Ordering::Relaxed);
        let (padded, (bytes, kept)) = group.buffer.freeze_for_write(group.used);
        let len = padded.len();
        self.disk.submit(core, open.write_at(position, padded));
        let payload = |run: &Run| {
            let start = usize::try_from(run.payload_position() - position).unwrap_or(usize::MAX);
            bytes.slice(start..start + run.length as usize)
        };
        for taken in &entries {
            if let QueuedLog::Existing(log) = &taken.log {
                log.encoded(&taken.runs, &payload);
            }
        }
        if entries.iter().any(|taken| !taken.runs.is_empty()) {
            store.tail.push(open.file.number, position, bytes, kept);
        }
        self.submitted.push_back(SubmittedGroup { sequence, len, entries, recycles });
        Ok(())
    }

    /// Waits until the oldest submitted group is durable, and publishes it.
    fn complete(&mut self, core: &JournalCore) -> Result<(), LogError> {
        panics::point("journal writer");
        let Some(group) = self.submitted.pop_front() else { return Ok(()) };
        let (store, took) = (&core.store, self.disk.complete(core)?);
        let took =
            self.step_began.take().map_or(took, |at| store.clock.monotonic().saturating_sub(at));
        self.group_size.written(group.len, took);
        store.options.group_written.call(group.len, took);
        let pieces = u32::try_from(group.len.div_ceil(TIMED_BYTES)).unwrap_or(u32::MAX);
        let micros = u64::try_from((took / pieces).as_micros()).unwrap_or(u64::MAX);
        store.counters.last_write_micros.store(micros, Ordering::Relaxed);
        store.counters.longest_write_micros.fetch_max(micros, Ordering::Relaxed);
        Counters::add(&store.counters.groups, 1);
        store.options.durable_sequence.store(group.sequence.cast_signed(), Ordering::Relaxed);
        tracing::trace!(sequence = group.sequence, bytes = group.len, "group durable");
        self.publish(core, group);
        Ok(())
    }

    /// Makes a durable group visible.
    fn publish(&mut self, core: &JournalCore, pending: SubmittedGroup) {
        let Some(open) = &self.open else { return };
        let number = open.file.number;
        let mut acknowledged = 0;
        for mut entries in pending.entries {
            let tp = entries.topic_partition;
            match &entries.log {
                QueuedLog::Existing(_) if entries.deleted => drop(self.touched.remove(&tp)),
                QueuedLog::Existing(log) => drop(self.touched.insert(tp, Arc::clone(log))),
                QueuedLog::Deleted(_) => {}
            }
            acknowledged += entries.publish(number);
        }
        for file in &pending.recycles {
            core.store.files.retire(*file);
            core.store.footers.remove(*file);
        }
        if !pending.recycles.is_empty() {
            core.store.work.notify();
        }
        Counters::add(&core.store.counters.bytes_acknowledged, acknowledged);
        core.durable.notify();
    }

    /// Seals the open file and takes the next one into use; false if there is none.
    pub(crate) fn roll(&mut self, core: &JournalCore) -> Result<bool, LogError> {
        let store = &core.store;
        let (purpose, began) = (self.purpose(), store.clock.monotonic());
        let next = match store.large_file_size(std::mem::take(&mut self.largest_cut)) {
            Some(size) if purpose == FilePurpose::Batches => store.large_file(size)?,
            _ => store.next_file(purpose)?,
        };
        let Some(next) = next else {
            store.work.notify();
            return Ok(false);
        };
        self.seal(core)?;
        let open = OpenFile::open(core, next, Stream::Hot)?;
        let left = open.builder.remaining(0);
        store.space.open.store(left, Ordering::Relaxed);
        core.hot_file.store(open.file.number, Ordering::Release);
        let took = store.clock.monotonic().saturating_sub(began);
        tracing::debug!(file = open.file.number, ?took, "rolled to the next journal file");
        self.open = Some(open);
        store.work.notify();
        let _ = store.update_level();
        Ok(true)
    }

    /// What the next file is for. A start needs one as entries that free space do.
    fn purpose(&self) -> FilePurpose {
        let frees = self.waiting.iter().any(QueuedLog::frees_space);
        if self.open.is_none() || !self.recycles.is_empty() || frees {
            FilePurpose::Housekeeping
        } else {
            FilePurpose::Batches
        }
    }

    /// Writes the footer of the open file and turns its runs into extents.
    pub(crate) fn seal(&mut self, core: &JournalCore) -> Result<(), LogError> {
        while !self.submitted.is_empty() {
            self.complete(core)?;
        }
        let Some(mut open) = self.open.take() else {
            return Ok(());
        };
        let number = open.file.number;
        for (tp, log) in &self.touched {
            let part = open.builder.touch(*tp);
            let Some(held) = log.footer_part() else {
                // Its entry could not be written yet: the footer says it as well.
                let deleted_sequence = core.sequence.fetch_add(1, Ordering::AcqRel);
                *part = FilePartition { deleted_sequence, ..FilePartition::default() };
                continue;
            };
            let end = held.bounds.log_end_offset;
            part.runs = held.runs;
            part.bounds = Some(held.bounds);
            part.segments.retain(|s| s.base_offset <= end);
            // A truncation whose entry goes into the next file has cut the runs of this one.
            if held.was_cut || part.replay {
                part.forget_from(end);
                part.fold_again(|run| log.run_payload(number, run));
            }
        }
        if let Some(index) = open.write_footer(core)? {
            core.store.footers.insert(Arc::new(index));
        }
        for log in std::mem::take(&mut self.touched).into_values() {
            log.seal(number);
        }
        // Only now: a sealed file without extents is empty, and housekeeping recycles it.
        open.file.sealed.store(true, Ordering::Release);
        if open.file.live_extents.load(Ordering::Acquire) == 0 {
            core.store.files.emptied.store(true, Ordering::Release);
        }
        Ok(())
    }
}

#[cfg(test)]
pub(super) mod tests;
