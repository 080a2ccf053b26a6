//! The log of one partition: what it consists of, and its offsets.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::Mutex;
use strandline_protocol::TopicPartition;

use super::epochs::EpochCache;
use super::extents::Extent;
use super::journal_core::JournalCore;
use super::pending::Pending;
use super::producer_limit::Admissions;
use super::producer_snapshot::ProducerSnapshot;
use super::producers::{AbortedTransaction, CompletedTransaction, ProducerState, ProducerTable};
use super::queued_log::QueuedLog;
use super::recently_aborted::RecentlyAborted;
use super::retention_times::UnsetTimestamps;
use super::state_records::{LogBounds, SegmentSummary};
use crate::error::LogError;
use crate::format::run::Run;
use crate::options::PartitionLogOptions;

/// Is notified of the writer's progress in a log. Called by the writer thread for each group, once
/// per touched log: it must return quickly.
pub trait LogObserver: Send + Sync {
    /// [`PartitionLog::read_for_follower`] returns everything below `end_offset`, although it is not
    /// durable yet. Called only after [`PartitionLog::serve_followers`].
    fn encoded(&self, end_offset: i64);

    /// Everything below `durable_end_offset` is on stable storage here.
    fn durable(&self, durable_end_offset: i64);
}

/// The log of one partition.
pub struct PartitionLog {
    pub(crate) topic_partition: TopicPartition,
    pub(super) core: Arc<JournalCore>,
    pub(super) inner: Mutex<Inner>,
    pub(super) observer: Mutex<Option<Weak<dyn LogObserver>>>,
    /// Held while the log is cut or emptied, and while a compacted part takes its place. Before `inner`.
    pub(super) generation_lock: Mutex<()>,
    /// For the queue of the writer, which holds logs.
    pub(super) this: Weak<Self>,
}

/// Whose batches enter the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Leadership {
    /// Not decided yet: any of an epoch that is not older than the last.
    Unset,
    /// Those of clients and coordinators in this leader epoch.
    Leader(i32),
    /// Those that the leader replicates.
    Follower,
}

/// What the mutex of a log guards.
#[derive(Debug)]
pub(super) struct Inner {
    pub(super) options: Arc<PartitionLogOptions>,
    pub(super) log_start: i64,
    pub(super) local_start: i64,
    /// Log start and local log start as they are once everything queued is durable.
    pub(super) starts_queued: (i64, i64),
    /// One past the last offset that was assigned.
    pub(super) log_end: i64,
    /// One past the last offset that is durable.
    pub(super) durable_end: i64,
    /// The last stable offset when the high watermark moved last.
    pub(super) stable_end: i64,
    pub(super) epochs: EpochCache,
    /// Ranges in sealed files, by offset.
    pub(super) extents: Vec<Extent>,
    /// Runs in the hot file that is being written.
    pub(super) open_runs: Vec<Run>,
    /// The file that `open_runs` are in.
    pub(super) open_file: u64,
    /// A truncation cut open runs: what the file says of producers has to be folded again.
    pub(super) runs_cut: bool,
    /// The file that holds the newest complete state of this log.
    pub(super) state_file: u64,
    pub(super) pending: Pending,
    /// Segments that overlap `[local_start, log_end)`; the last one is active.
    pub(super) segments: Vec<SegmentSummary>,
    /// What packing has saved in the active segment since this log was opened. It counts towards
    /// the segment's size, so that records are uploaded and deleted as soon as unpacked ones.
    pub(super) saved_bytes: u64,
    pub(super) producers: Option<Box<ProducerTable>>,
    pub(super) admissions: Admissions,
    /// One past the last offset that was compacted.
    pub(super) clean_end: i64,
    /// How often the log was cut or emptied.
    pub(super) generation: u64,
    /// Producers at the local log start; `None` if there are none.
    pub(super) start_producers: Option<Box<ProducerSnapshot>>,
    /// Producers at a recent segment border, from which the next upload replays.
    pub(super) border_producers: Option<Box<ProducerSnapshot>>,
    /// Transactions whose marker may not be durable yet.
    pub(super) completed: Vec<CompletedTransaction>,
    pub(super) aborted: RecentlyAborted,
    pub(super) unset: UnsetTimestamps,
    pub(super) leadership: Leadership,
    /// Followers read the batches of a leader while they are being written.
    pub(super) has_followers: bool,
    /// No appends: being truncated, or deleted.
    pub(super) closed: bool,
    pub(super) deleted: bool,
}

