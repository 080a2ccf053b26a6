//! `panics`: whichever task of a broker panics, the process ends and others take over. A broker that lacks a task and goes
//! on would be missed by nobody.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use strandline_harness::batch::batch;
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::http;
use strandline_harness::wire::Wire;

use crate::suite::{Class, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "panics",
    about: "a panic in each of twelve tasks ends the broker, and others take over",
    when: When::Always,
    class: Class::Timed,
    budget_seconds: 60,
    needs: &[],
    inputs: &[],
    run,
};

/// The tasks, as the broker calls them where they may panic.
const TASKS: [&str; 12] = [
    "journal writer",
    "journal keeper",
    "metadata log",
    "metadata image",
    "heartbeats",
    "watch over brokers",
    "applier",
    "records to followers",
    "records from leaders",
    "acceptor",
    "tier",
    "timeouts of transactions",
];

/// Only the leader of the metadata has this one.
const OF_CONTROLLER: &str = "watch over brokers";

const TOPIC: &str = "panics";
const PARTITIONS: i32 = 6;

/// Longest time until all partitions take records again.
const TAKE_OVER: Duration = Duration::from_secs(5);

fn run(run: &mut Run) -> Result<()> {
    // So that no task sleeps for long.
    let settings = [
        ("transaction.abort.timed.out.transaction.cleanup.interval.ms", "500"),
        ("log.retention.check.interval.ms", "500"),
    ];
    let cluster = Cluster::start(&run.dir().join("cluster"), &settings)?;
    let mut cluster = cluster.allow("on purpose").allow("the panic came from");
    Wire::connect(cluster.bootstrap())?.create_topic(TOPIC, PARTITIONS, &[])?;
    let mut slowest = Duration::ZERO;
    for (at, task) in TASKS.into_iter().enumerate() {
        let controller = cluster.controller()?;
        let victim = if task == OF_CONTROLLER { controller } else { NODES[at % NODES.len()] };
        match panic(&mut cluster, victim, task) {
            Ok(took) => slowest = slowest.max(took),
            Err(error) => {
                run.fail(format_args!("{task}: {error:#}"));
                break;
            }
        }
        run.add_passed(1);
    }
    run.note(format_args!("all partitions took records again after {slowest:.1?} at most"));
    run.check("clean stop", cluster.stop());
    Ok(())
}

/// Lets a task panic; returns how long some partition took no records.
fn panic(cluster: &mut Cluster, victim: i32, task: &str) -> Result<Duration> {
    let path = format!("/panic/{}", task.replace(' ', "%20"));
    let (status, text) = http::post(cluster.admin_address(victim)?, &path)?;
    ensure!(status == 200, "{path} answers {status}: {text}");
    // Some tasks only wake when there is something to do.
    let changed = Wire::connect(cluster.bootstrap())
        .and_then(|mut wire| wire.create_topic(&task.replace(' ', "-"), 1, &[]));
    // The broker may die of it.
    drop(changed.and_then(|()| write_everywhere(cluster, 1)));
    cluster.wait_for_end(victim)?;
    let ended = Instant::now();
    write_everywhere(cluster, 2)?;
    let took = ended.elapsed();
    ensure!(took < TAKE_OVER, "some partition took no records for {took:.1?}");
    cluster.start_again(victim)?;
    cluster.wait_for_live(NODES.len())?;
    cluster.wait_for_sync()?;
    Ok(took)
}

/// Writes a batch to each partition, wherever its leader is.
fn write_everywhere(cluster: &Cluster, seed: u64) -> Result<()> {
    let mut wire = Wire::connect(cluster.bootstrap())?;
    for partition in 0..PARTITIONS {
        wire.produce_anywhere(TOPIC, partition, &batch(1, 100, seed))?;
    }
    Ok(())
}
