//! When to check for new records. A busy broker checks sooner, so that they are still in its cache.

use std::time::Duration;

use tokio::time::Instant;

/// Decides the pauses between the checks from the rate at which the journal is written.
#[derive(Debug)]
pub(super) struct Pace {
    pause_max: Duration,
    /// No more bytes than these should be written between two checks.
    burst_bytes: u64,
    /// The last two checks, with the bytes that were written until then.
    checks: [Option<(Instant, u64)>; 2],
}

impl Pace {
    pub(super) fn new(pause_max: Duration, burst_bytes: u64) -> Self {
        Self { pause_max, burst_bytes, checks: [None; 2] }
    }

    pub(super) fn checked(&mut self, now: Instant, written: u64) {
        self.checks = [self.checks[1], Some((now, written))];
    }

    /// Makes the next pause a whole one, as after a failure.
    pub(super) fn reset(&mut self) {
        self.checks = [None; 2];
    }

    /// The time until the next check, when the upload of the last one has ended.
    pub(super) fn pause(&self, now: Instant, written: u64) -> Duration {
        let [Some((since, before)), Some((_, checked))] = self.checks else {
            return self.pause_max;
        };
        let left = self.burst_bytes.saturating_sub(written - checked);
        let seconds = (now - since).as_secs_f64() * left as f64 / (written - before) as f64;
        Duration::try_from_secs_f64(seconds).map_or(self.pause_max, |it| it.min(self.pause_max))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The tenth pause in milliseconds, at a steady rate in bytes per millisecond.
    fn pause_at(rate: u64, upload_ms: u64) -> u64 {
        let (mut pace, start) = (Pace::new(Duration::from_secs(3), 500_000), Instant::now());
        let (mut ms, mut pause) = (0, 0);
        for _ in 0..10 {
            let time = pace.pause(start + Duration::from_millis(ms), rate * ms);
            pause = u64::try_from(time.as_millis()).unwrap();
            ms += pause;
            pace.checked(start + Duration::from_millis(ms), rate * ms);
            ms += upload_ms;
        }
        pause
    }

    #[test]
    fn the_pause_shrinks_only_when_a_burst_would_wait() {
        assert_eq!(pause_at(0, 0), 3_000);
        assert_eq!(pause_at(100, 200), 3_000);
        assert!((299..=300).contains(&pause_at(1_000, 200)));
        assert_eq!(pause_at(1_000, 600), 0);
    }
}
