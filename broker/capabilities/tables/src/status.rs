//! The state of tables for the admin API and for metrics.

use bytes::Bytes;
use object_store::ObjectStoreExt as _;
use object_store::path::Path;
use serde_json::Value;

use strandline_admin_api::types::{Table, TableColumn, TableState};
use strandline_admin_api::{Code, Result};
use strandline_metadata::records::TableStateRecord;
use strandline_metadata::{Topic, Topology};
use strandline_metrics::{MetricsSource, Sample};
use strandline_settings::topic_settings::TABLE_MODE;

use crate::Tables;
use crate::assignments::{PARTITIONS_MAX, configs_checksum};
use crate::tables::{is_store_moving, label, namespace};

/// How much later than two commit intervals a table may be before it counts as behind.
const LATE_AFTER_SECONDS: u64 = 300;

const COMPACTION_WAITS: &str = "the topic's new records are not compacted until the table reads \
    them, or you set table.upsert.rebuild=lossy";

impl Tables {
    /// The table of a topic for a user of the tenant `viewer`; `None` if there is none.
    pub fn describe(&self, topology: &Topology, viewer: &str, topic: &Topic) -> Option<Table> {
        let is_on = topic.wants_table();
        (is_on || topic.table.as_ref().is_some_and(|table| table.exists())).then_some(())?;
        let (table, config) = (topic.table.clone().unwrap_or_default(), self.config(topic));
        let (wanted, progress) = (config.name_for(&topic.name), &table.progress);
        let age_ms = self.parts.metadata.cluster_now_ms() - table.current_at_ms();
        let lag_seconds =
            (is_on && table.following_since_ms > 0).then_some(age_ms.max(0).unsigned_abs() / 1_000);
        let problem = self.problem(topology, topic, &table, &wanted);
        let late_after = 2 * config.commit_interval.as_secs() + LATE_AFTER_SECONDS;
        let state = match &problem {
            Some((_, true)) => TableState::Blocked,
            Some((_, false)) => TableState::Behind,
            None if !is_on => TableState::Off,
            None if table.complete_ms < table.following_since_ms.max(1) => TableState::Backfilling,
            None if lag_seconds > Some(late_after) => TableState::Behind,
            None => TableState::Following,
        };
        let mut notes: Vec<_> = progress.notes.iter().map(ToString::to_string).collect();
        if self.delays_compaction(topic) && matches!(state, TableState::Off | TableState::Blocked) {
            notes.push(COMPACTION_WAITS.to_owned());
        }
        Some(Table {
            topic: label(viewer, topic),
            namespace: namespace(
                if progress.catalog.is_empty() { viewer } else { "" },
                &topic.tenant,
            ),
            name: if table.name.is_empty() { wanted } else { table.name.to_string() },
            mode: topic.configs.get(TABLE_MODE.name).map_or("none", |mode| mode).to_owned(),
            upsert: if table.exists() { progress.is_upsert } else { config.is_upsert },
            state,
            problem: problem.map(|(text, _)| text),
            complete_ms: Some(table.complete_ms).filter(|ms| *ms > 0),
            lag_seconds,
            committed_ms: (!progress.rows.metadata.is_empty()).then_some(progress.committed_ms),
            rows: progress.rows.rows,
            bytes: progress.rows.bytes,
            files: progress.rows.files,
            rejected_rows: progress.rejected.rows,
            skipped_offsets: progress.skipped,
            differences: progress
                .differences
                .iter()
                .filter(|_| progress.differed_commit > table.acknowledged_commit)
                .map(ToString::to_string)
                .collect(),
            notes,
        })
    }

    /// Whether the topic is compacted only as far as its table has read it.
    pub(crate) fn delays_compaction(&self, topic: &Topic) -> bool {
        let config = self.config(topic);
        config.delays_compaction(topic.table_has_decoded())
            && (config.is_upsert
                || topic.table.as_ref().is_some_and(|table| table.progress.is_upsert))
    }

