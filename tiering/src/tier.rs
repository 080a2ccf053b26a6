//! [`Tier`]: uploads, reads, retention and cleanup of one object store.

mod checkpoint;
mod damage;
mod expiry;
mod hidden_times;
mod leaving;
mod lineage;
mod new_history;
mod replacing;
mod segment_pages;
mod verify;
mod writes;

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use object_store::ObjectStore;
use parking_lot::Mutex;
use strandline_log::AbortedTransaction;
use strandline_protocol::clock::Clock;
use strandline_protocol::codec::Records;
use strandline_protocol::record_batch::RecordBatch;
use strandline_protocol::{TopicPartition, Uuid};
use tokio::sync::{Semaphore, mpsc, watch};

pub use self::lineage::Lineage;
pub use self::verify::{CheckedObject, MissingRange};

use crate::backup::BackupStore;
use crate::budget::Budget;
use crate::cache::ChunkCache;
use crate::collector::Collector;
use crate::error::{ErrorKind, StoreFaultClass, TierError};
use crate::failed_reads::FailedReads;
use crate::format::SegmentEntry;
use crate::ids::Ids;
use crate::inventory::{Inventory, ReferencedObject};
use crate::manifest::writer::ManifestWriter;
use crate::manifest_log::ManifestLog;
use crate::object::Keys;
use crate::options::TierOptions;
use crate::outage::{Outage, Problem};
use crate::read::{RemoteReader, Wanted};
use crate::segment_source::{EpochStart, SegmentSource};
use crate::stats::TierStats;
use crate::store::InjectedFault;
use crate::store::deadline::DeadlineStore;
use crate::store::instrument::{InstrumentedStore, StoreStats};
use crate::store::owner::Ownership;
use crate::sweep::{SweepFacts, Sweeper, Swept, UncommittedObjects};
use crate::trash::Trash;
use crate::uploader::{Uploaded, Uploader};

/// What is tiered of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct TieredRange {
    /// First offset that can be read from the tier.
    pub start_offset: i64,
    /// End, exclusive.
    pub end_offset: i64,
    /// Segments.
    pub segments: u64,
    /// Bytes of their batches.
    pub bytes: u64,
    /// Manifest version.
    pub version: i64,
}

/// Uploads, reads and retains segments in one store.
pub struct Tier {
    options: TierOptions,
    clock: Arc<dyn Clock>,
    store_stats: Arc<StoreStats>,
    ownership: Arc<Ownership>,
    reader: RemoteReader,
    writer: Arc<ManifestWriter>,
    uploader: Uploader,
    trash: Arc<Trash>,
    sweeper: Sweeper,
    counters: Counters,
    /// Segments in the store that are newer than our metadata, by partition.
    unknown: Mutex<HashMap<TopicPartition, u64>>,
    oldest_parts: Mutex<HashMap<TopicPartition, expiry::OldestPart>>,
    first_records: replacing::FirstRecords,
    known_times: Mutex<HashMap<TopicPartition, hidden_times::KnownTimes>>,
    outage: Outage,
    failed_reads: FailedReads,
    lineage: watch::Sender<Lineage>,
    writes: writes::Writes,
    deadlines: Arc<DeadlineStore>,
    rewriting: replacing::Rewriting,
}

#[derive(Debug, Default)]
struct Counters {
    uploads: AtomicU64,
    upload_bytes: AtomicU64,
    upload_failures: AtomicU64,
    reads: AtomicU64,
    read_bytes: AtomicU64,
    deleted_objects: AtomicU64,
    deleted_bytes: AtomicU64,
    adoptions: AtomicU64,
    scrubbed_bytes: AtomicU64,
}

impl std::fmt::Debug for Tier {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tier").field("options", &self.options).finish_non_exhaustive()
    }
}

impl Tier {
    /// Opens the tier. No request is sent to the store yet, because a broker must start while its
    /// store is unavailable.
    pub fn open(
        store: Arc<dyn ObjectStore>,
        options: TierOptions,
        log: Arc<dyn ManifestLog>,
        clock: Arc<dyn Clock>,
    ) -> Arc<Self> {
        Self::open_with_cache(store, options, log, clock, None)
    }

