//! `POST /v1/topics/TOPIC/records`.

use std::sync::Arc;

use axum::body::Body;
use axum::response::Response;
use serde::Deserialize;
use serde::de::IgnoredAny;
use strandline_admin::json_record::JsonRecord;
use strandline_admin::timestamp::instant;
use strandline_security::Operation;

use super::headers::{PARTITION_KEY, has_event_attributes, is_one_event, kept};
use super::record::{HEADERS_MAX, check_headers};
use super::split::{check_charset, split};
use super::validation::validate;
use super::{
    Api, Destination, Header, Outcome, RECORD_BYTES, Record, SchemaChoice, check_count, deliver,
    encode,
};
use crate::body::{Received, receive_whole};
use crate::caller::{Caller, Effort};
use crate::error::{Error, Kind, Result};
use crate::json::without_bom;
use crate::memory::Memory;
use crate::query::{Parameter, Query};
use crate::response::{JSON, PROBLEM, push_json, respond};

const SCHEMA: Parameter = Parameter::new(
    "schema",
    "string",
    "`value`, `key` or `key,value`: encode this JSON with the latest schema of the topic.",
);

const SPLIT: Parameter = Parameter::new(
    "split",
    "boolean",
    "Write each line of the body as a value, or with `application/json` each item of its array. \
     A CloudEvent in binary mode stays one record.",
);

pub(crate) const PARAMETERS: &[Parameter] = &[
    Parameter::new("key", "string", "The key."),
    Parameter::new("header", "array", "The headers of the record, each as NAME=VALUE."),
    Parameter::new("keep", "array", "Headers of the request that become headers of the record."),
    Parameter::new("partition", "integer", "The partition."),
    Parameter::new("timestamp", "string", "A date or Unix time."),
    SCHEMA,
    SPLIT,
];

/// How a body becomes records. The record has what the request says about all of them.
#[derive(Debug)]
enum Form {
    Value(Record),
    Split {
        shared: Record,
        is_json: bool,
    },
    /// Each line is a record in the form of `strandline produce --input json`.
    Records,
}

pub(crate) async fn post(
    caller: Caller,
    name: &str,
    query: Option<&str>,
    body: Body,
) -> Result<Response> {
    caller.require(Operation::Write, name).await?;
    let parameters = Query::parse(query, PARAMETERS)?;
    let parts = parameters.schema()?;
    let form = Form::of(&caller, &parameters)?;
    if matches!(form, Form::Records) {
        // The lines have their own keys, and so on.
        Query::parse(query, &[SCHEMA, SPLIT])?;
    }
    let is_split = matches!(form, Form::Split { .. });
    let (mut records, mut memory) = form.receive(&caller, body).await?;
    let mut destination = Destination::find(&caller, name, &records).await?;
    for &part in parts {
        let encoder =
            Box::pin(SchemaChoice::default().encoder(&caller, &destination, part)).await?;
        records = encode(&caller, Api::Own, encoder, part, records, &mut memory).await?;
    }
    let records = Arc::new(records);
    // A shipper sends a refused body again. Its records share their key and their timestamp, so a rule
    // about those refuses the first one already.
    if is_split {
        destination.check_sizes(&caller, &records).await?;
        Box::pin(validate(&caller, &mut destination, &records)).await?;
    }
    let outcomes = deliver(&caller, Api::Own, &mut destination, &records, &mut memory).await?;
    drop(records);
    let (status, report) = report(&outcomes);
    let report = memory.attach_report(report, caller.shares().memory.responses());
    Ok(respond(status, if status == 200 { JSON } else { PROBLEM }, report))
}

impl Form {
    fn of(caller: &Caller, query: &Query) -> Result<Self> {
        let media_type = caller.media_type();
        // Python's libraries send `True`.
        let is_split = query.get("split", |text| text.to_ascii_lowercase().parse::<bool>())?;
        let is_split = is_split == Some(true) && !is_one_event(&caller.headers, &media_type);
        if is_split {
            check_charset(&caller.header("content-type").unwrap_or_default())?;
        }
        let has_lines = matches!(
            &*media_type,
            "application/x-ndjson"
                | "application/ndjson"
                | "application/jsonl"
                | "application/jsonlines"
                | "application/x-jsonlines"
        );
        if has_lines && !is_split && !has_event_attributes(&caller.headers) {
            return Ok(Self::Records);
        }
        let shared = without_value(query, kept(&caller.headers, query, &media_type, is_split)?)?;
        let is_json = media_type == JSON || media_type.ends_with("+json");
        Ok(if is_split { Self::Split { shared, is_json } } else { Self::Value(shared) })
    }

