//! Restores the part of a log that its manifest does not cover: it becomes local again.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use object_store::ObjectStore;
use parking_lot::Mutex;
use strandline_log::{
    AppendError, AppendOrigin, Checkpoint, Journal, LogError, PartitionLog, PartitionLogOptions,
};
use strandline_metadata::{RestoredOffsets, Tables};
use strandline_protocol::clock::Clock;
use strandline_protocol::record_batch::{RecordBatch, batch_headers};
use strandline_protocol::{TopicPartition, Uuid};
use strandline_tiering::{BackupStore, StoreFaultClass, Tier, TierError};

use crate::newer_segments::NewerSegments;
use crate::restore::RestoreError;
use crate::tail_index::TailIndex;
use crate::transactions::RestoredTransactions;

/// Restores the logs of all partitions.
pub(crate) struct LogRestore {
    pub(crate) store: Arc<dyn ObjectStore>,
    pub(crate) cluster_id: Uuid,
    pub(crate) backup: BackupStore,
    /// Reads through the manifests of the restore point.
    pub(crate) tier: Arc<Tier>,
    pub(crate) tables: Tables,
    pub(crate) tails: TailIndex,
    pub(crate) transactions: Arc<RestoredTransactions>,
    pub(crate) journal: Arc<Journal>,
    pub(crate) clock: Arc<dyn Clock>,
    /// Objects that cannot be read, with the reason.
    pub(crate) damaged: Mutex<Vec<String>>,
}

/// What is known of a log when its restore begins.
#[derive(Debug, Clone)]
pub(crate) struct WantedLog {
    pub(crate) tp: TopicPartition,
    /// Where it ended when the restore point was made.
    pub(crate) known_end: Option<i64>,
    /// Whether it ends there, whatever the store has.
    pub(crate) ends_there: bool,
    /// Whether its records go to the store.
    pub(crate) is_tiered: bool,
    /// Epochs of leaders that went on with this history. Objects of others are of another one.
    pub(crate) leader_epochs: Range<i32>,
}

/// A log that is local again.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RestoredLog {
    pub(crate) offsets: RestoredOffsets,
    /// Offsets that it had, and that the store does not have.
    pub(crate) missing: i64,
}

/// A log that is empty, and what comes first.
struct Begun {
    log: Arc<PartitionLog>,
    start: i64,
    first: Option<Bytes>,
    /// Nothing was ever stored of it.
    is_lost: bool,
}

impl LogRestore {
    /// Restores one log as far as the store has it without a gap. A log of which the store has nothing goes on where it
    /// ended, empty.
    pub(crate) async fn restore(&self, wanted: WantedLog) -> Result<RestoredLog, RestoreError> {
        let log_start = self.tables.partition_state(&wanted.tp).log_start_offset;
        let mut source = Source::new(self, &wanted);
        let stored_end = if wanted.ends_there { 0 } else { self.tails.end(&wanted.tp) };
        let newest = source.known_end.max(stored_end);
        let Begun { log, start, first, is_lost } = self.begin(&mut source).await?;
        self.extend(&log, &mut source, first).await?;
        let (transactions, now) = (Arc::clone(&self.transactions), self.clock.unix_millis());
        let is_tiered = wanted.is_tiered;
        blocking(move || {
            log.flush()?;
            let reached = if is_lost { log_start } else { log.log_end_offset() };
            transactions.end_unknown(&log, now)?;
            let offsets = RestoredOffsets { start, end: log.log_end_offset(), is_tiered };
            Ok(RestoredLog { offsets, missing: (newest - reached).max(0) })
        })
        .await
    }

    /// Lets a log begin anew behind its manifest, with what the store has. Open transactions stay open.
    pub(crate) async fn copy(&self, wanted: &WantedLog) -> Result<(), RestoreError> {
        let mut source = Source::new(self, wanted);
        let Begun { log, first, .. } = self.begin(&mut source).await?;
        self.extend(&log, &mut source, first).await?;
        blocking(move || Ok(log.flush()?)).await
    }

    /// Appends to such a log what the store has got since.
    pub(crate) async fn go_on(
        &self,
        log: &Arc<PartitionLog>,
        wanted: &WantedLog,
    ) -> Result<(), RestoreError> {
        let mut source = Source::new(self, wanted);
        let next = source.read(log.log_end_offset()).await?;
        self.extend(log, &mut source, next).await
    }

