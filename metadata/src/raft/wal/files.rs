//! The Raft log in raft-log's chunk files. Its flush thread writes all changes in order.

use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use raft_log::RaftLog;
use raft_log::api::raft_log_writer::RaftLogWriter;
use raft_log::codeq::Span;

use super::acknowledged_end::AcknowledgedEnd;
use super::check::{self, CheckReport};
use super::flush_callback::{FlushCallback, Waiter};
use super::types::WalTypes;
use super::{Change, Entries, Wal, WalState};

/// Entries kept in memory beside those of the open chunk.
const CACHE_BYTES: usize = 4 << 20;

/// No flush begins with an entry: the vote is repeated in front of it if need be. This is how
/// [`check`] tells the entries of one interrupted flush from those of later flushes.
#[derive(Debug)]
pub(crate) struct FileWal {
    log: RaftLog<WalTypes>,
    acknowledged_end: Arc<AcknowledgedEnd>,
    /// The position after the last change of this process.
    end: u64,
    /// Nothing but padding was written since the last flush.
    is_flushed: bool,
}

impl FileWal {
    /// See [`LogStore::open`](crate::raft::log_store::LogStore::open).
    pub(crate) fn open(dir: &Path, chunk_bytes: usize) -> io::Result<(Self, CheckReport)> {
        fs::create_dir_all(dir)?;
        let (acknowledged_end, existed) = AcknowledgedEnd::open(dir)?;
        if !existed {
            if !check::chunk_files(dir)?.is_empty() {
                let name = dir.join(super::acknowledged_end::FILE_NAME);
                let message = format!(
                    "`{}` is missing beside a metadata log: restore it, or the whole directory, \
                     from a copy",
                    name.display()
                );
                return Err(io::Error::new(io::ErrorKind::InvalidData, message));
            }
            acknowledged_end.persist(dir)?;
        }
        let report = check::check(dir, &acknowledged_end)?;
        let mut config = raft_log::Config::new(dir.display());
        config.wal.chunk_max_size = Some(chunk_bytes);
        config.wal.read_buffer_size = Some(256 << 10);
        config.wal.truncate_incomplete_record = Some(false);
        config.wal.flush_batch_wait = Some(std::time::Duration::ZERO);
        config.wal.flush_queue_max_bytes = Some(16 << 20);
        config.log_cache_capacity = Some(CACHE_BYTES);
        let log = RaftLog::open(Arc::new(config))?;
        verify_contiguous(&log)?;
        let acknowledged_end = Arc::new(acknowledged_end);
        Ok((Self { log, acknowledged_end, end: 0, is_flushed: true }, report))
    }
}

/// Every entry that the state speaks of is there.
fn verify_contiguous(log: &RaftLog<WalTypes>) -> io::Result<()> {
    let state = log.log_state();
    let first = state.purged().map_or(0, |log_id| log_id.index + 1);
    let end = state.last().map_or(0, |log_id| log_id.index + 1).max(first);
    let mut expected = first;
    for entry in log.read(first, end) {
        let (log_id, _) = entry?;
        if log_id.index != expected {
            break;
        }
        expected += 1;
    }
    if expected == end {
        return Ok(());
    }
    let message = format!(
        "the metadata log lacks entry {expected} of {first}..{end}: a chunk file is missing; \
         restore it from a copy"
    );
    Err(io::Error::new(io::ErrorKind::InvalidData, message))
}

impl Wal for FileWal {
    fn state(&self) -> WalState {
        let state = self.log.log_state();
        WalState {
            vote: state.vote().copied(),
            last: state.last().copied(),
            committed: state.committed().copied(),
            purged: state.purged().copied(),
        }
    }

    fn read(&self, start: u64, end: u64) -> Entries<'_> {
        Box::new(self.log.read(start, end))
    }

    fn write(&mut self, change: Change) -> io::Result<()> {
        let log = &mut self.log;
        if self.is_flushed
            && matches!(change, Change::Append(..))
            && let Some(vote) = log.log_state().vote().copied()
        {
            log.save_vote(vote)?;
        }
        self.is_flushed &= matches!(change, Change::Padding(_));
        let segment = match change {
            Change::Vote(vote) => log.save_vote(vote)?,
            Change::Append(log_id, payload) => log.append([(log_id, payload)])?,
            Change::Commit(log_id) => log.commit(log_id)?,
            Change::Truncate(index) => log.truncate(index)?,
            Change::Purge(log_id) => log.purge(log_id)?,
            Change::Padding(bytes) => {
                // Checkpoints, which repeat the state.
                let mut segment = log.save_user_data(None)?;
                let end = segment.end().0 + bytes;
                while segment.end().0 < end {
                    segment = log.save_user_data(None)?;
                }
                segment
            }
        };
        self.end = segment.end().0;
        Ok(())
    }

    fn flush(&mut self, waiter: Waiter) -> io::Result<()> {
        self.is_flushed = true;
        let acknowledged_end = Arc::clone(&self.acknowledged_end);
        self.log.flush(true, Some(FlushCallback { end: self.end, acknowledged_end, waiter }))
    }

    fn size_bytes(&self) -> u64 {
        self.log.on_disk_size()
    }

    fn flushes(&self) -> u64 {
        self.log.stat().flush_metrics.sync_batch_count
    }

    fn open_chunk(&self) -> u64 {
        self.log.stat().open_chunk.global_start
    }

    fn has_chunk(&self, start: u64) -> io::Result<bool> {
        let files = check::chunk_files(self.log.config().wal.dir.as_ref())?;
        Ok(files.first().is_some_and(|(first, _)| *first <= start))
    }
}
