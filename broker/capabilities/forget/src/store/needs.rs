//! Which objects may have replaced values of a topic, and what keeps each of them. No I/O.

use std::collections::{HashMap, HashSet};

use object_store::path::Path;
use strandline_backup::RootKind;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_tiering::{ParsedKey, TailRange, is_same_life};

use crate::holds::CleanEnd;

/// The epochs that tell a partition's history from those that were given up. A given-up history can
/// have a value at a higher offset than its tombstone has in this one.
#[derive(Debug, Clone, Copy)]
pub(super) struct Epochs {
    pub(super) leader: i32,
    pub(super) unclean: i32,
}

#[derive(Debug, Default)]
pub(super) struct Needs {
    pub(super) topic_id: Uuid,
    pub(super) epochs: HashMap<i32, Epochs>,
    /// The topic and its deleted relatives, all of whose objects are examined.
    pub(super) examined: HashSet<Uuid>,
    /// The origins that still exist. The topic may have had some of their objects.
    pub(super) origins: Vec<Uuid>,
    /// The root that keeps each segment longest, by object id.
    pub(super) segments: HashMap<Uuid, RootKind>,
    pub(super) tails: HashMap<Path, RootKind>,
    /// The last point of another life. It also keeps objects that it does not name.
    pub(super) former_life: Option<RootKind>,
    /// The segments in the topic's own manifests, and how far those prove each to be compacted.
    clean_ends: HashMap<Uuid, Option<i64>>,
    /// The segments in the manifests of relatives that still exist.
    of_others: HashSet<Uuid>,
}

impl Needs {
    pub(super) fn new(
        topic_id: Uuid,
        epochs: HashMap<i32, Epochs>,
        examined: HashSet<Uuid>,
        origins: Vec<Uuid>,
    ) -> Self {
        Self { topic_id, epochs, examined, origins, ..Self::default() }
    }

    /// The topics below whose prefixes objects are judged.
    pub(super) fn owners(&self) -> Vec<Uuid> {
        self.examined.iter().chain(&self.origins).copied().collect()
    }

    pub(super) fn keep(&mut self, segment: Uuid, root: RootKind) {
        self.segments.entry(segment).and_modify(|kind| *kind = root.max(*kind)).or_insert(root);
    }

    /// Notes that a manifest of `topic_id` in `root` has a segment that is compacted up to
    /// `clean_end`.
    pub(super) fn prove(
        &mut self,
        topic_id: Uuid,
        (root, is_own_life): (RootKind, bool),
        segment: Uuid,
        clean_end: i64,
    ) {
        if !self.examined.contains(&topic_id) {
            self.of_others.insert(segment);
            return;
        }
        self.keep(segment, root);
        if topic_id == self.topic_id {
            let proven = self.clean_ends.entry(segment).or_default();
            *proven = is_own_life.then_some(clean_end).max(*proven);
        }
    }

    /// How clean an object below the prefix of `tp` is; `None` if it has no records.
    pub(super) fn of_object(&self, tp: TopicPartition, key: &ParsedKey) -> Option<CleanEnd> {
        let ParsedKey::Segment { base_offset, leader_epoch, id } = *key else { return None };
        let epochs = self.epochs.get(&tp.partition)?;
        let is_own = tp.topic_id == self.topic_id
            && is_same_life(leader_epoch, epochs.leader)
            && leader_epoch >= epochs.unclean;
        // What an origin wrote at higher offsets, it wrote after the topic was cloned from it.
        let unproven = if is_own || self.origins.contains(&tp.topic_id) { base_offset } else { 0 };
        // An existing relative is reported as a whole. But an object is left to it only when no
        // manifest of this topic has the object any more, or each could leave it to the other.
        let offset = match self.clean_ends.get(&id) {
            Some(proven) => proven.unwrap_or(unproven),
            None if self.of_others.contains(&id) => i64::MAX,
            None => unproven,
        };
        Some(CleanEnd { partition: tp.partition, offset })
    }