    async fn begin(&self, source: &mut Source<'_>) -> Result<Begun, RestoreError> {
        let (tp, known_end) = (source.wanted.tp, source.known_end);
        let state = self.tables.partition_state(&tp);
        let (log_start, tiered_end) = (state.log_start_offset, state.tiered_end_offset);
        let known = log_start.max(tiered_end);
        let first = source.read(known).await?;
        let is_lost = first.is_none() && state.manifest_version == 0;
        let (start, checkpoint) = match &first {
            _ if tiered_end >= log_start && known > 0 => (log_start, self.checkpoint(tp).await?),
            // The log may start within a batch.
            Some(batches) => {
                let base = batch_headers(batches).find(|(_, batch)| batch.end_offset() > known);
                let offset = base.map_or(known, |(_, batch)| batch.base_offset.min(known));
                (log_start, Checkpoint { offset, ..Checkpoint::default() })
            }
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
        Ok(Begun { log, start, first, is_lost })
    }

    async fn extend(
        &self,
        log: &Arc<PartitionLog>,
        source: &mut Source<'_>,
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

    /// Without the last object of the manifest nothing is known of the producers: the first batch of each is taken as it is.
    async fn checkpoint(&self, tp: TopicPartition) -> Result<Checkpoint, RestoreError> {
        let offset = self.tables.partition_state(&tp).tiered_end_offset;
        let found = self.readable(self.tier.checkpoint(tp).await)?;
        Ok(found.unwrap_or_else(|| Checkpoint { offset, ..Checkpoint::default() }))
    }

    /// `None` for an object that is missing or damaged, which is kept in mind.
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

/// Whether an object is missing or damaged, and not the whole store.
pub(crate) fn is_damage(error: &TierError) -> bool {
    let is_missing = error.store_class() == Some(StoreFaultClass::NotFound);
    is_missing || matches!(error, TierError::Corrupt { .. } | TierError::ObjectMissing { .. })
}

/// Reads the batches of one partition from wherever they are.
struct Source<'a> {
    restore: &'a LogRestore,
    wanted: &'a WantedLog,
    /// The log has reached this offset at least.
    known_end: i64,
    limit: i64,
    segments: Option<NewerSegments>,
    /// Segments with a lower base offset are not listed.
    listed_from: i64,
}

impl<'a> Source<'a> {
    fn new(restore: &'a LogRestore, wanted: &'a WantedLog) -> Self {
        let state = restore.tables.partition_state(&wanted.tp);
        let known = state.log_start_offset.max(state.tiered_end_offset);
        let known_end = wanted.known_end.unwrap_or(known).max(known);
        let limit = if wanted.ends_there { known_end } else { i64::MAX };
        let listed_from = state.tiered_end_offset.max(0);
        Self { restore, wanted, known_end, limit, segments: None, listed_from }
    }

    /// Whole batches from the one with `offset` on; `None` if the store has none.
    async fn read(&mut self, offset: i64) -> Result<Option<Bytes>, RestoreError> {
        let (restore, tp) = (self.restore, self.wanted.tp);
        if offset >= self.limit || !self.wanted.is_tiered {
            return Ok(None);
        }
        // After an undelete that lacked records, or an unclean election, offsets are used again: the newest leader's count.
        let mut newest: Option<(i32, Bytes)> = None;
        for (key, range) in restore.tails.find(&tp, offset) {
            let Some(batches) = restore.readable(restore.backup.read_tail(key, range).await)?
            else {
                continue;
            };
            let last = batch_headers(&batches).last();
            let epoch = last.map_or(-1, |(_, batch)| batch.partition_leader_epoch);
            if newest.as_ref().is_none_or(|(newest, _)| epoch > *newest) {
                newest = Some((epoch, batches));
            }
        }
        if let Some((_, batches)) = newest {
            return Ok(Some(batches));
        }
        self.read_segment(offset).await
    }

    /// New segments start where the manifest ends. Earlier keys are listed only if records are missing: compaction may have
    /// merged them into a segment with a lower base offset.
    async fn read_segment(&mut self, offset: i64) -> Result<Option<Bytes>, RestoreError> {
        let (restore, WantedLog { tp, leader_epochs, .. }) = (self.restore, self.wanted);
        loop {
            let segments = match &mut self.segments {
                Some(segments) => segments,
                none => {
                    let (store, from) = (&restore.store, self.listed_from);
                    let listing =
                        NewerSegments::list(store, restore.cluster_id, *tp, leader_epochs, from);
                    none.insert(listing.await?)
                }
            };
            let read = segments.read(offset).await;
            let is_missing = offset < self.known_end || segments.has_segment_after(offset);
            if !(matches!(read, Ok(None)) && is_missing && self.listed_from > 0) {
                return Ok(restore.readable(read)?.flatten());
            }
            (self.segments, self.listed_from) = (None, 0);
        }
    }
}

/// Appends what continues the log, up to `limit`.
fn append(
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
        // An older epoch is of a history that was given up.
        if header.end_offset() > limit || header.partition_leader_epoch < log.latest_leader_epoch()
        {
            return Ok(());
        }
        RecordBatch::parse(&batch).and_then(|batch| batch.verify_crc())?;
        let batch = transactions.restored(&header, batch)?;
        loop {
            let epoch = header.partition_leader_epoch;
            match log.append(batch.clone(), epoch, AppendOrigin::Replica, None) {
                Ok(_) => break,
                Err(AppendError::Backlogged) => log.flush()?,
                // There is a gap: nothing of what follows counts.
                Err(AppendError::OffsetGap { .. }) => return Ok(()),
                Err(error) => return Err(error.into()),
            }
        }
    }
    Ok(())
}

pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, RestoreError> + Send + 'static,
) -> Result<T, RestoreError> {
    let done = tokio::task::spawn_blocking(work).await;
    done.unwrap_or(Err(RestoreError::Log(LogError::Stopped)))
}
