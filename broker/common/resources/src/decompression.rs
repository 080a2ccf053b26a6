//! Decompression of batches, with its own memory and threads.

use std::sync::Arc;
use std::time::Duration;

use super::blocking::Blocking;
use super::memory::{MemoryBudget, MemoryError, Pool};

const MEMORY_TIMEOUT: Duration = Duration::from_secs(1);

/// Upper bound for the records of a batch, whatever `memory` is.
const BATCH_MAX: u64 = 100 << 20;

/// Decompresses batches on separate threads, because some take too long to share them with reads.
#[derive(Debug, Clone)]
pub struct Decompression {
    threads: Blocking,
    pool: Arc<Pool>,
}

impl Decompression {
    /// Uses at most `threads` at once, and memory of the pool of requests.
    pub fn new(threads: usize, memory: &MemoryBudget) -> Self {
        Self { threads: Blocking::new(threads), pool: Arc::clone(memory.requests()) }
    }

    /// The same for one tenant, which may use half of the threads and a quarter of the pool at once.
    #[must_use]
    pub fn tenant_share(&self) -> Self {
        let batches = self.pool.limit() / 4 / (2 * self.batch_max() as u64).max(1);
        let threads = self.threads.share_of_at_most(usize::try_from(batches).unwrap_or(1));
        Self { threads, pool: Arc::clone(&self.pool) }
    }

    /// The most bytes that one batch may take where it is worth no more, as for a lookup by time.
    pub fn batch_max(&self) -> usize {
        let eighth = (self.pool.limit() / 8).min(BATCH_MAX);
        usize::try_from(eighth).unwrap_or(usize::MAX)
    }

    /// [`Self::run_with`] the most memory that a batch can get.
    ///
    /// # Errors
    /// No memory was free in time.
    pub async fn run<T, F>(&self, work: F) -> Result<Option<T>, MemoryError>
    where
        T: Send + 'static,
        F: FnOnce() -> T + Send + 'static,
    {
        self.run_with(usize::MAX, work).await
    }

    /// Runs `work`, which needs `bytes` of memory, or else decompresses one batch into
    /// [`Self::batch_max`] bytes at a time. `None` if it panicked, or the process stops.
    ///
    /// # Errors
    /// No memory was free in time.
    pub async fn run_with<T, F>(&self, bytes: usize, work: F) -> Result<Option<T>, MemoryError>
    where
        T: Send + 'static,
        F: FnOnce() -> T + Send + 'static,
    {
        // The thread comes first, so that the work in its queue holds no memory.
        let Some(thread) = self.threads.thread(self.threads.turn().await).await else {
            return Ok(None);
        };
        // Twice: the codec's window or block plus a record that it cut, or records in one codec plus those
        // in another.
        let memory = self.pool.reserve(bytes.min(2 * self.batch_max()), MEMORY_TIMEOUT).await?;
        let running = thread.run(move || {
            let _memory = memory;
            work()
        });
        Ok(running.await)
    }
}
