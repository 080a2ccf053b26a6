//! Restores the part of a log that its manifest does not cover to the local disk.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use strandline_log::compaction::batch_from;
use strandline_log::{
    AppendError, AppendOrigin, Checkpoint, Journal, JournalOptions, LogError, OsDisk, PartitionLog,
    PartitionLogOptions,
};
use strandline_metadata::{RestoredOffsets, Tables};
use strandline_protocol::TopicPartition;
use strandline_protocol::clock::Clock;
use strandline_protocol::record_batch::{RecordBatch, batch_headers};
use strandline_supervisor::host::spawn_blocking;
use strandline_tiering::{BackupStore, Catalog, NamedSegment, Tier, TierError, TierOptions};

use crate::error::{RestoreError, is_damage};
use crate::points::point_reader::{Manifests, Point};
use crate::restore::former_ends::FormerEnd;
use crate::restore::log_source::{GapCause, LogSource};
use crate::restore::transactions::{PointEnd, RestoredTransactions, place};
use crate::tails::tail_index::TailIndex;
use crate::tails::tail_prefetch::Prefetched;

/// Restores the logs of all partitions.
pub(crate) struct LogRestore {
    pub(crate) backup: BackupStore,
    /// Reads through the manifests of the restore point.
    pub(crate) tier: Arc<Tier>,
    pub(crate) tables: Tables,
    pub(crate) tails: TailIndex,
    pub(crate) prefetched: Mutex<Prefetched>,
    pub(crate) transactions: Arc<RestoredTransactions>,
    pub(crate) journal: Arc<Journal>,
    /// The former journal of this broker, for records that are not in the store.
    pub(crate) superseded: Option<Arc<Journal>>,
    pub(crate) clock: Arc<dyn Clock>,
    /// Objects that cannot be read, with the reason.
    pub(crate) damaged: Mutex<Vec<String>>,
}

/// Which state of a log is restored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Moment {
    /// The log as it was at a restore point.
    Point,
    /// The same with the records that were uploaded later. Later deletions do not count, because
    /// groups and transactions go back to the point, and applications read those records again.
    PointAndLater,
    /// All records from the newest log start, for a cluster whose groups do not go back.
    Newest,
}

impl Moment {
    /// For the restore of a cluster to a time, or to its newest state.
    pub(crate) fn of_restore(at_ms: Option<i64>) -> Self {
        if at_ms.is_some() { Self::Point } else { Self::PointAndLater }
    }
}

/// What is known of a log when its restore begins.
#[derive(Debug, Clone)]
pub(crate) struct WantedLog {
    pub(crate) tp: TopicPartition,
    /// The log starts here if the metadata does not say that it starts later.
    pub(crate) start_offset: i64,
    /// The log end offset at the time of the restore point.
    pub(crate) known_end: Option<i64>,
    pub(crate) moment: Moment,
    /// Whether its records are uploaded to the store.
    pub(crate) is_tiered: bool,
    /// Whether its uploads are paused, so that the store has only its earlier records.
    pub(crate) is_paused: bool,
    /// Epochs of the leaders that continued this history. Objects of other epochs belong to a
    /// different history.
    pub(crate) leader_epochs: Range<i32>,
    /// Segments after the manifest that the restore point names.
    pub(crate) segments: Vec<NamedSegment>,
    /// See [`PointEnd::marked_producers`].
    pub(crate) marked_producers: Option<Vec<i64>>,
}

/// A log that was restored to the local disk.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RestoredLog {
    pub(crate) offsets: RestoredOffsets,
    /// Number of offsets that the log had but the store does not have.
    pub(crate) missing: i64,
    /// Number of offsets whose records were restored.
    pub(crate) readable: i64,
    /// Number of those that are known to have been deleted after the restore point.
    pub(crate) undeleted: i64,
    /// Number of offsets after the point that were deleted before their upload.
    pub(crate) purged: i64,
    /// Number of offsets after the point that were either deleted or lost.
    pub(crate) unexplained: i64,
    /// Number of offsets at which the former journal has records that the log does not have.
    pub(crate) superseded: i64,
    /// The end before the markers that the restore has added.
    pub(crate) stored_end: i64,
    /// Whether the offsets that stay empty at its end are an estimate.
    pub(crate) is_end_estimated: bool,
    /// See [`COMMIT_IN_DOUBT`].
    pub(crate) is_commit_in_doubt: bool,
}

