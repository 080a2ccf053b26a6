//! The logs of a journal, by partition.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use strandline_protocol::TopicPartition;

use super::purge::Purge;
use crate::partition::PartitionLog;

/// All logs of a journal.
#[derive(Debug, Default)]
pub(crate) struct Logs {
    pub(super) logs: RwLock<HashMap<TopicPartition, Arc<PartitionLog>>>,
    /// Creation and deletion, one at a time.
    pub(super) lifecycle: Mutex<()>,
    /// A purge of deleted logs that housekeeping has not begun yet.
    pub(super) purge: Mutex<Option<Purge>>,
}

impl Logs {
    pub(super) fn new(logs: HashMap<TopicPartition, Arc<PartitionLog>>) -> Self {
        Self { logs: RwLock::new(logs), lifecycle: Mutex::new(()), purge: Mutex::new(None) }
    }

    pub(crate) fn all(&self) -> Vec<Arc<PartitionLog>> {
        self.logs.read().values().cloned().collect()
    }

    pub(crate) fn get(&self, tp: &TopicPartition) -> Option<Arc<PartitionLog>> {
        self.logs.read().get(tp).cloned()
    }
}
