//! `POST /topics/TOPIC[/partitions/N]`.

use std::sync::Arc;

use axum::body::Body;
use axum::response::Response;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::json;
use serde_json::value::RawValue;
use strandline_protocol::ErrorCode;
use strandline_schema::Part;
use strandline_security::Operation;

use super::data::{Format, headers, lenient_number};
use crate::body::{Received, receive_whole};
use crate::caller::{Caller, Effort};
use crate::error::{Error, Kind, Result};
use crate::json::{items, without_bom};
use crate::memory::Memory;
use crate::response::{JSON, json_line, respond};
use crate::write::{
    Api, Destination, Failure, Outcome, RECORD_BYTES, Record, SchemaChoice, check_count,
    check_retention, deliver, encode,
};

const MEDIA_TYPE: &str = "application/vnd.kafka.v2+json";

/// The `error_code` of a record.
const REFUSED: u8 = 1;
const RETRIABLE: u8 = 2;

#[derive(Deserialize)]
struct Request<'a> {
    #[serde(borrow)]
    records: &'a RawValue,
    key_schema: Option<String>,
    #[serde(default, deserialize_with = "lenient_number")]
    key_schema_id: Option<i32>,
    value_schema: Option<String>,
    #[serde(default, deserialize_with = "lenient_number")]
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
    #[serde(serialize_with = "serialize_offsets")]
    offsets: Vec<Outcome>,
    key_schema_id: Option<i32>,
    value_schema_id: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error_code: Option<u16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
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
    let format = format_of(&caller.media_type())?;
    let Received { bytes, mut memory, records_max } =
        receive_whole(&caller, body, Some(RECORD_BYTES)).await?;
    let effort = Effort::Linear(bytes.len());
    let parsing = caller.compute(effort, move || parse(&bytes, format, partition, records_max));
    let Parsed { mut records, schemas } = parsing.await?;
    let mut destination = Destination::find(&caller, name, &records).await?;
    let mut report = Report::default();
    for (part, choice) in schemas {
        let encoder = Box::pin(choice.encoder(&caller, &destination, part)).await?;
        match part {
            Part::Key => report.key_schema_id = Some(encoder.id()),
            Part::Value => report.value_schema_id = Some(encoder.id()),
        }
        records = encode(&caller, Api::Confluent, encoder, part, records, &mut memory).await?;
    }
    report.offsets = write(&caller, &mut destination, records, &mut memory).await?;
    let error = error_of_request(&report.offsets);
    report.error_code = error.map(|error| error_code(error.kind));
    report.message = error.map(|error| error.detail.clone());
    let status = error.map_or(200, |error| error.kind.status());
    let report = memory.attach_report(json_line(&report), caller.shares().memory.responses());
    Ok(respond(status, MEDIA_TYPE, report))
}

/// A record that retention would delete at once fails alone. The request fails if all are like that.
async fn write(
    caller: &Caller,
    destination: &mut Destination,
    mut records: Vec<Record>,
    memory: &mut Memory,
) -> Result<Vec<Outcome>> {
    let config = destination.config(caller);
    let now_ms = caller.broker().clock.unix_millis();
    let mut refusals = Vec::with_capacity(records.len());
    records.retain(|record| {
        let checked = check_retention(record, &config, now_ms);
        let is_accepted = checked.is_ok();
        let failure = |error| Arc::new(Failure { code: ErrorCode::InvalidTimestamp, error });
        refusals.push(checked.err().map(failure));
        is_accepted
    });
    if let Some(Some(failure)) = refusals.first().filter(|_| records.is_empty()) {
        return Err(failure.error.clone());
    }
    let mut delivered =
        deliver(caller, Api::Confluent, destination, &records, memory).await?.into_iter();
    let outcomes = refusals.into_iter().map(|refusal| match refusal {
        // The report of a failed record has no partition.
        Some(failure) => Outcome { partition: -1, offset: Err(failure), log_append_time: None },
        None => delivered.next().expect("each record has an outcome"),
    });
    Ok(outcomes.collect())
}

