//! Produces one record.

use maud::html;
use strandline_admin::answer::assignment;
use strandline_admin::encoding::Encoding;
use strandline_admin::json_record::{Data, JsonRecord};
use strandline_admin::partitioner::by_key;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;
use strandline_resources::random_bytes;
use strandline_schema::Part;
use strandline_security::{Operation, Resource};

use super::produce_again::{self, FIELDS};
use super::topic::{address, describe, partition_of};
use crate::command::Command;
use crate::context::Context;
use crate::done::Done;
use crate::error::{Error, Result};
use crate::html::form::{checkbox, form, input, select, textarea};
use crate::html::layout::Page;

/// What the form has. A key or value with a subject is still JSON.
struct Record {
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    headers: Vec<(String, String)>,
}

impl Record {
    fn read(cx: &Context<'_>) -> Result<Self> {
        let header =
            |line: &str| assignment(line).map(|(key, value)| (key.to_owned(), value.to_owned()));
        let headers = cx.field("headers");
        let headers = headers.lines().map(str::trim).filter(|line| !line.is_empty()).map(header);
        let bytes = |[field, encoding, _]: [&str; 3]| {
            let encoding = Encoding::from_name(&cx.field(encoding)).unwrap_or(Encoding::Text);
            // Browsers send every line break as CR LF.
            let bytes = encoding.encode(&cx.field(field).replace("\r\n", "\n"));
            bytes.map_err(|error| Error::invalid(format!("Invalid {field}: {error:#}.")))
        };
        Ok(Self {
            key: (!cx.field("key").is_empty()).then(|| bytes(FIELDS[0])).transpose()?,
            value: cx.field("tombstone").is_empty().then(|| bytes(FIELDS[1])).transpose()?,
            headers: headers
                .collect::<Result<_, _>>()
                .map_err(|_| Error::invalid("A header is NAME=VALUE, one on each line."))?,
        })
    }

    fn command(self, cx: &Context<'_>) -> Option<Command> {
        let headers =
            self.headers.into_iter().map(|(key, value)| (Data::Text(key), Some(Data::Text(value))));
        let [key, value] = [self.key, self.value].map(|bytes| bytes.as_deref().map(Data::new));
        let json = JsonRecord {
            partition: None,
            offset: None,
            timestamp: None,
            key,
            value,
            headers: headers.collect(),
            transaction: None,
        };
        // The fields for subjects are named as the options.
        let subjects = FIELDS.map(|[.., field]| (format!("--{field}"), cx.field(field)));
        let command = cx.command("produce").argument(cx.text("topic")).flag("--input json");
        let command = subjects
            .iter()
            .fold(command, |command, (option, subject)| command.optional(option, subject.trim()));
        let has_schema = subjects.iter().any(|(_, subject)| !subject.trim().is_empty());
        let command = if has_schema { cx.with_registry(command) } else { command };
        Some(
            command
                .optional("--partition", cx.field("partition").trim())
                .input(serde_json::to_string(&json).ok()?),
        )
    }
}

pub(super) async fn page(cx: &Context<'_>) -> Result<Page> {
    let warnings = match cx.given("copy") {
        Some(copy) => produce_again::fill_in(cx, copy).await?,
        None => {
            fill_in_subjects(cx);
            html! {}
        }
    };
    let encodings = Encoding::ALL.map(|encoding| (encoding.name(), encoding.name()));
    let fields = html! {
        (input(cx, "key", "Key", "Leave empty for no key."))
        (textarea(cx, "value", "Value", ""))
        div.pair { (select(cx, "key-encoding", "Encoding of the key", encodings)) (select(cx, "value-encoding", "Encoding of the value", encodings)) }
        (input(cx, "schema", "Schema of the value", "A subject such as orders-value, to encode JSON with its latest version. Leave empty to send the text as it is."))
        (input(cx, "key-schema", "Schema of the key", ""))
        (checkbox(cx, "tombstone", "Tombstone (null value): on a compacted topic this deletes the key"))
        (textarea(cx, "headers", "Headers", "NAME=VALUE, one on each line."))
        (input(cx, "partition", "Partition", "Leave empty to choose the partition by key, or at random if there is no key."))
    };
    let page = Page::new(
        "Produce a record",
        html! { (warnings) (form(cx, &["topic"], fields, "Produce")) },
    );
    let command = Record::read(cx).ok().and_then(|record| record.command(cx));
    Ok(page.below(cx.required("topic")?, &address(cx, "/records")).command(command))
}

/// Offers the topic's schemas, unless the user has chosen others or none.
fn fill_in_subjects(cx: &Context<'_>) {
    for (part, [.., field]) in Part::BOTH.into_iter().zip(FIELDS) {
        if cx.given(field).is_none()
            && let Some(subject) = cx.subject_to_produce(cx.text("topic"), part)
        {
            cx.fill_in(field, &subject);
        }
    }
}

/// The bytes to send, encoded if the form names a subject for them.
async fn encoded(
    cx: &Context<'_>,
    (part, [.., field]): (Part, [&str; 3]),
    bytes: Option<&[u8]>,
) -> Result<Option<Vec<u8>>> {
    match (cx.text(field).trim(), bytes) {
        ("", _) | (_, None) => Ok(bytes.map(Vec::from)),
        (subject, Some(json)) => {
            let topic =
                cx.registry().decoder(cx.text("topic"), &cx.schema_context(cx.text("topic")));
            Ok(Some(topic.encoder(part, (subject, "latest"), None).await?.encode(json)?))
        }
    }
}

pub(super) async fn send(cx: &Context<'_>) -> Result<Done> {
    let (topic, record) = (describe(cx).await?, Record::read(cx)?);
    let key = encoded(cx, (Part::Key, FIELDS[0]), record.key.as_deref()).await?;
    let (key, value) =
        (key.as_deref(), encoded(cx, (Part::Value, FIELDS[1]), record.value.as_deref()).await?);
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
