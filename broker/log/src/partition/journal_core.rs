//! What the logs of a journal share with its writer and its housekeeping.

use std::fmt::Debug;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use strandline_protocol::TopicPartition;

use super::overlap::Overlap;
use super::producer_limit::ProducerLimit;
use super::writer_queue::WriterQueue;
use crate::error::LogError;
use crate::signal::Signal;
use crate::store::Store;

/// How long an entry that frees space waits for space at most.
const STALL_MAX: Duration = Duration::from_secs(30);

/// Does the work of the journal's threads where it has none: one seed then gives one history.
pub(crate) trait Worker: Debug + Send + Sync {
    /// Does one piece of work; false if there is none.
    fn work(&self) -> bool;
}

/// See [`crate::Journal::on_damage`].
pub(crate) struct DamageHook(pub(crate) Box<dyn Fn(TopicPartition, i64) + Send + Sync>);

impl Debug for DamageHook {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("DamageHook")
    }
}

/// The files, the writer's queue, and the state of the journal as a whole.
#[derive(Debug)]
pub(crate) struct JournalCore {
    pub(crate) store: Store,
    pub(crate) queue: WriterQueue,
    pub(crate) overlap: Overlap,
    pub(crate) producers: ProducerLimit,
    /// Highest metadata index on which a destructive step was based.
    pub(crate) metadata_index: AtomicU64,
    /// Number of the last sealed cold file.
    pub(crate) last_cold_file: AtomicU64,
    /// Number of the hot file that was opened last.
    pub(crate) hot_file: AtomicU64,
    /// Sequence of the next group of either stream.
    pub(crate) sequence: AtomicU64,
    pub(crate) stopped: AtomicBool,
    /// Since when the writer holds back entries for lack of space, in ms of the monotonic clock plus
    /// one; 0 if it does not.
    stalled_since: AtomicU64,
    /// Entries are queued that free files.
    pub(crate) recycling: AtomicBool,
    /// A cold file is being written.
    is_writing_cold: AtomicBool,
    /// A group became durable, or the journal stopped.
    pub(crate) durable: Signal,
    pub(crate) worker: OnceLock<Weak<dyn Worker>>,
    pub(crate) damage_hook: OnceLock<DamageHook>,
}

impl JournalCore {
    /// Continues after what recovery found: metadata index, last cold file, next sequence.
    pub(crate) fn new(store: Store, (index, cold, sequence): (u64, u64, u64)) -> Self {
        Self {
            producers: ProducerLimit::new(store.options.producer_bytes_max, store.space.file_size),
            store,
            queue: WriterQueue::default(),
            overlap: Overlap::default(),
            metadata_index: AtomicU64::new(index),
            last_cold_file: AtomicU64::new(cold),
            hot_file: AtomicU64::new(0),
            sequence: AtomicU64::new(sequence),
            stopped: AtomicBool::new(false),
            stalled_since: AtomicU64::new(0),
            recycling: AtomicBool::new(false),
            is_writing_cold: AtomicBool::new(false),
            durable: Signal::default(),
            worker: OnceLock::new(),
            damage_hook: OnceLock::new(),
        }
    }

    /// Ends the journal: nothing is acknowledged from here on (I23).
    pub(crate) fn fail(&self, error: &LogError) {
        let source = std::error::Error::source(error).map(ToString::to_string);
        self.stopped.store(true, Ordering::SeqCst);
        self.durable.notify();
        self.queue.wake();
        let reason = format!("{error}: {}", source.unwrap_or_default());
        self.store.options.fatal.call(&reason);
    }

    /// Reports that a log cannot be read at `offset`, or later in the same file.
    pub(crate) fn found_damage(&self, tp: TopicPartition, offset: i64) {
        if let Some(hook) = self.damage_hook.get() {
            (hook.0)(tp, offset);
        }
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.stopped.load(Ordering::SeqCst)
    }

    /// Waits until the writer has made something durable. Blocks; without threads it does their
    /// work meanwhile.
    ///
    /// # Errors
    ///
    /// If the journal stops before, or has no space to get there.
    pub(crate) fn wait_durable(&self, done: impl Fn() -> bool) -> Result<(), LogError> {
        if self.store.options.threads {
            self.durable.wait_until(|| done() || self.is_stopped() || self.is_futile());
        } else {
            let worker = self.worker.get().and_then(Weak::upgrade);
            while !done() && !self.is_stopped() {
                if !worker.as_ref().is_some_and(|worker| worker.work()) && !done() {
                    break;
                }
            }
        }
        if done() {
            Ok(())
        } else if self.is_stopped() || self.store.is_closing() {
            Err(LogError::Stopped)
        } else {
            Err(LogError::NoSpace)
        }
    }

    /// Whether waiting for the writer leads to nothing: it has had no space for long, or housekeeping,
    /// which could make some, has ended.
    fn is_futile(&self) -> bool {
        let since = self.stalled_since.load(Ordering::SeqCst);
        let stalled = self.monotonic_ms().saturating_sub(since.saturating_sub(1));
        since > 0 && (self.store.is_closing() || u128::from(stalled) >= STALL_MAX.as_millis())
    }

    fn monotonic_ms(&self) -> u64 {
        u64::try_from(self.store.clock.monotonic().as_millis()).unwrap_or(u64::MAX)
    }

    /// Notes whether the writer holds back entries for lack of space.
    pub(crate) fn set_stalled(&self, stalled: bool) {
        let since = if stalled { self.monotonic_ms() + 1 } else { 0 };
        if !stalled || self.stalled_since.load(Ordering::SeqCst) == 0 {
            self.stalled_since.store(since, Ordering::SeqCst);
        }
        if stalled {
            // Callers that wait check whether that is still of use.
            self.durable.notify();
        }
    }

    pub(crate) fn note_metadata_index(&self, index: u64) {
        let _ = self.metadata_index.fetch_max(index, Ordering::AcqRel);
    }
}

/// The right to write a cold file. There is one: recovery takes only the last one for unfinished.
#[derive(Debug)]
pub(crate) struct ColdStream(Arc<JournalCore>);

impl ColdStream {
    /// `None` while another cold file is being written.
    pub(crate) fn take(core: &Arc<JournalCore>) -> Option<Self> {
        let is_taken = core.is_writing_cold.swap(true, Ordering::AcqRel);
        (!is_taken).then(|| Self(Arc::clone(core)))
    }
}

impl Drop for ColdStream {
    fn drop(&mut self) {
        self.0.is_writing_cold.store(false, Ordering::Release);
        self.0.store.work.notify();
    }
}
