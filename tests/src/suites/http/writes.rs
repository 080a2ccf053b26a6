//! Records are written over HTTP, and read over Kafka's protocol.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::{apache_kafka, tools};

use super::{BROKERS, Fate, consume, create_topic, ensure_same, fields};
use crate::suite::Run;
use crate::suites::model::PASSWORD;
use crate::suites::tenants::{OPERATOR, Site, eventually};

pub(super) fn run(run: &mut Run, site: &Site) {
    run.check("records have the form of produce and consume", forms(site));
    run.check("keys have the partitions of Java's producer", partitions(site));
    run.check("a write that partly fails says which part", partial(site));
    run.check("schemas encode, validate and decode", schemas(site));
    run.check("an invalid line refuses the whole body", invalid_line(site));
    run.check("a published client of the REST Proxy", published_client(site));
    run.check("version 3 of the REST Proxy, and its consumers", version_3(site));
}

fn forms(site: &Site) -> Result<()> {
    create_topic(site, OPERATOR, "forms", 2)?;
    create_topic(site, OPERATOR, "copy", 2)?;
    let api = site.http_at(1, OPERATOR);
    let query = "key=a%26b&partition=1&timestamp=1700000000123&header=h=1&header=h=2=3";
    let body = "a=b+c\r\n\ndata: é\n";
    let answer = api.post(
        &format!("/v1/topics/forms/records?{query}"),
        "application/x-www-form-urlencoded",
        body,
    )?;
    ensure!(answer.status == 200, "{answer:?}");
    let bytes = json!({ "base64": "/wA=" });
    let expected = [
        json!({
            "partition": 1, "key": "a&b", "value": body, "timestamp": 1_700_000_000_123_i64,
            "headers": [["h", "1"], ["h", "2=3"]],
        }),
        json!({ "partition": 1, "key": bytes, "value": null, "timestamp": 0 }),
        json!({ "partition": 1, "value": "", "timestamp": 5, "headers": [["a", null], ["b", bytes]] }),
    ];
    api.write("forms", &expected[1..])?;
    let stored = consume(site, "forms")?;
    let names = ["partition", "key", "value", "timestamp", "headers"];
    ensure_same(&fields(&stored, &names), &fields(&expected, &names))?;
    api.write("copy", &stored)?;
    ensure_same(&api.read_all("copy", "", None)?.records, &stored)
}

fn partitions(site: &Site) -> Result<()> {
    create_topic(site, OPERATOR, "by-java", 7)?;
    create_topic(site, OPERATOR, "by-http", 7)?;
    let keys = (0..200).map(|at| format!("{at}{}", "é".repeat(at % 5))).chain([String::new()]);
    let login = std::fs::read_to_string(site.properties(OPERATOR)?)?;
    let file = site.dir.join("java.properties");
    std::fs::write(
        &file,
        login.replace("=Scram", "=org.apache.kafka.common.security.scram.Scram"),
    )?;
    apache_kafka::tool_at(&site.bootstrap(), "ConsoleProducer")?
        .args(["--topic", "by-java", "--reader-property", "parse.key=true", "--command-config"])
        .arg(file)
        .input(keys.clone().map(|key| key + "\tx\n").collect::<String>())
        .output()?;
    let records: Vec<_> = keys.map(|key| json!({ "key": key, "value": "x" })).collect();
    site.http_at(2, OPERATOR).write("by-http", &records)?;
    let places =
        |topic| consume(site, topic).map(|it| fields(&it, &["partition", "offset", "key"]));
    ensure_same(&places("by-http")?, &places("by-java")?)
}

fn partial(site: &Site) -> Result<()> {
    let topic =
        json!({ "name": "keyed", "partitions": 2, "configs": { "cleanup.policy": "compact" } });
    site.api(OPERATOR).expect(201, "POST /v1/topics", &topic)?;
    let api = site.http_at(1, OPERATOR);
    let good = json!({ "partition": 1, "key": "k", "value": "good" });
    let fates = api.try_to_write("keyed", &[good.clone(), json!("not a record")])?;
    ensure!(fates == [Fate::NotWritten; 2], "with an invalid line: {fates:?}");
    let fates = api.try_to_write("keyed", &[json!({ "partition": 0, "value": "no key" }), good])?;
    ensure!(matches!(fates[..], [Fate::NotWritten, Fate::Written(_)]), "{fates:?}");
    ensure_same(&fields(&consume(site, "keyed")?, &["offset", "value"]), &[json!([0, "good"])])
}