/// The proxy answers 200 whatever became of the records, unless one was forbidden. But senders that
/// check only the status would discard their records, so a request also fails if no record is known to
/// be written and all are worth a retry.
fn error_of_request(outcomes: &[Outcome]) -> Option<&Error> {
    let errors =
        || outcomes.iter().filter_map(|outcome| Some(&outcome.offset.as_ref().err()?.error));
    if let Some(forbidden) = errors().find(|error| error.kind == Kind::Forbidden) {
        return Some(forbidden);
    }
    if errors().filter(|error| error.is_retriable()).count() < outcomes.len() {
        return None;
    }
    errors().min_by_key(|error| error.kind != Kind::OutcomeUnknown)
}

pub(crate) fn failure(error: &Error) -> Response {
    let code = error_code(error.kind);
    let status = if code < 1_000 { code } else { code / 100 };
    respond(status, MEDIA_TYPE, json_line(&json!({"error_code": code, "message": error.detail})))
}

fn error_code(kind: Kind) -> u16 {
    match kind {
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
    }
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

fn parse(
    body: &[u8],
    format: Format,
    partition: Option<i32>,
    records_max: usize,
) -> Result<Parsed> {
    let request: Request<'_> = serde_json::from_slice(without_bom(body))?;
    let list = items::<Item<'_>>(request.records.get().as_bytes(), records_max)?;
    check_count(list.len(), records_max)?;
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
    let mut records = list.into_iter().map(convert).collect::<Result<Vec<_>>>()?;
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

fn serialize_offsets<S: Serializer>(outcomes: &[Outcome], to: S) -> Result<S::Ok, S::Error> {
    to.collect_seq(outcomes.iter().map(Offset::from))
}

impl From<&Outcome> for Offset {
    fn from(outcome: &Outcome) -> Self {
        match &outcome.offset {
            Ok(offset) => Self {
                partition: Some(outcome.partition),
                offset: Some(*offset),
                ..Self::default()
            },
            Err(failure) => Self {
                error_code: Some(if failure.error.is_retriable() { RETRIABLE } else { REFUSED }),
                error: Some(format!("{}: {:.200}", failure.status(), failure.error.detail)),
                ..Self::default()
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RECORDS_MAX: usize = 100;

    fn read(format: &str, records: &str) -> Result<Parsed> {
        let format = format_of(&format!("application/vnd.kafka.{format}.v2+json"))?;
        parse(format!(r#"{{"records": [{records}]}}"#).as_bytes(), format, None, RECORDS_MAX)
    }

    #[test]
    fn a_byte_order_mark_and_an_id_in_quotes_are_accepted() {
        let body =
            "\u{feff}{\"value_schema_id\": \"7\", \"key_schema_id\": null, \"records\": [{}]}";
        let parsed = parse(body.as_bytes(), Format::Schema("AVRO"), None, 1).unwrap();
        assert!(matches!(&parsed.schemas[..], [(Part::Value, SchemaChoice { id: Some(7), .. })]));
    }

    #[test]
    fn a_request_fails_if_nothing_is_written_and_a_retry_may_help() {
        let outcome = |kind: &Option<Kind>| {
            let failure =
                |kind: Kind| Failure { code: ErrorCode::None, error: kind.because("why") };
            let offset = kind.map_or(Ok(0), |kind| Err(Arc::new(failure(kind))));
            Outcome { partition: 0, offset, log_append_time: None }
        };
        for (kinds, status) in [
            ([Some(Kind::Unavailable), Some(Kind::Unavailable)], 503),
            ([Some(Kind::Unavailable), Some(Kind::OutcomeUnknown)], 504),
            ([Some(Kind::Unavailable), Some(Kind::TooLarge)], 200),
            ([Some(Kind::Unavailable), None], 200),
            ([Some(Kind::Forbidden), None], 403),
        ] {
            let outcomes = kinds.each_ref().map(outcome);
            let found = error_of_request(&outcomes).map_or(200, |error| error.kind.status());
            assert_eq!(found, status, "{kinds:?}");
        }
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