    /// How clean a range of a tail is; `None` if it belongs to another topic.
    pub(super) fn of_range(&self, range: &TailRange, is_own_life: bool) -> Option<CleanEnd> {
        self.examined.get(&range.topic_id)?;
        let is_own = range.topic_id == self.topic_id
            && is_own_life
            && range.leader_epoch >= self.epochs.get(&range.partition)?.unclean;
        let offset = if is_own { range.start_offset } else { 0 };
        Some(CleanEnd { partition: range.partition, offset })
    }
}

#[cfg(test)]
mod tests {
    use strandline_tiering::EPOCHS_PER_LIFE;

    use super::*;

    const TOPIC: Uuid = Uuid([1; 16]);
    const DELETED_CLONE: Uuid = Uuid([2; 16]);
    const CLONE: Uuid = Uuid([3; 16]);
    const ORIGIN: Uuid = Uuid([5; 16]);
    const SEGMENT: Uuid = Uuid([4; 16]);
    const EPOCH: i32 = EPOCHS_PER_LIFE + 5;

    fn needs(unclean: i32) -> Needs {
        let epochs = [(0, Epochs { leader: EPOCH, unclean })];
        Needs::new(TOPIC, epochs.into(), [TOPIC, DELETED_CLONE].into(), vec![ORIGIN])
    }

    fn segment(needs: &Needs, topic_id: Uuid, leader_epoch: i32) -> i64 {
        let key = ParsedKey::Segment { base_offset: 10, leader_epoch, id: SEGMENT };
        needs.of_object(TopicPartition { topic_id, partition: 0 }, &key).unwrap().offset
    }

    #[test]
    fn only_a_manifest_of_the_same_history_proves_a_segment_clean() {
        let mut needs = needs(-1);
        needs.prove(TOPIC, (RootKind::Live, false), SEGMENT, 90);
        needs.prove(DELETED_CLONE, (RootKind::Live, true), SEGMENT, 90);
        assert_eq!(segment(&needs, TOPIC, EPOCH), 10);
        assert_eq!(segment(&needs, TOPIC, 5), 0);
        assert_eq!(segment(&needs, DELETED_CLONE, EPOCH), 0);
        needs.prove(TOPIC, (RootKind::Live, true), SEGMENT, 50);
        needs.prove(TOPIC, (RootKind::Live, true), SEGMENT, 40);
        assert_eq!(segment(&needs, TOPIC, 5), 50);
    }

    #[test]
    fn a_shared_segment_is_left_to_a_relative_only_when_no_own_manifest_has_it() {
        let point = RootKind::Point { expires_ms: 7 };
        for (owner, relative) in [(TOPIC, CLONE), (ORIGIN, ORIGIN)] {
            let mut needs = needs(-1);
            assert_eq!(segment(&needs, owner, EPOCH), 10);
            needs.prove(relative, (RootKind::Live, true), SEGMENT, 0);
            assert_eq!(segment(&needs, owner, EPOCH), i64::MAX);
            needs.prove(TOPIC, (point, true), SEGMENT, 20);
            assert_eq!(segment(&needs, owner, EPOCH), 20);
            assert_eq!(needs.segments[&SEGMENT], point);
        }
    }

    #[test]
    fn a_tail_of_another_history_may_have_any_value() {
        let range = |topic_id, leader_epoch, is_own_life| {
            let range =
                TailRange { topic_id, leader_epoch, start_offset: 10, ..TailRange::default() };
            needs(EPOCH).of_range(&range, is_own_life).map(|end| end.offset)
        };
        assert_eq!(range(TOPIC, EPOCH, true), Some(10));
        assert_eq!(range(TOPIC, EPOCH - 1, true), Some(0));
        assert_eq!(range(TOPIC, EPOCH, false), Some(0));
        assert_eq!(range(DELETED_CLONE, EPOCH, true), Some(0));
        assert_eq!(range(CLONE, EPOCH, true), None);
    }
}
