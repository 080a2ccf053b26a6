//! Goal: the broker does its main job. Records are replicated, survive the death of their leader,
//! are replayed from the object store, and come back after all disks are lost.
//! Method: three processes of the built program, with a directory as their store. After each step,
//! all acknowledged batches are read and compared. `tests/run` has the same steps with faults.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use strandline_harness::batch::{batch, content_hash};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::wait::wait_until;
use strandline_harness::wire::{Wire, batches};
use strandline_harness::workspace;

const TOPIC: &str = "orders";
const RECORDS_PER_BATCH: usize = 20;

/// ListOffsets: the end of the log, and the first offset on the local disk.
const LATEST: i64 = -1;
const EARLIEST_LOCAL: i64 = -4;

const TIMEOUT: Duration = Duration::from_secs(60);

/// The base offset and the hash of each batch.
type Log = Vec<(i64, u64)>;

#[test]
fn records_survive_a_failover_tiering_and_a_restore() -> Result<()> {
    let program = Path::new(env!("CARGO_BIN_EXE_strandline"));
    workspace::use_programs(program.parent().context("a program has a directory")?);
    // Not in /tmp, which is often a tmpfs without direct I/O.
    let mut dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let outcome = run(dir.path());
    dir.disable_cleanup(outcome.is_err());
    outcome.with_context(|| format!("the brokers' data and logs are in {}", dir.path().display()))
}

fn run(dir: &Path) -> Result<()> {
    let settings = [
        ("min.insync.replicas", "2"),
        ("auto.leader.rebalance.enable", "false"),
        ("log.retention.check.interval.ms", "200"),
    ];
    let mut cluster = Cluster::start(&dir.join("cluster"), &settings)?;
    cluster.wait_for_live(NODES.len())?;
    let mut log = Log::new();
    fail_over(&mut cluster, &mut log).context("failover")?;
    replay_from_store(&cluster, &log).context("replay from the store")?;
    restore(&mut cluster, &dir.join("restored"), &mut log).context("restore")
}

fn fail_over(cluster: &mut Cluster, log: &mut Log) -> Result<()> {
    let mut wire = Wire::connect(cluster.bootstrap())?;
    wire.create_topic_at(TOPIC, &[NODES], &[("retention.ms", "-1")])?;
    let (first_leader, mut wire) = leader(cluster)?;
    produce(&mut wire, log)?;
    // Every broker claims the store for this. One that first finds it claimed by a dead process
    // suspects a cloned disk, and keeps its local data for three minutes.
    snapshot(cluster, first_leader)?;
    cluster.kill(first_leader)?;
    let (_, mut wire) = leader(cluster)?;
    compare(&mut wire, log)?;
    produce(&mut wire, log)?;
    cluster.start_again(first_leader)?;
    compare(&mut leader(cluster)?.1, log)
}

fn replay_from_store(cluster: &Cluster, log: &Log) -> Result<()> {
    set_configs(cluster, &["tier.seal.max.age=1s", "local.retention.ms=1"])?;
    let (_, mut wire) = leader(cluster)?;
    wait_until("only the store has the records", TIMEOUT, || {
        Ok(wire.list_offset(TOPIC, 0, EARLIEST_LOCAL)? == wire.list_offset(TOPIC, 0, LATEST)?)
    })?;
    compare(&mut wire, log)
}

fn restore(cluster: &mut Cluster, data: &Path, log: &mut Log) -> Result<()> {
    // These records reach the store in a tail object, not in a segment.
    set_configs(cluster, &["tier.seal.max.age=1h"])?;
    let (node, mut wire) = leader(cluster)?;
    produce(&mut wire, log)?;
    snapshot(cluster, node)?;
    cluster.cut_power()?;
    cluster.stop()?;
    for node in NODES {
        std::fs::remove_dir_all(cluster.directory(node))?;
    }

    let store = cluster.data().join("tier").display().to_string();
    let restore = Broker::command_line()?.args(["cluster", "restore", "--yes", "--from", &store]);
    restore.args(["--set", &format!("data.dir={}", data.display())]).output()?;
    let mut broker = BrokerOptions::new(data).tier(store).allow_warnings().start()?;
    let mut wire = Wire::connect(broker.bootstrap())?;
    compare(&mut wire, log)?;
    // The restore cannot know that the power cut has lost nothing.
    produce_after_gap(&mut wire, log, 100_000)?;
    compare(&mut wire, log)?;
    broker.stop()?;
    broker.check_diagnostics()
}

/// Waits until a broker leads with exactly the live brokers in sync, and connects to it.
fn leader(cluster: &Cluster) -> Result<(i32, Wire)> {
    let mut leader = None;
    wait_until("a leader with all live brokers in sync", TIMEOUT, || {
        for node in cluster.live() {
            let mut wire = Wire::connect(&cluster.address(node)?)?;
            let mut placement = wire.placements(TOPIC)?.remove(0);
            placement.in_sync.sort_unstable();
            // A new leader reports no end offset until its high watermark has caught up.
            if placement.leader == node
                && cluster.live().eq(placement.in_sync)
                && wire.list_offset(TOPIC, 0, LATEST).is_ok()
            {
                leader = Some((node, wire));
            }
        }
        Ok(leader.is_some())
    })?;
    leader.context("the wait ends with a leader")
}

fn snapshot(cluster: &Cluster, node: i32) -> Result<()> {
    let snapshot = Broker::command_line()?.args(["tier", "snapshot", "-b", cluster.bootstrap()]);
    snapshot.args(["--admin", cluster.admin_address(node)?]).output().map(drop)
}

fn set_configs(cluster: &Cluster, configs: &[&str]) -> Result<()> {
    let alter = Broker::command_line()?.args(["topic", "alter", TOPIC, "-b", cluster.bootstrap()]);
    alter.args(configs.iter().flat_map(|config| ["--config", config])).output().map(drop)
}

/// Writes one megabyte with `acks=all`.
fn produce(wire: &mut Wire, log: &mut Log) -> Result<()> {
    produce_after_gap(wire, log, 0)
}

/// `skipped` offsets of the partition have no records.
fn produce_after_gap(wire: &mut Wire, log: &mut Log, skipped: usize) -> Result<()> {
    for _ in 0..50 {
        let batch = batch(RECORDS_PER_BATCH, 1_000, u64::try_from(log.len())?);
        let offset = wire.produce_anywhere(TOPIC, 0, &batch)?;
        ensure!(
            offset == i64::try_from(log.len() * RECORDS_PER_BATCH + skipped)?,
            "written at {offset}"
        );
        log.push((offset, content_hash(&batch)));
    }
    Ok(())
}

fn compare(wire: &mut Wire, log: &Log) -> Result<()> {
    let end = wire.list_offset(TOPIC, 0, LATEST)?;
    let (mut found, mut next) = (Log::new(), 0);
    wait_until("the partition is read to its end", TIMEOUT, || {
        let fetched = wire.fetch(TOPIC, 0, next, 1 << 20)?;
        ensure!(fetched.error == 0, "error {} at offset {next}", fetched.error);
        for batch in batches(&fetched.records) {
            found.extend((batch.count > 0).then(|| (batch.base_offset, content_hash(batch.bytes))));
            next = batch.end_offset();
        }
        Ok(next >= end)
    })?;
    ensure!(found == *log, "read {found:?}, but wrote {log:?}");
    Ok(())
}
