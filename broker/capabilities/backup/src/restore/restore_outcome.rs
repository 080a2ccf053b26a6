//! Decides what the restore of a cluster lacks of the records that its point has promised.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use strandline_admin_api::types::{CopyOutcome, GapKind};
use strandline_metrics::topic_label;
use strandline_protocol::TopicPartition;
use strandline_tiering::BackupObject;

use crate::points::point_reader::{Point, partition_name};
use crate::restore::cluster_restore::RestoredTopic;
use crate::restore::log_restore::{COMMIT_IN_DOUBT, LogRestore, RestoredLog};

/// `at_ms` is the time that was asked for, if any.
pub(crate) fn of(
    point: &Point,
    logs: &LogRestore,
    restored: &HashMap<TopicPartition, RestoredLog>,
    topics: &BTreeMap<(String, String), RestoredTopic>,
    at_ms: Option<i64>,
) -> CopyOutcome {
    let mut outcome = CopyOutcome::default();
    let has_damage = !logs.damaged.lock().is_empty();
    for ((tenant, name), topic) in topics {
        let (label, missing) = (topic_label(tenant, name), topic.missing);
        if topic.is_tiered {
            outcome.add_lost(&label, missing);
        } else if topic.is_paused && has_damage && missing > 0 {
            // A point does not record where a pause began, nor whose records a lost tail had.
            let detail = format!(
                "Missing: {missing} offsets of {label} were written while its uploads were paused, \
                 or were in the objects that are missing or damaged"
            );
            outcome.add(GapKind::Uncertain, Some(&label), detail);
        } else {
            outcome.add_not_uploaded(&label, missing);
        }
    }
    let is_later = |tail: &BackupObject| tail.modified_ms >= point.object.modified_ms;
    if at_ms.is_none() && logs.tails.unreadable().any(|(tail, _)| is_later(tail)) {
        let detail = "Missing: records in damaged tails that are newer than the restore point";
        outcome.add(GapKind::Lost, None, detail);
    }
    let name = |tp: &TopicPartition| partition_name(point.metadata.topology(), tp);
    let uncertain: Vec<_> = point.uncertain().map(|tp| name(&tp)).collect();
    if !uncertain.is_empty() {
        let detail = format!(
            "{} had no working leader at the restore point. Their newest records may be missing, \
             including parts of transactions that other partitions show as committed.",
            uncertain.join(", ")
        );
        outcome.add(GapKind::Uncertain, None, detail);
    }
    let in_doubt = restored.iter().filter(|(_, log)| log.is_commit_in_doubt);
    for partition in in_doubt.map(|(tp, _)| name(tp)).collect::<BTreeSet<_>>() {
        let detail =
            format!("{partition} may show uncommitted records as committed: {COMMIT_IN_DOUBT}.");
        outcome.add(GapKind::Uncertain, None, detail);
    }
    outcome
}
