//! Decides when a snapshot is worth it, and whether there is space for a longer log.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::error::Fatal;
use parking_lot::Mutex;
use strandline_protocol::clock::Clock;

use super::log_store::LogStore;
use super::types::Raft;
use crate::fatal::fatal;
use crate::published::Published;
use crate::snapshot::SnapshotStore;

/// The log must have grown by this much since the last attempt before another snapshot is tried.
const SNAPSHOT_RETRY_BYTES: u64 = 8 << 20;

/// Without space for a longer log, a snapshot is taken of a log of this length.
const SHORT_LOG_BYTES: u64 = 1 << 20;

/// Pause between two snapshots that are taken for lack of space.
const SNAPSHOT_PAUSE: Duration = Duration::from_secs(5);

/// Interval between checks of the log.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// The log of a node beside its last snapshot.
#[derive(Debug)]
pub(crate) struct SnapshotTrigger {
    log_bytes_min: u64,
    next_attempt_bytes: u64,
    next_attempt: Duration,
    pub(super) is_full: Arc<AtomicBool>,
    /// Number of entries that are kept in the log although a snapshot covers them.
    log_tail: u64,
    clock: Arc<dyn Clock>,
    log: LogStore,
    snapshots: Arc<SnapshotStore>,
}

impl SnapshotTrigger {
    pub(crate) fn new(
        log_bytes_min: u64,
        log_tail: u64,
        clock: Arc<dyn Clock>,
        log: LogStore,
        snapshots: Arc<SnapshotStore>,
    ) -> Self {
        Self {
            log_tail,
            log_bytes_min,
            next_attempt_bytes: 0,
            next_attempt: Duration::ZERO,
            is_full: Arc::default(),
            clock,
            log,
            snapshots,
        }
    }

    /// Sets the space aside that a snapshot needs when the log has `more` bytes; false if it is not there.
    pub(crate) fn has_room(&mut self, more: usize) -> bool {
        let log = self.log.size_bytes() + more as u64;
        let room = match self.snapshots.reserve.covers(log, self.snapshot_bytes()) {
            Ok(room) => room,
            Err(error) => {
                tracing::error!(%error, "cannot reserve space for the next metadata snapshot");
                false
            }
        };
        if self.is_full.swap(!room, Ordering::Relaxed) == room {
            if room {
                tracing::info!("there is enough disk space for the metadata to grow again");
            } else {
                tracing::warn!(
                    log,
                    "no disk space for the metadata to grow: offset commits, new groups and new \
                     topics are rejected"
                );
            }
        }
        room
    }

    /// Whether the log is about to become shorter because of the last snapshot. Another one now would find no space.
    fn is_purge_pending(&self) -> bool {
        let (purged, covered) = (self.log.purged().unwrap_or(0), snapshot_index(&self.snapshots));
        debug_assert!(covered >= purged, "entries {covered} to {purged} are in no snapshot or log");
        covered > purged + self.log_tail
    }

    fn snapshot_bytes(&self) -> u64 {
        self.snapshots.current().map_or(0, |stored| stored.bytes)
    }

    /// Whether the log is longer than twice the last snapshot, and long enough at all. Without space
    /// for a longer one it need not be.
    fn is_due(&mut self) -> bool {
        if self.is_purge_pending() {
            return false;
        }
        let (bytes, snapshot) = (self.log.size_bytes(), self.snapshot_bytes());
        let now = self.clock.monotonic();
        let is_full = self.is_full.load(Ordering::Relaxed);
        if is_full && bytes >= SHORT_LOG_BYTES.max(snapshot / 8) && now >= self.next_attempt {
            self.next_attempt = now + SNAPSHOT_PAUSE;
            return true;
        }
        if bytes < self.log_bytes_min.max(2 * snapshot) {
            self.next_attempt_bytes = 0;
            return false;
        }
        if bytes < self.next_attempt_bytes {
            return false;
        }
        self.next_attempt_bytes = bytes + SNAPSHOT_RETRY_BYTES.min(self.log_bytes_min);
        true
    }
}

/// Removes from the log what each snapshot replaces, but for `tail` entries.
///
/// This replaces openraft's own policy, which misses the snapshot that a node starts with. That policy also fails an
/// assertion if an erasure has asked for a longer purge that still waits for a follower.
pub(crate) async fn purge(raft: Raft, tail: u64) {
    let (mut metrics, mut handled) = (raft.data_metrics(), None);
    while let Ok(snapshot) =
        metrics.wait_for(|now| now.snapshot != handled).await.map(|now| now.snapshot)
    {
        handled = snapshot;
        if let Some(upto) = snapshot.and_then(|last| last.index.checked_sub(tail))
            && raft.trigger().purge_log(upto).await.is_err()
        {
            return;
        }
    }
}

/// Index of the last entry in the current snapshot, 0 without one.
pub(super) fn snapshot_index(snapshots: &SnapshotStore) -> u64 {
    let current = snapshots.current();
    current.and_then(|stored| stored.header.last_log_id).map_or(0, |position| position.index)
}

/// Takes a snapshot if one is due.
pub(crate) async fn check(trigger: &Mutex<SnapshotTrigger>, raft: &Raft) {
    let due = trigger.lock().is_due();
    match if due { raft.trigger().snapshot().await } else { Ok(()) } {
        Ok(()) | Err(Fatal::Stopped) => {}
        Err(error) => fatal("the metadata group stopped", &error),
    }
}

/// Takes snapshots of what other nodes propose. Nothing happens while nothing is applied.
pub(crate) async fn run(
    trigger: Arc<Mutex<SnapshotTrigger>>,
    raft: Raft,
    published: Arc<Published>,
) {
    loop {
        let applied = published.applied_index();
        check(&trigger, &raft).await;
        tokio::time::sleep(CHECK_INTERVAL).await;
        published.reached(applied + 1).await;
    }
}
