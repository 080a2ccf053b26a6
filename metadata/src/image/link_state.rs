//! The state of a topic that a link writes, or once wrote.
//!
//! The topic's `link.name` names the link at every level, and clients cannot change it. From level
//! 4 on, the rest of the state is stored with the topic. It counts only while it agrees with
//! `link.name`, so a clone, an undeleted topic or a failback starts with a fresh state.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::topology::{ResourceKey, Topic, Topology};
use crate::records::{LinkNoteRecord, LinkStateRecord, config_values};
use crate::{level, resource_type};

/// The topic config that names the link. It is empty once the topic is writable.
pub(crate) const LINK_NAME: &str = "link.name";

/// The state of a linked topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LinkState {
    /// The number of changes so far.
    pub version: i64,
    /// The link. Empty if the topic is open and nothing was stored when it was opened.
    pub link: String,
    /// Who writes to the topic.
    pub phase: LinkPhase,
    /// The cutover that is under way. That of an import stays until its link is deleted.
    pub request: Option<CutoverRequest>,
    /// What blocks the topic, and what an operator should know about it.
    pub notes: Vec<LinkNote>,
    /// The configs that the source had when it was last asked.
    pub source_configs: BTreeMap<String, String>,
    /// The end offsets at which the topic became writable, if they are known.
    pub ends: Vec<i64>,
}

/// Who writes to a linked topic. The numbers are stored.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LinkPhase {
    /// The link.
    #[default]
    Copying = 0,
    /// The link, until the copy is complete and verified.
    CuttingOver = 1,
    /// Producers.
    Open = 2,
}

/// The options of a cutover or an import.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CutoverRequest {
    /// An import does not wait for the source's producers to stop, and deletes its link.
    pub is_import: bool,
    /// Whether all records are compared, instead of samples.
    pub is_full: bool,
    /// The kinds of differences that do not stop it.
    pub accepted: Vec<String>,
}

/// A fact about a linked topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LinkNote {
    /// What has happened.
    pub kind: LinkNoteKind,
    /// The partition; `None` for the whole topic.
    pub partition: Option<i32>,
    /// The details, for an operator.
    pub text: String,
}

/// The kinds of [`LinkNote`]. The numbers are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkNoteKind {
    /// Blocked: the source has another log than the one that was copied.
    Diverged = 0,
    /// Blocked: the link's user may not read the topic.
    Forbidden = 1,
    /// Blocked: the next batch is larger than this cluster can store.
    BatchTooLarge = 2,
    /// Blocked by something that may pass by itself.
    Stalled = 3,
    /// The source deleted records before they were copied.
    Skipped = 4,
    /// The source may have removed tombstones before they were copied.
    Compacted = 5,
    /// What the cutover waits for.
    Waiting = 6,
    /// Why the last cutover was refused.
    Refused = 7,
}

impl LinkNoteKind {
    const ALL: [Self; 8] = [
        Self::Diverged,
        Self::Forbidden,
        Self::BatchTooLarge,
        Self::Stalled,
        Self::Skipped,
        Self::Compacted,
        Self::Waiting,
        Self::Refused,
    ];

    /// Whether no records are copied while the note stands.
    #[must_use]
    pub fn is_blocking(self) -> bool {
        matches!(self, Self::Diverged | Self::Forbidden | Self::BatchTooLarge | Self::Stalled)
    }
}

/// Begins the names of the settings in which a link remembers topics that were made writable and
/// then deleted. The name of the topic follows.
pub const LINK_DELETED_PREFIX: &str = "link.deleted.";

impl Topology {
    /// Whether a topic of this name has left a link and was then deleted.
    pub fn was_deleted_after_link(&self, tenant: &str, link: &str, topic: &str) -> bool {
        let configs = self.configs(resource_type::LINK, tenant, link);
        configs
            .is_some_and(|configs| configs.contains_key(&format!("{LINK_DELETED_PREFIX}{topic}")))
    }

