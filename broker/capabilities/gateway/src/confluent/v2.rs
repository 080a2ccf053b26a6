//! `POST /topics/TOPIC[/partitions/N]`.

use std::fmt;

use axum::body::Body;
use axum::response::Response;
use serde::de::{IgnoredAny, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::json;
use serde_json::value::RawValue;
use strandline_schema::Part;
use strandline_security::Operation;

use super::data::{Format, headers};
use crate::body::Upload;
use crate::caller::{Caller, Effort};
use crate::error::{Error, Kind, Result};
use crate::response::{JSON, json_line, respond};
use crate::write::{
    Api, Outcome, RECORDS_MAX, Record, SchemaChoice, check_count, deliver, encode, find_or_create,
};

const MEDIA_TYPE: &str = "application/vnd.kafka.v2+json";

/// The `error_code` of a record.
const REFUSED: u8 = 1;
const RETRIABLE: u8 = 2;

#[derive(Deserialize)]
struct Request<'a> {
    #[serde(borrow, deserialize_with = "limited")]
    records: Vec<Item<'a>>,
    key_schema: Option<String>,
    key_schema_id: Option<i32>,
    value_schema: Option<String>,
    value_schema_id: Option<i32>,
}

/// A misspelled `value` must not become a tombstone.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Item<'a> {
    #[serde(borrow)]
    key: Option<&'a RawValue>,
    #[serde(borrow)]
    value: Option<&'a RawValue>,
    partition: Option<i32>,
    timestamp: Option<i64>,
    #[serde(borrow)]
    headers: Option<&'a RawValue>,
}

#[derive(Debug)]
struct Parsed {
    records: Vec<Record>,
    schemas: Vec<(Part, SchemaChoice)>,
}

#[derive(Default, Serialize)]
struct Report {
    offsets: Vec<Offset>,
    key_schema_id: Option<i32>,
    value_schema_id: Option<i32>,
}

#[derive(Default, Serialize)]
struct Offset {
    partition: Option<i32>,
    offset: Option<i64>,
    error_code: Option<u8>,
    error: Option<String>,
}

pub(crate) async fn produce(
    caller: Caller,
    name: &str,
    partition: Option<i32>,
    body: Body,
) -> Result<Response> {
    caller.require(Operation::Write, name).await?;
    let format = format_of(&caller.media_type()?)?;
    let (body, memory) = Upload::whole(body, caller.shares().memory.requests()).await?;
    let parsing =
        caller.compute(Effort::Linear(body.len()), move || parse(&body, format, partition));
    let Parsed { mut records, schemas } = parsing.await?;
    let topic = find_or_create(&caller, name, &records).await?;
    let mut report = Report::default();
    for (part, choice) in schemas {
        let encoder = Box::pin(choice.encoder(&caller, &topic, part)).await?;
        match part {
            Part::Key => report.key_schema_id = Some(encoder.id()),
            Part::Value => report.value_schema_id = Some(encoder.id()),
        }
        records = encode(&caller, Api::Confluent, encoder, part, records).await?;
    }
    let outcomes = deliver(&caller, Api::Confluent, &topic, &records, memory).await?;
    let is_forbidden = |outcome: &Outcome| {
        outcome.offset.as_ref().is_err_and(|failure| failure.error.kind == Kind::Forbidden)
    };
    let status = if outcomes.iter().any(is_forbidden) { 403 } else { 200 };
    report.offsets = outcomes.into_iter().map(Offset::from).collect();
    Ok(respond(status, MEDIA_TYPE, json_line(&report)))
}

pub(crate) fn failure(error: &Error) -> Response {
    let code = match error.kind {
        Kind::Unauthenticated => 40101,
        Kind::Forbidden => 40301,
        Kind::NoTopic => 40401,
        Kind::NoPartition => 40402,
        Kind::WrongShape => 422,
        Kind::KeySchemaMissing => 42201,
        Kind::ValueSchemaMissing => 42202,
        Kind::Conversion => 42203,
        Kind::InvalidSchema | Kind::NoSchema => 42205,
        other => other.status(),
    };
    let status = if code < 1_000 { code } else { code / 100 };
    respond(status, MEDIA_TYPE, json_line(&json!({"error_code": code, "message": error.detail})))
}

fn format_of(media_type: &str) -> Result<Format> {
    if matches!(media_type, MEDIA_TYPE | JSON | "application/vnd.kafka+json") {
        return Ok(Format::Binary);
    }
    let name = media_type
        .strip_prefix("application/vnd.kafka.")
        .and_then(|rest| rest.strip_suffix(".v2+json"));
    name.and_then(Format::named).ok_or_else(|| {
        Kind::UnsupportedMediaType.because(
            "Content-Type must be application/vnd.kafka.FORMAT.v2+json, with binary, json, avro, \
             jsonschema or protobuf",
        )
    })
}