    /// A text, and whether the problem lasts until somebody acts.
    fn problem(
        &self,
        topology: &Topology,
        topic: &Topic,
        table: &TableStateRecord,
        wanted: &str,
    ) -> Option<(String, bool)> {
        let has_new_configs = || match (table.progress.accepted_configs, self.config(topic)) {
            (0, config) => table.progress.is_upsert != config.is_upsert,
            (accepted, config) => accepted != configs_checksum(&config),
        };
        Some(if *table.name != *wanted && topology.table_name_owner(topic, wanted).is_some() {
            (
                format!("another topic has a table named {wanted}; set table.name to a free name"),
                true,
            )
        } else if topic.partitions.len() > PARTITIONS_MAX {
            (format!("a table supports topics with up to {PARTITIONS_MAX} partitions"), true)
        } else if is_store_moving(topology) {
            ("the table waits for the end of `strandline tier move`".to_owned(), false)
        } else if !table.problem.is_empty() {
            (table.problem.to_string(), table.is_blocked)
        } else if table.exists() && topic.wants_table() && has_new_configs() {
            ("the table is being checked after a change of its configs".to_owned(), false)
        } else if table.exists() && !self.is_readable(topology, topic) {
            ("the table is being checked after a restore or a move of the store".to_owned(), false)
        } else {
            return None;
        })
    }

    /// Whether the stored metadata file is one that engines may get.
    pub fn is_readable(&self, topology: &Topology, topic: &Topic) -> bool {
        topic.table.as_ref().is_some_and(|table| table.exists())
            && self.location().is_ok_and(|location| location.has(topology, topic))
    }

    /// The content of a metadata file of a topic's tables.
    pub(crate) async fn read_metadata(&self, topic: &Topic, url: &str) -> Result<Bytes> {
        let prefix = self.location()?.prefix(&self.parts.metadata.topology(), topic);
        let key = url.rfind(&prefix).and_then(|start| Path::parse(&url[start..]).ok());
        let key =
            key.ok_or_else(|| Code::Unavailable.because(format!("{url} is not in the store")))?;
        let read = async { self.parts.tier.backup().store().get(&key).await?.bytes().await };
        read.await.map_err(|error| Code::Unavailable.because(format!("cannot read {url}: {error}")))
    }

    /// `None` if the table does not exist, or its metadata file cannot be read.
    pub async fn columns(&self, topic: &Topic) -> Option<Vec<TableColumn>> {
        let url = &topic.table.as_ref().filter(|table| table.exists())?.progress.rows.metadata;
        let metadata: Value =
            serde_json::from_slice(&self.read_metadata(topic, url).await.ok()?).ok()?;
        let mut schemas = metadata["schemas"].as_array()?.iter();
        Some(columns(schemas.find(|schema| schema["schema-id"] == metadata["current-schema-id"])?))
    }
}

fn columns(of_struct: &Value) -> Vec<TableColumn> {
    let column = |field: &Value| TableColumn {
        name: field["name"].as_str().unwrap_or_default().to_owned(),
        r#type: type_name(&field["type"]),
    };
    of_struct["fields"].as_array().into_iter().flatten().map(column).collect()
}

fn type_name(of: &Value) -> String {
    match (of.as_str(), of["type"].as_str()) {
        (Some(primitive), _) => primitive.to_owned(),
        (_, Some("list")) => format!("list<{}>", type_name(&of["element"])),
        (_, Some("map")) => format!("map<{}, {}>", type_name(&of["key"]), type_name(&of["value"])),
        _ => {
            let members = columns(of).into_iter().map(|of| format!("{}: {}", of.name, of.r#type));
            format!("struct<{}>", members.collect::<Vec<_>>().join(", "))
        }
    }
}

/// Each table is reported by the broker that has it written.
impl MetricsSource for Tables {
    fn read(&self, samples: &mut Vec<Sample>) {
        let topology = self.parts.metadata.topology();
        for table in self.owned(&topology).filter_map(|topic| self.describe(&topology, "", topic)) {
            let lag = table.lag_seconds.map(|seconds| ("table_lag_seconds", seconds.cast_signed()));
            let values = [
                ("table_blocked", (table.state == TableState::Blocked).into()),
                ("table_rows", table.rows),
                ("table_bytes", table.bytes),
                ("table_rejected_rows", table.rejected_rows),
                ("table_skipped_offsets", table.skipped_offsets),
            ];
            let values = values.into_iter().chain(lag);
            samples.extend(
                values.map(|(name, value)| Sample::labelled(name, &table.topic, value as f64)),
            );
        }
    }
}
