//! Reads and changes the states of linked topics.
//!
//! They are in the metadata, and the controller drives cutovers.

use std::sync::Arc;

use futures::future::try_join_all;
use strandline_admin_api::types::{LinkedState as State, TopicState};
use strandline_metadata::records::{ConfigChange, LinkStateChange, SetConfigs, SetLinkStates};
use strandline_metadata::{
    LinkNote, LinkNoteKind, LinkPhase, LinkState, Metadata, ProposeError, Topic, resource_type,
};
use strandline_protocol::Uuid;
use strandline_security::Tenant;
use strandline_settings::topic_settings::LINK_NAME;

/// Keeps a command small enough for one entry of the metadata log.
const TOPICS_PER_COMMAND: usize = 200;

/// Notes of one kind that a topic keeps.
const NOTES_MAX: usize = 8;

/// Characters of a note.
const NOTE_LEN_MAX: usize = 500;

/// A topic that is or was linked.
#[derive(Debug, Clone)]
pub(crate) struct Linked {
    pub(crate) topic: Arc<Topic>,
    pub(crate) state: Arc<LinkState>,
}

impl Linked {
    pub(crate) fn name(&self) -> &str {
        &self.topic.name
    }

    pub(crate) fn is_open(&self) -> bool {
        self.state.phase == LinkPhase::Open
    }

    pub(crate) fn has_note(&self, kind: LinkNoteKind) -> bool {
        self.state.notes.iter().any(|note| note.kind == kind)
    }

    /// The selected notes, each as `subject: text`.
    pub(crate) fn notes(&self, is_wanted: impl Fn(LinkNoteKind) -> bool) -> Vec<String> {
        let line = |note: &LinkNote| match note.partition {
            Some(partition) => format!("{}-{partition}: {}", self.name(), note.text),
            None => format!("{}: {}", self.name(), note.text),
        };
        self.state.notes.iter().filter(|note| is_wanted(note.kind)).map(line).collect()
    }

    pub(crate) fn shown(&self) -> TopicState {
        let is_blocked = self.state.notes.iter().any(|note| note.kind.is_blocking());
        let state = match self.state.phase {
            LinkPhase::Copying if is_blocked => State::Blocked,
            LinkPhase::Copying => State::Copying,
            LinkPhase::CuttingOver => State::CuttingOver,
            LinkPhase::Open => State::Open,
        };
        let is_reason = |kind| !matches!(kind, LinkNoteKind::Skipped | LinkNoteKind::Compacted);
        TopicState { topic: self.name().to_owned(), state, reasons: self.notes(is_reason) }
    }
}

/// Adds a note, unless the topic has enough of its kind.
pub(crate) fn add_note(
    state: &mut LinkState,
    kind: LinkNoteKind,
    partition: Option<i32>,
    text: &str,
) {
    if state.notes.iter().filter(|note| note.kind == kind).count() < NOTES_MAX {
        let text = text.chars().take(NOTE_LEN_MAX).collect();
        state.notes.push(LinkNote { kind, partition, text });
        // A fixed order, so that setting the same notes again changes nothing.
        state.notes.sort_by_key(|note| (note.kind as i8, note.partition));
    }
}

#[derive(Debug)]
pub(crate) struct States {
    metadata: Metadata,
    /// Whose topics these are.
    tenant: Tenant,
}

impl States {
    pub(crate) fn new(metadata: Metadata, tenant: Tenant) -> Self {
        Self { metadata, tenant }
    }

    /// Whether this broker drives the cutovers that it sees.
    pub(crate) fn is_driver(&self) -> bool {
        self.metadata.is_controller()
    }

    /// Links never write to the topics of another tenant, whatever their configs say.
    pub(crate) fn of(&self, topic: &Arc<Topic>) -> Option<Linked> {
        if *topic.tenant != *self.tenant.name() {
            return None;
        }
        Some(Linked { topic: Arc::clone(topic), state: topic.link_state()? })
    }

    pub(crate) fn named(&self, name: &str) -> Option<Linked> {
        let topology = self.metadata.topology();
        self.of(topology.topic_by_name(self.tenant.name(), name)?)
    }

    /// The selected topics, sorted by name.
    pub(crate) fn find(&self, is_wanted: impl Fn(&Linked) -> bool) -> Vec<Linked> {
        let topology = self.metadata.topology();
        let linked = topology.topics().filter_map(|topic| self.of(topic));
        let mut found: Vec<_> = linked.filter(is_wanted).collect();
        found.sort_unstable_by(|one, other| one.name().cmp(other.name()));
        found
    }

    /// The topics that `link` still writes.
    pub(crate) fn written_by(&self, link: &str) -> Vec<Linked> {
        self.find(|linked| !linked.is_open() && linked.state.link == link)
    }

    /// Applies `change` to the states of topics. Other brokers change them too, so it is repeated on
    /// the newest states until it changes nothing, and must be idempotent.
    pub(crate) async fn update(
        &self,
        topics: &[Uuid],
        change: impl Fn(&Topic, &mut LinkState),
    ) -> Result<(), ProposeError> {
        loop {
            let topology = self.metadata.topology();
            let mut changed = Vec::new();
            for topic in topics.iter().filter_map(|id| topology.topic(id)) {
                let Some(Linked { topic, state }) = self.of(topic) else {
                    continue;
                };
                let mut next = LinkState::clone(&state);
                change(&topic, &mut next);
                if next != *state {
                    next.version += 1;
                    changed.push(Linked { topic, state: Arc::new(next) });
                }
            }
            if changed.is_empty() {
                return Ok(());
            }
            self.store(&changed).await?;
        }
    }

    async fn store(&self, changed: &[Linked]) -> Result<(), ProposeError> {
        let mut proposals = Vec::new();
        for chunk in changed.chunks(TOPICS_PER_COMMAND) {
            let change = |linked: &Linked| LinkStateChange {
                topic_id: linked.topic.id,
                state: linked.state.record(),
            };
            let command = SetLinkStates { topics: chunk.iter().map(change).collect() };
            proposals.push(self.metadata.propose(command));
        }
        try_join_all(proposals).await.map(drop)
    }

    /// Sets the link that writes to a topic, which starts with a fresh state.
    pub(crate) async fn set_link(&self, topic: &Topic, link: &str) -> Result<(), ProposeError> {
        let change = ConfigChange { name: LINK_NAME.name.into(), value: Some(link.into()) };
        let command = SetConfigs {
            resource_type: resource_type::TOPIC,
            tenant: topic.tenant.clone(),
            resource_name: topic.name.clone(),
            changes: vec![change],
        };
        self.metadata.propose(command).await.map(drop)
    }
}

pub(crate) fn ids(topics: &[Linked]) -> Vec<Uuid> {
    topics.iter().map(|linked| linked.topic.id).collect()
}
