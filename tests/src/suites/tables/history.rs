//! Tables whose topics or stores go back in time, or elsewhere.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::tools::table_program;
use strandline_harness::wait::wait_until;

use super::Setting;
use super::site::{Site, TIMEOUT, files, options, rows_of};
use crate::suites::admin::Api;
use crate::suites::model::now;

pub(super) fn restore(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).start()?;
    let site = Site::of(&broker);
    site.create("events", 2, "table.mode=raw table.snapshot.retention.ms=1000")?;
    site.create("state", 1, "table.mode=raw table.upsert=true cleanup.policy=compact")?;
    site.create("off", 1, "table.mode=raw")?;
    site.produce("events", "a:deleted\nb:deleted too")?;
    site.caught_up("events")?;
    // From now on, only the table has them.
    site.run("topic empty events")?;
    let write = |site: &Site, lines| {
        ["events", "state"].iter().try_for_each(|topic| site.produce(topic, lines))?;
        ["events", "state"].iter().try_for_each(|topic| site.caught_up(topic).map(drop))
    };
    write(&site, "a:early\nb:kept")?;
    site.produce("off", "a:early")?;
    site.caught_up("off")?;
    site.set("off", "table.mode=none")?;
    site.run("tier snapshot")?;
    let (point, store) = (now(), setting.dir.join("store"));
    let pointed_at = files(&store, "/rows/metadata/");
    write(&site, "a:lost\nc:lost too")?;
    site.set("off", "table.mode=raw")?;
    site.produce("off", "a:lost")?;
    site.caught_up("off")?;
    wait_until("files from before the restore point are deleted", TIMEOUT, || {
        site.produce("events", "d:lost")?;
        Ok(pointed_at.iter().any(|file| !file.exists()))
    })?;
    let site = go_back(setting, &mut broker, point)?;
    write(&site, "e:new")?;
    site.has_values("events", &["deleted", "deleted too", "early", "kept", "new"])?;
    site.has_values("state", &["early", "kept", "new"])?;
    site.wait_for("off", |table| table["state"] == "off")?;
    // It does not follow its topic past the offsets that the restore has skipped.
    site.table_has_values(&site.table("off")?, &["early"])?;
    let table = site.table("events")?;
    ensure!(table["notes"].to_string().contains("went back"), "{table}");
    let former = former_values(&table)?;
    ensure!(former.iter().any(|value| value == "lost too"), "the trash has {former:?}");
    broker.stop()
}

/// The values in the state of a table that its notes name as being in the trash.
fn former_values(table: &Value) -> Result<Vec<String>> {
    let notes = table["notes"].to_string();
    let start = notes.find("file://").with_context(|| format!("no URL in {notes}"))?;
    let url = notes[start..].split('"').next().unwrap_or_default();
    Ok(serde_json::from_str(&table_program("trash", "pyiceberg")?.arg(url).output()?)?)
}

fn restore_into(store: &Path, point: i64, data: &Path) -> Result<()> {
    let restore = Broker::command_line()?
        .args(["cluster", "restore", "--yes", "--at", &point.to_string(), "--from"])
        .arg(store)
        .args(["--set", &format!("data.dir={}", data.display())]);
    restore.output().map(drop)
}

/// Replaces the broker with one that is restored to `point`.
pub(super) fn go_back(setting: Setting<'_>, broker: &mut Broker, point: i64) -> Result<Site> {
    go_back_with(setting, broker, point, options(setting.dir).allow_warnings())
}

/// The same for a point that lacks its tables, so that the newest ones are rewound.
pub(super) fn rewind(setting: Setting<'_>, broker: &mut Broker, point: i64) -> Result<Site> {
    broker.kill()?;
    forget_states(&setting.dir.join("store"))?;
    go_back(setting, broker, point)
}

/// Leaves only the newest metadata file of each table. Versions before level 7 kept just a few.
pub(super) fn forget_states(store: &Path) -> Result<()> {
    let mut states = files(store, "/rows/metadata/");
    states.retain(|file| file.extension().is_some_and(|extension| extension == "json"));
    states.sort();
    let mut replaced = states.windows(2).filter(|pair| pair[0].parent() == pair[1].parent());
    Ok(replaced.try_for_each(|pair| std::fs::remove_file(&pair[0]))?)
}

