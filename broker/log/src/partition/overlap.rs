//! Wakes a writer whose group is being written: when the write has ended, or when enough batches
//! wait to encode the next group ahead of it.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::signal::Signal;

/// What the writer waits on while the disk is busy.
#[derive(Debug)]
pub(crate) struct Overlap {
    signal: Signal,
    /// The backlog that wakes the writer, in bytes. Smaller appends cost no wake-up.
    wake_at: AtomicU64,
}

impl Default for Overlap {
    fn default() -> Self {
        Self { signal: Signal::default(), wake_at: AtomicU64::new(u64::MAX) }
    }
}

impl Overlap {
    /// Checks `done` after each write, and whenever the backlog is at least `bytes`.
    pub(crate) fn wait_until(&self, bytes: u64, done: impl Fn() -> bool) {
        // Relaxed is enough: after a missed append, the end of the write wakes the writer.
        self.wake_at.store(bytes, Ordering::Relaxed);
        self.signal.wait_until(done);
        self.wake_at.store(u64::MAX, Ordering::Relaxed);
    }

    /// Batches of `bytes` wait for the writer now.
    pub(crate) fn backlog_grew(&self, bytes: u64) {
        if bytes >= self.wake_at.load(Ordering::Relaxed) {
            self.signal.notify();
        }
    }

    pub(crate) fn write_ended(&self) {
        self.signal.notify();
    }
}