/// Why a restored log may show records as committed that were not.
pub(crate) const COMMIT_IN_DOUBT: &str = "a transaction was being committed while records were deleted, and \
    a restore point from before level 7 cannot tell it from the producer's next transaction";

/// An empty local log, and the first batches to append to it.
struct EmptyLog {
    log: Arc<PartitionLog>,
    start: i64,
    first: Option<Bytes>,
}

impl LogRestore {
    /// Reads the manifests in `tables`, and writes to `journal`.
    pub(crate) fn new(
        backup: BackupStore,
        tables: Tables,
        transactions: RestoredTransactions,
        journal: Arc<Journal>,
        clock: &Arc<dyn Clock>,
    ) -> Self {
        let options = TierOptions { is_read_only: true, ..TierOptions::new(backup.cluster_id()) };
        let (store, manifests) = (Arc::clone(backup.store()), Arc::new(Manifests(tables.clone())));
        Self {
            tier: Tier::open(store, options, manifests, Arc::clone(clock)),
            backup,
            tables,
            tails: TailIndex::default(),
            prefetched: Mutex::default(),
            transactions: Arc::new(transactions),
            journal,
            superseded: None,
            clock: Arc::clone(clock),
            damaged: Mutex::default(),
        }
    }

    /// Reads the directories of the tails that a point needs and, `with_later`, of the later ones.
    pub(crate) async fn index(
        &mut self,
        point: &Point,
        catalog: &Catalog,
        with_later: bool,
    ) -> Result<(), TierError> {
        let tails = point.list_tails(&self.backup, catalog, with_later).await?;
        self.tails.update(&self.backup, &tails.listed).await?;
        // An object that another partition needs may hold discarded records of these. Their leaders
        // have uploaded all that counts.
        for tp in point.ends.keys() {
            if let Some(partition) = point.metadata.topology().partition(&tp.topic_id, tp.partition)
            {
                self.tails.discard(*tp, partition.unclean_epoch);
            }
        }
        let missing = tails.missing.iter().map(|tail| format!("`{}` is missing", tail.key));
        let unreadable = self.tails.unreadable().map(|(_, reason)| reason.clone());
        self.damaged.get_mut().extend(missing.chain(unreadable));
        Ok(())
    }

    /// Restores one log. Offsets whose records are lost stay empty, so that the later records keep
    /// theirs and none is used again. If the store has nothing of the log, it starts at its former
    /// end offset.
    pub(crate) async fn restore(&self, wanted: WantedLog) -> Result<RestoredLog, RestoreError> {
        let mut source = LogSource::new(self, &wanted);
        let EmptyLog { log, start, mut first } = self.begin(&mut source).await?;
        let now = self.clock.unix_millis();
        let point_end = PointEnd {
            offset: wanted.known_end.unwrap_or(i64::MAX),
            marked_producers: wanted.marked_producers.clone(),
        };
        let mut undeleted = (source.newest_start - start).max(0);
        let (mut skipped, mut purged, mut unexplained) = (0, 0, 0);
        let mut has_later_gap = false;
        // Otherwise the producer state of the last segment knows the markers.
        let lacks_markers = start > self.tables.partition_state(&wanted.tp).tiered_end_offset;
        let mut is_commit_in_doubt = false;
        while let Some(gap) = self.extend_to_gap(&log, &mut source, &mut first).await? {
            let cause = source.cause(&gap).await?;
            let is_later = source.is_after_point(gap.start);
            is_commit_in_doubt |= is_later && self.transactions.may_commit_next(&log, &point_end);
            let point_end = point_end.clone();
            let transactions = Arc::clone(&self.transactions);
            let log = Arc::clone(&log);
            let skip = move || match is_later {
                true => transactions.skip_after_point(&log, &point_end, gap.end, now),
                false => transactions.skip_to(&log, gap.end, now),
            };
            if !blocking(skip).await? {
                undeleted -= (source.newest_start - gap.start).max(0);
                break;
            }
            skipped += gap.end - gap.start;
            has_later_gap |= is_later;
            match cause {
                GapCause::Purged => purged += gap.end - gap.start,
                GapCause::Unknown => unexplained += gap.end - gap.start,
                GapCause::Lost => {}
            }
            undeleted -= (gap.end.min(source.newest_start) - gap.start).max(0);
        }
        let stored_end = log.log_end_offset();
        let lacking = (source.known_end - stored_end).max(0);
        let missing = start - source.log_start + skipped - purged - unexplained + lacking;
        let superseded = source.count_superseded(&log);
        let (transactions, is_tiered) = (Arc::clone(&self.transactions), wanted.is_tiered);
        blocking(move || {
            log.flush()?;
            is_commit_in_doubt |= transactions.may_commit_next(&log, &point_end);
            if has_later_gap {
                transactions.end_after_gap(&log, &point_end, now)?;
            } else if start > 0 {
                transactions.abort_later(&log, &point_end, now)?;
            }
            transactions.end_unknown(&log, now)?;
            let end = log.log_end_offset();
            let offsets = RestoredOffsets { start, records_end: end, end, is_tiered };
            let readable = offsets.end - start - skipped;
            Ok(RestoredLog {
                offsets,
                missing,
                readable,
                undeleted,
                purged,
                unexplained,
                superseded,
                stored_end,
                is_end_estimated: false,
                is_commit_in_doubt: is_commit_in_doubt && lacks_markers,
            })
        })
        .await
    }

