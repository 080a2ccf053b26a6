//! The writer's view of a log with queued entries, and the data that it takes from the log into a
//! group.

use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use smallvec::SmallVec;
use strandline_protocol::TopicPartition;

use super::pending::{PendingBatch, PendingChange};
use super::state_records::LogBounds;
use crate::format::footer::cost;
use crate::format::run::Run;

/// A log as the writer sees it.
pub(crate) trait JournaledLog: Debug + Send + Sync {
    /// Takes the entries that fit into a group. Returns whether something is left.
    fn take(
        &self,
        entries: &mut PendingEntries,
        budget: &mut GroupBudget,
        may_append: bool,
    ) -> bool;

    /// Whether an entry waits that frees space, or leads to it.
    fn frees_space(&self) -> bool;

    /// The runs are in a group that is about to be written; `payload` has their bytes.
    fn encoded(&self, runs: &[Run], payload: &dyn Fn(&Run) -> Bytes);

    /// Makes entries visible whose group is durable in a file. Answers the bytes of their batches.
    fn publish(&self, entries: &mut PendingEntries, file: u64) -> u64;

    /// What the footer of the open file is to tell; `None` if the log was deleted, also if the entry for
    /// that is not written yet.
    fn footer_part(&self) -> Option<FooterPart>;

    /// The bytes of a run of the open file.
    fn run_payload(&self, file: u64, run: &Run) -> Option<Bytes>;

    /// The open file was sealed: the runs that the log has in it become one extent.
    fn seal(&self, file: u64);
}

/// What a log adds to the footer of the open file.
#[derive(Debug)]
pub(crate) struct FooterPart {
    pub(crate) runs: Vec<Run>,
    pub(crate) bounds: LogBounds,
    /// A truncation cut the runs: what they say of producers has to be folded again.
    pub(crate) was_cut: bool,
}

/// A log with entries for the writer.
#[derive(Clone, Debug)]
pub(crate) enum QueuedLog {
    Existing(Arc<dyn JournaledLog>),
    Deleted(Arc<DeletedLogState>),
}

/// What older files still need to know of a log that was deleted.
#[derive(Debug)]
pub(crate) struct DeletedLogState {
    topic_partition: TopicPartition,
    changes: Vec<PendingChange>,
    is_durable: AtomicBool,
}

impl DeletedLogState {
    pub(crate) fn new(topic_partition: TopicPartition, changes: Vec<PendingChange>) -> Arc<Self> {
        Arc::new(Self { topic_partition, changes, is_durable: AtomicBool::new(false) })
    }

    pub(crate) fn is_durable(&self) -> bool {
        self.is_durable.load(Ordering::Acquire)
    }
}

/// The entries of one log that go into a group.
#[derive(Debug)]
pub(crate) struct PendingEntries {
    pub(crate) log: QueuedLog,
    pub(crate) topic_partition: TopicPartition,
    /// Leader epochs of the log, which the footer of its file repeats.
    pub(crate) epoch_count: usize,
    pub(crate) changes: Vec<PendingChange>,
    pub(crate) batches: SmallVec<[PendingBatch; 1]>,
    /// Where the batches are, once the group is laid out.
    pub(crate) runs: SmallVec<[Run; 1]>,
    /// The log is gone when the group is durable.
    pub(crate) deleted: bool,
}

/// What still fits into a group, in bytes.
#[derive(Debug)]
pub(crate) struct GroupBudget {
    /// Aim for this much.
    pub(crate) target: usize,
    /// Never more than this, footer growth included.
    pub(crate) room: usize,
    pub(crate) used: usize,
    /// Something did not fit.
    pub(crate) cut: bool,
    /// The cost of the largest entry that did not fit.
    pub(crate) largest_cut: usize,
}

impl GroupBudget {
    /// Takes room for an entry; false if there is none.
    pub(super) fn take(&mut self, cost: usize) -> bool {
        let fits = self.used + cost <= self.room;
        if fits {
            self.used += cost;
        } else {
            self.cut = true;
            self.largest_cut = self.largest_cut.max(cost);
        }
        fits
    }
}

impl QueuedLog {
    /// Takes what fits. Returns whether something is left.
    pub(crate) fn take(
        &self,
        budget: &mut GroupBudget,
        may_append: bool,
    ) -> (PendingEntries, bool) {
        let mut entries = PendingEntries {
            log: self.clone(),
            topic_partition: TopicPartition::default(),
            epoch_count: 0,
            changes: Vec::new(),
            batches: SmallVec::new(),
            runs: SmallVec::new(),
            deleted: false,
        };
        let more = match self {
            Self::Existing(log) => log.take(&mut entries, budget, may_append),
            Self::Deleted(state) => {
                entries.topic_partition = state.topic_partition;
                let changes = state.changes.iter().map(PendingChange::cost).sum::<usize>();
                let fits = budget.take(cost::PARTITION + changes);
                if fits {
                    entries.changes.clone_from(&state.changes);
                }
                !fits
            }
        };
        (entries, more)
    }

    /// Whether an entry waits that frees space, or leads to it.
    pub(crate) fn frees_space(&self) -> bool {
        match self {
            Self::Existing(log) => log.frees_space(),
            Self::Deleted(_) => true,
        }
    }
}

impl PendingEntries {
    pub(crate) fn is_empty(&self) -> bool {
        self.batches.is_empty() && self.changes.is_empty()
    }

    pub(super) fn push_change(&mut self, change: PendingChange) {
        // Entries after a deletion belong to a recreated log.
        self.deleted = matches!(change, PendingChange::Delete { .. });
        self.changes.push(change);
    }

    /// Makes the entries visible: their group is durable in a file. Answers the bytes of their batches.
    pub(crate) fn publish(&mut self, file: u64) -> u64 {
        match self.log.clone() {
            QueuedLog::Existing(log) => log.publish(self, file),
            QueuedLog::Deleted(state) => {
                state.is_durable.store(true, Ordering::Release);
                0
            }
        }
    }
}
