//! Restores that are not the usual one, of one broker whose store is a directory.

use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use anyhow::{Context, Result, ensure};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::clients::{Client, Span};
use strandline_harness::command::Cmd;
use strandline_harness::http::metric_sum;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;

use super::{
    CONFIGS, LATEST, PARTITIONS, TIMEOUT, broker, fails, read, restore, strandline, topic,
};
use crate::suite::Run;
use crate::suites::eos::Contents;

/// `ListOffsets`: the last offset in the object store.
const LATEST_TIERED: i64 = -5;

/// A broker that makes restore points only when it is asked to, and what it had at the one that was asked for.
struct Original {
    dir: PathBuf,
    store: String,
    broker: Broker,
    snapshot: String,
    at_snapshot: Contents,
}

pub(super) fn run(run: &mut Run) -> Result<()> {
    let mut original = Original::start(run.dir().join("bad-days"))?;
    run.check(
        "a replica has the users, rules, quotas and topics of the original",
        original.replica(),
    );
    run.check("a copy lives beside the original", original.copy());
    run.check("a restore says what keeps it from working", original.refusals());
    run.check("a store without restore points gives its segments", original.segments_alone());
    run.check("a living cluster is restored behind a damaged point", original.take_over());
    Ok(())
}

fn start(data: &Path, store: &str) -> Result<Broker> {
    let options = with_rules(data).tier(store).set("tier.restore.interval", "3600000");
    options.set("tier.tail.interval", "300").start()
}

/// A broker that has access rules, and lets these tests do everything.
fn with_rules(data: &Path) -> BrokerOptions {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    broker(data).set("authorizer.class.name", authorizer).set("super.users", "User:ANONYMOUS")
}

fn write(broker: &Broker, name: &str, writer: &str) -> Result<()> {
    Client::FranzGo.produce(
        &topic(broker.bootstrap(), name),
        writer,
        Span { first: 0, count: 600 },
        &["none"],
    )
}

fn client(broker: &Broker, line: &str) -> Result<Cmd> {
    let command = strandline(&line.split(' ').collect::<Vec<_>>())?;
    Ok(command.env("BOOTSTRAP_SERVERS", broker.bootstrap()))
}

fn snapshot(broker: &Broker) -> Result<()> {
    strandline(&["tier", "snapshot", "--admin", broker.admin()])?.output().map(drop)
}

fn wait_for_segments(broker: &Broker, name: &str) -> Result<()> {
    let mut wire = Wire::connect(broker.bootstrap())?;
    (0..PARTITIONS).try_for_each(|partition| {
        let end = wire.list_offset(name, partition, LATEST)?;
        wait_until("segments have all", TIMEOUT, || {
            Ok(wire.list_offset(name, partition, LATEST_TIERED)? + 1 == end)
        })
    })
}

/// Files below `dir` whose names match, in order.
fn files(dir: &str, pattern: &str) -> Result<Vec<String>> {
    let found = Cmd::new("find").args([dir, "-name", pattern]).output()?;
    let mut found: Vec<String> = found.lines().map(str::to_owned).collect();
    found.sort();
    Ok(found)
}

impl Original {
    fn start(dir: PathBuf) -> Result<Self> {
        let store = dir.join("store").display().to_string();
        let broker = start(&dir.join("original"), &store)?;
        let mut wire = Wire::connect(broker.bootstrap())?;
        for name in ["orders", "emptied"] {
            wire.create_topic(name, PARTITIONS, &CONFIGS)?;
            write(&broker, name, "first")?;
        }
        for name in ["orders", "emptied"] {
            wait_for_segments(&broker, name)?;
        }
        // Its manifest still has a segment, and nothing of that can be read.
        wire.delete_records("emptied", 0, LATEST)?;
        snapshot(&broker)?;
        let snapshot = UNIX_EPOCH.elapsed()?.as_millis().to_string();
        let at_snapshot = read(&topic(broker.bootstrap(), "orders"))?;
        Ok(Self { dir, store, broker, snapshot, at_snapshot })
    }

    fn replica(&self) -> Result<()> {
        let data = self.dir.join("replica");
        let mut replica =
            with_rules(&data).read_only(&self.store).set("tier.tail.interval", "1000").start()?;
        let steps = [
            [
                "user create alice",
                "acl allow alice read --topic orders",
                "quota set --user alice consumer_byte_rate=1MB",
                "topic create extra -p 1",
            ],
            [
                "user create bob",
                "acl deny bob all --topic orders",
                "quota set --user alice consumer_byte_rate=2MB",
                "topic alter extra --partitions 3",
            ],
            [
                "user delete alice",
                "acl delete alice",
                "quota delete --user alice",
                "topic delete extra",
            ],
        ];
        let shown = |broker: &Broker| -> Result<Vec<String>> {
            let lists = ["user list", "acl list", "quota list", "topic list"];
            lists.into_iter().map(|list| client(broker, list)?.output()).collect()
        };
        for step in steps {
            for change in step {
                client(&self.broker, change)?
                    .input("a long password\n")
                    .output()
                    .context(change)?;
            }
            snapshot(&self.broker)?;
            let (wanted, mut found) = (shown(&self.broker)?, Vec::new());
            let followed = wait_until("the replica shows the same", TIMEOUT, || {
                found = shown(&replica)?;
                Ok(found == wanted)
            });
            followed.with_context(|| format!("{found:?} instead of {wanted:?}"))?;
        }
        let member = Client::FranzGo.join(&topic(replica.bootstrap(), "orders"), "analytics")?;
        member.wait_for(self.at_snapshot.values().map(Vec::len).sum(), TIMEOUT)?;
        member.leave()?;
        replica.stop()?;
        let mistaken =
            |data: &Path| anyhow::Ok(strandline(&["server", "--data"])?.arg(data).timeout(TIMEOUT));
        fails(mistaken(&data)?, "start it with --read-only")?;
        fails(
            mistaken(self.broker.data())?.args(["--read-only", "--from", &self.store]),
            "of its own",
        )?;
        replica.check_diagnostics()
    }

