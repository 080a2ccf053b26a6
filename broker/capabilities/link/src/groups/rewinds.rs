//! Finds the groups that were moved back in the source. The link never moves an offset backwards, so
//! they would skip the records that they are meant to read again.
//!
//! Such a group is further ahead here than in the source, but so is one that has moved here and
//! consumed. Where nothing tells the two apart, the operator gets a warning (ADR 0046).

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use strandline_protocol::TopicPartition;
use strandline_security::Namespace;

use super::source::SourceGroup;
use crate::session::Session;
use crate::states::Linked;
use crate::verify::{Difference, DifferenceKind, Report};

/// The most groups that a warning names.
const NAMES_MAX: usize = 20;

/// By group and partition, the source's offset when the group was last seen not to be ahead here.
/// Only the broker that copies offsets has them.
pub(crate) type FollowedOffsets = BTreeMap<(String, TopicPartition), i64>;

/// Where a group is in a partition that the link still writes.
struct Position<'a> {
    group: &'a SourceGroup,
    linked: &'a Linked,
    partition: i32,
    here: Option<i64>,
    /// The offset that the link copies.
    source: i64,
    /// How far the group may have come in the source. Kafka can report a share group's start
    /// offset below records that are acknowledged, which is no rewind.
    source_max: i64,
}

impl Position<'_> {
    fn key(&self) -> (String, TopicPartition) {
        let tp = TopicPartition { topic_id: self.linked.topic.id, partition: self.partition };
        (self.group.id.clone(), tp)
    }

    fn difference(&self, here: i64) -> Difference {
        let detail = format!(
            "group {} is at offset {here}, and at {} in the source, so it would skip records: move \
             it with `strandline group reset`. If it has consumed them here, cut over with \
             --accept groups",
            self.group.id, self.source
        );
        let difference = Difference::new(DifferenceKind::Groups, self.linked.name(), detail);
        difference.at(self.partition).of(&self.group.id)
    }
}

impl Session {
    /// Remembers the offsets that are about to be copied.
    pub(super) fn remember_offsets(&self, groups: &[SourceGroup], topics: &[Linked]) {
        let mut positions = self.positions(groups, topics);
        positions.retain(|it| it.here <= Some(it.source));
        let metadata = &self.inner.options.metadata;
        let topology = metadata.topology();
        let mut followed = self.inner.followed_offsets.lock();
        followed.retain(|(group, tp), _| {
            topology.topic(&tp.topic_id).is_some_and(|topic| topic.active_link().is_some())
                && metadata.tables().has_group(&Namespace.group_key(&self.inner.tenant, group))
        });
        followed.extend(positions.iter().map(|it| (it.key(), it.source)));
    }

    /// Reports every group that is further ahead here than in the source: as a difference if it was
    /// moved back there, and otherwise in a warning.
    pub(crate) async fn check_rewinds(
        &self,
        groups: &[SourceGroup],
        topics: &[Linked],
        report: &mut Report,
    ) -> Result<()> {
        let mut rewound = BTreeMap::new();
        let mut unsure = BTreeSet::new();
        for position in self.positions(groups, topics) {
            let Some(here) = position.here.filter(|here| *here > position.source_max) else {
                continue;
            };
            let copied = match self.may_have_consumed(&position) {
                true => self.inner.followed_offsets.lock().get(&position.key()).copied(),
                false => Some(here),
            };
            if let Some(copied) = copied.filter(|copied| *copied > position.source_max) {
                rewound.insert(position.key(), copied);
            } else {
                unsure.insert(position.group.id.as_str());
            }
        }
        report.warnings.extend((!unsure.is_empty()).then(|| warning(&unsure)));
        if rewound.is_empty() {
            return Ok(());
        }
        // The link may have copied newer offsets since the source was asked.
        let groups = self.source_groups().await?;
        for position in self.positions(&groups, topics) {
            if rewound.get(&position.key()).is_some_and(|copied| *copied > position.source_max) {
                report.differences.extend(position.here.map(|here| position.difference(here)));
            }
        }
        Ok(())
    }

    fn may_have_consumed(&self, position: &Position<'_>) -> bool {
        let Position { group, linked, partition, .. } = position;
        let key = Namespace.group_key(&self.inner.tenant, &group.id);
        let tables = self.inner.options.metadata.tables();
        let committed = tables.committed_offset(&key, &linked.topic.id, *partition);
        // The link commits no leader epoch, so one comes from a consumer, which may have assigned
        // itself partitions without joining its group.
        committed.is_some_and(|own| own.leader_epoch >= 0) || self.has_run_here(group)
    }

    fn positions<'a>(&self, groups: &'a [SourceGroup], topics: &'a [Linked]) -> Vec<Position<'a>> {
        let names = self.source_names(topics).into_iter();
        let written: BTreeMap<&str, &Linked> =
            names.zip(topics).filter(|(_, linked)| !linked.is_open()).collect();
        let mut positions = Vec::new();
        for group in groups {
            for (name, offset) in &group.offsets {
                let Some(&linked) = written.get(&**name) else { continue };
                let partition = offset.partition;
                let progress = group.progress.get(&(name.clone(), partition));
                positions.push(Position {
                    group,
                    linked,
                    partition,
                    here: self.offset_here(group, name, partition),
                    source: offset.offset,
                    source_max: progress.map_or(offset.offset, |bounds| *bounds.end()),
                });
            }
        }
        positions
    }
}

fn warning(groups: &BTreeSet<&str>) -> String {
    let mut names = groups.iter().copied().take(NAMES_MAX).collect::<Vec<_>>().join(", ");
    if groups.len() > NAMES_MAX {
        names += &format!(" and {} more", groups.len() - NAMES_MAX);
    }
    format!(
        "these groups are further ahead here than in the source: {names}. That is expected once \
         their consumers have moved here. If you have rewound one in the source, rewind it here \
         too with `strandline group reset`, or it skips those records"
    )
}
