//! What must end in correct rows, or in a clear state with its remedy.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use strandline_harness::broker::Broker;
use strandline_harness::http::metric_sum;
use strandline_harness::ports::free_port;
use strandline_harness::process::Process;
use strandline_harness::wait::wait_until;
use strandline_harness::workspace;

use super::Setting;
use super::site::{Site, TIMEOUT, files, options, rows_of};
use crate::shared::transaction::Transaction;
use crate::suites::admin::Api;
use crate::suites::registry::Registry;

pub(super) fn odd_records(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).start()?;
    let site = Site::of(&broker);
    site.create("wide", 1, "table.mode=schema")?;
    site.create("raw-large", 1, "table.mode=raw max.message.bytes=30000000")?;
    site.workload(setting, 1, &["wide", "raw-large"])?.output()?;
    site.compare(setting.engines, &["wide", "raw-large"])?;
    broker.stop()
}

pub(super) fn blocked(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).allow("a table is blocked").start()?;
    let site = Site::of(&broker);
    for (configs, reason) in [
        ("table.mode=raw table.upsert=true", "cleanup.policy=compact"),
        ("table.mode=raw table.partition.by=region", "can be partitioned only by"),
        ("table.mode=schema table.partition.by=week(timestamp)", "not year, month, day"),
    ] {
        let refusal = site.create("refused", 1, configs).err().context(configs)?;
        ensure!(format!("{refusal:#}").contains(reason), "{refusal:#}");
    }

    site.create("plain", 1, "table.mode=latest table.key.decode=true table.partition.by=regoin")?;
    let registry = Registry(Api::new(&site.admin));
    registry.register("plain-key", &json!("string"))?;
    site.produce("plain", "\0\0\0\0\u{1}\u{2}k:{\"region\": \"north\"}\nno id:{}")?;
    site.wait_until_blocked("plain", "set table.subject")?;
    ensure!(
        metric_sum(&broker.metrics()?, "strandline_table_blocked", &[]) == 1.0,
        "no metric shows it"
    );
    let schema = json!({"properties": {"region": {"type": "string"}}}).to_string();
    registry.call(
        "POST /subjects/plain-value/versions",
        &json!({"schemaType": "JSON", "schema": schema}),
    )?;
    let table = site.caught_up("plain")?;
    ensure!(table["notes"].to_string().contains("not partitioned by regoin"), "{table}");
    let tables = ["topics.plain", "topics.plain_rejected"].map(str::to_owned);
    let rows = rows_of(&site.run("table connect --for pyiceberg")?, &tables)?.concat();
    let found =
        json!([rows[0]["region"], rows[0]["kafka_decoded_key"], rows[1]["reason"], rows.len()]);
    ensure!(found == json!(["north", "k", "the key has no schema id", 2]), "{rows:?}");

    site.create("events", 1, "table.mode=schema")?;
    site.caught_up("events")?;
    site.set("events", "table.mode=raw")?;
    site.produce("events", "a:1")?;
    site.has_values("events", &["1"])?;
    site.set("events", "table.mode=schema")?;
    site.wait_until_blocked("events", "created with table.mode=raw")?;
    site.set("events", "table.mode=raw")?;
    site.caught_up("events")?;
    files(&setting.dir.join("store"), "/rows/data/").iter().try_for_each(std::fs::remove_file)?;
    site.wait_until_blocked("events", "the store has lost the file")?;
    site.run("table drop events --yes")?;
    site.has_values("events", &["1"])?;
    broker.stop()
}

pub(super) fn open_transaction(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).start()?;
    let site = Site::of(&broker);
    site.create("events", 1, "table.mode=raw")?;
    let mut transaction = Transaction::begin(&site.bootstrap, "slow")?;
    transaction.write("events", 2)?;
    site.produce("events", "a:committed, but after its start")?;
    let mut waiting = Process::start("the wait", site.command("table describe events --wait")?)?;
    waiting.wait_for("it reported progress", TIMEOUT, |_| Some(()))?;
    let table = site.table("events")?;
    ensure!(!waiting.has_ended()? && table["rows"] == 0, "{table} {:?}", waiting.lines());
    transaction.commit()?;
    let (status, table) = (waiting.wait_end(TIMEOUT)?, site.table("events")?);
    ensure!(status.success() && table["rows"] == 3, "{table} {:?}", waiting.lines());
    broker.stop()
}

