//! Decides when a request goes to the store, by the job that makes it.
//!
//! Clients and uploads never wait here. Housekeeping shares a budget of concurrent requests, which
//! shrinks while the others are busy.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The concurrent requests of housekeeping.
pub const HOUSEKEEPING_REQUESTS: usize = 32;

/// With this many requests of clients and uploads in flight, each one of housekeeping counts
/// [`BUSY_WEIGHT`] times.
const BUSY_REQUESTS: usize = 16;
const BUSY_WEIGHT: u32 = 8;

/// A request of housekeeping is sent after this time in any case. A job may hold turns in futures
/// that it does not poll while it waits for another turn.
const WAIT_MAX: Duration = Duration::from_secs(2);

tokio::task_local! {
    static JOB: StoreJob;
}

/// What a request to the store is for.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum StoreJob {
    /// Reads, commands, and everything that has no job of its own.
    #[default]
    Clients,
    /// Uploads of segments, with their manifests.
    Uploads,
    /// Uploads of tail objects.
    Tails,
    /// Creating restore points.
    RestorePoints,
    /// Removing expired segments from manifests.
    Retention,
    /// The search for orphans.
    Sweep,
    /// Deleting what nothing needs.
    Collection,
    /// Merging small objects.
    Merging,
    /// Compaction in the store.
    Compaction,
    /// Comparing objects with their checksums.
    Scrub,
    /// Restore drills.
    Drill,
}

impl StoreJob {
    /// All jobs, in the order of their numbers.
    pub const ALL: [Self; 11] = [
        Self::Clients,
        Self::Uploads,
        Self::Tails,
        Self::RestorePoints,
        Self::Retention,
        Self::Sweep,
        Self::Collection,
        Self::Merging,
        Self::Compaction,
        Self::Scrub,
        Self::Drill,
    ];

    /// The job as a metric label.
    pub fn label(self) -> &'static str {
        match self {
            Self::Clients => "clients",
            Self::Uploads => "uploads",
            Self::Tails => "tails",
            Self::RestorePoints => "restore_points",
            Self::Retention => "retention",
            Self::Sweep => "sweep",
            Self::Collection => "collection",
            Self::Merging => "merging",
            Self::Compaction => "compaction",
            Self::Scrub => "scrub",
            Self::Drill => "drill",
        }
    }

    /// The job of the running task. A new task does not inherit it: pass it on with [`Self::run`].
    pub fn current() -> Self {
        JOB.try_with(|job| *job).unwrap_or_default()
    }

    /// Runs `work`, whose requests belong to this job.
    pub fn run<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        JOB.scope(self, work)
    }

    /// Retention is not among these, because the next upload of the partition waits for it.
    fn is_housekeeping(self) -> bool {
        self as u8 >= Self::Sweep as u8
    }

    /// Whether its requests count as the usage of a topic. The others are the cluster's own work.
    pub(super) fn is_billed(self) -> bool {
        !self.is_housekeeping() || self == Self::Compaction
    }
}

/// Gives requests their turns.
#[derive(Debug)]
pub(super) struct Scheduler {
    housekeeping: Arc<Semaphore>,
    /// The requests of other jobs that are in flight.
    urgent: AtomicUsize,
}

/// Held until the store responds.
#[derive(Debug)]
pub(super) enum Turn<'a> {
    Urgent(&'a AtomicUsize),
    Housekeeping { _permit: Option<OwnedSemaphorePermit> },
}

impl Default for Scheduler {
    fn default() -> Self {
        let housekeeping = Arc::new(Semaphore::new(HOUSEKEEPING_REQUESTS));
        Self { housekeeping, urgent: AtomicUsize::new(0) }
    }
}

impl Scheduler {
    pub(super) async fn turn(&self, job: StoreJob) -> Turn<'_> {
        if !job.is_housekeeping() {
            self.urgent.fetch_add(1, Ordering::Relaxed);
            return Turn::Urgent(&self.urgent);
        }
        let is_busy = self.urgent.load(Ordering::Relaxed) >= BUSY_REQUESTS;
        let weight = if is_busy { BUSY_WEIGHT } else { 1 };
        let permit = Arc::clone(&self.housekeeping).acquire_many_owned(weight);
        let permit = tokio::time::timeout(WAIT_MAX, permit).await;
        Turn::Housekeeping { _permit: permit.ok().and_then(Result::ok) }
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        if let Self::Urgent(urgent) = self {
            urgent.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    /// The turns that a job gets without waiting, up to 100.
    fn turns(scheduler: &Scheduler, job: StoreJob) -> Vec<Turn<'_>> {
        let turn = || tokio::task::unconstrained(scheduler.turn(job)).now_or_never();
        std::iter::from_fn(turn).take(100).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn housekeeping_gives_way_and_never_starves() {
        let scheduler = Scheduler::default();
        let scrubs = turns(&scheduler, StoreJob::Scrub);
        assert_eq!(scrubs.len(), HOUSEKEEPING_REQUESTS);
        let reads = turns(&scheduler, StoreJob::Clients);
        assert_eq!(reads.len(), 100);
        drop(scrubs);
        let merges = turns(&scheduler, StoreJob::Merging);
        assert_eq!(merges.len(), 4);
        let began = tokio::time::Instant::now();
        drop(scheduler.turn(StoreJob::Collection).await);
        assert_eq!(began.elapsed(), WAIT_MAX);
        drop((reads, merges));
        assert_eq!(turns(&scheduler, StoreJob::Scrub).len(), HOUSEKEEPING_REQUESTS);
    }
}
