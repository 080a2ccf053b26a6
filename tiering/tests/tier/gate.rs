//! Holds requests to a store until the test lets them pass, so that it can count those in flight.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use object_store::path::Path;
use strandline_tiering::store::instrument::Operation;
use tokio::sync::{Semaphore, watch};

/// Ends a test whose requests never arrive.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Holds the requests of one operation.
pub(crate) struct Gate {
    operation: Operation,
    passes: Semaphore,
    held: watch::Sender<Vec<Path>>,
    peak: AtomicUsize,
}

impl Gate {
    pub(crate) fn new(operation: Operation) -> Arc<Self> {
        let (passes, held) = (Semaphore::new(0), watch::Sender::default());
        Arc::new(Self { operation, passes, held, peak: AtomicUsize::new(0) })
    }

    /// Called by the store; returns when the request may continue.
    pub(crate) async fn enter(&self, operation: Operation, key: &Path) {
        if operation != self.operation {
            return;
        }
        self.held.send_modify(|held| {
            held.push(key.clone());
            self.peak.fetch_max(held.len(), Ordering::SeqCst);
        });
        self.passes.acquire().await.unwrap().forget();
        self.held.send_modify(|held| {
            held.remove(held.iter().position(|other| other == key).unwrap());
        });
    }

    /// Waits until the keys of the held requests meet a condition.
    pub(crate) async fn wait_for(&self, condition: impl Fn(&[Path]) -> bool) {
        let mut held = self.held.subscribe();
        let met = tokio::time::timeout(TIMEOUT, held.wait_for(|held| condition(held))).await;
        assert!(met.is_ok(), "at most {} requests were held", self.peak());
    }

    pub(crate) fn let_pass(&self, requests: usize) {
        self.passes.add_permits(requests);
    }

    pub(crate) fn open(&self) {
        self.let_pass(1 << 20);
    }

    /// The most requests that were held at once.
    pub(crate) fn peak(&self) -> usize {
        self.peak.load(Ordering::SeqCst)
    }
}
