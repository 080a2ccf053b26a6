//! What a broker asks of its operating system besides I/O: threads, and the end of its process.
//!
//! A simulation runs several brokers on one thread, so it [takes the place](simulate) of the
//! operating system here. Clippy forbids the other ways to start threads or to exit.

#![expect(clippy::disallowed_methods, reason = "this is where threads and exits come from")]

use std::any::Any;
use std::cell::Cell;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use std::{io, thread};

use tokio::task::{JoinError, JoinHandle};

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

/// The result of blocking work, which continues if this is dropped.
#[derive(Debug)]
pub struct BlockingTask<T>(JoinHandle<Box<dyn Any + Send>>, PhantomData<fn() -> T>);

impl<T: 'static> Future for BlockingTask<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let polled = Pin::new(&mut self.0).poll(context);
        polled.map_ok(|result| *result.downcast().expect("the work has returned this type"))
    }
}

/// Runs `work` on a thread that may block. In a simulation it runs in a task after a delay, so it
/// must not wait for another task.
pub fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> BlockingTask<T> {
    BlockingTask(spawn_boxed(Box::new(move || Box::new(work()))), PhantomData)
}

/// It is not generic, because tokio's code for a task takes long to compile.
fn spawn_boxed(
    work: Box<dyn FnOnce() -> Box<dyn Any + Send> + Send>,
) -> JoinHandle<Box<dyn Any + Send>> {
    let Some(delay) = SIMULATED.get().map(SimulatedHost::blocking_time) else {
        return tokio::task::spawn_blocking(work);
    };
    spawn_owned(async move {
        tokio::time::sleep(delay).await;
        work()
    })
}

/// Runs file operations with [`spawn_blocking`].
///
/// # Errors
/// Those of `work`, or if the runtime stops first.
pub async fn file_io<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    spawn_blocking(work).await?
}

/// Runs `work` on a new thread, which nobody joins. In a simulation it runs before this returns.
///
/// # Errors
/// If the thread cannot be started.
pub fn spawn_thread(name: &str, work: impl FnOnce() + Send + 'static) -> io::Result<()> {
    if SIMULATED.get().is_some() {
        work();
        return Ok(());
    }
    thread::Builder::new().name(name.to_owned()).spawn(work).map(drop)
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
