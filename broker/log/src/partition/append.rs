//! Appending: check, assign offsets, queue. Nothing here waits.

use bytes::Bytes;
use parking_lot::MutexGuard;

use super::log::{Inner, Leadership, PartitionLog};
use super::pending::PendingBatch;
use super::producers::{AbortedTransaction, Admission, ProducerBatch};
use crate::batch;
use crate::error::AppendError;
use crate::store::space::DiskLevel;
use strandline_protocol::record_batch::{BatchHeader, TransactionMarker};

/// Decided transactions that may wait for a high watermark, per log.
const COMPLETED_MAX: usize = 10_000;

/// The origin of an append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppendOrigin {
    /// A producer: sequences are checked; refused first when the disk fills up.
    Client,
    /// A producer in a transaction. Only with this proof a batch can begin the transaction here (I16).
    Transaction {
        /// The metadata index at which the transaction was ongoing with this partition.
        index: i64,
        /// Whether every transaction has an epoch of its own, with sequences from 0 (KIP-890).
        begins_at_zero: bool,
    },
    /// A leader: offsets and epochs are in the batch and are kept.
    Replica,
    /// The same partition of another cluster: offsets are in the batch and are kept; this broker leads.
    Linked,
}

impl AppendOrigin {
    fn keeps_offsets(self) -> bool {
        matches!(self, Self::Replica | Self::Linked)
    }

    fn refused_from(self) -> DiskLevel {
        if self.keeps_offsets() { DiskLevel::ReplicationRefused } else { DiskLevel::ProduceRefused }
    }
}

/// A batch that was admitted.
#[derive(Debug)]
pub(super) struct Entering {
    pub(super) batch: Bytes,
    /// Offset and epoch are to be set.
    pub(super) patch: bool,
    pub(super) log_append_time: Option<i64>,
}

/// What became of a batch. It is not durable yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Appended {
    /// Offset of the first record.
    pub base_offset: i64,
    /// One past the offset of the last record. The batch may be acknowledged when this many
    /// offsets are durable (or below the high watermark), duplicates included.
    pub end_offset: i64,
    /// The time that the log gave the batch, -1 if it kept the producer's.
    pub log_append_time_ms: i64,
    /// The batch was in the log already, at these offsets.
    pub duplicate: bool,
}

impl PartitionLog {
    /// Checks producer state, assigns offsets and queues one batch for the next group.
    ///
    /// The caller has validated the batch (length, checksum, records). Offset and epoch are
    /// patched in the group buffer, `batch` stays as it is. With `log_append_time` (ms since
    /// 1970) the batch gets that timestamp.
    ///
    /// # Errors
    ///
    /// Nothing was appended: see [`AppendError`].
    pub fn append(
        &self,
        batch: Bytes,
        leader_epoch: i32,
        origin: AppendOrigin,
        log_append_time: Option<i64>,
    ) -> Result<Appended, AppendError> {
        let header = BatchHeader::parse_whole(&batch)
            .filter(|header| header.total_len() == batch.len())
            .ok_or(AppendError::InvalidBatch)?;
        let limit = self.core.store.options.batch_bytes_max;
        if origin != AppendOrigin::Replica && batch.len() > limit {
            return Err(AppendError::TooLarge(batch.len()));
        }
        self.admit_bytes(batch.len(), origin.refused_from())?;
        let mut inner = self.inner.lock();
        if inner.closed {
            return Err(AppendError::Closed);
        }
        let leader_epoch = if origin == AppendOrigin::Replica {
            header.partition_leader_epoch
        } else {
            leader_epoch
        };
        inner.check_epoch(leader_epoch, origin)?;
        if let Some(first) = self.admit_producer(&mut inner, &header, origin)? {
            return Ok(Appended {
                base_offset: first.base_offset,
                end_offset: first.end_offset,
                // The time that the first one was given.
                log_append_time_ms: log_append_time.map_or(-1, |_| first.timestamp),
                duplicate: true,
            });
        }
        let patch = origin != AppendOrigin::Replica;
        if origin.keeps_offsets() && header.base_offset != inner.log_end {
            return Err(AppendError::OffsetGap {
                base_offset: header.base_offset,
                log_end_offset: inner.log_end,
            });
        }
        self.enter(inner, Entering { batch, patch, log_append_time }, leader_epoch)
    }

    /// Gives an admitted batch its offset and queues it.
    pub(super) fn enter(
        &self,
        mut inner: MutexGuard<'_, Inner>,
        Entering { batch, patch, log_append_time }: Entering,
        leader_epoch: i32,
    ) -> Result<Appended, AppendError> {
        let header = BatchHeader::parse_whole(&batch).ok_or(AppendError::InvalidBatch)?;
        debug_assert!(inner.log_end >= inner.durable_end, "I2: a durable offset is assigned again");
        debug_assert!(inner.epochs.latest() <= Some(leader_epoch), "I2: an append in a past epoch");
        let marker = batch::marker_in(&header, &batch);
        let header = BatchHeader {
            partition_leader_epoch: leader_epoch,
            base_offset: inner.log_end,
            max_timestamp: log_append_time.unwrap_or(header.max_timestamp),
            ..header
        };
        let segment = inner.count_batch(&header, &batch, self.core.store.now_ms());
        inner.apply(&header, marker, self.core.store.steady_ms());
        let size = batch.len();
        inner.pending.push_batch(PendingBatch {
            bytes: batch,
            header,
            patch,
            log_append_time,
            segment: segment.map(Box::new),
            marker,
        });
        let backlog = self.core.store.space.accept(size);
        let is_newly_queued = self.enqueue_silently(&mut inner);
        // The writer often preempts this thread, and would then have to wait for the lock.
        drop(inner);
        if is_newly_queued {
            self.core.queue.wake_if_sleeping();
        }
        self.core.overlap.backlog_grew(backlog);
        Ok(Appended {
            base_offset: header.base_offset,
            end_offset: header.end_offset(),
            log_append_time_ms: log_append_time.unwrap_or(-1),
            duplicate: false,
        })
    }

