//! The states of Iceberg tables.

use std::sync::Arc;

use super::Image;
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::{SetTableState, decode, encode};

impl Image {
    pub(super) fn set_table_state(&mut self, command: &SetTableState) -> Outcome {
        let topic = self.topology.topic(&command.topic_id).ok_or(Refusal::UnknownTopic)?;
        let (current, next) = (topic.table.as_deref(), &command.state);
        let is_renamed = current.is_none_or(|current| current.name != next.name);
        if next.version - 1 != current.map_or(0, |current| current.version)
            || (is_renamed && self.topology.table_name_owner(topic, &next.name).is_some())
        {
            return Err(Refusal::TableConflict);
        }
        let topic = self.topology.topics.get_mut(&command.topic_id).expect("it was just found");
        // A copy, because the texts of the command would keep its whole Raft entry in memory.
        Arc::make_mut(topic).table = decode(encode(next)).ok().map(Arc::new);
        self.topology_changed = true;
        Ok(Reply::Done)
    }
}
