//! Counters that only grow.

use std::sync::atomic::{AtomicU64, Ordering};

/// What the journal did since it was opened.
#[derive(Debug, Default)]
pub(crate) struct Counters {
    pub(crate) groups: AtomicU64,
    pub(crate) last_write_micros: AtomicU64,
    pub(crate) longest_write_micros: AtomicU64,
    pub(crate) bytes_written: AtomicU64,
    pub(crate) bytes_acknowledged: AtomicU64,
    pub(crate) bytes_copied: AtomicU64,
    pub(crate) files_recycled: AtomicU64,
    pub(crate) tail_hits: AtomicU64,
    pub(crate) disk_reads: AtomicU64,
}

impl Counters {
    pub(crate) fn add(counter: &AtomicU64, n: u64) {
        let _ = counter.fetch_add(n, Ordering::Relaxed);
    }
}
