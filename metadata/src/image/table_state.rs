//! The state of a topic's Iceberg table. It is the commit point of the built-in catalog, and tells
//! retention and compaction what the table has not read yet.

use strandline_protocol::TopicPartition;

use super::tables::Tables;
use super::topology::{Topic, Topology};
use crate::records::TableStateRecord;

/// The topic config that turns the table on.
pub(crate) const TABLE_MODE: &str = "table.mode";

/// What follows a table's name in the name of its table of rejected records.
pub const REJECTED_SUFFIX: &str = "_rejected";

/// Whether a value of `table.mode` asks for a table.
pub(crate) fn is_table_mode(value: &str) -> bool {
    !matches!(value.trim(), "" | "none")
}

impl Topic {
    /// Whether its configs ask for a table.
    pub fn wants_table(&self) -> bool {
        self.configs.get(TABLE_MODE).is_some_and(|mode| is_table_mode(mode))
    }

    /// The first offset of a partition that its table does not have.
    pub fn table_end(&self, partition: i32) -> i64 {
        let ends = self.table.as_ref().map_or(&[][..], |table| &table.progress.ends);
        usize::try_from(partition).ok().and_then(|at| ends.get(at)).copied().unwrap_or(0)
    }

    /// Whether its upsert table depends on records that compaction can remove or, with
    /// `counts_deleted`, on records below the start of the log.
    pub fn table_rebuild_may_differ(&self, tables: &Tables, counts_deleted: bool) -> bool {
        let has_deleted = |partition| {
            let key = TopicPartition { topic_id: self.id, partition };
            counts_deleted && tables.partition_state(&key).log_start_offset > 0
        };
        self.table.as_ref().is_some_and(|table| {
            table.progress.rebuild_may_differ
                || (table.progress.is_upsert && (0..).take(self.partitions.len()).any(has_deleted))
        })
    }
}

impl Eq for TableStateRecord {}

impl TableStateRecord {
    /// Whether the table was created and not dropped since.
    pub fn exists(&self) -> bool {
        !self.progress.rows.metadata.is_empty()
    }

    /// The time until which the table has all records, or else at which it was turned on.
    pub fn current_at_ms(&self) -> i64 {
        self.complete_ms.max(self.following_since_ms)
    }
}

impl Topology {
    /// The topic of a tenant, other than `topic`, that has a table whose name collides with `name`.
    pub fn table_name_owner(&self, topic: &Topic, name: &str) -> Option<&Topic> {
        let collides = |other: &str| {
            other == name
                || other.strip_suffix(REJECTED_SUFFIX) == Some(name)
                || name.strip_suffix(REJECTED_SUFFIX) == Some(other)
        };
        self.topics().map(|other| &**other).find(|other| {
            other.table.as_ref().is_some_and(|table| !name.is_empty() && collides(&table.name))
                && other.tenant == topic.tenant
                && other.id != topic.id
        })
    }
}
