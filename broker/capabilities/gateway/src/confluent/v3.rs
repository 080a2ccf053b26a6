//! `POST /v3/clusters/ID/topics/TOPIC/records`.
//!
//! The body is a stream of records. Those that have arrived are written together, and reported at
//! once, because a client may wait for a report before it sends the next record.

use std::sync::Arc;

use axum::body::{Body, HttpBody as _};
use axum::response::Response;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use strandline_admin::timestamp::instant;
use strandline_registry::client::Encoder;
use strandline_schema::Part;
use strandline_security::Operation;
use strandline_supervisor::spawn_owned;
use strandline_tenancy::Rate;
use strandline_text::dates::date_with_millis;

use super::data::{Format, headers, lenient_number};
use super::reports::Reports;
use super::scanner::Framer;
use crate::Slot;
use crate::body::Upload;
use crate::caller::{Caller, Effort};
use crate::error::{Error, Kind, Result};
use crate::response::{JSON, json_line, push_json, respond};
use crate::write::{
    Api, Destination, Outcome, RECORD_BYTES, Record, SchemaChoice, deliver, encode,
};

/// The most records, and roughly the most bytes, that are written together.
const GROUP_RECORDS: usize = 256;
const GROUP_BYTES: usize = 1 << 20;

/// The first time that RFC 3339 cannot express, in ms.
const YEAR_10000: i64 = 253_402_300_800_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Item {
    partition_id: Option<i32>,
    timestamp: Option<Box<RawValue>>,
    headers: Option<Box<RawValue>>,
    key: Option<Data>,
    value: Option<Data>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Data {
    r#type: Option<String>,
    data: Option<Box<RawValue>>,
    subject: Option<String>,
    subject_name_strategy: Option<String>,
    #[serde(default, deserialize_with = "lenient_number")]
    schema_id: Option<i32>,
    #[serde(default, deserialize_with = "lenient_number")]
    schema_version: Option<i32>,
    schema: Option<String>,
}

#[derive(Debug)]
struct Parsed {
    record: Record,
    schemas: Vec<(Part, SchemaChoice)>,
    /// What is known of its report before it is written.
    report: Value,
}

struct Stream {
    caller: Caller,
    destination: Destination,
    upload: Upload,
    framer: Framer,
    /// Set if the stream counts among the requests that can last forever.
    slot: Option<Slot>,
    /// Whether a record has failed that the client should send again.
    has_gap: bool,
    /// The last schemas of keys and of values.
    encoders: [Option<(SchemaChoice, Arc<Encoder>)>; 2],
}

pub(crate) fn clusters(caller: &Caller) -> Response {
    let cluster = json!({"kind": "KafkaCluster", "cluster_id": cluster_id(caller)});
    let list = json!({"kind": "KafkaClusterList", "metadata": {"next": null}, "data": [cluster]});
    respond(200, JSON, json_line(&list))
}

pub(crate) async fn produce(
    caller: Caller,
    cluster: &str,
    name: &str,
    body: Body,
) -> Result<Response> {
    caller.require(Operation::Write, name).await?;
    if cluster != cluster_id(&caller) {
        return Err(
            Kind::NotFound.because(format!("the id of this cluster is {}", cluster_id(&caller)))
        );
    }
    if caller.media_type() != JSON || caller.sends_gzip() != Ok(false) {
        return Err(Kind::UnsupportedMediaType
            .because("Content-Type must be application/json, without Content-Encoding"));
    }
    let is_chunked = body.size_hint().exact().is_none();
    let slot = is_chunked.then(|| caller.occupy_as_reader()).transpose()?;
    let mut upload = Upload::new(body, caller.shares().memory.requests(), caller.turns());
    // A client with `Expect: 100-continue` sends nothing if the response begins first.
    if !upload.receive().await? {
        return Err(Kind::Invalid.because("the body has no records"));
    }
    let destination = Destination::find(&caller, name, &[]).await?;
    let abort = caller.connection.abort.clone();
    let (mut reports, response) = Reports::open(caller.shares().memory.responses(), abort);
    let mut stream = Stream {
        caller,
        destination,
        upload,
        framer: Framer::default(),
        slot,
        has_gap: false,
        encoders: [None, None],
    };
    // Before the response, so that a topic that cannot be created gets a status.
    if matches!(stream.destination, Destination::New { .. }) {
        Box::pin(stream.step(&mut reports)).await?;
    }
    // Only a client that streams its body can wait for a report before it sends more.
    if is_chunked {
        reports.begin_response();
    }
    spawn_owned(Box::pin(stream.run(reports)));
    Ok(response.await)
}

pub(crate) fn failure(error: &Error) -> Response {
    respond(error.kind.status(), JSON, json_line(&error_report(error)))
}

fn error_report(error: &Error) -> Value {
    json!({"error_code": error.kind.status(), "message": error.detail})
}

fn cluster_id(caller: &Caller) -> String {
    caller.broker().metadata.topology().cluster_id.to_string()
}

impl Stream {
    async fn run(mut self, mut reports: Reports) {
        loop {
            match self.step(&mut reports).await {
                Ok(true) => {}
                Ok(false) => break,
                Err(error) => {
                    reports.add_last(json_line(&error_report(&error))).await;
                    break;
                }
            }
        }
        // The request must give up its slots before the connection can begin the next one.
        drop(self.caller);
        drop(self.slot);
        drop(reports);
        self.upload.discard().await;
    }

    /// Writes and reports the records that arrive next. Returns false at the end of the body.
    async fn step(&mut self, reports: &mut Reports) -> Result<bool> {
        let Some(first) = self.receive().await? else { return Ok(false) };
        // Later records would wait for the same outage again, or overtake those that have failed.
        if self.has_gap {
            return Err(Kind::Unavailable.because(
                "an earlier record has failed, so nothing from here on was written; send the rest \
                 in a new request",
            ));
        }
        self.caller.check_login().await?;
        self.caller.require(Operation::Write, self.destination.name()).await?;
        self.destination.refresh(&self.caller).await?;
        reports.add(Box::pin(self.write_group(first)).await?).await?;
        self.upload.resume();
        Ok(true)
    }

    /// Waits for the next record. `None` at the end of the body.
    async fn receive(&mut self) -> Result<Option<Vec<u8>>> {
        loop {
            if let Some(json) = self.framer.next_value(&self.upload.bytes)? {
                return Ok(Some(json));
            }
            if !self.upload.receive().await? {
                return match self.upload.bytes.trim_ascii() {
                    [] => Ok(None),
                    _ => {
                        Err(Kind::Invalid.because("the body does not end with a whole JSON object"))
                    }
                };
            }
        }
    }

    /// Writes a record and those that have arrived after it. Returns a line for each.
    async fn write_group(&mut self, first: Vec<u8>) -> Result<Vec<u8>> {
        // The shortest record is `{}`.
        let length = self.upload.bytes.len();
        self.upload.finish(4 * length + (length / 2).min(GROUP_RECORDS) * RECORD_BYTES).await?;
        let mut records = Vec::new();
        let mut reports = Vec::new();
        let mut bytes = 0;
        let mut next = Some(first);
        while let Some(json) = next {
            let prepared = self.prepare(json).await;
            // No Produce request limits the rate of invalid records.
            if let (Err(_), Some(account)) = (&prepared, &self.caller.account) {
                account.pass(Rate::Requests, 1).await;
            }
            self.has_gap |= prepared.as_ref().is_err_and(Error::is_retriable);
            reports.push(prepared.map(|(record, report)| {
                bytes += record.size();
                records.push(record);
                report
            }));
            next = if reports.len() < GROUP_RECORDS && bytes < GROUP_BYTES && !self.has_gap {
                // The next step gets the same error, after the reports of this group.
                self.framer.next_value(&self.upload.bytes).unwrap_or_default()
            } else {
                None
            };
        }
        self.framer.release(&mut self.upload.bytes);
        let memory = &mut self.upload.memory;
        let outcomes =
            deliver(&self.caller, Api::Confluent, &mut self.destination, &records, memory).await?;
        let mut outcomes = outcomes.into_iter();
        let mut lines = Vec::new();
        for report in reports {
            let report = report.and_then(|report| {
                self.complete(report, outcomes.next().expect("each record has an outcome"))
            });
            self.has_gap |= report.as_ref().is_err_and(Error::is_retriable);
            push_json(&mut lines, &report.unwrap_or_else(|error| error_report(&error)));
            lines.extend_from_slice(b"\r\n");
        }
        Ok(lines)
    }

    async fn prepare(&mut self, json: Vec<u8>) -> Result<(Record, Value)> {
        let caller = &self.caller;
        let now_ms = caller.broker().clock.unix_millis();
        let parsing = caller.compute(Effort::Linear(json.len()), move || parse(&json, now_ms));
        let Parsed { mut record, schemas, mut report } = parsing.await?;
        for (part, choice) in schemas {
            let last = &mut self.encoders[usize::from(part == Part::Value)];
            let encoder = match last.take().filter(|(known, _)| *known == choice) {
                Some((_, encoder)) => encoder,
                None => Box::pin(choice.clone().encoder(caller, &self.destination, part)).await?,
            };
            *last = Some((choice, Arc::clone(&encoder)));
            report[part.name()]["schema_id"] = encoder.id().into();
            let memory = &mut self.upload.memory;
            record = encode(caller, Api::Confluent, encoder, part, vec![record], memory)
                .await?
                .remove(0);
        }
        self.destination.check(caller, std::slice::from_ref(&record))?;
        for part in Part::BOTH {
            if let Some(described) = report.get_mut(part.name()) {
                described["size"] = record.part(part).as_ref().map_or(0, Vec::len).into();
            }
        }
        Ok((record, report))
    }

    fn complete(&self, mut report: Value, outcome: Outcome) -> Result<Value> {
        report["offset"] = outcome.offset.map_err(|failure| failure.error.clone())?.into();
        if let Some(time) = outcome.log_append_time {
            report["timestamp"] = date_with_millis(time).to_string().into();
        }
        report["partition_id"] = outcome.partition.into();
        report["topic_name"] = self.destination.name().into();
        report["cluster_id"] = cluster_id(&self.caller).into();
        Ok(report)
    }
}

fn parse(json: &[u8], now_ms: i64) -> Result<Parsed> {
    let item: Item = serde_json::from_slice(json)?;
    let time = item.timestamp.map_or(Some(now_ms), |time| instant(time.get().trim_matches('"')));
    let time = time.filter(|ms| (0..YEAR_10000).contains(ms));
    let time = time.ok_or_else(|| {
        Kind::Invalid.because("expected a timestamp such as 2026-12-24T08:30:00Z")
    })?;
    let mut report = json!({"error_code": 200, "timestamp": date_with_millis(time).to_string()});
    let mut record = Record {
        partition: item.partition_id,
        timestamp: Some(time),
        headers: headers(item.headers.as_deref(), &mut 0)?,
        ..Record::default()
    };
    let mut schemas = Vec::new();
    for (part, data) in [(Part::Key, item.key), (Part::Value, item.value)] {
        let Some(data) = data else { continue };
        let unknown = || {
            Kind::Invalid
                .because("the type must be BINARY, STRING, JSON, AVRO, JSONSCHEMA or PROTOBUF")
        };
        let format = data
            .r#type
            .as_deref()
            .map(|name| Format::named(name).ok_or_else(unknown))
            .transpose()?;
        report[part.name()] =
            data.r#type.as_ref().map_or_else(|| json!({}), |name| json!({"type": name}));
        *record.part(part) = format.unwrap_or(Format::Json).bytes(data.data.as_deref())?;
        schemas.extend(data.schema_choice(format)?.map(|choice| (part, choice)));
    }
    Ok(Parsed { record, schemas, report })
}

impl Data {
    /// Data without a type has a schema.
    fn schema_choice(self, format: Option<Format>) -> Result<Option<SchemaChoice>> {
        if self.subject.is_none()
            && self.subject_name_strategy.is_some_and(|name| name != "TOPIC_NAME")
        {
            return Err(
                Kind::Invalid.because("with this subject_name_strategy, pass the subject too")
            );
        }
        let mut choice = SchemaChoice {
            id: self.schema_id,
            subject: self.subject,
            version: self.schema_version,
            text: self.schema,
            format: None,
        };
        match format {
            None => {}
            Some(Format::Schema(name)) => choice.format = Some(name),
            Some(_) if choice == SchemaChoice::default() => return Ok(None),
            Some(_) => {
                return Err(Kind::Invalid.because("BINARY, STRING and JSON cannot have a schema"));
            }
        }
        Ok(self.data.map(|_| choice))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_part_has_its_own_type() {
        let json = br#"{"partition_id": 2, "timestamp": "1970-01-02T00:00:00Z",
            "key": {"type": "STRING", "data": "k"}, "value": {"schema_id": 7, "data": {"n": 1}}}"#;
        let Parsed { record, schemas, report } = parse(json, 5).unwrap();
        assert_eq!((record.partition, record.timestamp), (Some(2), Some(86_400_000)));
        assert_eq!(record.key.unwrap(), b"k");
        assert_eq!(record.value.unwrap(), br#"{"n":1}"#);
        assert_eq!(
            schemas,
            [(Part::Value, SchemaChoice { id: Some(7), ..SchemaChoice::default() })]
        );
        assert_eq!(report["timestamp"], "1970-01-02T00:00:00.000Z");
    }

    #[test]
    fn nothing_in_a_record_is_ignored() {
        for json in [
            r#"{"value": {"item": "tea"}}"#,
            r#"{"value": {"type": "XML", "data": ""}}"#,
            r#"{"value": {"type": "JSON", "schema_id": 1, "data": 1}}"#,
            r#"{"value": {"subject_name_strategy": "RECORD_NAME", "data": 1}}"#,
            r#"{"timestamp": "9999-12-31T23:59:59-05:00"}"#,
        ] {
            assert_eq!(parse(json.as_bytes(), 0).unwrap_err().kind.status(), 400, "{json}");
        }
    }
}