/// What recovery knows of a log.
#[derive(Debug, Default)]
pub(crate) struct Restored {
    pub(crate) bounds: LogBounds,
    pub(crate) extents: Vec<Extent>,
    pub(crate) segments: Vec<SegmentSummary>,
    pub(crate) producers: ProducerTable,
    pub(crate) aborted: Vec<AbortedTransaction>,
    pub(crate) start_producers: Option<Box<ProducerSnapshot>>,
    pub(crate) state_file: u64,
    pub(crate) clean_end: i64,
}

impl PartitionLog {
    pub(crate) fn new(
        topic_partition: TopicPartition,
        core: Arc<JournalCore>,
        options: Arc<PartitionLogOptions>,
        restored: Restored,
    ) -> Arc<Self> {
        let Restored {
            bounds,
            mut extents,
            mut segments,
            mut producers,
            aborted,
            start_producers,
            state_file,
            clean_end,
        } = restored;
        producers.settle();
        producers.mark_seen(core.store.steady_ms());
        extents.shrink_to_fit();
        segments.shrink_to_fit();
        // Recovery may date the active segment by its records. One from the future must not delay its upload.
        if let Some(active) = segments.last_mut().filter(|it| it.created_ms == it.max_timestamp) {
            active.created_ms = active.created_ms.min(core.store.now_ms());
        }
        let mut inner = Inner {
            options,
            log_start: bounds.log_start_offset,
            local_start: bounds.local_log_start_offset,
            starts_queued: (bounds.log_start_offset, bounds.local_log_start_offset),
            log_end: bounds.log_end_offset,
            durable_end: bounds.log_end_offset,
            stable_end: bounds.log_start_offset,
            epochs: EpochCache::from_entries(bounds.epochs),
            extents,
            open_runs: Vec::new(),
            open_file: 0,
            runs_cut: false,
            state_file,
            pending: Pending::default(),
            segments,
            saved_bytes: 0,
            producers: (!producers.is_empty()).then(|| Box::new(producers)),
            admissions: Admissions::default(),
            clean_end,
            generation: 0,
            start_producers,
            border_producers: None,
            completed: Vec::new(),
            aborted: RecentlyAborted::new(aborted, bounds.local_log_start_offset),
            unset: UnsetTimestamps::below(bounds.log_end_offset),
            leadership: Leadership::Unset,
            has_followers: false,
            closed: false,
            deleted: false,
        };
        inner.await_recovered_markers();
        Arc::new_cyclic(|this| Self {
            topic_partition,
            core,
            inner: Mutex::new(inner),
            observer: Mutex::new(None),
            generation_lock: Mutex::new(()),
            this: Weak::clone(this),
        })
    }

    pub(crate) fn set_producers(&self, mut table: ProducerTable) {
        table.mark_seen(self.core.store.steady_ms());
        let mut inner = self.inner.lock();
        inner.producers = (!table.is_empty()).then(|| Box::new(table));
        inner.await_recovered_markers();
    }

    pub(crate) fn core(&self) -> &Arc<JournalCore> {
        &self.core
    }

    /// The partition.
    #[must_use]
    pub fn topic_partition(&self) -> TopicPartition {
        self.topic_partition
    }

    /// Sets the observer, replacing any earlier one.
    pub fn set_observer(&self, observer: Weak<dyn LogObserver>) {
        *self.observer.lock() = Some(observer);
    }

    pub(crate) fn observer(&self) -> Option<Arc<dyn LogObserver>> {
        self.observer.lock().as_ref().and_then(Weak::upgrade)
    }

