//! Three brokers that find each other in a store and keep their history there, over everything that happens to brokers.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use strandline_harness::broker::Broker;
use strandline_harness::clouds::Store;
use strandline_harness::command::Cmd;
use strandline_harness::http;
use strandline_harness::ports::{free_pair, free_port};
use strandline_harness::process::Process;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;

const BUCKET: &str = "brokers";
const TOPIC: &str = "history";
const PARTITIONS: i32 = 3;

/// Lines that are written at a time: some segments in each partition.
const LINES: u64 = 300_000;

/// ListOffsets: the end of the log, and its first offset on local disks.
const LATEST: i64 = -1;
const EARLIEST_LOCAL: i64 = -4;

/// Longest wait for a state. A broker that starts after the death of the last writer drops nothing for three minutes.
const TIMEOUT: Duration = Duration::from_secs(300);

/// A broker and the file with its settings.
struct Member {
    settings: PathBuf,
    bootstrap: String,
    admin: String,
    process: Process,
}

struct Members<'a> {
    dir: &'a Path,
    store: &'a dyn Store,
    all: Vec<Member>,
    written: u64,
    /// Lines of brokers that have ended.
    earlier: Vec<String>,
}

/// What a start says when it serves.
fn ready(line: &str) -> Option<(String, String)> {
    let (bootstrap, admin) = line.strip_prefix("ready bootstrap=")?.split_once(" admin=")?;
    Some((bootstrap.to_owned(), admin.split(' ').next()?.to_owned()))
}

pub(super) fn run(dir: &Path, store: &dyn Store) -> Result<()> {
    store.create_bucket(BUCKET)?;
    let mut members = Members { dir, store, all: Vec::new(), written: 0, earlier: Vec::new() };
    members.add(&[1, 2, 3])?;
    members.wait_for_live(3)?;
    let segments = [
        ("segment.bytes", "1048576"),
        ("tier.seal.max.age", "1000"),
        ("local.retention.ms", "1"),
        ("retention.ms", "-1"),
    ];
    Wire::connect(&members.bootstrap())?.create_topic(TOPIC, PARTITIONS, &segments)?;
    members.write()?;
    members.wait_until_tiered().context("at first")?;
    for at in 0..3 {
        members.start_again(at, true)?;
    }
    members.write()?;
    members.wait_until_tiered().context("after restarts")?;
    for at in 0..3 {
        members.start_again(at, false)?;
    }
    members.write()?;
    members.wait_until_tiered().context("after crashes")?;
    members.replace_first()?;
    members.write()?;
    members.wait_until_tiered().context("after one was replaced")?;
    members.check_history()?;
    members.finish()
}

