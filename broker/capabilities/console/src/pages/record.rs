//! One record, as JSON, text or hex, and as a file.

use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use maud::{Markup, html};
use strandline_admin::encoding::{Encoding, is_text, number_or_uuid};
use strandline_admin::json_record::{Data, JsonRecord};
use strandline_security::{Operation, Resource};

use super::topic::{address, describe, partition_of};
use crate::context::Context;
use crate::error::{Error, Result};
use crate::html::bytes::{Excerpt, hex_dump, indented, is_json, nullable};
use crate::html::format::{clip, count, size, time};
use crate::html::layout::Page;
use crate::html::table::table;
use crate::html::url;
use crate::html::widgets::{badge, copy_button, notice, tabs};
use crate::search::{Outcome, Whole, whole};

pub(crate) const DOWNLOAD: &str = "/console/topic/download";

/// What is shown of a record; a download has all of it.
const KEY_BYTES: usize = 1 << 10;
const VALUE_BYTES: usize = 10 << 10;
const HEADERS_MAX: usize = 20;
const HEADER_BYTES: usize = 80;

pub(super) async fn find(cx: &Context<'_>, partition: Option<i32>, offset: i64) -> Result<Whole> {
    let partition = partition.ok_or_else(|| Error::invalid("The partition is missing."))?;
    let record = whole::read(cx, (cx.text("topic"), partition), &[offset], &mut 1).await?.pop();
    record.ok_or_else(|| Error::not_found("There is no record at this offset."))
}

/// The record that the parameters name.
async fn asked(cx: &Context<'_>) -> Result<Whole> {
    find(cx, partition_of(cx, &describe(cx).await?)?, cx.required_number("offset")?).await
}

/// Badges for a record that consumers may not get, or that deletes its key.
pub(super) fn marks(outcome: Outcome, is_tombstone: bool) -> Markup {
    html! {
        @match outcome {
            Outcome::Visible => {},
            Outcome::Aborted => { " " (badge("bad", "aborted")) },
            Outcome::Pending => { " " (badge("warn", "pending")) },
        }
        @if is_tombstone { " " (badge("plain", "tombstone")) }
    }
}

/// Renders bytes in the requested view, or in the most suitable one.
fn shown(what: &str, bytes: Option<&[u8]>, view: &str, bytes_max: usize) -> Markup {
    let Some(bytes) = bytes else { return html! { p.muted { "null" } } };
    // Replacement characters are longer than the bytes they replace, so truncation is still
    // detected below.
    let start = String::from_utf8_lossy(&bytes[..bytes.len().min(2 * bytes_max)]);
    let guessed = number_or_uuid(bytes).filter(|_| matches!(view, "" | "json"));
    let text = match view {
        _ if guessed.is_some() => guessed.clone().unwrap_or_default(),
        "" | "json" if is_json(bytes) => indented(&String::from_utf8_lossy(bytes), bytes_max),
        "" | "json" if is_text(bytes) => start.into_owned(),
        "" | "json" | "text" if Encoding::guess(bytes) == Encoding::Escaped => {
            Encoding::Escaped.decode(&bytes[..bytes.len().min(2 * bytes_max)]).unwrap_or_default()
        }
        "text" => start.into_owned(),
        _ => hex_dump(bytes, bytes_max),
    };
    let is_cut = text.len() > bytes_max;
    html! {
        div.bytes {
            pre role="region" aria-label=(what) tabindex="0" { "\n" (clip(&text, bytes_max)) }
            @if !is_cut { (copy_button(&what.to_lowercase())) }
        }
        p.muted { (size(bytes.len() as f64)) @if guessed.is_some() { ", shown as " (Encoding::guess(bytes).name()) } @if is_cut { ", of which only the beginning is shown. Download it to see the rest." } }
    }
}

/// A key or a value, decoded unless the user has chosen another view.
fn part(
    cx: &Context<'_>,
    what: &str,
    bytes: Option<&[u8]>,
    decoded: Option<&strandline_registry::Result<(i32, String)>>,
    bytes_max: usize,
) -> Markup {
    let view = Some(cx.text("view")).filter(|view| *view != "decoded").unwrap_or_default();
    match decoded.filter(|_| view.is_empty()) {
        Some(Ok((id, json))) => html! {
            (shown(what, Some(json.as_bytes()), "json", bytes_max))
            p.muted { "Decoded with the schema " (id) " from " (size(bytes.unwrap_or_default().len() as f64)) "." }
        },
        Some(Err(error)) => html! {
            (notice("warn", format!("It cannot be decoded: {}", clip(&error.message, KEY_BYTES))))
            (shown(what, bytes, view, bytes_max))
        },
        None => shown(what, bytes, view, bytes_max),
    }
}

