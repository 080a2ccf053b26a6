//! Produces one record.

use maud::html;
use strandline_admin::answer::assignment;
use strandline_admin::json_record::{Data, JsonRecord};
use strandline_admin::partitioner::by_key;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;
use strandline_resources::random_bytes;
use strandline_security::{Operation, Resource};

use super::topic::{address, describe, partition_of};
use crate::command::Command;
use crate::context::Context;
use crate::done::Done;
use crate::error::{Error, Result};
use crate::html::form::{checkbox, form, input, textarea};
use crate::html::layout::Page;

/// The fields with the subjects of the key and the value, named as the options of `produce`.
const SUBJECTS: [&str; 2] = ["key-schema", "schema"];

/// What the form has: key, value and headers.
struct Record {
    key: Option<String>,
    value: Option<String>,
    headers: Vec<(String, String)>,
}

impl Record {
    fn read(cx: &Context<'_>) -> Result<Self> {
        let header =
            |line: &String| assignment(line).map(|(key, value)| (key.to_owned(), value.to_owned()));
        let headers = cx.lines("headers").iter().map(header).collect::<Result<_, _>>();
        Ok(Self {
            key: Some(cx.text("key").to_owned()).filter(|key| !key.is_empty()),
            // Browsers send every line break as CR LF.
            value: cx.text("tombstone").is_empty().then(|| cx.text("value").replace("\r\n", "\n")),
            headers: headers
                .map_err(|_| Error::invalid("A header is NAME=VALUE, one on each line."))?,
        })
    }

    fn command(self, cx: &Context<'_>) -> Option<Command> {
        let headers =
            self.headers.into_iter().map(|(key, value)| (Data::Text(key), Some(Data::Text(value))));
        let (key, value) = (self.key.map(Data::Text), self.value.map(Data::Text));
        let json = JsonRecord {
            partition: None,
            offset: None,
            timestamp: None,
            key,
            value,
            headers: headers.collect(),
        };
        let command = cx.command("produce").argument(cx.text("topic")).flag("--input json");
        let command = SUBJECTS.iter().fold(command, |command, field| {
            command.optional(&format!("--{field}"), cx.text(field).trim())
        });
        let has_schema = SUBJECTS.iter().any(|field| !cx.text(field).trim().is_empty());
        let command = if has_schema { cx.with_registry(command) } else { command };
        Some(
            command
                .optional("--partition", cx.text("partition").trim())
                .input(serde_json::to_string(&json).ok()?),
        )
    }
}

pub(super) fn page(cx: &Context<'_>) -> Result<Page> {
    let fields = html! {
        (input(cx, "key", "Key", "Leave empty for no key."))
        (textarea(cx, "value", "Value", ""))
        (input(cx, "schema", "Schema of the value", "A subject such as orders-value, to encode JSON with its latest version. Leave empty to send the text as it is."))
        (input(cx, "key-schema", "Schema of the key", ""))
        (checkbox(cx, "tombstone", "Tombstone (null value): on a compacted topic this deletes the key"))
        (textarea(cx, "headers", "Headers", "NAME=VALUE, one on each line."))
        (input(cx, "partition", "Partition", "Leave empty to choose the partition by key, or at random if there is no key."))
    };
    let page = Page::new("Produce a record", form(cx, &["topic"], fields, "Produce"));
    let command = Record::read(cx).ok().and_then(|record| record.command(cx));
    Ok(page.below(cx.required("topic")?, &address(cx, "/records")).command(command))
}

/// The bytes for a text, encoded if the form names a subject in `field`.
async fn encoded(cx: &Context<'_>, field: &str, text: Option<&str>) -> Result<Option<Vec<u8>>> {
    match (cx.text(field).trim(), text) {
        ("", _) | (_, None) => Ok(text.map(Vec::from)),
        (subject, Some(json)) => {
            Ok(Some(cx.registry().encoder(subject, "latest", None).await?.encode(json.as_bytes())?))
        }
    }
}

pub(super) async fn send(cx: &Context<'_>) -> Result<Done> {
    let (topic, record) = (describe(cx).await?, Record::read(cx)?);
    let key = encoded(cx, SUBJECTS[0], record.key.as_deref()).await?;
    let (key, value) = (key.as_deref(), encoded(cx, SUBJECTS[1], record.value.as_deref()).await?);
    let random = random_bytes::<8>();
    let any = by_key(key.unwrap_or(&random), topic.partitions.len().max(1));
    let partition = partition_of(cx, &topic)?.unwrap_or_else(|| i32::try_from(any).unwrap_or(0));
    let headers: Vec<_> = record
        .headers
        .iter()
        .map(|(key, value)| (key.as_bytes(), Some(value.as_bytes())))
        .collect();
    let (mut batch, now) =
        (RecordBatchBuilder::new(Codec::None), cx.console.options.clock.unix_millis());
    batch.append(now, key, value.as_deref(), &headers).map_err(anyhow::Error::from)?;
    let batch = batch.build().map_err(anyhow::Error::from)?;
    let offset = cx.client.produce(cx.text("topic"), partition, batch).await?;
    let next =
        if cx.may(Operation::Read, Resource::topic(cx.text("topic"))) { "/records" } else { "" };
    Ok(Done::new(
        address(cx, next),
        format!("Produced offset {offset} of partition {partition}."),
        record.command(cx),
    ))
}