    /// Leaves the offsets empty that a restored log may have used before. They get a `leader_epoch`
    /// that the lost records cannot have had, so that clients which check epochs notice the loss.
    pub(crate) async fn skip_former_offsets(
        &self,
        tp: TopicPartition,
        restored: &mut RestoredLog,
        former: FormerEnd,
        leader_epoch: i32,
    ) -> Result<(), RestoreError> {
        let next = former.next_offset(restored.offsets.end);
        if next == restored.offsets.end {
            return Ok(());
        }
        let log = self.journal.log(&tp).ok_or(LogError::Stopped)?;
        let (transactions, now) =
            (self.transactions.in_epoch(leader_epoch), self.clock.unix_millis());
        blocking(move || {
            transactions.leave_empty(&log, next, now)?;
            Ok(log.flush()?)
        })
        .await?;
        (restored.offsets.records_end, restored.offsets.end) = (restored.stored_end, next);
        restored.is_end_estimated = former.is_estimate();
        Ok(())
    }

    /// Appends `batches` and all that follows them. If the log continues after a gap, this returns
    /// the gap, and leaves the first batches after it in `batches`.
    async fn extend_to_gap(
        &self,
        log: &Arc<PartitionLog>,
        source: &mut LogSource<'_>,
        batches: &mut Option<Bytes>,
    ) -> Result<Option<Range<i64>>, RestoreError> {
        self.extend(log, source, batches.take()).await?;
        loop {
            let end = log.log_end_offset();
            let own = source.read_continuation(log).await?;
            self.extend(log, source, own).await?;
            if log.log_end_offset() > end {
                continue;
            }
            let Some(next) = source.next_offset(end) else {
                return Ok(None);
            };
            // An object that starts at a log start offset has the whole batch around it.
            *batches = source.read(next).await?;
            let base = batches.as_ref().map_or(next, |batches| before_batch(batches, next).offset);
            if base > end {
                return Ok(Some(end..base));
            }
            self.extend(log, source, batches.clone()).await?;
            if log.log_end_offset() == end {
                return Ok(Some(end..next));
            }
        }
    }

    /// Recreates a log after the end of its manifest, from the records in the store. Open
    /// transactions stay open.
    pub(crate) async fn rebuild(&self, wanted: &WantedLog) -> Result<(), RestoreError> {
        let mut source = LogSource::new(self, wanted);
        let EmptyLog { log, first, .. } = self.begin(&mut source).await?;
        self.extend(&log, &mut source, first).await?;
        blocking(move || Ok(log.flush()?)).await
    }

