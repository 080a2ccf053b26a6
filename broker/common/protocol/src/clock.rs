//! An injectable clock: code that needs the time takes a [`Clock`], so that tests and simulations
//! can control it.

use std::fmt;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// Where time comes from.
pub trait Clock: fmt::Debug + Send + Sync {
    /// Wall clock in milliseconds since 1970; may jump.
    fn unix_millis(&self) -> i64;

    /// Time since an arbitrary point; never goes back.
    fn monotonic(&self) -> Duration;
}

/// The clock of the machine.
#[derive(Debug)]
pub struct SystemClock {
    started: Instant,
}

impl Default for SystemClock {
    #[expect(clippy::disallowed_methods, reason = "this is the real clock")]
    fn default() -> Self {
        Self { started: Instant::now() }
    }
}

impl Clock for SystemClock {
    #[expect(clippy::disallowed_methods, reason = "this is where wall-clock time comes from")]
    fn unix_millis(&self) -> i64 {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
    }

    fn monotonic(&self) -> Duration {
        self.started.elapsed()
    }
}

/// How long an operation has been running. The task that performs it starts and stops the
/// stopwatch; others read it.
#[derive(Debug, Default)]
pub struct Stopwatch {
    /// When it was started, in ns of the monotonic clock plus one; 0 while it stands.
    began: AtomicU64,
}

impl Stopwatch {
    /// Something begins at `now` of the monotonic clock.
    pub fn start(&self, now: Duration) {
        let began = u64::try_from(now.as_nanos()).unwrap_or(u64::MAX);
        self.began.store(began.saturating_add(1), Ordering::Relaxed);
    }

    /// It is done.
    pub fn stop(&self) {
        self.began.store(0, Ordering::Relaxed);
    }

    /// How long it has taken until `now`; zero while nothing is under way.
    #[must_use]
    pub fn elapsed(&self, now: Duration) -> Duration {
        match self.began.load(Ordering::Relaxed) {
            0 => Duration::ZERO,
            began => now.saturating_sub(Duration::from_nanos(began - 1)),
        }
    }
}

/// A clock that stands still until it is moved.
#[derive(Debug, Default)]
pub struct ManualClock {
    millis: AtomicI64,
}

impl ManualClock {
    /// A clock that shows `unix_millis`; its monotonic time starts there, too.
    #[must_use]
    pub fn new(unix_millis: i64) -> Self {
        Self { millis: AtomicI64::new(unix_millis) }
    }

    /// Moves the clock forward.
    pub fn advance(&self, by: Duration) {
        let by = i64::try_from(by.as_millis()).unwrap_or(i64::MAX);
        self.millis.fetch_add(by, Ordering::SeqCst);
    }
}

impl Clock for ManualClock {
    fn unix_millis(&self) -> i64 {
        self.millis.load(Ordering::SeqCst)
    }

    fn monotonic(&self) -> Duration {
        Duration::from_millis(self.millis.load(Ordering::SeqCst).unsigned_abs())
    }
}
