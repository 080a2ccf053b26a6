//! Finds what has expired in the history of a partition. A merged object expires part by part, as
//! its sources would have.

use std::ops::Range;

use strandline_protocol::TopicPartition;

use super::Tier;
use crate::error::TierError;
use crate::format::{MergedPart, SegmentEntry};
use crate::retention::{RetainedSegment, RetentionScan, RetentionSettings};

/// The oldest live part of a partition, so that retention reads no page until that part expires or
/// the manifest changes.
#[derive(Debug, Clone, Copy)]
pub(super) struct OldestPart {
    /// The version of the manifest, and the log start.
    state: (i64, i64),
    part: RetainedSegment,
    /// The live bytes of the manifest.
    tiered_bytes: u64,
}

impl Tier {
    /// The offset that the log start should advance to by `retention.*`; `None` if nothing expires.
    /// Scans the tiered segments, oldest first, and then the `local` ones, the active one last.
    /// Only data between log start and log end counts, not objects that await deletion in the
    /// store. Without `now_ms` nothing expires by time, and nothing above `limit_offset` expires.
    ///
    /// # Errors
    /// `Store` or `Corrupt` if a manifest page cannot be read.
    pub async fn start_after_retention(
        &self,
        tp: TopicPartition,
        settings: &RetentionSettings,
        now_ms: Option<i64>,
        limit_offset: i64,
        local: &[RetainedSegment],
    ) -> Result<Option<i64>, TierError> {
        let manifests = self.reader.manifests();
        let manifest = manifests.manifest(tp)?;
        let (tiered_end, log_start) = (manifest.tiered_end_offset, manifest.log_start_offset);
        let local = local.iter().filter(|segment| segment.end_offset > tiered_end.max(log_start));
        let local: Vec<_> = local.map(|segment| segment.above(tiered_end)).collect();
        let local_bytes: u64 = local.iter().map(|segment| segment.size_bytes).sum();
        let (_, mut tiered_bytes) = manifest.totals();
        let scan = |tiered_bytes| {
            RetentionScan::total(settings, tiered_bytes + local_bytes, now_ms, limit_offset)
        };
        if scan(tiered_bytes).keeps_everything() {
            return Ok(None);
        }
        let state = (manifest.version, log_start);
        let known = self.oldest_parts.lock().get(&tp).copied().filter(|it| it.state == state);
        if known.is_some_and(|known| !scan(known.tiered_bytes).expires(&known.part)) {
            return Ok(None);
        }
        let mut discount =
            |bytes: i64| tiered_bytes = tiered_bytes.saturating_sub(bytes.unsigned_abs());
        let mut next = manifest.start_offset().unwrap_or(tiered_end);
        if let Some(root) = &manifest.root
            && root.end_offset <= log_start
        {
            // No need for its pages, which may be gone.
            discount(root.data_bytes);
            next = root.end_offset;
        }
        while let Some(entry) = manifests.entry_at(&manifest, next).await? {
            if entry.end_offset > log_start {
                if entry.has_parts_to_delete(log_start) {
                    let live = self.live_parts(tp, &entry, log_start).await?;
                    let live: i64 = live.iter().map(|part| part.data_bytes).sum();
                    discount((entry.live_bytes() - live).max(0));
                }
                break;
            }
            discount(entry.live_bytes());
            next = entry.end_offset;
        }
        let (mut scan, mut start) = (scan(tiered_bytes), None);
        while let Some(entry) = manifests.entry_at(&manifest, next).await? {
            let first = entry.next_part().retained(next);
            if first.end_offset > log_start && !scan.clone().expires(&first) {
                if start.is_none() {
                    let oldest = OldestPart { state, part: first, tiered_bytes };
                    self.oldest_parts.lock().insert(tp, oldest);
                }
                return Ok(start);
            }
            for part in self.live_parts(tp, &entry, log_start).await? {
                let mut retained = part.retained(next);
                if let Some(cutoff_ms) = scan.expires_only_by_time(&retained) {
                    let live = retained.above(log_start.min(retained.end_offset - 1));
                    retained.max_timestamp =
                        self.newest_timestamp(tp, &entry, live, cutoff_ms).await?;
                }
                if !scan.expires(&retained) {
                    return Ok(start);
                }
                next = part.end_offset;
                start = Some(next);
            }
        }
        Ok(crate::retention::start_after_retention(scan, local).or(start))
    }

    /// The tiered segments among `offsets`, or the parts of merged ones, each with its earliest
    /// timestamp.
    ///
    /// # Errors
    /// `Store` or `Corrupt` if a manifest page cannot be read.
    pub async fn parts_within(
        &self,
        tp: TopicPartition,
        offsets: Range<i64>,
    ) -> Result<Vec<(i64, RetainedSegment)>, TierError> {
        let manifests = self.reader.manifests();
        let manifest = manifests.manifest(tp)?;
        let (mut next, mut found) = (offsets.start.max(manifest.first_offset()), Vec::new());
        while next < offsets.end
            && let Some(entry) = manifests.entry_at(&manifest, next).await?
        {
            let is_whole = next == entry.base_offset && entry.end_offset <= offsets.end;
            let parts = match is_whole {
                true => vec![entry.as_part()],
                false => self.live_parts(tp, &entry, next).await?,
            };
            for part in parts.iter().filter(|part| part.end_offset <= offsets.end) {
                let is_first = next == entry.base_offset && entry.min_timestamp >= 0;
                let earliest = if is_first { entry.min_timestamp } else { part.timestamp };
                found.push((earliest, part.retained(next)));
                next = part.end_offset;
            }
            next = entry.end_offset;
        }
        Ok(found)
    }

    /// The parts of an object that end above the log start, and at least one. Without a readable
    /// footer the object is one part.
    async fn live_parts(
        &self,
        tp: TopicPartition,
        entry: &SegmentEntry,
        log_start: i64,
    ) -> Result<Vec<MergedPart>, TierError> {
        let mut parts = Vec::new();
        if entry.merge_state().is_some() {
            match self.reader.footers().open(tp, entry).await {
                Err(error) if error.is_unreadable() => {}
                object => parts.clone_from(&object?.footer.record().parts),
            }
        }
        parts.retain(|part| part.end_offset > log_start);
        if parts.is_empty() {
            parts.push(entry.as_part());
        }
        Ok(parts)
    }
}