    /// Appends to such a log the records that have reached the store since.
    pub(crate) async fn catch_up(
        &self,
        log: &Arc<PartitionLog>,
        wanted: &WantedLog,
    ) -> Result<(), RestoreError> {
        let mut source = LogSource::new(self, wanted);
        let next = source.read(log.log_end_offset()).await?;
        self.extend(log, &mut source, next).await
    }

    async fn begin(&self, source: &mut LogSource<'_>) -> Result<EmptyLog, RestoreError> {
        let (tp, known_end) = (source.wanted.tp, source.known_end);
        let state = self.tables.partition_state(&tp);
        let (log_start, tiered_end) = (source.log_start, state.tiered_end_offset);
        let known = log_start.max(tiered_end);
        let first = source.read(known).await?;
        // No part of the log has ever reached the store.
        let is_lost = first.is_none()
            && state.manifest_version == 0
            && source.next_offset(known).is_none_or(|next| next == known_end)
            && source.read(known_end).await?.is_none();
        let (start, checkpoint) = match &first {
            _ if tiered_end >= log_start && known > 0 => (log_start, self.checkpoint(tp).await?),
            Some(batches) => (log_start, before_batch(batches, known)),
            None => {
                let offset = if is_lost { known_end } else { known };
                let start = if is_lost { known_end } else { log_start };
                (start, Checkpoint { offset, ..Checkpoint::default() })
            }
        };
        let journal = Arc::clone(&self.journal);
        let log = blocking(move || {
            let log = match journal.log(&tp) {
                Some(log) => log,
                None => journal.create_log(tp, PartitionLogOptions::default())?,
            };
            if start.max(checkpoint.offset).max(log.log_end_offset()) > 0 {
                log.reset(start, &checkpoint)?;
            }
            Ok(log)
        })
        .await?;
        Ok(EmptyLog { log, start, first })
    }

    async fn extend(
        &self,
        log: &Arc<PartitionLog>,
        source: &mut LogSource<'_>,
        mut next: Option<Bytes>,
    ) -> Result<(), RestoreError> {
        while let Some(batches) = next {
            let (appended, before) = (Arc::clone(log), log.log_end_offset());
            let (transactions, limit) = (Arc::clone(&self.transactions), source.limit);
            blocking(move || append(&appended, &batches, limit, &transactions)).await?;
            let reached = log.log_end_offset();
            next = if reached > before { source.read(reached).await? } else { None };
        }
        Ok(())
    }

    /// If the last object of the manifest is unreadable, the producer state is unknown, and the
    /// first batch of each producer is accepted as it is.
    pub(crate) async fn checkpoint(&self, tp: TopicPartition) -> Result<Checkpoint, RestoreError> {
        let offset = self.tables.partition_state(&tp).tiered_end_offset;
        let found = self.readable(self.tier.checkpoint(tp).await)?;
        Ok(found.unwrap_or_else(|| Checkpoint { offset, ..Checkpoint::default() }))
    }

    /// Checks that the objects in the manifest of a partition exist, and returns the number of
    /// offsets in those that do not.
    pub(crate) async fn missing_in_manifest(&self, tp: TopicPartition) -> Result<i64, TierError> {
        let missing = self.tier.missing_ranges(tp).await?;
        let reasons = missing.iter().map(|range| format!("`{}` is missing", range.key));
        self.damaged.lock().extend(reasons);
        Ok(missing.iter().map(|range| range.offsets.end - range.offsets.start).sum())
    }

    /// Returns `None` for a missing or damaged object, and records the reason in `damaged`.
    pub(crate) fn readable<T>(
        &self,
        read: Result<T, TierError>,
    ) -> Result<Option<T>, RestoreError> {
        match read {
            Ok(read) => Ok(Some(read)),
            Err(error) if is_damage(&error) => {
                self.damaged.lock().push(error.explain());
                Ok(None)
            }
            Err(error) => Err(error.into()),
        }
    }
}

