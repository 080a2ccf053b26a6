//! A condition that threads wait for.

use std::time::Duration;

use parking_lot::{Condvar, Mutex};

/// Counts the occurrences of an event, and wakes the threads that wait for the next one.
#[derive(Debug, Default)]
pub(crate) struct Signal {
    count: Mutex<u64>,
    changed: Condvar,
}

impl Signal {
    pub(crate) fn notify(&self) {
        *self.count.lock() += 1;
        let _ = self.changed.notify_all();
    }

    /// How often it was signalled so far.
    pub(crate) fn count(&self) -> u64 {
        *self.count.lock()
    }

    pub(crate) fn wait_until(&self, done: impl Fn() -> bool) {
        loop {
            let before = self.count();
            if done() {
                return;
            }
            let mut count = self.count.lock();
            while *count == before {
                self.changed.wait(&mut count);
            }
        }
    }

    /// Waits for a signal after the `seen`-th, or the timeout.
    pub(crate) fn wait_for(&self, seen: u64, timeout: Duration) {
        let mut count = self.count.lock();
        if *count == seen {
            let _ = self.changed.wait_for(&mut count, timeout);
        }
    }
}
