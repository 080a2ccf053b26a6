//! Replaces a range of a log with its compacted copy.

use parking_lot::MutexGuard;

use super::extents::Extent;
use super::log::{Inner, PartitionLog};
use super::producers::{AbortedTransaction, ProducerState};
use super::state_records::{SegmentStart, SegmentSummary};
use crate::error::ReadError;
use crate::format::run::Run;

/// What is to be known of a log before a part of it is compacted.
#[derive(Clone, Debug)]
pub(crate) struct CompactionScope {
    /// One past the last offset that was compacted already.
    pub(crate) clean_end: i64,
    /// Where the pass may end.
    pub(crate) end: i64,
    /// Where segments start.
    pub(crate) borders: Vec<i64>,
    /// Changes when the log is cut or emptied.
    pub(crate) generation: u64,
}

/// How much of a log is compacted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Dirtiness {
    /// First offset that may not be compacted yet.
    pub end_offset: i64,
    /// One past the last offset that was compacted.
    pub clean_end_offset: i64,
    /// Bytes that were compacted before.
    pub clean_bytes: u64,
    /// Bytes that can be compacted.
    pub dirty_bytes: u64,
    /// Oldest time at which a segment with dirty data was begun, ms since 1970.
    pub dirty_since_ms: Option<i64>,
}

impl Dirtiness {
    /// The dirty part of what can be compacted, 0 to 1.
    #[must_use]
    #[expect(clippy::cast_precision_loss, reason = "a ratio")]
    pub fn ratio(&self) -> f64 {
        let all = self.clean_bytes + self.dirty_bytes;
        if all == 0 { 0.0 } else { self.dirty_bytes as f64 / all as f64 }
    }
}

impl PartitionLog {
    /// How much there is to compact below the high watermark. The active segment never is, nor one with a record
    /// younger than `lag_ms`.
    #[must_use]
    pub fn dirtiness(&self, high_watermark: i64, lag_ms: i64) -> Dirtiness {
        let now = self.core.store.now_ms();
        let mut inner = self.inner.lock();
        let inner = &mut *inner;
        self.roll_if_old(inner, now);
        let stable = inner.stable_at(high_watermark.min(inner.durable_end));
        let is_young = |s: &SegmentSummary| lag_ms > 0 && s.max_timestamp > now - lag_ms;
        let mut sealed = inner.segments.iter().rev().skip(1).rev();
        let young = sealed.find(|s| is_young(s)).map(|s| s.base_offset);
        let active = inner.segments.last().map_or(inner.log_end, |s| s.base_offset);
        let end_offset = young.unwrap_or(active).min(active).min(stable);
        let clean_end = inner.clean_end.clamp(inner.local_start, end_offset.max(inner.local_start));
        let dirty = inner.segments.windows(2).find(|s| s[1].base_offset > clean_end);
        Dirtiness {
            end_offset,
            clean_end_offset: clean_end,
            clean_bytes: inner.bytes_in(inner.local_start, clean_end),
            // The estimate omits a run that the log start cuts.
            dirty_bytes: inner.bytes_in(clean_end, end_offset).max((clean_end < end_offset).into()),
            dirty_since_ms: dirty.map(|s| s[0].created_ms).filter(|_| clean_end < end_offset),
        }
    }

    /// Examines the log before a pass that may go up to `end`.
    pub(crate) fn compaction_scope(&self, end: i64) -> CompactionScope {
        let inner = self.inner.lock();
        CompactionScope {
            clean_end: inner.clean_end(),
            end: inner.run_at(end).map_or(end, |run| run.base_offset),
            borders: inner.segments.iter().map(|s| s.base_offset).collect(),
            generation: inner.generation,
        }
    }

    /// Bytes of batches in a range, about.
    #[must_use]
    pub fn bytes_between(&self, start: i64, end: i64) -> u64 {
        self.inner.lock().bytes_in(start, end)
    }

    /// Where a compacted part may end at or above `offset`: not within a run of the open file, which is kept as a
    /// whole.
    pub(crate) fn run_border(&self, offset: i64) -> i64 {
        self.inner.lock().run_at(offset).map_or(offset, Run::end_offset)
    }

    /// Producers that are still in use, as they are at an offset. Blocks.
    pub(crate) fn live_producers(&self, end: i64) -> Result<Vec<ProducerState>, ReadError> {
        let mut live = self.replay_producers(end)?.states();
        let inner = self.inner.lock();
        let table = inner.producers.as_ref();
        live.retain(|state| table.is_some_and(|table| table.get(state.producer_id).is_some()));
        Ok(live)
    }

