//! Iceberg's own REST catalog, and mocks of Glue and Polaris.

use anyhow::{Result, ensure};
use serde_json::Value;
use strandline_harness::broker::BrokerOptions;
use strandline_harness::command::Cmd;
use strandline_harness::ports::free_port;
use strandline_harness::process::Process;
use strandline_harness::tools::{iceberg_program, table_program};
use strandline_harness::wait::wait_until;

use super::Setting;
use super::site::{Site, TIMEOUT, files, options};
use crate::suites::admin::Api;
use crate::suites::model::now;

pub(super) fn start(command: Cmd) -> Result<Process> {
    let process = Process::start("the catalog", command)?;
    process.wait_for("it listens", TIMEOUT, |line| (line == "listening").then_some(()))?;
    Ok(process)
}

pub(super) fn with_catalog(setting: Setting<'_>, port: u16) -> BrokerOptions {
    options(setting.dir).set("table.catalog.url", format!("http://127.0.0.1:{port}"))
}

/// It gets a new address, and another engine compacts a table.
pub(super) fn apache(setting: Setting<'_>, pin: &str) -> Result<()> {
    let ports = [free_port()?, free_port()?];
    let _catalog =
        start(iceberg_program("IcebergCatalog", pin)?.args(ports.map(|port| port.to_string())))?;
    let topics = ["avro", "avro-upsert"];
    let mut broker = with_catalog(setting, ports[0]).start()?;
    let site = Site::of(&broker);
    site.create(topics[0], 2, "table.mode=schema")?;
    site.create(
        topics[1],
        2,
        "table.mode=schema table.upsert=true table.upsert.deletes=true cleanup.policy=compact",
    )?;
    for phase in [1, 2] {
        site.workload(setting, phase, &topics)?.output()?;
    }
    site.compare(&["pyiceberg"], &topics)?;
    broker.stop()?;

    let mut broker = with_catalog(setting, ports[1]).set("tier.trash.retention", 1_000).start()?;
    let site = Site::of(&broker);
    site.workload(setting, 3, &topics)?.output()?;
    site.compare(&["pyiceberg"], &topics)?;

    site.create(
        "visits",
        1,
        "table.mode=raw table.partition.by=none table.snapshot.retention.ms=1000",
    )?;
    site.produce("visits", "key:personal")?;
    site.caught_up("visits")?;
    let lines = site.run("table connect --for pyiceberg")?;
    table_program("compact", "pyiceberg")?.arg("topics.visits").input(lines).output()?;
    let foreign = || files(&setting.dir.join("store"), "/rows/data/00000-");
    ensure!(foreign().len() == 1, "PyIceberg has written {:?}", foreign());
    site.produce("visits", "key:later")?;
    site.has_values("visits", &["personal", "later"])?;
    // Retention continues while a table is off.
    site.set("visits", "table.mode=none table.retention.ms=1000")?;
    wait_until("the other engine's file is deleted", TIMEOUT, || {
        // The former points keep the file until a newer one replaces them.
        site.run("tier snapshot").map(|_| foreign().is_empty())
    })?;
    broker.stop()
}

pub(super) fn glue(setting: Setting<'_>) -> Result<()> {
    let port = free_port()?;
    let _catalog = start(table_program("catalog", "pyiceberg")?.arg(port.to_string()).arg("glue"))?;
    let options = with_catalog(setting, port).set("table.catalog.sigv4.region", "eu-west-1");
    let mut broker = options.with_minio().start()?;
    let site = Site::of(&broker);
    site.create("users", 1, "table.mode=schema")?;
    site.register("users-value", "JSON", r#"{"properties": {"userId": {"type": "integer"}}}"#)?;
    site.produce_json("users", "", r#"{"userId": 1}"#)?;
    site.caught_up("users")?;
    // A new writer compares the catalog's columns with its own.
    site.set("users", "table.commit.interval=1100")?;
    site.produce_json("users", "", r#"{"userId": 2}"#)?;
    let rows = site.rows("pyiceberg", "users")?;
    ensure!(rows.len() == 2 && rows[1]["userid"] == 2, "{rows:?}");
    broker.stop()
}

pub(super) fn polaris(setting: Setting<'_>) -> Result<()> {
    let port = free_port()?;
    let _catalog =
        start(table_program("catalog", "pyiceberg")?.arg(port.to_string()).arg("polaris"))?;
    let options = with_catalog(setting, port).set("table.catalog.credential", "writer:secret");
    let mut broker = options.allow_warnings().start()?;
    let site = Site::of(&broker);
    site.create("raw", 1, "table.mode=raw")?;
    site.wait_until_blocked("raw", "allowedLocations")?;
    Api::new(&format!("127.0.0.1:{port}")).expect(200, "POST /allow", &Value::Null)?;
    site.produce("raw", "key:first")?;
    site.wait_for("raw", |table| table["rows"] == 1)?;
    broker.stop()
}

/// Only the table has the first row, and it has a second partition spec and expired snapshots.
pub(super) fn name_reused(setting: Setting<'_>) -> Result<()> {
    let port = free_port()?;
    let _catalog = start(table_program("catalog", "pyiceberg")?.arg(port.to_string()))?;
    let options = with_catalog(setting, port).set("table.catalog.credential", "writer:secret");
    let mut broker = options.allow_warnings().start()?;
    let site = Site::of(&broker);
    site.create("sales", 1, "table.mode=raw")?;
    site.produce("sales", "key:history")?;
    site.caught_up("sales")?;
    site.run("topic empty sales")?;
    site.set("sales", "table.partition.by=partition table.snapshot.retention.ms=1000")?;
    site.produce("sales", "key:recent")?;
    site.caught_up("sales")?;
    site.run("tier snapshot")?;
    let point = now();
    site.run("topic delete sales")?;
    site.create("sales", 1, "table.mode=raw")?;
    site.has_values("sales", &[])?;
    site.run("topic delete sales")?;
    site.run(&format!("topic undelete sales --at {point}"))?;
    site.produce("sales", "key:new")?;
    site.has_values("sales", &["history", "recent", "new"])?;
    site.run("table drop sales --yes")?;
    site.has_values("sales", &["recent", "new"])?;
    broker.stop()
}
