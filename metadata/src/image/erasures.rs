//! Erasures: deletions after which the records must also leave every disk and the object store.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strandline_protocol::codec::{StrBytes, Uuid};

use super::topology::Topology;
use super::{DeletedTopic, Tables};
use crate::records::{BlockedBroker, ErasureRecord};

/// Erasures of topics that one tenant can have in progress.
pub const ERASURES_OPEN_MAX: usize = 1_000;

/// The erasure of a topic or a tenant, and how far it has come.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Erasure {
    /// Random.
    pub id: Uuid,
    /// The tenant, or the one that owned the topic.
    pub tenant: String,
    /// The topic; `None` for the whole tenant.
    pub topic: Option<String>,
    /// The live and deleted topics that the metadata knew of, with their clones.
    pub topic_ids: Vec<Uuid>,
    /// Index of the entry that began it.
    pub index: u64,
    /// When it began, in milliseconds since 1970.
    pub requested_ms: i64,
    /// When it must be complete.
    pub deadline_ms: i64,
    /// The principal that asked for it.
    pub requested_by: String,
    /// The brokers that may still have records.
    pub brokers_left: BTreeSet<i32>,
    /// Those of them that cannot remove the records, with the reason.
    pub blocked_brokers: BTreeMap<i32, String>,
    /// Whether the object store still has records.
    pub store: StoreErasure,
    /// When the last of the records were gone.
    pub completed_ms: Option<i64>,
}

/// How far an erasure has come in the object store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StoreErasure {
    /// It may still have records.
    Pending,
    /// It refuses to remove some, for this reason.
    Blocked(String),
    /// It has none.
    Done,
}

impl Topology {
    /// All erasures, in no particular order.
    pub fn erasures(&self) -> impl Iterator<Item = &Arc<Erasure>> {
        self.erasures.values()
    }

    /// The erasure with this id.
    pub fn erasure(&self, id: &Uuid) -> Option<&Arc<Erasure>> {
        self.erasures.get(id)
    }

    /// Whether an erasure covers this topic, which must then never exist again.
    pub fn is_erased(&self, topic_id: &Uuid) -> bool {
        self.erasures().any(|erasure| erasure.topic_ids.contains(topic_id))
    }

    /// The live and deleted topics of this name, or else of the tenant, and all that refer to their
    /// objects.
    pub fn topics_to_erase(
        &self,
        tables: &Tables,
        tenant: &str,
        topic: Option<&str>,
    ) -> BTreeSet<Uuid> {
        let deleted = tables.deleted_topics();
        let live = self.topics().map(|t| (t.id, &t.tenant, &t.name, &t.origins));
        let gone = deleted.values().map(|t| (t.topic_id, &t.tenant, &t.name, &t.origins));
        let all: Vec<_> = live.chain(gone).collect();
        let named = all.iter().filter(|(_, owner, name, _)| {
            ***owner == *tenant && topic.is_none_or(|topic| *topic == ***name)
        });
        // Clones name their source by the id that it had when they were made.
        let mut ids: BTreeSet<Uuid> =
            named.flat_map(|(id, ..)| self.predecessors(id).chain([*id])).collect();
        loop {
            let before = ids.len();
            for (id, _, _, origins) in &all {
                if origins.iter().any(|origin| ids.contains(origin)) {
                    ids.extend(self.predecessors(id).chain([*id]));
                }
            }
            if ids.len() == before {
                return ids;
            }
        }
    }
}

impl DeletedTopic {
    /// Whether it only reserves the id of a clone that is being made, or that has failed.
    pub fn is_reservation(&self) -> bool {
        self.former.is_none()
            && matches!(&*self.partitions, [(0, state)] if state.manifest_version == 0)
    }
}

impl Erasure {
    /// The brokers that it waits for. One that was removed from the cluster does not count.
    pub fn members_left<'a>(&'a self, topology: &'a Topology) -> impl Iterator<Item = i32> + 'a {
        self.brokers_left.iter().copied().filter(|id| topology.brokers.contains_key(id))
    }

    /// The erasure as it is stored.
    #[must_use]
    pub fn record(&self) -> ErasureRecord {
        ErasureRecord {
            id: self.id,
            tenant: self.tenant.as_str().into(),
            topic: self.topic.as_deref().map(StrBytes::from),
            topic_ids: self.topic_ids.clone(),
            index: self.index.cast_signed(),
            requested_timestamp: self.requested_ms,
            deadline_timestamp: self.deadline_ms,
            requested_by: self.requested_by.as_str().into(),
            brokers_left: self.brokers_left.iter().copied().collect(),
            blocked_brokers: self
                .blocked_brokers
                .iter()
                .map(|(id, reason)| BlockedBroker {
                    broker_id: *id,
                    reason: reason.as_str().into(),
                })
                .collect(),
            store_done: self.store == StoreErasure::Done,
            store_blocked: match &self.store {
                StoreErasure::Blocked(reason) => Some(reason.as_str().into()),
                StoreErasure::Pending | StoreErasure::Done => None,
            },
            completed_timestamp: self.completed_ms.unwrap_or(-1),
        }
    }

    /// The erasure that was stored as `record`.
    #[must_use]
    pub fn of(record: &ErasureRecord) -> Self {
        Self {
            id: record.id,
            tenant: record.tenant.to_string(),
            topic: record.topic.as_ref().map(ToString::to_string),
            topic_ids: record.topic_ids.clone(),
            index: record.index.cast_unsigned(),
            requested_ms: record.requested_timestamp,
            deadline_ms: record.deadline_timestamp,
            requested_by: record.requested_by.to_string(),
            brokers_left: record.brokers_left.iter().copied().collect(),
            blocked_brokers: record
                .blocked_brokers
                .iter()
                .map(|blocked| (blocked.broker_id, blocked.reason.to_string()))
                .collect(),
            store: match &record.store_blocked {
                _ if record.store_done => StoreErasure::Done,
                Some(reason) => StoreErasure::Blocked(reason.to_string()),
                None => StoreErasure::Pending,
            },
            completed_ms: (record.completed_timestamp >= 0).then_some(record.completed_timestamp),
        }
    }
}
