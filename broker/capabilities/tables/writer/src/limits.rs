//! What all tables of a writer share: turns for the work that takes memory, and a byte rate.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;

/// The time's worth of bytes that may be read at once after a pause.
const BURST: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(crate) struct Limits {
    turns: Semaphore,
    bytes_per_second: u64,
    /// When the bytes that were read so far are paid for.
    paid_at: Mutex<Instant>,
}

impl Limits {
    pub(crate) fn new(turns: usize, bytes_per_second: u64) -> Self {
        Self { turns: Semaphore::new(turns), bytes_per_second, paid_at: Mutex::new(Instant::now()) }
    }

    /// Turns are given in the order of the requests.
    pub(crate) async fn turn(&self) -> SemaphorePermit<'_> {
        self.turns.acquire().await.expect("the semaphore is never closed")
    }

    /// Waits until reading `bytes` was within the rate.
    pub(crate) async fn pay(&self, bytes: usize) {
        let (cost, now) =
            (Duration::from_secs_f64(bytes as f64 / self.bytes_per_second as f64), Instant::now());
        let wait = {
            let mut paid_at = self.paid_at.lock();
            *paid_at = (*paid_at).max(now) + cost;
            (*paid_at - now).saturating_sub(BURST)
        };
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
    }
}
