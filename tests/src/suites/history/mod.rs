//! `history`: the commands that work on what is in the object store, on one broker.
//!
//! Replays that are killed again and again, clones, deleted topics that come back, damaged objects, the records of one object,
//! and the costs.

mod region;
mod replays;

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::{Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rand::RngExt as _;
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::clients::{Client, Span, Topic};
use strandline_harness::command::Cmd;
use strandline_harness::http::{self, metric_sum};
use strandline_harness::process::Process;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;
use strandline_harness::workspace;

use super::eos::{by_partition, compare};
use crate::shared::witnesses::pause;
use crate::suite::{Class, Need, Run, Suite, When};
use crate::tidy::fenced_lines;

pub(crate) const SUITE: Suite = Suite {
    name: "history",
    about: "replays that are killed, damaged objects, and other commands for what the store has",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 220,
    needs: &[Need::Go],
    inputs: &["docs/operations/backup.md", "docs/operations/replay.md"],
    run,
};

const PARTITIONS: i32 = 3;

const RECORDS: u64 = 30_000;

/// Segments go to the store within a second, and stay on the disk as well.
const CONFIGS: [(&str, &str); 2] = [("retention.ms", "-1"), ("tier.seal.max.age", "1000")];

/// So slow that a replay takes longer than all the kills.
const SLOW: &str = "0.2x";

const TIMEOUT: Duration = Duration::from_secs(60);

fn run(run: &mut Run) -> Result<()> {
    Client::FranzGo.install()?;
    let store = run.dir().join("store");
    let options = BrokerOptions::new(run.dir().join("data")).tier(store.display().to_string());
    let mut broker = options.set("tier.tail.interval", "200ms").allow("damage").start()?;
    let source = Topic { bootstrap: broker.bootstrap().to_owned(), name: "source".to_owned() };
    let mut wire = Wire::connect(broker.bootstrap())?;
    wire.create_topic(&source.name, PARTITIONS, &CONFIGS)?;
    for first in [0, RECORDS / 2] {
        let span = Span { first, count: RECORDS / 2 };
        Client::FranzGo.produce(&source, "writer", span, &["none", "zstd"])?;
        wait_until("everything is uploaded", TIMEOUT, || is_uploaded(&broker, first + span.count))?;
    }
    run.check("what the store costs", cost(&broker, &store));
    let replayed = replay_with_kills(run, &source, &mut wire);
    run.check("a replay that is killed loses and repeats nothing", replayed);
    run.check("the records of one object", cat(&store));
    // Before any topic is cloned or undeleted: those have no local copy to upload again.
    run.check("a damaged object is found, and uploaded again", repair(run, &broker, &store));
    let shared = clone_and_undelete(run, &mut broker, &source);
    run.check("clones and deleted topics share objects", shared);
    run.check("a time range has every record in it", replays::time_range(run, &broker));
    run.check(
        "a transaction outside a time range holds nothing back",
        replays::open_transaction(run, &broker),
    );
    run.check("a bucket that is replicated in any order is restored", region::replicated(run));
    run.check("another replay does not take over", replays::other_request(run, &broker));
    run.check("the commands of docs/operations/replay.md", replays::manual(run, &broker, &store));
    run.check("the commands of docs/operations/backup.md", manual(run, &mut broker, &store));
    run.check("a topic that leaves the tier leaves no objects", leave_the_tier(run));
    run.check("no other warnings", broker.check_diagnostics());
    Ok(())
}

fn strandline(broker: &Broker, arguments: &[&str]) -> Result<Cmd> {
    let command = Broker::command_line()?.args(arguments);
    Ok(command.env("BOOTSTRAP_SERVERS", broker.bootstrap()))
}

fn is_uploaded(broker: &Broker, records: u64) -> Result<bool> {
    let uploaded: i64 = http::segments(broker.admin(), "source")?
        .iter()
        .filter_map(|segment| Some(segment["end"].as_i64()? - segment["start"].as_i64()?))
        .sum();
    let written = metric_sum(&broker.metrics()?, "strandline_tier_upload_debt_bytes", &[]);
    Ok(written == 0.0 && uploaded == i64::try_from(records)?)
}

/// Goal: whoever reads committed records of the copy sees each record once, where and when it was, whatever moment the replay is
/// killed at. The copy is compared by another client.
fn replay_with_kills(run: &Run, source: &Topic, wire: &mut Wire) -> Result<()> {
    let copy = Topic { name: "copy".to_owned(), ..source.clone() };
    wire.create_topic(&copy.name, PARTITIONS, &CONFIGS)?;
    wire.create_topic("short-lived", PARTITIONS, &[("retention.ms", "1")])?;
    let into = ["replay", &source.name, "-b", &source.bootstrap, "--into", "short-lived"];
    let refused = Broker::command_line()?.args(into).finish()?;
    ensure!(
        !refused.is_success() && refused.stderr.contains("--allow-expired"),
        "{}",
        refused.all()
    );
    let replay = |speed: &str| {
        let options = ["-b", &source.bootstrap, "--into", &copy.name, "--speed", speed];
        Ok::<_, anyhow::Error>(Broker::command_line()?.args(["replay", &source.name]).args(options))
    };
    let mut random = run.rng(1);
    let mut kills = 0;
    loop {
        let speed = if kills < run.amount(4, 30) { SLOW } else { "max" };
        let mut process = Process::start("the replay", replay(speed)?)?;
        if speed == "max" {
            ensure!(process.wait_end(TIMEOUT)?.success(), "it said: {:?}", process.lines());
            break;
        }
        pause(random.random_range(20..2_500));
        // One that has ended would begin anew.
        ensure!(!process.has_ended()?, "it was too fast to be killed");
        process.kill()?;
        kills += 1;
    }
    let expected = by_partition(&Client::read_committed(source)?)?;
    compare(&expected, &copy)
}

/// Goal: a clone has every record that was acknowledged before it, also those that no segment has; and a topic that was deleted comes
/// back, whoever was deleted before or after. Method: random clones and deletions, and a broker that is killed behind any of them.
fn clone_and_undelete(run: &Run, broker: &mut Broker, source: &Topic) -> Result<()> {
    let mut random = run.rng(3);
    let mut expected =
        BTreeMap::from([(source.name.clone(), by_partition(&Client::read_committed(source)?)?)]);
    let mut deleted = BTreeMap::new();
    let topic = |name: &str| Topic { name: name.to_owned(), ..source.clone() };
    for number in 0..run.amount(10, 60) {
        let names: Vec<String> = expected.keys().cloned().collect();
        let any = names.get(random.random_range(0..names.len().max(1))).cloned();
        let admin = broker.admin().to_owned();
        match (random.random_range(0..4), any) {
            (0, Some(name)) => {
                let span = Span { first: 0, count: 300 };
                Client::FranzGo.produce(
                    &topic(&name),
                    &format!("writer-{number}"),
                    span,
                    &["none"],
                )?;
                expected
                    .insert(name.clone(), by_partition(&Client::read_committed(&topic(&name))?)?);
            }
            (1, Some(name)) => {
                strandline(broker, &["topic", "delete", &name])?.output()?;
                let records = expected.remove(&name).context("it was there")?;
                deleted.insert(name, records);
            }
            (2, Some(name)) => {
                let clone = format!("clone-{number}");
                strandline(broker, &["topic", "clone", &name, &clone, "--admin", &admin])?
                    .output()?;
                expected.insert(clone, expected[&name].clone());
            }
            _ => {
                if let Some((name, records)) = deleted.pop_first() {
                    strandline(broker, &["topic", "undelete", &name, "--admin", &admin])?
                        .output()?;
                    expected.insert(name, records);
                }
            }
        }
        if random.random_bool(0.3) {
            broker.kill()?;
            broker.start_again()?;
        }
        for (name, records) in &expected {
            compare(records, &topic(name))
                .with_context(|| format!("{name} after step {number}"))?;
        }
    }
    if let Some(records) = deleted.remove(&source.name) {
        let admin = broker.admin().to_owned();
        strandline(broker, &["topic", "undelete", &source.name, "--admin", &admin])?.output()?;
        compare(&records, source)?;
    }
    Ok(())
}

/// Nothing else happens in the cluster, so its last restore point stays the last one.
fn leave_the_tier(run: &Run) -> Result<()> {
    let store = run.dir().join("left-store");
    let options = BrokerOptions::new(run.dir().join("left")).tier(store.display().to_string());
    let seconds = [
        "log.retention.check.interval.ms",
        "tier.trash.retention",
        "tier.orphan.retention",
        "tier.restore.interval",
    ];
    let broker = seconds.into_iter().fold(options, |it, name| it.set(name, "1000")).start()?;
    Wire::connect(broker.bootstrap())?.create_topic("leaving", 1, &CONFIGS)?;
    strandline(&broker, &["produce", "leaving"])?.input("a record\n").output()?;
    let objects = || Ok::<_, anyhow::Error>(segments(&store).ok().map(|found| found.len()));
    wait_until("it is uploaded", TIMEOUT, || Ok(objects()? == Some(1)))?;
    let leave = ["remote.storage.enable=false", "remote.log.delete.on.disable=true"];
    let alter = strandline(&broker, &["topic", "alter", "leaving"])?;
    alter.args(leave.into_iter().flat_map(|config| ["--set", config])).output()?;
    wait_until("its object is deleted", 3 * TIMEOUT, || Ok(objects()? == Some(0)))?;
    let read = strandline(&broker, &["consume", "leaving"])?.output()?;
    ensure!(read.trim() == "a record", "the topic has {read:?}");
    Ok(())
}

/// Objects of segments, the largest first.
pub(super) fn segments(store: &Path) -> Result<Vec<PathBuf>> {
    let listed = Cmd::new("find").arg(store).args(["-name", "*.segment", "-printf", "%s %p\n"]);
    let listed = listed.output()?;
    let mut found: Vec<(u64, PathBuf)> = listed
        .lines()
        .filter_map(|line| line.split_once(' '))
        .map(|(size, path)| Ok((size.parse()?, path.into())))
        .collect::<Result<_>>()?;
    found.sort();
    Ok(found.into_iter().rev().map(|(_, path)| path).collect())
}

fn repair(run: &Run, broker: &Broker, store: &Path) -> Result<()> {
    let damaged = segments(store)?.into_iter().next().context("the store has no segment")?;
    let at = run.rng(2).random_range(0..damaged.metadata()?.len() / 2);
    let mut file = OpenOptions::new().write(true).read(true).open(&damaged)?;
    file.seek(SeekFrom::Start(at))?;
    file.write_all(b"damage")?;
    drop(file);
    let verify = || strandline(broker, &["tier", "verify", "--admin", broker.admin()])?.finish();
    let found = verify()?;
    let name = damaged.file_name().context("a file has a name")?.to_string_lossy().into_owned();
    ensure!(!found.is_success() && found.all().contains(&name), "said: {}", found.all());
    wait_until("it is uploaded again", TIMEOUT, || Ok(verify()?.is_success()))
}

fn cat(store: &Path) -> Result<()> {
    let object = segments(store)?.into_iter().next().context("the store has no segment")?;
    let records = Broker::command_line()?.args(["tier", "cat", "--output", "json"]).arg(&object);
    let records = records.output()?;
    let name = object.file_name().context("a file has a name")?.to_string_lossy();
    let mut next =
        name.split('-').next().context("a name begins with an offset")?.parse::<i64>()?;
    for line in records.lines() {
        let record: serde_json::Value = serde_json::from_str(line)?;
        // Markers of transactions are no records.
        let offset = record["offset"].as_i64().context("a record has an offset")?;
        ensure!((next..next + 3).contains(&offset), "{offset} follows {next}");
        next = offset + 1;
    }
    ensure!(!records.is_empty(), "{name} has no records");
    Ok(())
}

/// Runs what the manual shows, with directories for its buckets, and now for the times that it goes back to.
/// It stops the broker before the restores.
fn manual(run: &Run, broker: &mut Broker, store: &Path) -> Result<()> {
    let page = workspace::root().join("docs/operations/backup.md");
    let commands = fenced_lines(&std::fs::read_to_string(page)?);
    let mut commands: Vec<_> =
        commands.iter().filter_map(|line| line.strip_prefix("strandline ")).collect();
    ensure!(commands.len() >= 15, "the page has {} commands", commands.len());
    // A restore takes the store from the broker, and after a move that is another one.
    let is_restore = |command: &str| command.starts_with("cluster restore --from");
    commands.sort_by_key(|command| (is_restore(command), command.starts_with("tier move")));
    strandline(broker, &["topic", "create", "orders", "-p", "1"])?.output()?;
    strandline(broker, &["produce", "orders"])?.input("a record\n").output()?;
    let dir = run.dir().join("manual");
    std::fs::create_dir_all(&dir)?;
    let segment = segments(store)?.pop().context("the store has no segment")?;
    let first_restore = commands.iter().position(|command| is_restore(command));
    for (number, command) in commands.into_iter().enumerate() {
        if Some(number) == first_restore {
            broker.stop()?;
        }
        let (data, moved) = (dir.join(number.to_string()), dir.join("other-bucket/tier"));
        let line = command
            .replace("s3://my-bucket/tier/KEY", &segment.to_string_lossy())
            .replace(
                "s3://my-bucket/tier",
                &if is_restore(command) { &moved } else { store }.to_string_lossy(),
            )
            .replace("s3://", &format!("{}/", dir.display()));
        let mut words: Vec<&str> = line.split_whitespace().collect();
        if let Some(at) = words.iter().position(|word| *word == "--at") {
            words[at + 1] = "0s";
        }
        let run_it = strandline(broker, &words)?.dir(&dir);
        let data = ["--set".to_owned(), format!("data.dir={}", data.display())];
        let done = match words[..2] {
            ["server", _] => serve(run_it.args(data)),
            ["cluster", _] => run_it.arg("--yes").args(data).output().map(drop),
            [_, "delete" | "cat"] => run_it.output().map(drop),
            ["tier", "drill"] if words.contains(&"--from") => run_it.output().map(drop),
            _ => run_it.args(["--admin", broker.admin()]).output().map(drop),
        };
        done.with_context(|| line.clone())?;
    }
    Ok(())
}

/// Starts a replica, and reads the record of the manual's topic from it.
fn serve(command: Cmd) -> Result<()> {
    let (mut replica, bootstrap) = start_replica(command)?;
    let end = Wire::connect(&bootstrap)?.list_offset("orders", 0, -1)?;
    ensure!(end == 1, "orders ends at {end}");
    ensure!(replica.stop(TIMEOUT)?.success(), "it said: {:?}", replica.lines());
    Ok(())
}

/// Returns the process and the address for its clients.
fn start_replica(command: Cmd) -> Result<(Process, String)> {
    let settings = [
        "listeners=PLAINTEXT://127.0.0.1:0",
        "admin.listener=127.0.0.1:0",
        "journal.prealloc=268435456",
    ];
    let command = command.args(settings.into_iter().flat_map(|setting| ["--set", setting]));
    let replica = Process::start("the replica", command)?;
    let bootstrap = replica.wait_for("it was ready", TIMEOUT, |line| {
        Some(line.strip_prefix("ready bootstrap=")?.split(' ').next()?.to_owned())
    })?;
    Ok((replica, bootstrap))
}

fn cost(broker: &Broker, store: &Path) -> Result<()> {
    let command = ["tier", "cost", "--output", "json", "--retention", "60days", "--admin"];
    let said = strandline(broker, &command)?.arg(broker.admin()).output()?;
    let rows: Vec<serde_json::Value> = serde_json::from_str(&said)?;
    let is_topic =
        |row: &&serde_json::Value| row["topic"].as_str().is_some_and(|name| !name.starts_with('('));
    let gigabytes: f64 = rows.iter().filter(is_topic).filter_map(|row| row["gb"].as_f64()).sum();
    let sizes = segments(store)?.iter().map(|path| Ok(path.metadata()?.len())).sum::<Result<u64>>();
    let stored = sizes? as f64 / 1e9;
    // It is rounded.
    ensure!((gigabytes - stored).abs() < 0.000_2, "{gigabytes} GB instead of {stored}");
    ensure!(rows.iter().all(|row| row["total_with_retention"].is_number()), "said: {said}");
    Ok(())
}
