//! A simulated process: a runtime with a paused clock, which runs only while it is stepped.

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_protocol::clock::Clock;
use strandline_supervisor::host::SimulatedHost;
use strandline_transport::NodeId;
use tokio::runtime::{Builder, Runtime};
use tokio::task::LocalSet;
use tokio::time::Instant;

use super::faults::Faults;

/// The true wall clock when a history begins.
const FIRST_UNIX_MILLIS: i64 = 1_800_000_000_000;

thread_local! {
    /// The time between steps.
    static NOW: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    static CURRENT: RefCell<Option<Arc<Process>>> = const { RefCell::new(None) };
}

/// Virtual time since the history began.
pub(crate) fn now() -> Duration {
    CURRENT.with_borrow(|current| match current {
        Some(process) => process.started + process.first_instant.elapsed(),
        None => NOW.get(),
    })
}

/// What a correct wall clock shows.
pub(crate) fn true_unix_millis() -> i64 {
    FIRST_UNIX_MILLIS + i64::try_from(now().as_millis()).unwrap()
}

pub(super) fn set_now(now: Duration) {
    NOW.set(now);
}

/// The process that is being stepped.
pub(super) fn current() -> Option<Arc<Process>> {
    CURRENT.with_borrow(Clone::clone)
}

/// How a process has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum End {
    Killed,
    PowerCut,
    /// By itself, with its error if it has failed.
    Exited(Result<(), String>),
}

/// One start of a node. It is also the clock of that process.
#[derive(Debug)]
pub(crate) struct Process {
    pub(crate) node: NodeId,
    started: Duration,
    /// The same moment on the clock of its runtime.
    first_instant: Instant,
    faults: Faults,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    end: Option<End>,
    last_error: String,
    monotonic: Duration,
}

impl Process {
    pub(crate) fn is_alive(&self) -> bool {
        self.state.lock().end.is_none()
    }

    /// Only the first end counts, which is returned.
    pub(super) fn end(&self, end: End) -> End {
        self.state.lock().end.get_or_insert(end).clone()
    }

    pub(super) fn note_error(&self, line: String) {
        self.state.lock().last_error = line;
    }
}

impl Clock for Process {
    fn unix_millis(&self) -> i64 {
        true_unix_millis() + self.faults.clock_error_ms(self.node)
    }

    /// No two readings are equal, as on a real machine: code orders events by them.
    fn monotonic(&self) -> Duration {
        let last = &mut self.state.lock().monotonic;
        *last = (now() - self.started).max(*last + Duration::from_nanos(1));
        *last
    }
}

/// The operating system of the current process.
pub(super) struct Host;

impl SimulatedHost for Host {
    fn blocking_time(&self) -> Duration {
        let process = current().expect("only processes block");
        process.faults.disk_time(process.node)
    }

    fn exit(&self, status: i32) -> ! {
        let process = current().expect("only processes exit");
        let error = format!("status {status}:{}", process.state.lock().last_error);
        process.end(End::Exited(Err(error)));
        std::panic::resume_unwind(Box::new(status))
    }
}

/// The tasks of a process. Dropping them kills it.
pub(super) struct Tasks {
    pub(super) process: Arc<Process>,
    /// Runs `main`, which need not be `Send`, as in a program.
    main: LocalSet,
    pub(super) runtime: Runtime,
}

impl Tasks {
    pub(super) fn start<F>(
        node: NodeId,
        faults: Faults,
        main: impl FnOnce(Arc<Process>) -> F,
    ) -> Self
    where
        F: Future<Output = Result<(), String>> + 'static,
    {
        let runtime = Builder::new_current_thread().enable_time().start_paused(true).build();
        let runtime = runtime.unwrap();
        let first_instant = runtime.block_on(async { Instant::now() });
        let state = Mutex::default();
        let process = Arc::new(Process { node, started: now(), first_instant, faults, state });
        let (main, own) = (Box::pin(main(Arc::clone(&process))), Arc::clone(&process));
        let local = LocalSet::new();
        local.spawn_local(async move { own.end(End::Exited(main.await)) });
        Self { process, main: local, runtime }
    }

    /// Runs the tasks from the time between steps until `end`.
    pub(super) fn run_until(&self, end: Duration) {
        let instant = |time| self.process.first_instant + (time - self.process.started);
        let (start, end) = (instant(now()), instant(end));
        CURRENT.set(Some(Arc::clone(&self.process)));
        self.main.block_on(&self.runtime, async {
            // After a pause, every timer that has expired meanwhile fires at once.
            let missed = start - Instant::now();
            if !missed.is_zero() {
                tokio::time::advance(missed).await;
            }
            tokio::time::sleep_until(end).await;
        });
        CURRENT.set(None);
    }
}

impl Drop for Tasks {
    /// Destructors may start tasks.
    fn drop(&mut self) {
        let _context = self.runtime.enter();
        self.main = LocalSet::new();
    }
}
