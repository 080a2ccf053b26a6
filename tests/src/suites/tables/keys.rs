//! Upsert tables equal a map of keys to values, while partitions and the key's schema change.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use strandline_harness::wait::wait_until;

use super::Setting;
use super::site::{Site, TIMEOUT, files, options};

const UPSERT: &str = "table.mode=schema table.upsert=true table.key.decode=true \
    cleanup.policy=compact table.snapshot.retention.ms=5000";

/// With their further configs. The last one is to warn.
const TOPICS: [(&str, &str); 3] = [
    ("deletes", "table.upsert.scope=topic table.upsert.deletes=true"),
    ("rewrites", "table.upsert.scope=topic"),
    ("former", "table.upsert.scope=partition"),
];

/// More than are needed for every kind of merge.
const COMMITS: i64 = 20;

/// The last value of each key; `None` after a tombstone.
type Expected = BTreeMap<i64, Option<i64>>;

fn record(field: &str, of_type: &str, aliases: &[&str]) -> String {
    let fields = json!([{"name": field, "type": of_type, "aliases": aliases}]);
    json!({"type": "record", "name": "R", "fields": fields}).to_string()
}

pub(super) fn run(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).set("tier.trash.retention", 3_000).start()?;
    let site = Site::of(&broker);
    for (topic, configs) in TOPICS {
        site.create(topic, 2, &format!("{UPSERT} {configs}"))?;
        site.register(&format!("{topic}-value"), "AVRO", &record("n", "long", &[]))?;
        site.register(&format!("{topic}-key"), "AVRO", &record("id", "int", &[]))?;
    }
    let (mut random, mut expected) = (SmallRng::seed_from_u64(setting.seed), BTreeMap::new());
    for commit in 0..COMMITS {
        let (field, mut lines) = (if commit < 10 { "id" } else { "number" }, String::new());
        for _ in 0..if commit == 0 { 1_000 } else { 15 } {
            let (key, value) =
                (random.random_range(0..500), random.random_bool(0.7).then_some(commit));
            expected.insert(key, value);
            let value = value.map(|n| json!({ "n": n }).to_string()).unwrap_or_default();
            lines += &format!("{}|{value}\n", json!({ field: key }));
        }
        for (topic, _) in TOPICS {
            match commit {
                5 | 15 => {
                    site.run(&format!("topic alter {topic} --partitions {commit}")).map(drop)?
                }
                10 => site
                    .register(&format!("{topic}-key"), "AVRO", &record(field, "long", &["id"]))
                    .map(drop)?,
                _ => {}
            }
            let options = format!(" --key-schema {topic}-key --key-separator | --tombstones");
            site.produce_json(topic, &options, &lines)?;
        }
        site.caught_up("deletes")?;
        // Later, a merge may have removed all delete files.
        if commit == 1 {
            move_and_merge(setting, &site, &expected)?;
        }
    }
    setting.engines.iter().try_for_each(|engine| compare(&site, engine, "deletes", &expected))?;
    compare(&site, "pyiceberg", "rewrites", &expected)?;
    let notes = site.caught_up("former")?["notes"].to_string();
    ensure!(
        notes.contains("partitions were added") && notes.contains("several schemas"),
        "{notes}"
    );
    site.wait_for("deletes", |table| table["files"].as_i64().is_some_and(|files| files < COMMITS))?;
    site.run("table drop deletes --yes")?;
    compare(&site, "pyiceberg", "deletes", &expected)?;
    broker.stop()
}

/// Delete files follow a move of the store, and go when they are turned off.
fn move_and_merge(setting: Setting<'_>, site: &Site, expected: &Expected) -> Result<()> {
    let moved = setting.dir.join("moved");
    std::fs::create_dir(&moved)?;
    site.command("tier move")?.arg(&moved).output()?;
    setting.engines.iter().try_for_each(|engine| compare(site, engine, "deletes", expected))?;
    let has_deletes = || !files(&moved, "-deletes").is_empty();
    ensure!(has_deletes(), "the table has no delete file");
    site.set("deletes", "table.upsert.deletes=false")?;
    wait_until("the delete files are merged", TIMEOUT, || {
        // The former points keep the files until a newer one replaces them.
        site.run("tier snapshot").map(|_| !has_deletes())
    })?;
    compare(site, "pyiceberg", "deletes", expected)?;
    site.set("deletes", "table.upsert.deletes=true")
}

