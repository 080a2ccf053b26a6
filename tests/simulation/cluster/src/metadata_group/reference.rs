//! What the brokers have answered, and the checks of safety that follow from it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use strandline_metadata::{Metadata, Reply};
use strandline_protocol::Uuid;

use crate::simulator::process::now;
use crate::simulator::random;
use crate::simulator::trace::fail;

pub(super) const GROUPS: [&str; 8] = ["a", "b", "c", "d", "e", "f", "g", "h"];

/// The topic for which the groups commit. It is never deleted.
pub(super) const OFFSETS_TOPIC: Uuid = Uuid([7; 16]);

/// What the caller of a proposal knows.
#[derive(Debug)]
pub(super) enum Outcome {
    Applied(Reply),
    Refused,
    Unknown,
}

/// What every read has to see that begins now.
#[derive(Debug, Clone, Default)]
pub(super) struct Expected {
    index: u64,
    /// Whether each topic exists. Those with an unknown outcome are missing.
    topics: BTreeMap<Uuid, bool>,
    offsets: [i64; GROUPS.len()],
}

/// A summary of an image that is cheap to compare.
#[derive(Debug, PartialEq, Eq)]
struct Summary {
    time_ms: i64,
    topology_index: u64,
    topics: usize,
    offsets: [i64; GROUPS.len()],
}

#[derive(Debug, Default)]
pub(super) struct Reference {
    expected: Expected,
    /// Topics whose deletion was proposed.
    deleting: BTreeSet<Uuid>,
    last_offset: i64,
    refused_offsets: BTreeSet<i64>,
    allocations: i64,
    producer_ids: BTreeSet<i64>,
    images: BTreeMap<u64, Summary>,
    /// By incarnation: the last index that was seen, and the operations that are running.
    indexes: BTreeMap<Uuid, u64>,
    running: BTreeMap<Uuid, usize>,
    /// When a proposal of each broker was last acknowledged.
    written: BTreeMap<i32, Duration>,
}

fn offsets(metadata: &Metadata) -> [i64; GROUPS.len()] {
    let offset = |group| metadata.tables().committed_offset(group, &OFFSETS_TOPIC, 0);
    GROUPS.map(|group| offset(group).map_or(0, |committed| committed.offset))
}

impl Reference {
    pub(super) fn expected(&self) -> Expected {
        self.expected.clone()
    }

    pub(super) fn begin(&mut self, metadata: &Metadata) {
        *self.running.entry(metadata.incarnation()).or_default() += 1;
    }

    pub(super) fn end(&mut self, metadata: &Metadata) {
        *self.running.entry(metadata.incarnation()).or_default() -= 1;
    }

    pub(super) fn is_busy(&self, metadata: &Metadata) -> bool {
        self.running.get(&metadata.incarnation()).is_some_and(|running| *running > 0)
    }

    pub(super) fn note_write(&mut self, metadata: &Metadata) {
        self.written.insert(metadata.broker_id(), now());
        self.check_image(metadata);
    }

    /// When a write of this broker, or of any, was last acknowledged.
    pub(super) fn last_write(&self, broker_id: Option<i32>) -> Duration {
        let written = self.written.iter().filter(|(id, _)| broker_id.is_none_or(|it| it == **id));
        written.map(|(_, time)| *time).max().unwrap_or_default()
    }

    pub(super) fn end_create(&mut self, metadata: &Metadata, topic_id: Uuid, outcome: &Outcome) {
        let exists = match outcome {
            Outcome::Applied(_) => true,
            Outcome::Refused => false,
            Outcome::Unknown => return,
        };
        self.expected.topics.insert(topic_id, exists);
        self.check_topic(metadata, topic_id, exists, "the answer to its creation");
    }

    /// Chooses a topic that exists.
    pub(super) fn begin_delete(&mut self) -> Option<Uuid> {
        let existing = self.expected.topics.iter().filter(|(_, exists)| **exists);
        let existing: Vec<Uuid> = existing.map(|(id, _)| *id).collect();
        let topic_id = (!existing.is_empty()).then(|| random::pick(&existing))?;
        self.expected.topics.remove(&topic_id);
        self.deleting.insert(topic_id);
        Some(topic_id)
    }

