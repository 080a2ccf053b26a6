//! Discards a damaged range of a log by replacing it with empty batches.

use std::ops::Range;
use std::sync::Arc;

use strandline_protocol::record_batch::BatchHeader;

use super::rewrite::Rewrite;
use crate::compaction::{CompactionError, empty_batches};
use crate::error::{LogError, ReadError};
use crate::partition::{LocalRead, PartitionLog};

/// Bytes that are read at once.
const READ_BYTES: usize = 1 << 20;

impl PartitionLog {
    /// Covers what is damaged within a range with batches without records, durably. Blocks.
    ///
    /// # Errors
    ///
    /// `Interrupted` and `NoSpace` if it can be tried again; if something cannot be read for another reason than damage, or
    /// the journal stops.
    pub fn discard_damaged(self: &Arc<Self>, within: &Range<i64>) -> Result<(), CompactionError> {
        let mut next = within.start;
        while next < within.end {
            let read = match self.read(next, READ_BYTES, i64::MAX, true) {
                Ok(LocalRead::Disk(plan)) => plan.run(),
                Ok(LocalRead::Ready(records)) => Ok(records),
                Err(error) => Err(error),
            };
            match read {
                Ok(records) => {
                    let last = records.batches().filter_map(Result::ok).last();
                    let end = last.map(|batch| BatchHeader::end_offset(batch.header()));
                    next = end.filter(|end| *end > next).unwrap_or(within.end);
                }
                Err(ReadError::Damaged { start, end, .. }) => {
                    let damaged = start.max(next)..end.max(next + 1);
                    next = damaged.end;
                    self.cover(&damaged)?;
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    fn cover(self: &Arc<Self>, damaged: &Range<i64>) -> Result<(), CompactionError> {
        let scope = self.compaction_scope(0);
        let Some(mut rewrite) = Rewrite::begin(self, (0, 0), scope.generation, &scope.borders)?
        else {
            return Err(CompactionError::NoSpace);
        };
        let mut start = damaged.start;
        while start < damaged.end {
            // No batch goes over the border of a segment.
            let border = scope.borders.iter().copied().find(|border| *border > start);
            let end = border.unwrap_or(i64::MAX).min(damaged.end);
            let newest = self.newest_timestamp_in(start);
            for batch in empty_batches(start..end, &self.leader_epochs(), newest)? {
                if !rewrite.push(batch)? {
                    return Err(CompactionError::Interrupted);
                }
            }
            start = end;
        }
        rewrite.finish_part()?.then_some(()).ok_or(CompactionError::Interrupted)
    }
}

impl Rewrite {
    /// Puts the file in the place of what the log has in its range; all else stays as it was.
    fn finish_part(mut self) -> Result<bool, LogError> {
        if !self.write_group()? {
            return Ok(false);
        }
        let log = Arc::clone(&self.log);
        let _generation = log.hold_generation();
        let (Some(first), Some(last)) = (self.runs.first(), self.runs.last()) else {
            return Ok(false);
        };
        let range = (first.base_offset, last.end_offset());
        // Without keys there is nothing to compare.
        let Some(extent) = self.seal(range, range.1, Vec::new())? else {
            return Ok(false);
        };
        log.replace_damaged(extent);
        self.hand_over().map(|()| true)
    }
}
