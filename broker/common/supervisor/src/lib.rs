//! Runs the background work of a broker, knows how each job is doing, and stops the jobs in order.
//!
//! A job that can fail is declared with a [`JobSpec`], and reports each attempt to its [`Job`]. The
//! health report then shows it when it keeps failing or hangs, without further code:
//!
//! ```text
//! supervisor.spawn_job(SPEC, |job| async move {
//!     loop {
//!         job.pause(interval).await;
//!         job.attempt(pass()).await;
//!     }
//! });
//! ```
//!
//! Work that only waits for requests or events uses [`Supervisor::spawn`]. Clippy forbids
//! `tokio::spawn`; a task that is part of a request or a connection uses [`spawn_owned`].

mod backoff;
pub mod host;
mod job;
mod supervisor;

pub use backoff::Backoff;
pub use job::{Job, JobSpec, JobStatus, Trouble};
pub use supervisor::{Phase, Supervisor};
use tokio::task::JoinHandle;

/// Starts a task that needs no supervisor, because it ends with what has started it: a request, a
/// connection, a job, or a runtime of its own.
#[expect(clippy::disallowed_methods, reason = "this is the declared exception")]
#[track_caller]
pub fn spawn_owned<F>(task: F) -> JoinHandle<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send,
{
    tokio::spawn(task)
}
