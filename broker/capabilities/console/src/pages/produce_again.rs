//! Fills the form for a new record with an existing one.

use maud::{Markup, html};
use strandline_admin::encoding::Encoding;
use strandline_admin::json_record::Data;
use strandline_admin::partitioner::by_key;
use strandline_schema::Part;

use super::record::find;
use super::reset::parse_offsets;
use super::topic::describe;
use crate::context::Context;
use crate::error::{Error, Result};
use crate::html::format::size;
use crate::html::widgets::notice;
use crate::search::{Decoded, Whole};

/// The texts of a record must fit a page, even if every character has to be escaped.
const TEXT_BYTES_MAX: usize = 12 << 10;

/// The fields for the text, the encoding and the subject of the key and the value.
pub(super) const FIELDS: [[&str; 3]; 2] =
    [["key", "key-encoding", "key-schema"], ["value", "value-encoding", "schema"]];

/// Fills in the record that the parameter `copy` names. Returns a notice for whatever would differ.
pub(super) async fn fill_in(cx: &Context<'_>, copy: &str) -> Result<Markup> {
    let (partition, offset) = parse_offsets(copy)?[0];
    let partitions = describe(cx).await?.partitions.len().max(1);
    let Whole { record, decoded, .. } = find(cx, Some(partition), offset).await?;
    let parts = [record.key, record.value].map(|data| data.map(Data::into_bytes));
    let mut warnings = Vec::new();
    // Its producer has chosen the partition in another way, and the key has to stay there.
    if parts[0].as_ref().is_some_and(|key| i32::try_from(by_key(key, partitions)) != Ok(partition))
    {
        cx.fill_in("partition", &partition.to_string());
    }
    if parts[0].as_ref().is_some_and(Vec::is_empty) {
        warnings.push("The original has an empty key. An empty field means no key.".to_owned());
    }
    if parts[1].is_none() {
        cx.fill_in("tombstone", "on");
    }
    let (mut headers, mut bytes) = (record.headers, 0);
    for ((part, data), (decoded, fields)) in
        Part::BOTH.into_iter().zip(parts).zip(decoded.into_iter().zip(FIELDS))
    {
        if decoded.as_ref().is_some_and(Result::is_ok) {
            // Deserializers would prefer the id in this header to that of the new encoding.
            headers.retain(|(name, _)| *name != Data::new(part.header()));
        }
        bytes += data.map_or(0, |data| fill_in_part(cx, part, fields, &data, decoded));
    }
    let lines: Vec<String> = headers.iter().filter_map(line).collect();
    if lines.len() < headers.len() {
        let missing = headers.len() - lines.len();
        warnings.push(format!("Headers that are not plain text are left out: {missing}."));
    }
    cx.fill_in("headers", &lines.join("\n"));
    if bytes + cx.field("headers").len() > TEXT_BYTES_MAX {
        return Err(Error::invalid(format!(
            "A record with more than {} of text cannot be edited here. Download it, and send it with \
             strandline produce --input json.",
            size(TEXT_BYTES_MAX as f64)
        )));
    }
    Ok(html! { @for text in warnings { (notice("warn", text)) } })
}

/// Returns the length of the text.
fn fill_in_part(
    cx: &Context<'_>,
    part: Part,
    [field, encoding_field, subject_field]: [&str; 3],
    bytes: &[u8],
    decoded: Decoded,
) -> usize {
    let text = if let Some(Ok((_, json))) = decoded {
        cx.fill_in(subject_field, &format!("{}-{}", cx.text("topic"), part.name()));
        json
    } else {
        // Browsers change these line breaks.
        let is_changed = bytes.contains(&b'\r') || (part == Part::Key && bytes.contains(&b'\n'));
        let encoding = match Encoding::guess(bytes) {
            Encoding::Text | Encoding::Escaped if is_changed => Encoding::Hex,
            encoding => encoding,
        };
        cx.fill_in(encoding_field, encoding.name());
        encoding.decode(bytes).unwrap_or_default()
    };
    cx.fill_in(field, &text);
    text.len()
}

/// A header as a line of the form, if that gives the same header again.
fn line(header: &(Data, Option<Data>)) -> Option<String> {
    let (Data::Text(name), Some(Data::Text(value))) = header else { return None };
    let line = format!("{name}={value}");
    (!name.contains('=') && !line.contains(char::is_control) && line.trim() == line).then_some(line)
}
