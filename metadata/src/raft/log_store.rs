//! openraft's log storage over a [`Wal`].
//!
//! Contract: every write (vote, entries, truncation, purge) goes through one queue of raft-log's
//! flush thread, so the order on disk is the order of the calls; `append` and `save_vote` are
//! acknowledged after `fdatasync`; a failed write or flush exits the process (I23). `committed`
//! travels with the next flush and costs none of its own: at a restart it may lag, never lead.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::path::Path;
use std::sync::{Arc, Weak};

use openraft::storage::{LogFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};
use parking_lot::RwLock;
use tokio::sync::oneshot;

use super::convert;
use super::types::{Entry, LogId, StorageError, TypeConfig, Vote};
use super::wal::acknowledged_end::has_acknowledged;
use super::wal::check::CheckReport;
use super::wal::files::FileWal;
use super::wal::flush_callback::Waiter;
use super::wal::{Change, Wal, WalState};
use crate::fatal::fatal;

/// Bytes of padding in one flush, which an entry may have to wait for.
pub(super) const PADDING_BYTES: usize = 256 << 10;

/// Whether a metadata directory has a log: its node has founded a group or was in one.
#[must_use]
pub fn has_log(dir: &Path) -> bool {
    has_acknowledged(&dir.join("log"))
}

/// The durable log. A clone is a handle to the same log.
#[derive(Debug, Clone)]
pub(crate) struct LogStore {
    log: Arc<RwLock<dyn Wal>>,
    /// Other nodes may have more entries than this log, which may be an older copy.
    has_peers: bool,
}

/// Figures of a log, for as long as it is open.
#[derive(Debug, Clone)]
pub(crate) struct LogGauge {
    log: Weak<RwLock<dyn Wal>>,
}

impl LogGauge {
    /// Bytes of all chunk files.
    pub(crate) fn size_bytes(&self) -> u64 {
        self.log.upgrade().map_or(0, |log| log.read().size_bytes())
    }

    /// The id of an entry, `None` if the log lacks it or cannot be read.
    pub(super) fn id_at(&self, index: u64) -> Option<LogId> {
        let log = self.log.upgrade()?;
        let log = log.read();
        let (id, _) = log.read(index, index + 1).next()?.ok()?;
        Some(convert::log_id(id))
    }

    /// Flushes done with `fdatasync` since the start.
    pub(crate) fn flushes(&self) -> u64 {
        self.log.upgrade().map_or(0, |log| log.read().flushes())
    }
}

impl LogStore {
    /// Verifies and opens the log in `dir`, which this process has locked. A chunk is closed at
    /// `chunk_bytes`; the open chunk's entries stay in memory.
    ///
    /// # Errors
    /// `InvalidData` when the log is damaged or ends before what was acknowledged.
    pub(crate) fn open(dir: &Path, chunk_bytes: usize) -> io::Result<(Self, CheckReport)> {
        let (log, report) = FileWal::open(dir, chunk_bytes)?;
        Ok((Self::new(log), report))
    }

    pub(crate) fn new(log: impl Wal + 'static) -> Self {
        Self { log: Arc::new(RwLock::new(log)), has_peers: false }
    }

    /// The log of a node that is not alone. It never continues as the leader that it was: it could lead with an older copy of
    /// the log, and give other entries the indexes of committed ones.
    pub(crate) fn with_peers(self) -> Self {
        Self { has_peers: true, ..self }
    }

    /// Bytes of all chunk files.
    pub(crate) fn size_bytes(&self) -> u64 {
        self.log.read().size_bytes()
    }

    /// Figures that do not keep the log open.
    pub(crate) fn gauge(&self) -> LogGauge {
        LogGauge { log: Arc::downgrade(&self.log) }
    }

    /// Index of the last entry that was purged because a snapshot holds it.
    pub(crate) fn purged(&self) -> Option<u64> {
        self.log.read().state().purged.map(|log_id| log_id.index)
    }

    /// Index of the last entry, 0 without one.
    pub(super) fn last_index(&self) -> u64 {
        self.log.read().state().last.map_or(0, |log_id| log_id.index)
    }

    /// The position at which the chunk starts that is being written.
    pub(super) fn open_chunk(&self) -> u64 {
        self.log.read().open_chunk()
    }

    /// Whether the directory still has the chunk that starts at `start`, or an earlier one.
    pub(super) fn has_chunk_file(&self, start: u64) -> io::Result<bool> {
        self.log.read().has_chunk(start)
    }

    /// Writes [`PADDING_BYTES`] of checkpoints, which change nothing. raft-log removes only closed
    /// chunks, and closes only full ones.
    pub(super) async fn pad(&self) {
        let padding = Change::Padding(PADDING_BYTES as u64);
        self.durably("failed to pad the metadata log", |log| log.write(padding)).await;
    }

