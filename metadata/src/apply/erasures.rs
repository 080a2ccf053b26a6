//! The beginning and the progress of erasures.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strandline_protocol::codec::Uuid;

use super::Image;
use crate::image::{ERASURES_OPEN_MAX, Erasure, NO_BROKER, StoreErasure};
use crate::level;
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::{Erase, NoteErasure};

/// Completed erasures that are remembered.
const COMPLETED_MAX: usize = 10_000;

impl Image {
    pub(crate) fn erase(&mut self, index: u64, command: &Erase) -> Outcome {
        let is_of_nobody = command.tenant.is_empty() && command.topic.is_none();
        if is_of_nobody || self.topology.erasures.contains_key(&command.id) {
            return Err(Refusal::Malformed);
        }
        let (tenant, topic) = (&*command.tenant, command.topic.as_deref());
        let is_open = |of: &&Arc<Erasure>| of.completed_ms.is_none() && of.tenant == tenant;
        let open = self.topology.erasures().filter(is_open).count();
        if topic.is_some() && open >= ERASURES_OPEN_MAX {
            return Err(Refusal::LimitExceeded);
        }
        let mut topic_ids = self.topology.topics_to_erase(&self.tables, tenant, topic);
        if !command.is_forced {
            topic_ids.iter().try_for_each(|id| self.check_unprotected(id))?;
        }
        // The source of an unfinished clone is unknown, and its objects may have the records.
        let notes = self.tables.deleted_topics();
        let reserved = notes.values().filter(|of| *of.tenant == *tenant && of.is_reservation());
        topic_ids.extend(reserved.map(|note| note.topic_id));
        for topic_id in &topic_ids {
            if self.topology.topic(topic_id).is_some() {
                self.delete_topic(topic_id)?;
            }
        }
        topic_ids.extend(self.abandoned_origins(&topic_ids));
        if command.topic.is_none() {
            self.delete_tenant(&command.tenant);
        }
        if command.topic.is_none() && self.topology.level >= level::FULL_TENANT_ERASURE {
            // The notes stay for `tier.trash.retention`, and these parts hold the tenant's text.
            self.tables.change_deleted(|notes| {
                for note in notes.values_mut().filter(|note| topic_ids.contains(&note.topic_id)) {
                    if let Some(former) = &mut Arc::make_mut(note).former {
                        (former.configs, former.table, former.positions) = Default::default();
                    }
                }
            });
        }
        let erasure = Erasure {
            id: command.id,
            tenant: command.tenant.to_string(),
            topic: command.topic.as_ref().map(ToString::to_string),
            topic_ids: topic_ids.into_iter().collect(),
            index,
            requested_ms: self.timestamp,
            deadline_ms: self.timestamp.saturating_add(command.deadline_ms),
            requested_by: command.requested_by.to_string(),
            brokers_left: self.topology.brokers.keys().copied().collect(),
            blocked_brokers: BTreeMap::new(),
            store: StoreErasure::Pending,
            completed_ms: None,
        };
        Arc::make_mut(&mut self.topology.erasures).insert(command.id, Arc::new(erasure));
        self.topology_changed = true;
        Ok(Reply::Done)
    }

    /// The forgotten topics whose objects only these deleted clones still refer to.
    fn abandoned_origins(&self, erased: &BTreeSet<Uuid>) -> BTreeSet<Uuid> {
        let notes = self.tables.deleted_topics();
        let (gone, kept): (Vec<_>, Vec<_>) =
            notes.values().partition(|note| erased.contains(&note.topic_id));
        let mut origins: BTreeSet<Uuid> =
            gone.iter().flat_map(|note| note.origins.iter().copied()).collect();
        let kept = kept.iter().filter(|note| !self.topology.is_erased(&note.topic_id));
        let kept = kept.map(|note| (&note.topic_id, &note.origins));
        for (id, used) in kept.chain(self.topology.topics().map(|of| (&of.id, &of.origins))) {
            for id in used.iter().chain([id]) {
                origins.remove(id);
            }
        }
        origins
    }

    /// The store is noted last, which completes the erasure.
    pub(super) fn note_erasure(&mut self, command: &NoteErasure) -> Outcome {
        let erasure = self.topology.erasure(&command.id).ok_or(Refusal::Malformed)?;
        let mut erasure = Erasure::clone(erasure);
        match (command.broker_id, command.blocked.as_deref()) {
            (NO_BROKER, _) if erasure.completed_ms.is_some() => {}
            (NO_BROKER, Some("")) => erasure.store = StoreErasure::Pending,
            (NO_BROKER, Some(reason)) => erasure.store = StoreErasure::Blocked(reason.to_owned()),
            (NO_BROKER, None) => {
                // A removed broker has come back.
                if erasure.members_left(&self.topology).next().is_some() {
                    return Err(Refusal::BrokerInUse);
                }
                erasure.store = StoreErasure::Done;
                erasure.completed_ms = Some(self.timestamp);
            }
            (broker_id, Some(reason)) if erasure.brokers_left.contains(&broker_id) => {
                erasure.blocked_brokers.insert(broker_id, reason.to_owned());
            }
            (_, Some(_)) => {}
            (broker_id, None) => {
                erasure.brokers_left.remove(&broker_id);
                erasure.blocked_brokers.remove(&broker_id);
            }
        }
        let erasures = Arc::make_mut(&mut self.topology.erasures);
        erasures.insert(command.id, Arc::new(erasure));
        let completed = erasures.values().filter_map(|of| Some((of.completed_ms?, of.id)));
        if completed.clone().count() > COMPLETED_MAX
            && let Some((_, oldest)) = completed.min()
        {
            erasures.remove(&oldest);
        }
        self.topology_changed = true;
        Ok(Reply::Done)
    }
}