    /// As [`Self::open`], with a chunk cache of the caller's.
    pub fn open_with_cache(
        store: Arc<dyn ObjectStore>,
        options: TierOptions,
        log: Arc<dyn ManifestLog>,
        clock: Arc<dyn Clock>,
        cache: Option<Arc<dyn ChunkCache>>,
    ) -> Arc<Self> {
        let deadlines = Arc::new(DeadlineStore::new(store, options.request_timeout));
        let counted = InstrumentedStore::new(Arc::clone(&deadlines) as _, Arc::clone(&clock));
        let store_stats = counted.stats();
        let store: Arc<dyn ObjectStore> = Arc::new(counted);
        let keys = Keys::new(options.cluster_id);
        let ids = Arc::new(Ids::new(options.seed));
        let reader =
            RemoteReader::new(&store, &options, Arc::clone(&log), Arc::clone(&clock), cache);
        let manifests = Arc::clone(reader.manifests());
        let ownership = Arc::new(Ownership::new(
            Arc::clone(&store),
            Arc::clone(&log),
            Arc::clone(&clock),
            &options,
        ));
        let writer = Arc::new(ManifestWriter {
            store: Arc::clone(&store),
            keys,
            log,
            ownership: Arc::clone(&ownership),
            reader: Arc::clone(&manifests),
            options: options.clone(),
            clock: Arc::clone(&clock),
            ids: Arc::clone(&ids),
        });
        let trash =
            Arc::new(Trash { store: Arc::clone(&store), keys, reader: Arc::clone(&manifests) });
        let uncommitted = UncommittedObjects::default();
        let rewrite_bytes = options.multipart_bytes().max(options.put_bytes_max);
        Arc::new(Self {
            sweeper: Sweeper {
                writer: Arc::clone(&writer),
                trash: Arc::clone(&trash),
                reader: reader.clone(),
                uncommitted: uncommitted.clone(),
            },
            uploader: Uploader {
                store,
                keys,
                reader: manifests,
                writer: Arc::clone(&writer),
                uncommitted,
                options: options.clone(),
                clock: Arc::clone(&clock),
                ids,
                budget: Budget::new(options.upload_bytes),
                compaction_budget: Budget::new(rewrite_bytes),
                backlog: Mutex::default(),
                uplink: Arc::clone(&deadlines.uplink),
                builders: Arc::new(Semaphore::new(options.build_concurrency.max(1))),
            },
            trash,
            reader,
            options,
            clock,
            store_stats,
            deadlines,
            ownership,
            writer,
            counters: Counters::default(),
            rewriting: replacing::Rewriting::default(),
            unknown: Mutex::default(),
            oldest_parts: Mutex::default(),
            first_records: replacing::FirstRecords::default(),
            known_times: Mutex::default(),
            outage: Outage::default(),
            failed_reads: FailedReads::default(),

            lineage: watch::Sender::new(Lineage::Current),
            writes: writes::Writes::default(),
        })
    }

    /// The options it was opened with.
    pub fn options(&self) -> &TierOptions {
        &self.options
    }

    /// Takes the prefix for this cluster and data directory, or confirms that it has it. Everything
    /// that writes does this first; a broker calls it at start to learn early that another cluster
    /// owns the prefix.
    ///
    /// # Errors
    /// `PrefixOwned` if another cluster owns it: the broker must not start on it. `PrefixInUse`
    /// while another broker of this cluster writes there, `StoreReplaced` if the objects of this
    /// cluster were elsewhere, and `Store` if the store does not respond: continue, and try again
    /// later. `StoreAhead` while the metadata is older than the store.
    pub async fn claim(&self) -> Result<(), TierError> {
        self.check_not_behind()?;
        self.ownership.claim().await?;
        self.wait_for_lineage().await
    }

    /// Confirms that the prefix is still ours, before something under it is deleted.
    ///
    /// # Errors
    /// As [`Self::claim`].
    pub async fn confirm(&self) -> Result<(), TierError> {
        self.ownership.confirm().await
    }

    /// The store requests for the objects of each topic since the last call.
    pub fn take_topic_requests(&self) -> HashMap<Uuid, u64> {
        self.store_stats.take_topic_requests()
    }

    /// Applies `fault` to all requests for `duration`, in place of an earlier one.
    pub fn inject_fault(&self, fault: InjectedFault, duration: Duration) {
        self.store_stats.inject(fault, duration);
    }

    /// See [`DeadlineStore::upload_window`].
    pub fn upload_window(&self) -> u64 {
        self.deadlines.upload_window()
    }

