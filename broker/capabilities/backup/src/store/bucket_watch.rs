//! Repeats the check of the bucket's configuration, which anyone in the account can change. Every
//! broker does so, because each has its own credentials.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use parking_lot::Mutex;
use strandline_bucket::{Finding, Severity, Transition};
use strandline_settings::Settings;
use strandline_settings::own_settings::TIER_CHECK_INTERVAL;
use strandline_supervisor::{Job, JobSpec, Supervisor};
use strandline_tiering::footprint::Footprint;
use strandline_tiering::store::{CurrentBucket, check_configuration};
use strandline_tiering::{StoreLocation, Tier, TierError};
use tokio::time::Instant;

/// The tier reports a store that is unavailable much sooner.
const JOB: JobSpec = JobSpec {
    failure_timeout: Duration::from_hours(1),
    ..JobSpec::new("bucket_check", "An unsafe configuration of the bucket is not noticed.")
};

/// The delay of the first check after a start or a move, and of another attempt after a failure.
const POLL_INTERVAL: Duration = Duration::from_secs(60);

/// How soon a problem that was fixed leaves the status.
const RECHECK_INTERVAL: Duration = Duration::from_secs(600);

/// Knows the problems and the size of a broker's bucket.
#[derive(Debug)]
pub struct BucketWatch {
    tier: Arc<Tier>,
    bucket: Arc<CurrentBucket>,
    interval: Duration,
    transitions: Vec<Transition>,
    problems: Mutex<Vec<String>>,
}

/// The moves between storage classes that `tier.storage.class` asks for.
#[must_use]
pub fn transitions(settings: &Settings) -> Vec<Transition> {
    settings.storage_classes().into_iter().map(|(days, class)| Transition { days, class }).collect()
}

impl BucketWatch {
    /// For the `bucket` of `tier`.
    #[must_use]
    pub fn new(tier: Arc<Tier>, bucket: Arc<CurrentBucket>, settings: &Settings) -> Self {
        let (interval, transitions) = (settings.get(&TIER_CHECK_INTERVAL), transitions(settings));
        Self { tier, bucket, interval, transitions, problems: Mutex::default() }
    }

    /// What the last check has found.
    pub fn problems(&self) -> Vec<String> {
        self.problems.lock().clone()
    }

    /// Lists all that the store holds.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn footprint(&self, now_ms: i64) -> Result<Footprint, TierError> {
        Footprint::measure(self.tier.backup().store().as_ref(), &self.bucket, now_ms).boxed().await
    }

    /// Checks the bucket every `tier.check.interval`.
    pub fn start(self: Arc<Self>, supervisor: &Supervisor) {
        if !self.interval.is_zero() {
            supervisor.spawn_job(JOB, |job| self.run(job));
        }
    }

    async fn run(self: Arc<Self>, job: Job) {
        let mut last: Option<(StoreLocation, Instant)> = None;
        loop {
            tokio::time::sleep(self.interval.clamp(Duration::from_secs(1), POLL_INTERVAL)).await;
            let known = self.problems();
            let interval =
                if known.is_empty() { self.interval } else { self.interval.min(RECHECK_INTERVAL) };
            let Ok(location) = self.bucket.location() else { continue };
            if last
                .as_ref()
                .is_some_and(|(checked, at)| *checked == location && at.elapsed() < interval)
            {
                continue;
            }
            let Ok(problems) = job.attempt(self.check(&location).boxed()).await else { continue };
            for problem in problems.iter().filter(|problem| !known.contains(problem)) {
                tracing::warn!("the bucket has a problem: {problem}");
            }
            *self.problems.lock() = problems;
            last = Some((location, Instant::now()));
        }
    }

    async fn check(&self, location: &StoreLocation) -> Result<Vec<String>, String> {
        let StoreLocation::Bucket(location) = location else {
            return Ok(Vec::new());
        };
        let found = check_configuration(location, &self.transitions)
            .await
            .map_err(|error| error.to_string())?;
        problems(found)
    }
}

/// A check that is only incomplete, for example because it was throttled, has failed and is repeated.
fn problems(found: Vec<Finding>) -> Result<Vec<String>, String> {
    let problems = found.into_iter().filter(|finding| finding.severity == Severity::Problem);
    let (mut incomplete, real): (Vec<_>, Vec<_>) =
        problems.partition(|finding| finding.code == "not-checked");
    match incomplete.pop() {
        Some(finding) if real.is_empty() => Err(finding.message),
        _ => Ok(real.into_iter().map(|finding| finding.message).collect()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_throttled_check_is_no_problem_of_the_bucket() {
        let throttled = Finding::problem("not-checked", "SlowDown");
        assert_eq!(problems(vec![throttled.clone()]), Err("SlowDown".to_owned()));
        let found = vec![throttled, Finding::problem("public", "it is public")];
        assert_eq!(problems(found), Ok(vec!["it is public".to_owned()]));
    }
}
