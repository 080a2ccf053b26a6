//! Where the partitions that this broker led have ended when their topics were deleted. The broker
//! that deletes a topic asks for them right afterwards, so that an undelete knows what it lacks.

use std::collections::{HashSet, VecDeque};

use parking_lot::Mutex;
use strandline_metadata::records::DeletedEnd;
use strandline_protocol::codec::Uuid;

use super::partition::Partition;

/// Nobody asks for the ends of some deletions, so the oldest are dropped.
const ENDS_MAX: usize = 100_000;

#[derive(Debug, Default)]
pub(crate) struct DeletedEnds(Mutex<VecDeque<(Uuid, DeletedEnd)>>);

impl DeletedEnds {
    /// `partition` has just stopped leading in `leader_epoch`.
    pub(crate) fn add(&self, partition: &Partition, leader_epoch: i32) {
        let (tp, end_offset) = (partition.topic_partition(), partition.log().log_end_offset());
        let mut ends = self.0.lock();
        if ends.len() == ENDS_MAX {
            ends.pop_front();
        }
        ends.push_back((
            tp.topic_id,
            DeletedEnd { partition: tp.partition, leader_epoch, end_offset },
        ));
    }

    pub(crate) fn take(&self, topic_ids: &[Uuid]) -> Vec<(Uuid, DeletedEnd)> {
        let (topic_ids, mut ends) = (HashSet::<_>::from_iter(topic_ids), self.0.lock());
        let (taken, left): (VecDeque<_>, _) =
            ends.drain(..).partition(|(id, _)| topic_ids.contains(id));
        *ends = left;
        taken.into()
    }
}