    /// Keeps the link that a deleted topic has left from copying it again.
    pub(crate) fn note_deleted_in_link(&mut self, topic: &Topic) {
        let state = topic.link_state().filter(|state| state.phase == LinkPhase::Open);
        let Some(state) = state.filter(|_| level::allows(self.level, level::LINK_DELETIONS)) else {
            return;
        };
        let (tenant, name) = (topic.tenant.clone(), state.link.as_str().into());
        let key = ResourceKey { resource_type: resource_type::LINK, tenant, name };
        if let Some(configs) = self.configs.get_mut(&key) {
            let name = format!("{LINK_DELETED_PREFIX}{}", &*topic.name);
            Arc::make_mut(configs).insert(name, "true".to_owned());
        }
    }
}

impl super::FormerTopic {
    /// The link that writes the topic again after its undelete.
    pub fn active_link(&self) -> Option<&str> {
        link_in(&self.configs)
    }
}

fn link_in(configs: &BTreeMap<String, String>) -> Option<&str> {
    configs.get(LINK_NAME).map(String::as_str).filter(|link| !link.is_empty())
}

impl Topic {
    /// The link that still writes to the topic. Producers are rejected while there is one.
    pub fn active_link(&self) -> Option<&str> {
        link_in(&self.configs)
    }

    /// The state of the topic; `None` if it was never linked.
    pub fn link_state(&self) -> Option<Arc<LinkState>> {
        let stored = self.stored_link_state.as_ref();
        let link = self.configs.get(LINK_NAME)?;
        let agrees = |state: &&Arc<LinkState>| match state.phase {
            LinkPhase::Open => link.is_empty(),
            LinkPhase::Copying | LinkPhase::CuttingOver => state.link == *link,
        };
        Some(stored.filter(agrees).cloned().unwrap_or_else(|| {
            Arc::new(LinkState {
                version: stored.map_or(0, |state| state.version),
                link: link.clone(),
                phase: if link.is_empty() { LinkPhase::Open } else { LinkPhase::Copying },
                ..LinkState::default()
            })
        }))
    }
}

impl LinkState {
    /// The state as it is stored.
    #[must_use]
    pub fn record(&self) -> LinkStateRecord {
        let note = |note: &LinkNote| LinkNoteRecord {
            kind: note.kind as i8,
            partition: note.partition.unwrap_or(-1),
            text: note.text.as_str().into(),
        };
        let request = self.request.as_ref();
        let accepted = request.iter().flat_map(|request| &request.accepted);
        LinkStateRecord {
            version: self.version,
            link: self.link.as_str().into(),
            phase: self.phase as i8,
            request: request.map_or(0, |request| 1 + i8::from(request.is_import)),
            full: request.is_some_and(|request| request.is_full),
            accepted: accepted.map(|kind| kind.as_str().into()).collect(),
            notes: self.notes.iter().map(note).collect(),
            source_configs: config_values(&self.source_configs),
            ends: self.ends.clone(),
        }
    }

    /// Returns `None` for the record of no state, and for one with an unknown number.
    pub(crate) fn of(record: &LinkStateRecord) -> Option<Self> {
        let note = |note: &LinkNoteRecord| {
            Some(LinkNote {
                kind: LinkNoteKind::ALL.into_iter().find(|kind| *kind as i8 == note.kind)?,
                partition: (note.partition >= 0).then_some(note.partition),
                text: note.text.to_string(),
            })
        };
        let phases = [LinkPhase::Copying, LinkPhase::CuttingOver, LinkPhase::Open];
        let configs = record.source_configs.iter();
        Some(Self {
            version: (record.version > 0).then_some(record.version)?,
            link: record.link.to_string(),
            phase: phases.into_iter().find(|phase| *phase as i8 == record.phase)?,
            request: (record.request != 0).then(|| CutoverRequest {
                is_import: record.request == 2,
                is_full: record.full,
                accepted: record.accepted.iter().map(ToString::to_string).collect(),
            }),
            notes: record.notes.iter().map(note).collect::<Option<_>>()?,
            source_configs: configs.map(|c| (c.name.to_string(), c.value.to_string())).collect(),
            ends: record.ends.clone(),
        })
    }
}