    pub(super) fn admit_bytes(
        &self,
        size: usize,
        refused_from: DiskLevel,
    ) -> Result<(), AppendError> {
        let core = &self.core;
        if core.is_stopped() {
            return Err(AppendError::Stopped);
        }
        if size > core.store.options.batch_bytes_max {
            return Err(AppendError::TooLarge(size));
        }
        // A larger file counts twice as well: the reserve grows by its size.
        let file = core.store.large_file_size(size).and_then(|file| usize::try_from(file).ok());
        if core.store.level_with(file.unwrap_or(size)) >= refused_from {
            return Err(AppendError::DiskFull);
        }
        let accepted = usize::try_from(core.store.space.account().accepted).unwrap_or(usize::MAX);
        if accepted > 0 && accepted.saturating_add(size) > core.store.options.pending_bytes_max {
            return Err(AppendError::Backlogged);
        }
        Ok(())
    }

    /// Checks the producer; answers the first batch of a duplicate.
    fn admit_producer(
        &self,
        inner: &mut Inner,
        header: &BatchHeader,
        origin: AppendOrigin,
    ) -> Result<Option<ProducerBatch>, AppendError> {
        let (ongoing, begins_at_zero) = match origin {
            AppendOrigin::Replica | AppendOrigin::Linked => return Ok(None),
            AppendOrigin::Client => (None, false),
            AppendOrigin::Transaction { index, begins_at_zero } => (Some(index), begins_at_zero),
        };
        if !header.has_producer() {
            return Ok(None);
        }
        let now_ms = self.core.store.steady_ms();
        let oldest = now_ms - inner.options.producer_expiration_ms;
        let table = inner.producers.get_or_insert_default();
        match table.admit(header, ongoing, oldest)? {
            // An unknown producer may start anywhere, but here an earlier batch was refused, and comes again.
            Admission::New
                if begins_at_zero
                    && header.base_sequence != 0
                    && !table.knows(header.producer_id, oldest) =>
            {
                Err(AppendError::OutOfOrderSequence {
                    producer_id: header.producer_id,
                    sequence: header.base_sequence,
                    last_sequence: -1,
                })
            }
            Admission::New if table.get(header.producer_id).is_none() => {
                self.core.producers.admit(inner, header, now_ms).map(|()| None)
            }
            Admission::New => Ok(None),
            Admission::Duplicate(first) => Ok(Some(first)),
        }
    }
}

impl Inner {
    /// Whether an append of this epoch may enter the log. Checked under the lock of the append: after a
    /// change of leadership nothing of the former epoch can follow a truncation.
    fn check_epoch(&self, epoch: i32, origin: AppendOrigin) -> Result<(), AppendError> {
        let latest = self.epochs.latest().unwrap_or(-1);
        let is_replica = origin == AppendOrigin::Replica;
        let (allowed, current) = match self.leadership {
            Leadership::Unset => (true, latest),
            Leadership::Follower if is_replica => (true, latest),
            Leadership::Follower => return Err(AppendError::NotLeader),
            Leadership::Leader(current) => (!is_replica && epoch == current, current),
        };
        if allowed && epoch >= latest {
            Ok(())
        } else {
            Err(AppendError::Fenced { epoch, current })
        }
    }

    /// Whether this broker leads the log in this epoch.
    pub(super) fn check_leading(&self, epoch: i32) -> Result<(), AppendError> {
        if self.closed {
            return Err(AppendError::Closed);
        }
        self.check_epoch(epoch, AppendOrigin::Client)
    }

    /// Moves the end over a batch that was admitted.
    fn apply(&mut self, header: &BatchHeader, marker: Option<TransactionMarker>, now_ms: i64) {
        self.log_end = header.end_offset();
        self.epochs.assign(header.partition_leader_epoch, header.base_offset);
        if !header.has_producer() {
            return;
        }
        let table = self.producers.get_or_insert_default();
        let ended = table.apply(header, marker);
        table.mark_one_seen(header.producer_id, now_ms);
        if let Some(aborted) = AbortedTransaction::of(header, marker, ended) {
            self.aborted.push(aborted, self.open_start());
        }
        if let Some(ended) = ended {
            if self.completed.len() >= COMPLETED_MAX {
                let below = self.durable_end;
                self.completed.retain(|t| t.marker_offset >= below);
            }
            self.completed.push(ended);
        }
    }
}
