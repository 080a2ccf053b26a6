//! `POST /v1/topics/TOPIC/records`.

use axum::body::Body;
use axum::response::Response;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;
use strandline_admin::json_record::JsonRecord;
use strandline_admin::timestamp::instant;
use strandline_security::Operation;

use super::record::{HEADERS_MAX, check_headers};
use super::{
    Api, Outcome, RECORDS_MAX, Record, SchemaChoice, check_count, deliver, encode, find_or_create,
};
use crate::body::Upload;
use crate::caller::{Caller, Effort};
use crate::error::{Error, Kind, Result};
use crate::query::{Parameter, Query};
use crate::response::{JSON, PROBLEM, push_json, respond};

const SCHEMA: Parameter = Parameter::new(
    "schema",
    "string",
    "`value`, `key` or `key,value`: encode this JSON with the latest schema of the topic.",
);

pub(crate) const PARAMETERS: &[Parameter] = &[
    Parameter::new("key", "string", "The key of a single record."),
    Parameter::new("header", "array", "The headers of a single record, each as NAME=VALUE."),
    Parameter::new("partition", "integer", "The partition of a single record."),
    Parameter::new("timestamp", "string", "The date or Unix time of a single record."),
    SCHEMA,
];

pub(crate) async fn post(
    caller: Caller,
    name: &str,
    query: Option<&str>,
    body: Body,
) -> Result<Response> {
    caller.require(Operation::Write, name).await?;
    let has_lines = matches!(
        &*caller.media_type()?,
        "application/x-ndjson"
            | "application/ndjson"
            | "application/jsonl"
            | "application/jsonlines"
            | "application/x-jsonlines"
    );
    let query = Query::parse(query, if has_lines { &[SCHEMA] } else { PARAMETERS })?;
    let parts = query.schema()?;
    let (body, memory) = Upload::whole(body, caller.shares().memory.requests()).await?;
    let mut records = match has_lines {
        true => caller.compute(Effort::Linear(body.len()), move || lines(&body)).await?,
        false => vec![single(&query, body)?],
    };
    let topic = find_or_create(&caller, name, &records).await?;
    for &part in parts {
        let encoder = Box::pin(SchemaChoice::default().encoder(&caller, &topic, part)).await?;
        records = encode(&caller, Api::Own, encoder, part, records).await?;
    }
    Ok(report(&deliver(&caller, Api::Own, &topic, &records, memory).await?))
}

fn single(query: &Query, value: Vec<u8>) -> Result<Record> {
    let header = |text: &[u8]| {
        let at = text.iter().position(|byte| *byte == b'=');
        let at = at.ok_or_else(|| Kind::Invalid.because("invalid header: expected NAME=VALUE"))?;
        Ok((text[..at].to_vec(), Some(text[at + 1..].to_vec())))
    };
    Ok(Record {
        partition: query.number("partition", 0)?,
        timestamp: query.get("timestamp", |text| {
            instant(text)
                .ok_or("expected Unix time, or a date such as 2026-12-24T08:30:00Z; write + as %2B")
        })?,
        key: query.all("key").next().map(<[u8]>::to_vec),
        value: Some(value),
        headers: query.all("header").map(header).collect::<Result<_>>()?,
    })
}

fn lines(body: &[u8]) -> Result<Vec<Record>> {
    let text = str::from_utf8(body)
        .map_err(|error| Kind::Invalid.because(format!("invalid body: {error}")))?;
    let text = text.trim_start_matches('\u{feff}');
    limit_headers(text)?;
    let parsed = serde_json::Deserializer::from_str(text);
    let mut records = Vec::new();
    for record in parsed.into_iter::<JsonRecord>().take(RECORDS_MAX + 1) {
        let record = record.map_err(|error| {
            let Error { kind, detail } = error.into();
            kind.because(format!(
                r#"{detail}; each line must be like {{"key": "k", "value": ...}}"#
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
    check_count(records.len())?;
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

fn report(outcomes: &[Outcome]) -> Response {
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
        match offset {
            // By hand, because serde would check the same names for escapes in every record.
            Ok(offset) => {
                out.extend_from_slice(br#"{"status":"written","partition":"#);
                push_json(&mut out, partition);
                out.extend_from_slice(br#","offset":"#);
                push_json(&mut out, offset);
                out.push(b'}');
            }
            Err(failure) => {
                let name = failure.code.name();
                let entry =
                    json!({"status": failure.status(), "partition": partition, "error": name});
                push_json(&mut out, &entry);
            }
        }
    }
    out.extend_from_slice(b"]}\n");
    match error {
        Some(error) => respond(error.kind.status(), PROBLEM, out),
        None => respond(200, JSON, out),
    }
}

/// The error of the whole request: that of the first unknown record, or else of the first failed one.
fn summary(outcomes: &[Outcome]) -> Option<Error> {
    let errors =
        || outcomes.iter().filter_map(|outcome| Some(&outcome.offset.as_ref().err()?.error));
    let Error { kind, detail } = errors().min_by_key(|error| error.kind != Kind::OutcomeUnknown)?;
    let written = outcomes.len() - errors().count();
    let unknown = errors().filter(|error| error.kind == Kind::OutcomeUnknown).count();
    let not_written = outcomes.len() - written - unknown;
    Some(kind.because(format!(
        "{detail} ({written} written, {not_written} not written, {unknown} unknown)"
    )))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::Value;
    use strandline_protocol::ErrorCode;

    use super::super::queue::Failure;
    use super::*;

    #[test]
    fn parameters_keep_their_bytes_and_typos_are_refused() {
        let read = |text| single(&Query::parse(Some(text), PARAMETERS)?, Vec::new());
        let record = read("key=%FF+%2B&header=a=b=c&header=d%3D&timestamp=1970-01-02").unwrap();
        assert_eq!(record.key.unwrap(), b"\xff +");
        assert_eq!(
            record.headers,
            [(b"a".to_vec(), Some(b"b=c".to_vec())), (b"d".to_vec(), Some(Vec::new()))]
        );
        assert_eq!(record.timestamp, Some(86_400_000));
        assert_eq!(record.value, Some(Vec::new()), "an empty body is no tombstone");
        for text in ["kye=1", "key=1&key=2", "header=a", "partition=-1", "timestamp=2026"] {
            assert_eq!(read(text).unwrap_err().kind, Kind::Invalid, "{text}");
        }
    }

    #[test]
    fn one_bad_line_refuses_all() {
        let status = |text: &str| {
            lines(text.as_bytes()).map(|all| all.len()).map_err(|error| error.kind.status())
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

    #[tokio::test]
    async fn the_status_is_that_of_the_worst_record() {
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
            let response = report(&outcomes[..count]);
            assert_eq!(response.status().as_u16(), status);
            let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
            assert_eq!(
                serde_json::from_slice::<Value>(&body).unwrap()["records"],
                json!(entries[..count])
            );
        }
    }
}
