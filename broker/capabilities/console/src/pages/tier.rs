//! The object store: what it costs, its objects, and the restore points.

use maud::{Markup, html};
use strandline_admin_api::Limit;
use strandline_admin_api::types::{CreateRestorePoint, ListCosts, ListObjects, ListRestorePoints};
use strandline_security::Operation;

use crate::command::Command;
use crate::context::Context;
use crate::done::Done;
use crate::error::Result;
use crate::html::form::{filter, form, input};
use crate::html::format::{count, date, size};
use crate::html::layout::Page;
use crate::html::paging;
use crate::html::paging::ROWS_MAX;
use crate::html::table::table;
use crate::html::widgets::{empty, figures, tabs};

fn tabbed(cx: &Context<'_>, body: &Markup, command: Command) -> Page {
    let all = [
        ("Cost", "/console/tier"),
        ("Objects", "/console/tier/objects"),
        ("Restore points", "/console/tier/restore-points"),
    ];
    let all = all.map(|(text, path)| (text, path.to_owned(), path == cx.path));
    Page::new("Tier", html! { (tabs("Tier", all)) (body) }).command(command)
}

/// The page of a broker that has no object store.
fn without_store(cx: &Context<'_>) -> Result<Option<Page>> {
    cx.require_operator(Operation::Describe)?;
    let next = "Set tier.url to a bucket or a directory. History then moves there, and the cluster can be restored from it.";
    Ok(cx
        .console
        .options
        .usages
        .tier
        .is_none()
        .then(|| Page::new("Tier", empty("No object store", next))))
}

fn money(sum: f64) -> String {
    format!("{:.*}", if sum < 1.0 { 4 } else { 2 }, sum.abs())
}

pub(super) async fn cost(cx: &Context<'_>) -> Result<Page> {
    if let Some(page) = without_store(cx)? {
        return Ok(page);
    }
    let mut topics = cx.api().all(ListCosts::default()).await?;
    topics.sort_by_key(|topic| std::cmp::Reverse(topic.bytes));
    let (shown, pager) = paging::page(cx, &topics, |topic| topic.topic.len())?;
    let rows = shown.iter().map(|topic| html! {
        th scope="row" { (topic.topic) } td.n { (count(topic.objects)) } td.n { (size(topic.bytes as f64)) } td.n { (size(topic.bytes_per_month as f64)) }
        td.n { (money(topic.storage)) } td.n { (money(topic.requests)) }
    });
    let total = topics.iter().map(|topic| topic.storage + topic.requests);
    let body = html! {
        @if topics.is_empty() { (empty("Nothing is uploaded yet", "A segment is uploaded when it reaches segment.bytes or segment.ms.")) }
        @else {
            (figures([
                ("Stored by topics, compressed", html! { (size(topics.iter().map(|topic| topic.bytes as f64).sum())) }),
                ("Segments", html! { (count(topics.iter().map(|topic| topic.objects).sum::<u64>())) }),
                ("Cost per month", html! { (money(total.sum())) }),
            ]))
            (table("Cost by topic", &["Topic", "#Segments", "#Stored", "#Written per month", "#Storage per month", "#Requests per month"], rows)) (pager)
            p.muted { "Prices and currency come from tier.price.storage, tier.price.put and \
                 tier.price.get. The command strandline tier cost also counts tails, old versions \
                 and storage classes, for which it lists the whole bucket." }
        }
    };
    Ok(tabbed(cx, &body, cx.admin_command("tier cost")))
}

pub(super) async fn objects(cx: &Context<'_>) -> Result<Page> {
    if let Some(page) = without_store(cx)? {
        return Ok(page);
    }
    let (topic, from) = (cx.text("topic"), cx.number::<u32>("from")?.unwrap_or(0) as usize);
    let only = (!topic.is_empty()).then(|| topic.to_owned());
    let mut request = ListObjects { topic: only, ..Default::default() };
    let (mut objects, mut skipped, end) = (Vec::new(), 0, from + ROWS_MAX + 1);
    while skipped + objects.len() < end {
        request.limit = Limit((end - skipped - objects.len()).min(Limit::MAX.0));
        let page = cx.api().call(request.clone()).await?;
        let skip = (from - skipped).min(page.items.len());
        objects.extend(page.items.into_iter().skip(skip));
        (skipped, request.after) = (skipped + skip, page.next);
        if request.after.is_none() {
            break;
        }
    }
    let rows = objects.iter().map(|of| html! {
        th scope="row" { (of.topic) } td.n { (of.partition) } td { (of.used_as.word()) } td.n { (count(of.start)) } td.n { (count(of.end)) }
        td.n { (size(of.bytes as f64)) } td.value { code { (of.key) } }
    });
    let mut rows: Vec<_> = rows.collect();
    let pager =
        paging::links(cx, from..from + rows.len().min(ROWS_MAX), None, rows.len() > ROWS_MAX);
    rows.truncate(ROWS_MAX);
    let body = html! {
        (filter(cx, &[], input(cx, "topic", "Topic", ""), "Filter"))
        @if rows.is_empty() { (empty("No objects", "A segment is uploaded when it reaches segment.bytes or segment.ms.")) }
        @else { (table("Objects", &["Topic", "#Partition", "Use", "#Start", "#End", "#Size", "Key"], rows)) (pager) }
    };
    let command = cx.admin_command("tier objects");
    Ok(tabbed(cx, &body, if topic.is_empty() { command } else { command.argument(topic) }))
}

pub(super) async fn restore_points(cx: &Context<'_>) -> Result<Page> {
    if let Some(page) = without_store(cx)? {
        return Ok(page);
    }
    let mut points = cx.api().all(ListRestorePoints::default()).await?;
    points.sort_by(|one, other| other.time.cmp(&one.time));
    let (shown, pager) = paging::page(cx, &points, |_| 0)?;
    let rows = shown.iter().map(|point| html! { th scope="row" { (date(&point.time)) } td.n { (count(point.metadata_index)) } td.n { (size(point.bytes as f64)) } });
    let body = html! {
        @if cx.may_operate(Operation::Alter) {
            (form(cx, &[], html! { p { "With strandline cluster restore, you can restore the cluster to its state at any \
                 of these times." } }, "Make a restore point now"))
        }
        @if points.is_empty() { (empty("No restore points yet", "The cluster creates restore points automatically whenever something has changed.")) }
        @else { (table("Restore points", &["Time", "#Metadata entry", "#Size"], rows)) (pager) }
    };
    Ok(tabbed(cx, &body, cx.admin_command("tier snapshots"))
        .command(cx.admin_command("tier snapshot")))
}

pub(super) async fn take_restore_point(cx: &Context<'_>) -> Result<Done> {
    cx.api().call(CreateRestorePoint {}).await?;
    Ok(Done::new(
        cx.path,
        "Created a restore point. It has the metadata, and the records of all tiered topics.",
        cx.admin_command("tier snapshot"),
    ))
}
