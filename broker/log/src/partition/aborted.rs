//! The aborted transactions of a log, which readers with `read_committed` skip.
//!
//! A marker includes the first offset of its transaction, so footers have complete entries. The
//! newest entries are kept in memory, including all those of the open file, which has no footer
//! yet. Older ones are looked up in footers. Apache Kafka's markers lack that offset, so their
//! transactions may be missing here: see [`crate::TransactionOutcomes`].

use super::extents::Extent;
use super::log::{Inner, PartitionLog};
use super::producers::AbortedTransaction;
use super::replay::fold;
use super::run_reader::RunReader;
use super::state_records;
use crate::error::ReadError;
use crate::store::files::FilePin;

impl Inner {
    /// The aborted transactions with records in `[start, end)`; `None` if a footer has to be read for them.
    pub(super) fn aborted_within(&self, start: i64, end: i64) -> Option<Vec<AbortedTransaction>> {
        (start >= self.aborted.start).then(|| self.aborted.within(start, end))
    }
}

impl PartitionLog {
    /// The aborted transactions with records in `[start, end)`, by marker, and the local log start
    /// offset at the time of the search. Those below that offset are not included. A marker may lie
    /// above `end`. Blocks.
    ///
    /// # Errors
    ///
    /// If a footer or run cannot be read.
    pub fn aborted_transactions(
        &self,
        start: i64,
        end: i64,
    ) -> Result<(Vec<AbortedTransaction>, i64), ReadError> {
        let (recent, files, local_start) = {
            let inner = self.inner.lock();
            if let Some(found) = inner.aborted_within(start, end) {
                return Ok((found, inner.local_start));
            }
            let below = inner.aborted.start;
            let older =
                inner.extents.iter().filter(|e| e.end_offset > start && e.base_offset < below);
            let files = older.filter_map(|e| Some((*e, self.core.store.files.pin(e.file)?)));
            (inner.aborted.within(start, end), files.collect::<Vec<_>>(), inner.local_start)
        };
        let mut found = recent;
        for (extent, pin) in &files {
            let touches = |t: &AbortedTransaction| t.first_offset < end && t.last_offset >= start;
            let report = |_: &_| self.core.found_damage(self.topic_partition, extent.base_offset);
            found.extend(
                self.aborted_in(extent, pin).inspect_err(report)?.into_iter().filter(touches),
            );
        }
        found.sort_by_key(|t| t.last_offset);
        found.dedup_by_key(|t| t.last_offset);
        Ok((found, local_start))
    }

    /// Aborted transactions with their marker in an extent.
    fn aborted_in(
        &self,
        extent: &Extent,
        pin: &FilePin,
    ) -> Result<Vec<AbortedTransaction>, ReadError> {
        let index = self.core.store.footer(pin)?;
        let Some(row) = index.find(&self.topic_partition) else {
            return Ok(Vec::new());
        };
        let offsets = extent.base_offset..extent.end_offset;
        if let Some(details) = index.details(&row) {
            let all = details.aborted.iter().map(state_records::aborted_from_record);
            return Ok(all.filter(|t| offsets.contains(&t.last_offset)).collect());
        }
        let reader =
            RunReader { store: &self.core.store, pin, index: &index, tp: self.topic_partition };
        let (mut table, mut found) = (super::producers::ProducerTable::default(), Vec::new());
        for run in index.runs(&row).iter() {
            reader.read(&[run], |_, payload| {
                fold(&mut table, &payload, (offsets.start, offsets.end), |t| found.push(t));
                Ok(())
            })?;
        }
        Ok(found)
    }
}
