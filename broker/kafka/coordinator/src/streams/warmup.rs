//! When a warm-up has come far enough for its task to move.

use std::time::Duration;

use super::options::StreamsOptions;

/// After this long a task moves although its warm-up has not caught up: it may never do so.
const TIMEOUT: Duration = Duration::from_secs(600);

/// What the Java client reports as the end of a task until it has read a record from each of its
/// changelogs. If one of them is empty, it never reports anything else.
pub(super) const UNKNOWN_END: i64 = i64::MAX;

/// The progress of one warm-up.
#[derive(Debug, Clone, Copy)]
pub(super) struct Warmup {
    started: Duration,
    /// When the copy last advanced by more than the acceptable lag, and the offset that it reached.
    last_advance: (Duration, i64),
}

impl Warmup {
    pub(super) fn new(now: Duration) -> Self {
        Self { started: now, last_advance: (now, 0) }
    }

    pub(super) fn note_offset(&mut self, offset: i64, options: &StreamsOptions, now: Duration) {
        if offset.saturating_sub(self.last_advance.1) > options.acceptable_lag {
            self.last_advance = (now, offset);
        }
    }

    /// Whether there is no use in waiting longer for a copy whose changelogs end at `end`.
    ///
    /// Without a known end, a copy that has stopped advancing has read all there is. Two intervals
    /// are needed to be sure of a report in between.
    pub(super) fn is_over(&self, end: i64, options: &StreamsOptions, now: Duration) -> bool {
        let is_idle = now >= self.last_advance.0 + 2 * options.task_offset_interval;
        (end == UNKNOWN_END && is_idle) || now >= self.started + TIMEOUT
    }
}
