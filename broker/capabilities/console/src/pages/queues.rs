//! Queues, with their partitions and dead letters.

use futures::FutureExt as _;
use futures::future::BoxFuture;
use maud::{Markup, html};
use strandline_admin::units::duration;
use strandline_admin_api::types::{
    ExplainGroup, GetGroup, GetQueue, ListDeadLetters, ListQueues, Queue, QueueCounts,
};
use strandline_security::{Operation, Resource};

use super::queue_actions::Action;
use crate::context::Context;
use crate::error::Result;
use crate::html::format::{clip, count, or_unknown, time};
use crate::html::layout::Page;
use crate::html::table::table;
use crate::html::widgets::{badge, empty, figures, live, name, notice, topic_link};
use crate::html::{paging, url};

pub(super) const LIST: &str = "/console/queues";

const COUNTS: [&str; 5] = ["#Waiting", "#In flight", "#Delayed", "#Redeliveries", "#Oldest"];

/// The most partitions and dead letters on a page, and the bytes of a key or value.
const LISTED_MAX: usize = 100;
const SHOWN_BYTES: usize = 200;

pub(super) fn address(path: &str, queue: &str) -> String {
    url(&format!("/console/queue{path}"), &[("queue", queue)])
}

fn age(counts: &QueueCounts) -> String {
    or_unknown(counts.oldest_age_ms, |ms| duration(ms as f64 / 1e3))
}

fn cells(counts: &QueueCounts) -> Markup {
    html! {
        td.n { (or_unknown(counts.waiting, count)) } td.n { (count(counts.in_flight)) } td.n { (count(counts.delayed)) }
        td.n { (count(counts.redeliveries)) } td.n { (age(counts)) }
    }
}

/// `None` if the path is no page of queues.
pub(super) fn page<'a>(cx: &'a Context<'_>) -> Option<BoxFuture<'a, Result<Page>>> {
    Some(match cx.path {
        LIST => list(cx).boxed(),
        "/console/queue" => describe(cx).boxed(),
        "/console/queue/dead-letters" => dead_letters(cx).boxed(),
        path => Action::at(path)?.page(cx).boxed(),
    })
}

async fn list(cx: &Context<'_>) -> Result<Page> {
    let all = cx.api().all(ListQueues::default()).await?;
    let (shown, pager) = paging::page(cx, &all, |it| 4 * it.queue.len())?;
    let rows = shown.iter().map(|it| html! {
        th scope="row" { a href=(address("", &it.queue)) { (name(&it.queue)) } }
        td { (badge(if it.is_paused { "warn" } else { "plain" }, it.state())) } td.n { (count(it.workers)) }
        (cells(&it.counts)) td.n { (or_unknown(it.all_dead(), count)) }
    });
    let columns = [&["Queue", "State", "#Workers"][..], &COUNTS, &["#Dead"]].concat();
    let body = html! {
        @if all.is_empty() { (empty("No queues", "A queue gives each record of a topic to one of many workers.")) }
        @else { (table("Queues", &columns, rows)) (pager) }
    };
    Ok(Page::new("Queues", live(body))
        .action(true, "Create queue", "/console/queue/create")
        .command(cx.admin_command("queue list")))
}

