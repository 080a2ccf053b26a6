//! Options of a journal and of its logs. Units are bytes unless the name says otherwise.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicI64;
use std::time::Duration;

use strandline_protocol::clock::Stopwatch;

/// The largest batch that a journal stores by default, in bytes.
pub const BATCH_BYTES_MAX: usize = 128 << 20;

/// Called once with a reason when the journal must not continue (I23).
#[derive(Clone)]
pub struct FatalHook(Arc<dyn Fn(&str) + Send + Sync>);

impl FatalHook {
    /// A hook for tests, which observe the end instead of meeting it.
    pub fn new(hook: impl Fn(&str) + Send + Sync + 'static) -> Self {
        Self(Arc::new(hook))
    }

    pub(crate) fn call(&self, reason: &str) {
        (self.0)(reason);
    }
}

impl Default for FatalHook {
    /// Reports the reason, and exits with a non-zero status.
    #[expect(clippy::disallowed_methods, reason = "a simulation sets its own hook")]
    fn default() -> Self {
        Self::new(|reason| {
            tracing::error!(reason, "the journal cannot continue; exiting");
            std::process::abort();
        })
    }
}

impl std::fmt::Debug for FatalHook {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("FatalHook")
    }
}

/// Called by the writer after each group with its bytes and how long its durable write took; it must
/// not wait for anything.
#[derive(Clone)]
pub struct GroupHook(Arc<dyn Fn(usize, Duration) + Send + Sync>);

impl GroupHook {
    /// A hook that counts.
    pub fn new(hook: impl Fn(usize, Duration) + Send + Sync + 'static) -> Self {
        Self(Arc::new(hook))
    }

    pub(crate) fn call(&self, bytes: usize, took: Duration) {
        (self.0)(bytes, took);
    }
}

impl Default for GroupHook {
    /// Counts nothing.
    fn default() -> Self {
        Self::new(|_, _| {})
    }
}

impl std::fmt::Debug for GroupHook {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("GroupHook")
    }
}

/// Options of a journal.
#[derive(Clone, Debug)]
pub struct JournalOptions {
    /// The directory; it is created if it does not exist.
    pub dir: PathBuf,
    /// Write past the page cache where the file system allows it. Otherwise each group goes
    /// through the page cache and is flushed: as durable, and slower.
    pub direct_io: bool,
    /// Size of a file. 0 chooses `max(64 MiB, file system / 1024)`. On a small or full disk files are
    /// smaller than that.
    pub file_size_bytes: u64,
    /// Files are not made smaller than this for lack of space, unless `file_size_bytes` is.
    pub file_size_min_bytes: u64,
    /// Size of the very first file, so that a first start is quick.
    pub first_file_size_bytes: u64,
    /// A file is sealed before it is full once it has this many runs, because nothing is written
    /// while its footer is encoded.
    pub file_runs_max: usize,
    /// Zero-filled files that wait for use take at most this much.
    pub prealloc_bytes: u64,
    /// Groups that stay in memory for readers. The file that is being written is always in
    /// memory, even if it is larger; a file is made no larger than this, but at least 64 MiB.
    /// [`Journal::limit_tail_cache`](crate::Journal::limit_tail_cache) changes it later.
    pub tail_cache_bytes: usize,
    /// Footers that stay in memory for readers.
    pub footer_cache_bytes: usize,
    /// The producers that all logs remember.
    pub producer_bytes_max: usize,
    /// The size of a full group. Hot groups grow to eight times that where writes have a high latency.
    pub group_bytes: usize,
    /// Largest batch. It gets a group of its own if it is larger than `group_bytes`, and a larger
    /// file if it is larger than half a file.
    pub batch_bytes_max: usize,
    /// Largest run: what a reader checks and reads at a time.
    pub run_bytes_max: usize,
    /// Bytes that wait for the disk before appends are refused as backlogged.
    pub pending_bytes_max: usize,
    /// The journal writes here the number of its last durable group, which only grows.
    pub durable_sequence: Arc<AtomicI64>,
    /// Runs while the writer is at a group, so that others see a disk that hangs.
    pub writing: Arc<Stopwatch>,
    /// Space that belongs to the files below `metadata_dir` and is never taken. They have as much of it
    /// as they are large.
    pub metadata_reserve_bytes: u64,
    /// Where the files are that the reserve is for.
    pub metadata_dir: PathBuf,
    /// While there is space, copy-forward copies at most this much per second more than is appended.
    pub copy_bytes_per_second: u64,
    /// Files that stay open for reading. Others are opened for each read.
    pub open_files_max: usize,
    /// Threads that read footers at start.
    pub recovery_threads: usize,
    /// Without threads, `Journal::step` and `Journal::maintain` do the work: one seed then
    /// gives one history.
    pub threads: bool,
    /// The hook that terminates the process.
    pub fatal: FatalHook,
    /// The hook that counts written groups.
    pub group_written: GroupHook,
}

impl JournalOptions {
    /// The defaults for a directory; the metadata are beside it.
    #[must_use]
    pub fn new(dir: impl Into<PathBuf>) -> Self {
        let dir = dir.into();
        Self {
            metadata_dir: dir.with_file_name("metadata"),
            dir,
            direct_io: true,
            file_size_bytes: 0,
            file_size_min_bytes: 4 << 20,
            first_file_size_bytes: 16 << 20,
            file_runs_max: 256 << 10,
            prealloc_bytes: 256 << 20,
            tail_cache_bytes: 128 << 20,
            footer_cache_bytes: 16 << 20,
            producer_bytes_max: 1 << 30,
            group_bytes: 1 << 20,
            batch_bytes_max: BATCH_BYTES_MAX,
            run_bytes_max: 128 << 10,
            pending_bytes_max: 256 << 20,
            durable_sequence: Arc::new(AtomicI64::new(-1)),
            writing: Arc::default(),
            metadata_reserve_bytes: 512 << 20,
            copy_bytes_per_second: 64 << 20,
            open_files_max: 16,
            recovery_threads: 4,
            threads: true,
            fatal: FatalHook::default(),
            group_written: GroupHook::default(),
        }
    }
}

/// Options of one log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionLogOptions {
    /// `segment.bytes`
    pub segment_bytes: u64,
    /// `segment.ms`
    pub segment_ms: i64,
    /// `tier.seal.max.age` in ms, where the log is tiered.
    pub seal_max_age_ms: Option<i64>,
    /// `producer.id.expiration.ms`
    pub producer_expiration_ms: i64,
    /// The most producers that the log remembers. It admits no new ones from 90% of that on.
    pub producers_max: usize,
}

impl Default for PartitionLogOptions {
    /// Kafka's defaults.
    fn default() -> Self {
        Self {
            segment_bytes: 1 << 30,
            segment_ms: 7 * 24 * 3600 * 1000,
            seal_max_age_ms: None,
            producer_expiration_ms: 24 * 3600 * 1000,
            producers_max: 100_000,
        }
    }
}
