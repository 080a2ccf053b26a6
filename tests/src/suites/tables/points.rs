//! A restore finds each table as it was at its point, also after the snapshots of that time expired.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Result, ensure};
use serde_json::json;
use strandline_client::{Client, ClientOptions, Offsets, TransactionalProducer};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::ports::free_port;
use strandline_harness::tools::{iceberg_program, table_program};
use strandline_harness::wait::wait_until;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;

use super::differences::{MIRROR, UNCHANGED, has_rows, register, write};
use super::history::{forget_states, go_back, go_back_with};
use super::site::{Site, TIMEOUT, files, options};
use super::{Setting, catalogs};
use crate::suites::model::now;

const EXPIRING: &str = "table.snapshot.retention.ms=1000";
const UPSERT: &str = "table.mode=raw table.upsert=true cleanup.policy=compact,delete";

/// More than the former metadata files that a table keeps.
const COMMITS: i64 = 12;

pub(super) fn built_in(setting: Setting<'_>) -> Result<()> {
    back_and_forth(setting, &options(setting.dir))
}

pub(super) fn external(setting: Setting<'_>) -> Result<()> {
    let port = free_port()?;
    let _catalog = catalogs::start(table_program("catalog", "pyiceberg")?.arg(port.to_string()))?;
    let options = catalogs::with_catalog(setting, port);
    back_and_forth(setting, &options.set("table.catalog.credential", "writer:secret"))
}

pub(super) fn apache(setting: Setting<'_>) -> Result<()> {
    let port = free_port()?;
    let _catalog =
        catalogs::start(iceberg_program("IcebergCatalog", "iceberg")?.arg(port.to_string()))?;
    back_and_forth(setting, &catalogs::with_catalog(setting, port))
}

/// The topics are emptied before each point, so that only the tables have the rows.
fn back_and_forth(setting: Setting<'_>, options: &BrokerOptions) -> Result<()> {
    let options = options.clone().set("tier.restore.interval", "1h").allow_warnings();
    let mut broker = options.clone().start()?;
    let site = Site::of(&broker);
    site.create("items", 1, &format!("{MIRROR} {EXPIRING} table.upsert.deletes=true"))?;
    site.create("dropped", 1, &format!("{UPSERT} {EXPIRING}"))?;
    register(&site, &["body"])?;
    let change = |site: &Site, id, n: i64, body: &str| {
        write(site, &[(id, json!({"n": n, "body": body}))])?;
        site.caught_up("items").map(drop)
    };
    let point = |line| {
        site.produce("dropped", line)?;
        site.caught_up("dropped")?;
        site.run("topic empty items")?;
        site.run("topic empty dropped")?;
        site.run("tier snapshot").map(|_| now())
    };
    change(&site, 1, 1, "one")?;
    change(&site, 2, 2, "two")?;
    change(&site, 1, 3, UNCHANGED)?;
    let early = point("a:early")?;
    site.run("table drop dropped --yes")?;
    change(&site, 1, 4, "new")?;
    let late = point("b:late")?;
    let store = setting.dir.join("store");
    let before = files(&store, "-snap.avro");
    (5..5 + COMMITS).try_for_each(|n| change(&site, 2, n, UNCHANGED))?;
    let mut later = files(&store, "-snap.avro");
    later.retain(|list| !before.contains(list));
    wait_until("a snapshot from after the points is deleted", TIMEOUT, || {
        change(&site, 2, 20, UNCHANGED)?;
        Ok(later.iter().any(|list| !list.exists()))
    })?;
    for (point, row, value) in [(early, (3, "one"), "early"), (late, (4, "new"), "late")] {
        let said = preview(setting.dir, point)?;
        ensure!(!said.contains("the table of"), "{said}");
        let site = go_back_with(setting, &mut broker, point, options.clone())?;
        has_rows(&site, &[(2, "two"), row])?;
        change(&site, 1, 30, UNCHANGED)?;
        has_rows(&site, &[(2, "two"), (30, row.1)])?;
        site.has_values("dropped", &[value])?;
    }
    broker.stop()
}

/// What `cluster restore` says before it asks for a confirmation.
fn preview(dir: &Path, point: i64) -> Result<String> {
    let data = dir.join("preview");
    let restore = Broker::command_line()?.args(["cluster", "restore", "--at", &point.to_string()]);
    let restore = restore.args(["--set", &format!("data.dir={}", data.display()), "--from"]);
    let said = restore.arg(dir.join("store")).input("").finish()?.all();
    ensure!(said.contains("--yes") && !data.exists(), "it has not asked: {said}");
    Ok(said)
}

