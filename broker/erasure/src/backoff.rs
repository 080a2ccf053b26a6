//! Pauses that double.

use std::time::Duration;

use tokio::time::Instant;

const FIRST_PAUSE: Duration = Duration::from_millis(500);

/// Spaces attempts out, up to a maximum pause.
#[derive(Debug)]
pub(crate) struct Backoff {
    pause: Duration,
    pause_max: Duration,
    next: Instant,
}

impl Backoff {
    pub(crate) fn new(pause_max: Duration) -> Self {
        Self { pause: Duration::ZERO, pause_max, next: Instant::now() }
    }

    /// When the next attempt may begin.
    pub(crate) fn next(&self) -> Instant {
        self.next
    }

    /// Notes the end of an attempt.
    pub(crate) fn ended(&mut self) {
        self.pause = (self.pause * 2).max(FIRST_PAUSE).min(self.pause_max);
        self.next = Instant::now() + self.pause;
    }
}
