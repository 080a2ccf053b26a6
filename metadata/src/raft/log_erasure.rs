//! Removes the past from a node's disk, so that only the present image remains (ADR 0020).
//!
//! ```text
//! close the open chunk ──> take a snapshot of its entries ──> purge ──> list the chunk files
//! ```

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_supervisor::spawn_owned;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::log_store::{LogStore, PADDING_BYTES};
use super::snapshot_trigger::{SnapshotTrigger, snapshot_index};
use super::types::Raft;
use crate::error::LogErasureError;
use crate::published::Published;
use crate::snapshot::SnapshotStore;

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Raft ignores a request for a snapshot while it builds another, and a snapshot can fail.
const SNAPSHOT_RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Asks for an erasure of the log, and receives its result.
pub(crate) type LogErasures = mpsc::Sender<oneshot::Sender<Result<(), LogErasureError>>>;

struct LogEraser {
    raft: Raft,
    log: LogStore,
    snapshots: Arc<SnapshotStore>,
    trigger: Arc<Mutex<SnapshotTrigger>>,
    published: Arc<Published>,
}

/// Serves requests on the current runtime, one at a time.
pub(super) fn start(
    raft: &Raft,
    log: LogStore,
    snapshots: &Arc<SnapshotStore>,
    trigger: &Arc<Mutex<SnapshotTrigger>>,
    published: &Arc<Published>,
) -> LogErasures {
    let (snapshots, trigger, published) = (snapshots.clone(), trigger.clone(), published.clone());
    let eraser = LogEraser { raft: raft.clone(), log, snapshots, trigger, published };
    let (sender, mut requests): (LogErasures, _) = mpsc::channel(1);
    spawn_owned(async move {
        while let Some(answer) = requests.recv().await {
            // Ignored: the caller has stopped waiting.
            let _ = answer.send(eraser.erase().await);
        }
    });
    sender
}

impl LogEraser {
    async fn erase(&self) -> Result<(), LogErasureError> {
        self.snapshots.remove_partial()?;
        let (applied, open) = (self.published.applied_index(), self.log.open_chunk());
        while self.log.open_chunk() == open {
            if !self.trigger.lock().has_room(PADDING_BYTES) {
                return Err(LogErasureError::NoSpace);
            }
            self.log.pad().await;
        }
        let (last, mut retry_at) = (self.log.last_index().max(applied), Instant::now());
        loop {
            let covered = snapshot_index(&self.snapshots);
            if covered >= applied && !self.log.has_chunk_file(open)? {
                return Ok(());
            }
            let is_behind = covered < last.min(self.published.applied_index());
            if is_behind && retry_at <= Instant::now() {
                retry_at = Instant::now() + SNAPSHOT_RETRY_PAUSE;
                self.raft.trigger().snapshot().await.map_err(|_| LogErasureError::Stopped)?;
            }
            let purged = self.raft.trigger().purge_log(covered.min(last)).await;
            purged.map_err(|_| LogErasureError::Stopped)?;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}
