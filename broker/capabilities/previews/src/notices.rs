//! The notice that a changed config has deleted most of a topic.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource, Loss};
use strandline_backup::date;
use strandline_metadata::Topic;
use strandline_metadata::records::SetConfigs;
use strandline_metrics::topic_label;
use strandline_protocol::{TopicPartition, Uuid};

use crate::deletion::Deletion;
use crate::previews::Previews;

/// The most topics that one change is noted for: those that lose the most.
const NOTED_MAX: usize = 100;

/// A change that is expected to delete most of a topic, and the state of the topic before it.
#[derive(Debug, Serialize, Deserialize)]
struct Note {
    time_ms: i64,
    /// The names of the changed configs.
    configs: String,
    /// The sum of the log start offsets.
    starts: i64,
    offsets: i64,
    /// The bytes in the object store if compaction was turned on, which moves no log start.
    compacted_bytes: Option<u64>,
}

impl Note {
    fn has_happened(&self, starts: i64, stored_bytes: u64) -> bool {
        starts - self.starts > self.offsets / 2
            || self.compacted_bytes.is_some_and(|before| stored_bytes < before / 2)
    }
}

/// The topics that a change is about to take most records from.
#[derive(Debug, Default)]
#[must_use]
pub struct Shortenings(Vec<(Uuid, Note)>);

impl Previews {
    /// Measures topics before the change of `configs` is made.
    pub async fn before_change(
        &self,
        mut changes: Vec<(Arc<Topic>, Deletion)>,
        configs: &str,
    ) -> Shortenings {
        changes.retain(|(topic, _)| self.is_stored(topic));
        let mut losses: Vec<_> = changes.iter().zip(self.losses(&changes).await).collect();
        losses.retain(|(_, loss)| loss.offsets > loss.all_offsets / 2);
        losses.sort_by_key(|(_, loss)| std::cmp::Reverse(loss.bytes));
        let note = |((topic, deletion), loss): (&(Arc<Topic>, Deletion), Loss)| {
            let (starts, stored_bytes) = self.extent(topic);
            let note = Note {
                time_ms: self.options.clock.unix_millis(),
                configs: configs.to_owned(),
                starts,
                offsets: loss.all_offsets,
                compacted_bytes: deletion.compacts().then_some(stored_bytes),
            };
            (topic.id, note)
        };
        Shortenings(losses.into_iter().take(NOTED_MAX).map(note).collect())
    }

    /// Stores the notes once the change is made, and removes those that have expired.
    pub async fn after_change(&self, Shortenings(mut new): Shortenings) {
        let (topology, notes) = (self.options.metadata.topology(), self.notes());
        // An earlier note leads to a state with more records.
        let is_current = |id: &Uuid| notes.iter().any(|(topic, _)| topic.id == *id);
        new.retain(|(id, _)| !is_current(id));
        if new.is_empty() {
            return;
        }
        let expired =
            topology.shortenings().filter(|(id, _)| !is_current(id)).map(|(id, _)| (id, None));
        let new = new.iter().map(|(id, note)| (*id, serde_json::to_string(note).ok()));
        let command = SetConfigs::shortenings(expired.chain(new));
        if let Err(error) = self.options.metadata.propose(command).await {
            tracing::warn!(%error, "cannot note that a changed config deletes most of a topic");
        }
    }

    /// The notes of the changes that can still be undone.
    fn notes(&self) -> Vec<(Arc<Topic>, Note)> {
        let (topology, now_ms) =
            (self.options.metadata.topology(), self.options.clock.unix_millis());
        let read = |(id, text)| {
            Some((Arc::clone(topology.topic(&id)?), serde_json::from_str::<Note>(text).ok()?))
        };
        let notes = topology.shortenings().filter_map(read);
        notes.filter(|(_, note)| now_ms < self.undo_until_ms(note.time_ms)).collect()
    }

    /// The sum of the log start offsets of a topic, and its bytes in the object store.
    fn extent(&self, topic: &Topic) -> (i64, u64) {
        let partitions = (0..).take(topic.partitions.len());
        let partitions =
            partitions.map(|partition| TopicPartition { topic_id: topic.id, partition });
        partitions.fold((0, 0), |(starts, bytes), tp| {
            let range = self.options.tier.as_ref().and_then(|tier| tier.range(tp).ok()?);
            let start = self.options.metadata.tables().partition_state(&tp).log_start_offset;
            (starts.saturating_add(start), bytes + range.map_or(0, |range| range.bytes))
        })
    }
}

impl HealthSource for Previews {
    fn cluster_findings(&self) -> Vec<HealthFinding> {
        let notice = |(topic, note): (Arc<Topic>, Note)| {
            let (starts, stored_bytes) = self.extent(&topic);
            let label = topic_label(&topic.tenant, &topic.name).into_owned();
            let finding = HealthKind::Deletion.finding(
                format!("a change of {} has deleted most of a topic", note.configs),
                "Consumers can no longer read those records.",
                format!(
                    "If that was a mistake, bring back the last restore point before the change, until {}: `{}`.",
                    date(self.undo_until_ms(note.time_ms)),
                    self.clone_command(&topic, &label, note.time_ms)
                ),
            );
            let finding =
                finding.about(&label).caused_by(&label).of_tenant(&topic.tenant).into_notice();
            let finding = HealthFinding { topic: Some(label), since_ms: note.time_ms, ..finding };
            note.has_happened(starts, stored_bytes).then_some(finding)
        };
        self.notes().into_iter().filter_map(notice).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notice_waits_until_more_than_half_is_gone() {
        let note = |compacted_bytes| Note {
            time_ms: 0,
            configs: String::new(),
            starts: 100,
            offsets: 1_000,
            compacted_bytes,
        };
        assert!(!note(None).has_happened(600, 0));
        assert!(note(None).has_happened(601, 0));
        assert!(!note(Some(80)).has_happened(100, 40));
        assert!(note(Some(80)).has_happened(100, 39));
    }
}
