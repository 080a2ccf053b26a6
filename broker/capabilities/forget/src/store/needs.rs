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
    /// The root that keeps each segment longest, by object id.
    pub(super) segments: HashMap<Uuid, RootKind>,
    pub(super) tails: HashMap<Path, RootKind>,
    /// The last point of another life. It also keeps objects that it does not name.
    pub(super) former_life: Option<RootKind>,
    /// How far the manifests prove each segment to be compacted.
    clean_ends: HashMap<Uuid, i64>,
}

impl Needs {
    pub(super) fn new(
        topic_id: Uuid,
        epochs: HashMap<i32, Epochs>,
        examined: HashSet<Uuid>,
    ) -> Self {
        Self { topic_id, epochs, examined, ..Self::default() }
    }

    pub(super) fn keep(&mut self, segment: Uuid, root: RootKind) {
        self.segments.entry(segment).and_modify(|kind| *kind = root.max(*kind)).or_insert(root);
    }

    /// Notes that a manifest of `topic_id` has a segment that is compacted up to `clean_end`.
    pub(super) fn prove(
        &mut self,
        topic_id: Uuid,
        is_own_life: bool,
        segment: Uuid,
        clean_end: i64,
    ) {
        let proven = if !self.examined.contains(&topic_id) {
            // An existing relative is reported as a whole.
            i64::MAX
        } else if topic_id == self.topic_id && is_own_life {
            clean_end
        } else {
            return;
        };
        self.clean_ends.entry(segment).and_modify(|end| *end = proven.max(*end)).or_insert(proven);
    }

    /// How clean an object below the prefix of `tp` is; `None` if it has no records.
    pub(super) fn of_object(&self, tp: TopicPartition, key: &ParsedKey) -> Option<CleanEnd> {
        let ParsedKey::Segment { base_offset, leader_epoch, id } = *key else { return None };
        let epochs = self.epochs.get(&tp.partition)?;
        let is_own = tp.topic_id == self.topic_id
            && is_same_life(leader_epoch, epochs.leader)
            && leader_epoch >= epochs.unclean;
        let unproven = if is_own { base_offset } else { 0 };
        let offset = self.clean_ends.get(&id).copied().unwrap_or(unproven);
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
    const SEGMENT: Uuid = Uuid([4; 16]);
    const EPOCH: i32 = EPOCHS_PER_LIFE + 5;

    fn needs(unclean: i32) -> Needs {
        let epochs = [(0, Epochs { leader: EPOCH, unclean })];
        Needs::new(TOPIC, epochs.into(), [TOPIC, DELETED_CLONE].into())
    }

    fn segment(needs: &Needs, topic_id: Uuid, leader_epoch: i32) -> i64 {
        let key = ParsedKey::Segment { base_offset: 10, leader_epoch, id: SEGMENT };
        needs.of_object(TopicPartition { topic_id, partition: 0 }, &key).unwrap().offset
    }

    #[test]
    fn only_a_manifest_of_the_same_history_proves_a_segment_clean() {
        let mut needs = needs(-1);
        needs.prove(TOPIC, false, SEGMENT, 90);
        needs.prove(DELETED_CLONE, true, SEGMENT, 90);
        assert_eq!(segment(&needs, TOPIC, EPOCH), 10);
        assert_eq!(segment(&needs, TOPIC, 5), 0);
        assert_eq!(segment(&needs, DELETED_CLONE, EPOCH), 0);
        needs.prove(TOPIC, true, SEGMENT, 50);
        needs.prove(TOPIC, true, SEGMENT, 40);
        assert_eq!(segment(&needs, TOPIC, 5), 50);
        needs.prove(CLONE, true, SEGMENT, 0);
        assert_eq!(segment(&needs, TOPIC, 5), i64::MAX);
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
