//! Finds the moves that never end, because their partitions grow faster than `balancer.rate` lets
//! their leader copy them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use strandline_metadata::{MoveReason, Topology};
use strandline_protocol::TopicPartition;

use super::partitions::Partitions;

/// The time over which the growth of a log is measured.
pub(super) const INTERVAL: Duration = Duration::from_secs(10);

/// The moves of one leader that cannot catch up.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OutgrownMoves {
    pub partitions: BTreeSet<TopicPartition>,
    /// The bytes per second that all its moves need just to keep up.
    pub needed_rate: u64,
}

impl OutgrownMoves {
    /// The moves take turns, so each gets an equal share of `limit`, and what it leaves goes to
    /// the others.
    fn of(mut rates: Vec<(u64, TopicPartition)>, mut limit: u64) -> Self {
        let needed_rate = rates.iter().map(|(rate, _)| rate).sum();
        rates.sort_unstable_by(|one, other| other.cmp(one));
        while let Some((rate, _)) = rates.last().filter(|it| it.0 * (rates.len() as u64) < limit) {
            limit -= rate;
            rates.pop();
        }
        Self { partitions: rates.into_iter().map(|(_, tp)| tp).collect(), needed_rate }
    }
}

/// Measures the stored bytes, which may be far fewer than producers send.
#[derive(Debug, Default)]
pub(super) struct GrowthMeter {
    /// Where the logs ended at the last measurement.
    ends: BTreeMap<TopicPartition, i64>,
    pub(super) outgrown: OutgrownMoves,
}

impl GrowthMeter {
    /// Must be called once in each [`INTERVAL`].
    pub(super) fn measure(&mut self, topology: &Topology, partitions: &Partitions, limit: u64) {
        let (former, mut rates) = (std::mem::take(&mut self.ends), Vec::new());
        for (tp, registration) in topology.partitions() {
            let change = registration.reassignment.as_deref();
            let Some(change) = change.filter(|it| it.reason != MoveReason::Requested) else {
                continue;
            };
            let copies = change.adding().filter(|id| !registration.isr.contains(id)).count() as u64;
            let led = partitions.get(&tp).filter(|it| copies > 0 && it.leader_epoch().is_some());
            let Some(log) = led.as_ref().map(|partition| partition.log()) else { continue };
            let end = log.log_end_offset();
            self.ends.insert(tp, end);
            let bytes = former.get(&tp).map(|start| copies * log.bytes_between(*start, end));
            rates.extend(bytes.map(|bytes| (bytes / INTERVAL.as_secs(), tp)));
        }
        self.outgrown = OutgrownMoves::of(rates, limit);
    }
}

#[cfg(test)]
mod tests {
    use strandline_protocol::Uuid;

    use super::*;

    #[test]
    fn only_the_moves_that_need_more_than_their_share_are_outgrown() {
        let outgrown = |rates: &[u64]| {
            let tp = |partition| TopicPartition { topic_id: Uuid::ZERO, partition };
            let moves = OutgrownMoves::of(rates.iter().copied().zip((0..).map(tp)).collect(), 100);
            (moves.partitions.iter().map(|tp| tp.partition).collect::<Vec<_>>(), moves.needed_rate)
        };
        assert_eq!(outgrown(&[90, 0, 5]), (vec![], 95));
        assert_eq!(outgrown(&[200, 0, 30]), (vec![0], 230));
        assert_eq!(outgrown(&[60, 10, 50]), (vec![0, 2], 120));
    }
}
