//! What `replay` promises about ranges and interruptions, and its page in the manual.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_client::{Client, ClientOptions, TransactionalProducer};
use strandline_harness::broker::Broker;
use strandline_harness::process::Process;
use strandline_harness::wait::wait_until;
use strandline_harness::workspace;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;

use super::{TIMEOUT, start_replica, strandline};
use crate::suite::Run;
use crate::tidy::fenced_lines;

const DAY_MS: i64 = 86_400_000;

/// 2026-01-01T00:00:00Z.
const NEW_YEAR_MS: i64 = 1_767_225_600_000;

/// Writes a record for each of these days of 2026, with the day as its value.
fn write_days(broker: &Broker, topic: &str, days: impl IntoIterator<Item = i64>) -> Result<()> {
    let line =
        |day: i64| json!({"value": day.to_string(), "timestamp": NEW_YEAR_MS + day * DAY_MS});
    let lines: Vec<_> = days.into_iter().map(|day| line(day).to_string()).collect();
    let produce = strandline(broker, &["produce", topic, "--input", "json"])?;
    produce.input(lines.join("\n")).output().map(drop)
}

fn create(broker: &Broker, topic: &str) -> Result<()> {
    let words = ["topic", "create", topic, "-p", "1", "--set", "retention.ms=-1"];
    strandline(broker, &words)?.output().map(drop)
}

/// The values of records in JSON, one per line.
fn days(lines: &str) -> Result<Vec<i64>> {
    let day = |line| {
        let record: Value = serde_json::from_str(line)?;
        Ok(record["value"].as_str().context("a record has no value")?.parse()?)
    };
    lines.lines().map(day).collect()
}

fn days_in(file: &Path) -> Result<Vec<i64>> {
    days(&std::fs::read_to_string(file)?)
}

/// Timestamps are not ordered, neither within a batch nor between batches.
pub(super) fn time_range(run: &Run, broker: &Broker) -> Result<()> {
    create(broker, "unordered")?;
    for batch in [&[1, 10, 200, 11][..], &[300], &[2], &[12, 20, 9, 19]] {
        write_days(broker, "unordered", batch.iter().copied())?;
    }
    let file = run.dir().join("range.jsonl");
    let replay = |from, to| {
        let words = ["replay", "unordered", "--from", from, "--to", to, "--out"];
        strandline(broker, &words)?.arg(&file).env("TZ", "UTC").finish()
    };
    ensure!(!replay("2026-01-21", "2026-01-11")?.is_success(), "swapped bounds are accepted");
    ensure!(!replay("0", "1768953600000")?.is_success(), "a time is taken for an offset");
    let replayed = replay("2026-01-11", "2026-01-21")?;
    ensure!(replayed.is_success(), "{}", replayed.all());
    let found = days_in(&file)?;
    ensure!(found == [10, 11, 12, 19], "{found:?}");
    let consume = |until, more: &[&str]| {
        let words = [
            "consume",
            "unordered",
            "-o",
            "json",
            "--from-timestamp",
            "2026-01-11",
            "--until-timestamp",
            until,
        ];
        let said = strandline(broker, &words)?.args(more).env("TZ", "UTC").finish()?.succeeded()?;
        days(&said.stdout)
    };
    for _ in 0..2 {
        let found = [
            consume("2026-01-21", &[])?,
            consume("2026-01-21", &["--follow"])?,
            consume("2026-12-01", &[])?,
        ];
        let wanted =
            [vec![10, 11, 12, 19], vec![10, 11, 12, 19], vec![10, 200, 11, 300, 12, 20, 19]];
        ensure!(found == wanted, "{found:?}");
        strandline(broker, &["tier", "offload", "unordered", "--admin", broker.admin()])?
            .output()?;
    }
    Ok(())
}

/// Only a transaction that hides records of the range makes a replay wait.
pub(super) fn open_transaction(run: &Run, broker: &Broker) -> Result<()> {
    create(broker, "busy")?;
    write_days(broker, "busy", 0..90)?;
    let runtime = tokio::runtime::Runtime::new()?;
    let mut producer = runtime.block_on(async {
        let client = Arc::new(Client::connect(broker.bootstrap(), ClientOptions::default()).await?);
        let mut producer = TransactionalProducer::start(client, "busy", TIMEOUT).await?;
        let mut batch = RecordBatchBuilder::new(Codec::None);
        batch.append(NEW_YEAR_MS + 300 * DAY_MS, None, Some(b"300"), &[])?;
        producer.send("busy", 0, batch.build()?[..].into()).await?;
        anyhow::Ok(producer)
    })?;
    let file = run.dir().join("busy.jsonl");
    let words = ["replay", "busy", "--from", "2026-02-01", "--to", "2026-03-01", "--out"];
    let replay = || anyhow::Ok(strandline(broker, &words)?.arg(&file).env("TZ", "UTC"));
    let said = replay()?.finish()?.succeeded()?.all();
    ensure!(days_in(&file)? == Vec::from_iter(31..59) && !said.contains("waiting"), "{said}");

    std::fs::remove_file(&file)?;
    write_days(broker, "busy", [40])?;
    let mut waiting = Process::start("the replay", replay()?)?;
    waiting.wait_for("it waits", TIMEOUT, |line| line.starts_with("waiting").then_some(()))?;
    runtime.block_on(producer.commit("busy", &Default::default(), ""))?;
    ensure!(waiting.wait_end(TIMEOUT)?.success(), "it said: {:?}", waiting.lines());
    ensure!(days_in(&file)? == Vec::from_iter((31..59).chain([40])));
    Ok(())
}

