//! Spreads a scrub over its interval, and continues it after a restart.
//!
//! Each object or file has a fixed time within the interval, derived from its id. The load is
//! therefore even, and the only state is the time up to which everything has been checked.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use strandline_protocol::Uuid;
use strandline_protocol::clock::Clock;
use strandline_supervisor::host::file_io;
use strandline_supervisor::{JobSpec, Supervisor};

/// The interval has this many steps, each between [`STEP_MIN`] and [`STEP_MAX`].
const STEPS_PER_INTERVAL: u32 = 100;
const STEP_MIN: Duration = Duration::from_millis(100);
const STEP_MAX: Duration = Duration::from_secs(3_600);
/// A broker that restarts often still makes progress.
const FIRST_PAUSE_MAX: Duration = Duration::from_secs(60);
/// Bytes per second that a scrub reads at most.
const BYTES_PER_SECOND_MAX: u64 = 32 << 20;

/// When a scrub runs.
#[derive(Debug, Clone)]
pub struct ScrubSchedule {
    /// Everything is checked once in this time; never if it is zero.
    pub interval: Duration,
    /// The directory in which the progress is kept, in a file with the name of the job.
    pub dir: PathBuf,
    /// The wall clock.
    pub clock: Arc<dyn Clock>,
}

/// One step of a scrub: the times after `from_ms`, up to `to_ms`.
#[derive(Debug, Clone, Copy)]
pub struct Due {
    period_ms: i64,
    from_ms: i64,
    to_ms: i64,
}

impl Due {
    /// Whether the object with this random id is checked now.
    #[must_use]
    pub fn has(&self, id: &Uuid) -> bool {
        let [.., a, b, c, d, e, f] = id.0;
        self.has_phase(i64::from_be_bytes([0, 0, a, b, c, d, e, f]))
    }

    /// The same for things that are numbered, or have a time.
    #[must_use]
    pub fn has_number(&self, number: u64) -> bool {
        // Fibonacci hashing spreads consecutive numbers evenly.
        self.has_phase((number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 16).cast_signed())
    }

    fn has_phase(&self, phase: i64) -> bool {
        let rounds = |time_ms: i64| (time_ms - phase % self.period_ms).div_euclid(self.period_ms);
        rounds(self.from_ms) < rounds(self.to_ms)
    }

    /// Waits as long as the rate of a scrub asks for after reading `bytes`.
    pub async fn pace(&self, bytes: u64) {
        tokio::time::sleep(Duration::from_millis(bytes * 1_000 / BYTES_PER_SECOND_MAX)).await;
    }
}

impl ScrubSchedule {
    /// Calls `check` for each step until the supervisor stops it. A step that fails is repeated.
    pub fn start<F>(
        self,
        spec: JobSpec,
        supervisor: &Supervisor,
        check: impl Fn(Due) -> F + Send + 'static,
    ) where
        F: Future<Output = Result<(), String>> + Send,
    {
        if self.interval.is_zero() {
            return;
        }
        let step = (self.interval / STEPS_PER_INTERVAL).clamp(STEP_MIN, STEP_MAX);
        let ms = |time: Duration| i64::try_from(time.as_millis()).unwrap_or(i64::MAX).max(1);
        let (file, period_ms) = (self.dir.join(spec.name), ms(self.interval));
        // A step of a large history takes long at the limited rate.
        let spec = JobSpec { attempt_timeout: Duration::MAX, ..spec };
        supervisor.spawn_job(spec, move |job| async move {
            let path = file.clone();
            let saved = file_io(|| std::fs::read_to_string(path)).await;
            let saved = saved.ok().and_then(|it| it.parse().ok());
            let mut done_ms = saved.unwrap_or_else(|| self.clock.unix_millis());
            job.pause(step.min(FIRST_PAUSE_MAX)).await;
            loop {
                let now_ms = self.clock.unix_millis();
                done_ms = done_ms.clamp(now_ms.saturating_sub(period_ms), now_ms);
                while done_ms < now_ms {
                    let due =
                        Due { period_ms, from_ms: done_ms, to_ms: now_ms.min(done_ms + ms(step)) };
                    if job.attempt(check(due)).await.is_err() {
                        break;
                    }
                    done_ms = due.to_ms;
                    // Without the file, the next start only skips the time in which it was down.
                    let (dir, file) = (self.dir.clone(), file.clone());
                    let saving = file_io(move || {
                        std::fs::create_dir_all(dir)?;
                        std::fs::write(file, done_ms.to_string())
                    });
                    let _ = saving.await;
                }
                job.pause(step).await;
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn everything_is_due_once_per_interval_however_the_steps_fall() {
        let borders = [1_000, 1_001, 1_250, 1_251, 1_700, 2_000];
        let steps =
            borders.windows(2).map(|it| Due { period_ms: 1_000, from_ms: it[0], to_ms: it[1] });
        let steps: Vec<_> = steps.collect();
        for number in 0..2_000_u64 {
            let id = Uuid((u128::from(number) * 7_919).to_be_bytes());
            assert_eq!(steps.iter().filter(|due| due.has(&id)).count(), 1);
            assert_eq!(steps.iter().filter(|due| due.has_number(number)).count(), 1);
        }
        let in_second_step = (0..2_000).filter(|number| steps[1].has_number(*number)).count();
        assert!((400..600).contains(&in_second_step), "{in_second_step}");
    }
}
