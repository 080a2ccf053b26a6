//! Decides when a stream avoids the bucket, and when that is worth a report.
//!
//! Each stream decides for itself, so that one follower without access affects no other.

use std::time::Duration;

/// After this many failures in a row, the bucket is avoided for a while.
const FAILURES_MAX: u32 = 3;

/// The pause doubles with each failed try. A try at a silent bucket delays producers.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(16);

/// A report is about the current period and the one before it.
const PERIOD_SECONDS: u64 = 10;

#[derive(Debug, Default)]
pub(crate) struct Breaker {
    failures: u32,
    pause: Duration,
    avoided_until: Duration,
    cause: String,
    tallies: [Tally; 2],
}

#[derive(Debug, Default)]
struct Tally {
    period: u64,
    stored_bytes: usize,
    fallback_bytes: usize,
    fallback_sections: u32,
}

impl Breaker {
    pub(crate) fn avoids_store(&self, now: Duration) -> bool {
        now < self.avoided_until
    }

    /// A follower has read a section from the bucket.
    pub(crate) fn succeeded(&mut self, bytes: usize, now: Duration) {
        self.failures = 0;
        self.pause = Duration::ZERO;
        self.tally(now).stored_bytes += bytes;
    }

    pub(crate) fn failed(&mut self, cause: &str, now: Duration) {
        cause.clone_into(&mut self.cause);
        self.failures = self.failures.saturating_add(1);
        if self.failures >= FAILURES_MAX && !self.avoids_store(now) {
            self.pause = (self.pause * 2).clamp(PAUSE_MIN, PAUSE_MAX);
            self.avoided_until = now + self.pause;
        }
    }

    /// A section was sent directly because of a failure.
    pub(crate) fn fell_back(&mut self, bytes: usize, now: Duration) {
        let tally = self.tally(now);
        tally.fallback_bytes += bytes;
        tally.fallback_sections += 1;
    }

    /// The last failure, if several recent sections and over a tenth of the bytes fell back.
    pub(crate) fn trouble(&self, now: Duration) -> Option<&str> {
        let period = now.as_secs() / PERIOD_SECONDS;
        let recent = || self.tallies.iter().filter(|tally| tally.period + 1 >= period);
        let sections: u32 = recent().map(|tally| tally.fallback_sections).sum();
        let fallback: usize = recent().map(|tally| tally.fallback_bytes).sum();
        let stored: usize = recent().map(|tally| tally.stored_bytes).sum();
        (sections >= FAILURES_MAX && fallback > (stored + fallback) / 10).then_some(&self.cause)
    }

    fn tally(&mut self, now: Duration) -> &mut Tally {
        let period = now.as_secs() / PERIOD_SECONDS;
        let tally = &mut self.tallies[usize::from(period % 2 == 1)];
        if tally.period != period {
            *tally = Tally { period, ..Tally::default() };
        }
        tally
    }
}
