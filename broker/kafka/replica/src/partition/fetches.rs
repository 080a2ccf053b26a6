//! Tells fetches of a partition's changes.
//!
//! A fetch with a session checks only the partitions that are marked. A partition is therefore marked
//! before anybody can see its new high watermark. Waking a task takes longer, and follows after the
//! producers are completed.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::{Partition, State};
use crate::purgatory::{FetchWatcher, MarkedFetches};

impl Partition {
    /// Wakes `wait` once, when the high watermark moves or the partition is removed.
    pub fn wake_on_change(&self, wait: &Arc<impl FetchWatcher + 'static>) {
        self.fetches.lock().add(wait);
    }

    /// Makes fetches check it again.
    pub fn wake_fetches(&self) {
        let marked = self.fetches.lock().mark();
        marked.wake();
    }

    /// Shows the high watermark of `state` to readers. If it has advanced, the caller must pass the
    /// result to [`Self::high_watermark_advanced`] after it has unlocked the state.
    pub(super) fn publish_high_watermark(&self, state: &State) -> Option<MarkedFetches> {
        let high_watermark = state.replica.high_watermark();
        // A fetch that finds its mark watches again before it reads, and so waits for this lock.
        let mut fetches = (high_watermark > self.high_watermark()).then(|| self.fetches.lock());
        let marked = fetches.as_mut().map(|fetches| fetches.mark());
        self.high_watermark.store(high_watermark, Ordering::Release);
        marked
    }

    pub(super) fn high_watermark_advanced(&self, high_watermark: i64, fetches: MarkedFetches) {
        if self.log.high_watermark_advanced(high_watermark) {
            self.wake_tier();
        }
        fetches.wake();
    }
}
