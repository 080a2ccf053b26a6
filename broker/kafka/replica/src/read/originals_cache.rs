//! The memory of [`Originals`](super::Originals), of which every tenant gets an equal share. No I/O.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use strandline_protocol::TopicPartition;
use strandline_protocol::record_batch::RecordBatch;

/// The memory that an entry takes in addition to its batch.
const ENTRY_BYTES: usize = 256;

/// An offset can get another batch by truncation, compaction or repair. That has another key, so an
/// entry never becomes wrong.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Key {
    tp: TopicPartition,
    base_offset: i64,
    leader_epoch: i32,
    crc: u32,
    original_len: usize,
}

impl Key {
    pub(super) fn new(tp: TopicPartition, packed: &RecordBatch) -> Self {
        let header = packed.header();
        Self {
            tp,
            base_offset: header.base_offset,
            leader_epoch: header.partition_leader_epoch,
            crc: header.crc,
            original_len: packed.original_len(),
        }
    }

    /// The key of the same batch once it is appended.
    pub(super) fn placed_at(self, base_offset: i64, leader_epoch: i32) -> Self {
        Self { base_offset, leader_epoch, ..self }
    }

    fn bytes(&self) -> usize {
        self.original_len + ENTRY_BYTES
    }
}

/// Empty until the first reader has unpacked the batch. Others wait for its lock meanwhile.
pub(super) type Slot = Arc<Mutex<Option<Bytes>>>;

/// When it is full, the tenant that holds the most loses its oldest entry. A tenant can therefore use
/// what the others leave free, but never displaces one that has less.
#[derive(Debug)]
pub(super) struct OriginalsCache {
    capacity: usize,
    bytes: usize,
    slots: HashMap<Key, Slot>,
    tenants: HashMap<String, Held>,
}

#[derive(Debug, Default)]
struct Held {
    /// Oldest first.
    keys: VecDeque<Key>,
    bytes: usize,
}

impl OriginalsCache {
    pub(super) fn new(capacity: usize) -> Self {
        Self { capacity, bytes: 0, slots: HashMap::new(), tenants: HashMap::new() }
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The slot of a batch, which is added if the cache lacks it.
    pub(super) fn slot(&mut self, tenant: &str, key: Key) -> Slot {
        if let Some(slot) = self.slots.get(&key) {
            return Arc::clone(slot);
        }
        let (slot, held) = (Slot::default(), self.tenants.entry(tenant.to_owned()).or_default());
        self.bytes += key.bytes();
        held.bytes += key.bytes();
        held.keys.push_back(key.clone());
        self.slots.insert(key, Arc::clone(&slot));
        while self.bytes > self.capacity && self.evict().is_some() {}
        slot
    }

    pub(super) fn clear(&mut self) {
        *self = Self::new(self.capacity);
    }

    fn evict(&mut self) -> Option<()> {
        let (tenant, held) = self.tenants.iter_mut().max_by_key(|(_, held)| held.bytes)?;
        let key = held.keys.pop_front()?;
        self.slots.remove(&key);
        self.bytes -= key.bytes();
        held.bytes -= key.bytes();
        if held.keys.is_empty() {
            let tenant = tenant.clone();
            self.tenants.remove(&tenant);
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use strandline_protocol::Uuid;

    use super::*;

    fn key(topic: u8, base_offset: i64) -> Key {
        let tp = TopicPartition { topic_id: Uuid([topic; 16]), partition: 0 };
        Key { tp, base_offset, leader_epoch: 0, crc: 0, original_len: 1_000 - ENTRY_BYTES }
    }

    #[test]
    fn a_busy_tenant_displaces_only_what_exceeds_the_share_of_another() {
        let mut cache = OriginalsCache::new(10_000);
        let kept = |cache: &OriginalsCache, topic, offsets: std::ops::Range<i64>| {
            offsets.filter(|offset| cache.slots.contains_key(&key(topic, *offset))).count()
        };
        (0..8).for_each(|offset| drop(cache.slot("quiet", key(1, offset))));
        (0..100).for_each(|offset| drop(cache.slot("busy", key(2, offset))));
        assert_eq!((kept(&cache, 1, 3..8), kept(&cache, 2, 95..100)), (5, 5));
        assert_eq!((cache.bytes(), cache.slots.len()), (10_000, 10));
    }
}
