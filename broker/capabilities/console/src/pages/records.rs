//! The records of a topic: one step of a search, and a link to the next one, which the script
//! follows.

use maud::{Markup, html};
use strandline_admin::missing::missing_records;
use strandline_admin::offsets::Target;
use strandline_protocol::messages::metadata_response::MetadataResponseTopic;

use super::export::{EXPORT, RECORDS_MAX};
use super::record::marks;
use super::record_query::{self as query, Coverage, PARAMETERS, PARTITIONS_MAX, STARTS};
use super::reset::format_offsets;
use super::topic::{describe, tabbed};
use crate::context::Context;
use crate::error::{Error, Result};
use crate::html::bytes::nullable;
use crate::html::form::{checkbox, filter, input, select};
use crate::html::format::{count, counted, joined, or_unknown, size, time};
use crate::html::layout::Page;
use crate::html::paging::ROWS_MAX;
use crate::html::table::table;
use crate::html::url;
use crate::html::widgets::{badge, notice};
use crate::search::{Found, Outcome, Search, Step};

const COLUMNS: [&str; 5] = ["Record", "~Time", "Key", "Value", "~#Size"];

pub(super) async fn page(cx: &Context<'_>) -> Result<Page> {
    let topic = describe(cx).await?;
    cx.fill_in("start", query::start(cx));
    let fields = html! {
        (select(cx, "start", "Start", STARTS)) (input(cx, "at", "Offset or time", "120, 1h, or a date"))
        (input(cx, "before", "Before", "1h, or a date"))
        (input(cx, "partition", "Partition", "Empty for all")) (input(cx, "is", "Find by key", "The whole key"))
        div.wide { (input(cx, "where", "Where", "value.total > 100 and value.city ~ ber")) }
        (input(cx, "key", "Key contains", "")) (input(cx, "value", "Value contains", ""))
        (input(cx, "header", "Header", "NAME or NAME=TEXT")) (checkbox(cx, "case", "Ignore case"))
    };
    let form = filter(cx, &["topic"], fields, "Search");
    let (results, is_decoded) = match results(cx, &topic).await {
        Ok(found) => found,
        // The form stays, so that a typo can be corrected.
        Err(error) => return Ok(tabbed(cx, &form).refused(error)),
    };
    let command = match is_decoded {
        true => cx.with_registry(query::command(cx).flag("--decode")),
        false => query::command(cx),
    };
    Ok(tabbed(cx, &html! { (form) (results) }).command(command))
}

/// The records of one step, and whether any of them is shown decoded.
async fn results(cx: &Context<'_>, topic: &MetadataResponseTopic) -> Result<(Markup, bool)> {
    let (search, coverage) = query::search(cx, topic).await?;
    let step = search.step().await?;
    let warnings = range_warnings(cx, &search, &step).await?;
    // The records were fetched by topic name, so check that the topic was not recreated.
    if describe(cx).await?.topic_id != topic.topic_id {
        return Err(Error::not_found("The topic was deleted meanwhile."));
    }
    // The newest committed record of a key is its value, unless another filter hides that record.
    let is_unfiltered =
        ["where", "key", "value", "header", "before"].iter().all(|of| cx.text(of).is_empty());
    let wants_current = is_unfiltered && !cx.text("is").is_empty() && query::start(cx).is_empty();
    let current = step.found.iter().position(|record| record.outcome == Outcome::Visible);
    let current = current.filter(|_| wants_current && cx.text("current").is_empty());
    let rows =
        step.found.iter().enumerate().map(|(at, record)| row(cx, record, Some(at) == current));
    let (id, is_live) = (topic.topic_id.to_string(), query::start(cx) == "live");
    let skipped = (is_live && cx.given("cursor").is_some() && step.left > 0).then(|| {
        html! { td.muted colspan=(COLUMNS.len()) { "Records arrive too fast: " (count(step.left)) " offsets were skipped here." } }
    });
    let markup = html! {
        (limits(&coverage))
        @for warning in warnings { (notice("warn", html! { (warning) })) }
        div #search {
            (table("Records", &COLUMNS, rows.chain(skipped)))
            @if is_live { (tail(cx, &step, &id)) }
            @else { (progress(cx, ROWS_MAX - search.wanted, &step, &id, current.is_some())?) }
        }
        p.muted {
            "Export the committed records of this search, at most " (count(RECORDS_MAX)) ", as "
            (export_link(cx, "jsonl", "JSON lines")) " or " (export_link(cx, "csv", "CSV")) "."
        }
    };
    Ok((markup, step.found.iter().any(|record| record.is_decoded)))
}