    pub(super) fn end_delete(&mut self, metadata: &Metadata, topic_id: Uuid, outcome: &Outcome) {
        if let Outcome::Applied(_) = outcome {
            self.expected.topics.insert(topic_id, false);
            self.check_topic(metadata, topic_id, false, "the answer to its deletion");
        }
    }

    /// Returns the offset to commit, which is higher than all before.
    pub(super) fn begin_commit(&mut self) -> i64 {
        self.last_offset += 1;
        self.last_offset
    }

    pub(super) fn end_commit(
        &mut self,
        at: &Metadata,
        group: usize,
        offset: i64,
        outcome: &Outcome,
    ) {
        match outcome {
            Outcome::Applied(_) => {
                self.expected.offsets[group] = self.expected.offsets[group].max(offset);
                check_offset(at, group, offset, "the answer to its commit");
            }
            Outcome::Refused => drop(self.refused_offsets.insert(offset)),
            Outcome::Unknown => {}
        }
    }

    /// Returns the highest producer id that was handed out so far.
    pub(super) fn begin_allocation(&mut self) -> Option<i64> {
        self.allocations += 1;
        self.producer_ids.last().copied()
    }

    /// I10 and I12: ids only grow, and each proposal takes at most one.
    pub(super) fn end_allocation(&mut self, id: i64, highest_before: Option<i64>) {
        if !self.producer_ids.insert(id) || Some(id) <= highest_before {
            fail(format_args!("producer id {id} was handed out again, after {highest_before:?}"));
        }
        let taken = self.producer_ids.last().unwrap() - self.producer_ids.first().unwrap() + 1;
        if taken > self.allocations {
            fail(format_args!("{} proposals have taken {taken} producer ids", self.allocations));
        }
    }

    fn check_topic(&self, metadata: &Metadata, topic_id: Uuid, exists: bool, after: &str) {
        let is_excused = exists && self.deleting.contains(&topic_id);
        if metadata.topology().topic(&topic_id).is_some() != exists && !is_excused {
            let (node, what) = (metadata.broker_id(), if exists { "lacks" } else { "still has" });
            fail(format_args!("after {after}, node {node} {what} topic {topic_id}"));
        }
    }

    /// The image has everything that was acknowledged when `expected` was taken.
    pub(super) fn check_read(&self, metadata: &Metadata, expected: &Expected, after: &str) {
        for (topic_id, exists) in &expected.topics {
            self.check_topic(metadata, *topic_id, *exists, after);
        }
        for (group, offset) in expected.offsets.into_iter().enumerate() {
            check_offset(metadata, group, offset, after);
        }
        let (node, index) = (metadata.broker_id(), metadata.applied_index());
        if index < expected.index {
            fail(format_args!("after {after}, node {node} is at {index}, not {}", expected.index));
        }
    }

    /// I12 and I14: all nodes pass through the same images, and never go back.
    pub(super) fn check_image(&mut self, metadata: &Metadata) {
        let (node, index) = (metadata.broker_id(), metadata.applied_index());
        match self.indexes.insert(metadata.incarnation(), index) {
            Some(former) if former == index => return,
            Some(former) if former > index => {
                fail(format_args!("node {node} went back from entry {former} to {index}"));
            }
            _ => {}
        }
        let topology = metadata.topology();
        let summary = Summary {
            time_ms: metadata.cluster_time_ms(),
            topology_index: topology.index,
            topics: topology.topic_count(),
            offsets: offsets(metadata),
        };
        if let Some((at, earlier)) = self.images.range(..=index).next_back() {
            let went_back = earlier.offsets.iter().zip(summary.offsets).any(|(was, is)| is < *was);
            if went_back || (*at == index && *earlier != summary) {
                fail(format_args!(
                    "node {node} has {summary:?} at {index}, after {earlier:?} at {at}"
                ));
            }
        }
        if let Some(offset) = summary.offsets.iter().find(|it| self.refused_offsets.contains(it)) {
            fail(format_args!("node {node} has offset {offset}, whose commit was refused"));
        }
        self.expected.index = self.expected.index.max(index);
        self.images.insert(index, summary);
    }
}

fn check_offset(metadata: &Metadata, group: usize, offset: i64, after: &str) {
    let (node, found) = (metadata.broker_id(), offsets(metadata)[group]);
    if found < offset {
        fail(format_args!("after {after}, node {node} has offset {found} instead of {offset}"));
    }
}
