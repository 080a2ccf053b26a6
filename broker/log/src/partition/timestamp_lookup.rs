//! Finds batches by timestamp. The index is the largest timestamp of each run, stored in footers
//! and for the open file, and the largest of each file, kept in memory. Runs and files without a
//! largest timestamp are searched batch by batch.

use std::ops::Range;

use bytes::Bytes;
use strandline_protocol::record_batch::{CLOCK_LEAD_MAX_MS, RecordBatch, batch_headers};

use super::extents::Extent;
use super::log::PartitionLog;
use super::run_reader::RunReader;
use crate::batch;
use crate::error::ReadError;
use crate::format::run::Run;
use crate::store::files::FilePin;

/// What a search goes through.
struct Search {
    sealed: Vec<(Extent, FilePin)>,
    open: Vec<Run>,
    open_file: u64,
    /// Offsets that count in the open file.
    open_offsets: Range<i64>,
    start: i64,
    limit: i64,
    timestamp: i64,
    /// Batches below this offset were written too early to have the timestamp.
    recent_start: i64,
}

impl PartitionLog {
    /// The first batch with records at or above `from` and the local log start, below
    /// `limit_offset`, whose largest timestamp is at least `timestamp`. Whether
    /// that record is above `from`, it is for the caller to see. Blocks.
    ///
    /// # Errors
    ///
    /// If a footer or run that it needs cannot be read.
    pub fn batch_for_timestamp(
        &self,
        timestamp: i64,
        from: i64,
        limit_offset: i64,
    ) -> Result<Option<RecordBatch>, ReadError> {
        let search = {
            let inner = self.inner.lock();
            let start = from.max(inner.local_start);
            let limit = limit_offset.min(inner.durable_end);
            let earliest_ms = timestamp.saturating_sub(CLOCK_LEAD_MAX_MS);
            let earlier = inner.segments.iter().rfind(|segment| segment.created_ms < earliest_ms);
            let recent_start = earlier.map_or(0, |segment| segment.base_offset);
            let is_candidate = |max: i64, offsets: Range<i64>| {
                offsets.start < limit && may_reach(max, offsets.end, timestamp, recent_start)
            };
            let sealed = inner.extents.iter();
            let sealed =
                sealed.filter(|e| is_candidate(e.max_timestamp, e.base_offset..e.end_offset));
            let open = inner.open_runs.iter();
            let open =
                open.filter(|r| is_candidate(r.max_timestamp, r.base_offset..r.end_offset()));
            Search {
                sealed: sealed
                    .filter_map(|e| Some((*e, self.core.store.files.pin(e.file)?)))
                    .collect(),
                open: open.copied().collect(),
                open_file: inner.open_file,
                open_offsets: start.max(inner.open_start())..limit,
                start,
                limit,
                timestamp,
                recent_start,
            }
        };
        for (extent, pin) in &search.sealed {
            if let Some(found) = self.search_file(&search, extent, pin)? {
                return Ok(Some(found));
            }
        }
        let payloads =
            search.open.iter().filter_map(|run| self.open_payload(search.open_file, run));
        let mut found =
            payloads.filter_map(|payload| search.in_payload(&payload, &search.open_offsets));
        Ok(found.next())
    }

    /// The largest timestamp up to `timestamp` that a batch says of itself, as far as it is kept for
    /// whole runs and files.
    #[must_use]
    pub fn largest_timestamp_up_to(&self, timestamp: i64) -> Option<i64> {
        let inner = self.inner.lock();
        let sealed = inner.extents.iter().map(|e| e.max_timestamp);
        let open = inner.open_runs.iter().map(|r| r.max_timestamp);
        sealed.chain(open).filter(|max| *max <= timestamp).max()
    }

    fn search_file(
        &self,
        search: &Search,
        extent: &Extent,
        pin: &FilePin,
    ) -> Result<Option<RecordBatch>, ReadError> {
        let index = self.core.store.footer(pin)?;
        let Some(row) = index.find(&self.topic_partition) else {
            return Ok(None);
        };
        let runs = index.runs(&row);
        let reader =
            RunReader { store: &self.core.store, pin, index: &index, tp: self.topic_partition };
        let limit = search.limit.min(extent.end_offset);
        for i in runs.first_ending_above(extent.base_offset)..runs.len() {
            let run = runs.at(i);
            if run.base_offset >= limit {
                break;
            }
            if !may_reach(
                run.max_timestamp,
                run.end_offset(),
                search.timestamp,
                search.recent_start,
            ) {
                continue;
            }
            let mut found = None;
            reader.read(&[run], |run, payload| {
                let whole = batch::verify_payload(
                    &payload,
                    run.base_offset,
                    run.end_offset(),
                    run.leader_epoch,
                );
                whole.map_err(|error| ReadError::Damaged {
                    start: run.base_offset,
                    end: run.end_offset(),
                    file: extent.file,
                    reason: error.to_string(),
                })?;
                found = search.in_payload(&payload, &(search.start..limit));
                Ok(())
            })?;
            if found.is_some() {
                return Ok(found);
            }
        }
        Ok(None)
    }
}

impl Search {
    fn in_payload(&self, payload: &Bytes, offsets: &Range<i64>) -> Option<RecordBatch> {
        let batches = batch_headers(payload).take_while(|(_, b)| b.base_offset < offsets.end);
        let wanted = batches.filter(|(_, b)| b.end_offset() > offsets.start);
        // It was parsed when it was appended.
        wanted
            .filter_map(|(at, b)| RecordBatch::parse(&payload.slice(at..at + b.total_len())).ok())
            .find(|batch| batch.max_timestamp() >= self.timestamp)
    }
}

/// Whether batches that end at `end_offset`, and whose headers have at most `max`, may have a record at
/// `timestamp` or later.
fn may_reach(max: i64, end_offset: i64, timestamp: i64, recent_start: i64) -> bool {
    max >= timestamp || (max < 0 && end_offset > recent_start)
}