    async fn receive(self, caller: &Caller, body: Body) -> Result<(Vec<Record>, Memory)> {
        let record_bytes = match &self {
            Self::Value(_) => None,
            Self::Split { shared, .. } => Some(shared.memory()),
            Self::Records => Some(RECORD_BYTES),
        };
        let Received { bytes, memory, records_max } =
            receive_whole(caller, body, record_bytes).await?;
        let effort = Effort::Linear(bytes.len());
        let records = match self {
            Self::Value(record) => vec![Record { value: Some(bytes), ..record }],
            Self::Split { shared, is_json } => {
                caller.compute(effort, move || split(&bytes, is_json, &shared, records_max)).await?
            }
            Self::Records => caller.compute(effort, move || lines(&bytes, records_max)).await?,
        };
        Ok((records, memory))
    }
}

/// The record that the parameters and the `kept` headers of the request describe.
fn without_value(query: &Query, kept: Vec<Header>) -> Result<Record> {
    let header = |text: &[u8]| {
        let at = text.iter().position(|byte| *byte == b'=');
        let at = at.ok_or_else(|| Kind::Invalid.because("invalid header: expected NAME=VALUE"))?;
        Ok((text[..at].to_vec(), Some(text[at + 1..].to_vec())))
    };
    let key = query.all("key").next().map(<[u8]>::to_vec);
    let key = key.or_else(|| kept.iter().find(|(name, _)| name[..] == *PARTITION_KEY)?.1.clone());
    let headers = query.all("header").map(header).chain(kept.into_iter().map(Ok));
    Ok(Record {
        partition: query.number("partition", 0)?,
        timestamp: query.get("timestamp", |text| {
            instant(text)
                .ok_or("expected Unix time, or a date such as 2026-12-24T08:30:00Z; write + as %2B")
        })?,
        key,
        value: None,
        headers: headers.collect::<Result<_>>()?,
    })
}

fn lines(body: &[u8], records_max: usize) -> Result<Vec<Record>> {
    let text = str::from_utf8(without_bom(body))
        .map_err(|error| Kind::Invalid.because(format!("invalid body: {error}")))?;
    limit_headers(text)?;
    let parsed = serde_json::Deserializer::from_str(text);
    let mut records = Vec::new();
    for record in parsed.into_iter::<JsonRecord>().take(records_max + 1) {
        let record = record.map_err(|error| {
            let Error { kind, detail, .. } = error.into();
            kind.because(format!(
                r#"{detail}; each line must be like {{"key": "k", "value": ...}}, unless you pass split=true"#
            ))
        })?;
        if record.transaction.is_some() {
            return Err(Kind::Invalid.because(format!(
                "record {} is marked as aborted or pending; export with --isolation read_committed",
                records.len() + 1
            )));
        }
        records.push(record.into());
    }
    check_count(records.len(), records_max)?;
    Ok(records)
}

fn limit_headers(lines: &str) -> Result<()> {
    #[derive(Deserialize)]
    struct Line {
        #[serde(default)]
        headers: Vec<IgnoredAny>,
    }
    // Each header is a list, so few bodies need to be read twice.
    if lines.matches('[').nth(HEADERS_MAX).is_none() {
        return Ok(());
    }
    let mut count = 0;
    for line in serde_json::Deserializer::from_str(lines).into_iter::<Line>() {
        count += line?.headers.len();
    }
    check_headers(count)
}

