//! The partitions that still lack the marker of a decided transaction.

use std::collections::{BTreeMap, BTreeSet};

use strandline_metadata::records::TransactionRecord;
use strandline_metadata::{NO_BROKER, Topology};
use strandline_protocol::{ErrorCode, TopicPartition};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PendingMarkers {
    partitions: BTreeSet<TopicPartition>,
}

impl PendingMarkers {
    pub(super) fn new(transaction: &TransactionRecord) -> Self {
        let partitions = transaction.topics.iter().flat_map(|topic| {
            let of_topic = |partition: &i32| TopicPartition {
                topic_id: topic.topic_id,
                partition: *partition,
            };
            topic.partitions.iter().map(of_topic)
        });
        Self { partitions: partitions.collect() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    /// The partitions by leader, without those that have none at the moment. A deleted partition needs no marker.
    pub(super) fn by_leader(&mut self, topology: &Topology) -> BTreeMap<i32, Vec<TopicPartition>> {
        self.partitions.retain(|tp| topology.partition(&tp.topic_id, tp.partition).is_some());
        let mut leaders: BTreeMap<i32, Vec<TopicPartition>> = BTreeMap::new();
        for tp in &self.partitions {
            let leader = topology.partition(&tp.topic_id, tp.partition).map(|p| p.leader);
            leaders.entry(leader.unwrap_or(NO_BROKER)).or_default().push(*tp);
        }
        leaders.remove(&NO_BROKER);
        leaders
    }

    /// A leader has answered for a partition. Returns an error that another attempt does not change.
    pub(super) fn answered(&mut self, tp: &TopicPartition, error: ErrorCode) -> Option<ErrorCode> {
        let is_final = matches!(
            error,
            ErrorCode::InvalidProducerEpoch
                | ErrorCode::TransactionCoordinatorFenced
                | ErrorCode::InvalidRecord
        );
        if error.is_none() || is_final {
            self.partitions.remove(tp);
        }
        is_final.then_some(error)
    }
}

#[cfg(test)]
mod tests {
    use strandline_metadata::records::TransactionTopic;
    use strandline_protocol::Uuid;

    use super::*;

    #[test]
    fn a_partition_is_done_with_its_marker_or_when_it_is_deleted() {
        let topic_id = Uuid([1; 16]);
        let record = TransactionRecord {
            topics: vec![TransactionTopic { topic_id, partitions: vec![0, 1, 2] }],
            ..TransactionRecord::default()
        };
        let mut left = PendingMarkers::new(&record);
        let tp = |partition| TopicPartition { topic_id, partition };
        assert_eq!(left.answered(&tp(0), ErrorCode::NotLeaderOrFollower), None);
        assert_eq!(left.partitions.len(), 3);
        assert_eq!(left.answered(&tp(0), ErrorCode::None), None);
        let refused = ErrorCode::InvalidProducerEpoch;
        assert_eq!(left.answered(&tp(1), refused), Some(refused));
        assert_eq!(left.partitions, BTreeSet::from([tp(2)]));
        assert!(left.by_leader(&Topology::default()).is_empty() && left.is_empty());
    }
}