    /// Access to the tail objects and restore points.
    pub fn backup(&self) -> BackupStore {
        let store_id = self.writer.log.store_id();
        BackupStore::new(Arc::clone(&self.trash.store), self.options.cluster_id, store_id)
    }

    /// True from a successful [`Self::claim`] until the store says otherwise.
    pub fn is_claimed(&self) -> bool {
        self.ownership.is_held() && self.lineage() == Lineage::Current
    }

    /// Whether objects, and local data that is in the store, may be deleted. False for some minutes
    /// after a reboot, because the original of a cloned disk could be alive.
    pub fn may_delete(&self) -> bool {
        self.ownership.may_delete() && self.lineage() == Lineage::Current
    }

    /// When [`Self::refresh`] is due, by the monotonic clock; `None` while the prefix is not
    /// claimed.
    pub(crate) fn refresh_at(&self) -> Option<Duration> {
        self.ownership.refresh_at()
    }

    /// Shows others that this broker is alive.
    pub(crate) async fn refresh(&self) -> Result<(), TierError> {
        self.ownership.refresh().await
    }

    /// Takes a store although the metadata refers to objects that were in another one. What is
    /// still local is uploaded again; the rest cannot be read any more.
    ///
    /// # Errors
    /// As [`Self::claim`], `StoreReplaced` excepted.
    pub async fn adopt(&self) -> Result<(), TierError> {
        self.ownership.adopt().await?;
        count(&self.counters.adoptions, 1);
        self.report_success();
        Ok(())
    }

    /// Changes with every event after which objects may be missing, so that the driver checks for
    /// them. The store id changes when another broker adopts a store.
    pub(crate) fn possible_losses(&self) -> (u64, Uuid) {
        let adoptions = self.counters.adoptions.load(Ordering::Relaxed);
        (adoptions + self.ownership.doubts_ended(), self.writer.log.store_id())
    }

    /// The partitions whose reads keep failing, each with its last error.
    pub fn failing_reads(&self) -> Vec<(TopicPartition, String)> {
        self.failed_reads.lasting(self.clock.monotonic())
    }

    /// Why the chunk cache uses only memory at the moment, although it has a directory.
    pub fn cache_disk_failure(&self) -> Option<String> {
        self.reader.chunks().cache().disk_failure()
    }

    /// The failure that keeps the tier from working now.
    pub fn problem(&self) -> Option<Problem> {
        let behind = self.check_not_behind().err();
        behind.map(|error| Problem::of(&error)).or_else(|| self.outage.problem())
    }

    /// Logs what is wrong and what to do, when a cause begins and occasionally while it lasts.
    /// Damage is reported to the repair.
    pub fn report(&self, tp: Option<TopicPartition>, error: &TierError) {
        tp.inspect(|tp| self.note_damage(*tp, error));
        let tp = tp.map(tracing::field::display);
        tracing::debug!(tp, %error, "the tier failed");
        if self.ownership.precedes_creation(error)
            || !self.outage.begins(error, self.clock.monotonic())
        {
            return;
        }
        let what = error.explain();
        if error.is_archived() {
            tracing::warn!(tp, "{what}");
        } else if error.kind() == ErrorKind::Misconfigured {
            tracing::error!(tp, "tiering is blocked until an operator fixes this: {what}");
        } else {
            tracing::warn!(tp, "tiering is interrupted: {what}");
        }
    }

    /// A request to the store succeeded.
    pub fn report_success(&self) {
        if self.outage.ends() {
            tracing::info!("the object store is available again");
        }
    }

    /// Ends an outage if the store can be used again. A successful write alone does not show that:
    /// the store may ignore conditions, or belong to another cluster.
    ///
    /// # Errors
    /// As [`Self::claim`].
    pub async fn probe(&self) -> Result<(), TierError> {
        self.claim().await?;
        self.backup().probe().await?;
        self.report_success();
        Ok(())
    }