impl Members<'_> {
    fn bootstrap(&self) -> String {
        self.all.iter().map(|member| &*member.bootstrap).collect::<Vec<_>>().join(",")
    }

    fn command(settings: &Path, store: &dyn Store) -> Result<Cmd> {
        let command = Broker::command_line()?.args(["server", "--config"]).arg(settings);
        let credentials = store.variables().into_iter();
        Ok(credentials.fold(command, |command, (name, value)| command.env(name, value)))
    }

    /// Starts new brokers at the same time.
    fn add(&mut self, numbers: &[usize]) -> Result<()> {
        let mut starting = Vec::new();
        for number in numbers {
            let settings = self.dir.join(format!("{number}.toml"));
            std::fs::create_dir_all(self.dir)?;
            write_settings(&settings, self.store)?;
            let process = Process::start("a broker", Self::command(&settings, self.store)?)?;
            starting.push((settings, process));
        }
        for (settings, process) in starting {
            let (bootstrap, admin) = process.wait_for("it was ready", TIMEOUT, ready)?;
            self.all.push(Member { settings, bootstrap, admin, process });
        }
        Ok(())
    }

    /// Ends a broker and starts it again, at other addresses.
    fn start_again(&mut self, at: usize, orderly: bool) -> Result<()> {
        let live = self.all.len();
        let member = &mut self.all[at];
        match orderly {
            true => drop(member.process.stop(TIMEOUT)?),
            false => member.process.kill()?,
        }
        self.earlier.extend(member.process.lines());
        write_settings(&member.settings, self.store)?;
        member.process = Process::start("a broker", Self::command(&member.settings, self.store)?)?;
        let ready = member.process.wait_for("it was ready", TIMEOUT, ready)?;
        (member.bootstrap, member.admin) = ready;
        self.wait_for_live(live)
    }

    /// The first broker and its disk are gone for ever, and another one takes its place.
    fn replace_first(&mut self) -> Result<()> {
        let mut gone = self.all.remove(0);
        gone.process.kill()?;
        self.earlier.extend(gone.process.lines());
        self.add(&[4])?;
        self.wait_for_live(3)?;
        let status =
            Broker::command_line()?.args(["cluster", "status", "--admin", &self.all[0].admin]);
        let status = status.output()?;
        let row = status.lines().find(|line| line.contains(" down ")).context("nobody is down")?;
        let id = row.split_whitespace().next().context("an id")?;
        let replace = ["cluster", "replace", id, "-b", &self.bootstrap()];
        Broker::command_line()?.args(replace).timeout(TIMEOUT).output().map(drop)
    }

    fn wait_for_live(&self, live: usize) -> Result<()> {
        wait_until("all brokers see each other", TIMEOUT, || {
            let sees = |member: &Member| {
                let text = http::get_ok(&member.admin, "/metrics").unwrap_or_default();
                http::metric_sum(&text, "strandline_brokers", &["state=\"live\""]) == live as f64
            };
            Ok(self.all.iter().all(sees))
        })
    }

    fn write(&mut self) -> Result<()> {
        let lines = self.written..self.written + LINES;
        let input: String = lines.clone().map(|line| format!("{line}\n")).collect();
        let produce = Broker::command_line()?.args(["produce", TOPIC, "-b", &self.bootstrap()]);
        produce.input(input).output()?;
        self.written = lines.end;
        Ok(())
    }

    /// Waits until no record is on a local disk. Nobody may take the others for strangers meanwhile.
    fn wait_until_tiered(&self) -> Result<()> {
        wait_until("everything is in the store only", TIMEOUT, || {
            for member in &self.all {
                let text = http::get_ok(&member.admin, "/metrics")?;
                let blocked = http::metric_sum(&text, "strandline_tier_blocked", &[]);
                ensure!(
                    blocked == 0.0,
                    "the tier is blocked: {:#?}",
                    member.process.lines().last()
                );
            }
            let is_tiered = |partition| {
                let local = self.offset(partition, EARLIEST_LOCAL)?;
                Some(local == self.offset(partition, LATEST)?)
            };
            Ok((0..PARTITIONS).all(|partition| is_tiered(partition) == Some(true)))
        })
    }

    /// What the leader of a partition says; `None` while there is none.
    fn offset(&self, partition: i32, which: i64) -> Option<i64> {
        self.all.iter().find_map(|member| {
            let mut wire = Wire::connect(&member.bootstrap).ok()?;
            wire.list_offset(TOPIC, partition, which).ok()
        })
    }

    fn check_history(&self) -> Result<()> {
        let consume = Broker::command_line()?.args(["consume", TOPIC, "-b", &self.bootstrap()]);
        let read = consume.timeout(TIMEOUT).output()?;
        let mut read = read.lines().map(str::parse).collect::<Result<Vec<u64>, _>>()?;
        read.sort_unstable();
        ensure!(read.iter().copied().eq(0..self.written), "{} of {}", read.len(), self.written);
        Ok(())
    }

    fn finish(mut self) -> Result<()> {
        for member in &mut self.all {
            let status = member.process.stop(TIMEOUT)?;
            ensure!(status.success(), "a broker stopped with {status}");
            self.earlier.extend(member.process.lines());
        }
        let told = self.earlier.iter().filter(|line| line.contains("tiering is"));
        let told: Vec<_> = told.collect();
        ensure!(told.is_empty(), "{told:#?}");
        Ok(())
    }
}

/// Settings with addresses that nobody has had.
fn write_settings(file: &Path, store: &dyn Store) -> Result<()> {
    let setting = |name: &str, value: &dyn std::fmt::Display| format!("{name} = \"{value}\"\n");
    let text = [
        setting("data.dir", &file.with_extension("data").display()),
        setting("listeners", &format!("PLAINTEXT://127.0.0.1:{}", free_port()?)),
        setting("admin.listener", &"127.0.0.1:0"),
        setting("cluster.listener", &format!("127.0.0.1:{}", free_pair()?)),
        setting("cluster.join", &store.location(BUCKET, "cluster")),
        setting("tier.url", &store.location(BUCKET, "tier")),
        setting("journal.prealloc", &"256MiB"),
        setting("metadata.reserve", &"64MiB"),
        "tier.default.enable = true\n".to_owned(),
        "default.replication.factor = 3\nmin.insync.replicas = 2\n".to_owned(),
        "log.retention.check.interval.ms = 500\n".to_owned(),
    ];
    Ok(std::fs::write(file, text.concat())?)
}
