//! Replaces a damaged range of a log with batches from another copy.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use strandline_protocol::record_batch::RecordBatch;

use super::backfill::stop_after;
use super::rewrite::Rewrite;
use crate::compaction::{CompactionError, batch_from, batch_until};
use crate::error::LogError;
use crate::format::footer::cost;
use crate::partition::{Damage, PartitionLog};

impl PartitionLog {
    /// The most bytes of batches in one [`Self::patch`], unless a single batch is larger.
    #[must_use]
    pub fn patch_bytes_max(&self) -> usize {
        usize::try_from(self.core().store.space.file_size / 4).unwrap_or(usize::MAX)
    }

    /// Durably replaces the offsets of `batches`, which are consecutive and end within `damage` or
    /// before it. The caller has verified that they belong to this log. Blocks.
    ///
    /// # Errors
    ///
    /// `Interrupted` if the log has changed since the damage was found, and `NoSpace` if no file can
    /// be written now: check again, and retry. `Log` if the journal stops.
    pub fn patch(
        self: &Arc<Self>,
        damage: &Damage,
        batches: &[RecordBatch],
    ) -> Result<(), CompactionError> {
        let borders = self.compaction_scope(0).borders;
        let lengths = || batches.iter().map(|batch| batch.bytes().len());
        let bytes = lengths().map(|length| (length + cost::RUN + cost::PRODUCER) as u64).sum();
        let sizes = (lengths().sum::<usize>(), bytes);
        let begun = stop_after(self, Rewrite::begin(self, sizes, damage.generation, &borders))?;
        let mut rewrite = begun.ok_or(CompactionError::NoSpace)?;
        // No compaction can change the log while the rewrite exists.
        if self.clean_end_offset() > damage.clean_end.max(self.local_log_start_offset()) {
            return Err(CompactionError::Interrupted);
        }
        for batch in batches {
            // Another copy has other segments, and its compaction may have joined batches.
            let (mut rest, end) = (batch.clone(), batch.header().end_offset());
            let after = borders.partition_point(|border| *border <= batch.header().base_offset);
            let mut parts = Vec::new();
            for border in borders[after..].iter().take_while(|border| **border < end) {
                parts.push(batch_until(&rest, *border)?);
                rest = RecordBatch::parse(&batch_from(&rest, *border)?)?;
            }
            for part in parts.into_iter().chain([rest.into_bytes()]) {
                if !stop_after(self, rewrite.push(part))? {
                    return Err(CompactionError::Interrupted);
                }
            }
        }
        if !stop_after(self, rewrite.finish_patch(damage.clean_end))? {
            return Err(CompactionError::Interrupted);
        }
        // Copy-forward may empty the file again. It notices if more of it is damaged.
        if let Some(file) = self.core().store.files.get(damage.file) {
            file.damaged.store(false, Ordering::Relaxed);
        }
        Ok(())
    }
}

impl Rewrite {
    /// Puts the file in the place of what the log has in its range; all else stays as it was.
    fn finish_patch(mut self, clean_end: i64) -> Result<bool, LogError> {
        if !self.write_group()? {
            return Ok(false);
        }
        let log = Arc::clone(&self.log);
        let _generation = log.hold_generation();
        let (Some(first), Some(last)) = (self.runs.first(), self.runs.last()) else {
            return Ok(false);
        };
        let (start, end) = (first.base_offset, last.end_offset());
        let Some(extent) = self.seal((start, end), clean_end.clamp(start, end), Vec::new())? else {
            return Ok(false);
        };
        log.replace_damaged(extent, &self.aborted());
        self.hand_over().map(|()| true)
    }
}
