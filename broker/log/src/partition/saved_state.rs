//! Saves the state of a log that is recorded only in files that are about to be recycled.

use super::log::{Inner, PartitionLog};
use super::pending::PendingChange;
use crate::format::footer::PartitionState;

/// The deletion that a file knows of, if older files still need it.
pub(crate) fn deletion(details: &PartitionState, oldest_sequence: u64) -> Option<PendingChange> {
    let effective_sequence = details.deleted_sequence.cast_unsigned();
    (effective_sequence > oldest_sequence)
        .then_some(PendingChange::DeleteAgain { effective_sequence })
}

impl PartitionLog {
    /// Queues again what `details` say of this log and nothing else does. `newest_file` is the newest
    /// that is recycled, `oldest_sequence` the first of the files that stay. Answers what to wait for;
    /// `None` if nothing is lost with the files.
    pub(crate) fn save_state(
        &self,
        details: &PartitionState,
        newest_file: u64,
        oldest_sequence: u64,
    ) -> Option<u64> {
        // One lock for reading and queueing: a state after what changes it, or after the entry that
        // deletes the log, would undo that.
        let mut inner = self.inner.lock();
        let entries = self.entries_to_save(&inner, details, newest_file, oldest_sequence);
        if entries.is_empty() {
            return None;
        }
        // The entry that deletes it says enough, once it is durable.
        if !inner.deleted {
            for entry in entries {
                let _ = inner.pending.push_change(entry);
            }
            self.enqueue(&mut inner);
        }
        Some(inner.pending.enqueued)
    }

    fn entries_to_save(
        &self,
        inner: &Inner,
        details: &PartitionState,
        newest_file: u64,
        oldest_sequence: u64,
    ) -> Vec<PendingChange> {
        let tp = &self.topic_partition;
        let mut entries: Vec<PendingChange> =
            deletion(details, oldest_sequence).into_iter().collect();
        for truncation in &details.truncations {
            let sequence = truncation.sequence.cast_unsigned();
            if sequence > oldest_sequence {
                entries.push(PendingChange::Truncate {
                    end_offset: truncation.end_offset,
                    leader_epoch: -1,
                    effective_sequence: sequence,
                });
            }
        }
        let start = inner.start_producers.as_ref();
        let told = start.filter(|start| {
            !details.start_producers.is_empty() && details.start_producers_offset == start.offset
        });
        // Another queued start entry carries its own producers. The state that follows it waits for
        // that.
        let is_moving = told.is_some_and(|start| start.offset != inner.starts_queued.1);
        if let Some(start) = told.filter(|_| !is_moving) {
            let records = start.records(tp).into_iter();
            entries.extend(records.map(|record| PendingChange::State { record, complete: false }));
        }
        if is_moving || inner.state_file <= newest_file {
            let segments = inner.segment_starts(&details.segments);
            entries.push(PendingChange::complete_state(tp, &inner.bounds_queued(), segments));
        }
        entries
    }
}
