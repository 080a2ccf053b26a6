//! The requests of each job, and their recent rate. No I/O.

use std::time::Duration;

use super::instrument::Operation;
use super::scheduler::StoreJob;

/// Rates are means over one to two of these.
const WINDOW: Duration = Duration::from_secs(24 * 3_600);

/// The requests of a broker that has just started would otherwise look like a high rate.
const SPAN_MIN: Duration = Duration::from_secs(3_600);

/// The requests of one job.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct JobRequests {
    /// The job.
    pub job: StoreJob,
    /// All since the start.
    pub requests: u64,
    /// The rate of those that are priced like PUT, which includes listings.
    pub puts_per_second: f64,
    /// The rate of those that are priced like GET.
    pub gets_per_second: f64,
}

/// By job and operation.
type Counts = [[u64; Operation::ALL.len()]; StoreJob::ALL.len()];

#[derive(Debug)]
pub(super) struct JobCounts {
    counts: Counts,
    /// The times and counts at which the last two windows began.
    windows: [(Duration, Counts); 2],
}

impl JobCounts {
    pub(super) fn new(now: Duration) -> Self {
        let counts = Counts::default();
        Self { counts, windows: [(now, counts); 2] }
    }

    pub(super) fn add(&mut self, job: StoreJob, operation: Operation, now: Duration) {
        if now.saturating_sub(self.windows[1].0) >= WINDOW {
            self.windows = [self.windows[1], (now, self.counts)];
        }
        self.counts[job as usize][operation as usize] += 1;
    }

    pub(super) fn of(&self, job: StoreJob, now: Duration) -> JobRequests {
        use Operation::{Copy, Get, Head, List, Multipart, Put, PutPart};
        let (since, former) = &self.windows[0];
        let (counts, former) = (&self.counts[job as usize], &former[job as usize]);
        let seconds = now.saturating_sub(*since).max(SPAN_MIN).as_secs_f64();
        let rate = |operations: &[Operation]| {
            let recent = operations.iter().map(|it| counts[*it as usize] - former[*it as usize]);
            recent.sum::<u64>() as f64 / seconds
        };
        JobRequests {
            job,
            requests: counts.iter().sum(),
            puts_per_second: rate(&[Put, PutPart, Multipart, List, Copy]),
            gets_per_second: rate(&[Get, Head]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_follows_the_last_days_and_leaves_out_free_requests() {
        let hour = |number: u64| Duration::from_secs(number * 3_600);
        let mut counts = JobCounts::new(hour(0));
        (0..7_200).for_each(|_| counts.add(StoreJob::Sweep, Operation::List, hour(0)));
        counts.add(StoreJob::Sweep, Operation::Delete, hour(0));
        let at_start = counts.of(StoreJob::Sweep, Duration::from_secs(5));
        assert_eq!((at_start.requests, at_start.puts_per_second), (7_201, 2.0));
        (1..60).for_each(|number| counts.add(StoreJob::Sweep, Operation::Get, hour(number)));
        let later = counts.of(StoreJob::Sweep, hour(60));
        assert_eq!((later.puts_per_second, (later.gets_per_second * 3_600.0).round()), (0.0, 1.0));
    }
}