pub(super) fn go_back_with(
    setting: Setting<'_>,
    broker: &mut Broker,
    point: i64,
    options: BrokerOptions,
) -> Result<Site> {
    broker.kill()?;
    let data = setting.dir.join("restored");
    restore_into(&setting.dir.join("store"), point, &data)?;
    std::fs::remove_dir_all(setting.dir.join("data"))?;
    std::fs::rename(data, setting.dir.join("data"))?;
    *broker = options.start()?;
    Ok(Site::of(broker))
}

/// The topic no longer has the records that would show that the table is of another history.
pub(super) fn back_and_forth(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).start()?;
    let site = Site::of(&broker);
    site.create("events", 1, "table.mode=raw")?;
    let write = |site: &Site, lines| {
        site.produce("events", lines)?;
        site.caught_up("events").map(drop)
    };
    let snapshot = |site: &Site| site.run("tier snapshot").map(|_| now());
    write(&site, "a:common")?;
    let early = snapshot(&site)?;
    write(&site, "a:one\na:two")?;
    site.run("topic empty events")?;
    let late = snapshot(&site)?;
    write(&go_back(setting, &mut broker, early)?, "a:abandoned")?;
    let site = go_back(setting, &mut broker, late)?;
    write(&site, "a:new")?;
    site.has_values("events", &["common", "one", "two", "new"])?;
    write(&go_back(setting, &mut broker, early)?, "a:abandoned")?;
    let site = rewind(setting, &mut broker, late)?;
    write(&site, "a:new")?;
    site.has_values("events", &["common", "new"])?;
    let table = site.table("events")?;
    ensure!(table["skipped_offsets"] == 2, "{table}");
    broker.stop()
}

/// A restore beside the running cluster writes to its table, at offsets that the topic no longer has.
pub(super) fn rehearsal(setting: Setting<'_>) -> Result<()> {
    let (store, dir) = (setting.dir.join("store"), setting.dir.join("rehearsal"));
    // A standalone broker would wait for minutes before it takes the store back.
    let url = store.display().to_string();
    let settings = [("tier.url", &*url), ("journal.prealloc", "16MiB")];
    let mut cluster = Cluster::start(&setting.dir.join("cluster"), &settings)?.allow("");
    let admin = cluster.admin_address(NODES[0])?.to_owned();
    let site = Site { bootstrap: cluster.address(NODES[0])?, admin };
    let write = |site: &Site, lines| {
        site.produce("events", lines)?;
        site.caught_up("events").map(drop)
    };
    site.create("events", 1, "table.mode=raw remote.storage.enable=true")?;
    write(&site, "a:common")?;
    site.run("tier snapshot")?;
    let point = now();
    write(&site, "a:expired")?;
    site.run("topic empty events")?;
    restore_into(&store, point, &dir.join("data"))?;
    let mut other = options(&dir).tier(&*url).allow_warnings().start()?;
    write(&Site::of(&other), "a:rehearsed")?;
    other.kill()?;
    site.command("tier snapshot")?.finish()?;
    site.run("tier adopt --execute")?;
    write(&site, "a:new")?;
    site.has_values("events", &["common", "expired", "new"])?;
    cluster.stop()
}

pub(super) fn renamed_column(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).start()?;
    let site = Site::of(&broker);
    site.create("prices", 1, "table.mode=latest")?;
    // Each record is two Avro numbers or one: the bytes `B` and `D` are 33 and 34.
    let write = |site: &Site, fields: Value, value: &str| {
        let schema = json!({"type": "record", "name": "Price", "fields": fields}).to_string();
        let line = "POST /registry/subjects/prices-value/versions";
        Api::new(&site.admin).expect(200, line, &json!({ "schema": schema }))?;
        site.produce("prices", &format!("key:{value}"))?;
        site.caught_up("prices").map(drop)
    };
    let price = json!({"name": "price", "type": "int"});
    write(&site, json!([price]), "B")?;
    site.run("tier snapshot")?;
    let point = now();
    write(&site, json!([{"name": "cost", "type": "int", "aliases": ["price"]}]), "B")?;
    let site = go_back(setting, &mut broker, point)?;
    write(&site, json!([price, {"name": "cost", "type": "int", "default": 0}]), "BD")?;
    let lines = site.run("table connect --for pyiceberg")?;
    let mut rows = rows_of(&lines, &["topics.prices".to_owned()])?.concat();
    rows.sort_by_key(|row| row["kafka_offset"].as_i64());
    let found: Vec<_> = rows.iter().map(|row| json!([row["price"], row["cost"]])).collect();
    ensure!(found == [json!([33, null]), json!([33, 34])], "{rows:?}");
    broker.stop()
}

