//! Malformed, oversized and slow requests to the port that serves records over HTTP.

use std::io::BufReader;
use std::sync::LazyLock;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use rand::RngExt as _;
use serde_json::json;
use strandline_harness::batch::{batch, bomb};
use strandline_harness::http::read_status;
use strandline_harness::wire::Wire;
use strandline_protocol::compression::{Codec, compress};

use super::{Attack, TOPIC, Target};
use crate::suites::admin::Api;
use crate::suites::tenants::{TIMEOUT, eventually};

pub(super) const ATTACKS: [(&str, Attack); 9] = [
    ("damaged requests", damaged_requests),
    ("damaged cursors", damaged_cursors),
    ("beyond the limits", beyond_limits),
    ("deep and wide JSON", json_bombs),
    ("gzip bombs", gzip_bombs),
    ("schemas that expand", expanding_schemas),
    ("bodies that never end", unfinished_bodies),
    ("slow readers", |target| slow_readers(target, 1, || batch(64, 14 << 10, 1))),
    ("slow readers of a bomb", |target| {
        slow_readers(target, 3, || bomb(Codec::Zstd, 24, 256 << 10))
    }),
];

const BODY_BYTES_MAX: usize = 8 << 20;

/// The user that `Secured` creates.
const LOGIN: &str = "Authorization: Basic YWxpY2U6cGFzc3dvcmQ=";

const LINES: &str = "application/x-ndjson";

/// A request whose body stays incomplete while the attacks run.
pub(super) struct SlowBody(Wire);

impl SlowBody {
    pub(super) fn begin(address: &str) -> Result<Self> {
        let mut wire = Wire::connect(address)?;
        wire.send_raw((head(&records(), LINES, 100) + "{").as_bytes())?;
        Ok(Self(wire))
    }

    pub(super) fn is_refused(&self) -> Result<()> {
        let status = status(&self.0)?;
        ensure!(status == 408, "status {status}");
        Ok(())
    }
}

fn records() -> String {
    format!("/v1/topics/{TOPIC}/records")
}

fn head(path: &str, content_type: &str, length: usize) -> String {
    format!(
        "POST {path} HTTP/1.1\r\nHost: localhost\r\n{LOGIN}\r\nContent-Type: {content_type}\r\n\
         Content-Length: {length}\r\n\r\n"
    )
}

fn post(path: &str, content_type: &str, body: &str) -> String {
    head(path, content_type, body.len()) + body
}

