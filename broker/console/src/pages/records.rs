//! The records of a topic: one step of a search, and a link to the next one, which the script
//! follows.

use std::collections::BTreeMap;

use maud::{Markup, html};
use strandline_admin::offsets::Target;
use strandline_admin::record_filter::RecordFilter;
use strandline_protocol::messages::metadata_response::MetadataResponseTopic;

use super::topic::{describe, partition_of, tabbed};
use crate::command::Command;
use crate::context::Context;
use crate::error::{Error, Result};
use crate::html::bytes::nullable;
use crate::html::form::{filter, input, select};
use crate::html::format::{count, counted, or_unknown, size, time};
use crate::html::layout::Page;
use crate::html::paging::ROWS_MAX;
use crate::html::url;
use crate::html::widgets::table;
use crate::search::{Found, Search, Step};

/// Partitions of one search: each has an offset in the address.
const PARTITIONS_MAX: usize = 1_000;

/// The longest text to search for.
const TEXT_BYTES_MAX: usize = 256;

const STARTS: [(&str, &str); 4] = [
    ("", "Newest first"),
    ("oldest", "Oldest first"),
    ("offset", "From an offset"),
    ("time", "From a time"),
];

pub(super) async fn page(cx: &Context<'_>) -> Result<Page> {
    let topic = describe(cx).await?;
    let search = search(cx, &topic)?;
    let step = search.step().await?;
    // The records were fetched by topic name, so check that the topic was not recreated.
    if describe(cx).await?.topic_id != topic.topic_id {
        return Err(Error::not_found("The topic was deleted meanwhile."));
    }
    let fields = html! {
        (select(cx, "start", "Start", STARTS)) (input(cx, "at", "Offset or time", "120, 1h, or a date in UTC"))
        (input(cx, "partition", "Partition", "Empty for all")) (input(cx, "key", "Key contains", ""))
        (input(cx, "value", "Value contains", "")) (input(cx, "header", "Header", "NAME or NAME=TEXT"))
    };
    let rows = step.found.iter().map(|record| row(cx, record));
    let body = html! {
        (filter(cx, &["topic"], fields, "Search"))
        div #search {
            (table("Records", &["Partition and offset", "Time", "Key", "Value", "#Size"], rows))
            (progress(cx, &search, &step, &topic.topic_id.to_string())?)
        }
    };
    let command = match step.found.iter().any(|record| record.is_decoded) {
        true => cx.with_registry(command(cx).flag("--decode")),
        false => command(cx),
    };
    Ok(tabbed(cx, &body).command(command))
}

fn search<'a>(cx: &'a Context<'a>, topic: &MetadataResponseTopic) -> Result<Search<'a>> {
    let only = partition_of(cx, topic)?;
    let start = match cx.text("start") {
        "" => Target::Latest,
        "oldest" => Target::Earliest,
        "offset" => Target::Offset(
            cx.text("at")
                .trim()
                .parse()
                .map_err(|_| Error::invalid("The offset is not a number."))?,
        ),
        _ => Target::parse(&format!("@{}", cx.text("at")))?,
    };
    let partitions = topic.partitions.iter().map(|of| of.partition_index);
    let partitions = partitions.filter(|partition| only.is_none_or(|only| only == *partition));
    let mut starts: BTreeMap<i32, Target> =
        partitions.map(|partition| (partition, start)).collect();
    if let Some(cursor) = cx.given("cursor") {
        let next = super::reset::parse_offsets(cursor)?
            .into_iter()
            .filter(|(of, _)| starts.contains_key(of));
        starts = next.map(|(partition, offset)| (partition, Target::Offset(offset))).collect();
    }
    // A topic with more partitions is searched one partition at a time, partition 0 by default.
    if starts.len() > PARTITIONS_MAX {
        starts.retain(|partition, _| *partition == 0);
    }
    let [key, value, header] = ["key", "value", "header"].map(|field| cx.text(field));
    if [key, value, header].iter().any(|text| text.len() > TEXT_BYTES_MAX) {
        return Err(Error::invalid(format!(
            "The search text must not be longer than {TEXT_BYTES_MAX} bytes."
        )));
    }
    let wanted = ROWS_MAX - cx.number("found")?.unwrap_or(0).min(ROWS_MAX - 1);
    let (filter, is_backward) = (RecordFilter::new(key, value, header), start == Target::Latest);
    Ok(Search {
        cx,
        topic: cx.text("topic"),
        filter,
        is_backward,
        starts,
        wanted,
        is_partial: only.is_none() && topic.partitions.len() > PARTITIONS_MAX,
    })
}

fn row(cx: &Context<'_>, record: &Found) -> Markup {
    let (partition, offset) = (record.partition.to_string(), record.offset.to_string());
    let href = url(
        "/console/topic/record",
        &[("topic", cx.text("topic")), ("partition", &partition), ("offset", &offset)],
    );
    html! {
        th scope="row" { a href=(href) { (partition) " · " (offset) } } td { (time(record.timestamp)) }
        td.key { (nullable(record.key.as_ref())) } td.value { (nullable(record.value.as_ref())) }
        td.n { (or_unknown(record.value_bytes.map(|bytes| bytes as f64), size)) }
    }
}

fn progress(cx: &Context<'_>, search: &Search<'_>, step: &Step, id: &str) -> Result<Markup> {
    let searched = cx.number::<u64>("searched")?.unwrap_or(0).saturating_add(step.searched);
    let all = searched.saturating_add(step.left);
    let found = ROWS_MAX - search.wanted + step.found.len();
    let is_full = found == ROWS_MAX;
    let next = cx.url_with(&[
        ("id", id),
        ("cursor", &super::reset::format_offsets(step.next.iter().copied())),
        ("searched", &searched.to_string()),
        ("found", &(found % ROWS_MAX).to_string()),
    ]);
    Ok(html! {
        div #progress .pager {
            span role="status" {
                @if search.is_partial { "Showing only partition 0. For a topic with more than " (count(PARTITIONS_MAX)) " partitions, choose one partition at a time. " }
                @if all == 0 { "No records here. Produce one, or choose another starting point." }
                @else { "Found " (counted(found, "record")) ". Searched " (count(searched)) " of " (count(all)) "." }
            }
            @if !step.next.is_empty() {
                @if is_full { a.button href=(next) rel="next" { "Next" } } @else {
                    progress max=(all) value=(searched) aria-label="Search" {}
                    a.button #resume href=(next) { "Continue" }
                    button #cancel type="button" hidden { "Cancel" }
                }
            }
        }
    })
}

fn command(cx: &Context<'_>) -> Command {
    let command = cx.command("consume").argument(cx.text("topic")).flag("--verbose");
    let filters =
        [("--key-contains", "key"), ("--value-contains", "value"), ("--with-header", "header")];
    let is_filtered = filters.iter().any(|(_, field)| !cx.text(field).is_empty());
    let command = filters
        .iter()
        .fold(command, |command, (option, field)| command.optional(option, cx.text(field)));
    let command = command.optional("--partition", cx.text("partition").trim());
    match cx.text("start") {
        "" if !is_filtered => command.option("--from-offset", &format!("-{ROWS_MAX}")),
        "" | "oldest" => command,
        "offset" => command.option("--from-offset", cx.text("at").trim()),
        _ => command.option("--from-timestamp", cx.text("at")),
    }
}
