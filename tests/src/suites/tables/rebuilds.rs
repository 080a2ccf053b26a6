//! No drop, clone or restore silently changes rows that depend on records which the topic has lost.
//! The restore points here lack their tables.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use strandline_harness::broker::Broker;
use strandline_harness::wait::wait_until;

use super::Setting;
use super::ambiguity::{has_rows, longs, set_key};
use super::history::rewind;
use super::site::{Site, TIMEOUT, options};
use crate::suites::model::now;

const COMPACTED: &str = "cleanup.policy=compact,delete retention.ms=-1 segment.ms=100 \
    min.cleanable.dirty.ratio=0";
const LOSSY: &str = "table.upsert.rebuild=lossy";

fn start(setting: Setting<'_>) -> Result<Broker> {
    options(setting.dir).set("log.cleaner.backoff.ms", 100).allow_warnings().start()
}

/// A partition, a timestamp, a key and a value.
type Record<'a> = (i32, i64, &'a str, Option<&'a str>);

/// Each record gets its own commit, unless the table is off.
fn write(site: &Site, topic: &str, records: &[Record<'_>]) -> Result<()> {
    records.iter().try_for_each(|(partition, timestamp, key, value)| {
        let record =
            json!({"key": key, "value": value, "partition": partition, "timestamp": timestamp});
        site.command(&format!("produce {topic} --input json"))?
            .input(record.to_string())
            .output()?;
        if site.table(topic)?["state"] != "off" {
            site.caught_up(topic)?;
        }
        Ok(())
    })
}

/// Waits until compaction has removed the record with a timestamp from the first partition.
fn compact(site: &Site, topic: &str, filler_key: &str, timestamp: i64) -> Result<()> {
    wait_until("compaction removes a record", TIMEOUT, || {
        write(site, topic, &[(0, now(), filler_key, None)])?;
        Ok(!has_record(site, topic, timestamp)?)
    })
}

fn has_record(site: &Site, topic: &str, timestamp: i64) -> Result<bool> {
    let printed = site.run(&format!("consume {topic} --output json"))?;
    let records: Vec<Value> =
        printed.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
    Ok(records.iter().any(|record| record["timestamp"] == timestamp))
}

fn refuses_drop(site: &Site, topic: &str) -> Result<()> {
    let dropped = site.run(&format!("table drop {topic} --yes"));
    ensure!(dropped.is_err_and(|error| format!("{error:#}").contains(LOSSY)), "{topic} is dropped");
    Ok(())
}

fn snapshot(site: &Site) -> Result<i64> {
    site.run("tier snapshot").map(|_| now())
}

pub(super) fn timestamps(setting: Setting<'_>) -> Result<()> {
    let mut broker = start(setting)?;
    let site = Site::of(&broker);
    let configs = format!("{COMPACTED} table.mode=raw table.upsert=true table.upsert.scope=topic");
    site.create("state", 2, &configs)?;
    let early = snapshot(&site)?;
    let records = [(0, 30, "first"), (1, 20, "second"), (0, 10, "last")];
    write(&site, "state", &records.map(|(at, time, value)| (at, time, "k", Some(value))))?;
    compact(&site, "state", "filler", 30)?;
    refuses_drop(&site, "state")?;
    site.run("topic clone state copy")?;
    site.wait_until_blocked("copy", LOSSY)?;
    site.set("copy", LOSSY)?;
    site.caught_up("copy")?;
    let at_risk = snapshot(&site)?;

    write(&site, "state", &[(0, 40, "k", Some("in order"))])?;
    ensure!(site.table("state")?["notes"] == json!([]), "the key is still at risk");
    site.run("table drop state --yes")?;
    site.has_values("state", &["in order"])?;
    // Neither the table nor the topic has the row of that time.
    let site = rewind(setting, &mut broker, at_risk)?;
    site.wait_until_blocked("state", LOSSY)?;
    let site = rewind(setting, &mut broker, early)?;
    site.set("state", LOSSY)?;
    site.has_values("state", &[])?;
    rewind(setting, &mut broker, at_risk)?.wait_until_blocked("state", LOSSY)?;
    broker.stop()
}

/// Also, compaction waits only for the table with `exact`.
pub(super) fn forward(setting: Setting<'_>) -> Result<()> {
    let mut broker = start(setting)?;
    let site = Site::of(&broker);
    let configs = format!("{COMPACTED} delete.retention.ms=1 table.mode=raw table.upsert=true");
    site.create("state", 1, &configs)?;
    site.create("off", 1, &format!("{configs} table.upsert.rebuild=exact"))?;
    write(&site, "off", &[(0, 1, "k", Some("read"))])?;
    site.set("off", "table.mode=none")?;
    write(&site, "off", &[(0, 2, "k", Some("unread"))])?;
    write(&site, "state", &[(0, 1, "a", Some("deleted")), (0, 2, "b", Some("kept"))])?;
    let early = snapshot(&site)?;
    write(&site, "state", &[(0, 3, "a", None)])?;
    compact(&site, "state", "filler", 3)?;
    ensure!(has_record(&site, "off", 1)?, "compaction has not waited for the table");
    site.set("off", LOSSY)?;
    compact(&site, "off", "filler", 1)?;
    let late = snapshot(&site)?;
    rewind(setting, &mut broker, early)?.has_values("state", &["deleted", "kept"])?;
    rewind(setting, &mut broker, late)?.has_values("state", &["kept"])?;
    broker.stop()
}

/// A schema id and Avro's encoding of numbers below 64, which is all ASCII.
fn framed(id: i64, numbers: &[u8], text: &str) -> Result<String> {
    let mut bytes = vec![0, 0, 0, 0, id.try_into()?];
    bytes.extend(numbers.iter().map(|number| 2 * number));
    Ok(String::from_utf8(bytes)? + text)
}

/// With the default scope, both with and without an index.
pub(super) fn rejected(setting: Setting<'_>) -> Result<()> {
    let mut broker = start(setting)?;
    let site = Site::of(&broker);
    let id = site.register("rows", "AVRO", &longs("Row", &["n"]).to_string())?;
    let set = |site: &Site, topic, key, n: u8| {
        write(site, topic, &[(0, n.into(), key, Some(&framed(id, &[n], "")?))])
    };
    let topics = ["buckets", "deletes"];
    for (topic, config) in topics.into_iter().zip(["", "table.upsert.deletes=true"]) {
        site.create(
            topic,
            1,
            &format!("{COMPACTED} table.mode=schema table.upsert=true {config}"),
        )?;
        set(&site, topic, "k", 1)?;
        // A key without a row has nothing to lose.
        write(&site, topic, &[(0, 10, "other", Some("rejected"))])?;
        site.run(&format!("table drop {topic} --yes"))?;
        site.caught_up(topic)?;
        write(&site, topic, &[(0, 11, "k", Some("rejected"))])?;
        compact(&site, topic, "filler", 1)?;
        refuses_drop(&site, topic)?;
        site.run(&format!("topic clone {topic} {topic}_copy"))?;
        site.wait_until_blocked(&format!("{topic}_copy"), LOSSY)?;
    }
    let point = snapshot(&site)?;
    topics.iter().try_for_each(|topic| set(&site, topic, "other", 2))?;
    let site = rewind(setting, &mut broker, point)?;
    topics.iter().try_for_each(|topic| has_rows(&site, topic, &[1]))?;
    let point = snapshot(&site)?;
    topics.iter().try_for_each(|topic| set(&site, topic, "k", 3))?;
    let site = rewind(setting, &mut broker, point)?;
    for topic in topics {
        site.wait_until_blocked(topic, LOSSY)?;
    }
    broker.stop()
}

/// Also, a restore to a time before all risks is not refused.
pub(super) fn schemas(setting: Setting<'_>) -> Result<()> {
    let mut broker = start(setting)?;
    let site = Site::of(&broker);
    let create = |topic| {
        site.create(topic, 1, &format!("{COMPACTED} table.mode=schema table.upsert=true"))?;
        let value =
            framed(site.register(topic, "AVRO", &longs(topic, &["n"]).to_string())?, &[1], "")?;
        write(&site, topic, &[(0, 1, "k", Some(&value))]).map(|()| value)
    };
    let [value, ..] = [create("healed")?, create("off")?, create("deleted")?];
    site.set("off", "table.mode=none")?;
    write(&site, "off", &[(0, 2, "k", None), (0, 3, "k", Some("rejected"))])?;
    site.run("schema delete deleted")?;
    site.run("schema delete deleted --permanent")?;
    refuses_drop(&site, "deleted")?;
    let point = snapshot(&site)?;
    write(&site, "deleted", &[(0, 2, "other", None)])?;
    write(&site, "healed", &[(0, 2, "k", Some("rejected")), (0, 3, "k", Some(&value))])?;
    compact(&site, "healed", "filler", 2)?;
    site.set("off", "table.mode=schema")?;
    has_rows(&site, "off", &[])?;

    let site = rewind(setting, &mut broker, point)?;
    has_rows(&site, "healed", &[1])?;
    site.wait_until_blocked("deleted", LOSSY)?;
    site.set("deleted", LOSSY)?;
    has_rows(&site, "deleted", &[1])?;
    broker.stop()
}

pub(super) fn mirror(setting: Setting<'_>) -> Result<()> {
    let mut broker = start(setting)?;
    let site = Site::of(&broker);
    site.create("items", 2, &format!("{COMPACTED} table.mode=schema table.envelope=debezium"))?;
    let envelope = json!({"type": "record", "name": "Envelope", "fields": [
        {"name": "after", "type": longs("Row", &["n"])},
        {"name": "source", "type": longs("Source", &["lsn"])},
        {"name": "op", "type": "string"},
    ]});
    let value_id = site.register("items-value", "AVRO", &envelope.to_string())?;
    let key_id = set_key(&site, "items", &["id"])?;
    // The row has the position of its event.
    let event = |site: &Site, (partition, timestamp), id, op: &str, lsn| {
        let (key, value) = (framed(key_id, &[id], "")?, framed(value_id, &[lsn, lsn, 1], op)?);
        write(site, "items", &[(partition, timestamp, &key, Some(&value))])?;
        if op == "d" {
            write(site, "items", &[(partition, timestamp + 1, &key, None)])?;
        }
        anyhow::Ok(())
    };
    event(&site, (0, 9_000), 1, "d", 1)?;
    event(&site, (1, 8_000), 1, "c", 2)?;
    event(&site, (0, 10), 2, "c", 3)?;
    event(&site, (0, 11), 2, "?", 4)?;
    event(&site, (1, 12), 3, "c", 5)?;
    compact(&site, "items", &framed(key_id, &[0], "")?, 10)?;
    let table = site.table("items")?;
    ensure!(table["notes"].to_string().contains("keys at risk: 2"), "{table}");
    let point = snapshot(&site)?;
    event(&site, (1, 13), 3, "d", 6)?;
    event(&site, (1, 14), 4, "c", 7)?;
    has_rows(&site, "items", &[2, 3, 7])?;

    let site = rewind(setting, &mut broker, point)?;
    has_rows(&site, "items", &[2, 3, 5])?;
    for (id, lsn) in [(1, 8), (2, 9)] {
        refuses_drop(&site, "items")?;
        event(&site, (1, 10_000), id, "u", lsn)?;
    }
    site.run("table drop items --yes")?;
    has_rows(&site, "items", &[5, 8, 9])?;
    broker.stop()
}

pub(super) fn deleted_records(setting: Setting<'_>) -> Result<()> {
    let mut broker = start(setting)?;
    let site = Site::of(&broker);
    let topics = [
        ("buckets", ""),
        ("deletes", "table.upsert.deletes=true"),
        ("wide", "table.upsert.scope=topic"),
    ];
    for (topic, config) in topics {
        site.create(topic, 1, &format!("{COMPACTED} table.mode=raw table.upsert=true {config}"))?;
        site.produce(topic, "a:old\nb:old\nc:old\nd:replaced")?;
        site.caught_up(topic)?;
        site.run(&format!("topic empty {topic}"))?;
        write(&site, topic, &[(0, now(), "d", Some("kept"))])?;
    }
    refuses_drop(&site, "wide")?;
    site.run("topic clone buckets copy")?;
    site.has_values("copy", &["kept"])?;
    site.run("table drop copy --yes")?;
    let point = snapshot(&site)?;
    for (topic, _) in topics {
        write(&site, topic, &[(0, now(), "d", None), (0, now(), "e", Some("lost"))])?;
    }
    let site = rewind(setting, &mut broker, point)?;
    for (topic, _) in topics {
        site.wait_until_blocked(topic, LOSSY)?;
        site.set(topic, LOSSY)?;
        site.produce(topic, "a:new")?;
        site.has_values(topic, &["new", "old", "old", "kept"])?;
    }
    broker.stop()
}

pub(super) fn failback(setting: Setting<'_>) -> Result<()> {
    let start = |name| options(&setting.dir.join(name)).allow_warnings().start();
    let mut brokers = [start("primary")?, start("standby")?];
    let [primary, standby] = brokers.each_ref().map(Site::of);
    primary.create("state", 1, "cleanup.policy=compact,delete table.mode=raw table.upsert=true")?;
    write(&primary, "state", &[(0, now(), "a", Some("only in the table"))])?;
    primary.run("topic empty state")?;
    primary.produce("state", "b:common")?;
    standby.run(&format!("link create out --from {} --topics state", primary.bootstrap))?;
    wait_until("the standby's table has the record", TIMEOUT, || {
        Ok(standby.table("state").is_ok_and(|table| table["rows"] == 1))
    })?;
    standby.run("link promote state")?;
    primary.produce("state", "c:never copied")?;
    let words = format!("link failback back --from {} --topics state --execute", standby.bootstrap);
    let run = |dir| primary.command(&words)?.arg("--save").arg(setting.dir.join(dir)).output();
    let refused = run("refused").map_err(|error| format!("{error:#}"));
    ensure!(refused.as_ref().is_err_and(|error| error.contains(LOSSY)), "{refused:?}");
    primary.has_values("state", &["only in the table", "common", "never copied"])?;
    primary.set("state", LOSSY)?;
    run("accepted")?;
    primary.wait_for("state", |table| table["rows"] == 1)?;
    brokers.iter_mut().try_for_each(Broker::stop)
}
