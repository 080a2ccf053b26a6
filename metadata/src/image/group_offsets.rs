//! The committed offsets of one group: 32 bytes each, when they carry no metadata.

use std::collections::BTreeMap;

use strandline_protocol::codec::{StrBytes, Uuid};

use super::tables::CommittedOffset;

/// Memory of an offset, with the unused capacity of its list.
pub(super) const OFFSET_BYTES: u64 = 48;

/// Memory of a topic's list: its place in the map, and its smallest allocation.
pub(super) const TOPIC_BYTES: u64 = 192;

/// Memory of the [`OffsetExtras`] with this metadata.
pub(super) fn extras_bytes(metadata: &str) -> u64 {
    48 + metadata.len() as u64
}

/// Offsets by topic and partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct GroupOffsets {
    /// Each list is sorted by partition and not empty.
    topics: BTreeMap<Uuid, Vec<StoredOffset>>,
    len: u64,
    /// The sum of [`StoredOffset::bytes`].
    offset_bytes: u64,
}

/// One committed offset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StoredOffset {
    pub(crate) partition: i32,
    pub(crate) leader_epoch: i32,
    pub(crate) offset: i64,
    pub(crate) commit_timestamp: i64,
    /// Fields that few commits have.
    pub(crate) extras: Option<Box<OffsetExtras>>,
}

/// Fields that few commits have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct OffsetExtras {
    pub(crate) metadata: Box<str>,
    /// When it expires, whatever the retention is; -1 leaves it to the retention.
    pub(crate) expire_timestamp: i64,
    /// See [`StoredOffset::place`].
    pub(crate) place: i64,
}

const _: () = assert!(size_of::<StoredOffset>() == 32);

impl OffsetExtras {
    /// `None` when there is nothing to keep.
    pub(crate) fn new(metadata: &str, expire_timestamp: i64, place: i64) -> Option<Box<Self>> {
        let some = !metadata.is_empty() || expire_timestamp >= 0 || place != 0;
        some.then(|| Box::new(Self { metadata: Box::from(metadata), expire_timestamp, place }))
    }
}

impl StoredOffset {
    fn bytes(&self) -> u64 {
        OFFSET_BYTES + self.extras.as_ref().map_or(0, |extras| extras_bytes(&extras.metadata))
    }

    pub(crate) fn metadata(&self) -> &str {
        self.extras.as_ref().map_or("", |extras| &extras.metadata)
    }

    pub(crate) fn expire_timestamp(&self) -> i64 {
        self.extras.as_ref().map_or(-1, |extras| extras.expire_timestamp)
    }

    /// Its place among the pending offsets of its partition, from 1 on; 0 for others.
    pub(crate) fn place(&self) -> i64 {
        self.extras.as_ref().map_or(0, |extras| extras.place)
    }

    pub(crate) fn with_place(mut self, place: i64) -> Self {
        self.extras = OffsetExtras::new(self.metadata(), self.expire_timestamp(), place);
        self
    }

    pub(crate) fn read(&self) -> CommittedOffset {
        CommittedOffset {
            offset: self.offset,
            leader_epoch: self.leader_epoch,
            metadata: StrBytes::from(self.metadata()),
            commit_timestamp: self.commit_timestamp,
        }
    }
}

impl GroupOffsets {
    pub(crate) fn is_empty(&self) -> bool {
        self.topics.is_empty()
    }

    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    /// An estimate of their memory.
    pub(crate) fn bytes(&self) -> u64 {
        self.offset_bytes + TOPIC_BYTES * self.topics.len() as u64
    }

    pub(crate) fn get(&self, topic_id: &Uuid, partition: i32) -> Option<&StoredOffset> {
        let offsets = self.topics.get(topic_id)?;
        let at = offsets.binary_search_by_key(&partition, |offset| offset.partition).ok()?;
        offsets.get(at)
    }

    pub(crate) fn set(&mut self, topic_id: Uuid, offset: StoredOffset) {
        let offsets = self.topics.entry(topic_id).or_default();
        self.len += 1;
        self.offset_bytes += offset.bytes();
        // Commits come in ascending order as a rule.
        if offsets.last().is_none_or(|last| last.partition < offset.partition) {
            offsets.push(offset);
            return;
        }
        match offsets.binary_search_by_key(&offset.partition, |stored| stored.partition) {
            Ok(at) => {
                self.len -= 1;
                self.offset_bytes -= std::mem::replace(&mut offsets[at], offset).bytes();
            }
            Err(at) => offsets.insert(at, offset),
        }
    }

    pub(crate) fn remove(&mut self, topic_id: &Uuid, partition: i32) {
        let Some(offsets) = self.topics.get_mut(topic_id) else {
            return;
        };
        if let Ok(at) = offsets.binary_search_by_key(&partition, |offset| offset.partition) {
            self.len -= 1;
            self.offset_bytes -= offsets.remove(at).bytes();
        }
        if offsets.is_empty() {
            self.topics.remove(topic_id);
        }
    }

    pub(crate) fn has_topic(&self, topic_id: &Uuid) -> bool {
        self.topics.contains_key(topic_id)
    }

    pub(crate) fn remove_topic(&mut self, topic_id: &Uuid) {
        self.topics.remove(topic_id);
        self.recount();
    }

    pub(crate) fn retain(&mut self, mut keep: impl FnMut(&Uuid, &StoredOffset) -> bool) {
        for (topic_id, offsets) in &mut self.topics {
            offsets.retain(|offset| keep(topic_id, offset));
        }
        self.topics.retain(|_, offsets| !offsets.is_empty());
        self.recount();
    }

    fn recount(&mut self) {
        self.len = self.topics.values().map(|offsets| offsets.len() as u64).sum();
        self.offset_bytes = self.iter().map(|(_, offset)| offset.bytes()).sum();
    }

    /// All offsets by topic id and partition.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Uuid, &StoredOffset)> {
        let of_topic = |(topic_id, offsets)| std::iter::repeat(topic_id).zip(offsets);
        self.topics.iter().flat_map(of_topic)
    }
}