/// The tabs for the ways to show a record.
fn views(cx: &Context<'_>, value: Option<&[u8]>, is_decoded: bool) -> Markup {
    let has_json = value.is_some_and(is_json);
    let is_decoded = is_decoded || value.and_then(number_or_uuid).is_some();
    let best = if is_decoded {
        "decoded"
    } else if has_json {
        "json"
    } else if value
        .is_none_or(|it| matches!(Encoding::guess(it), Encoding::Text | Encoding::Escaped))
    {
        "text"
    } else {
        "hex"
    };
    let views = [("Decoded", "decoded"), ("JSON", "json"), ("Text", "text"), ("Hex", "hex")]
        .into_iter()
        .filter(|(_, view)| (has_json || *view != "json") && (is_decoded || *view != "decoded"));
    let link =
        |(text, view)| (text, cx.url_with(&[("view", view)]), view == cx.text_or("view", best));
    tabs("View", views.map(link))
}

pub(super) async fn page(cx: &Context<'_>) -> Result<Page> {
    let Whole { record, decoded, outcome } = asked(cx).await?;
    let JsonRecord { partition, offset, timestamp, key, value, headers, .. } = record;
    let (partition, offset) = (partition.unwrap_or_default(), offset.unwrap_or_default());
    let (key, value) = (key.map(Data::into_bytes), value.map(Data::into_bytes));
    let is_decoded = decoded.iter().flatten().any(Result::is_ok);
    let excerpt = |data: Data| Excerpt::new(&data.into_bytes(), HEADER_BYTES);
    let more = headers.len().saturating_sub(HEADERS_MAX);
    let rows = headers.into_iter().take(HEADERS_MAX).map(|(key, value)| {
        html! {
            th scope="row" { (excerpt(key)) } td { (nullable(value.map(excerpt).as_ref())) }
        }
    });
    let body = html! {
        p.muted { (time(timestamp.unwrap_or_default())) (marks(outcome, value.is_none())) }
        (views(cx, value.as_deref(), is_decoded))
        // The list of records shows this part when a row is expanded.
        div #record {
            h2 { "Key" } (part(cx, "Key", key.as_deref(), decoded[0].as_ref().filter(|key| key.is_ok()), KEY_BYTES))
            h2 { "Value" } (part(cx, "Value", value.as_deref(), decoded[1].as_ref(), VALUE_BYTES))
            @if rows.len() > 0 { h2 { "Headers" } (table("Headers", &["Name", "Value"], rows)) }
            @if more > 0 { p.muted { "And " (count(more)) " more. Download the record to see them all." } }
        }
    };
    let (topic, partition, from) = (cx.text("topic"), partition.to_string(), offset.to_string());
    let download = |part| {
        url(
            DOWNLOAD,
            &[("topic", topic), ("partition", &partition), ("offset", &from), ("part", part)],
        )
    };
    let again = url(
        "/console/topic/produce",
        &[("topic", topic), ("copy", &format!("{partition}.{from}"))],
    );
    let command = cx.command("consume").argument(topic).option("--partition", &partition);
    let command = if is_decoded { cx.with_registry(command.flag("--decode")) } else { command };
    Ok(Page::new(&format!("Offset {offset} of partition {partition}"), body)
        .below(topic, &address(cx, "/records"))
        .action(cx.may(Operation::Write, Resource::topic(topic)), "Produce again", &again)
        .action(value.is_some(), "Download value", &download("value"))
        .action(true, "Download record", &download("record"))
        .command(command.option("--from-offset", &from).flag("-n 1 --output json")))
}

/// The value as it is, or the record as `strandline produce --input json` takes it.
pub(crate) async fn download(cx: &Context<'_>) -> Result<Response> {
    let record = asked(cx).await?.record;
    let file = format!(
        "{}-{}-{}",
        cx.text("topic"),
        record.partition.unwrap_or_default(),
        record.offset.unwrap_or_default()
    );
    let (ending, bytes) = match cx.text("part") {
        "value" => ("bin", record.value.map(Data::into_bytes).unwrap_or_default()),
        _ => (
            "json",
            (serde_json::to_string(&record).map_err(anyhow::Error::from)? + "\n").into_bytes(),
        ),
    };
    Ok(attachment(&format!("{file}.{ending}"), bytes))
}

/// `name` needs no quoting if it is made of the name of an existing topic, which has only letters,
/// digits and `._-`.
pub(super) fn attachment(name: &str, bytes: Vec<u8>) -> Response {
    let headers = [
        (header::CONTENT_TYPE, "application/octet-stream".to_owned()),
        (header::CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\"")),
    ];
    (headers, bytes).into_response()
}
