//! Yielding in long computations.

use std::time::Duration;

use tokio::time::Instant;

/// How long a task computes before it yields. Small requests come many at a time, the runtime counts system
/// calls only, and a request passes through several threads and may wait in the queue of each.
pub const TIME_SLICE: Duration = Duration::from_micros(50);

/// Number of entries between two checks of the clock.
const ENTRIES_PER_CLOCK_CHECK: u32 = 16;

/// Yields in loops over requests with thousands of entries.
#[derive(Debug)]
pub struct TimeSlice {
    began: Instant,
    entries: u32,
}

impl TimeSlice {
    /// A time slice that begins now.
    pub fn begin() -> Self {
        Self { began: Instant::now(), entries: 0 }
    }

    /// Counts an entry, and yields if the time slice is over.
    pub async fn step(&mut self) {
        self.entries = self.entries.wrapping_add(1);
        let is_check_due = self.entries.is_multiple_of(ENTRIES_PER_CLOCK_CHECK);
        if is_check_due && self.began.elapsed() >= TIME_SLICE {
            yield_now().await;
            self.began = Instant::now();
        }
    }
}

/// Yields to other tasks and to other threads: with all processors busy the journal's writer would wait for
/// the end of this thread's time slice in the kernel, some milliseconds.
pub async fn yield_now() {
    strandline_protocol::yield_thread();
    tokio::task::yield_now().await;
}
