//! What a broker remembers, in a file beside the journal's. Without it, a report names an earlier
//! time than it could.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strandline_metadata::Topology;

use crate::marks::Marks;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct State {
    /// The time of the oldest compaction that no purge has followed.
    pub(crate) pending_ms: Option<i64>,
    /// The life of the cluster that the marks belong to.
    store_id: String,
    /// By topic id and partition.
    pub(crate) marks: BTreeMap<String, BTreeMap<i32, Marks>>,
}

impl State {
    /// Drops the marks of deleted topics, and those of another life, whose offsets may differ.
    pub(crate) fn drop_outdated(&mut self, topology: &Topology) {
        let store_id = topology.tier_store_id.to_string();
        let exists = |id: &str| id.parse().is_ok_and(|id| topology.topic(&id).is_some());
        self.marks.retain(|topic_id, _| self.store_id == store_id && exists(topic_id));
        self.store_id = store_id;
    }
}
