//! Where the metadata of tables is created and committed.

use anyhow::Result;
use iceberg::spec::{MAIN_BRANCH, Schema, TableMetadata, TableMetadataBuildResult};
use iceberg::{TableRequirement, TableUpdate};
use serde_json::{Value, json};
use strandline_table_protocol::Assignment;

use crate::directory::{Directory, METADATA_SUFFIX};
use crate::rest_catalog::RestCatalog;
use crate::table::Table;

/// The properties that say whose table it is.
pub(crate) const CLUSTER: &str = "strandline.cluster";
pub(crate) const TOPIC: &str = "strandline.topic";

#[derive(Debug, Clone, Copy)]
pub(crate) struct Catalog<'a> {
    /// `None` for the built-in catalog. Its commits only write a file, and count once the broker has
    /// the file's URL in the metadata.
    pub(crate) external: Option<&'a RestCatalog>,
    pub(crate) assignment: &'a Assignment,
}

impl Catalog<'_> {
    /// A table without a snapshot.
    pub(crate) async fn create(
        self,
        directory: Directory,
        name: &str,
        schema: &Schema,
    ) -> Result<Table> {
        let properties = json!({
            CLUSTER: self.assignment.cluster_id,
            TOPIC: self.assignment.topic_id,
            "write.metadata.previous-versions-max": "10",
            "write.metadata.delete-after-commit.enabled": "true",
        });
        if let Some(external) = self.external {
            // Lakekeeper creates tables only in empty folders.
            let location = match directory.list("").await?.is_empty() {
                true => directory.url().to_owned(),
                false => format!("{}/{:016x}", directory.url(), rand::random::<u64>()),
            };
            let table = json!({"name": name, "location": location, "schema": schema, "stage-create": false, "properties": properties});
            let (url, metadata) = external.create(&self.assignment.namespace, &table).await?;
            return Table::load(directory, name, Some(url), metadata).await;
        }
        // The library's builder would read this machine's clock, which may be wrong.
        let metadata = json!({
            "format-version": 2,
            "table-uuid": uuid::Builder::from_random_bytes(rand::random()).into_uuid().to_string(),
            "location": directory.url(),
            "last-sequence-number": 0,
            "last-updated-ms": 0,
            "last-column-id": schema.highest_field_id(),
            "schemas": [schema],
            "current-schema-id": schema.schema_id(),
            "partition-specs": [{"spec-id": 0, "fields": []}],
            "default-spec-id": 0,
            "last-partition-id": 999,
            "sort-orders": [{"order-id": 0, "fields": []}],
            "default-sort-order-id": 0,
            "properties": properties,
        });
        Table::load(directory, name, None, serde_json::from_value(metadata)?).await
    }

    /// Returns the URL and the content of the new metadata file.
    pub(crate) async fn commit(
        self,
        table: &Table,
        next: TableMetadataBuildResult,
        number: i64,
    ) -> Result<(String, TableMetadata)> {
        let Some(external) = self.external else {
            let url = table.directory.new_file("metadata", number, METADATA_SUFFIX);
            table.directory.put(&url, serde_json::to_vec(&next.metadata)?.into()).await?;
            return Ok((url, next.metadata));
        };
        let request = commit_request(&table.metadata, next);
        external.commit(&self.assignment.namespace, &table.name, &request).await
    }
}

/// Catalogs are tested with Iceberg's Java client, so the request has the form that it sends.
fn commit_request(base: &TableMetadata, next: TableMetadataBuildResult) -> Value {
    let requirements = [
        TableRequirement::UuidMatch { uuid: base.uuid() },
        TableRequirement::RefSnapshotIdMatch {
            r#ref: MAIN_BRANCH.to_owned(),
            snapshot_id: base.current_snapshot_id(),
        },
        TableRequirement::CurrentSchemaIdMatch { current_schema_id: base.current_schema_id() },
        TableRequirement::LastAssignedFieldIdMatch {
            last_assigned_field_id: base.last_column_id(),
        },
        TableRequirement::DefaultSpecIdMatch { default_spec_id: base.default_partition_spec_id() },
        TableRequirement::LastAssignedPartitionIdMatch {
            last_assigned_partition_id: base.last_partition_id(),
        },
    ];
    let updates = next.changes.into_iter().flat_map(|update| match update {
        // Catalogs before 1.9 remove only one snapshot per update.
        TableUpdate::RemoveSnapshots { snapshot_ids } => {
            let single = |id| json!(TableUpdate::RemoveSnapshots { snapshot_ids: vec![id] });
            snapshot_ids.into_iter().map(single).collect()
        }
        TableUpdate::AddSchema { schema } => {
            let last_id = next.metadata.last_column_id();
            vec![json!({"action": "add-schema", "schema": schema, "last-column-id": last_id})]
        }
        other => vec![json!(other)],
    });
    json!({"requirements": requirements, "updates": updates.collect::<Vec<_>>()})
}