    /// From now on this broker leads the log: only appends in this leader epoch enter it. What was
    /// accepted before stays.
    pub fn lead(&self, leader_epoch: i32) {
        self.inner.lock().leadership = Leadership::Leader(leader_epoch);
    }

    /// From now on this broker does not lead the log: only a leader's batches enter it.
    pub fn follow(&self) {
        self.inner.lock().leadership = Leadership::Follower;
    }

    /// Changes what acts on this log from the next append on.
    pub fn update_options(&self, options: PartitionLogOptions) {
        self.inner.lock().options = Arc::new(options);
    }

    /// First offset that readers may ask for, wherever it is kept.
    #[must_use]
    pub fn log_start_offset(&self) -> i64 {
        self.inner.lock().log_start
    }

    /// First offset that is kept here.
    #[must_use]
    pub fn local_log_start_offset(&self) -> i64 {
        self.inner.lock().local_start
    }

    /// One past the last assigned offset.
    #[must_use]
    pub fn log_end_offset(&self) -> i64 {
        self.inner.lock().log_end
    }

    /// One past the last durable offset.
    #[must_use]
    pub fn durable_end_offset(&self) -> i64 {
        self.inner.lock().durable_end
    }

    /// First offset of the oldest transaction that is open or whose marker is not durable yet,
    /// or else the durable end.
    #[must_use]
    pub fn last_stable_offset(&self) -> i64 {
        let inner = self.inner.lock();
        let high_watermark = inner.durable_end;
        inner.stable_at(high_watermark)
    }

    /// The last stable offset under a high watermark: a transaction counts as decided only
    /// when its marker is below it.
    #[must_use]
    pub fn last_stable_offset_at(&self, high_watermark: i64) -> i64 {
        self.inner.lock().stable_at(high_watermark)
    }

    /// Forgets decided transactions below a high watermark, which only grows. True if the last
    /// stable offset went over the border of a segment: one can be tiered, or one has begun whose
    /// age counts.
    #[must_use]
    pub fn high_watermark_advanced(&self, high_watermark: i64) -> bool {
        let mut inner = self.inner.lock();
        if !inner.completed.is_empty() {
            inner.completed.retain(|t| t.marker_offset >= high_watermark);
        }
        let stable = inner.stable_at(high_watermark);
        let before = std::mem::replace(&mut inner.stable_end, stable);
        let mut borders = inner.segments.iter().rev().map(|s| s.base_offset);
        let last = borders.find(|border| *border <= stable);
        stable > before && last.is_some_and(|border| border >= before)
    }

