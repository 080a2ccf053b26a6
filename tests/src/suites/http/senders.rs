//! What programs send to one broker: times in seconds, webhooks, chunks of logs, and uploads at once.

use std::io::{BufReader, Write as _};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::broker::Broker;
use strandline_harness::http::{open, read_status};
use strandline_protocol::compression::{Codec, compress};

use super::{ensure_same, fields};
use crate::shared::common::strandline;
use crate::suite::Run;
use crate::suites::admin::Api;
use crate::suites::model::now;
use crate::suites::tenants::TIMEOUT;

const LINES: &str = "application/x-ndjson";
const JSON: &str = "application/json";
const V2_JSON: &str = "application/vnd.kafka.json.v2+json";

pub(super) fn run(run: &mut Run, broker: &Broker) -> Result<()> {
    let address = broker.http()?;
    let api = Api::new(&address);
    run.check("a timestamp in seconds is refused, not deleted", seconds(&api, broker));
    run.check("a webhook keeps its headers, but no login", webhook(&api));
    run.check("each event of a log shipper is a record", shippers(&api));
    run.check("a body without lines is not split", not_lines(&api));
    run.check("one URL takes all modes of CloudEvents", event_modes(&api));
    run.check("a line that is too large writes no other line", large_line(&api, broker));
    run.check("a refused write creates no topic", no_topic(&api));
    run.check("schema ids are checked as by the REST Proxy", schema_ids(&api));
    run.check("senders may close their half of the connection", half_closed(&api, &address));
    run.check("uploads that exceed the memory take turns", uploads(&api, &address));
    Ok(())
}

fn records_path(topic: &str, query: &str) -> String {
    format!("/v1/topics/{topic}/records?{query}")
}

fn seconds(api: &Api, broker: &Broker) -> Result<()> {
    for words in ["weekly --set retention.ms=7d", "forever --set retention.ms=-1"] {
        strandline(&format!("topic create {words} -b"))?.arg(broker.bootstrap()).output()?;
    }
    let seconds = now() / 1_000;
    let line = json!({ "timestamp": seconds, "value": 1 });
    let v2 = json!({ "records": [line] }).to_string();
    for (topic, status) in [("weekly", 400), ("forever", 200)] {
        let own = api.post(&records_path(topic, ""), LINES, &line.to_string())?;
        let proxy = api.post(&format!("/topics/{topic}"), V2_JSON, &v2)?;
        ensure!([own.status, proxy.status] == [status; 2], "{topic}: {own:?}, {proxy:?}");
    }
    let mixed = json!({ "records": [{ "value": 0 }, line, { "value": 2 }] }).to_string();
    strandline("topic create mixed-times --set retention.ms=7d -b")?
        .arg(broker.bootstrap())
        .output()?;
    let report: Value =
        serde_json::from_str(&api.post("/topics/mixed-times", V2_JSON, &mixed)?.body)?;
    let offsets = report["offsets"].as_array().with_context(|| report.to_string())?;
    let expected = [json!([0, null]), json!([null, 1]), json!([1, null])];
    ensure_same(&fields(offsets, &["offset", "error_code"]), &expected)?;
    let kept = api.read_all("forever", "", None)?.records;
    ensure_same(&fields(&kept, &["timestamp"]), &[json!([seconds]), json!([seconds])])?;
    let path = records_path("weekly", &format!("timestamp={seconds}.5"));
    api.expect(200, &format!("POST {path}"), &json!(1))?;
    for (fraction, count) in [(25, 1), (75, 0)] {
        let read = api.read_all("weekly", &format!("time={seconds}.{fraction}"), None)?.records;
        ensure!(read.len() == count, "from .{fraction}: {read:?}");
    }
    let produce = strandline("produce weekly --input json -b")?.arg(broker.bootstrap());
    let ended = produce.input(line.to_string()).finish()?;
    ensure!(!ended.is_success() && ended.stderr.contains("looks like seconds"), "{}", ended.all());
    Ok(())
}