/// The table of the point ends between the records and the marker of a transaction.
pub(super) fn transactions(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).start()?;
    let site = Site::of(&broker);
    site.create("state", 1, UPSERT)?;
    site.produce("state", "old:old")?;
    site.caught_up("state")?;
    site.run("topic empty state")?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let client = Arc::new(Client::connect(&site.bootstrap, ClientOptions::default()).await?);
        let mut producers = Vec::new();
        for id in ["committed", "open"] {
            let mut producer =
                TransactionalProducer::start(Arc::clone(&client), id, TIMEOUT).await?;
            let mut batch = RecordBatchBuilder::new(Codec::None);
            batch.append(now(), Some(id.as_bytes()), Some(id.as_bytes()), &[])?;
            producer.send("state", 0, batch.build()?.into()).await?;
            producers.push(producer);
        }
        producers[0].commit("", &Offsets::new(), "").await?;
        anyhow::Ok(())
    })?;
    site.wait_for("state", |table| table["rows"] == 2)?;
    site.run("tier snapshot")?;
    go_back(setting, &mut broker, now())?.has_values("state", &["old", "committed"])?;
    broker.stop()
}

/// The tails have a whole transaction that was committed after the last point.
pub(super) fn revoked(setting: Setting<'_>) -> Result<()> {
    let tables = [("events", "table.mode=raw"), ("state", UPSERT)];
    let mut broker = options(setting.dir).start()?;
    let site = Site::of(&broker);
    for (topic, configs) in tables {
        site.create(topic, 1, configs)?;
        site.produce(topic, "a:old")?;
        site.caught_up(topic)?;
        site.run(&format!("topic empty {topic}"))?;
    }
    site.run("tier snapshot")?;
    let store = setting.dir.join("store");
    let points = files(&store, ".point");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let client = Arc::new(Client::connect(&site.bootstrap, ClientOptions::default()).await?);
        let mut producer = TransactionalProducer::start(client, "late", TIMEOUT).await?;
        for (topic, _) in tables {
            let mut batch = RecordBatchBuilder::new(Codec::None);
            batch.append(now(), Some(b"a"), Some(b"revoked"), &[])?;
            producer.send(topic, 0, batch.build()?.into()).await?;
        }
        anyhow::Ok(producer.commit("", &Offsets::new(), "").await?)
    })?;
    for (topic, _) in tables {
        site.produce(topic, "b:plain")?;
        site.caught_up(topic)?;
    }
    broker.stop()?;
    let later = files(&store, ".point");
    later.iter().filter(|it| !points.contains(it)).try_for_each(std::fs::remove_file)?;
    let data = setting.dir.join("data");
    std::fs::remove_dir_all(&data)?;
    let restore =
        Broker::command_line()?.args(["cluster", "restore", "--yes", "--from"]).arg(&store);
    restore.args(["--set", &format!("data.dir={}", data.display())]).output()?;
    let mut broker = options(setting.dir).allow_warnings().start()?;
    for (topic, _) in tables {
        Site::of(&broker).has_values(topic, &["old", "plain"])?;
    }
    broker.stop()
}

/// A restore warns of a state that is gone, and the files of a state go with its last point.
pub(super) fn expiry(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).start()?;
    let site = Site::of(&broker);
    let store = setting.dir.join("store");
    site.create("state", 1, &format!("{UPSERT} {EXPIRING}"))?;
    let point = |site: &Site, line| {
        site.produce("state", line)?;
        site.caught_up("state")?;
        site.run("tier snapshot").map(|_| now())
    };
    let first = point(&site, "a:first")?;
    point(&site, "a:second")?;
    broker.stop()?;
    forget_states(&store)?;
    let said = preview(setting.dir, first)?;
    ensure!(said.contains("the table of state"), "no warning: {said}");
    broker.start_again_with(|options| options.set("tier.trash.retention", 3_000))?;
    let site = Site::of(&broker);
    point(&site, "a:third")?;
    point(&site, "a:fourth")?;
    wait_until("only the file of the table is left", TIMEOUT, || {
        Ok(files(&store, "/rows/data/").len() == 1)
    })?;
    site.has_values("state", &["fourth"])?;
    broker.stop()
}
