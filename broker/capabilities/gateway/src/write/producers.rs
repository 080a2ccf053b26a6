//! Producer ids that no request is using.
//!
//! A retry is safe only with a producer id, but logs remember each id for long. So requests borrow
//! them, and a partition sees about as many ids as it has had concurrent requests.

use std::collections::HashMap;

use parking_lot::Mutex;
use strandline_protocol::TopicPartition;

/// Beyond this many, all are forgotten, including those of deleted topics.
const IDLE_MAX: usize = 100_000;

/// A producer in one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Producer {
    pub(super) id: i64,
    /// That of its next record.
    pub(super) sequence: i32,
}

#[derive(Debug, Default)]
pub(crate) struct Producers(Mutex<Idle>);

#[derive(Debug, Default)]
struct Idle {
    by_partition: HashMap<TopicPartition, Vec<Producer>>,
    count: usize,
}

impl Producers {
    pub(super) fn take(&self, partition: TopicPartition) -> Option<Producer> {
        let mut idle = self.0.lock();
        let producer = idle.by_partition.get_mut(&partition)?.pop()?;
        idle.count -= 1;
        Some(producer)
    }

    pub(super) fn put(&self, partition: TopicPartition, producer: Producer) {
        let mut idle = self.0.lock();
        if idle.count.max(idle.by_partition.len()) >= IDLE_MAX {
            *idle = Idle::default();
        }
        idle.by_partition.entry(partition).or_default().push(producer);
        idle.count += 1;
    }
}
