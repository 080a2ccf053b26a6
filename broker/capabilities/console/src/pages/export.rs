//! The result of a search as a file. It has no records of aborted or open transactions, because
//! producing the file again would commit them.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use axum::response::Response;
use strandline_admin::csv;
use strandline_admin::encoding::Encoding;
use strandline_admin::json_record::{Data, JsonRecord};
use strandline_admin::offsets::Target;

use super::record::attachment;
use super::record_query::{self as query, Coverage};
use super::topic::describe;
use crate::context::Context;
use crate::error::{Error, Result};
use crate::html::format::rfc3339;
use crate::search::{Decoded, Outcome, Search, Whole, whole};

pub(crate) const EXPORT: &str = "/console/topic/export";

/// A search ends at the first of these limits, and the name of its file then says so.
pub(super) const RECORDS_MAX: usize = 10_000;
const SEARCH_TIME_MAX: Duration = Duration::from_secs(10);

/// A larger result is refused.
const BYTES_MAX: usize = 16 << 20;

pub(crate) async fn export(cx: &Context<'_>) -> Result<Response> {
    let topic = describe(cx).await?;
    let (mut search, coverage) = query::search(cx, &topic).await?;
    let (mut positions, is_complete) = positions(&mut search).await?;
    if search.is_backward {
        positions.reverse();
    }
    let mut offsets = BTreeMap::<i32, Vec<i64>>::new();
    positions
        .iter()
        .for_each(|(partition, offset)| offsets.entry(*partition).or_default().push(*offset));
    let (mut records, mut bytes_left) = (HashMap::new(), BYTES_MAX);
    for (partition, offsets) in offsets {
        let read = whole::read(cx, (search.topic, partition), &offsets, &mut bytes_left).await?;
        records.extend(read.into_iter().map(|of| ((partition, of.record.offset), of)));
    }
    if bytes_left == 0 {
        return Err(Error::invalid(format!(
            "The result has more than {} MiB. Narrow the search, or use strandline consume.",
            BYTES_MAX >> 20
        )));
    }
    if describe(cx).await?.topic_id != topic.topic_id {
        return Err(Error::not_found("The topic was deleted meanwhile."));
    }
    let records =
        positions.into_iter().filter_map(|(at, offset)| records.remove(&(at, Some(offset))));
    let (ending, text) = match cx.text("format") {
        "csv" => ("csv", CSV_HEADING.to_owned() + &records.map(csv_line).collect::<String>()),
        _ => {
            let lines = records.map(|of| serde_json::to_string(&of.record).map(|line| line + "\n"));
            ("jsonl", lines.collect::<Result<_, _>>().map_err(anyhow::Error::from)?)
        }
    };
    let part = if is_complete && coverage == Coverage::AsAsked { "" } else { "-incomplete" };
    Ok(attachment(&format!("{}{part}.{ending}", search.topic), text.into_bytes()))
}

/// The partitions and offsets in the order of the search, and whether these are all.
async fn positions(search: &mut Search<'_>) -> Result<(Vec<(i32, i64)>, bool)> {
    let clock = &search.cx.console.options.clock;
    let (mut positions, deadline) = (Vec::new(), clock.monotonic() + SEARCH_TIME_MAX);
    let mut has_pending = false;
    while !search.starts.is_empty() && positions.len() < RECORDS_MAX && clock.monotonic() < deadline
    {
        search.wanted = RECORDS_MAX - positions.len();
        let step = search.step().await?;
        has_pending |= step.found.iter().any(|record| record.outcome == Outcome::Pending);
        let visible = step.found.iter().filter(|record| record.outcome == Outcome::Visible);
        positions.extend(visible.map(|record| (record.partition, record.offset)));
        search.starts = step.next.into_iter().map(|(of, at)| (of, Target::Offset(at))).collect();
    }
    Ok((positions, search.starts.is_empty() && !has_pending))
}

/// Spreadsheets need the byte order mark to read UTF-8.
const CSV_HEADING: &str = "\u{feff}partition,offset,timestamp,key,value,headers\r\n";

/// A record as the page shows it. Null is an empty cell without quotes.
fn csv_line(Whole { record, decoded: [key_json, value_json], .. }: Whole) -> String {
    let JsonRecord { partition, offset, timestamp, key, value, headers, .. } = record;
    let text = |data: Data| {
        let bytes = data.into_bytes();
        Encoding::guess(&bytes).decode(&bytes).unwrap_or_default()
    };
    let cell = |data: Option<Data>, decoded: Decoded| {
        let shown = decoded.and_then(Result::ok).map(|(_, json)| json).or_else(|| data.map(text));
        shown.as_deref().map(csv::cell).unwrap_or_default()
    };
    let header = |(name, value): (Data, Option<Data>)| {
        format!("{}={}", text(name), value.map(text).unwrap_or_default())
    };
    format!(
        "{},{},{},{},{},{}\r\n",
        partition.unwrap_or_default(),
        offset.unwrap_or_default(),
        timestamp.and_then(rfc3339).unwrap_or_default(),
        cell(key, key_json),
        cell(value, value_json),
        csv::cell(&headers.into_iter().map(header).collect::<Vec<_>>().join("\n")),
    )
}
