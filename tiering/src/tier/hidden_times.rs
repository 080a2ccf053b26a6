//! Finds records that are newer than their object says.
//!
//! Earlier versions took an object's largest timestamp from the headers of its batches, in which some
//! producers leave it unset. Retention therefore reads an object before it deletes it by time, unless
//! that cannot change the result.

use std::ops::Range;

use strandline_protocol::TopicPartition;
use strandline_supervisor::host::spawn_blocking;

use super::Tier;
use crate::error::TierError;
use crate::format::SegmentEntry;
use crate::read::Wanted;
use crate::retention::RetainedSegment;

/// Bytes that are read at a time.
const STEP_BYTES: usize = 4 << 20;

/// What is known of the timestamps of one partition's objects.
#[derive(Debug, Clone, Default)]
pub(super) struct KnownTimes {
    /// This process has uploaded these offsets, so their timestamps are right.
    uploaded: Range<i64>,
    /// The end and the largest timestamp of the part that was read last.
    scanned: Option<(i64, i64)>,
}

impl Tier {
    pub(super) fn note_uploaded(&self, tp: TopicPartition, entry: &SegmentEntry) {
        let mut known = self.known_times.lock();
        let uploaded = &mut known.entry(tp).or_default().uploaded;
        let is_next = uploaded.end == entry.base_offset;
        *uploaded = if is_next { uploaded.start } else { entry.base_offset }..entry.end_offset;
    }

    /// The largest timestamp of a part of `entry`, as exactly as a comparison with `cutoff_ms` needs it.
    pub(super) async fn newest_timestamp(
        &self,
        tp: TopicPartition,
        entry: &SegmentEntry,
        part: RetainedSegment,
        cutoff_ms: i64,
    ) -> Result<i64, TierError> {
        let known = self.known_times.lock().get(&tp).cloned().unwrap_or_default();
        let is_ours =
            known.uploaded.start <= part.base_offset && part.end_offset <= known.uploaded.end;
        // No record is newer than its upload, unless its producer's clock is ahead.
        if is_ours || (entry.max_timestamp >= 0 && entry.created_at_ms < cutoff_ms) {
            return Ok(part.max_timestamp);
        }
        if let Some((_, newest)) = known.scanned.filter(|(end, _)| *end == part.end_offset) {
            return Ok(newest);
        }
        let (mut next, mut newest) = (part.base_offset, part.max_timestamp);
        while next < part.end_offset {
            let records =
                match self.reader.read(tp, Wanted::new(next, STEP_BYTES, part.end_offset)).await {
                    // Damage must not keep an object forever.
                    Err(error) if error.is_unreadable() => break,
                    read => read?,
                };
            let scan = move || {
                let batches = records.batches().flatten();
                let ends =
                    batches.map(|batch| (batch.header().end_offset(), batch.max_timestamp()));
                ends.reduce(|earlier, later| (later.0, earlier.1.max(later.1)))
            };
            let scanned = spawn_blocking(scan).await.map_err(|_| TierError::Closed)?;
            let Some((end_offset, timestamp)) = scanned else {
                break;
            };
            (next, newest) = (end_offset, newest.max(timestamp));
        }
        self.known_times.lock().entry(tp).or_default().scanned = Some((part.end_offset, newest));
        Ok(newest)
    }
}
