//! What a broker asks of its operating system besides I/O: threads, and the end of its process.
//!
//! A simulation runs several brokers on one thread, so it [takes the place](simulate) of the
//! operating system here. Code that starts threads or exits in any other way cannot be simulated.

use std::cell::Cell;
use std::time::Duration;
use std::{io, thread};

use tokio::task::JoinHandle;

use crate::spawn_owned;

/// Answers for the simulated process whose runtime is running.
pub trait SimulatedHost {
    /// How long blocking work takes that begins now.
    fn blocking_time(&self) -> Duration;

    /// Ends the process, and unwinds the calling task.
    fn exit(&self, status: i32) -> !;
}

thread_local! {
    static SIMULATED: Cell<Option<&'static dyn SimulatedHost>> = const { Cell::new(None) };
}

/// From now on, the calling thread starts no threads and never exits.
pub fn simulate(host: &'static dyn SimulatedHost) {
    SIMULATED.set(Some(host));
}

/// Runs `work` on a thread that may block. In a simulation it runs in a task after a delay, so it
/// must not wait for another task.
#[track_caller]
pub fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> JoinHandle<T> {
    let Some(host) = SIMULATED.get() else {
        return tokio::task::spawn_blocking(work);
    };
    // As trait objects, so that this branch is not compiled again for each caller.
    let work: Box<dyn FnOnce() -> T + Send> = Box::new(work);
    run_after(host.blocking_time(), work)
}

fn run_after<T: Send + 'static>(
    delay: Duration,
    work: Box<dyn FnOnce() -> T + Send>,
) -> JoinHandle<T> {
    spawn_owned(async move {
        tokio::time::sleep(delay).await;
        work()
    })
}

/// Terminates the process immediately: no destructor runs, and nothing is flushed.
pub fn exit(status: i32) -> ! {
    match SIMULATED.get() {
        Some(host) => host.exit(status),
        None => std::process::exit(status),
    }
}

/// A thread with a runtime of its own, which has timers and no sockets.
#[derive(Debug)]
pub struct RuntimeThread(Running);

#[derive(Debug)]
enum Running {
    Thread(thread::JoinHandle<()>),
    Simulated(JoinHandle<()>),
}

impl RuntimeThread {
    /// Runs `main`. The tasks that it has started end with it, and `guard` is dropped after them.
    /// In a simulation they run on the caller's runtime, and end only with their process.
    ///
    /// # Errors
    /// If the thread cannot be started.
    pub fn spawn(
        name: &str,
        main: impl Future<Output = ()> + Send + 'static,
        guard: impl Send + 'static,
    ) -> io::Result<Self> {
        let main = Box::pin(main);
        if SIMULATED.get().is_some() {
            return Ok(Self(Running::Simulated(spawn_owned(async move {
                main.await;
                drop(guard);
            }))));
        }
        let thread = thread::Builder::new().name(name.to_owned()).spawn(move || {
            match tokio::runtime::Builder::new_current_thread().enable_time().build() {
                Ok(runtime) => runtime.block_on(main),
                Err(error) => tracing::error!(%error, "cannot start a runtime"),
            }
            drop(guard);
        })?;
        Ok(Self(Running::Thread(thread)))
    }

    /// Waits for its end. False if it has panicked.
    pub async fn join(self) -> bool {
        match self.0 {
            Running::Thread(thread) => {
                matches!(tokio::task::spawn_blocking(move || thread.join()).await, Ok(Ok(())))
            }
            Running::Simulated(task) => task.await.is_ok(),
        }
    }
}
