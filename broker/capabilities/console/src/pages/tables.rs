//! The Iceberg tables of topics: how fresh and large they are, and their columns.

use maud::{Markup, html};
use strandline_admin::units::{duration, size};
use strandline_admin_api::Code;
use strandline_admin_api::types::{GetTable, ListTables, Table, TableState};

use crate::context::Context;
use crate::error::Result;
use crate::html::format::{clip, count, or_unknown};
use crate::html::layout::Page;
use crate::html::table::table;
use crate::html::widgets::{badge, empty, figures, live, notice, topic_link};
use crate::html::{paging, url};

/// The bytes of a column's type, which has those of all its members.
const TYPE_BYTES_MAX: usize = 1_000;

pub(super) async fn list(cx: &Context<'_>) -> Result<Page> {
    let (tables, hint) = match cx.api().all(ListTables::default()).await {
        Err(problem) if problem.code == Code::NoStore => {
            (Vec::new(), "Tables need a cluster that writes to an object store.")
        }
        tables => (
            tables?,
            "Set table.mode on a topic to query its records with SQL, as an Iceberg table.",
        ),
    };
    let (shown, pager) = paging::page(cx, &tables, |of| 3 * of.topic.len() + of.name.len())?;
    let rows = shown.iter().map(|of| {
        html! {
            th scope="row" { a href=(url("/console/table", &[("topic", &of.topic)])) { (of.namespace) "." (of.name) } }
            td { (of.topic) }
            td { (state(of)) }
            td.n { (or_unknown(of.lag_seconds, |seconds| duration(seconds as f64))) }
            td.n { (count(of.rows)) }
            td.n { (size(of.bytes as f64)) }
            td.n { (count(of.rejected_rows)) }
        }
    });
    let columns = ["Table", "~Topic", "State", "#Lag", "#Rows", "#~Size", "#~Rejected"];
    let body = live(html! {
        @if tables.is_empty() { (empty("No tables", hint)) } @else { (table("Tables", &columns, rows)) (pager) }
    });
    Ok(Page::new("Tables", body).command(cx.admin_command("table list")))
}

pub(super) async fn describe(cx: &Context<'_>) -> Result<Page> {
    let topic = cx.required("topic")?;
    let details = cx.api().call(GetTable { topic: topic.to_owned() }).await?;
    let (of, columns) = (&details.table, details.columns.as_deref().unwrap_or_default());
    let name = format!("{}.{}", of.namespace, of.name);
    let (shown, pager) =
        paging::page(cx, columns, |of| of.name.len() + of.r#type.len().min(TYPE_BYTES_MAX))?;
    let rows = shown.iter().map(|of| html! { th scope="row" { (of.name) } td { code { (clip(&of.r#type, TYPE_BYTES_MAX)) } } });
    let body = live(html! {
        @if let Some(problem) = &of.problem { (notice(if of.state == TableState::Blocked { "bad" } else { "warn" }, problem)) }
        (figures([
            ("State", state(of)),
            ("Rows", html! { (count(of.rows)) }),
            ("Size", html! { (size(of.bytes as f64)) }),
            ("Files", html! { (count(of.files)) }),
            ("Rejected records", html! { (count(of.rejected_rows)) }),
        ]))
        p { "Topic " (topic_link(&of.topic)) ", mode " (of.mode) @if of.upsert { ", one row per key" } ". Lag: " (details.freshness(duration)) "." }
        @if of.rejected_rows > 0 {
            p { "To see why records were rejected: " code { "SELECT reason, count(*) FROM " (name) "_rejected GROUP BY reason" } }
        }
        @if of.skipped_offsets > 0 { (notice("warn", format!("{} offsets were deleted before the table had read them.", count(of.skipped_offsets)))) }
        @for text in &of.notes { (notice("plain", text)) }
        h2 { "Columns" }
        @if columns.is_empty() { p.muted { "The table has no commit yet, or the object store does not respond." } }
        @else { (table("Columns", &["Name", "Type"], rows)) (pager) }
    });
    let command = cx.admin_command("table describe").argument(topic);
    Ok(Page::new(&name, body).below("Tables", "/console/tables").command(command))
}

fn state(of: &Table) -> Markup {
    let tone = match of.state {
        TableState::Following => "good",
        TableState::Backfilling | TableState::Off => "plain",
        TableState::Behind => "warn",
        TableState::Blocked => "bad",
    };
    badge(tone, of.state.word())
}
