//! The recovery point of a broker: the age of the oldest record that it may have acknowledged, and
//! that the store has not confirmed.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_protocol::TopicPartition;
use strandline_protocol::clock::Clock;
use strandline_tiering::Tier;

use super::arrivals::Arrivals;
use super::host::BrokerTier;
use crate::{Partition, Partitions};

/// How far the store is behind the partitions that a broker leads.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RecoveryPoint {
    /// No record has waited longer. It is 0 only if none waits.
    pub age_ms: u64,
    /// The age is only an estimate, as after a restart or an election.
    pub is_unknown: bool,
}

/// Measures the recovery point. Each measurement also samples the logs for the later ones, so an
/// age can be too high by the time between two measurements.
#[derive(Debug)]
pub struct RecoveryPointMeter {
    partitions: Arc<Partitions>,
    host: BrokerTier,
    tier: Arc<Tier>,
    clock: Arc<dyn Clock>,
    last: Mutex<Sample>,
}

#[derive(Debug)]
struct Sample {
    time: Duration,
    /// The led partitions that have records, by partition and leader epoch.
    arrivals: HashMap<(TopicPartition, i32), Arrivals>,
}

impl RecoveryPointMeter {
    /// Must be called before the broker accepts records.
    #[must_use]
    pub fn new(
        partitions: Arc<Partitions>,
        host: BrokerTier,
        tier: Arc<Tier>,
        clock: Arc<dyn Clock>,
    ) -> Self {
        let last = Mutex::new(Sample { time: clock.monotonic(), arrivals: HashMap::new() });
        Self { partitions, host, tier, clock, last }
    }

    /// The recovery point now.
    pub fn measure(&self) -> RecoveryPoint {
        let mut point = RecoveryPoint::default();
        if self.tier.options().is_read_only {
            return point;
        }
        let mut last = self.last.lock();
        let now = self.clock.monotonic();
        let mut sampled = HashMap::with_capacity(last.arrivals.len());
        let is_claimed = self.tier.is_claimed();
        for partition in self.partitions.all() {
            let Some(epoch) = partition.leader_epoch() else {
                point.is_unknown |= partition.has_refused_leadership();
                continue;
            };
            // Records above the high watermark count too: they may have been acknowledged with
            // acks=1, or by an earlier leader.
            let log_end = partition.log().log_end_offset();
            if log_end == 0 {
                continue;
            }
            let unstored = self.host.next_unstored(&partition);
            // A store that was replaced or taken over no longer has what it has confirmed.
            point.is_unknown |= unstored.is_some() && !is_claimed;
            let unstored = unstored.unwrap_or(log_end);
            let key = (partition.topic_partition(), epoch);
            let mut arrivals = last.arrivals.remove(&key).unwrap_or_else(|| {
                let own = partition.log().leader_epochs().into_iter().find(|it| it.0 == epoch);
                Arrivals::new(own.map_or(log_end, |(_, start)| start), last.time)
            });
            let age = arrivals.sample(unstored, log_end, now);
            sampled.insert(key, arrivals);
            if unstored < log_end {
                point.is_unknown |= age.is_none();
                let age = age.unwrap_or_else(|| self.segment_age(&partition, unstored));
                let age_ms = u64::try_from(age.as_millis() + 1).unwrap_or(u64::MAX);
                point.age_ms = point.age_ms.max(age_ms);
            }
        }
        *last = Sample { time: now, arrivals: sampled };
        point
    }

    /// Only an estimate: after a restart, a segment can be dated by the timestamps of its records.
    fn segment_age(&self, partition: &Partition, offset: i64) -> Duration {
        let segment = partition.log().segments().into_iter().find(|it| it.end_offset > offset);
        let age_ms = segment.map_or(0, |it| self.clock.unix_millis().saturating_sub(it.created_ms));
        Duration::from_millis(age_ms.try_into().unwrap_or(0))
    }
}
