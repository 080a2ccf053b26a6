//! The files of a journal and the memory over them: slots, space, footers, the tail cache.
//!
//! It knows bytes, file numbers and the footer of a file, and nothing of logs and their queues.

pub(crate) mod counters;
pub(crate) mod files;
pub(crate) mod footer_cache;
pub(crate) mod footer_outline;
mod residue;
pub(crate) mod slots;
pub(crate) mod space;
mod tail;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use strandline_protocol::clock::Clock;

use self::counters::Counters;
use self::files::{FilePin, Files, JournalFile};
use self::footer_cache::FooterCache;
use self::footer_outline::WantedRuns;
use self::slots::Refusals;
use self::space::{DiskLevel, Space};
use self::tail::TailCache;
use crate::disk::{BufferPool, Disk, DiskFile, WriteAccess};
use crate::error::{LogError, ReadError, io};
use crate::format::JournalId;
use crate::format::footer::FileIndex;
use crate::options::JournalOptions;
use crate::signal::Signal;

/// The fewest bytes of buffers that wait for their next group or read. With much memory, they are a
/// sixteenth of the tail cache's share.
const IDLE_BUFFERS_MIN: usize = 16 << 20;

/// The files of one journal.
#[derive(Debug)]
pub(crate) struct Store {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) clock: Arc<dyn Clock>,
    /// The wall clock minus the monotonic one, when the journal was opened.
    steady_offset_ms: i64,
    pub(crate) options: JournalOptions,
    pub(crate) journal_id: JournalId,
    pub(crate) block: u64,
    /// Direct I/O works here; cleared when the file system refuses it.
    direct: AtomicBool,
    pub(crate) files: Files,
    pub(crate) space: Space,
    pub(crate) tail: TailCache,
    pub(crate) footers: FooterCache,
    pub(crate) pool: Arc<BufferPool>,
    pub(crate) counters: Counters,
    refusals: Refusals,
    /// The appended bytes for which background work has gone without a pause.
    paced: AtomicU64,
    /// Groups written, and when that was noticed.
    groups_seen: Mutex<(u64, Duration)>,
    /// Held while a file is taken for batches or compaction: both count what is left.
    taking: Mutex<()>,
    /// Held while the footer of a sealed file is written again.
    moving_footer: Mutex<()>,
    /// There may be work for housekeeping.
    pub(crate) work: Signal,
    /// Housekeeping is to end.
    closing: AtomicBool,
}

fn monotonic_ms(clock: &dyn Clock) -> i64 {
    i64::try_from(clock.monotonic().as_millis()).unwrap_or(i64::MAX)
}

impl Store {
    pub(crate) fn new(
        (disk, clock): (Arc<dyn Disk>, Arc<dyn Clock>),
        options: JournalOptions,
        journal_id: JournalId,
        (file_size, block): (u64, u64),
    ) -> Self {
        Self {
            journal_id,
            block,
            direct: AtomicBool::new(options.direct_io),
            files: Files::new(options.open_files_max),
            space: Space::new(file_size),
            tail: TailCache::new(options.tail_cache_bytes, file_size),
            footers: FooterCache::new(options.footer_cache_bytes),
            pool: BufferPool::new(IDLE_BUFFERS_MIN.max(options.tail_cache_bytes / 16)),
            counters: Counters::default(),
            refusals: Refusals::default(),
            paced: AtomicU64::new(0),
            groups_seen: Mutex::default(),
            taking: Mutex::new(()),
            moving_footer: Mutex::new(()),
            work: Signal::default(),
            closing: AtomicBool::new(false),
            steady_offset_ms: clock.unix_millis() - monotonic_ms(&*clock),
            disk,
            clock,
            options,
        }
    }

    /// Ends housekeeping.
    pub(crate) fn close(&self) {
        self.closing.store(true, Ordering::SeqCst);
        self.work.notify();
        self.tail.full.notify();
    }

    pub(crate) fn is_closing(&self) -> bool {
        self.closing.load(Ordering::SeqCst)
    }

    pub(crate) fn now_ms(&self) -> i64 {
        self.clock.unix_millis()
    }

    /// The time by which producers expire. It ignores jumps of the wall clock, because a log that
    /// forgets a producer too early appends its retries again (I11).
    pub(crate) fn steady_ms(&self) -> i64 {
        self.steady_offset_ms + monotonic_ms(&*self.clock)
    }

    /// The footer of a sealed file, which is pinned.
    pub(crate) fn footer(&self, pin: &FilePin) -> Result<Arc<FileIndex>, ReadError> {
        self.load_footer(&pin.0)
    }

    /// As [`Self::footer`], but the result may lack everything except the wanted runs.
    pub(crate) fn footer_with(
        &self,
        pin: &FilePin,
        wanted: &WantedRuns,
    ) -> Result<Arc<FileIndex>, ReadError> {
        self.footers.excerpt(&*self.disk, &pin.0, wanted).map_or_else(|| self.footer(pin), Ok)
    }

    pub(crate) fn load_footer(&self, file: &JournalFile) -> Result<Arc<FileIndex>, ReadError> {
        self.footers.load(&*self.disk, self.journal_id, file).map_err(|failure| {
            file.damaged.store(true, Ordering::Relaxed);
            ReadError::io(file.number, &failure)
        })
    }

    /// The disk level if `bytes` more were written. Cheap.
    pub(crate) fn level_with(&self, bytes: usize) -> DiskLevel {
        let (level, changed) = self.space.check_level(bytes as u64);
        if changed {
            let left = self.space.account().left();
            tracing::warn!(?level, left, "the disk space level changed");
            self.work.notify();
        }
        level
    }

    /// How full the disk is, and so which writes are still allowed.
    pub(crate) fn update_level(&self) -> DiskLevel {
        self.level_with(0)
    }

    pub(crate) fn is_direct(&self) -> bool {
        self.direct.load(Ordering::Relaxed)
    }

    /// Opens a file for durable writes: past the page cache, or through it if the file system refuses
    /// that (then the second value is false and the caller flushes).
    pub(crate) fn open_for_writing(
        &self,
        path: &Path,
    ) -> Result<(Arc<dyn DiskFile>, bool), LogError> {
        if self.is_direct() {
            match self.disk.open_write(path, WriteAccess::DirectDurable) {
                Ok(handle) => return Ok((handle, true)),
                Err(error) if is_refusal(&error) => self.fall_back(),
                Err(error) => return Err(io("open", path)(error)),
            }
        }
        Ok((self.open_buffered(path)?, false))
    }

    pub(crate) fn open_buffered(&self, path: &Path) -> Result<Arc<dyn DiskFile>, LogError> {
        let handle = self.disk.open_write(path, WriteAccess::Buffered);
        handle.map_err(io("open", path))
    }

    fn fall_back(&self) {
        if self.direct.swap(false, Ordering::Relaxed) {
            tracing::warn!(
                dir = %self.options.dir.display(),
                "the file system does not support direct I/O: using the page cache and fdatasync"
            );
        }
    }
}

/// Errors by which file systems say that they do not do direct I/O.
fn is_refusal(error: &std::io::Error) -> bool {
    matches!(error.kind(), std::io::ErrorKind::InvalidInput | std::io::ErrorKind::Unsupported)
}
