//! The bytes of tenants in the partitions of this broker.
//!
//! Only leaders count, so every record counts once whatever its replication factor is. A broker has
//! at most one replica of a partition, so no disk holds more of a tenant than its local bytes.

use std::collections::HashMap;
use std::sync::Arc;

use strandline_metadata::{Limit, Topic, Topology};
use strandline_protocol::clock::Clock;
use strandline_replica::{Partition, Partitions};
use strandline_tiering::Tier;

use crate::messages::Question;

/// For how long after a question uploaded data is evicted, in milliseconds.
const EVICTION_MS: i64 = 10_000;

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Size {
    pub(crate) stored: u64,
    pub(crate) local: u64,
}

#[derive(Debug)]
pub(crate) struct Storage {
    pub(crate) partitions: Arc<Partitions>,
    pub(crate) tier: Option<Arc<Tier>>,
    pub(crate) clock: Arc<dyn Clock>,
}

impl Storage {
    /// The sizes that the questions ask for, in their order. Also starts their evictions.
    pub(crate) fn answer(&self, topology: &Topology, questions: &[Question]) -> Vec<Size> {
        let asked = questions.iter().filter(|question| question.with_bytes);
        let mut topics: HashMap<&str, Vec<&Topic>> =
            asked.map(|question| (question.tenant.as_str(), Vec::new())).collect();
        if !topics.is_empty() {
            for topic in topology.topics() {
                if let Some(of_tenant) = topics.get_mut(&*topic.tenant) {
                    of_tenant.push(topic);
                }
            }
        }
        let answer = |question: &Question| {
            let topics = topics.get(question.tenant.as_str()).map_or(&[][..], Vec::as_slice);
            if question.evict
                && let Some(limit) = topology.limit(&question.tenant, Limit::LocalBytes)
            {
                self.evict(topics, limit);
            }
            let sizes = self.replicas(topics).map(|partition| self.size(topology, &partition));
            sizes.fold(Size::default(), |sum, size| Size {
                stored: sum.stored + size.stored,
                local: sum.local + size.local,
            })
        };
        questions.iter().map(answer).collect()
    }

    fn replicas<'a>(&'a self, topics: &'a [&Topic]) -> impl Iterator<Item = Arc<Partition>> + 'a {
        topics.iter().flat_map(|topic| self.partitions.of_topic(&topic.id))
    }

    fn size(&self, topology: &Topology, partition: &Partition) -> Size {
        if partition.leader_epoch().is_none() {
            return Size::default();
        }
        let (tp, log) = (partition.topic_partition(), partition.log());
        let tiered = self.tier.as_ref().and_then(|tier| tier.range(tp).ok().flatten());
        // Deleted records stay in the manifest until the next round of retention.
        let start = log.log_start_offset();
        let stored = tiered.map_or(0, |t| above(start, t.start_offset..t.end_offset, t.bytes));
        let not_tiered = tiered.map_or(start, |tiered| tiered.end_offset.max(start));
        let mut size = Size { stored: stored + topology.table_bytes(tp), local: 0 };
        for segment in log.segments() {
            let offsets = segment.base_offset..segment.end_offset;
            size.stored += above(not_tiered, offsets, segment.size_bytes);
            size.local += segment.size_bytes;
        }
        size
    }

    /// Lets the tier delete what it has uploaded, and closes large segments so that it can upload
    /// them. Small ones stay open, because each costs an object; together they have at most a
    /// quarter of the limit.
    fn evict(&self, topics: &[&Topic], limit: u64) {
        let partitions: usize = topics.iter().map(|topic| topic.partitions.len()).sum();
        let large = limit / 4 / partitions.max(1) as u64;
        let until_ms = self.clock.unix_millis() + EVICTION_MS;
        for partition in self.replicas(topics).filter(|of| of.topic().config().tiered) {
            partition.topic().evict_until(until_ms);
            let log = partition.log();
            if log.segments().last().is_some_and(|last| last.active && last.size_bytes > large) {
                log.roll();
            }
            self.partitions.tier_waker().wake(partition.topic_partition());
        }
    }
}

/// The part of `bytes` that belongs to the offsets from `start` on, in proportion.
fn above(start: i64, offsets: std::ops::Range<i64>, bytes: u64) -> u64 {
    if start <= offsets.start {
        return bytes;
    }
    let left = (offsets.end - start).max(0) as f64;
    (bytes as f64 * left / (offsets.end - offsets.start).max(1) as f64) as u64
}
