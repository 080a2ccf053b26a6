//! Advances the log start offset and the local log start offset.

use super::log::{Inner, PartitionLog};
use super::pending::PendingChange;
use super::producer_snapshot::ProducerSnapshot;
use super::producers::Idle;
use super::truncate::cut_extents;
use crate::error::LogError;

/// The batches of a log in one sealed file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalPart {
    /// The number of the file. Later files have higher numbers.
    pub file: u64,
    /// One past the last offset.
    pub end_offset: i64,
    /// The size of the batches.
    pub bytes: u64,
}

impl PartitionLog {
    /// What [`Self::drop_local_below`] would free in sealed files, by offset.
    #[must_use]
    pub fn parts_below(&self, offset: i64) -> Vec<LocalPart> {
        let inner = self.inner.lock();
        let below = inner.extents.iter().filter_map(|it| it.cut(inner.starts_queued.1, offset));
        below
            .map(|it| LocalPart { file: it.file, end_offset: it.end_offset, bytes: it.bytes })
            .collect()
    }

    /// Moves the log start to `offset`, durably (DeleteRecords, retention). Local data below
    /// it is dropped. Blocks.
    ///
    /// # Errors
    ///
    /// If the offset is not in the log, the log is being truncated, or the journal stops.
    pub fn set_log_start_offset(&self, offset: i64, metadata_index: u64) -> Result<(), LogError> {
        {
            let inner = self.inner.lock();
            if offset <= inner.log_start && offset >= 0 {
                return Ok(());
            }
        }
        let ticket = self.queue_start(Some(offset), offset, metadata_index)?;
        self.wait_published(ticket)
    }

    /// Drops local data below `offset`, which a committed manifest or log start covers (I21).
    /// Blocks to read what stands there of producers. Does not wait for the entry: the data
    /// goes when it is durable.
    ///
    /// # Errors
    ///
    /// If the offset is above the end of the log, or the log is being truncated.
    pub fn drop_local_below(&self, offset: i64, metadata_index: u64) -> Result<(), LogError> {
        self.queue_start(None, offset, metadata_index).map(drop)
    }

    /// Queues the entry that moves the starts; answers what to wait for.
    fn queue_start(
        &self,
        log_start: Option<i64>,
        local_start: i64,
        metadata_index: u64,
    ) -> Result<u64, LogError> {
        loop {
            let local_start = local_start.max(self.inner.lock().starts_queued.1);
            // Also if the start is queued already: of a torn group each entry may be lost, and
            // one that is kept must say all.
            let producers = (local_start > self.local_log_start_offset())
                .then(|| self.producers_at(local_start))
                .flatten();
            let mut inner = self.inner.lock();
            let (start, end) = (inner.log_start, inner.durable_end);
            if local_start > end || local_start < 0 {
                let offset = local_start;
                return Err(LogError::OffsetOutOfRange { offset, start, end });
            }
            if inner.closed {
                return Err(LogError::Stopped);
            }
            let before = inner.starts_queued;
            if local_start < before.1 {
                // Another start was queued meanwhile.
                continue;
            }
            let log_start = log_start.unwrap_or(before.0).max(before.0);
            if (log_start, local_start) == before {
                return Ok(inner.pending.enqueued);
            }
            debug_assert!(
                log_start <= local_start,
                "I18: the local log begins below the log start"
            );
            inner.starts_queued = (log_start, local_start);
            self.core.note_metadata_index(metadata_index);
            let tp = &self.topic_partition;
            let entry = PendingChange::Start {
                log_start,
                local_start,
                metadata_index,
                records: producers.as_ref().map_or_else(Vec::new, |p| p.records(tp)),
                producers,
                prepended: None,
            };
            let ticket = inner.pending.push_change(entry);
            self.enqueue(&mut inner);
            return Ok(ticket);
        }
    }

    /// What is to be remembered of producers when the local log starts at `offset`.
    fn producers_at(&self, offset: i64) -> Option<Box<ProducerSnapshot>> {
        let _ = self.inner.lock().producers.as_ref()?;
        let replayed = self.replay_producers(offset);
        let inner = self.inner.lock();
        let current = inner.producers.as_ref()?;
        let mut table = replayed.unwrap_or_else(|error| {
            // Damage must not keep data from being dropped: what memory says is the best left.
            let tp = self.topic_partition;
            tracing::error!(%tp, offset, %error,
                "the producer state at the new local log start offset is incomplete");
            let mut table = (**current).clone();
            table.forget_from(offset);
            table
        });
        table.retain_known_to(current);
        let _ = table.evict(self.core.producers.of_log(&inner), Idle::OrNot);
        (!table.is_empty()).then(|| Box::new(ProducerSnapshot { offset, table }))
    }

    /// Moves the starts: their entry is durable. Called by the writer, with the lock held.
    pub(super) fn apply_start(&self, inner: &mut Inner, entry: PendingChange) {
        let PendingChange::Start { log_start, local_start: start, producers, prepended, .. } =
            entry
        else {
            return;
        };
        if let Some(prepended) = prepended {
            return self.apply_prepended(inner, &prepended, producers);
        }
        if log_start > inner.log_start {
            inner.log_start = log_start;
            inner.epochs.truncate_start(log_start);
        }
        if start <= inner.local_start || inner.deleted {
            return;
        }
        debug_assert!(start <= inner.durable_end, "I21: offsets are dropped before they exist");
        inner.local_start = start;
        inner.start_producers = producers;
        cut_extents(&self.core, inner, start, i64::MAX);
        inner.open_runs.retain(|run| run.end_offset() > start);
        let kept = inner.segments.partition_point(|s| s.base_offset <= start);
        let _ = inner.segments.drain(..kept.saturating_sub(1));
        // An eviction can cut a segment. One that the log start cuts counts whole, as in Kafka.
        if start > inner.log_start
            && inner.segments.first().is_some_and(|it| it.base_offset < start)
        {
            let end = inner.segments.get(1).map_or(i64::MAX, |next| next.base_offset);
            inner.segments[0].bytes =
                inner.segments[0].bytes.min(inner.bytes_in(start, end).max(1));
        }
        if inner.segments.len() == 1
            && start >= inner.log_end
            && let Some(active) = inner.segments.first_mut()
        {
            *active =
                super::state_records::SegmentSummary { base_offset: start, bytes: 0, ..*active };
        }
    }
}