fn webhook(api: &Api) -> Result<()> {
    let sender = api.clone().with("X-GitHub-Event: push").with("Cookie: session=secret");
    let line = |names| format!("POST {}", records_path("hooks", &format!("keep={names}")));
    sender.expect(400, &line("x-github-event,cookie"), &json!(1))?;
    sender.expect(200, &line("X-GitHub-Event"), &json!(2))?;
    let stored = api.read_all("hooks", "", None)?.records;
    let expected = json!(["2", [["x-github-event", "push"]]]);
    ensure_same(&fields(&stored, &["value", "headers"]), &[expected])
}

fn shippers(api: &Api) -> Result<()> {
    // A chunk of Fluent Bit's with short lines has about as many.
    let events: Vec<_> =
        (0..30_000).map(|n| json!({ "log": format!("GET /{n}") }).to_string()).collect();
    let wrapped: Vec<_> = events.iter().map(|event| format!(r#"{{"value":{event}}}"#)).collect();
    let array = format!("[{}]", events.join(","));
    let v2 = format!("\u{feff}{{\"records\":[{}]}}", wrapped.join(","));
    let expected: Vec<_> = events.iter().map(|event| json!([event])).collect();
    let own = |topic| records_path(topic, "split=true");
    for (topic, path, content_type, body, is_gzip) in [
        ("lines", own("lines"), LINES, events.join("\n"), false),
        ("zipped", own("zipped"), "text/plain", events.join("\r\n"), true),
        ("array", own("array"), JSON, array, false),
        ("chunk", "/topics/chunk".to_owned(), V2_JSON, v2, true),
    ] {
        let answer = if is_gzip {
            let gzip = compress(Codec::Gzip, body.as_bytes())?;
            api.clone().with("Content-Encoding: gzip").post_bytes(&path, content_type, &gzip)?
        } else {
            api.post(&path, content_type, &body)?
        };
        ensure!(answer.status == 200, "{topic}: {} {:.300}", answer.status, answer.body);
        let stored = api.read_all(topic, "", None)?.records;
        ensure_same(&fields(&stored, &["value"]), &expected).context(topic)?;
    }
    for (encoding, status) in [("gzip", 400), ("br", 415)] {
        let sender = api.clone().with(&format!("Content-Encoding: {encoding}"));
        sender.expect(status, &format!("POST {}", own("lines")), &json!("not compressed"))?;
    }
    Ok(())
}

fn not_lines(api: &Api) -> Result<()> {
    let path = records_path("garbage", "split=True");
    let wide = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for (content_type, body) in [
        ("application/gzip", compress(Codec::Gzip, b"a\nb\n")?),
        ("text/plain", wide("\u{feff}a\r\nb\r\n")),
        ("text/plain; charset=UTF-16LE", wide("日本\n語")),
    ] {
        let answer = api.post_bytes(&path, content_type, &body)?;
        ensure!(answer.status == 415, "{content_type}: {answer:?}");
    }
    ensure!(api.status_of(&records_path("garbage", ""))? == 404, "something was written");
    Ok(())
}

fn event_modes(api: &Api) -> Result<()> {
    let binary = api.clone().with("ce-source: /My%20Shop");
    for (sender, query, content_type, body) in [
        (&binary, "split=true", JSON, "[1, 2]"),
        (&binary, "split=true", JSON, ""),
        (api, "split=true", "application/cloudevents+json", "{\n}"),
        (api, "split=true", "application/cloudevents-batch+json", "[{}, {}]"),
        (api, "", "application/cloudevents-batch+json", "[{}, {}]"),
    ] {
        let answer = sender.post(
            &records_path("modes", &format!("partition=0&{query}")),
            content_type,
            body,
        )?;
        ensure!(answer.status == 200, "{body}: {answer:?}");
    }
    let stored = api.read_all("modes", "", None)?.records;
    let expected = ["[1, 2]", "", "{\n}", "{}", "{}", "[{}, {}]"].map(|value| json!([value]));
    ensure_same(&fields(&stored, &["value"]), &expected)?;
    let source = json!(["ce_source", "/My%20Shop"]);
    ensure!(
        stored[0]["headers"].as_array().is_some_and(|all| all.contains(&source)),
        "{}",
        stored[0]
    );
    Ok(())
}

fn large_line(api: &Api, broker: &Broker) -> Result<()> {
    strandline("topic create narrow --set max.message.bytes=20000 -b")?
        .arg(broker.bootstrap())
        .output()?;
    // The second length is within the limit, but its batch is not.
    for (length, status, stored) in [(30_000, 413, 0), (19_990, 413, 0), (19_900, 200, 3)] {
        let body = format!("before\n{}\nafter\n", "x".repeat(length));
        let answer = api.post(&records_path("narrow", "split=true"), "text/plain", &body)?;
        ensure!(answer.status == status, "{length}: {answer:?}");
        ensure!(api.read_all("narrow", "", None)?.records.len() == stored, "{length}");
    }
    Ok(())
}

fn no_topic(api: &Api) -> Result<()> {
    let large = "x".repeat(2 << 20);
    for (path, body, status) in [
        (records_path("refused", "partition=7000"), "1", 404),
        (records_path("refused", "schema=value"), "1", 404),
        (records_path("refused", ""), large.as_str(), 413),
        (api.v3_path("refused")?, r#"{"vaule": 1}"#, 200),
    ] {
        let answer = api.post(&path, JSON, body)?;
        ensure!(answer.status == status, "{path}: {answer:?}");
        ensure!(api.status_of(&records_path("refused", ""))? == 404, "{path} has created it");
    }
    Ok(())
}

fn schema_ids(api: &Api) -> Result<()> {
    let write = |topic: &str, field: &str, schema: Value| -> Result<Value> {
        let body = json!({ field: schema, "records": [{ "value": 5 }] }).to_string();
        let answer =
            api.post(&format!("/topics/{topic}"), "application/vnd.kafka.avro.v2+json", &body)?;
        Ok(serde_json::from_str(&answer.body)?)
    };
    let own = write("prices", "value_schema", json!(r#""int""#))?["value_schema_id"].take();
    let foreign = write("sums", "value_schema", json!(r#""long""#))?["value_schema_id"].take();
    let quoted = write("prices", "value_schema_id", json!(own.to_string()))?;
    ensure!(quoted["offsets"][0]["offset"].is_number(), "an id in quotes: {quoted}");
    let refused = write("prices", "value_schema_id", foreign.clone())?;
    ensure!(refused["error_code"] == 42205, "the id of another subject: {refused}");
    let without_subject = write("mixed", "value_schema_id", foreign)?;
    ensure!(without_subject["offsets"][0]["offset"].is_number(), "{without_subject}");
    Ok(())
}

fn half_closed(api: &Api, address: &str) -> Result<()> {
    const COUNT: usize = 50;
    for _ in 0..COUNT {
        let socket =
            open(address, &format!("POST {}", records_path("closed", "")), &[], "1", TIMEOUT)?;
        socket.shutdown(Shutdown::Write)?;
        let status = read_status(BufReader::new(socket))?;
        ensure!(status == 200, "status {status}");
    }
    ensure!(api.read_all("closed", "", None)?.records.len() == COUNT);
    Ok(())
}

/// Three senders stall with most of their bodies in the broker. Beside them, twelve send theirs at once.
fn uploads(api: &Api, address: &str) -> Result<()> {
    api.write("uploads", &[json!({ "value": "creates the topic" })])?;
    let body = (json!({ "value": "x".repeat(1_000) }).to_string() + "\n").repeat(4_000);
    let begin = || -> Result<TcpStream> {
        let headers = [format!("Content-Type: {LINES}"), format!("Content-Length: {}", body.len())];
        let line = format!("POST {}", records_path("uploads", ""));
        open(address, &line, &headers.each_ref().map(String::as_str), "", TIMEOUT)
    };
    let mut stalled = [begin()?, begin()?, begin()?];
    for socket in &mut stalled {
        socket.write_all(&body.as_bytes()[..body.len() - 1])?;
    }
    let upload = || -> Result<u16> {
        let mut socket = begin()?;
        for piece in body.as_bytes().chunks(200_000) {
            socket.write_all(piece)?;
            // The pace of a network, so that all bodies are incomplete at the same time.
            std::thread::sleep(Duration::from_millis(20));
        }
        read_status(BufReader::new(socket))
    };
    let statuses: Result<Vec<u16>> = std::thread::scope(|scope| {
        let senders = [(); 12].map(|()| scope.spawn(upload));
        senders.into_iter().map(|sender| sender.join().ok().context("a panic")?).collect()
    });
    let statuses = statuses?;
    ensure!(statuses == [200; 12], "the statuses are {statuses:?}");
    Ok(())
}
