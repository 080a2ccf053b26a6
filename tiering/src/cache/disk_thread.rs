//! The thread on which foyer does everything that involves the disk.
//!
//! foyer 0.22.6 only logs a failed write, continues with an invalid state, and soon panics. Its
//! interface offers no way to see or intercept that error. On this thread, the first error that
//! foyer logs therefore stops all its tasks, and a panic does not terminate the process.

use std::sync::Arc;
use std::{fmt, io};

use foyer::Device;
use strandline_protocol::panics;
use strandline_supervisor::host::spawn_thread;
use tokio::runtime::{Builder, Handle};
use tokio::sync::mpsc;
use tokio_util::sync::{CancellationToken, DropGuard};
use tracing::field::Field;
use tracing::level_filters::LevelFilter;
use tracing::{Event, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::{Context, SubscriberExt as _};

/// Stops the thread when it is dropped.
#[derive(Debug)]
pub(super) struct DiskThread {
    pub(super) runtime: Handle,
    failures: mpsc::Sender<String>,
    _stop: DropGuard,
}

impl DiskThread {
    /// Starts a thread for the tasks that use `device`. At the first failure, it stops running them
    /// and calls `on_failure` with the cause.
    pub(super) fn start(
        device: Arc<dyn Device>,
        on_failure: impl FnOnce(String) + Send + 'static,
    ) -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_time().build()?;
        let stop = CancellationToken::new();
        let (failures, mut causes) = mpsc::channel(1);
        let errors = Errors(failures.clone());
        let _stop = stop.clone().drop_guard();
        let thread = Self { runtime: runtime.handle().clone(), failures, _stop };
        spawn_thread("chunk-cache", move || {
            let subscriber = tracing_subscriber::registry().with(errors).with(LevelFilter::ERROR);
            let run = || runtime.block_on(stop.run_until_cancelled(causes.recv())).flatten();
            let cause = tracing::subscriber::with_default(subscriber, || panics::contain(run));
            if let Some(cause) = cause.flatten() {
                on_failure(cause);
            }
            // Dropping the runtime waits for running reads and writes. They only know the number of
            // a descriptor, which would belong to another file if the device closed it earlier.
            panics::contain(|| drop(runtime));
            drop(device);
        })?;
        Ok(thread)
    }

    /// Reports a failure that foyer does not notice.
    pub(super) fn fail(&self, cause: String) {
        let _ = self.failures.try_send(cause);
    }
}

/// Sends the text of the errors that are logged. The panic hook logs one too.
struct Errors(mpsc::Sender<String>);

impl<S: Subscriber> Layer<S> for Errors {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut text = String::new();
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            // foyer has the cause in the field `e`.
            if field.name() == "e" || text.is_empty() {
                text = format!("{value:?}");
            }
        });
        // Operators see this text, and a backtrace tells them nothing.
        let words: Vec<_> = text.split_whitespace().take_while(|it| *it != "Backtrace:").collect();
        let _ = self.0.try_send(words.join(" "));
    }
}

#[cfg(test)]
mod tests {
    use foyer::{DeviceBuilder as _, NoopDeviceBuilder};
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn a_logged_error_stops_all_tasks_and_is_reported() {
        let (sender, failure) = oneshot::channel();
        let device = NoopDeviceBuilder::default().build().unwrap();
        let thread = DiskThread::start(device, |error| sender.send(error).unwrap()).unwrap();
        let waiting = thread.runtime.spawn(std::future::pending::<()>());
        thread.runtime.spawn(async {
            tracing::warn!("harmless");
            tracing::error!(id = 1, e = %"Input/output\nerror\nBacktrace: none", "flush data error");
        });
        assert_eq!(failure.await.unwrap(), "Input/output error");
        assert!(waiting.await.unwrap_err().is_cancelled());
    }
}