/// What a search of a range of time may lack, and its export too.
async fn range_warnings(cx: &Context<'_>, search: &Search<'_>, step: &Step) -> Result<Vec<String>> {
    let from_ms = match search.starts.values().next() {
        Some(Target::Time(from_ms)) => *from_ms,
        Some(Target::Earliest | Target::Latest) if search.filter.times.is_some() => 0,
        _ => return Ok(Vec::new()),
    };
    let firsts = step.starts.iter().copied().collect();
    Ok(missing_records(&cx.client, search.topic, from_ms, &firsts).await?)
}

fn limits(coverage: &Coverage) -> Markup {
    match coverage {
        Coverage::AsAsked => html! {},
        Coverage::First => notice(
            "warn",
            html! {
                "Showing only partition 0. For a topic with more than " (count(PARTITIONS_MAX)) " partitions, choose one partition at a time."
            },
        ),
        Coverage::OfKey(partitions) => notice(
            "warn",
            html! {
                "Searching only partition " (joined(&Vec::from_iter(partitions.iter().copied()))) ", where common clients put this key. "
                "If its producer has a custom partitioner, or partitions were added later, "
                "use strandline consume, which searches all partitions."
            },
        ),
    }
}

fn export_link(cx: &Context<'_>, format: &str, text: &str) -> Markup {
    let given = PARAMETERS.iter().filter_map(|name| Some((*name, cx.given(name)?)));
    let parameters: Vec<_> = given.chain([("format", format)]).collect();
    html! { a href=(url(EXPORT, &parameters)) { (text) } }
}

fn row(cx: &Context<'_>, record: &Found, is_current: bool) -> Markup {
    let (partition, offset) = (record.partition.to_string(), record.offset.to_string());
    let href = url(
        "/console/topic/record",
        &[("topic", cx.text("topic")), ("partition", &partition), ("offset", &offset)],
    );
    html! {
        th scope="row" {
            button.expand type="button" aria-expanded="false" aria-label="Expand" hidden {}
            a href=(href) title="Partition and offset" { (partition) " · " (offset) }
            (marks(record.outcome, record.value.is_none()))
            @if is_current { " " (badge("good", "current")) }
        }
        td { (time(record.timestamp)) }
        td.key { (nullable(record.key.as_ref())) } td.value { (nullable(record.value.as_ref())) }
        td.n { (or_unknown(record.value_bytes.map(|bytes| bytes as f64), size)) }
    }
}

/// The link to the records that arrive after this step.
fn tail(cx: &Context<'_>, step: &Step, id: &str) -> Markup {
    let next = cx.url_with(&[("id", id), ("cursor", &format_offsets(step.starts.iter().copied()))]);
    html! { div.pager { span { "New records appear at the top." } a.button #tail href=(next) { "Show newer records" } } }
}

/// `earlier` records of this page were found in the steps before.
fn progress(
    cx: &Context<'_>,
    earlier: usize,
    step: &Step,
    id: &str,
    has_current: bool,
) -> Result<Markup> {
    let searched = cx.number::<u64>("searched")?.unwrap_or(0).saturating_add(step.searched);
    let (all, found) = (searched.saturating_add(step.left), earlier + step.found.len());
    let next = cx.url_with(&[
        ("id", id),
        ("cursor", &format_offsets(step.next.iter().copied())),
        ("searched", &searched.to_string()),
        ("found", &(found % ROWS_MAX).to_string()),
        ("current", if has_current { "found" } else { cx.text("current") }),
    ]);
    Ok(html! {
        div #progress .pager {
            span role="status" {
                @if all == 0 { "No records here. Produce one, or choose another starting point." }
                @else { "Found " (counted(found, "record")) ". Searched " (count(searched)) " of " (count(all)) "." }
            }
            @if !step.next.is_empty() {
                @if found == ROWS_MAX { a.button href=(next) rel="next" { "Next" } } @else {
                    progress max=(all) value=(searched) aria-label="Search" {}
                    a.button #resume href=(next) { "Continue" }
                    button #cancel type="button" hidden { "Cancel" }
                }
            }
        }
    })
}