    /// Uploads a segment that is committed, has only decided transactions and continues the tiered
    /// range: put, read back and verify, commit. Only the leader calls it, for one segment of a
    /// partition at a time.
    ///
    /// Not cancel-safe: a cancelled call may have committed, which the manifest shows.
    ///
    /// # Errors
    /// `Fenced` if the epoch is not current, `Conflict` if another change of the manifest was
    /// first, `NotContiguous` if the segment does not continue the range, `CommitUnknown`, `Store`,
    /// `Source` and `Corrupt` (what was read back is not what was written) to be tried again.
    pub async fn upload(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        segment: Arc<dyn SegmentSource>,
    ) -> Result<Uploaded, TierError> {
        let _writing = self.writes.begin(tp.topic_id);
        let result = async {
            self.claim().await?;
            self.uploader.upload(tp, leader_epoch, segment).await
        }
        .await;
        match &result {
            Ok(uploaded) => {
                self.note_uploaded(tp, &uploaded.entry);
                count(&self.counters.uploads, 1);
                count(&self.counters.upload_bytes, uploaded.entry.object_bytes);
            }
            Err(_) => count(&self.counters.upload_failures, 1),
        }
        result
    }

    /// Reads batches, starting with the one that contains `offset` (or follows it, where the log
    /// has a gap): up to `max_bytes` but at least one, and none that reaches `limit_offset`. The
    /// result is empty if there is no batch between `offset` and the tiered end or the limit; the
    /// caller then continues in the local log at the tiered end.
    ///
    /// May return less than `max_bytes`: it stops at the end of a large object, and never returns
    /// more than 8 MiB. Cancel-safe: data that was requested from the store still arrives, and the next
    /// call finds it.
    ///
    /// # Errors
    /// `NotTiered` outside the tiered range, `Corrupt` if the stored bytes are damaged, `Store` if
    /// the store fails.
    pub async fn read(
        &self,
        tp: TopicPartition,
        offset: i64,
        max_bytes: usize,
        limit_offset: i64,
    ) -> Result<Records, TierError> {
        self.read_within(None, tp, Wanted::new(offset, max_bytes, limit_offset)).await
    }

    /// A share of the memory for reading ahead, for [`Self::read_within`].
    pub fn read_ahead_share(&self, percent: u64) -> Budget {
        Budget::new(self.reader.chunks().ahead_budget().capacity() / 100 * percent as usize)
    }

