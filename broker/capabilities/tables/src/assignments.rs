//! What the writer of a broker has to work on.

use serde_json::json;
use strandline_checksum::crc32c;
use strandline_metadata::{EPOCHS_PER_LIFE, REJECTED_SUFFIX, Topic, Topology};
use strandline_protocol::Uuid;
use strandline_settings::{TableConfig, TableMode, TableRebuild};
use strandline_table_protocol::{Assignment, Definition, Mode};

use crate::Tables;
use crate::location::Location;
use crate::tables::{is_store_moving, namespace};

/// The end offsets of a table have to fit into one entry of the metadata log.
pub(crate) const PARTITIONS_MAX: usize = 10_000;

impl Tables {
    pub(crate) fn assignments(&self, topology: &Topology) -> Vec<Assignment> {
        let mut topics = self.owned(topology).peekable();
        let Some(Ok(location)) = topics.peek().map(|_| self.location()) else { return Vec::new() };
        topics.filter_map(|topic| self.assignment(topology, &location, topic)).collect()
    }

    pub(crate) fn config(&self, topic: &Topic) -> TableConfig {
        self.parts.settings.topic(&topic.configs).table
    }

    /// `None` if there is nothing to do for the topic, or it cannot be done now.
    pub(crate) fn assignment(
        &self,
        topology: &Topology,
        location: &Location,
        topic: &Topic,
    ) -> Option<Assignment> {
        let (table, config) = (topic.table.as_ref()?, self.config(topic));
        let name = config.name_for(&topic.name);
        let TableConfig { retention, snapshot_retention, rebuild, .. } = config;
        let definition = definition(config).filter(|_| table.following_since_ms > 0);
        let is_renamed =
            !table.progress.catalog.is_empty() && *table.progress.catalog_name != *name;
        // A table that is off must be compared with its topic before retention deletes the evidence.
        let may_differ = !location.has(topology, topic)
            || topic.partitions.iter().any(|partition| partition.unclean_epoch >= 0);
        let has_work = definition.is_some()
            || (table.exists() && (is_renamed || may_differ || retention.is_some()));
        let can_work = *table.name == *name
            && topic.partitions.len() <= PARTITIONS_MAX
            && topology.tier_store_id != Uuid::ZERO
            && !is_store_moving(topology)
// Its schemas come back after its topics.
&& topology.tenant(&topic.tenant).is_none_or(|tenant| tenant.restore.is_none());
        (has_work && can_work).then(|| Assignment {
            cluster_id: topology.cluster_id.to_string(),
            topic_id: topic.id.to_string(),
            tenant: topic.tenant.to_string(),
            topic: topic.name.to_string(),
            partitions: topic.partitions.len(),
            history: history(topology, topic),
            generation: table.generation,
            namespace: namespace("", &topic.tenant),
            rejected_name: format!("{name}{REJECTED_SUFFIX}"),
            name,
            store: location.store.clone(),
            prefix: location.prefix(topology, topic),
            location: location.url(topology, topic),
            retention,
            snapshot_retention,
            rebuilds_exactly: rebuild != TableRebuild::Lossy,
            forgotten_ends: table.forgotten_ends.clone(),
            copies_states: self.external_catalog().is_some(),
            definition,
        })
    }
}

/// Changes with every restore, undelete and unclean election.
fn history(topology: &Topology, topic: &Topic) -> String {
    let life = topic.partitions.iter().map(|of| of.leader_epoch / EPOCHS_PER_LIFE).max();
    let unclean = topic.unclean_epochs();
    format!("{}/{}/{}/{unclean}", topology.tier_store_id, life.unwrap_or(0), topic.created_index)
}

/// Changes with each config that an existing table can refuse. It is never 0.
pub(crate) fn configs_checksum(config: &TableConfig) -> i32 {
    let configs = json!([
        [config.mode == Some(TableMode::Raw), config.is_upsert, config.is_debezium],
        [config.has_topic_keys, config.decodes_keys, config.has_mixed_keys],
        [config.ignored_fields, config.renamed_fields, config.orders_by_time],
    ]);
    crc32c(configs.to_string().as_bytes()).max(1).cast_signed()
}

fn definition(config: TableConfig) -> Option<Definition> {
    Some(Definition {
        mode: match config.mode? {
            TableMode::Raw => Mode::Raw,
            TableMode::Schema => Mode::Schema,
            TableMode::Latest => Mode::Latest { subject: config.subject, message: config.message },
        },
        is_upsert: config.is_upsert,
        has_topic_keys: config.has_topic_keys,
        allows_repeated_keys: config.allows_repeated_keys,
        writes_deletes: config.writes_deletes,
        ignored_fields: config.ignored_fields,
        renamed_fields: config.renamed_fields,
        has_mixed_keys: config.has_mixed_keys,
        orders_by_time: config.orders_by_time,
        is_debezium: config.is_debezium,
        decodes_keys: config.decodes_keys,
        times_as_text: config.times_as_text,
        partition_by: config.partition_by.into_iter().map(|of| (of.transform, of.column)).collect(),
        commit_interval: config.commit_interval,
    })
}
