//! Blocking work on a bounded number of threads.

use std::sync::Arc;

use strandline_supervisor::host::spawn_blocking;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Compressing more bytes would hold up the other connections of a thread for over a millisecond.
pub const INLINE_BYTES_MAX: usize = 256 << 10;

/// Runs blocking work on a bounded number of threads.
#[derive(Debug, Clone)]
pub struct Blocking {
    permits: Arc<Semaphore>,
    threads: usize,
    /// The threads that one tenant may use.
    share: Option<Arc<Semaphore>>,
}

impl Blocking {
    /// At most `threads` at once.
    pub fn new(threads: usize) -> Self {
        Self { permits: Arc::new(Semaphore::new(threads.max(1))), threads, share: None }
    }

    /// The same threads for one tenant, which may use half of them at once.
    #[must_use]
    pub fn tenant_share(&self) -> Self {
        self.share_of_at_most(usize::MAX)
    }

    pub(super) fn share_of_at_most(&self, threads: usize) -> Self {
        let share = Semaphore::new((self.threads / 2).min(threads).max(1));
        Self { share: Some(Arc::new(share)), ..self.clone() }
    }

    /// Waits for a thread of the share, if this is one.
    pub(super) async fn turn(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(self.share.as_ref()?).acquire_owned().await.ok()
    }

    /// Runs `work` when a thread is free. `None` if it panicked, or the process stops. The work continues
    /// if the caller stops waiting.
    pub async fn run<T, F>(&self, work: F) -> Option<T>
    where
        T: Send + 'static,
        F: FnOnce() -> T + Send + 'static,
    {
        self.thread(self.turn().await).await?.run(work).await
    }

    /// As [`Self::run`], for work on `bytes` that only computes. Short work stays on the caller's
    /// thread, because handing it over takes about as long, but it still counts in a tenant's share.
    pub async fn compute<T, F>(&self, bytes: usize, work: F) -> Option<T>
    where
        T: Send + 'static,
        F: FnOnce() -> T + Send + 'static,
    {
        let turn = self.turn().await;
        if bytes <= INLINE_BYTES_MAX {
            Some(work())
        } else {
            self.thread(turn).await?.run(work).await
        }
    }

    /// Waits for one of all threads.
    pub(super) async fn thread(&self, turn: Option<OwnedSemaphorePermit>) -> Option<Thread> {
        let permit = Arc::clone(&self.permits).acquire_owned().await.ok()?;
        Some(Thread { _permit: permit, _turn: turn })
    }
}

/// The right to run one piece of work.
pub(super) struct Thread {
    _permit: OwnedSemaphorePermit,
    _turn: Option<OwnedSemaphorePermit>,
}

impl Thread {
    pub(super) async fn run<T, F>(self, work: F) -> Option<T>
    where
        T: Send + 'static,
        F: FnOnce() -> T + Send + 'static,
    {
        let running = spawn_blocking(move || {
            let _held = self;
            work()
        });
        running.await.ok()
    }
}
