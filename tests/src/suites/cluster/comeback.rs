//! A power cut, after which one broker comes back with an older copy of its data directory, or with a wrong clock.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use strandline_harness::batch::batch_at;
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::command::Cmd;
use strandline_harness::http::metric_sum;
use strandline_harness::tools;
use strandline_harness::wire::Wire;
use strandline_protocol::clock::{Clock as _, SystemClock};

const PARTITIONS: i32 = 6;

/// A copy that is older than this is recognised.
const COPY_AGE: Duration = Duration::from_secs(1);

/// Longest wait for a state that takes moments.
const STATE_TIMEOUT: Duration = Duration::from_secs(30);

/// How the copy of a data directory was made.
#[derive(Debug, Clone, Copy)]
pub(super) enum Copied {
    /// Of a stopped broker, which has started again since.
    Stopped,
    /// As a snapshot of the disk, while the broker was running.
    Running,
}

/// Writes a record to every partition through its leader.
fn write(cluster: &Cluster, topic: &str) -> Result<()> {
    let batch = batch_at(SystemClock::default().unix_millis(), 1, 100, 1);
    for partition in 0..PARTITIONS {
        let deadline = Instant::now() + STATE_TIMEOUT;
        'written: loop {
            for address in cluster.bootstrap().split(',') {
                let written = Wire::connect(address)
                    .and_then(|mut wire| wire.produce(topic, partition, &batch));
                if matches!(written, Ok((0, _))) {
                    break 'written;
                }
            }
            ensure!(Instant::now() < deadline, "nobody takes records for partition {partition}");
        }
    }
    Ok(())
}

/// Start or end offsets of all partitions, as their leaders know them.
fn offsets(cluster: &Cluster, topic: &str, timestamp: i64) -> Result<Vec<i64>> {
    let deadline = Instant::now() + STATE_TIMEOUT;
    let offset = |partition| loop {
        for address in cluster.bootstrap().split(',') {
            let offset = Wire::connect(address)
                .and_then(|mut wire| wire.list_offset(topic, partition, timestamp));
            if let Ok(offset) = offset {
                return Ok(offset);
            }
        }
        ensure!(Instant::now() < deadline, "nobody leads partition {partition}");
        std::thread::sleep(Duration::from_millis(20));
    };
    (0..PARTITIONS).map(offset).collect()
}

/// Nothing that was acknowledged is lost although one broker has an older copy of its data.
pub(super) fn older_copy(cluster: &mut Cluster, copied: Copied) -> Result<()> {
    let topic = format!("older-{copied:?}");
    let settings = [("min.insync.replicas", "2")];
    Wire::connect(cluster.bootstrap())?.create_topic(&topic, PARTITIONS, &settings)?;
    cluster.wait_for_sync()?;
    write(cluster, &topic)?;
    let victim = NODES[2];
    let (directory, copy) = (cluster.directory(victim), cluster.data().join("copy"));
    let take = || Cmd::new("cp").arg("-a").arg(&directory).arg(&copy).output().map(drop);
    match copied {
        Copied::Stopped => {
            cluster.stop_one(victim)?;
            take()?;
            cluster.start_again(victim)?;
        }
        Copied::Running => {
            cluster.freeze(victim, true)?;
            let taken = take();
            cluster.freeze(victim, false)?;
            taken?;
        }
    }
    cluster.wait_for_live(NODES.len())?;
    cluster.wait_for_sync()?;
    let began = Instant::now();
    while began.elapsed() < COPY_AGE {
        write(cluster, &topic)?;
    }
    let before = offsets(cluster, &topic, -1)?;
    cluster.cut_power()?;
    std::fs::remove_dir_all(&directory)?;
    std::fs::rename(&copy, &directory)?;
    cluster.start_all_again(&[victim, NODES[0], NODES[1]], |_, command| command)?;
    cluster.wait_for_live(NODES.len())?;
    cluster.wait_for_sync()?;
    let after = offsets(cluster, &topic, -1)?;
    ensure!(before == after, "the logs ended at {before:?}, and now at {after:?}");
    write(cluster, &topic)
}

/// Nothing is deleted because the clock of one broker, which leads the metadata, was thirty days ahead when it started.
pub(super) fn fast_clock(cluster: &mut Cluster) -> Result<()> {
    let (library, topic, fast) = (tools::faketime()?, "fast-clock", NODES[0]);
    let settings = [("retention.ms", "86400000"), ("segment.ms", "1000")];
    Wire::connect(cluster.bootstrap())?.create_topic(topic, PARTITIONS, &settings)?;
    write(cluster, topic)?;
    cluster.cut_power()?;
    let library = library.display().to_string();
    cluster.start_all_again(&NODES, |node, command| match node == fast {
        true => command
            .env("LD_PRELOAD", &library)
            .env("FAKETIME", "+30d")
            .env("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
        false => command,
    })?;
    // Of two voters that are left the first one is elected.
    while let controller = cluster.controller()?
        && controller != fast
    {
        cluster.kill(controller)?;
        cluster.wait_for_live(NODES.len() - 1)?;
        cluster.start_again(controller)?;
        cluster.wait_for_live(NODES.len())?;
    }
    let deadline = Instant::now() + STATE_TIMEOUT;
    let is_paused = |node| {
        let text = cluster.admin(node, "/metrics").unwrap_or_default();
        metric_sum(&text, "strandline_time_deletion_paused", &[]) > 0.0
    };
    while NODES.map(is_paused) != [true, false, false] {
        let paused = NODES.map(is_paused);
        ensure!(Instant::now() < deadline, "deletion by time is paused: {paused:?}");
        std::thread::sleep(Duration::from_millis(20));
    }
    for node in NODES {
        let page = cluster.ask(node, "cluster status")?;
        let is_named = |line: &str| {
            line.contains("on broker 1, ") && line.contains("days ahead of most others")
        };
        ensure!(page.lines().any(is_named), "broker {node}: {page}");
    }
    // Retention looks several times.
    let began = Instant::now();
    while began.elapsed() < COPY_AGE * 2 {
        write(cluster, topic)?;
    }
    let starts = offsets(cluster, topic, -2)?;
    ensure!(starts.iter().all(|start| *start == 0), "records were deleted: {starts:?}");
    cluster.cut_power()?;
    cluster.start_all_again(&NODES, |_, command| command)?;
    cluster.wait_for_live(NODES.len())
}