    /// Bytes of batches from the local log start to the end.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        self.inner.lock().segments.iter().map(|s| s.bytes).sum()
    }

    /// The free bytes of the disk that the journal has not reserved.
    #[must_use]
    pub fn free_disk_bytes(&self) -> u64 {
        let account = self.core.store.space.account();
        account.left().saturating_sub(account.reserve())
    }

    /// The epoch of the newest batch, -1 without one.
    #[must_use]
    pub fn latest_leader_epoch(&self) -> i32 {
        self.inner.lock().epochs.latest().unwrap_or(-1)
    }

    /// The largest epoch at most `leader_epoch` and one past its last offset, as KIP-101
    /// defines it; (-1, -1) if that is not known.
    #[must_use]
    pub fn epoch_end_offset(&self, leader_epoch: i32) -> (i32, i64) {
        let inner = self.inner.lock();
        inner.epochs.end_offset(leader_epoch, inner.log_end)
    }

    /// Leader epochs with their start offsets.
    #[must_use]
    pub fn leader_epochs(&self) -> Vec<(i32, i64)> {
        self.inner.lock().epochs.entries().to_vec()
    }

    /// The epoch of the batch at an offset, -1 if unknown.
    #[must_use]
    pub fn leader_epoch_at(&self, offset: i64) -> i32 {
        self.inner.lock().epochs.epoch_at(offset)
    }

    /// Whether the log checks the sequence of this producer's next batch.
    #[must_use]
    pub fn knows_producer(&self, producer_id: i64) -> bool {
        let inner = self.inner.lock();
        let oldest_ms = self.core.store.steady_ms() - inner.options.producer_expiration_ms;
        inner.producers.as_ref().is_some_and(|table| table.knows(producer_id, oldest_ms))
    }

    /// What is known of every producer, by producer id.
    #[must_use]
    pub fn producers(&self) -> Vec<ProducerState> {
        self.inner.lock().producers.as_ref().map(|p| p.states()).unwrap_or_default()
    }

    /// Puts the log into the writer's queue. The caller holds the lock of `inner`.
    pub(super) fn enqueue(&self, inner: &mut Inner) {
        if self.enqueue_silently(inner) {
            self.core.queue.wake_if_sleeping();
        }
    }

    /// The same without waking the writer. Returns false if the log was in the queue already.
    pub(super) fn enqueue_silently(&self, inner: &mut Inner) -> bool {
        if inner.pending.queued {
            return false;
        }
        let Some(this) = self.this.upgrade() else { return false };
        inner.pending.queued = true;
        self.core.queue.push_silently(QueuedLog::Existing(this));
        true
    }

    /// The bytes of a run of the open file, which the tail cache always covers.
    pub(crate) fn open_payload(&self, file: u64, run: &Run) -> Option<Bytes> {
        self.core.store.tail.get(file, run.payload_position(), run.length as usize)
    }

    /// Waits until everything that was appended so far is durable. Blocks.
    ///
    /// # Errors
    ///
    /// If the journal stops, or has no space left.
    pub fn flush(&self) -> Result<(), LogError> {
        let ticket = self.inner.lock().pending.enqueued;
        self.wait_published(ticket)
    }

    /// Waits until as many entries of the log are durable as `ticket` says.
    pub(crate) fn wait_published(&self, ticket: u64) -> Result<(), LogError> {
        self.core.wait_durable(|| self.inner.lock().pending.published >= ticket)
    }
}

impl Inner {
    /// Recovery knows neither which markers are committed nor where their transactions began, so
    /// nothing is stable until the high watermark has passed the last marker (I5).
    fn await_recovered_markers(&mut self) {
        let states = self.producers.iter().flat_map(|table| table.states());
        let markers = states.map(|state| state.last_marker_offset);
        let last = markers.filter(|offset| (self.local_start..self.log_end).contains(offset)).max();
        let first_offset = self.log_start;
        self.completed
            .extend(last.map(|marker_offset| CompletedTransaction { first_offset, marker_offset }));
    }

    /// Where the open file counts from: its first run may reach below, into what has left the log and come back.
    pub(super) fn open_start(&self) -> i64 {
        self.extents.last().map_or(self.local_start, |last| last.end_offset.max(self.local_start))
    }

    pub(crate) fn bounds(&self) -> LogBounds {
        LogBounds {
            log_start_offset: self.log_start,
            local_log_start_offset: self.local_start,
            log_end_offset: self.durable_end,
            epochs: self.epochs.entries().to_vec(),
        }
    }

    /// The same for an entry after everything that is queued.
    pub(crate) fn bounds_queued(&self) -> LogBounds {
        let (log_start_offset, local_log_start_offset) = self.starts_queued;
        LogBounds { log_start_offset, local_log_start_offset, ..self.bounds() }
    }

    pub(super) fn stable_at(&self, high_watermark: i64) -> i64 {
        let open = self.producers.as_ref().and_then(|p| p.first_open_offset());
        let undecided = self.completed.iter().filter(|t| t.marker_offset >= high_watermark);
        let undecided = undecided.map(|t| t.first_offset).min();
        let oldest = open.into_iter().chain(undecided).min().unwrap_or(i64::MAX);
        // Records of an open transaction may have been deleted.
        oldest.max(self.log_start).min(high_watermark)
    }
}

impl std::fmt::Debug for PartitionLog {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PartitionLog").field("topic_partition", &self.topic_partition).finish()
    }
}
