//! Values arrive unchanged, whatever their types.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use strandline_harness::tools::table_program;
use strandline_harness::workspace;

use super::Setting;
use super::site::{Site, TIMEOUT, options};

pub(super) fn random(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).start()?;
    let site = Site::of(&broker);
    let topics = if setting.is_full { 25 } else { 2 };
    table_program("values", "pyiceberg")?
        .arg(workspace::broker_program()?)
        .args([
            format!("http://{}/registry", site.admin),
            setting.seed.to_string(),
            topics.to_string(),
        ])
        .env("BOOTSTRAP_SERVERS", &site.bootstrap)
        .env("STRANDLINE_ADMIN", &site.admin)
        .input(site.run("table connect --for pyiceberg")?)
        .timeout(topics * TIMEOUT)
        .output()?;
    broker.stop()
}

pub(super) fn edges(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).start()?;
    let site = Site::of(&broker);
    times(&site, setting)?;
    event_types(&site)?;
    broker.stop()
}

/// Each null is one byte of its record, and fills 500 columns.
pub(super) fn expanding(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).start()?;
    let site = Site::of(&broker);
    site.create("wide", 1, "table.mode=schema")?;
    let fields = (0..500).map(|at| json!({"name": format!("f{at}"), "type": "long"}));
    let item = json!({"type": "record", "name": "Item", "fields": Vec::from_iter(fields)});
    let items = json!({"name": "items", "type": {"type": "array", "items": ["null", item]}});
    let schema = json!({"type": "record", "name": "R", "fields": [items]});
    site.register("wide-value", "AVRO", &schema.to_string())?;
    let lines = [1, 400_000, 2].map(|count| json!({"items": vec![(); count]}).to_string());
    site.produce_json("wide", "", &lines.join("\n"))?;
    let table = site.caught_up("wide")?;
    ensure!(table["rows"] == 2 && table["rejected_rows"] == 1, "{table}");
    broker.stop()
}

fn times(site: &Site, setting: Setting<'_>) -> Result<()> {
    site.create("times", 1, "table.mode=schema table.partition.by=day(at)")?;
    let schema = |name: &str| {
        let at = json!({"type": "long", "logicalType": "timestamp-micros"});
        let clock = json!({"type": "int", "logicalType": "time-millis"});
        let fields = json!([{"name": name, "type": at, "aliases": ["at"]}, {"name": "clock", "type": clock}]);
        json!({"type": "record", "name": "R", "fields": fields}).to_string()
    };
    for name in ["at", "since"] {
        site.register("times-value", "AVRO", &schema(name))?;
        site.produce_json(
            "times",
            "",
            &json!({name: -500_000_i64 - 86_400_000_000, "clock": 1}).to_string(),
        )?;
    }
    for engine in setting.engines {
        let rows = site.rows(engine, "times")?;
        ensure!(rows.len() == 2 && rows[0]["clock"] == "00:00:00.001000", "{engine}: {rows:?}");
    }
    let days = table_program("partitions", "pyiceberg")?.arg("topics.times");
    let days = days.input(site.run("table connect --for pyiceberg")?).output()?;
    ensure!(days == "-2\n-2\n", "the files are in the days {days}");

    site.create("zones", 1, "table.mode=schema")?;
    site.register("zones-value", "JSON", r#"{"type": "string", "format": "date-time"}"#)?;
    site.produce_json("zones", "", "\"1970-01-01T00:00:01\"\n\"9999-12-31T23:59:59-05:00\"\n\n")?;
    let values: Vec<_> =
        site.rows("pyiceberg", "zones")?.iter().map(|row| row["value"].clone()).collect();
    ensure!(values == [1_000_000, 253_402_300_799_999_999_i64], "{values:?}");
    Ok(())
}

fn event_types(site: &Site) -> Result<()> {
    site.create("bank", 1, "table.mode=schema")?;
    let text = r#"syntax = "proto3"; import "google/protobuf/any.proto";
        message Deposit { int64 cents = 1; } message Withdrawal { int64 cents = 1; }
        message Node { Node child = 1; google.protobuf.Any detail = 2; }"#;
    let id = site.register("bank-value", "PROTOBUF", text)?;
    for message in ["Deposit", "Withdrawal", "Deposit"] {
        site.produce_json("bank", &format!(" --message {message}"), r#"{"cents": 5}"#)?;
    }
    // A `Node` whose child has an `Any` of a type that the schema lacks.
    let node =
        format!("\0\0\0\0{}\x02\x04\x0a\x09\x12\x07\x0a\x05t/x.Y", char::from(u8::try_from(id)?));
    site.command("produce bank --input json")?
        .input(json!({ "value": node }).to_string())
        .output()?;
    let rows = site.rows("pyiceberg", "bank")?;
    let types: Value = rows.iter().map(|row| row["kafka_type"].clone()).collect();
    ensure!(types == json!([null, "Withdrawal", "Deposit", "Node"]), "{rows:?}");
    ensure!(rows[3]["child"] == r#"{"detail":{"@type":"t/x.Y","value":""}}"#, "{rows:?}");
    Ok(())
}
