//! What an undelete can know of the moment at which its topic was deleted.

use strandline_admin_api::types::{CopyOutcome, GapKind};
use strandline_metadata::controller::{add_acls, returning_denials};
use strandline_metadata::{Command, DeletedTopic, FormerTopic, Topology};
use strandline_protocol::TopicPartition;
use strandline_tiering::{BackupStore, Catalog};

use crate::error::RestoreError;
use crate::points::elections::surviving_end;
use crate::points::point_reader::{Point, has_paused_uploads};
use crate::restore::former_ends::FormerEnd;

/// Partitions that a report names.
const PARTITIONS_MAX: usize = 20;

/// The last restore point before the deletion.
pub(super) async fn last_point(
    backup: &BackupStore,
    catalog: &Catalog,
    note: &DeletedTopic,
    now_ms: i64,
) -> Result<Option<Point>, RestoreError> {
    let mut earlier = catalog.candidates(Some(note.deleted_timestamp), now_ms);
    // A restore may have discarded the records of another life.
    earlier.retain(|point| point.store_id == backup.store_id());
    Ok(Point::first_readable(backup, earlier, &mut Vec::new()).await?)
}

/// The commands that keep out whoever was denied the topic, even if that ACL was deleted with it.
pub(super) fn denials(note: &DeletedTopic, point: &Point, present: &Topology) -> Vec<Command> {
    let former = point.metadata.topology();
    let topic = former.topic(&note.topic_id).map(|topic| &**topic);
    add_acls(&returning_denials(former, present, topic))
}

/// The end of one partition.
pub(super) struct PartitionEnd {
    pub(super) former: FormerEnd,
    /// The store should have the records up to here.
    pub(super) promised: i64,
}

/// Where the partitions have ended. Where no leader has reported that, the last `point` still
/// shows whether tails are lost. If the cluster `was_restored` since the deletion, its predecessor
/// may have undeleted the topic and written to it.
pub(super) fn ends(
    note: &DeletedTopic,
    former: &FormerTopic,
    point: Option<&Point>,
    was_restored: bool,
) -> Vec<PartitionEnd> {
    let is_paused = has_paused_uploads(&former.configs);
    let end = |(partition, unclean_epoch): (i32, &i32)| {
        let tp = TopicPartition { topic_id: note.topic_id, partition };
        let end = point.and_then(|point| surviving_end(point, tp, *unclean_epoch));
        let in_point = end.filter(|end| end.is_tiered).map_or(0, |end| end.end_offset);
        let former = match note.positions().map(|_| FormerEnd::of_deleted(note, partition)) {
            Some(end) if end.is_estimate() || was_restored => {
                FormerEnd::at_least(end.known.max(in_point))
            }
            Some(end) => end,
            None => FormerEnd::exactly(in_point),
        };
        PartitionEnd { former, promised: if is_paused { in_point } else { former.known } }
    };
    (0..).zip(&former.unclean_epochs).map(end).collect()
}

/// Adds to `outcome` what the topic may lack besides the offsets that are known to be missing.
pub(super) fn report(note: &DeletedTopic, label: &str, is_paused: bool, outcome: &mut CopyOutcome) {
    let mut add = |kind, detail: String| outcome.add(kind, Some(label), detail);
    if is_paused {
        let detail = "Left out: any records that were written while the uploads were paused";
        add(GapKind::NotUploaded, detail.to_owned());
    }
    let Some(positions) = note.positions() else {
        let detail = "Left out: the offsets of groups, and any records that could not be uploaded \
            at the deletion, because the cluster was below level 10 then. Set the offsets with \
            `strandline group reset` before the consumers start";
        return add(GapKind::NotUploaded, detail.to_owned());
    };
    let unknown = (0..).zip(&positions.ends).filter(|(_, end)| **end < 0 && !is_paused);
    let unknown: Vec<_> = unknown.map(|(partition, _)| format!("{label}-{partition}")).collect();
    if !unknown.is_empty() {
        let (named, more) = unknown.split_at(unknown.len().min(PARTITIONS_MAX));
        let more =
            if more.is_empty() { String::new() } else { format!(" and {} more", more.len()) };
        let detail = format!(
            "Missing: any records of {}{more} that were not uploaded before the deletion, when no \
             leader reported their end",
            named.join(", ")
        );
        add(GapKind::Uncertain, detail);
    }
    if positions.lacks_groups {
        let detail = format!(
            "Missing: the offsets of the groups that read {label}, because too many offsets of \
             deleted topics were kept already. Set them with `strandline group reset` before the \
             consumers start"
        );
        add(GapKind::Lost, detail);
    }
}
