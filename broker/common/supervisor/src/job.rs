//! The progress of one job.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::{Backoff, Phase};

/// The pauses of every job after failures.
const RETRIES: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));

/// Declares a job.
#[derive(Debug, Clone, Copy)]
pub struct JobSpec {
    /// In snake case, for logs, metrics and the health report.
    pub name: &'static str,
    /// What happens while it does not succeed, as a sentence for an operator.
    pub affects: &'static str,
    /// When it stops.
    pub phase: Phase,
    /// How long it may keep failing before it is in [`Trouble`].
    pub failure_timeout: Duration,
    /// How long one attempt may take.
    pub attempt_timeout: Duration,
}

impl JobSpec {
    /// A job of the background phase, which may fail for 30 seconds and take an hour per attempt.
    #[must_use]
    pub const fn new(name: &'static str, affects: &'static str) -> Self {
        Self {
            name,
            affects,
            phase: Phase::Background,
            failure_timeout: Duration::from_secs(30),
            attempt_timeout: Duration::from_hours(1),
        }
    }
}

/// How a job is doing.
#[derive(Debug, Clone)]
pub struct JobStatus {
    /// Its declaration.
    pub spec: JobSpec,
    /// The time since its last success, or else since its start.
    pub success_age: Duration,
    /// `None` while it succeeds in time, or has nothing to do.
    pub trouble: Option<Trouble>,
}

/// A job has not succeeded in time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Trouble {
    /// The time since its first failure, or since the start of the attempt that hangs.
    pub age: Duration,
    /// Its last error; `None` if it hangs without one.
    pub error: Option<String>,
}

/// Through this, a job reports its attempts. Clones share the state.
#[derive(Debug, Clone)]
pub struct Job {
    pub(crate) spec: JobSpec,
    state: Arc<Mutex<State>>,
}

#[derive(Debug)]
struct State {
    last_success: Instant,
    /// The start of the running attempt.
    attempt: Option<Instant>,
    /// The time of the first failure since the last success, and the error of the last one.
    failure: Option<(Instant, String)>,
    retries: Backoff,
}

/// Ends an attempt, even if its future is dropped.
struct Attempt<'a>(&'a Job);

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        self.0.state.lock().attempt = None;
    }
}

impl Job {
    pub(crate) fn new(spec: JobSpec) -> Self {
        let state =
            State { last_success: Instant::now(), attempt: None, failure: None, retries: RETRIES };
        Self { spec, state: Arc::new(Mutex::new(state)) }
    }

    /// Does `work` and records its result. Work that does not end is noticed too.
    ///
    /// # Errors
    /// Those of `work`.
    pub async fn attempt<T, E: Display>(
        &self,
        work: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let result = self.watch(work).await;
        match &result {
            Ok(_) => self.succeeded(),
            Err(error) => self.failed(error),
        }
        result
    }

    /// Does `work`, and only notices if it does not end.
    pub async fn watch<T>(&self, work: impl Future<Output = T>) -> T {
        self.state.lock().attempt = Some(Instant::now());
        let _attempt = Attempt(self);
        work.await
    }

    /// Records that the work is done, or that there is none for this broker.
    pub fn succeeded(&self) {
        let mut state = self.state.lock();
        (state.last_success, state.failure) = (Instant::now(), None);
        state.retries.reset();
    }

    /// Records a failure. The caller logs it, if it is worth that.
    pub fn failed(&self, error: impl Display) {
        let (error, mut state) = (format!("{error:#}"), self.state.lock());
        let since = state.failure.take().map_or_else(Instant::now, |(since, _)| since);
        state.failure = Some((since, error));
    }

    /// Whether its last attempt has failed.
    pub fn is_failing(&self) -> bool {
        self.state.lock().failure.is_some()
    }

    /// Sleeps for `interval`. After a failure it sleeps for the backoff instead, if that is shorter.
    pub async fn pause(&self, interval: Duration) {
        let retry = self.is_failing().then(|| self.state.lock().retries.next_pause());
        tokio::time::sleep(retry.map_or(interval, |retry| retry.min(interval))).await;
    }

    pub(crate) fn status(&self) -> JobStatus {
        let (state, spec) = (self.state.lock(), self.spec);
        let failing = state.failure.as_ref().map(|(since, _)| since.elapsed());
        let running = state.attempt.map(|since| since.elapsed());
        let is_late =
            failing >= Some(spec.failure_timeout) || running >= Some(spec.attempt_timeout);
        let trouble = failing.max(running).filter(|_| is_late).map(|age| Trouble {
            age,
            error: state.failure.as_ref().map(|(_, error)| error.clone()),
        });
        JobStatus { spec, success_age: state.last_success.elapsed(), trouble }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{advance, timeout};

    use super::*;

    const SPEC: JobSpec = JobSpec::new("test", "Nothing.");
    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn only_failures_that_last_are_trouble() {
        let job = Job::new(SPEC);
        advance(SPEC.attempt_timeout * 2).await;
        assert_eq!(job.status().trouble, None, "an idle job is not late");
        job.failed("first");
        advance(SPEC.failure_timeout - SECOND).await;
        assert_eq!(job.status().trouble, None);
        job.failed("second");
        advance(SECOND).await;
        let error = Some("second".to_owned());
        assert_eq!(job.status().trouble, Some(Trouble { age: SPEC.failure_timeout, error }));
        job.succeeded();
        assert_eq!((job.status().trouble, job.status().success_age), (None, Duration::ZERO));
    }

    #[tokio::test(start_paused = true)]
    async fn an_attempt_that_hangs_is_trouble_until_it_is_dropped() {
        let job = Job::new(SPEC);
        let mut attempt = Box::pin(job.watch(std::future::pending::<()>()));
        assert!(timeout(SPEC.attempt_timeout, &mut attempt).await.is_err());
        assert_eq!(job.status().trouble.map(|trouble| trouble.error), Some(None));
        drop(attempt);
        assert_eq!(job.status().trouble, None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_failure_shortens_the_pause() {
        let (job, mut pauses) = (Job::new(SPEC), Vec::new());
        for result in [Err("no"), Err("no"), Err("no"), Err("no"), Ok(()), Err("no")] {
            let began = Instant::now();
            assert_eq!(job.attempt(async { result }).await, result);
            job.pause(5 * SECOND).await;
            pauses.push(began.elapsed().as_secs());
        }
        assert_eq!(pauses, [1, 2, 4, 5, 5, 1]);
    }
}
