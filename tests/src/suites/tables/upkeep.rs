//! Merging, expiry and retention.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use serde_json::json;
use strandline_harness::broker::BrokerOptions;
use strandline_harness::wait::wait_until;

use super::Setting;
use super::external::{start_catalog, with_catalog};
use super::site::{Site, TIMEOUT, files, options};
use crate::suites::model::now;
use crate::suites::tenants::search;

const COMMITS: usize = 20;
const DAY_MS: i64 = 86_400_000;

/// Long enough for the removed rows to be in the trash when the broker is killed.
const TRASH_MS: i64 = 15_000;

/// The value of the rows that retention deletes.
const EXPIRED: &str = "expired-row";

pub(super) fn small_files(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).set("tier.trash.retention", 1_000).start()?;
    let (site, store) = (Site::of(&broker), setting.dir.join("store"));
    site.create(
        "quiet",
        100,
        "table.mode=raw table.snapshot.retention.ms=1000 table.partition.by=none",
    )?;
    let values: Vec<String> = (0..10 * COMMITS).map(|number| number.to_string()).collect();
    for (commit, values) in values.chunks(10).enumerate() {
        site.produce(
            "quiet",
            &values.iter().map(|value| format!("{value}:{value}\n")).collect::<String>(),
        )?;
        let table = site.caught_up("quiet")?;
        ensure!(table["files"].as_u64() <= Some(8), "after {commit} commits: {table}");
        if commit == 0 {
            // What a writer leaves that dies between its files and its commit.
            let written = &files(&store, "/rows/data/")[0];
            std::fs::copy(written, written.with_file_name("0000000005-orphan.parquet"))?;
        }
    }
    wait_until("only the files of the table are left", TIMEOUT, || {
        // The former points keep their files until a newer one replaces them.
        site.run("tier snapshot")?;
        Ok(site.table("quiet")?["files"] == files(&store, "/rows/data/").len())
    })?;
    let left = files(&store, "/rows/metadata/");
    ensure!(left.len() < 2 * COMMITS, "the store has {left:?}");
    site.has_values("quiet", &values.iter().map(String::as_str).collect::<Vec<_>>())?;
    broker.stop()
}

pub(super) fn old_rows(setting: Setting<'_>) -> Result<()> {
    let quick = options(setting.dir).set("tier.trash.retention", 1_000);
    let mut broker = quick.set("tier.restore.interval", 1_000).start()?;
    let site = Site::of(&broker);
    site.create("aged", 1, "table.mode=raw retention.ms=-1")?;
    // The first spec puts each day in a file of its own, the second all days in one.
    for (spec, suffix) in [("day(timestamp)", ""), ("bucket(2,key)", " too")] {
        site.set("aged", &format!("table.partition.by={spec}"))?;
        let record = |(days, value): (i64, &str)| json!({"key": "k", "value": format!("{value}{suffix}"), "timestamp": now() - days * DAY_MS});
        let lines = [(40, EXPIRED), (1, "new")].map(|row| format!("{}\n", record(row))).concat();
        site.command("produce aged --input json")?.input(lines).output()?;
        site.caught_up("aged")?;
    }
    site.has_values("aged", &[EXPIRED, &format!("{EXPIRED} too"), "new", "new too"])?;
    site.set("aged", &format!("table.retention.ms={}", 30 * DAY_MS))?;
    site.wait_for("aged", |table| table["rows"] == 2)?;
    ensure!(
        holders(setting)?.len() >= 2,
        "the snapshots have lost their rows, or the search misses them"
    );
    site.set("aged", "table.snapshot.retention.ms=1000")?;
    wait_until("no file has the deleted rows", TIMEOUT, || Ok(holders(setting)?.is_empty()))?;
    site.has_values("aged", &["new", "new too"])?;
    broker.stop()
}

pub(super) fn idle_built_in(setting: Setting<'_>) -> Result<()> {
    idle(setting, options)
}

pub(super) fn idle_external(setting: Setting<'_>) -> Result<()> {
    let (_catalog, port) = start_catalog()?;
    idle(setting, |dir| with_catalog(dir, port))
}

/// The broker is killed right after the removal of the rows. From then on nobody writes, and no
/// command asks for a restore point.
fn idle(setting: Setting<'_>, options: impl Fn(&Path) -> BrokerOptions) -> Result<()> {
    let start = || {
        let options = options(setting.dir).set("tier.trash.retention", TRASH_MS);
        options.set("tier.restore.interval", 1_000).start()
    };
    let mut broker = start()?;
    let (site, tables) = (Site::of(&broker), ["on", "off"]);
    for table in tables {
        let configs = "table.mode=raw table.partition.by=none table.snapshot.retention.ms=2000";
        site.create(table, 1, &format!("{configs} retention.ms=-1"))?;
        let record = |(days, value): (i64, &str)| json!({"key": "k", "value": value, "timestamp": now() - days * DAY_MS});
        let lines = [(40, EXPIRED), (1, "new")].map(|row| format!("{}\n", record(row))).concat();
        site.command(&format!("produce {table} --input json"))?.input(lines).output()?;
        site.caught_up(table)?;
    }
    site.run("tier snapshot")?;
    site.set("on", &format!("table.retention.ms={}", 30 * DAY_MS))?;
    site.set("off", &format!("table.mode=none table.retention.ms={}", 30 * DAY_MS))?;
    tables.iter().try_for_each(|table| site.wait_for(table, |table| table["rows"] == 1))?;
    broker.kill()?;
    ensure!(holders(setting)?.len() >= 2, "the trash lacks the rows, or the search misses them");
    let mut broker = start()?;
    wait_until("no file has the deleted rows", 2 * TIMEOUT, || Ok(holders(setting)?.is_empty()))?;
    Site::of(&broker).has_values("on", &["new"])?;
    broker.stop()
}

/// The topic keeps its records, so only the files of tables are searched.
fn holders(setting: Setting<'_>) -> Result<Vec<PathBuf>> {
    let mut found = search(&setting.dir.join("store"), &[EXPIRED])?;
    found.retain(|path| path.to_string_lossy().contains("/rows/"));
    Ok(found)
}
