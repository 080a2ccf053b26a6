//! Finds the offsets of a log whose batches are damaged on the disk, or in no file.

use std::ops::Range;

use super::extents::{self, Extent};
use super::log::PartitionLog;
use super::run_reader::RunReader;
use crate::batch::verify_payload;
use crate::error::ReadError;
use crate::format::run::Run;
use crate::store::files::FilePin;

/// A range that has to be replaced. It consists of whole runs, so some of its batches may be
/// readable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// The range.
    pub offsets: Range<i64>,
    /// Whether [`PartitionLog::aborted_transactions`] knows the markers in the range.
    pub is_indexed: bool,
    /// One past the last offset of the log that is compacted.
    pub clean_end: i64,
    /// The newest timestamp of the segment in which it begins.
    pub max_timestamp: i64,
    pub(crate) generation: u64,
    /// 0 if no file has the range.
    pub(crate) file: u64,
}

/// The result of [`PartitionLog::check`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Checked {
    /// Everything is intact up to this offset.
    Intact(i64),
    /// The first damage.
    Damaged(Damage),
}

impl PartitionLog {
    /// Reads and verifies the batches from `offset` to the end of their file, bypassing the tail
    /// cache. Blocks.
    #[must_use]
    pub fn check(&self, offset: i64) -> Checked {
        let inner = self.inner.lock();
        let (offset, clean_end, generation) =
            (offset.max(inner.local_start), inner.clean_end(), inner.generation);
        let extent = extents::find(&inner.extents, offset).map(|at| inner.extents[at]);
        let pinned = extent.and_then(|it| Some((it, self.core.store.files.pin(it.file)?)));
        let (gap_end, durable_end) = (inner.gap_end(offset), inner.durable_end);
        drop(inner);
        let (offsets, file) = match pinned {
            Some((extent, pin)) => match self.first_damage(&extent, &pin, offset) {
                Some(offsets) => (offsets, extent.file),
                None => return Checked::Intact(extent.end_offset),
            },
            None if offset < gap_end.min(durable_end) => (offset..gap_end.min(durable_end), 0),
            // The file that is being written is read from memory.
            None => return Checked::Intact(durable_end.max(offset)),
        };
        let max_timestamp = self.newest_timestamp_in(offsets.start);
        let is_indexed = self.core.store.footers.cached(file).is_some();
        Checked::Damaged(Damage { offsets, is_indexed, clean_end, max_timestamp, generation, file })
    }

    /// One past the last offset that is compacted, and at least the local log start offset.
    #[must_use]
    pub fn clean_end_offset(&self) -> i64 {
        self.inner.lock().clean_end()
    }

    /// The producer ids and first offsets of the transactions that are open at `offset`. Blocks.
    ///
    /// # Errors
    ///
    /// If something below that offset cannot be read.
    pub fn transactions_open_at(&self, offset: i64) -> Result<Vec<(i64, i64)>, ReadError> {
        let states = self.replay_producers(offset)?.states().into_iter();
        Ok(states.filter_map(|it| Some((it.producer_id, it.transaction_first_offset?))).collect())
    }

    /// Reports the offsets that recovery found in no file.
    pub(crate) fn report_gaps(&self) {
        let inner = self.inner.lock();
        let ends = inner.extents.iter().map(|extent| extent.end_offset);
        for offset in std::iter::once(inner.local_start).chain(ends) {
            let is_stored = extents::find(&inner.extents, offset).is_some();
            if !is_stored && offset < inner.gap_end(offset).min(inner.durable_end) {
                self.core.found_damage(self.topic_partition, offset);
            }
        }
    }

    /// The first damaged runs of an extent from `offset` on.
    pub(crate) fn first_damage(
        &self,
        extent: &Extent,
        pin: &FilePin,
        offset: i64,
    ) -> Option<Range<i64>> {
        let (store, tp) = (&self.core.store, self.topic_partition);
        let index = store.footer(pin).ok();
        let Some((index, row)) = index.as_ref().and_then(|index| Some((index, index.find(&tp)?)))
        else {
            return Some(extent.base_offset..extent.end_offset);
        };
        let (runs, reader) = (index.runs(&row), RunReader { store, pin, index, tp });
        let damage = |run: Run| {
            let (start, end, mut is_intact) = (run.base_offset, run.end_offset(), false);
            let _ = reader.read(&[run], |_, payload| {
                is_intact = verify_payload(&payload, start, end, run.leader_epoch).is_ok();
                Ok(())
            });
            (!is_intact).then(|| start.max(extent.base_offset)..end.min(extent.end_offset))
        };
        let wanted = (runs.first_ending_above(offset)..runs.len()).map(|at| runs.at(at));
        let found = wanted.take_while(|run| run.base_offset < extent.end_offset).map(damage);
        let adjacent = found.skip_while(Option::is_none).map_while(|damage| damage);
        adjacent.reduce(|first, next| first.start..next.end)
    }
}