fn parse(body: &[u8], format: Format, partition: Option<i32>) -> Result<Parsed> {
    let request: Request<'_> = serde_json::from_slice(body)?;
    check_count(request.records.len())?;
    let mut header_count = 0;
    let convert = |item: Item<'_>| {
        Ok(Record {
            partition: partition.or(item.partition),
            timestamp: item.timestamp,
            key: format.bytes(item.key)?,
            value: format.bytes(item.value)?,
            headers: headers(item.headers, &mut header_count)?,
        })
    };
    let mut records = request.records.into_iter().map(convert).collect::<Result<Vec<_>>>()?;
    let mut schemas = Vec::new();
    let Format::Schema(format) = format else { return Ok(Parsed { records, schemas }) };
    for (part, text, id, missing) in [
        (Part::Key, request.key_schema, request.key_schema_id, Kind::KeySchemaMissing),
        (Part::Value, request.value_schema, request.value_schema_id, Kind::ValueSchemaMissing),
    ] {
        if text.is_some() || id.is_some() {
            schemas.push((
                part,
                SchemaChoice { id, text, format: Some(format), ..SchemaChoice::default() },
            ));
        } else if records.iter_mut().any(|record| record.part(part).is_some()) {
            return Err(missing
                .because(format!("the request needs {0}_schema or {0}_schema_id", part.name())));
        }
    }
    Ok(Parsed { records, schemas })
}

/// Keeps one record more than is allowed, because an empty one takes far more memory than its JSON.
fn limited<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Item<'de>>, D::Error> {
    struct Items;

    impl<'de> Visitor<'de> for Items {
        type Value = Vec<Item<'de>>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a list of records")
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Self::Value, A::Error> {
            let mut items = Vec::new();
            while items.len() <= RECORDS_MAX {
                let Some(item) = list.next_element()? else { return Ok(items) };
                items.push(item);
            }
            while list.next_element::<IgnoredAny>()?.is_some() {}
            Ok(items)
        }
    }

    from.deserialize_seq(Items)
}

impl From<Outcome> for Offset {
    fn from(outcome: Outcome) -> Self {
        match outcome.offset {
            Ok(offset) => {
                Self { partition: Some(outcome.partition), offset: Some(offset), ..Self::default() }
            }
            Err(failure) => Self {
                error_code: Some(if failure.error.kind.status() < 500 {
                    REFUSED
                } else {
                    RETRIABLE
                }),
                error: Some(format!("{}: {:.200}", failure.status(), failure.error.detail)),
                ..Self::default()
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(format: &str, records: &str) -> Result<Parsed> {
        let format = format_of(&format!("application/vnd.kafka.{format}.v2+json"))?;
        parse(format!(r#"{{"records": [{records}]}}"#).as_bytes(), format, None)
    }

    #[test]
    fn the_content_type_decides_what_a_string_means() {
        let item = r#"{"key": "YQ==", "value": null, "headers": [{"key": "h", "value": "Yg"}]}"#;
        for (format, key) in [("binary", "a"), ("json", r#""YQ==""#)] {
            let headers = vec![(b"h".to_vec(), Some(b"b".to_vec()))];
            let expected = Record { key: Some(key.into()), headers, ..Record::default() };
            assert_eq!(read(format, item).unwrap().records, [expected]);
        }
    }

    #[test]
    fn errors_have_the_statuses_of_the_proxy() {
        let many = "{},".repeat(2 * RECORDS_MAX) + "{}";
        for (format, records, kind, status) in [
            ("xml", "{}", Kind::UnsupportedMediaType, 415),
            ("json", "{", Kind::Invalid, 400),
            ("json", "", Kind::WrongShape, 422),
            ("json", r#"{"vaule": 1}"#, Kind::WrongShape, 422),
            ("json", &many, Kind::TooLarge, 413),
            ("binary", r#"{"value": "?"}"#, Kind::Conversion, 422),
            ("avro", r#"{"key": 1}"#, Kind::KeySchemaMissing, 422),
            ("avro", r#"{"value": 1}"#, Kind::ValueSchemaMissing, 422),
        ] {
            let error = read(format, records).unwrap_err();
            assert_eq!((error.kind, failure(&error).status().as_u16()), (kind, status));
        }
    }
}