pub(super) fn topics(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).start()?;
    let (site, store) = (Site::of(&broker), setting.dir.join("store"));
    site.create("orders", 1, "table.mode=raw table.name=sales")?;
    site.produce("orders", "a:first")?;
    site.caught_up("orders")?;
    site.run("topic clone orders copy")?;
    site.wait_until_blocked("copy", "set table.name")?;
    site.set("copy", "table.name=sales_copy")?;
    site.produce("copy", "a:only in the copy")?;
    site.has_values("copy", &["first", "only in the copy"])?;

    // From now on, only the table has the first record.
    site.run("topic empty orders")?;
    site.run("tier snapshot")?;
    site.run("topic delete orders")?;
    site.run("topic undelete orders")?;
    site.produce("orders", "a:second")?;
    site.has_values("orders", &["first", "second"])?;
    site.run("topic delete orders")?;
    site.create("orders", 1, "table.mode=raw table.name=sales")?;
    site.produce("orders", "a:of the new topic")?;
    site.has_values("orders", &["of the new topic"])?;

    ensure!(!files(&store, "/tables/").is_empty(), "the store has no tables");
    site.run("topic delete orders --erase --yes --wait")?;
    let left = files(&store, "/tables/");
    ensure!(left.is_empty(), "the erasure has left {left:?}");
    broker.stop()
}

/// A linked topic takes its table configs along, and a failback replaces the table of the original.
pub(super) fn failback(setting: Setting<'_>) -> Result<()> {
    let start = |name| options(&setting.dir.join(name)).allow_warnings().start();
    let mut brokers = [start("primary")?, start("standby")?];
    let [primary, standby] = brokers.each_ref().map(Site::of);
    primary.create("events", 1, "table.mode=raw")?;
    primary.produce("events", "a:common")?;
    standby.run(&format!("link create out --from {} --topics events", primary.bootstrap))?;
    wait_until("the standby's table has the record", TIMEOUT, || {
        Ok(standby.table("events").is_ok_and(|table| table["rows"] == 1))
    })?;
    standby.run("link promote events")?;
    standby.produce("events", "a:after the failover")?;
    primary.produce("events", "a:never copied")?;
    primary.caught_up("events")?;
    let failback = format!("link failback back --from {} --topics events", standby.bootstrap);
    let plan = primary.command(&failback)?.finish()?.succeeded()?;
    ensure!(plan.stderr.contains("The table of events (rows: 2) is deleted"), "{}", plan.all());
    let saved = setting.dir.join("saved");
    primary.command(&failback)?.args(["--execute", "--save"]).arg(saved).output()?;
    primary.wait_for("events", |table| table["rows"] == 2)?;
    for site in [primary, standby] {
        site.has_values("events", &["common", "after the failover"])?;
    }
    brokers.iter_mut().try_for_each(Broker::stop)
}

pub(super) fn tier_move(setting: Setting<'_>) -> Result<()> {
    let mut broker =
        options(setting.dir).set("tier.trash.retention", 3_000).allow("tier.url").start()?;
    let (site, target) = (Site::of(&broker), setting.dir.join("new store"));
    for topic in ["on", "off"] {
        site.create(topic, 1, "table.mode=raw")?;
        site.produce(topic, "a:before")?;
        site.caught_up(topic)?;
    }
    site.set("off", "table.mode=none")?;
    std::fs::create_dir(&target)?;
    site.command("tier move")?.arg(&target).output()?;
    std::fs::remove_dir_all(setting.dir.join("store"))?;
    site.produce("on", "a:after")?;
    site.has_values("on", &["before", "after"])?;
    site.wait_for("off", |table| table["state"] == "off")?;
    site.has_values("off", &["before"])?;
    let before = files(&target, "/tables/").len();
    site.run("table drop off --yes")?;
    // The former points keep the table until a newer one replaces them.
    site.run("tier snapshot")?;
    wait_until("the dropped table's files are deleted", TIMEOUT, || {
        Ok(files(&target, "/rows/data/").len() == 2)
    })?;
    ensure!(
        files(&target, "/tables/").len() < before && site.table("off").is_err(),
        "the table is still there"
    );
    broker.stop()
}
