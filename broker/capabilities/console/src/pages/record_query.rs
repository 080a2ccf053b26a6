//! The search that the parameters of a page of records describe.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use strandline_admin::offsets::Target;
use strandline_admin::record_filter::{Criteria, RecordFilter};
use strandline_admin::time_range;
use strandline_admin::timestamp::timestamp;
use strandline_protocol::messages::metadata_response::MetadataResponseTopic;

use super::reset::parse_offsets;
use super::topic::partition_of;
use crate::command::Command;
use crate::context::Context;
use crate::error::{Error, Result};
use crate::html::paging::ROWS_MAX;
use crate::search::Search;

/// Partitions of one search: each has an offset in the address.
pub(super) const PARTITIONS_MAX: usize = 1_000;

/// The longest text to search for.
const TEXT_BYTES_MAX: usize = 256;

/// The parameters that describe a search, and not how far it has come.
pub(super) const PARAMETERS: [&str; 11] = [
    "topic",
    "start",
    "at",
    "before",
    "partition",
    "is",
    "where",
    "key",
    "value",
    "header",
    "case",
];

pub(super) const STARTS: [(&str, &str); 5] = [
    ("", "Newest first"),
    ("live", "Live"),
    ("oldest", "Oldest first"),
    ("offset", "From an offset"),
    ("time", "From a time"),
];

/// The options of `consume`, each with its parameter.
const FILTERS: [(&str, &str); 5] = [
    ("--key", "is"),
    ("--where", "where"),
    ("--key-contains", "key"),
    ("--value-contains", "value"),
    ("--with-header", "header"),
];

/// Which partitions a search reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Coverage {
    AsAsked,
    /// Those to which common clients send the key now, because there are too many.
    OfKey(BTreeSet<i32>),
    /// Partition 0, because there are too many.
    First,
}

/// The parameter `start`. An offset or a time that was entered counts even if it was not chosen.
pub(super) fn start<'a>(cx: &'a Context<'_>) -> &'a str {
    match (cx.text("start"), cx.text("at").trim()) {
        (start @ ("offset" | "time" | "live"), _) | (start, "") => start,
        (_, at) if at.parse::<i64>().is_ok() => "offset",
        _ => "time",
    }
}

fn target(cx: &Context<'_>) -> Result<Target> {
    let at = cx.text("at").trim();
    match start(cx) {
        "live" if !at.is_empty() => {
            Err(Error::invalid("A live view starts at the end. Clear the offset or time."))
        }
        "" | "live" => Ok(Target::Latest),
        "oldest" => Ok(Target::Earliest),
        "offset" => match at.parse() {
            Ok(offset @ 0..) => Ok(Target::Offset(offset)),
            _ => Err(Error::invalid("Enter the offset as a number that is not negative.")),
        },
        _ => Ok(Target::parse(&format!("@{at}"))?),
    }
}

fn filter(cx: &Context<'_>) -> Result<RecordFilter> {
    let [key, key_contains, value_contains, header] =
        ["is", "key", "value", "header"].map(|field| cx.text(field));
    if [key, key_contains, value_contains, header].iter().any(|text| text.len() > TEXT_BYTES_MAX) {
        return Err(Error::invalid(format!(
            "The search text must not be longer than {TEXT_BYTES_MAX} bytes."
        )));
    }
    let mut filter = RecordFilter::new(Criteria {
        key: Some(key).filter(|key| !key.is_empty()),
        key_contains,
        value_contains,
        header,
        condition: cx.text("where"),
        ignores_case: !cx.text("case").is_empty(),
    })?;
    filter.times = times(cx)?;
    Ok(filter)
}

/// With the parameter `before`, a search has only the records of a range of time.
fn times(cx: &Context<'_>) -> Result<Option<Range<i64>>> {
    let time = |name| {
        timestamp(cx.text(name).trim())
            .map_err(|reason| Error::invalid(format!("Invalid time: {reason}.")))
    };
    if cx.text("before").trim().is_empty() {
        return Ok(None);
    }
    let from = (start(cx) == "time").then(|| time("at")).transpose()?;
    Ok(time_range::times(from, Some(time("before")?)))
}

pub(super) async fn search<'a>(
    cx: &'a Context<'a>,
    topic: &MetadataResponseTopic,
) -> Result<(Search<'a>, Coverage)> {
    let (only, target, filter) = (partition_of(cx, topic)?, target(cx)?, filter(cx)?);
    let all = || topic.partitions.iter().map(|of| of.partition_index).collect();
    let of_key = filter.partitions_of_key(topic.partitions.len());
    let (partitions, coverage): (BTreeSet<i32>, _) = match (only, of_key) {
        (Some(only), _) => ([only].into(), Coverage::AsAsked),
        _ if topic.partitions.len() <= PARTITIONS_MAX => (all(), Coverage::AsAsked),
        (None, Some(of_key)) if !has_key_schema(cx).await => {
            (of_key.clone(), Coverage::OfKey(of_key))
        }
        _ => ([0].into(), Coverage::First),
    };
    let mut starts: BTreeMap<_, _> = partitions.iter().map(|of| (*of, target)).collect();
    let mut floors = BTreeMap::new();
    if let Some(cursor) = cx.given("cursor") {
        let offsets = parse_offsets(cursor)?.into_iter().filter(|(of, _)| partitions.contains(of));
        match start(cx) {
            "live" => floors = offsets.collect(),
            _ => starts = offsets.map(|(of, offset)| (of, Target::Offset(offset))).collect(),
        }
    }
    let wanted = ROWS_MAX - cx.number("found")?.unwrap_or(0).min(ROWS_MAX - 1);
    let (topic, is_backward) = (cx.text("topic"), target == Target::Latest);
    Ok((Search { cx, topic, filter, is_backward, starts, floors, wanted }, coverage))
}

/// The partition of a key with a schema follows from its encoded bytes, which are not known.
async fn has_key_schema(cx: &Context<'_>) -> bool {
    let subject = format!("{}-key", cx.text("topic"));
    cx.may(
        strandline_security::Operation::Describe,
        strandline_security::Resource::subject(&subject),
    ) && cx.registry().versions(&subject).await.is_ok()
}

pub(super) fn command(cx: &Context<'_>) -> Command {
    let command = cx.command("consume").argument(cx.text("topic")).flag("--verbose");
    let is_filtered = FILTERS.iter().any(|(_, field)| !cx.text(field).is_empty());
    let mut command = FILTERS
        .iter()
        .fold(command, |command, (option, field)| command.optional(option, cx.text(field)));
    if !cx.text("case").is_empty() {
        command = command.flag("--ignore-case");
    }
    let before = cx.text("before").trim();
    command = command.optional("--until-timestamp", before);
    command = command.optional("--partition", cx.text("partition").trim());
    match start(cx) {
        "" if !is_filtered && before.is_empty() => {
            command.option("--from-offset", &format!("-{ROWS_MAX}"))
        }
        "" | "oldest" => command,
        "live" => command.flag("--offset end"),
        "offset" => command.option("--from-offset", cx.text("at").trim()),
        _ => command.option("--from-timestamp", cx.text("at")),
    }
}
