//! The operations that the journal performs on a log: taking its queued entries, publishing them,
//! sealing their file, and moving live data to a copy.

use std::collections::HashSet;

use bytes::Bytes;

use super::extents::Extent;
use super::log::{Inner, PartitionLog};
use super::pending::PendingChange;
use super::queued_log::{FooterPart, GroupBudget, JournaledLog, PendingEntries};
use crate::format::footer::cost;
use crate::format::run::Run;

impl JournaledLog for PartitionLog {
    fn take(
        &self,
        entries: &mut PendingEntries,
        budget: &mut GroupBudget,
        may_append: bool,
    ) -> bool {
        entries.topic_partition = self.topic_partition;
        self.inner.lock().take(entries, budget, may_append)
    }

    fn frees_space(&self) -> bool {
        let inner = self.inner.lock();
        inner.pending.changes.iter().any(|change| *change != PendingChange::Create)
    }

    fn encoded(&self, runs: &[Run], payload: &dyn Fn(&Run) -> Bytes) {
        self.offer_to_followers(runs, payload);
    }

    fn publish(&self, entries: &mut PendingEntries, file: u64) -> u64 {
        let mut inner = self.inner.lock();
        inner.pending.published += (entries.changes.len() + entries.batches.len()) as u64;
        let is_complete =
            |change: &PendingChange| matches!(change, PendingChange::State { complete: true, .. });
        if entries.changes.iter().any(is_complete) {
            inner.state_file = inner.state_file.max(file);
        }
        for change in std::mem::take(&mut entries.changes) {
            self.apply_start(&mut inner, change);
        }
        let mut bytes = 0;
        for run in &entries.runs {
            debug_assert!(run.base_offset >= inner.durable_end, "I2: {run:?} was written twice");
            bytes += u64::from(run.length);
            inner.durable_end = inner.durable_end.max(run.end_offset());
            // It may have been deleted while the group was in flight.
            if run.end_offset() > inner.local_start && !inner.deleted {
                inner.open_runs.push(*run);
            }
        }
        inner.open_file = file;
        let durable = inner.durable_end;
        debug_assert!(durable <= inner.log_end, "I6: truncated offsets are reported as durable");
        inner.pending.encoded.retain(|(run, _)| run.end_offset() > durable);
        drop(inner);
        if !entries.batches.is_empty()
            && let Some(observer) = self.observer()
        {
            observer.durable(durable);
        }
        bytes
    }

    fn footer_part(&self) -> Option<FooterPart> {
        let mut inner = self.inner.lock();
        let is_delete = |change: &PendingChange| matches!(change, PendingChange::Delete { .. });
        let deleted = inner.deleted || inner.pending.changes.iter().any(is_delete);
        (!deleted).then(|| FooterPart {
            runs: inner.open_runs.clone(),
            bounds: inner.bounds(),
            was_cut: std::mem::take(&mut inner.runs_cut),
        })
    }

    fn run_payload(&self, file: u64, run: &Run) -> Option<Bytes> {
        self.open_payload(file, run)
    }

    fn seal(&self, file: u64) {
        let mut inner = self.inner.lock();
        inner.state_file = file;
        let runs = std::mem::take(&mut inner.open_runs);
        let (Some(first), Some(last)) = (runs.first(), runs.last()) else {
            return;
        };
        let newest = runs.iter().map(|r| r.max_timestamp).max();
        let extent = Extent {
            base_offset: first.base_offset,
            end_offset: last.end_offset(),
            file,
            bytes: runs.iter().map(|r| u64::from(r.length)).sum(),
            max_timestamp: newest.unwrap_or(i64::MIN),
        };
        if let Some(extent) = extent.cut(inner.open_start(), i64::MAX) {
            let bytes = i64::try_from(extent.bytes).unwrap_or(i64::MAX);
            self.core.store.files.count(file, 1, bytes);
            inner.extents.push(extent);
        }
    }
}

impl Inner {
    fn take(
        &mut self,
        entries: &mut PendingEntries,
        budget: &mut GroupBudget,
        may_append: bool,
    ) -> bool {
        entries.epoch_count = self.epochs.entries().len();
        let mut fixed = cost::PARTITION + entries.epoch_count * 16;
        while let Some(change) = self.pending.changes.first() {
            if !budget.take(change.cost() + std::mem::take(&mut fixed)) {
                return true;
            }
            entries.push_change(self.pending.changes.remove(0));
        }
        while let Some(next) = self.pending.batches.front().filter(|_| may_append) {
            let cost = next.cost() + std::mem::take(&mut fixed);
            // One batch may be larger than a group should be: then it is alone.
            let is_full = budget.used + cost > budget.target && budget.used > 0;
            if is_full && budget.used + cost <= budget.room {
                budget.used = budget.target;
                break;
            }
            if !budget.take(cost) {
                break;
            }
            let Some(batch) = self.pending.batches.pop_front() else {
                break;
            };
            self.pending.bytes -= batch.bytes.len();
            self.pending.taken_end = batch.header.end_offset();
            entries.batches.push(batch);
        }
        let more = !self.pending.is_empty();
        self.pending.queued = more;
        if self.pending.batches.is_empty() && self.pending.batches.capacity() > 64 {
            self.pending.batches.shrink_to_fit();
        }
        more
    }
}

impl PartitionLog {
    /// What lives in a file.
    pub(crate) fn extents_in(&self, file: u64) -> Vec<Extent> {
        let inner = self.inner.lock();
        let extents = inner.extents.iter().filter(|e| e.file == file);
        extents.copied().collect()
    }

    /// Moves extents from files to a copy of them, where the copy has all of an extent. `runs` are
    /// those of the copy, by offset.
    pub(crate) fn relocate(&self, from: &HashSet<u64>, copy: u64, runs: &[Run]) {
        let files = &self.core.store.files;
        let mut inner = self.inner.lock();
        for extent in &mut inner.extents {
            if !from.contains(&extent.file) || !covers(runs, extent) {
                continue;
            }
            let bytes = i64::try_from(extent.bytes).unwrap_or(i64::MAX);
            files.count(copy, 1, bytes);
            files.count(extent.file, -1, -bytes);
            extent.file = copy;
        }
        let mut joined = 0;
        inner.extents.dedup_by(|next, previous| {
            let same = next.file == previous.file && next.base_offset == previous.end_offset;
            if same {
                previous.end_offset = next.end_offset;
                previous.bytes += next.bytes;
                previous.max_timestamp = previous.max_timestamp.max(next.max_timestamp);
                joined += 1;
            }
            same
        });
        files.count(copy, -joined, 0);
    }
}

/// Whether runs, sorted by offset, hold every offset of an extent.
fn covers(runs: &[Run], extent: &Extent) -> bool {
    let first = runs.partition_point(|run| run.end_offset() <= extent.base_offset);
    let mut next = extent.base_offset;
    for run in &runs[first..] {
        if run.base_offset > next || next >= extent.end_offset {
            break;
        }
        next = run.end_offset();
    }
    next >= extent.end_offset
}
