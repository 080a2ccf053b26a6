//! A mirror has the rows of its source, or a finding says that it may not.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use strandline_harness::wait::wait_until;

use super::Setting;
use super::ambiguity::{longs, set_key};
use super::site::{Site, TIMEOUT, options};
use crate::suites::admin::Api;

pub(super) const UNCHANGED: &str = "__debezium_unavailable_value";
pub(super) const MIRROR: &str =
    "table.mode=schema table.envelope=debezium cleanup.policy=compact,delete";

/// The rows have a number, a date and these columns of text.
pub(super) fn register(site: &Site, texts: &[&str]) -> Result<()> {
    let day = json!({"type": "int", "connect.name": "io.debezium.time.Date"});
    let mut fields =
        vec![json!({"name": "n", "type": "long"}), json!({"name": "day", "type": day})];
    fields.extend(texts.iter().map(|name| json!({"name": name, "type": "string"})));
    let envelope = json!({"type": "record", "name": "Envelope", "fields": [
        {"name": "before", "type": {"type": "record", "name": "Row", "fields": fields}},
        {"name": "after", "type": "Row"},
        {"name": "source", "type": longs("Source", &["lsn"])},
        {"name": "op", "type": "string"},
    ]});
    site.register("items-value", "AVRO", &envelope.to_string())?;
    set_key(site, "items", &["id"]).map(drop)
}

/// Writes events for one commit. A row's `day` is `infinity` unless it is given, and the date in
/// `before` is out of range.
pub(super) fn write(site: &Site, events: &[(i64, Value)]) -> Result<()> {
    let line = |(id, row): &(i64, Value)| {
        let (mut before, mut after) = (row.clone(), row.clone());
        (before["day"], after["day"]) =
            (json!(i32::MAX), row.get("day").cloned().unwrap_or_else(|| json!(-2_147_472_692)));
        let event =
            json!({"before": before, "after": after, "source": {"lsn": row["n"]}, "op": "u"});
        format!("{}|{event}\n", json!({"id": id}))
    };
    let lines: String = events.iter().map(line).collect();
    site.produce_json("items", " --key-schema items-key --key-separator |", &lines)
}

pub(super) fn has_rows(site: &Site, expected: &[(i64, &str)]) -> Result<()> {
    let rows = site.rows("pyiceberg", "items")?;
    let mut found: Vec<_> =
        rows.iter().filter_map(|row| row["n"].as_i64().zip(row["body"].as_str())).collect();
    found.sort_unstable();
    ensure!(found == expected, "the table has {rows:?} instead of {expected:?}");
    Ok(())
}

/// Waits until the finding has this text in its cause, or is gone.
fn is_reported(site: &Site, cause: Option<&str>) -> Result<()> {
    wait_until(&format!("the finding is {cause:?}"), TIMEOUT, || {
        let health = Api::new(&site.admin).get("/v1/health")?;
        let mut findings = health["findings"].as_array().into_iter().flatten();
        let found =
            findings.find(|it| it["kind"] == "table_differs").map(|it| it["cause"].to_string());
        Ok(match cause {
            None => found.is_none(),
            Some(cause) => found.is_some_and(|found| found.contains(cause)),
        })
    })
}

pub(super) fn unchanged(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).allow_warnings().start()?;
    let site = Site::of(&broker);
    site.create("items", 1, MIRROR)?;
    register(&site, &["body"])?;
    let event = |id, n: i64, body: &str| (id, json!({"n": n, "body": body}));
    // The former value is in the same commit, and then in a file.
    write(
        &site,
        &[event(1, 1, "one"), event(2, 2, "two"), event(1, 3, UNCHANGED), event(1, 4, UNCHANGED)],
    )?;
    has_rows(&site, &[(2, "two"), (4, "one")])?;
    write(&site, &[event(2, 5, UNCHANGED), event(2, 6, UNCHANGED), event(3, 7, "three")])?;
    has_rows(&site, &[(4, "one"), (6, "two"), (7, "three")])?;
    is_reported(&site, None)?;
    ensure!(site.run("table drop items --yes").is_err(), "a rebuild could lose the kept values");

    // One key has lost an event with a new value, and one has no row.
    let invalid = (1, json!({"n": 8, "body": "lost", "day": i32::MAX}));
    write(
        &site,
        &[invalid, event(1, 9, UNCHANGED), event(4, 10, UNCHANGED), event(3, 11, UNCHANGED)],
    )?;
    has_rows(&site, &[(4, "one"), (6, "two"), (11, "three")])?;
    is_reported(&site, Some("2 events leave out"))?;
    write(&site, &[event(1, 12, "cured"), event(4, 13, "four"), event(1, 14, UNCHANGED)])?;
    has_rows(&site, &[(6, "two"), (11, "three"), (13, "four"), (14, "cured")])?;
    is_reported(&site, None)?;

    // The former rows have null in a new column.
    register(&site, &["body", "note"])?;
    let noted = |id, n: i64, note: &str| (id, json!({"n": n, "body": UNCHANGED, "note": note}));
    write(&site, &[noted(2, 15, UNCHANGED), noted(3, 16, "given"), noted(3, 17, UNCHANGED)])?;
    has_rows(&site, &[(6, "two"), (13, "four"), (14, "cured"), (17, "three")])?;
    is_reported(&site, Some("1 events leave out"))?;
    site.run("table acknowledge items")?;
    is_reported(&site, None)?;
    write(&site, &[noted(5, 18, "given")])?;
    is_reported(&site, Some("2 events leave out"))?;
    broker.stop()
}

/// Compaction removes the only event with the current value before the table has read it.
pub(super) fn forgotten(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).allow_warnings().start()?;
    let site = Site::of(&broker);
    site.create("items", 1, MIRROR)?;
    register(&site, &["body"])?;
    let event = |n: i64, body: &str| (1, json!({"n": n, "body": body}));
    write(&site, &[event(1, "first")])?;
    has_rows(&site, &[(1, "first")])?;
    site.set("items", "table.envelope=none")?;
    site.wait_until_blocked("items", "created with table.envelope=debezium")?;
    write(&site, &[event(2, "secret"), event(3, UNCHANGED)])?;
    // Restore points still have the value, so the command fails.
    let said = site.command("topic forget items --except-table --output json")?.finish()?.stdout;
    let result: Value = serde_json::from_str(&said)?;
    let mut holders = result["holders"].as_array().into_iter().flatten();
    ensure!(holders.all(|holder| holder["kind"] == "restore_point"), "{result}");
    ensure!(!site.run("consume items")?.contains("secret"), "compaction has waited");
    site.set("items", "table.envelope=debezium")?;
    is_reported(&site, Some("1 events leave out"))?;
    has_rows(&site, &[(1, "first")])?;
    broker.stop()
}

pub(super) fn late(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).allow_warnings().start()?;
    let site = Site::of(&broker);
    site.create("items", 1, "")?;
    register(&site, &["body"])?;
    write(&site, &[(1, json!({"n": 1, "body": "expired"}))])?;
    site.run("topic empty items")?;
    write(&site, &[(2, json!({"n": 2, "body": "kept"}))])?;
    site.set("items", MIRROR)?;
    has_rows(&site, &[(2, "kept")])?;
    is_reported(&site, Some("lost its first 1 offsets"))?;
    broker.stop()
}