/// Where a log begins that starts at `offset` of `batches`, which may be within one of them.
pub(crate) fn before_batch(batches: &Bytes, offset: i64) -> Checkpoint {
    let base = batch_headers(batches).find(|(_, batch)| batch.end_offset() > offset);
    let offset = base.map_or(offset, |(_, batch)| batch.base_offset.min(offset));
    Checkpoint { offset, ..Checkpoint::default() }
}

/// Appends the batches that continue the log, up to `limit`.
pub(crate) fn append(
    log: &PartitionLog,
    batches: &Bytes,
    limit: i64,
    transactions: &RestoredTransactions,
) -> Result<(), RestoreError> {
    for (position, header) in batch_headers(batches) {
        let batch = batches.slice(position..position + header.total_len());
        if header.end_offset() <= log.log_end_offset() {
            continue;
        }
        // A batch with an older epoch belongs to a discarded history.
        let epoch = transactions.epoch_in(log, &header);
        if header.end_offset() > limit || epoch < log.latest_leader_epoch() {
            return Ok(());
        }
        RecordBatch::parse(&batch).and_then(|batch| batch.verify_crc())?;
        let mut batch = transactions.restored(&header, batch)?;
        batch = transactions.after_gap(log, &header, batch)?;
        if epoch != header.partition_leader_epoch {
            batch = place(&batch, header.base_offset, epoch)?;
        }
        // Compaction joins batches, so one may begin before the end of what a tail has given. With
        // the same epoch there, both belong to the same history (I2).
        if header.base_offset < log.log_end_offset() && epoch == log.latest_leader_epoch() {
            batch = batch_from(&RecordBatch::parse(&batch)?, log.log_end_offset())?;
        }
        loop {
            match log.append(batch.clone(), epoch, AppendOrigin::Replica, None) {
                Ok(_) => break,
                Err(AppendError::Backlogged) => log.flush()?,
                // The batches after a gap are ignored.
                Err(AppendError::OffsetGap { .. }) => return Ok(()),
                Err(error) => return Err(error.into()),
            }
        }
    }
    Ok(())
}

/// A journal in a directory that exists only for one operation.
pub(crate) struct Scratch {
    dir: PathBuf,
    journal: Arc<Journal>,
}

impl Scratch {
    /// Deletes what a crash may have left in `dir`.
    pub(crate) async fn open(
        dir: &Path,
        options: &JournalOptions,
        clock: &Arc<dyn Clock>,
    ) -> Result<Self, RestoreError> {
        let failed = |source| RestoreError::Directory { path: dir.to_owned(), source };
        if dir.exists() {
            std::fs::remove_dir_all(dir).map_err(failed)?;
        }
        std::fs::create_dir_all(dir).map_err(failed)?;
        Ok(Self { dir: dir.to_owned(), journal: open_journal(dir, options, clock).await? })
    }

    pub(crate) fn journal(&self) -> Arc<Journal> {
        Arc::clone(&self.journal)
    }

    pub(crate) async fn close(self) -> Result<(), RestoreError> {
        close_journal(self.journal).await?;
        // If this fails, the next operation deletes the files.
        let _ = std::fs::remove_dir_all(&self.dir);
        Ok(())
    }
}

/// Opens a journal in `dir`. All other settings come from `options`.
pub(crate) async fn open_journal(
    dir: &Path,
    options: &JournalOptions,
    clock: &Arc<dyn Clock>,
) -> Result<Arc<Journal>, RestoreError> {
    let options = JournalOptions {
        dir: dir.join("journal"),
        metadata_dir: dir.join("metadata"),
        ..options.clone()
    };
    let clock = Arc::clone(clock);
    let opening = spawn_blocking(move || Journal::open(Arc::new(OsDisk), clock, options));
    let (journal, _) = opening.await.unwrap_or(Err(LogError::Stopped))?;
    Ok(journal)
}

pub(crate) async fn close_journal(journal: Arc<Journal>) -> Result<(), RestoreError> {
    let closing = spawn_blocking(move || journal.close()).await;
    Ok(closing.unwrap_or(Err(LogError::Stopped))?)
}

pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, RestoreError> + Send + 'static,
) -> Result<T, RestoreError> {
    let done = spawn_blocking(work).await;
    done.unwrap_or(Err(RestoreError::Log(LogError::Stopped)))
}
