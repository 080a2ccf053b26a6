//! Follows the transactions that the snapshot of a new restore point has decided but not completed.
//!
//! The logs of a point end later than its snapshot, so they may hold a producer's next transaction.
//! Normally the marker separates the two. It may be below the log start, so the point records which
//! markers were written.

use std::collections::HashMap;
use std::sync::Arc;

use strandline_metadata::records::TransactionRecord;
use strandline_metadata::{COORDINATOR_SHARDS, RestoredMetadata, Tables};
use strandline_protocol::TopicPartition;
use strandline_tiering::RestoreEnd;

pub(crate) struct Decisions {
    /// Each transaction with one of its partitions whose log start has moved.
    pending: Vec<(Arc<TransactionRecord>, TopicPartition)>,
    /// The producers of those that have completed since.
    marked: HashMap<TopicPartition, Vec<i64>>,
}

impl Decisions {
    pub(crate) fn new(snapshot: &RestoredMetadata) -> Self {
        let tables = snapshot.tables();
        let shards = 0..i32::try_from(COORDINATOR_SHARDS).unwrap_or(i32::MAX);
        let mut pending = Vec::new();
        for record in shards.flat_map(|shard| tables.transactions_of_shard(shard, is_decided)) {
            for topic in &record.topics {
                let tp = |&partition: &i32| TopicPartition { topic_id: topic.topic_id, partition };
                pending.extend(topic.partitions.iter().map(|it| (Arc::clone(&record), tp(it))));
            }
        }
        pending.retain(|(_, tp)| tables.partition_state(tp).log_start_offset > 0);
        Self { pending, marked: HashMap::new() }
    }

    /// Returns whether a transaction has completed since the last call.
    pub(crate) fn update(&mut self, current: &Tables) -> bool {
        let before = self.pending.len();
        let completed = self.pending.extract_if(.., |(record, _)| {
            let now = current.transaction(&record.transactional_id);
            !now.is_some_and(|now| is_decided(&now) && now.decision_index == record.decision_index)
        });
        for (record, tp) in completed {
            self.marked.entry(tp).or_default().push(record.producer_id);
        }
        self.pending.len() < before
    }

    /// No transaction may have completed since the leaders were asked for these ends.
    pub(crate) fn record_in(mut self, ends: &mut [RestoreEnd]) {
        // The marker may be above an uncertain end.
        for end in ends.iter_mut().filter(|end| !end.is_uncertain) {
            let tp = TopicPartition { topic_id: end.topic_id, partition: end.partition };
            end.marked_producers = self.marked.remove(&tp).unwrap_or_default();
        }
    }
}

fn is_decided(record: &TransactionRecord) -> bool {
    record.current_state().is_prepared()
}
