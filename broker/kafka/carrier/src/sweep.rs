//! Deletes carriers: lists them, waits until no follower reads them, and deletes what was listed.
//!
//! That needs no clock and no record of uploads, and also finds an upload that succeeded after its
//! timeout. A broker sweeps its own carriers while it writes some, and rarely those of all brokers.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use strandline_supervisor::{Job, JobSpec, Phase, Supervisor};
use tokio::time::Instant;

use crate::store::{CarrierStore, LISTED_MAX};

const JOB: JobSpec = JobSpec {
    phase: Phase::Replication,
    ..JobSpec::new(
        "replication_store_sweep",
        "Objects stay in the bucket of replication.store.url, and cost money.",
    )
};

/// Well above the time after which a leader sends a section itself.
const GRACE: Duration = Duration::from_secs(5);

/// Passes that must succeed after an upload has begun.
const PASSES_AFTER_UPLOAD: u32 = 6;

const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct Sweeper {
    store: Arc<CarrierStore>,
    broker: i32,
    passes_left: AtomicU32,
}

impl Sweeper {
    /// Sweeps the carriers of all brokers now, and then at each `interval`.
    pub(crate) fn start(
        store: Arc<CarrierStore>,
        broker: i32,
        interval: Duration,
        supervisor: &Supervisor,
    ) -> Arc<Self> {
        let sweeper = Arc::new(Self { store, broker, passes_left: AtomicU32::new(0) });
        let this = Arc::clone(&sweeper);
        let job = supervisor.job(JOB);
        let stopping = supervisor.stopping(JOB.phase);
        supervisor.spawn_graceful(JOB.name, JOB.phase, async move {
            stopping.run_until_cancelled(this.run(interval, &job)).await;
            if this.has_own_carriers() {
                // If this fails, the other brokers delete them later.
                let last = this.pass(Some(broker), Duration::ZERO);
                let _ = tokio::time::timeout(SHUTDOWN_TIMEOUT, last).await;
            }
        });
        sweeper
    }

    pub(crate) fn upload_began(&self) {
        self.passes_left.store(PASSES_AFTER_UPLOAD, Ordering::Relaxed);
    }

    fn has_own_carriers(&self) -> bool {
        self.passes_left.load(Ordering::Relaxed) > 0
    }

    async fn run(&self, interval: Duration, job: &Job) {
        let mut all_due = Instant::now();
        loop {
            let sweeps_all = all_due <= Instant::now();
            if !sweeps_all && !self.has_own_carriers() {
                tokio::time::sleep(GRACE.min(interval)).await;
                continue;
            }
            match job.attempt(self.pass((!sweeps_all).then_some(self.broker), GRACE)).await {
                Ok(LISTED_MAX..) => {}
                Ok(_) if sweeps_all => all_due = Instant::now() + interval,
                Ok(_) => {
                    self.passes_left.fetch_sub(1, Ordering::Relaxed);
                }
                Err(error) => {
                    tracing::debug!(error, "cannot delete objects in replication.store.url");
                    job.pause(GRACE).await;
                }
            }
        }
    }

    /// Returns the number of deleted carriers.
    async fn pass(&self, broker: Option<i32>, grace: Duration) -> Result<usize, String> {
        let listed = self.store.list(broker).await?;
        let count = listed.len();
        tokio::time::sleep(grace).await;
        self.store.delete(listed).await.map(|()| count)
    }
}

#[cfg(test)]
mod tests {
    use futures::StreamExt as _;
    use object_store::memory::InMemory;
    use object_store::{ObjectStore as _, PutOptions};
    use strandline_protocol::Uuid;
    use strandline_protocol::clock::SystemClock;
    use strandline_tiering::store::InjectedFault;
    use tokio::time::sleep;

    use super::*;

    const CLUSTER: Uuid = Uuid([1; 16]);
    const MINUTE: Duration = Duration::from_secs(60);

    #[tokio::test(start_paused = true)]
    async fn own_carriers_go_soon_those_of_the_dead_later_and_foreign_ones_never() {
        let objects = Arc::new(InMemory::new());
        let clock = Arc::new(SystemClock::default());
        let store = Arc::new(CarrierStore::new(Arc::clone(&objects) as _, CLUSTER, clock));
        let supervisor = Supervisor::default();
        let sweeper = Sweeper::start(Arc::clone(&store), 1, 15 * MINUTE, &supervisor);
        let put = async |cluster: Uuid, name: &str| {
            let key = format!("carriers/{cluster}/{name}").into();
            objects.put_opts(&key, "x".into(), PutOptions::default()).await.unwrap();
        };
        sleep(MINUTE).await;

        put(Uuid([2; 16]), "1/foreign").await;
        put(CLUSTER, "10/dead").await;
        put(CLUSTER, "1/own").await;
        sweeper.upload_began();
        store.stats.inject(InjectedFault::Unavailable, 5 * MINUTE);
        sleep(5 * MINUTE).await;
        assert_eq!(objects.list(None).count().await, 3);
        assert!(supervisor.jobs()[0].trouble.is_some());

        sleep(2 * GRACE).await;
        put(CLUSTER, "1/late").await;
        sleep(MINUTE).await;
        assert_eq!(objects.list(None).count().await, 2);
        sleep(15 * MINUTE).await;
        assert_eq!(objects.list(None).count().await, 1);
        assert_eq!(store.list(None).await, Ok(Vec::new()));
    }
}