/// The status and the body of the response.
fn report(outcomes: &[Outcome]) -> (u16, Vec<u8>) {
    let error = summary(outcomes);
    let mut out = Vec::with_capacity(64 * (outcomes.len() + 1));
    match &error {
        Some(error) => {
            // The list becomes the last field of the problem.
            push_json(&mut out, &error.problem());
            out.pop();
            out.push(b',');
        }
        None => out.push(b'{'),
    }
    out.extend_from_slice(br#""records":["#);
    for (index, Outcome { partition, offset, .. }) in outcomes.iter().enumerate() {
        if index > 0 {
            out.push(b',');
        }
        // By hand, because serde would check the same names for escapes in every record.
        out.extend_from_slice(br#"{"status":""#);
        let status = offset.as_ref().map_or_else(|failure| failure.status(), |_| "written");
        out.extend_from_slice(status.as_bytes());
        out.extend_from_slice(br#"","partition":"#);
        push_json(&mut out, partition);
        match offset {
            Ok(offset) => {
                out.extend_from_slice(br#","offset":"#);
                push_json(&mut out, offset);
            }
            Err(failure) => {
                out.extend_from_slice(br#","error":"#);
                push_json(&mut out, &failure.code.name());
            }
        }
        out.push(b'}');
    }
    out.extend_from_slice(b"]}\n");
    (error.map_or(200, |error| error.kind.status()), out)
}

/// The error of the whole request: that of the first unknown record, or else of the first failed one.
fn summary(outcomes: &[Outcome]) -> Option<Error> {
    let errors =
        || outcomes.iter().filter_map(|outcome| Some(&outcome.offset.as_ref().err()?.error));
    let Error { kind, detail, .. } =
        errors().min_by_key(|error| error.kind != Kind::OutcomeUnknown)?;
    let written = outcomes.len() - errors().count();
    let unknown = errors().filter(|error| error.kind == Kind::OutcomeUnknown).count();
    let not_written = outcomes.len() - written - unknown;
    Some(kind.because(format!(
        "{detail} ({written} written, {not_written} not written, {unknown} unknown)"
    )))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use strandline_protocol::ErrorCode;

    use super::super::queue::Failure;
    use super::*;

    #[test]
    fn parameters_keep_their_bytes_and_typos_are_refused() {
        let read = |text| without_value(&Query::parse(Some(text), PARAMETERS)?, Vec::new());
        let record = read("key=%FF+%2B&header=a=b=c&header=d%3D&timestamp=1970-01-02").unwrap();
        assert_eq!(record.key.unwrap(), b"\xff +");
        assert_eq!(
            record.headers,
            [(b"a".to_vec(), Some(b"b=c".to_vec())), (b"d".to_vec(), Some(Vec::new()))]
        );
        assert_eq!(record.timestamp, Some(86_400_000));
        for text in ["kye=1", "key=1&key=2", "header=a", "partition=-1", "timestamp=2026"] {
            assert_eq!(read(text).unwrap_err().kind, Kind::Invalid, "{text}");
        }
    }

    #[test]
    fn the_partition_key_of_an_event_is_the_default_key() {
        for (text, key) in [("", b"own"), ("key=url", b"url")] {
            let kept = vec![(PARTITION_KEY.to_vec(), Some(b"own".to_vec()))];
            let query = Query::parse(Some(text), PARAMETERS).unwrap();
            let record = without_value(&query, kept.clone()).unwrap();
            assert_eq!(record.key.unwrap(), key);
            assert_eq!(record.headers, kept);
        }
    }

    #[test]
    fn one_bad_line_refuses_all() {
        const RECORDS_MAX: usize = 100;
        let status = |text: &str| {
            lines(text.as_bytes(), RECORDS_MAX)
                .map(|all| all.len())
                .map_err(|error| error.kind.status())
        };
        let good = "{\"value\": 1}\r\n";
        assert_eq!(status(&good.repeat(RECORDS_MAX)), Ok(RECORDS_MAX));
        assert_eq!(status(&good.repeat(RECORDS_MAX + 1)), Err(413));
        assert_eq!(status("\n"), Err(400));
        for bad in
            [r#"{"key": "k"}"#, r#"{"value": 1"#, r#"{"value": 1, "transaction": "aborted"}"#]
        {
            assert_eq!(status(&format!("{good}{bad}")), Err(400), "{bad}");
        }
        let headers = json!({"value": 1, "headers": vec![["", ""]; HEADERS_MAX / 2]}).to_string();
        assert_eq!(status(&headers.repeat(2)), Ok(2));
        assert_eq!(status(&headers.repeat(3)), Err(413));
        let deep = format!("{{\"value\": {}{}}}", "[".repeat(100_000), "]".repeat(100_000));
        assert_eq!(status(&deep), Ok(1));
    }

    #[test]
    fn the_status_is_that_of_the_worst_record() {
        let failed = |code, kind: Kind| Err(Arc::new(Failure { code, error: kind.because("why") }));
        let outcomes = [
            Ok(5),
            failed(ErrorCode::MessageTooLarge, Kind::TooLarge),
            failed(ErrorCode::RequestTimedOut, Kind::OutcomeUnknown),
        ];
        let outcomes =
            outcomes.map(|offset| Outcome { partition: 1, offset, log_append_time: None });
        let entries = [
            json!({"status": "written", "partition": 1, "offset": 5}),
            json!({"status": "not_written", "partition": 1, "error": "MESSAGE_TOO_LARGE"}),
            json!({"status": "unknown", "partition": 1, "error": "REQUEST_TIMED_OUT"}),
        ];
        for (count, status) in [(1, 200), (2, 413), (3, 504)] {
            let (found, body) = report(&outcomes[..count]);
            assert_eq!(found, status);
            assert_eq!(
                serde_json::from_slice::<Value>(&body).unwrap()["records"],
                json!(entries[..count])
            );
        }
    }
}
