//! The Iceberg tables of topics.

use std::sync::Arc;

use strandline_admin::ends::{Asked, lookup};
use strandline_admin_api::types::{
    AcknowledgeTable, DropTable, GetTable, GetTableCatalog, ListTables, Table, TableCatalog,
    TableDetails, TablePartition, TableState,
};
use strandline_admin_api::{Code, Page, Paged as _, Result};
use strandline_metadata::Topic;
use strandline_security::Tenant;
use strandline_tables::Tables;

use super::erasures::split;
use super::failed;
use crate::http::session::Session;
use strandline_broker::api::Identity;

/// Tables that the status page shows.
const STATUS_LINES_MAX: usize = 5;

impl Session {
    pub(in crate::http) fn tables(&self) -> Result<&Tables> {
        // Tables are data of applications, for which `admin.anonymous` does not count.
        self.visitor.identity()?;
        self.serving()?.tables.as_ref().ok_or_else(|| {
            Code::NoStore.because(match self.process.is_read_only {
                true => "a read-only replica has no tables; ask the original cluster",
                false => "tables need an object store: set tier.url on the brokers",
            })
        })
    }
}

pub(super) async fn list(cx: &Session, request: ListTables) -> Result<Page<Table>> {
    let tables = cx.tables()?;
    cx.current_metadata().await?;
    Ok(request.page(visible(cx, tables)?, |table| table.topic.clone()))
}

pub(super) async fn get(cx: &Session, request: GetTable) -> Result<TableDetails> {
    let (topic, table) = find(cx, &request.topic).await?;
    let (tables, numbers) = (cx.tables()?, (0..).take(topic.partitions.len()));
    let identity = Identity::Broker { tenant: Tenant::new(&topic.tenant) };
    let kafka = cx.serving()?.forwarding.client(identity).await.map_err(failed)?;
    let ask = |asked| {
        let all = numbers.clone().map(|partition| (&*topic.name, partition, asked));
        lookup(&kafka, all.collect::<Vec<_>>())
    };
    // In this order, records that arrive in between do not look like an open transaction.
    let ends = ask(Asked::End).await.map_err(failed)?;
    let stable = ask(Asked::LastStable).await.map_err(failed)?;
    let partitions = numbers.map(|partition| {
        let key = (topic.name.to_string(), partition);
        let offsets = ends.get(&key).zip(stable.get(&key));
        TablePartition {
            partition,
            table_end: topic.table_end(partition),
            topic_end: offsets.map(|(_, stable)| *stable),
            unstable: offsets.map_or(0, |(end, stable)| (end - stable).max(0)),
        }
    });
    let state = topic.table.as_ref().filter(|state| state.exists());
    Ok(TableDetails {
        table,
        metadata_location: state.map(|state| state.progress.rows.metadata.to_string()),
        partitions: partitions.collect(),
        columns: tables.columns(&topic).await,
    })
}

pub(super) async fn drop(cx: &Session, request: DropTable) -> Result<()> {
    let (topic, _) = find(cx, &request.topic).await?;
    cx.tables()?.drop_table(topic.id, request.dry_run == Some(true)).await
}

pub(super) async fn acknowledge(cx: &Session, request: AcknowledgeTable) -> Result<()> {
    let (topic, _) = find(cx, &request.topic).await?;
    cx.tables()?.acknowledge(topic.id).await
}

pub(super) async fn catalog(cx: &Session, _: GetTableCatalog) -> Result<TableCatalog> {
    let (tables, own) = (cx.tables()?, cx.visitor.tenant());
    // The name of the bucket is none of the business of a tenant that does not use it.
    if !own.is_none() && visible(cx, tables)?.is_empty() {
        return Err(Code::Conflict.because("no topic has a table yet; set table.mode on one"));
    }
    tables.catalog_info(own.name())
}

/// The tables that need the operator, for the status page.
pub(super) fn problems(cx: &Session) -> Vec<String> {
    let mut late = cx.tables().and_then(|tables| visible(cx, tables)).unwrap_or_default();
    late.retain(|table| matches!(table.state, TableState::Blocked | TableState::Behind));
    late.sort_by(|one, other| one.topic.cmp(&other.topic));
    let mut lines: Vec<_> = late.iter().take(STATUS_LINES_MAX).map(Table::to_string).collect();
    if let Some(more @ 1..) = late.len().checked_sub(STATUS_LINES_MAX) {
        lines.push(format!("{more} more; see `strandline table list`"));
    }
    lines
}

fn visible(cx: &Session, tables: &Tables) -> Result<Vec<Table>> {
    let (topology, own) = (cx.metadata()?.topology(), cx.visitor.tenant());
    let topics = topology.topics().filter(|topic| own.is_none() || *topic.tenant == *own.name());
    let all = topics.filter_map(|topic| tables.describe(&topology, own.name(), topic));
    Ok(all.filter(|table| cx.visitor.sees(&table.topic)).collect())
}

async fn find(cx: &Session, text: &str) -> Result<(Arc<Topic>, Table)> {
    let (tables, (tenant, name)) = (cx.tables()?, split(cx, text)?);
    let topology = cx.current_metadata().await?.topology();
    let topic = topology.topic_by_name(tenant, name);
    let topic = topic.ok_or_else(|| {
        Code::NotFound.because(format!("there is no topic {text}; see `strandline table list`"))
    })?;
    let table = tables.describe(&topology, cx.visitor.tenant().name(), topic).ok_or_else(|| {
        Code::NotFound.because(format!(
            "the topic {text} has no table; set table.mode on it to raw, schema or latest"
        ))
    })?;
    Ok((Arc::clone(topic), table))
}
