//! The state of a topic's Iceberg table. It is the commit point of the built-in catalog, and tells
//! retention and compaction what the table has not read yet.

use strandline_protocol::TopicPartition;

use super::tables::Tables;
use super::topology::{Topic, Topology};
use crate::records::{TableSchema, TableStateRecord};

/// Every commit stores the schemas of an upsert table. Beyond this number, one counts as deleted.
const TABLE_SCHEMAS_MAX: usize = 1_000;

/// The topic config that turns the table on.
const TABLE_MODE: &str = "table.mode";

/// What follows a table's name in the name of its table of rejected records.
pub const REJECTED_SUFFIX: &str = "_rejected";

impl Topic {
    /// Whether its configs ask for a table.
    pub fn wants_table(&self) -> bool {
        self.configs.get(TABLE_MODE).is_some_and(|mode| !matches!(mode.trim(), "" | "none"))
    }

    /// The first offset of a partition that its table does not have.
    pub fn table_end(&self, partition: i32) -> i64 {
        let ends = self.table.as_ref().map_or(&[][..], |table| &table.progress.ends);
        usize::try_from(partition).ok().and_then(|at| ends.get(at)).copied().unwrap_or(0)
    }

    /// The offset of a partition below which `topic forget` has let compaction pass its table.
    pub fn table_forgotten_end(&self, partition: i32) -> i64 {
        let ends = self.table.as_ref().map_or(&[][..], |table| &table.forgotten_ends);
        usize::try_from(partition).ok().and_then(|at| ends.get(at)).copied().unwrap_or(0)
    }

    /// Grows with every unclean election.
    pub fn unclean_epochs(&self) -> i64 {
        self.partitions.iter().map(|of| i64::from(of.unclean_epoch) + 1).sum()
    }

    /// Whether it has an upsert table that has decoded records, and so can reject one.
    pub fn table_has_decoded(&self) -> bool {
        self.table.as_ref().is_some_and(|table| !table.schemas.is_empty())
    }

    /// Whether the registry may have lost a schema that its upsert table has used.
    pub fn table_lacks_schemas(&self, tables: &Tables) -> bool {
        let used = self.table.as_ref().map_or(&[][..], |table| &table.schemas);
        let registry = tables.registries().of(&self.tenant).clone();
        used.len() > TABLE_SCHEMAS_MAX
            || used.iter().any(|of| registry.schema(&of.context, of.id).is_none())
    }

    /// The state with which the topic that replaces this one, and has its records below `ends`,
    /// continues its table.
    pub fn table_for_successor(
        &self,
        tables: &Tables,
        mut ends: Vec<i64>,
    ) -> Option<TableStateRecord> {
        let table = self.table.as_ref().filter(|table| table.exists())?;
        let mut progress = table.progress.clone();
        for (end, shared) in ends.iter_mut().zip(&progress.restored_ends) {
            *end = (*end).min(*shared);
        }
        progress.rebuild_may_differ = self.table_rebuild_risk(tables, false).is_some();
        (progress.restored_ends, progress.unclean_epochs) = (ends, -1);
        Some(TableStateRecord {
            version: 1,
            progress,
            schemas: table.schemas.clone(),
            acknowledged_commit: table.acknowledged_commit,
            forgotten_ends: table.forgotten_ends.clone(),
            ..Default::default()
        })
    }

    /// Why a new upsert table may have other rows than the current one, if it may. Records below
    /// the start of the log count only with `counts_deleted`.
    pub fn table_rebuild_risk(
        &self,
        tables: &Tables,
        counts_deleted: bool,
    ) -> Option<&'static str> {
        let progress = &self.table.as_ref()?.progress;
        let has_deleted = |partition| {
            let key = TopicPartition { topic_id: self.id, partition };
            tables.partition_state(&key).log_start_offset > 0
        };
        if progress.rebuild_may_differ {
            Some("the table has keys at risk (see `strandline table describe`)")
        } else if !progress.is_upsert {
            None
        } else if (0..self.unclean_epochs()).contains(&progress.unclean_epochs) {
            Some("the table has not passed its check after an unclean election or an undelete")
        } else if self.table_lacks_schemas(tables) {
            Some("a schema of its records may have been deleted permanently")
        } else {
            (counts_deleted && (0..).take(self.partitions.len()).any(has_deleted))
                .then_some("retention or DeleteRecords has deleted records of the topic")
        }
    }
}

impl Eq for TableStateRecord {}

impl TableStateRecord {
    /// Remembers that a rebuild needs a schema.
    pub fn add_schema(&mut self, context: &str, id: i32) {
        let schema = TableSchema { context: context.into(), id };
        if self.schemas.len() <= TABLE_SCHEMAS_MAX && !self.schemas.contains(&schema) {
            self.schemas.push(schema);
        }
    }

    /// The id of the topic whose files it has yet to copy.
    pub fn source_topic(&self) -> Option<&str> {
        self.progress
            .location
            .rsplit('/')
            .next()
            .filter(|_| !self.progress.restored_ends.is_empty())
    }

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