fn schemas(site: &Site) -> Result<()> {
    create_topic(site, OPERATOR, "typed", 1)?;
    let schema =
        json!({ "type": "record", "name": "R", "fields": [{ "name": "n", "type": "int" }] });
    site.admin(OPERATOR, "schema register typed-value - --type avro")?
        .input(schema.to_string())
        .output()?;
    let api = site.http_at(1, OPERATOR);
    let raw = "POST /v1/topics/typed/records";
    let encoded = format!("{raw}?schema=value");
    let unknown_schema = "\0\0\0\0\x7fx";
    api.write("typed", &[json!({ "value": unknown_schema })])?;
    api.expect(400, &encoded, &json!({ "n": "seven" }))?;
    api.expect(200, &encoded, &json!({ "n": 7 }))?;
    let read = api.read_all("typed", "schema=value", None)?.records;
    ensure_same(&fields(&read, &["value"]), &[json!([unknown_schema]), json!([r#"{"n":7}"#])])?;
    ensure!(read[0]["error"].is_string() && read[1]["error"].is_null(), "{read:?}");
    site.client(OPERATOR, "topic alter typed --set schema.validation=full")?.output()?;
    for id in BROKERS {
        eventually(|| site.http_at(id, OPERATOR).expect(400, raw, &json!({ "n": 8 })))?;
    }
    api.expect(200, &encoded, &json!({ "n": 8 })).map(drop)
}

/// A shipper repeats a refused body, so the batches before the invalid value must not be written.
fn invalid_line(site: &Site) -> Result<()> {
    const LINES: usize = 20_000;
    let create = "topic create shipped --set schema.validation=full --set max.message.bytes=20000";
    site.client(OPERATOR, create)?.output()?;
    site.admin(OPERATOR, "schema register shipped-value - --type avro")?
        .input(r#""string""#)
        .output()?;
    let (api, path) = (site.http_at(1, OPERATOR), "/v1/topics/shipped/records");
    api.expect(200, &format!("POST {path}?schema=value"), &json!("an event that is valid"))?;
    let stored = api.read_all("shipped", "", None)?.records;
    let line = stored[0]["value"].as_str().context("the encoded value is not text")?;
    ensure!(!line.contains('\n'), "the schema's id makes two lines of {line:?}");
    let valid = format!("{line}\n").repeat(LINES);
    let split = format!("{path}?split=true");
    let answer = api.post(&split, "text/plain", &format!("{valid}no schema\n{valid}"))?;
    let is_named = answer.body.contains(&format!("record {} ", LINES + 1));
    ensure!(answer.status == 400 && is_named, "{} {:.300}", answer.status, answer.body);
    ensure!(api.post(&split, "text/plain", &valid)?.status == 200, "valid lines are refused");
    let count = api.read_all("shipped", "", None)?.records.len();
    ensure!(count == 1 + LINES, "the topic has {count} records");
    Ok(())
}

fn published_client(site: &Site) -> Result<()> {
    create_topic(site, OPERATOR, "v2", 1)?;
    let url =
        format!("http://{OPERATOR}:{}@{}", PASSWORD.replace(' ', "%20"), site.http_address(3));
    tools::rest_proxy_client()?.args([&url, "v2"]).output()?;
    // The proxy's JSON format stores strings with their quotes.
    let expected =
        [json!(["\"a\"", "\"text\""]), json!([null, "[1]"]), json!(["b", { "base64": "/wA=" }])];
    ensure_same(&fields(&consume(site, "v2")?, &["key", "value"]), &expected)
}

fn version_3(site: &Site) -> Result<()> {
    create_topic(site, OPERATOR, "v3", 1)?;
    let api = site.http_at(2, OPERATOR);
    let record = |kind, data| json!({ "value": { "type": kind, "data": data } }).to_string();
    let stream = [record("STRING", "}{"), record("BINARY", "?"), record("BINARY", "dGVh")].concat();
    let answer = api.post(&api.v3_path("v3")?, "application/json", &stream)?;
    let reports: Vec<Value> =
        answer.body.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
    ensure_same(
        &fields(&reports, &["error_code", "offset"]),
        &[json!([200, 0]), json!([400, null]), json!([200, 1])],
    )?;
    ensure!(site.kafka(OPERATOR)?.values("v3", 0)? == ["}{", "tea"]);
    let answer = api.send("POST /consumers/readers", "")?;
    ensure!(answer.status == 404 && answer.body.contains("/v1/topics/"), "{answer:?}");
    Ok(())
}
