//! An upsert table that cannot tell which row a record replaces is blocked, and its advice helps.

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::Setting;
use super::site::{Site, options};

pub(crate) fn longs(name: &str, fields: &[&str]) -> Value {
    let fields: Vec<_> = fields.iter().map(|name| json!({"name": name, "type": "long"})).collect();
    json!({"type": "record", "name": name, "fields": fields})
}

fn create(site: &Site, topic: &str) -> Result<()> {
    let configs = "table.mode=schema table.upsert=true table.upsert.scope=topic \
        table.key.decode=true cleanup.policy=compact";
    site.create(topic, 2, configs)?;
    site.register(&format!("{topic}-value"), "AVRO", &longs("Row", &["n"]).to_string()).map(drop)
}

/// Returns the id of the schema.
pub(super) fn set_key(site: &Site, topic: &str, fields: &[&str]) -> Result<i64> {
    site.register(&format!("{topic}-key"), "AVRO", &longs("Key", fields).to_string())
}

fn write(site: &Site, topic: &str, partition: i32, key: &Value, value: &Value) -> Result<()> {
    let options = format!(" --key-schema {topic}-key --key-separator | --partition {partition}");
    site.produce_json(topic, &options, &format!("{key}|{value}"))
}

/// Checks the column `n`.
pub(super) fn has_rows(site: &Site, topic: &str, expected: &[i64]) -> Result<()> {
    let rows = site.rows("pyiceberg", topic)?;
    let mut found: Vec<_> = rows.iter().filter_map(|row| row["n"].as_i64()).collect();
    found.sort_unstable();
    ensure!(found == expected, "{topic} has {found:?} instead of {expected:?}");
    Ok(())
}

pub(super) fn added_field(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).allow_warnings().start()?;
    let site = Site::of(&broker);
    for (topic, config, [value, wrong], expected) in [
        ("same", "table.upsert.ignored.fields", ["region", "id"], &[2][..]),
        ("separate", "table.upsert.mixed.keys", ["true", "false"], &[1, 2]),
    ] {
        create(&site, topic)?;
        set_key(&site, topic, &["id"])?;
        write(&site, topic, 0, &json!({"id": 1}), &json!({"n": 1}))?;
        site.caught_up(topic)?;
        set_key(&site, topic, &["region", "id"])?;
        write(&site, topic, 1, &json!({"id": 1, "region": 7}), &json!({"n": 2}))?;
        site.wait_until_blocked(topic, config)?;
        ensure!(site.table(topic)?["rows"] == 1, "the blocked table has changed");
        site.set(topic, &format!("{config}={value}"))?;
        has_rows(&site, topic, expected)?;

        site.set(topic, &format!("{config}={wrong}"))?;
        ensure!(site.table(topic)?["state"] != "following", "an unchecked config looks healthy");
        site.wait_until_blocked(topic, "set that again")?;
        site.set(topic, &format!("{config}={value}"))?;
        site.run(&format!("table drop {topic} --yes"))?;
        has_rows(&site, topic, expected)?;
    }
    broker.stop()
}

pub(super) fn failover(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).allow_warnings().start()?;
    let site = Site::of(&broker);
    site.create("items", 2, "table.mode=schema table.envelope=debezium cleanup.policy=compact")?;
    let envelope = json!({"type": "record", "name": "Envelope", "fields": [
        {"name": "op", "type": "string"},
        {"name": "after", "type": longs("Row", &["id", "n"])},
        {"name": "source", "type": longs("Source", &["lsn", "ts_ms"])},
    ]});
    site.register("items-value", "AVRO", &envelope.to_string())?;
    set_key(&site, "items", &["id"])?;
    let event = |lsn: i64, n: i64| json!({"op": "u", "after": {"id": 1, "n": n}, "source": {"lsn": lsn, "ts_ms": n}});
    let key = json!({"id": 1});
    write(&site, "items", 0, &key, &event(900, 2))?;
    // A connector that restarts sends older events again.
    write(&site, "items", 1, &key, &event(800, 1))?;
    has_rows(&site, "items", &[2])?;

    write(&site, "items", 1, &key, &event(5, 3))?;
    site.wait_until_blocked("items", "has failed over")?;
    site.set("items", "table.upsert.order=time")?;
    has_rows(&site, "items", &[3])?;
    site.set("items", "table.upsert.order=position")?;
    site.wait_until_blocked("items", "set that again")?;
    site.set("items", "table.upsert.order=time")?;
    site.run("table drop items --yes")?;
    has_rows(&site, "items", &[3])?;

    set_key(&site, "items", &["uid"])?;
    write(&site, "items", 1, &json!({"uid": 1}), &event(6, 4))?;
    site.wait_until_blocked("items", "table.upsert.renamed.fields")?;
    ensure!(site.set("items", "table.upsert.renamed.fields=uid").is_err(), "one name is accepted");
    // The order of the names does not matter.
    site.set("items", "table.upsert.renamed.fields=uid:id")?;
    has_rows(&site, "items", &[4])?;
    broker.stop()
}

pub(super) fn exact_keys(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).allow_warnings().start()?;
    let site = Site::of(&broker);
    create(&site, "protobuf")?;
    create(&site, "json")?;
    let schema = json!({"properties": {"at": {"type": "string", "format": "date-time"}}});
    site.register("json-key", "JSON", &schema.to_string())?;
    for (n, symbol, end) in [(1, "OLD", "1Z"), (2, "OLD", "2Z"), (3, "NEW", "1+00:00")] {
        let schema = format!(
            r#"syntax = "proto3"; import "google/protobuf/timestamp.proto";
            message Key {{ Kind kind = 1; google.protobuf.Timestamp at = 2; }}
            enum Kind {{ NONE = 0; {symbol} = 1; }}"#
        );
        site.register("protobuf-key", "PROTOBUF", &schema)?;
        let (at, value) = (format!("2026-01-01T00:00:00.00000000{end}"), json!({ "n": n }));
        write(&site, "protobuf", 0, &json!({"kind": symbol, "at": at}), &value)?;
        write(&site, "json", 0, &json!({ "at": at }), &value)?;
    }
    has_rows(&site, "protobuf", &[2, 3])?;
    has_rows(&site, "json", &[2, 3])?;
    site.register("json-key", "JSON", r#"{"properties": {"at": {"type": "integer"}}}"#)?;
    write(&site, "json", 0, &json!({"at": 1}), &json!({"n": 4}))?;
    site.wait_until_blocked("json", "table.upsert.mixed.keys")?;
    broker.stop()
}