pub(super) fn retention(setting: Setting<'_>) -> Result<()> {
    // A broker looks for the writer beside its own program.
    let (program, writer) =
        (setting.dir.join("strandline"), setting.dir.join("strandline-table-writer"));
    let (built, aside) = (workspace::broker_program()?, setting.dir.join("aside"));
    std::fs::hard_link(&built, &program).or_else(|_| std::fs::copy(&built, &program).map(drop))?;
    std::os::unix::fs::symlink(workspace::program("strandline-table-writer")?, &aside)?;
    let site = Site {
        bootstrap: format!("127.0.0.1:{}", free_port()?),
        admin: format!("127.0.0.1:{}", free_port()?),
    };
    let start = |wait: Option<&str>| {
        let mut settings = vec![
            format!("admin.listener={}", site.admin),
            "log.retention.check.interval.ms=100".to_owned(),
        ];
        settings.extend(wait.map(|wait| format!("table.retention.wait={wait}")));
        let dev = Broker::command_of(&program)
            .args(["dev", "--listen", &site.bootstrap, "--data"])
            .arg(setting.dir.join("data"));
        let broker =
            Process::start("the broker", dev.args(settings.iter().flat_map(|of| ["--set", of])))?;
        broker
            .wait_for("it was ready", TIMEOUT, |line| line.starts_with("ready ").then_some(()))?;
        anyhow::Ok(broker)
    };
    let log_start = |topic: &str| {
        anyhow::Ok(Api::new(&site.admin).get(&format!("/v1/topics/{topic}/partitions"))?["items"][0]["offsets"]["start"].take())
    };
    let mut broker = start(None)?;
    for (topic, configs) in [
        ("tiered", "table.mode=raw"),
        ("local", "table.mode=raw remote.storage.enable=false"),
        ("emptied", "table.mode=raw"),
        ("erased", "table.mode=raw"),
        ("none", ""),
    ] {
        site.create(topic, 1, &format!("retention.ms=1 segment.ms=1 {configs}"))?;
        site.produce(topic, "a:held")?;
    }
    site.wait_until_blocked("tiered", "cannot start strandline-table-writer")?;
    wait_until("retention has run", TIMEOUT, || Ok(log_start("none")? == 1))?;
    site.run("topic empty emptied --yes")?;
    ensure!(log_start("emptied")? == 1, "DeleteRecords has waited for the table");
    site.run("topic delete erased --erase --yes")?;
    std::fs::rename(&aside, &writer)?;
    for topic in ["tiered", "local"] {
        site.has_values(topic, &["held"])?;
        wait_until("retention continues", TIMEOUT, || Ok(log_start(topic)? == 1))?;
    }

    broker.kill()?;
    std::fs::rename(&writer, &aside)?;
    let mut broker = start(Some("1s"))?;
    site.produce("tiered", "a:lost\nb:lost")?;
    wait_until("retention has stopped waiting", TIMEOUT, || Ok(log_start("tiered")? == 3))?;
    std::fs::rename(&aside, &writer)?;
    site.has_values("tiered", &["held"])?;
    ensure!(site.table("tiered")?["skipped_offsets"] == 2, "{}", site.table("tiered")?);
    broker.kill()
}

pub(super) fn tombstones(setting: Setting<'_>) -> Result<()> {
    let mut broker = options(setting.dir).set("log.cleaner.backoff.ms", 100).start()?;
    let site = Site::of(&broker);
    let eager = "cleanup.policy=compact delete.retention.ms=1 min.cleanable.dirty.ratio=0.01 segment.ms=100 remote.storage.enable=false";
    for (topic, table) in [("state", "table.mode=raw table.upsert=true"), ("control", "")] {
        site.create(topic, 1, &format!("{eager} {table}"))?;
        site.produce(topic, "gone:1\nkept:1")?;
    }
    site.caught_up("state")?;
    site.set("state", "table.mode=none")?;
    for topic in ["state", "control"] {
        site.command(&format!("produce {topic} --input json"))?
            .input(r#"{"key":"gone","value":null}"#)
            .output()?;
    }
    wait_until("compaction has removed the tombstone of a topic without a table", TIMEOUT, || {
        ["state", "control"].iter().try_for_each(|topic| site.produce(topic, "kept:2"))?;
        Ok(site.run("consume control --key gone --output json")?.trim().is_empty())
    })?;
    site.set("state", "table.mode=raw")?;
    site.has_values("state", &["2"])?;
    broker.stop()
}