fn compare(site: &Site, engine: &str, topic: &str, expected: &Expected) -> Result<()> {
    let expected: Vec<_> = expected.iter().filter_map(|(key, n)| Some((*key, (*n)?))).collect();
    let pair = |row: &Value| {
        let key = &row["kafka_decoded_key"];
        key.get("number").unwrap_or_else(|| &key["id"]).as_i64().zip(row["n"].as_i64())
    };
    let mut found: Vec<_> = site.rows(engine, topic)?.iter().filter_map(pair).collect();
    found.sort_unstable();
    ensure!(found == expected, "{engine} reads {found:?} from {topic} instead of {expected:?}");
    Ok(())
}

/// Without a scope, the table stops before a key gets a second row. Each remedy lets it continue.
pub(super) fn added_partitions(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).allow("a table is blocked").start()?;
    let site = Site::of(&broker);
    let write = |topic: &str, partition: i32, value: &str| {
        site.command(&format!("produce {topic} -k k -p {partition}"))?.input(value).output()
    };
    let upsert = "table.mode=raw table.upsert=true";
    site.create("grown", 1, &format!("cleanup.policy=compact {upsert}"))?;
    site.create("late", 1, "cleanup.policy=compact")?;
    write("grown", 0, "old")?;
    write("late", 0, "old")?;
    site.caught_up("grown")?;
    for topic in ["grown", "late"] {
        site.run(&format!("topic alter {topic} --partitions 2"))?;
        write(topic, 1, "new")?;
    }
    site.set("late", upsert)?;
    for (topic, cause) in [("grown", "partitions were added"), ("late", "in several partitions")] {
        site.wait_until_blocked(topic, cause)?;
        ensure!(site.table(topic)?["rows"] == 1, "{}", site.table(topic)?);
    }
    site.run("table drop grown --yes")?;
    site.wait_until_blocked("grown", "partitions were added")?;
    site.set("grown", "table.upsert.scope=topic")?;
    site.run("table drop grown --yes")?;
    site.set("late", "table.upsert.scope=partition")?;
    for (topic, values) in [("grown", &["new"][..]), ("late", &["old", "new"])] {
        site.wait_for(topic, |table| table["state"] == "following")?;
        site.has_values(topic, values)?;
    }
    broker.stop()
}

/// The writer is restarted in between, so only the store remembers the deletion.
pub(super) fn late_record(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).start()?;
    let write = |site: &Site, partition: i32, timestamp: i64, value: Option<&str>| {
        let record =
            json!({"key": "k", "value": value, "partition": partition, "timestamp": timestamp});
        site.command("produce state --input json")?.input(record.to_string()).output().map(drop)
    };
    let site = Site::of(&broker);
    site.create(
        "state",
        2,
        "table.mode=raw table.upsert=true table.upsert.scope=topic cleanup.policy=compact",
    )?;
    write(&site, 0, 20, None)?;
    site.caught_up("state")?;
    broker.stop()?;
    broker.start_again()?;
    let site = Site::of(&broker);
    write(&site, 1, 10, Some("older"))?;
    site.has_values("state", &[])?;
    write(&site, 1, 30, Some("newer"))?;
    write(&site, 1, 5, Some("last in its partition"))?;
    site.has_values("state", &["last in its partition"])?;
    broker.stop()
}

pub(super) fn rebuild(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).set("log.cleaner.backoff.ms", 100).start()?;
    let site = Site::of(&broker);
    let write = |topic: &str, partition: i32, key: &str, value: Option<&str>| {
        let record = json!({"key": key, "value": value, "partition": partition}).to_string();
        site.command(&format!("produce {topic} --input json"))?.input(record).output().map(drop)
    };
    let compacted = "cleanup.policy=compact segment.ms=100 min.cleanable.dirty.ratio=0 \
        delete.retention.ms=1 table.upsert=true";
    site.create("state", 2, &format!("{compacted} table.mode=raw table.upsert.scope=topic"))?;
    site.create("control", 2, &format!("{compacted} table.mode=raw"))?;
    write("state", 0, "gone", Some("deleted"))?;
    for topic in ["state", "control"] {
        write(topic, 1, "gone", None)?;
        site.caught_up(topic)?;
    }
    wait_until("compaction removes an ordinary tombstone", TIMEOUT, || {
        ["state", "control"].iter().try_for_each(|topic| write(topic, 1, "k", Some("kept")))?;
        Ok(!site.run("consume control --format %k")?.contains("gone"))
    })?;
    site.run("table drop state --yes")?;
    site.has_values("state", &["kept"])?;
    broker.stop()
}
