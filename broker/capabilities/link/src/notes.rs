//! Stores what the leaders of partitions find out in the states of their topics.

use std::collections::BTreeMap;

use strandline_metadata::{LinkNote, LinkNoteKind, LinkPhase, LinkState, Topic};
use strandline_protocol::{TopicPartition, Uuid};

use crate::links::Inner;
use crate::states::add_note;

/// News about one partition.
#[derive(Debug, Clone)]
pub(crate) enum Finding {
    /// Nothing blocks it.
    Clear,
    /// Replaces the previous block, or the previous warning of its kind.
    Note(LinkNoteKind, String),
}

impl Finding {
    fn apply(&self, state: &mut LinkState, partition: i32) {
        let is_own = |note: &LinkNote| note.partition == Some(partition);
        let Self::Note(kind, text) = self else {
            return state.notes.retain(|note| !(is_own(note) && note.kind.is_blocking()));
        };
        // Only a comparison with the source shows that a divergence is over.
        let has_diverged =
            state.notes.iter().any(|note| is_own(note) && note.kind == LinkNoteKind::Diverged);
        if has_diverged && kind.is_blocking() {
            return;
        }
        let is_replaced =
            |old: LinkNoteKind| old == *kind || (old.is_blocking() && kind.is_blocking());
        state.notes.retain(|note| !(is_own(note) && is_replaced(note.kind)));
        add_note(state, *kind, Some(partition), text);
    }
}

impl Inner {
    /// Stores findings and logs the new ones. Returns false if the metadata is unavailable.
    pub(crate) async fn note(&self, link: &str, findings: &[(TopicPartition, Finding)]) -> bool {
        let mut by_topic: BTreeMap<Uuid, BTreeMap<_, _>> = BTreeMap::new();
        for (tp, finding) in findings {
            // One finding of each sort per partition, so that applying them again changes nothing.
            let sort = match finding {
                Finding::Note(kind, _) if !kind.is_blocking() => *kind as i8,
                _ => -1,
            };
            by_topic.entry(tp.topic_id).or_default().insert((tp.partition, sort), finding);
        }
        let change = |topic: &Topic, state: &mut LinkState| {
            if state.link != link || state.phase == LinkPhase::Open {
                return;
            }
            let before = state.notes.clone();
            for ((partition, _), finding) in &by_topic[&topic.id] {
                finding.apply(state, *partition);
            }
            for note in state.notes.iter().filter(|note| !before.contains(note)) {
                let (topic, partition) = (&*topic.name, note.partition);
                tracing::warn!(link, topic, partition, "a link reports: {}", note.text);
            }
        };
        let topics: Vec<Uuid> = by_topic.keys().copied().collect();
        self.states.update(&topics, change).await.is_ok()
    }

    pub(crate) async fn note_leaderless(&self, link: &str, partitions: &[TopicPartition]) {
        let text = "the partition has no leader in the source, was deleted there, or is not visible \
                    to the link's user";
        let finding = Finding::Note(LinkNoteKind::Stalled, text.to_owned());
        let findings: Vec<_> = partitions.iter().map(|tp| (*tp, finding.clone())).collect();
        self.note(link, &findings).await;
    }
}

#[cfg(test)]
mod tests {
    use LinkNoteKind::{Diverged, Forbidden, Skipped, Stalled};

    use super::*;

    #[test]
    fn a_block_lasts_until_it_is_cleared_and_a_warning_stays() {
        let mut state = LinkState::default();
        let mut after = |kind: Option<LinkNoteKind>, partition| {
            let finding = kind.map_or(Finding::Clear, |kind| Finding::Note(kind, String::new()));
            finding.apply(&mut state, partition);
            state.notes.iter().map(|note| note.kind).collect::<Vec<_>>()
        };
        assert_eq!(after(Some(Forbidden), 0), [Forbidden]);
        assert_eq!(after(Some(Diverged), 0), [Diverged]);
        assert_eq!(after(Some(Stalled), 0), [Diverged]);
        assert_eq!(after(Some(Skipped), 0), [Diverged, Skipped]);
        assert_eq!(after(None, 1), [Diverged, Skipped]);
        assert_eq!(after(None, 0), [Skipped]);
    }
}