    /// Keeps the log from being cut or emptied.
    pub(crate) fn hold_generation(&self) -> MutexGuard<'_, ()> {
        self.generation_lock.lock()
    }

    /// Whether the log was not cut or emptied since.
    pub(crate) fn has_generation(&self, generation: u64) -> bool {
        let inner = self.inner.lock();
        inner.generation == generation && !inner.deleted
    }

    /// The segments once `runs` are in the place of everything below `end`: small ones are joined. Answers also the
    /// starts that the file of the runs has to tell.
    pub(crate) fn segments_with(
        &self,
        end: i64,
        runs: &[Run],
    ) -> (Vec<SegmentSummary>, Vec<SegmentStart>) {
        let inner = self.inner.lock();
        let segments = inner.segments_with(end, runs);
        let from = runs.first().map_or(end, |run| run.base_offset);
        let pairs = segments.windows(2).map(|pair| SegmentStart {
            base_offset: pair[1].base_offset,
            created_ms: pair[1].created_ms,
            previous: pair[0],
        });
        let told = pairs.filter(|s| s.base_offset > from && s.base_offset <= end).collect();
        (segments, told)
    }

    /// Puts `copy`, a compacted file, in the place of everything that the log has in its range. The caller holds the
    /// generation.
    pub(crate) fn replace(
        &self,
        copy: Extent,
        runs: &[Run],
        aborted: &[AbortedTransaction],
        clean_end: i64,
    ) {
        let mut inner = self.inner.lock();
        let inner = &mut *inner;
        debug_assert!(copy.end_offset <= inner.durable_end, "I2: compaction undoes a truncation");
        if let Some(copy) = self.replace_extents(inner, copy) {
            inner.aborted.replace(copy.base_offset, copy.end_offset, aborted);
            inner.segments = inner.segments_with(copy.end_offset, runs);
            inner.clean_end = inner.clean_end.max(clean_end);
        }
    }

    /// Puts `patch` in the place of a damaged range. The caller holds the generation.
    pub(crate) fn replace_damaged(&self, patch: Extent, aborted: &[AbortedTransaction]) {
        let mut inner = self.inner.lock();
        if let Some(patch) = self.replace_extents(&mut inner, patch) {
            inner.aborted.replace(patch.base_offset, patch.end_offset, aborted);
        }
    }

    /// The newest timestamp in the segment that holds an offset, or when it was begun.
    pub(crate) fn newest_timestamp_in(&self, offset: i64) -> i64 {
        let inner = self.inner.lock();
        let segment = inner.segments.iter().rfind(|segment| segment.base_offset <= offset);
        segment.map_or(-1, |segment| match segment.max_timestamp {
            timestamp if timestamp >= 0 => timestamp,
            _ => segment.created_ms,
        })
    }

    /// Answers what is left of `copy`: the start may have moved meanwhile.
    fn replace_extents(&self, inner: &mut Inner, copy: Extent) -> Option<Extent> {
        let files = &self.core.store.files;
        let count = |extent: &Extent, sign: i64| {
            let bytes = i64::try_from(extent.bytes).unwrap_or(i64::MAX);
            files.count(extent.file, if sign > 0 { 1 } else { -1 }, sign * bytes);
        };
        let copy = copy.cut(inner.local_start, i64::MAX).filter(|_| !inner.deleted)?;
        let before = std::mem::take(&mut inner.extents);
        for extent in &before {
            inner.extents.extend(extent.cut(i64::MIN, copy.base_offset));
            inner.extents.extend(extent.cut(copy.end_offset, i64::MAX));
        }
        inner.extents.push(copy);
        inner.extents.sort_by_key(|extent| extent.base_offset);
        inner.extents.shrink_to_fit();
        // In this order: a file that is empty for a moment is recycled.
        inner.extents.iter().for_each(|extent| count(extent, 1));
        before.iter().for_each(|extent| count(extent, -1));
        // The first run may begin below the log, and so below every copy.
        let start = inner.local_start;
        let is_left = |run: &Run| {
            run.end_offset() > copy.end_offset || run.base_offset.max(start) < copy.base_offset
        };
        inner.open_runs.retain(is_left);
        debug_assert!(
            inner.open_runs.first().is_none_or(|run| run.end_offset() > copy.end_offset),
            "a run of the open file lies below a sealed copy"
        );
        Some(copy)
    }
}

impl Inner {
    pub(super) fn clean_end(&self) -> i64 {
        self.clean_end.max(self.local_start)
    }

    /// The run of the open file that an offset lies in, not at its borders.
    fn run_at(&self, offset: i64) -> Option<&Run> {
        self.open_runs.iter().find(|run| run.base_offset < offset && offset < run.end_offset())
    }

    /// Bytes of batches in a range; an estimate where it cuts what is in one file.
    pub(super) fn bytes_in(&self, start: i64, end: i64) -> u64 {
        let sealed = self.extents.iter().filter_map(|e| e.cut(start, end)).map(|e| e.bytes);
        let open = self.open_runs.iter();
        let open = open.filter(|run| (start..end).contains(&run.base_offset));
        sealed.sum::<u64>() + open.map(|run| u64::from(run.length)).sum::<u64>()
    }

    fn segments_with(&self, end: i64, runs: &[Run]) -> Vec<SegmentSummary> {
        let mut segments: Vec<SegmentSummary> = Vec::with_capacity(self.segments.len());
        // Whether the last one may be joined with the next.
        let mut is_inside = false;
        for (i, old) in self.segments.iter().enumerate() {
            let next = self.segments.get(i + 1).map_or(i64::MAX, |next| next.base_offset);
            let mut segment = *old;
            if old.base_offset < end {
                let inside = runs.iter();
                let inside =
                    inside.filter(|run| (old.base_offset..next).contains(&run.base_offset));
                segment.bytes = inside.clone().map(|run| u64::from(run.length)).sum::<u64>()
                    + self.bytes_in(end.max(old.base_offset), next);
                if next <= end {
                    segment.max_timestamp = inside.map(|run| run.max_timestamp).max().unwrap_or(-1);
                }
            }
            match segments.last_mut() {
                Some(last)
                    if is_inside
                        && next <= end
                        && last.bytes + segment.bytes <= self.options.segment_bytes =>
                {
                    last.bytes += segment.bytes;
                    last.max_timestamp = last.max_timestamp.max(segment.max_timestamp);
                }
                _ => segments.push(segment),
            }
            is_inside = next <= end;
        }
        segments
    }
}