    /// As [`Self::read`], but what is read ahead also has to fit into `share`.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub async fn read_within(
        &self,
        share: Option<Budget>,
        tp: TopicPartition,
        wanted: Wanted,
    ) -> Result<Records, TierError> {
        let mut result = self.reader.within(share).read(tp, wanted).await;
        if let Err(TierError::Store(fault)) = &result
            && fault.class == StoreFaultClass::NotFound
        {
            // The object is lost only if this is still the same store: a directory may be
            // unmounted.
            let key = fault.key.clone();
            let is_lost = self.ownership.confirm().await;
            result = is_lost.and(Err(TierError::ObjectMissing { tp, key }));
        }
        count(&self.counters.reads, 1);
        match &result {
            Ok(records) => {
                count(&self.counters.read_bytes, records.len() as u64);
                self.failed_reads.succeeded(&tp);
            }
            Err(error) => {
                // An offset outside the store is the reader's mistake.
                if error.kind() != ErrorKind::Invalid {
                    self.failed_reads.failed(tp, error.explain(), self.clock.monotonic());
                }
                self.note_damage(tp, error);
                if error.store_class().is_some_and(verify::is_refused_range) {
                    // The store refuses a range of an object that is shorter than it should be.
                    self.request_repair(tp);
                }
            }
        }
        result
    }

    /// The first tiered batch with retained records at or above `from` whose maximum timestamp is
    /// at least `timestamp`. The caller must check whether the matching record is at or above
    /// `from`. Returns `None` if there is none; the caller then searches the local log.
    ///
    /// # Errors
    /// `Store` or `Corrupt` if what has to be read cannot be.
    pub async fn batch_for_timestamp(
        &self,
        tp: TopicPartition,
        timestamp: i64,
        from: i64,
    ) -> Result<Option<RecordBatch>, TierError> {
        self.reader.batch_for_timestamp(tp, timestamp, from).await
    }

    /// The first offset at or above `from` that is not in an object without records in `times`.
    ///
    /// # Errors
    /// `Store` or `Corrupt` if a manifest page cannot be read.
    pub async fn skip_outside(
        &self,
        tp: TopicPartition,
        times: &Range<i64>,
        from: i64,
    ) -> Result<i64, TierError> {
        self.reader.skip_outside(tp, times, from).await
    }

    /// No tiered record has a larger timestamp; -1 if there is none. The record that has it may
    /// be deleted.
    ///
    /// # Errors
    /// As [`Self::range`].
    pub fn max_timestamp(&self, tp: TopicPartition) -> Result<i64, TierError> {
        Ok(self.reader.manifests().manifest(tp)?.max_timestamp())
    }

    /// What is tiered, or `None` if nothing is.
    ///
    /// # Errors
    /// `Corrupt` or `Hole` if the manifest in the metadata is invalid.
    pub fn range(&self, tp: TopicPartition) -> Result<Option<TieredRange>, TierError> {
        let manifest = self.reader.manifests().manifest(tp)?;
        let Some(start_offset) = manifest.start_offset() else {
            return Ok(None);
        };
        let (segments, bytes) = manifest.totals();
        Ok(Some(TieredRange {
            start_offset: start_offset.max(manifest.log_start_offset),
            end_offset: manifest.tiered_end_offset,
            segments,
            bytes,
            version: manifest.version,
        }))
    }

    /// End of the tiered range as committed, 0 if nothing was ever tiered.
    pub fn tiered_end_offset(&self, tp: TopicPartition) -> i64 {
        self.writer.log.state(tp).tiered_end_offset
    }

    /// True if the manifest has outgrown the metadata, so that reading it may need the store.
    pub(crate) fn has_pages(&self, tp: TopicPartition) -> bool {
        self.writer.log.state(tp).root.is_some()
    }

    /// The entries from the one that covers `offset` on, at most `limit`; for `tier ls` and for
    /// tools.
    ///
    /// # Errors
    /// `Store` or `Corrupt` if a manifest page cannot be read.
    pub async fn segments(
        &self,
        tp: TopicPartition,
        offset: i64,
        limit: usize,
    ) -> Result<Vec<SegmentEntry>, TierError> {
        let manifest = self.reader.manifests().manifest(tp)?;
        let Some(start) = manifest.start_offset() else {
            return Ok(Vec::new());
        };
        let mut next = offset.max(start);
        let mut found = Vec::new();
        while found.len() < limit
            && let Some(entry) = self.reader.manifests().entry_at(&manifest, next).await?
        {
            next = entry.end_offset;
            found.push(entry);
        }
        Ok(found)
    }

    /// Sends every object of the partition with what refers to it: those of the manifest, and those
    /// in the trash.
    ///
    /// # Errors
    /// `Store` or `Corrupt` if a page or a trash list cannot be read; what was sent is not all
    /// then.
    pub async fn objects(
        &self,
        tp: TopicPartition,
        to: mpsc::Sender<ReferencedObject>,
    ) -> Result<(), TierError> {
        let inventory = Inventory {
            manifests: self.reader.manifests(),
            keys: Keys::new(self.options.cluster_id),
            trash: &self.trash,
        };
        inventory.list(tp, to).await
    }

    /// Leader epochs with their start offsets in the segment that holds `offset`.
    ///
    /// # Errors
    /// `NotTiered` outside the tiered range; `Store` or `Corrupt` if a manifest page cannot be
    /// read.
    pub async fn leader_epochs_at(
        &self,
        tp: TopicPartition,
        offset: i64,
    ) -> Result<Vec<EpochStart>, TierError> {
        let object = self.reader.object_at(tp, offset).await?;
        Ok(object.footer.leader_epochs())
    }

    /// Aborted transactions that touch `[start, end)`, for read_committed fetches of it. Those with
    /// Apache Kafka's markers are missing, and those from [`Self::unsettled_from`] on may be.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub async fn aborted_transactions(
        &self,
        tp: TopicPartition,
        start: i64,
        end: i64,
    ) -> Result<Vec<AbortedTransaction>, TierError> {
        self.reader.aborted_transactions(tp, start, end).await
    }

    /// The first offset of a range whose transaction may end in another object; `i64::MAX` if there is
    /// none. Footers of earlier versions may not lead to such a marker.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub async fn unsettled_from(
        &self,
        tp: TopicPartition,
        offsets: Range<i64>,
    ) -> Result<i64, TierError> {
        self.reader.unsettled_from(tp, offsets).await
    }

    /// Moves what lies below the log start from the manifest to the trash, by compare-and-set. Only
    /// the leader calls it.
    ///
    /// # Errors
    /// `Fenced`, `Conflict`, `CommitUnknown`, `PrefixOwned`, `Store`, `Corrupt`; all of it is tried
    /// again next time.
    pub async fn retain(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        log_start_offset: i64,
    ) -> Result<(), TierError> {
        self.claim().await?;
        let manifest = self.reader.manifests().manifest(tp)?;
        self.writer.trim(&manifest, leader_epoch, log_start_offset).await
    }

    /// Moves what crashes and failed uploads of a partition left behind to the trash; what may be
    /// the only copy of a record stays. Only the leader calls it.
    ///
    /// # Errors
    /// As [`Self::retain`].
    pub async fn sweep(
        &self,
        tp: TopicPartition,
        leader_epoch: i32,
        facts: SweepFacts,
    ) -> Result<Swept, TierError> {
        self.claim().await?;
        self.sweeper.sweep(tp, leader_epoch, self.options.orphan_grace, facts).await
    }

    /// Finds and deletes the objects that nothing needs.
    pub fn collector(&self) -> Collector<'_> {
        Collector { tier: self, trash: &self.trash }
    }

    /// Sets the upload backlog of a partition; 0 removes the entry.
    pub fn set_backlog(&self, tp: TopicPartition, bytes: u64) {
        let mut backlog = self.uploader.backlog.lock();
        if bytes == 0 {
            backlog.remove(&tp);
        } else {
            backlog.insert(tp, bytes);
        }
    }

    /// Records how many segments of a partition no manifest refers to, and logs a warning when the
    /// number grows.
    pub(crate) fn set_unknown(&self, tp: TopicPartition, segments: u64) {
        let mut unknown = self.unknown.lock();
        let before = if segments == 0 { unknown.remove(&tp) } else { unknown.insert(tp, segments) };
        if segments > before.unwrap_or(0) {
            tracing::warn!(
                %tp,
                segments,
                "the store has segments that are unknown to the metadata, for example because an \
                 older data directory was restored; they are kept"
            );
        }
    }

    /// Forgets the partitions that this broker no longer leads.
    pub(crate) fn retain_partitions(&self, led: impl Fn(&TopicPartition) -> bool) {
        self.uploader.backlog.lock().retain(|tp, _| led(tp));
        self.oldest_parts.lock().retain(|tp, _| led(tp));
        self.known_times.lock().retain(|tp, _| led(tp));
    }

    /// Counters and gauges now.
    pub fn stats(&self) -> TierStats {
        let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let chunks = self.reader.chunks();
        TierStats {
            uploads: read(&self.counters.uploads),
            upload_bytes: read(&self.counters.upload_bytes),
            upload_failures: read(&self.counters.upload_failures),
            upload_debt_bytes: self.uploader.backlog.lock().values().sum(),
            upload_reserved_bytes: self.uploader.budget.used() as u64,
            reads: read(&self.counters.reads),
            read_bytes: read(&self.counters.read_bytes),
            read_reserved_bytes: chunks.reserved_bytes() as u64,
            fetched_bytes: read(&chunks.stats().fetched_bytes),
            cache_hits: read(&chunks.stats().cache_hits),
            cache_misses: read(&chunks.stats().cache_misses),
            cache_memory_bytes: chunks.cache_memory_bytes(),
            unknown_segments: self.unknown.lock().values().sum(),
            scrubbed_bytes: read(&self.counters.scrubbed_bytes),
            damaged_objects: self.reader.manifests().damaged().len() as u64,
            deleted_objects: read(&self.counters.deleted_objects),
            deleted_bytes: read(&self.counters.deleted_bytes),
            store: self.store_stats.snapshot(),
            jobs: self.store_stats.jobs(),
        }
    }

    /// Drops all cached chunks, in memory and on disk, once the reads that are running have ended.
    ///
    /// # Errors
    /// If the directory of the cache cannot be emptied.
    pub async fn clear_cache(&self) -> std::io::Result<()> {
        self.reader.clear_cache().await
    }

    /// Writes what the chunk cache has pending.
    pub async fn close(&self) {
        self.reader.chunks().close().await;
    }

    pub(crate) fn count_deletion(&self, bytes: u64) {
        count(&self.counters.deleted_objects, 1);
        count(&self.counters.deleted_bytes, bytes);
    }
}

fn count(counter: &AtomicU64, by: impl TryInto<u64>) {
    counter.fetch_add(by.try_into().unwrap_or(0), Ordering::Relaxed);
}
