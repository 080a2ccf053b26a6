//! Creates, resets and deletes a log.

use std::sync::Arc;

use super::checkpoint::Checkpoint;
use super::epochs::EpochCache;
use super::log::{Inner, PartitionLog};
use super::pending::PendingChange;
use super::producer_snapshot::ProducerSnapshot;
use super::producers::ProducerTable;
use super::recently_aborted::RecentlyAborted;
use super::truncate::cut_extents;
use crate::error::LogError;
use crate::options::PartitionLogOptions;

impl PartitionLog {
    /// Queues the entry that creates the log.
    pub(crate) fn create(&self) {
        let mut inner = self.inner.lock();
        let _ = inner.pending.push_change(PendingChange::Create);
        self.enqueue(&mut inner);
    }

    pub(crate) fn set_options(&self, options: Arc<PartitionLogOptions>) {
        self.inner.lock().options = options;
    }

    /// Takes everything out of the log and queues the entry that deletes it. Answers what to wait for.
    pub(crate) fn delete(&self, metadata_index: u64) -> u64 {
        let mut inner = self.inner.lock();
        inner.closed = true;
        inner.deleted = true;
        self.drop_everything(&mut inner);
        let entry = PendingChange::Delete { metadata_index };
        let ticket = inner.pending.push_change(entry);
        self.enqueue(&mut inner);
        ticket
    }

    /// Makes the log empty, and continues it at the checkpoint of another copy: a follower whose
    /// leader has nothing older here. Readers may ask for everything from `log_start` on. Durable
    /// when it returns; a crash before leaves the former log, or none. Blocks.
    ///
    /// # Errors
    ///
    /// If the log is being truncated or was deleted, or the journal stops or has no space.
    pub fn reset(&self, log_start: i64, checkpoint: &Checkpoint) -> Result<(), LogError> {
        let _generation = self.generation_lock.lock();
        self.close_for_reset()?;
        let ticket = {
            let mut inner = self.inner.lock();
            if inner.deleted {
                return Err(LogError::Stopped);
            }
            self.drop_everything(&mut inner);
            inner.begin_at(log_start, checkpoint, self.core.store.steady_ms());
            // Only the state entry recreates the log. If the group is torn, that entry is not kept,
            // and the log is gone.
            let _ = inner.pending.push_change(PendingChange::Delete { metadata_index: 0 });
            let tp = &self.topic_partition;
            let producers = inner.start_producers.as_ref().map(|start| start.records(tp));
            for record in producers.unwrap_or_default() {
                let _ = inner.pending.push_change(PendingChange::State { record, complete: false });
            }
            let state = PendingChange::complete_state(tp, &inner.bounds(), Vec::new());
            let ticket = inner.pending.push_change(state);
            self.enqueue(&mut inner);
            ticket
        };
        let durable = self.wait_published(ticket);
        self.reopen();
        durable
    }

    /// Refuses appends and waits until nothing of the log is in flight.
    fn close_for_reset(&self) -> Result<(), LogError> {
        let ticket = {
            let mut inner = self.inner.lock();
            if inner.closed {
                return Err(LogError::Stopped);
            }
            inner.closed = true;
            let dropped = inner.pending.drop_batches(i64::MIN);
            self.core.store.space.settle(dropped);
            inner.pending.enqueued
        };
        let flushed = self.wait_published(ticket);
        if flushed.is_err() {
            self.reopen();
        }
        flushed
    }

    fn drop_everything(&self, inner: &mut Inner) {
        let dropped = inner.pending.drop_batches(i64::MIN);
        self.core.store.space.settle(dropped);
        cut_extents(&self.core, inner, i64::MAX, i64::MAX);
        inner.open_runs.clear();
        inner.pending.encoded.clear();
        inner.generation += 1;
        inner.clean_end = 0;
        inner.producers = None;
        inner.start_producers = None;
        inner.border_producers = None;
    }
}

impl Inner {
    fn begin_at(&mut self, log_start: i64, checkpoint: &Checkpoint, now_ms: i64) {
        let offset = checkpoint.offset;
        self.log_start = log_start.min(offset);
        self.local_start = offset;
        self.starts_queued = (self.log_start, offset);
        self.log_end = offset;
        self.durable_end = offset;
        self.stable_end = offset;
        self.pending.taken_end = offset;
        self.epochs = EpochCache::from_entries(checkpoint.epochs.clone());
        self.segments.clear();
        self.border_producers = None;
        self.completed.clear();
        self.aborted = RecentlyAborted::new(Vec::new(), offset);
        let mut table = ProducerTable::default();
        checkpoint.producers.iter().for_each(|state| table.join(state.clone()));
        if table.is_empty() {
            return;
        }
        self.start_producers = Some(Box::new(ProducerSnapshot { offset, table: table.clone() }));
        table.mark_seen(now_ms);
        self.producers = Some(Box::new(table));
    }
}
