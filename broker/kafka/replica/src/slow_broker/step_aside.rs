//! What a broker does when it is about to be set aside.
//!
//! The metadata takes its leaderships at once, and it may learn of that many writes later. So it first
//! stops their appends, and lets its followers get all records.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::replication::Replication;

/// As after a failure, only records with `acks=1` can be lost if the followers take longer.
pub(super) const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Appends resume if the judge has not repeated its request for this long.
const REQUEST_LIFETIME: Duration = Duration::from_secs(4);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Debug, Default)]
pub(super) struct StepAside {
    asked_until: Mutex<Duration>,
    asked: Notify,
    is_drained: AtomicBool,
}

impl StepAside {
    /// Returns whether the leaderships can be taken now.
    pub(super) fn ask(&self, now: Duration) -> bool {
        *self.asked_until.lock() = now + REQUEST_LIFETIME;
        self.asked.notify_one();
        self.is_drained.load(Ordering::Relaxed)
    }
}

impl Replication {
    pub(super) async fn step_aside(&self) {
        let StepAside { asked_until, asked, is_drained } = &self.slow.step_aside;
        let is_due = || {
            self.now() < *asked_until.lock()
                && !self.metadata().topology().is_set_aside(self.node_id())
        };
        loop {
            asked.notified().await;
            if !is_due() {
                continue;
            }
            tracing::warn!("writes wait for this broker: it steps aside");
            let led = self.partitions().all().into_iter().filter(|it| it.has_followers());
            let pauses: Vec<_> = led.filter_map(|partition| partition.pause_appends()).collect();
            let replicated = async {
                while is_due() && pauses.iter().any(|pause| pause.partition.is_ahead_of_isr()) {
                    sleep(POLL_INTERVAL).await;
                }
            };
            drop(timeout(DRAIN_TIMEOUT, replicated).await);
            self.metadata().set_stepping_aside(true);
            is_drained.store(true, Ordering::Relaxed);
            while is_due() {
                sleep(POLL_INTERVAL).await;
            }
            self.partitions().applied(self.metadata().topology().index).await;
            is_drained.store(false, Ordering::Relaxed);
            self.metadata().set_stepping_aside(false);
        }
    }
}
