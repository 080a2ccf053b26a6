//! The timestamps by which segments expire.
//!
//! A segment's largest timestamp comes from the headers of its batches. Earlier versions stored
//! compressed batches whose producers had left that field unset, so a segment that may have such
//! batches is read before retention trusts its timestamp.

use std::sync::Arc;

use strandline_protocol::codec::Records;

use super::log::PartitionLog;
use super::segments::SegmentInfo;
use crate::error::ReadError;

/// What is known of the batches without a largest timestamp.
#[derive(Debug)]
pub(super) struct UnsetTimestamps {
    /// There are none from this offset on.
    pub(super) end_offset: i64,
    /// Segments that were read, so that one that stays is not read at every check.
    scans: Vec<Scan>,
}

#[derive(Clone, Copy, Debug)]
struct Scan {
    generation: u64,
    base_offset: i64,
    end_offset: i64,
    newest: i64,
}

impl UnsetTimestamps {
    pub(super) fn below(end_offset: i64) -> Self {
        Self { end_offset, scans: Vec::new() }
    }
}

impl PartitionLog {
    /// The segments that end above `offset`. A segment has a timestamp below `cutoff_ms` only if all
    /// its records do. Records without a timestamp age from the end of their segment. Blocks.
    #[must_use]
    pub fn segments_to_expire(self: &Arc<Self>, offset: i64, cutoff_ms: i64) -> Vec<SegmentInfo> {
        let mut segments = self.segments();
        segments.retain(|segment| segment.end_offset > offset);
        let mut closed_ms = None;
        for segment in segments.iter_mut().rev() {
            if segment.base_offset < segment.end_offset && segment.retention_timestamp() < cutoff_ms
            {
                segment.max_timestamp = self.newest_timestamp(segment, closed_ms, cutoff_ms);
            }
            closed_ms = Some(segment.created_ms);
        }
        segments
    }

    fn newest_timestamp(
        self: &Arc<Self>,
        segment: &SegmentInfo,
        closed_ms: Option<i64>,
        cutoff_ms: i64,
    ) -> i64 {
        // No record is newer than the end of its segment, unless its producer's clock is ahead.
        if segment.max_timestamp >= 0 && closed_ms.is_some_and(|closed| closed < cutoff_ms) {
            return segment.max_timestamp;
        }
        match (self.scan(segment).max(segment.max_timestamp), closed_ms) {
            (newest @ 0.., _) => newest,
            (_, Some(closed_ms)) => closed_ms,
            (_, None) => {
                // The time of the last append is not kept, so the segment ends now.
                self.roll();
                i64::MAX
            }
        }
    }

    /// The largest timestamp of the segment's batches that may not have one in their header.
    fn scan(self: &Arc<Self>, segment: &SegmentInfo) -> i64 {
        let SegmentInfo { base_offset, .. } = *segment;
        let (mut scan, end_offset) = {
            let inner = &mut *self.inner.lock();
            let (generation, start, unset) =
                (inner.generation, inner.local_start, &mut inner.unset);
            unset.scans.retain(|scan| scan.generation == generation && scan.base_offset >= start);
            let known = unset.scans.iter().position(|scan| scan.base_offset == base_offset);
            let new = Scan { generation, base_offset, end_offset: base_offset, newest: -1 };
            let end_offset = segment.end_offset.min(unset.end_offset);
            (known.map_or(new, |at| unset.scans.swap_remove(at)), end_offset)
        };
        for read in self.batches(scan.end_offset, end_offset) {
            match read {
                Ok(bytes) => {
                    let records = Records::from(bytes);
                    let times = records.batches().flatten().map(|batch| batch.max_timestamp());
                    scan.newest = times.fold(scan.newest, i64::max);
                }
                // Damage must not keep a segment forever.
                Err(ReadError::Damaged { .. }) if end_offset <= self.durable_end_offset() => {}
                Err(_) => return i64::MAX,
            }
        }
        if end_offset > base_offset {
            self.inner.lock().unset.scans.push(Scan { end_offset, ..scan });
        }
        scan.newest
    }
}