/// The progress of an interrupted replay belongs to its topic and its range.
pub(super) fn other_request(run: &Run, broker: &Broker) -> Result<()> {
    for topic in ["interrupted", "interrupted-copy"] {
        create(broker, topic)?;
    }
    write_days(broker, "interrupted", 0..20)?;
    let file = run.dir().join("interrupted.jsonl");
    let copied = || {
        let words = ["consume", "interrupted-copy", "--isolation", "read_committed", "-o", "json"];
        days(&strandline(broker, &words)?.output()?)
    };
    let partial = || Ok(days_in(&file.with_extension("jsonl.partial")).unwrap_or_default());
    let targets: [(_, &dyn Fn() -> Result<Vec<i64>>); 2] = [
        (["--into", "interrupted-copy"], &copied),
        (["--out", &*file.to_string_lossy()], &partial),
    ];
    for (target, written) in targets {
        let replay = |from, speed| {
            let words = ["replay", "interrupted", "--from", from, "--speed", speed];
            anyhow::Ok(strandline(broker, &words)?.args(target))
        };
        // The second record is due a day after the first.
        let mut slow = Process::start("the replay", replay("15", "1x")?)?;
        wait_until("the first record is copied", TIMEOUT, || Ok(written()? == [15]))?;
        slow.kill()?;
        let other = replay("0", "max")?.finish()?;
        ensure!(!other.is_success() && other.all().contains("--restart"), "{}", other.all());
        replay("15", "max")?.output()?;
    }
    let found = [copied()?, days_in(&file)?];
    ensure!(found == [[15, 16, 17, 18, 19]; 2], "{found:?}");
    Ok(())
}

/// Runs the commands of the page on a topic with a record for each of 100 days, and checks that each
/// way yields February.
pub(super) fn manual(run: &Run, broker: &Broker, store: &Path) -> Result<()> {
    let page = std::fs::read_to_string(workspace::root().join("docs/operations/replay.md"))?;
    let (dir, mut replica) = (run.dir().join("replay-manual"), None);
    std::fs::create_dir_all(&dir)?;
    for line in fenced_lines(&page).iter().filter_map(|line| line.strip_prefix("strandline ")) {
        let mut line = line.replace("s3://my-bucket/tier", &store.to_string_lossy());
        if let Some((_, bootstrap)) = &replica {
            line = line.replace("replica:9092", String::as_str(bootstrap));
        }
        let words: Vec<_> = line.split_whitespace().collect();
        let command = strandline(broker, &words)?.dir(&dir).env("TZ", "UTC");
        match words[..] {
            ["server", ..] => {
                strandline(broker, &["tier", "snapshot", "--admin", broker.admin()])?.output()?;
                replica = Some(start_replica(command.args(["--set", "data.dir=replica"]))?);
            }
            ["tier", ..] => drop(command.args(["--admin", broker.admin()]).output()?),
            _ => drop(command.output().with_context(|| line.clone())?),
        }
        if let ["topic", "create", "events", ..] = words[..] {
            write_days(broker, "events", 0..100)?;
        }
    }
    let consume = |words: &[&str]| {
        days(&strandline(broker, &["consume", "-o", "json"])?.args(words).output()?)
    };
    let read = [
        consume(&["events-february", "--isolation", "read_committed"])?,
        days_in(&dir.join("february.jsonl"))?,
        days_in(&dir.join("from-replica.jsonl"))?,
    ];
    for mut found in read {
        found.sort_unstable();
        ensure!(found == Vec::from_iter(31..59), "{found:?}");
    }
    let first = consume(&["events", "--group", "billing"])?.into_iter().min();
    ensure!(first == Some(31), "the group continues with day {first:?}");
    let (mut replica, _) = replica.context("the page starts no replica")?;
    ensure!(replica.stop(TIMEOUT)?.success(), "it said: {:?}", replica.lines());
    Ok(())
}