    /// Writes what `write` says and waits until it is durable.
    async fn durably(&self, what: &str, write: impl FnOnce(&mut dyn Wal) -> io::Result<()>) {
        let (sender, receiver) = oneshot::channel();
        {
            let mut log = self.log.write();
            let result = write(&mut *log).and_then(|()| log.flush(Waiter::Caller(sender)));
            if let Err(error) = result {
                fatal(what, &error);
            }
        }
        // The callback terminates the process when the flush fails; it is never dropped otherwise.
        if receiver.await.is_err() {
            fatal(what, &"the flush thread has exited");
        }
    }
}

/// Bytes of one AppendEntries: heartbeats wait behind it.
const APPEND_BYTES_MAX: usize = 1 << 20;

impl RaftLogReader<TypeConfig> for LogStore {
    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, StorageError> {
        let log = self.log.read();
        let (mut entries, mut bytes) = (Vec::new(), 0);
        for item in log.read(start, end) {
            let (log_id, payload) = match item {
                Ok(item) => item,
                Err(error) => fatal("failed to read the metadata log", &error),
            };
            bytes += payload.body.len();
            if bytes > APPEND_BYTES_MAX && !entries.is_empty() {
                break;
            }
            match convert::entry(log_id, payload) {
                Ok(entry) => entries.push(entry),
                Err(error) => fatal("failed to read the metadata log", &error),
            }
        }
        Ok(entries)
    }

    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, StorageError> {
        let start = match range.start_bound() {
            Bound::Included(index) => *index,
            Bound::Excluded(index) => *index + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(index) => *index + 1,
            Bound::Excluded(index) => *index,
            Bound::Unbounded => u64::MAX,
        };
        let log = self.log.read();
        let mut entries = Vec::new();
        for item in log.read(start, end) {
            // openraft takes a short answer for the truth (its #1795), so an error ends here.
            let entry = item.and_then(|(log_id, payload)| convert::entry(log_id, payload));
            match entry {
                Ok(entry) => entries.push(entry),
                Err(error) => fatal("failed to read the metadata log", &error),
            }
        }
        Ok(entries)
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, StorageError> {
        let WalState { purged, last, .. } = self.log.read().state();
        let (purged, last) = (purged.map(convert::log_id), last.map(convert::log_id));
        Ok(LogState { last_purged_log_id: purged, last_log_id: last.max(purged) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), StorageError> {
        let vote = Change::Vote(convert::wal_vote(vote));
        self.durably("failed to save the vote", |log| log.write(vote)).await;
        Ok(())
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, StorageError> {
        let vote = self.log.read().state().vote.map(convert::vote);
        Ok(vote.map(|vote| Vote { committed: vote.committed && !self.has_peers, ..vote }))
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), StorageError> {
        let Some(committed) = committed else {
            return Ok(());
        };
        let committed = convert::wal_log_id(committed);
        let mut log = self.log.write();
        // While a snapshot is installed it runs ahead of the log; the log catches up by a purge.
        if Some(committed) > log.state().last {
            return Ok(());
        }
        if let Err(error) = log.write(Change::Commit(committed)) {
            fatal("failed to save the committed position", &error);
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, StorageError> {
        Ok(self.log.read().state().committed.map(convert::log_id))
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: LogFlushed<TypeConfig>,
    ) -> Result<(), StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut log = self.log.write();
        // What a snapshot holds is not stored again.
        let purged = log.state().purged.map(|log_id| log_id.index);
        let result = entries
            .into_iter()
            .map(convert::wal_entry)
            .filter(|(log_id, _)| Some(log_id.index) > purged)
            .try_for_each(|(log_id, payload)| log.write(Change::Append(log_id, payload)))
            .and_then(|()| log.flush(Waiter::Append(callback)));
        if let Err(error) = result {
            fatal("failed to append to the metadata log", &error);
        }
        Ok(())
    }

    async fn truncate(&mut self, log_id: LogId) -> Result<(), StorageError> {
        let change = Change::Truncate(log_id.index);
        self.durably("failed to truncate the metadata log", |log| log.write(change)).await;
        Ok(())
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), StorageError> {
        let log_id = convert::wal_log_id(log_id);
        self.durably("failed to purge the metadata log", |log| {
            // A snapshot that was received replaces entries that were never committed, also those
            // after it.
            let state = log.state();
            let first = state.purged.map_or(0, |purged| purged.index + 1);
            if state.last.is_some_and(|last| last < log_id && last.index > log_id.index) {
                log.write(Change::Truncate(first))?;
            }
            log.write(Change::Purge(log_id))
        })
        .await;
        Ok(())
    }
}
