//! Wakes tasks from a thread outside of the runtime.
//!
//! A task that such a thread wakes directly goes to the runtime's shared queue. That wakes one
//! worker, which wakes a second one when it finds the task. A byte in a pipe wakes only the worker
//! that waits for I/O, and that worker runs the task itself.

use std::fs::File;
use std::io::{self, Write as _};
use std::sync::OnceLock;
use std::task::Waker;

use parking_lot::Mutex;
use tokio::io::AsyncReadExt as _;
use tokio::net::unix::pipe;
use tokio::runtime::Handle;

/// Wakes tasks through the runtime's I/O driver while [`Self::run`] is running, and else directly.
#[derive(Debug, Default)]
pub struct WakeRelay {
    /// `None` unless the relay is running.
    waiting: Mutex<Option<Vec<Waker>>>,
    pipe: OnceLock<File>,
}

/// Ends the relay when it is dropped.
struct Running<'a>(&'a WakeRelay);

impl WakeRelay {
    pub fn wake(&self, waker: Waker) {
        let Some(mut pipe) = self.pipe.get().filter(|_| Handle::try_current().is_err()) else {
            return waker.wake();
        };
        let mut guard = self.waiting.lock();
        let Some(waiting) = guard.as_mut() else { return waker.wake() };
        waiting.push(waker);
        let is_first = waiting.len() == 1;
        drop(guard);
        if is_first {
            // A full pipe wakes its reader anyway, and a closed one means that all were woken.
            let _ = pipe.write(&[0]);
        }
    }

    /// Runs until it is dropped. Only the first call has an effect.
    pub async fn run(&self) {
        if let Err(error) = self.relay().await {
            tracing::warn!(%error, "cannot use a pipe to wake tasks; small writes cost more CPU time");
        }
    }

    async fn relay(&self) -> io::Result<()> {
        let (sender, mut receiver) = pipe::pipe()?;
        if self.pipe.set(sender.into_nonblocking_fd()?.into()).is_err() {
            return Ok(());
        }
        let (_running, mut woken) = (Running(self), Vec::new());
        *self.waiting.lock() = Some(Vec::new());
        while receiver.read(&mut [0; 64]).await? > 0 {
            if let Some(waiting) = self.waiting.lock().as_mut() {
                std::mem::swap(waiting, &mut woken);
            }
            woken.drain(..).for_each(Waker::wake);
        }
        Ok(())
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        let waiting = self.0.waiting.lock().take();
        waiting.into_iter().flatten().for_each(Waker::wake);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::task::{Context, Wake};

    use super::*;

    #[derive(Default)]
    struct Count(AtomicUsize);

    impl Wake for Count {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    #[tokio::test]
    #[expect(clippy::disallowed_methods, reason = "this test runs in real time")]
    async fn no_task_is_left_asleep_before_during_or_after_the_relay() {
        let (relay, count) = (WakeRelay::default(), Arc::new(Count::default()));
        let woken = || count.0.load(Ordering::Relaxed);
        let wake_from_outside = || {
            let waker = Waker::from(Arc::clone(&count));
            std::thread::scope(|scope| drop(scope.spawn(|| relay.wake(waker))));
        };
        wake_from_outside();
        assert_eq!(woken(), 1);

        let mut running = Box::pin(relay.run());
        let mut poll = || running.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        assert!(poll().is_pending());
        wake_from_outside();
        wake_from_outside();
        assert_eq!(woken(), 1);
        while woken() < 3 {
            tokio::task::yield_now().await;
            assert!(poll().is_pending());
        }

        wake_from_outside();
        drop(running);
        assert_eq!(woken(), 4);
        wake_from_outside();
        assert_eq!(woken(), 5);
    }
}