    /// Neither notices what the other one writes, and the copy needs nothing of the original.
    fn copy(&self) -> Result<()> {
        let (data, store) =
            (self.dir.join("copy"), self.dir.join("copy-store").display().to_string());
        fails(restore(&data, &["--copy-of", &self.store, "--to", &self.store])?, "empty prefix")?;
        write(&self.broker, "orders", "second")?;
        restore(&data, &["--copy-of", &self.store, "--to", &store, "--at", &self.snapshot])?
            .output()?;
        let mut copy = start(&data, &store)?;
        ensure!(
            read(&topic(copy.bootstrap(), "orders"))? == self.at_snapshot,
            "the copy has other records"
        );
        let before = read(&topic(self.broker.bootstrap(), "orders"))?;
        write(&copy, "orders", "copy")?;
        for each in [&copy, &self.broker] {
            wait_for_segments(each, "orders")?;
            snapshot(each)?;
            strandline(&["tier", "verify", "--admin", each.admin()])?.output()?;
        }
        ensure!(
            read(&topic(self.broker.bootstrap(), "orders"))? == before,
            "the original has changed"
        );
        copy.stop()?;
        copy.check_diagnostics()
    }

    fn refusals(&self) -> Result<()> {
        let data = self.dir.join("refused");
        fails(
            restore(&data, &["--from", &self.store, "--at", "2001-01-01"])?,
            "choose a time from",
        )?;
        fails(restore(self.broker.data(), &["--from", &self.store])?, "already contains data")?;
        std::fs::create_dir_all(&data)?;
        let running = std::fs::File::open(&data)?;
        running.lock()?;
        fails(restore(&data, &["--from", &self.store])?, "another restore")?;
        // None of them has taken the store.
        snapshot(&self.broker)
    }

    /// Levels 1 and 2 write the same segments, and nothing below `backup`.
    fn segments_alone(&self) -> Result<()> {
        let (data, store) =
            (self.dir.join("alone"), self.dir.join("alone-store").display().to_string());
        Cmd::new("cp").args(["-r", &self.store, &store]).output()?;
        files(&store, "backup")?.iter().try_for_each(std::fs::remove_dir_all)?;
        let said = restore(&data, &["--from", &store])?.finish()?.succeeded()?.all();
        ensure!(
            said.contains("no restore points") && said.contains("group offsets"),
            "it said: {said}"
        );
        let mut restored = start(&data, &store)?;
        let wanted = read(&topic(self.broker.bootstrap(), "orders"))?;
        let names = said.split_whitespace().filter(|word| word.starts_with("restored-"));
        let found = names.map(|name| Ok((name, read(&topic(restored.bootstrap(), name))?)));
        let found = found.collect::<Result<Vec<_>>>()?;
        let (name, _) = found
            .iter()
            .find(|(_, records)| *records == wanted)
            .context("no topic has the orders")?;
        write(&restored, name, "restored")?;
        strandline(&["topic", "clone", name, "orders", "--admin", restored.admin()])?.output()?;
        restored.stop()?;
        restored.check_diagnostics()
    }

    /// The point before the damaged one is taken, with all newer records. The former cluster stops writing, and a clone goes back
    /// to the time before the restore.
    fn take_over(&mut self) -> Result<()> {
        let wanted = read(&topic(self.broker.bootstrap(), "orders"))?;
        let newest = files(&self.store, "*.point")?.pop().context("there is no point")?;
        std::fs::write(&newest, "damage")?;
        let data = self.dir.join("restored");
        let said = restore(&data, &["--from", &self.store])?.finish()?.succeeded()?.all();
        ensure!(said.contains("Left out") && said.contains(".point"), "it said: {said}");
        let mut restored = start(&data, &self.store)?;
        ensure!(read(&topic(restored.bootstrap(), "orders"))? == wanted, "it has other records");
        write(&self.broker, "orders", "former")?;
        wait_until("the former cluster has stopped writing", TIMEOUT, || {
            Ok(metric_sum(&self.broker.metrics()?, "strandline_tier_blocked", &[]) > 0.0)
        })?;
        let status =
            Broker::command_line()?.args(["status", "--admin", self.broker.admin()]).output()?;
        ensure!(status.contains("was restored"), "it says: {status}");
        self.broker.kill()?;
        let clone = [
            "topic",
            "clone",
            "orders",
            "earlier",
            "--at",
            &self.snapshot,
            "--admin",
            restored.admin(),
        ];
        strandline(&clone)?.output()?;
        ensure!(
            read(&topic(restored.bootstrap(), "earlier"))? == self.at_snapshot,
            "the clone has other records"
        );
        restored.stop()?;
        restored.check_diagnostics()
    }
}
