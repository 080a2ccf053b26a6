//! Sets of partitions.

use std::collections::{BTreeMap, BTreeSet};

use strandline_metadata::records::TopicPartitionList;
use strandline_protocol::codec::Uuid;

/// Partitions by topic id and number.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Partitions(BTreeMap<Uuid, BTreeSet<i32>>);

impl Partitions {
    pub fn insert(&mut self, (topic_id, partition): (Uuid, i32)) -> bool {
        self.0.entry(topic_id).or_default().insert(partition)
    }

    pub fn contains(&self, (topic_id, partition): (Uuid, i32)) -> bool {
        self.0.get(&topic_id).is_some_and(|partitions| partitions.contains(&partition))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn len(&self) -> usize {
        self.0.values().map(BTreeSet::len).sum()
    }

    pub fn iter(&self) -> impl Iterator<Item = (Uuid, i32)> {
        let of_topic = |(id, partitions): (&Uuid, _)| std::iter::repeat(*id).zip(partitions);
        self.0.iter().flat_map(of_topic).map(|(id, partition): (Uuid, &i32)| (id, *partition))
    }

    /// The partitions of each topic as `list` makes them.
    pub fn lists<T>(&self, list: impl Fn(Uuid, Vec<i32>) -> T) -> Vec<T> {
        let of_topic = |(id, partitions): (&Uuid, &BTreeSet<i32>)| {
            list(*id, partitions.iter().copied().collect())
        };
        self.0.iter().map(of_topic).collect()
    }

    /// The partitions of each topic.
    pub fn topics(&self) -> impl Iterator<Item = (&Uuid, &BTreeSet<i32>)> {
        self.0.iter()
    }

    pub fn is_subset(&self, other: &Self) -> bool {
        self.iter().all(|partition| other.contains(partition))
    }

    pub fn is_disjoint(&self, other: &Self) -> bool {
        !self.iter().any(|partition| other.contains(partition))
    }

    /// Approximate memory.
    pub fn size_bytes(&self) -> usize {
        self.0.len() * 128 + self.len() * 8
    }

    pub(super) fn to_record(&self) -> Vec<TopicPartitionList> {
        self.lists(|topic_id, partitions| TopicPartitionList { topic_id, partitions })
    }

    pub(super) fn from_record(record: &[TopicPartitionList]) -> Self {
        let of_topic = |list: &TopicPartitionList| {
            let topic_id = list.topic_id;
            list.partitions.clone().into_iter().map(move |partition| (topic_id, partition))
        };
        record.iter().flat_map(of_topic).collect()
    }
}

impl FromIterator<(Uuid, i32)> for Partitions {
    fn from_iter<I: IntoIterator<Item = (Uuid, i32)>>(partitions: I) -> Self {
        let mut set = Self::default();
        for partition in partitions {
            set.insert(partition);
        }
        set
    }
}
