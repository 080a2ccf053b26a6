//! Metrics of compaction.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use strandline_log::compaction::Compacted;
use strandline_metrics::{MetricsSource, Sample};

use super::compactor::Place;

#[derive(Debug, Default)]
pub(super) struct CompactionMetrics {
    /// Largest dirty ratio of each [`Place`], in millionths.
    dirty_millionths: [AtomicU64; 2],
    last_run_ms: AtomicI64,
    finished: AtomicU64,
    failed: AtomicU64,
    milliseconds: AtomicU64,
    read_bytes: AtomicU64,
    saved_bytes: AtomicU64,
}

impl CompactionMetrics {
    pub(super) fn dirty(&self, place: Place, ratio: f64) {
        let millionths = (ratio.clamp(0.0, 1.0) * 1e6).round();
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "clamped")]
        self.dirty_millionths[place as usize].store(millionths as u64, Ordering::Relaxed);
    }

    pub(super) fn finished(&self, compacted: &Compacted, now_ms: i64, took: Duration) {
        let add = |counter: &AtomicU64, n: u64| {
            counter.fetch_add(n, Ordering::Relaxed);
        };
        self.last_run_ms.store(now_ms, Ordering::Relaxed);
        add(&self.finished, 1);
        add(&self.milliseconds, u64::try_from(took.as_millis()).unwrap_or(0));
        add(&self.read_bytes, compacted.bytes_before);
        add(&self.saved_bytes, compacted.bytes_before.saturating_sub(compacted.bytes_after));
    }

    pub(super) fn failed(&self) {
        self.failed.fetch_add(1, Ordering::Relaxed);
    }
}

impl MetricsSource for CompactionMetrics {
    fn read(&self, samples: &mut Vec<Sample>) {
        let get = |value: &AtomicU64| value.load(Ordering::Relaxed) as f64;
        let last_run = self.last_run_ms.load(Ordering::Relaxed) as f64 / 1e3;
        let dirty = self.dirty_millionths.iter().map(get).fold(0.0, f64::max);
        samples.push(Sample::plain("compaction_dirty_ratio", dirty / 1e6));
        samples.push(Sample::plain("compaction_last_run_timestamp_seconds", last_run));
        samples.push(Sample::labelled("compaction_runs", "finished", get(&self.finished)));
        samples.push(Sample::labelled("compaction_runs", "failed", get(&self.failed)));
        samples.push(Sample::plain("compaction_seconds", get(&self.milliseconds) / 1e3));
        samples.push(Sample::plain("compaction_read_bytes", get(&self.read_bytes)));
        samples.push(Sample::plain("compaction_saved_bytes", get(&self.saved_bytes)));
    }
}