/// A request to each route that writes `value`, which is JSON.
fn writes(target: &Target, value: &str) -> Result<[String; 3]> {
    let v3 = Api::new(&target.address).with(LOGIN).v3_path(TOPIC)?;
    let record = format!(r#"{{"partition":0,"value":{value}}}"#);
    let v3_record = format!(r#"{{"partition_id":0,"value":{{"type":"JSON","data":{value}}}}}"#);
    Ok([
        post(&records(), LINES, &record),
        post(
            &format!("/topics/{TOPIC}"),
            "application/vnd.kafka.json.v2+json",
            &format!(r#"{{"records":[{record}]}}"#),
        ),
        post(&v3, "application/json", &v3_record),
    ])
}

fn status(wire: &Wire) -> Result<u16> {
    wire.socket().set_read_timeout(Some(TIMEOUT))?;
    read_status(BufReader::new(wire.socket()))
}

fn expect(target: &Target, request: &[u8], statuses: &[u16]) -> Result<()> {
    let mut wire = target.connect()?;
    // Ignored: the broker may refuse a request before it has all of it.
    let _ = wire.send_raw(request);
    let shown = || format!("{:?}", String::from_utf8_lossy(&request[..request.len().min(300)]));
    let status = status(&wire).with_context(shown)?;
    ensure!(statuses.contains(&status), "status {status} for {}", shown());
    Ok(())
}

fn damaged_requests(target: &mut Target) -> Result<()> {
    let requests = writes(target, r#"{"a":["\u00e9\"",1e9,null,{"base64":"AA=="}]}"#)?;
    for request in requests.iter().cycle().take(target.amount(300, 6_000)) {
        let body = request.find('{').context("no body")?;
        let mut bytes = request.clone().into_bytes();
        let at = target.rng.random_range(0..bytes.len());
        bytes[at] = target.rng.random();
        if at < body {
            // The broker may rightly wait for more.
            target.connect()?.send_raw(&bytes)?;
        } else {
            expect(target, &bytes, &[200, 400, 404, 422])?;
        }
    }
    Ok(())
}

fn damaged_cursors(target: &mut Target) -> Result<()> {
    let cursor =
        Api::new(&target.address).with(LOGIN).read_all(TOPIC, "offset=latest", None)?.cursor;
    for route in ["records?limit=1&", "events?"].repeat(target.amount(100, 2_000)) {
        let mut bytes = BASE64_URL_SAFE_NO_PAD.decode(&cursor)?;
        let at = target.rng.random_range(0..bytes.len());
        let length = target.rng.random_range(0..12);
        bytes.splice(at..=at, vec![target.rng.random::<u8>(); length]);
        let cursor = BASE64_URL_SAFE_NO_PAD.encode(bytes);
        let request = format!(
            "GET /v1/topics/{TOPIC}/{route}cursor={cursor} HTTP/1.1\r\nHost: localhost\r\n{LOGIN}\r\n\r\n"
        );
        expect(target, request.as_bytes(), &[200, 400])?;
    }
    Ok(())
}

fn beyond_limits(target: &mut Target) -> Result<()> {
    let chunked = head(&records(), "text/plain", 0)
        .replace("Content-Length: 0", "Transfer-Encoding: chunked");
    let chunk = format!("10000\r\n{}\r\n", "x".repeat(0x10000));
    for request in [
        head(&records(), LINES, BODY_BYTES_MAX + 1),
        head(&records(), LINES, 1 << 60),
        chunked + &chunk.repeat(BODY_BYTES_MAX / 0x10000 + 1),
        post(&records(), LINES, &"{\"value\":1}\n".repeat(100_000)),
        post(&records(), "text/plain", &"x".repeat(2 << 20)),
    ] {
        expect(target, request.as_bytes(), &[413])?;
    }
    expect(target, head(&records(), &"x".repeat(256 << 10), 0).as_bytes(), &[431])
}

/// A tree of these would overflow the stack, or take many times the memory of their text.
fn json_bombs(target: &mut Target) -> Result<()> {
    let deep = "[".repeat(200_000) + &"]".repeat(200_000);
    let wide = format!("[{}0]", "[0],".repeat(1_500_000));
    let headers = format!(r#"0,"headers":[{}["",""]]"#, r#"["",""],"#.repeat(800_000));
    for value in [deep, wide, headers] {
        for request in writes(target, &value)? {
            expect(target, request.as_bytes(), &[200, 400, 413, 422])?;
        }
    }
    Ok(())
}

/// Bodies that expand a thousandfold, at once, and together to many times the broker's memory.
fn gzip_bombs(target: &mut Target) -> Result<()> {
    /// Each has about 1 MiB inside. A body is several of them in a row.
    static MEMBERS: LazyLock<[Vec<u8>; 3]> = LazyLock::new(|| {
        let texts = ["x".to_owned(), "x\n".to_owned(), "x".repeat(140) + "\n"];
        texts.map(|text| {
            let whole = text.repeat((1 << 20) / text.len());
            compress(Codec::Gzip, whole.as_bytes()).expect("it writes to memory")
        })
    });
    let [one_line, short_lines, long_lines] = &*MEMBERS;
    let v2 = format!("/topics/{TOPIC}");
    let split = format!("{}?split=true", records());
    let bombs = [
        (records(), "text/plain", one_line.repeat(512), 413),
        (v2, "application/json", one_line.repeat(512), 413),
        // The others are within the limit on the body, but not on a record or on their number.
        (records(), "text/plain", one_line.repeat(8), 413),
        (split.clone(), "text/plain", short_lines.repeat(8), 413),
        // This one takes the most memory that a request may have, and then lacks its schema.
        (split + "&schema=value", "text/plain", long_lines.repeat(8), 404),
    ];
    let target = &*target;
    std::thread::scope(|scope| {
        let mut senders = Vec::new();
        for (path, content_type, body, status) in bombs.iter().cycle().take(4 * bombs.len()) {
            let head = head(path, content_type, body.len());
            let head = head.replace("\r\n\r\n", "\r\nContent-Encoding: gzip\r\n\r\n");
            let request = [head.as_bytes(), body.as_slice()].concat();
            senders.push(scope.spawn(move || expect(target, &request, &[*status])));
        }
        senders.into_iter().try_for_each(|sender| sender.join().ok().context("a panic")?)
    })
}

/// Small bodies and schemas that would each take gigabytes, several at once.
fn expanding_schemas(target: &mut Target) -> Result<()> {
    let long = "x".repeat(100_000);
    let fields = [json!({ "name": "note", "type": "string", "default": long })];
    let line = json!({ "type": "record", "name": "Line", "fields": fields });
    let lines = json!({ "type": "array", "items": line }).to_string();
    let (one, many) = (vec![json!({})], vec![json!({}); 30_000]);
    let numbered: String = (1..10_000).map(|at| format!("int32 f{at} = {at};")).collect();
    let scoped = format!("syntax = \"proto3\"; package {long}; message M {{ {numbered} }}");
    let properties = (0..10_000).map(|at| (at.to_string(), json!({ "type": "string" })));
    let inner = json!({ "properties": serde_json::Map::from_iter(properties) });
    let nested = json!({ "properties": { long: inner } }).to_string();
    let v2 = |format: &str, schema: &str, values: &[&[serde_json::Value]]| {
        let records =
            Vec::from_iter(values.iter().map(|it| json!({ "partition": 0, "value": it })));
        let body = json!({ "value_schema": schema, "records": records }).to_string();
        let content_type = format!("application/vnd.kafka.{format}.v2+json");
        post(&format!("/topics/{TOPIC}"), &content_type, &body)
    };
    // This one registers the schema.
    expect(target, v2("avro", &lines, &[&one]).as_bytes(), &[200])?;
    let own = format!("{}?schema=value", records());
    let requests = [
        (post(&own, "application/json", &json!(many).to_string()), 413),
        (post(&(own + "&split=true"), "text/plain", &"[{}]\n".repeat(10_000)), 413),
        (v2("avro", &lines, &[&many]), 413),
        (v2("protobuf", &scoped, &[&one]), 422),
        (v2("jsonschema", &nested, &[&one]), 422),
    ];
    let target = &*target;
    std::thread::scope(|scope| {
        let mut senders = Vec::new();
        for (request, status) in requests.iter().cycle().take(4 * requests.len()) {
            senders.push(scope.spawn(move || expect(target, request.as_bytes(), &[*status])));
        }
        senders.into_iter().try_for_each(|sender| sender.join().ok().context("a panic")?)
    })
}

/// Together they are larger than the broker's memory. They come once, and stay.
fn unfinished_bodies(target: &mut Target) -> Result<()> {
    let requests = writes(target, &format!("\"{}\"", "x".repeat(BODY_BYTES_MAX - 100)))?;
    for request in requests.iter().cycle().take(60 - target.held.len()) {
        let mut wire = target.connect()?;
        wire.socket().set_write_timeout(Some(Duration::from_millis(50)))?;
        // Ignored: a broker without memory for the body stops reading, or refuses it.
        let _ = wire.send_raw(&request.as_bytes()[..request.len() - 10]);
        target.held.push(wire);
    }
    Ok(())
}

/// Streams and reads of a large partition whose responses nobody reads. They come once, and stay.
fn slow_readers(target: &mut Target, partition: i32, batch: fn() -> bytes::Bytes) -> Result<()> {
    if !target.held.is_empty() {
        std::thread::sleep(Duration::from_millis(10));
        return Ok(());
    }
    let mut client = target.client()?;
    let query =
        format!("partition={partition}&offset={}", client.list_offset(TOPIC, partition, -1)?);
    for batch in std::iter::repeat_n(batch(), 16) {
        let (error, _) = client.produce(TOPIC, partition, &batch)?;
        ensure!(error == 0, "produce: error {error}");
    }
    for route in ["events", "records"].repeat(target.amount(50, 300)) {
        let request = format!(
            "GET /v1/topics/{TOPIC}/{route}?{query} HTTP/1.1\r\nHost: localhost\r\n{LOGIN}\r\n\r\n"
        );
        let mut wire = target.connect()?;
        wire.send_raw(request.as_bytes())?;
        target.held.push(wire);
    }
    eventually(|| {
        let page =
            Api::new(&target.address).with(LOGIN).get(&format!("{}?{query}&limit=1", records()))?;
        ensure!(page["records"][0].is_object(), "a reader beside them gets {page}");
        Ok(())
    })
}
