//! Tables in an external catalog, which fails, has other writers, and lets people alter tables.

use std::path::Path;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::ports::free_port;
use strandline_harness::process::Process;
use strandline_harness::tools::table_program;

use super::Setting;
use super::site::{Site, TIMEOUT, options};
use crate::suites::admin::Api;

/// Starts a catalog, and returns it with its port.
pub(super) fn start_catalog() -> Result<(Process, u16)> {
    let port = free_port()?;
    let process = Process::start(
        "the catalog",
        table_program("catalog", "pyiceberg")?.arg(port.to_string()),
    )?;
    process.wait_for("it listens", TIMEOUT, |line| (line == "listening").then_some(()))?;
    Ok((process, port))
}

/// A broker that uses the catalog at `port`.
pub(super) fn with_catalog(dir: &Path, port: u16) -> BrokerOptions {
    options(dir)
        .set("table.catalog.url", format!("http://127.0.0.1:{port}"))
        .set("table.catalog.credential", "writer:secret")
}

pub(super) fn run(setting: Setting<'_>) -> Result<()> {
    let (_process, port) = start_catalog()?;
    let catalog = Api::new(&format!("127.0.0.1:{port}"));
    let with_catalog = |dir: &Path| with_catalog(dir, port);
    let mut broker = with_catalog(setting.dir).allow("a table is blocked").start()?;
    let site = Site::of(&broker);
    site.create("proto", 2, "table.mode=schema")?;
    site.caught_up("proto")?;
    // A commit of rejected records comes before that of the rows, so the faults meet both.
    let faults = json!([
        null,
        "unanswered",
        null,
        null,
        "overtaken",
        null,
        "refused",
        null,
        "unanswered",
        "overtaken"
    ]);
    catalog.expect(200, "POST /faults", &faults)?;
    site.workload(setting, 3, &["proto"])?.output()?;
    site.compare(&["pyiceberg"], &["proto"])?;
    let left = catalog.expect(200, "POST /faults", &json!([]))?;
    ensure!(
        left.as_array().is_some_and(|left| left.len() < 5),
        "the faults {left} have not occurred"
    );

    site.create("raw", 1, "table.mode=raw")?;
    // A rollback needs a snapshot before the current one.
    site.caught_up("raw")?;
    site.produce("raw", "key:first")?;
    let mut values = vec!["first"];
    for (how, problem) in [
        ("roll-back", "rolled it back"),
        ("rename-column", "changed its columns"),
        ("drop", "dropped the table"),
    ] {
        site.caught_up("raw")?;
        catalog.expect(200, &format!("POST /alter/raw/{how}"), &Value::Null)?;
        // An idle table must notice it too.
        if how != "drop" {
            site.produce("raw", &format!("key:{how}"))?;
            values.push(how);
        }
        site.wait_until_blocked("raw", problem)?;
        site.run("table drop raw --yes")?;
    }
    site.caught_up("raw")?;
    site.set("raw", "table.name=renamed")?;
    site.produce("raw", "key:last")?;
    values.push("last");
    site.has_values("raw", &values)?;
    let former = catalog.send("GET /v1/lake/namespaces/topics/tables/raw", "")?;
    ensure!(former.status == 404, "the former name has {former:?}");

    outlive_the_topic(&site, &values)?;
    let copy = setting.dir.join("copy");
    restore_copy(setting, &site, &copy)?;
    let mut copy = with_catalog(&copy).allow_warnings().start()?;
    Site::of(&copy).produce("raw", "key:only a test")?;
    Site::of(&copy).wait_until_blocked("raw", "is in another store")?;
    site.has_values("raw", &values)?;
    copy.stop()?;
    broker.stop()
}

/// The rows stay when the records have expired, and the topic is deleted and undeleted.
fn outlive_the_topic(site: &Site, values: &[&str]) -> Result<()> {
    for words in ["topic empty raw", "tier snapshot", "topic delete raw", "topic undelete raw"] {
        site.run(words)?;
    }
    site.has_values("raw", values)
}

fn restore_copy(setting: Setting<'_>, site: &Site, copy: &Path) -> Result<()> {
    site.run("tier snapshot")?;
    let restore = Broker::command_line()?
        .args(["cluster", "restore", "--yes", "--copy-of"])
        .args([setting.dir.join("store"), "--to".into(), copy.join("store")])
        .args(["--set", &format!("data.dir={}", copy.join("data").display())]);
    restore.output().map(drop)
}
