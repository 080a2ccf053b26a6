//! Decides which objects are merged: pure.
//!
//! Objects form tiers by how often they were merged, and [`FAN_IN`] objects of one tier become one
//! of the next. With hourly segments these hold a day, 24 days, and 19 months.

use std::ops::Range;

use crate::format::SegmentEntry;
use crate::retention::RetentionSettings;

pub(super) const DAY_MS: i64 = 24 * 3_600_000;

/// Objects of one tier that are merged.
const FAN_IN: usize = 24;

/// Fewer objects are not worth the requests, even if no more can join them.
pub(super) const SOURCES_MIN: usize = 4;

pub(super) const SOURCES_MAX: usize = 1_000;

/// The most bytes of a merged object, and of its stored sources. A merge holds both in memory.
const BYTES_MAX: i64 = 32 << 20;

/// The most parts of a merged object, each of which takes 24 bytes of its footer.
const PARTS_MAX: i64 = 20_000;

/// An object that expires sooner than this is not worth a merge.
const LIFETIME_MIN_MS: i64 = 30 * DAY_MS;

/// What the retention of a topic allows.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    retention_ms: Option<i64>,
    bytes_max: i64,
    merges_max: i8,
    /// The longest time between the parts of an object.
    span_ms: i64,
    /// How long an object keeps deleted parts. It is longer than the span, so that ordinary
    /// retention removes the whole object before it would be rewritten.
    pub(super) deleted_ms: i64,
}

impl Limits {
    pub(super) fn of(retention: &RetentionSettings) -> Self {
        let RetentionSettings { retention_ms, retention_bytes, .. } = *retention;
        let tenth = retention_bytes.and_then(|bytes| i64::try_from(bytes / 10).ok());
        let bytes_max = tenth.map_or(BYTES_MAX, |tenth| tenth.min(BYTES_MAX));
        if retention_ms.is_none() && retention_bytes.is_none() {
            return Self {
                retention_ms,
                bytes_max,
                merges_max: 3,
                span_ms: i64::MAX,
                deleted_ms: DAY_MS,
            };
        }
        let deleted_ms = retention_ms.map_or(i64::MAX, |ms| ms / 10).min(31 * DAY_MS);
        // The third rewrite is left for the removal of deleted parts.
        Self { retention_ms, bytes_max, merges_max: 2, span_ms: deleted_ms / 4 * 3, deleted_ms }
    }

    /// Whether any object lives long enough to be merged.
    pub(super) fn allows_merging(&self) -> bool {
        self.retention_ms.is_none_or(|ms| ms > LIFETIME_MIN_MS)
    }

    /// Whether an object is worth merging.
    pub(super) fn admits(&self, entry: &SegmentEntry, now_ms: i64) -> bool {
        let age_ms = now_ms.saturating_sub(entry.next_part().timestamp);
        merges(entry) < self.merges_max
            && size(entry) < self.bytes_max / 4
            && self.retention_ms.is_none_or(|ms| ms.saturating_sub(age_ms) > LIFETIME_MIN_MS)
    }

    /// The next objects to merge among adjacent admitted ones. If they are `closed`, no others will
    /// follow them.
    pub(super) fn choose(&self, entries: &[SegmentEntry], is_closed: bool) -> Option<Range<usize>> {
        (0..self.merges_max).find_map(|tier| {
            let mut start = 0;
            while start < entries.len() {
                let end = start + self.fitting(&entries[start..], tier);
                let peers = entries[start..end].iter().filter(|it| merges(it) == tier).count();
                let can_grow = end == entries.len() && !is_closed;
                if peers >= if can_grow { FAN_IN } else { SOURCES_MIN } {
                    return Some(start..end);
                }
                start = end.max(start + 1);
            }
            None
        })
    }

    /// How many of the first objects are of `tier` or below, and fit into one.
    fn fitting(&self, entries: &[SegmentEntry], tier: i8) -> usize {
        let (mut bytes, mut parts, mut oldest, mut newest) = (0, 0, i64::MAX, 0_i64);
        let fits = |entry: &&SegmentEntry| {
            bytes += size(entry);
            parts += entry.merge_state().map_or(1, |state| i64::from(state.parts));
            oldest = oldest.min(entry.next_part().timestamp);
            newest = newest.max(entry.as_part().timestamp);
            merges(entry) <= tier
                && bytes <= self.bytes_max
                && parts <= PARTS_MAX
                && newest.saturating_sub(oldest) <= self.span_ms
        };
        entries.iter().take(SOURCES_MAX).take_while(fits).count()
    }
}

/// How often the bytes of an object were merged.
pub(super) fn merges(entry: &SegmentEntry) -> i8 {
    entry.merge_state().map_or(0, |state| state.merges)
}

/// The memory that an object takes, stored or decompressed.
pub(super) fn size(entry: &SegmentEntry) -> i64 {
    entry.data_bytes.max(entry.object_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::MergeState;

    const HOUR_MS: i64 = DAY_MS / 24;

    /// Adds an object every hour for three years, and merges whatever is due.
    fn three_years(limits: Limits, bytes: i64) -> Vec<SegmentEntry> {
        let (mut done, mut open): (Vec<SegmentEntry>, Vec<SegmentEntry>) = Default::default();
        for hour in 0..3 * 365 * 24 {
            let max_timestamp = hour * HOUR_MS;
            open.push(SegmentEntry { data_bytes: bytes, max_timestamp, ..SegmentEntry::default() });
            while let Some(range) = limits.choose(&open, false) {
                let sources = &open[range.clone()];
                let parts = |it: &SegmentEntry| it.merge_state().map_or(1, |state| state.parts);
                let merged = SegmentEntry {
                    data_bytes: sources.iter().map(|it| it.data_bytes).sum(),
                    max_timestamp: sources[sources.len() - 1].max_timestamp,
                    merged: vec![MergeState {
                        merges: sources.iter().map(merges).max().unwrap() + 1,
                        parts: sources.iter().map(parts).sum(),
                        next_timestamp: sources[0].next_part().timestamp,
                        ..MergeState::default()
                    }],
                    ..SegmentEntry::default()
                };
                open.splice(range, [merged]);
                let last = open.iter().rposition(|it| !limits.admits(it, max_timestamp));
                done.extend(open.drain(..last.map_or(0, |last| last + 1)));
            }
            assert!(done.len() + open.len() < 100, "after {hour} hours");
        }
        done.extend(open);
        done
    }

    #[test]
    fn a_quiet_partition_never_has_a_hundred_objects() {
        for bytes in [200, 1_700, 10_000] {
            let entries = three_years(Limits::of(&RetentionSettings::default()), bytes);
            assert!(entries.iter().all(|it| merges(it) <= 3 && it.data_bytes <= BYTES_MAX));
        }
    }

    #[test]
    fn with_a_retention_an_object_expires_before_its_deleted_parts_are_due() {
        let retention_ms = Some(4 * 365 * DAY_MS);
        let limits = Limits::of(&RetentionSettings { retention_ms, ..Default::default() });
        for entry in three_years(limits, 1_700) {
            assert!(merges(&entry) <= 2);
            assert!(entry.max_timestamp - entry.next_part().timestamp < limits.deleted_ms);
        }
    }
}
