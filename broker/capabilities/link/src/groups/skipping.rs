//! Finds the groups that would skip records because the link does not select them. By default, a
//! consumer without an offset starts at the end of the log.

use std::collections::BTreeMap;
use std::ops::Range;

use strandline_protocol::TopicPartition;
use strandline_security::Namespace;
use strandline_settings::NamePattern;

use super::source::{Offset, SourceGroup};
use crate::ends::Bounds;
use crate::inventory::SourceTopics;
use crate::session::{SAMPLES_MAX, Session, concurrently};
use crate::verify::{Difference, DifferenceKind};

/// A lag up to this one is read, because it may consist of transaction markers.
const MARKERS_MAX: u64 = 16;

impl Session {
    /// A difference for each topic in which an unselected group has unread records and no offset here.
    pub(crate) async fn skipping_groups(
        &self,
        groups: &[SourceGroup],
        topics: &SourceTopics<'_>,
    ) -> Vec<Difference> {
        let mut checks = Vec::new();
        for group in groups.iter().filter(|group| !self.definition.has_group(&group.id)) {
            checks.push(self.skipped_by(group, topics));
        }
        concurrently(SAMPLES_MAX, checks).await.into_iter().flatten().collect()
    }

    async fn skipped_by(&self, group: &SourceGroup, topics: &SourceTopics<'_>) -> Vec<Difference> {
        let mut found = BTreeMap::new();
        for (topic, offset) in &group.offsets {
            let bounds = topics.get(&**topic).and_then(Option::as_ref);
            let Some(unread) = bounds.and_then(|bounds| unread(offset, bounds)) else { continue };
            if found.contains_key(topic)
                || self.offset_here(group, topic, offset.partition).is_some()
                || !self.may_have_records(topic, offset.partition, unread.clone()).await
            {
                continue;
            }
            let detail = format!(
                "group {} would skip its unread records from offset {} on, because the link does \
                 not select it; add it to --groups of `link create` or `import`, or pass --accept groups",
                group.id, unread.start
            );
            let local = self.definition.prefixed(topic);
            let difference = Difference::new(DifferenceKind::Groups, &local, detail);
            found.insert(topic, difference.at(offset.partition).of(&group.id));
        }
        found.into_values().collect()
    }

    pub(crate) async fn may_have_records(
        &self,
        topic: &str,
        partition: i32,
        offsets: Range<i64>,
    ) -> bool {
        offsets.end.abs_diff(offsets.start) > MARKERS_MAX
            || !matches!(self.sample_source(topic, partition, offsets).peek().await, Ok(None))
    }

    pub(crate) fn is_ahead_here(&self, group: &SourceGroup) -> bool {
        let mut offsets = group.offsets.iter();
        offsets.any(|(topic, it)| self.offset_here(group, topic, it.partition) > Some(it.offset))
    }

    /// `topic` is a name in the source.
    pub(crate) fn offset_here(
        &self,
        group: &SourceGroup,
        topic: &str,
        partition: i32,
    ) -> Option<i64> {
        let topic_id = self.inner.states.named(&self.definition.prefixed(topic))?.topic.id;
        let key = Namespace.group_key(&self.inner.tenant, &group.id);
        let tables = self.inner.options.metadata.tables();
        let offset = match group.is_share {
            true => {
                tables.share_partition(&key, &TopicPartition { topic_id, partition })?.start_offset
            }
            false => tables.committed_offset(&key, &topic_id, partition)?.offset,
        };
        (offset >= 0).then_some(offset)
    }
}

/// The names and patterns that may be misspelt, because they match no group with offsets.
pub(crate) fn unmatched<'a>(patterns: &'a [NamePattern], groups: &[SourceGroup]) -> Vec<&'a str> {
    let is_unmatched = |pattern: &&NamePattern| {
        !groups.iter().any(|group| !group.is_unused() && pattern.matches(&group.id))
    };
    patterns.iter().filter(is_unmatched).map(NamePattern::as_str).filter(|it| *it != "*").collect()
}

/// The offsets from a group's position on that the partition still has, if any.
fn unread(offset: &Offset, bounds: &Bounds) -> Option<Range<i64>> {
    let at = usize::try_from(offset.partition).ok()?;
    let unread = offset.offset.max(*bounds.start.get(at)?)..*bounds.end.get(at)?;
    (!unread.is_empty()).then_some(unread)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_offsets_that_still_exist_are_unread() {
        let bounds = Bounds { start: vec![10, 7], stable: vec![50, 7], end: vec![100, 7] };
        let at =
            |partition, offset| unread(&Offset { partition, offset, metadata: "".into() }, &bounds);
        assert_eq!([at(0, 60), at(0, 3)], [Some(60..100), Some(10..100)]);
        assert_eq!([at(0, 100), at(0, 500), at(1, 3), at(2, 0)], [None, None, None, None]);
    }
}