async fn describe(cx: &Context<'_>) -> Result<Page> {
    let (queue, api) = (cx.required("queue")?, cx.api());
    let Queue { summary, mut partitions, configs } =
        api.call(GetQueue { queue: queue.to_owned() }).await?;
    // A queue that has only configs is no group yet.
    let (workers, findings) = match partitions.is_empty() {
        true => Default::default(),
        false => (
            api.call(GetGroup { group: queue.to_owned() }).await?.members,
            api.call(ExplainGroup { group: queue.to_owned() }).await?.findings,
        ),
    };
    let (may_repair, may_configure) = (
        cx.may(Operation::Read, Resource::group(queue)),
        cx.may(Operation::AlterConfigs, Resource::group(queue)),
    );
    let is_cut = partitions.len() > LISTED_MAX;
    partitions.sort_by_key(|it| std::cmp::Reverse(it.counts.oldest_age_ms.filter(|_| is_cut)));
    let rows = partitions.iter().take(LISTED_MAX).map(|it| {
        let (partition, offset) = (it.partition.to_string(), it.offset.to_string());
        let link = |verb| url(&format!("/console/queue/{verb}"), &[("queue", queue), ("topic", &it.topic), ("partition", &partition), ("offset", &offset)]);
        html! {
            th scope="row" { (topic_link(&it.topic)) } td.n { (partition) } td.n { (count(it.offset)) } (cells(&it.counts))
            td.links { @if may_repair && it.counts.oldest_age_ms != Some(0) { a href=(link("retry")) { "Retry" } " " a href=(link("skip")) { "Skip" } } }
        }
    });
    let counts = &summary.counts;
    let body = html! {
        @for finding in &findings { (notice("warn", html! { (finding.message) " " (finding.advice) })) }
        (figures([
            ("Waiting", html! { (or_unknown(counts.waiting, count)) }), ("In flight", html! { (count(counts.in_flight)) }),
            ("Delayed", html! { (count(counts.delayed)) }), ("Dead", html! { (or_unknown(summary.all_dead(), count)) }), ("Oldest", html! { (age(counts)) }),
        ]))
        @if !partitions.is_empty() { h2 { "Partitions" } (table("Partitions", &[&["Topic", "#Partition", "#Oldest offset"][..], &COUNTS, &["Actions"]].concat(), rows)) }
        @if is_cut { p.muted { "These are the " (LISTED_MAX) " partitions with the oldest records." } }
        h2 { "Kafka workers" }
        @if workers.is_empty() { p.muted { "None. Workers that use HTTP are not listed." } }
        @else { (table("Workers", &["Client", "Host", "#Partitions"], workers.iter().map(|it| html! {
            th scope="row" { (name(&it.client)) } td { (it.host) } td.n { (count(it.assignment.values().flatten().count())) }
        }))) }
        @if !configs.is_empty() { h2 { "Configs" } (table("Configs", &["Name", "Value"], configs.iter().map(|(name, value)| html! { th scope="row" { (name) } td { (value) } }))) }
    };
    let (switch, path) =
        if summary.is_paused { ("Resume", "/resume") } else { ("Pause", "/pause") };
    Ok(Page::new(queue, live(body))
        .below("Queues", LIST)
        .action(
            may_repair && summary.dead.is_some(),
            "Dead letters",
            &address("/dead-letters", queue),
        )
        .action(may_configure, switch, &address(path, queue))
        .action(may_configure, "Change configs", &address("/alter", queue))
        .action(
            may_configure && cx.may(Operation::Delete, Resource::group(queue)),
            "Delete",
            &address("/delete", queue),
        )
        .command(cx.admin_command("queue describe").argument(queue)))
}

async fn dead_letters(cx: &Context<'_>) -> Result<Page> {
    let (queue, after) = (cx.required("queue")?, cx.required("after").ok().map(str::to_owned));
    let limit = strandline_admin_api::Limit(LISTED_MAX);
    let page = cx.api().call(ListDeadLetters { queue: queue.to_owned(), after, limit }).await?;
    let text = |text: &Option<String>| or_unknown(text.as_ref(), |text| clip(text, SHOWN_BYTES));
    let rows = page.items.iter().map(|it| html! {
        th scope="row" { (it.id) } td { (time(it.record.timestamp_ms)) } td { (clip(&it.record.topic, SHOWN_BYTES)) "-" (it.record.partition) } td.n { (count(it.record.offset)) }
        td.n { (it.deliveries) } td { (text(&it.record.key)) } td { (text(&it.record.value)) }
        td.links { a href=(url("/console/queue/put-back", &[("queue", queue), ("id", &it.id)])) { "Put back" } }
    });
    let body = html! {
        @if page.items.is_empty() { (empty("No dead letters", "Records that the queue gives up appear here.")) }
        @else { (table("Dead letters", &["Id", "Given up", "From", "#Offset", "#Deliveries", "Key", "Value", "Actions"], rows)) }
        @if let Some(next) = &page.next { p { a href=(cx.url_with(&[("after", next)])) { "Next page" } } }
    };
    Ok(Page::new("Dead letters", body)
        .below(queue, &address("", queue))
        .action(!page.items.is_empty(), "Put back all", &address("/put-back", queue))
        .command(cx.admin_command("queue dead-letters").argument(queue)))
}
