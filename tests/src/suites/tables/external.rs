//! Tables in an external catalog, which fails, has other writers, and lets people alter tables.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use strandline_harness::ports::free_port;
use strandline_harness::process::Process;
use strandline_harness::tools::table_program;

use super::Setting;
use super::site::{Site, TIMEOUT, options};
use crate::suites::admin::Api;

pub(super) fn run(setting: Setting<'_>) -> Result<()> {
    let port = free_port()?;
    let process = Process::start(
        "the catalog",
        table_program("catalog", "pyiceberg")?.arg(port.to_string()),
    )?;
    process.wait_for("it listens", TIMEOUT, |line| (line == "listening").then_some(()))?;
    let catalog = Api::new(&format!("127.0.0.1:{port}"));
    let mut broker = options(setting.dir)
        .set("table.catalog.url", format!("http://127.0.0.1:{port}"))
        .set("table.catalog.credential", "writer:secret")
        .allow("a table is blocked")
        .start()?;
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
    broker.stop()
}
