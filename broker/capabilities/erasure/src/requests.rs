//! Passes over the data directory on request. They go through the [`LocalEraser`](crate::LocalEraser),
//! because the journal runs only one purge at a time.

use std::time::Duration;

use strandline_protocol::Uuid;
use tokio::sync::{mpsc, oneshot};

/// Requests that can wait for the same pass.
pub(crate) const REQUESTS_MAX: usize = 64;

#[derive(Debug)]
pub(crate) struct PassRequest {
    pub(crate) topics: Vec<Uuid>,
    pub(crate) outcome: oneshot::Sender<Result<(), String>>,
}

/// Requests passes over this broker's data directory.
#[derive(Debug, Clone)]
pub struct DiskPasses {
    pub(crate) requests: mpsc::Sender<PassRequest>,
    /// The effective `erasure.deleted.delay`.
    pub delay: Duration,
}

impl DiskPasses {
    /// Removes all records that the logs of `topics` no longer have, and those of deleted topics.
    ///
    /// # Errors
    /// Why some may be left, for the operator.
    pub async fn purge(&self, topics: Vec<Uuid>) -> Result<(), String> {
        const STOPPING: &str = "the broker is stopping";
        let (outcome, ended) = oneshot::channel();
        self.requests.send(PassRequest { topics, outcome }).await.map_err(|_| STOPPING)?;
        ended.await.map_err(|_| STOPPING)?
    }
}
