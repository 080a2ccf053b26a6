//! The callback after a flush of the Raft log. Runs on raft-log's flush thread.

use std::io;
use std::sync::Arc;

use openraft::storage::LogFlushed;
use raft_log::Callback;
use strandline_protocol::panics;
use tokio::sync::oneshot;

use super::acknowledged_end::AcknowledgedEnd;
use crate::fatal::fatal;
use crate::raft::types::TypeConfig;

/// Records that everything up to `end` is durable, and tells the waiter.
pub(crate) struct FlushCallback {
    pub(crate) end: u64,
    pub(crate) acknowledged_end: Arc<AcknowledgedEnd>,
    pub(crate) waiter: Waiter,
}

/// The party that waits for a flush.
pub(crate) enum Waiter {
    /// openraft, after an append.
    Append(LogFlushed<TypeConfig>),
    /// The caller of a vote, truncation or purge.
    Caller(oneshot::Sender<()>),
}

impl std::fmt::Debug for Waiter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Waiter")
    }
}

impl Callback for FlushCallback {
    fn send(self, result: Result<(), io::Error>) {
        panics::point("metadata log");
        // I23: nothing that depended on this flush is acknowledged, and it is never retried.
        if let Err(error) = result.and_then(|()| self.acknowledged_end.advance(self.end)) {
            fatal("failed to flush the metadata log", &error);
        }
        self.waiter.notify();
    }
}

impl Waiter {
    /// The flush is completed.
    pub(crate) fn notify(self) {
        match self {
            Self::Append(callback) => callback.log_io_completed(Ok(())),
            // The caller was dropped with its runtime, so there is nobody to notify.
            Self::Caller(sender) => drop(sender.send(())),
        }
    }
}
