//! What the broker accepts from producers, and the commands that encode and decode.

use anyhow::{Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};
use strandline_harness::command::Cmd;

use super::site::{Site, fails, record_schema};

fn framed(id: i64, payload: &[u8]) -> Vec<u8> {
    [&[0], &id.to_be_bytes()[4..], payload].concat()
}

fn data(bytes: &[u8]) -> Value {
    json!({ "base64": BASE64_STANDARD.encode(bytes) })
}

fn produce(site: &Site, words: &str, record: &Value) -> Result<Cmd> {
    Ok(site.command(&format!("produce {words} --input json"))?.input(record.to_string()))
}

pub(super) fn depths(site: &Site) -> Result<()> {
    let other = site.registry.register("other-value", &record_schema([30]))?;
    for (topic, config) in
        [("by-id", "confluent.value.schema.validation=true"), ("in-full", "schema.validation=full")]
    {
        site.run(&format!("topic create {topic} --partitions 1 --config {config}"))?;
        let id = site.registry.register(&format!("{topic}-value"), &record_schema([31]))?;
        for codec in ["none", "zstd"] {
            let send = |value: &[u8]| {
                produce(
                    site,
                    &format!("{topic} --compression {codec}"),
                    &json!({ "value": data(value) }),
                )
            };
            send(&framed(id, &[2]))?.output()?;
            fails(send(b"plain text")?, "has no schema id")?;
            fails(send(&framed(999_999, &[2]))?, "999999, which is not in the registry")?;
            fails(send(&framed(other, &[2]))?, "not a version of the subject")?;
            match topic {
                "in-full" => fails(send(&framed(id, &[0x80]))?, "does not match its schema")?,
                _ => drop(send(&framed(id, &[0x80]))?.output()?),
            }
        }
        produce(site, topic, &json!({ "key": "k", "value": null }))?.output()?;
    }
    let stored = site.run("consume in-full --decode")?;
    ensure!(stored == "{\"f31\":1}\n{\"f31\":1}\n\n", "in-full has {stored:?}");
    fails(site.command("consume by-id --decode")?, "cannot decode offset 1")
}

pub(super) fn headers(site: &Site) -> Result<()> {
    site.run("topic create headed --config schema.key.validation=full")?;
    site.registry.register("headed-key", &record_schema([32]))?;
    let guid = site.registry.get("/subjects/headed-key/versions/1")?["guid"].take();
    let guid = u128::from_str_radix(&guid.as_str().unwrap_or_default().replace('-', ""), 16)?;
    let send = |guid: u128| {
        let header = data(&[&[1], &guid.to_be_bytes()[..]].concat());
        produce(
            site,
            "headed",
            &json!({ "key": data(&[4]), "value": "v", "headers": [["__key_schema_id", header]] }),
        )
    };
    send(guid)?.output()?;
    fails(send(guid ^ 1)?, "not in the registry")?;
    let stored = site.run("consume headed --decode --format %k=%s")?;
    ensure!(stored == "{\"f32\":2}=v", "headed has {stored:?}");
    Ok(())
}

pub(super) fn strategies(site: &Site) -> Result<()> {
    for (number, topic, strategy, subject) in [
        (33, "named", "RecordNameStrategy", "R"),
        (34, "both", "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy", "both-R"),
    ] {
        let configs = format!(
            "--config schema.validation=id --config confluent.value.subject.name.strategy={strategy}"
        );
        site.run(&format!("topic create {topic} {configs}"))?;
        let id = site.registry.register(&format!("{topic}-value"), &record_schema([number]))?;
        let send = || produce(site, topic, &json!({ "value": data(&framed(id, &[2])) }));
        fails(send()?, &format!("`{subject}`"))?;
        site.registry.register(subject, &record_schema([number]))?;
        send()?.output()?;
    }
    Ok(())
}

/// With recursive types, which every format allows.
pub(super) fn round_trips(site: &Site) -> Result<()> {
    let tree = json!({ "name": "ä\n\"", "children": [{ "name": "leaf", "children": [{ "name": "x", "children": [] }] }] });
    let children = json!({ "type": "array", "items": "T" });
    let avro = json!({ "type": "record", "name": "T", "fields": [{ "name": "name", "type": "string" }, { "name": "children", "type": children }] });
    let object = json!({ "properties": { "name": { "type": "string" }, "children": { "items": { "$ref": "#" } } } });
    let proto = "syntax = \"proto3\"; message T { string name = 1; repeated T children = 2; }";
    for (kind, text) in
        [("avro", avro.to_string()), ("json", object.to_string()), ("protobuf", proto.to_owned())]
    {
        site.run(&format!("topic create {kind} --config schema.validation=full"))?;
        site.command(&format!("schema register {kind}-value - --type {kind}"))?
            .input(text)
            .output()?;
        let send = |json: &Value| {
            anyhow::Ok(
                site.command(&format!("produce {kind} --schema {kind}-value"))?
                    .input(json.to_string()),
            )
        };
        send(&tree)?.output()?;
        fails(send(&json!({ "name": 5, "children": [] }))?, "line 1")?;
        let read: Value = serde_json::from_str(
            &site.run(&format!("consume {kind} --decode --value-contains leaf"))?,
        )?;
        ensure!(read == tree, "{kind} gives {read}");
    }
    Ok(())
}
