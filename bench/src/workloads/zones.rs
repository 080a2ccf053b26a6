//! Replication through a bucket against direct replication, on the same three brokers in three zones. The store is that
//! of the cloud profile, the MTU is 1,500, and records do not compress. Direct replication is the limit in each row.

use std::time::Duration;

use anyhow::{Context as _, Result};
use serde_json::Value;
use strandline_harness::carriers::{PATH, URL};
use strandline_harness::command::Cmd;

use super::produce::PARTITIONS;
use super::{cluster, share_of};
use crate::cloud::Store;
use crate::compare::Run;
use crate::load::{Periodic, create_replicated_topic, delete_records};
use crate::machine::with_ethernet_mtu;
use crate::process::cpu_time;
use crate::rounds::order;
use crate::row::{Row, Target, median};
use crate::system::System as _;
use crate::warm::Running;

/// Each has a topic of the same name.
const PATHS: [&str; 2] = ["store", "direct"];

/// 200 single records a second, to a topic that is always replicated directly.
const NEIGHBOUR: Periodic<'static> = Periodic {
    topic: "neighbour",
    partitions: PARTITIONS,
    producers: 12,
    records_per_batch: 1,
    interval: Duration::from_millis(60),
};

/// In the benchmark's own network, only brokers send datagrams, and each is in another zone.
const COUNTER: &str = "table ip zones {
    counter between {}
    chain input {
        type filter hook input priority 0;
        meta l4proto udp counter name between
    }
}
";

struct Measured {
    megabytes_per_second: f64,
    /// Bytes between zones for each produced byte.
    traffic: f64,
    p50: f64,
    p99: f64,
    cpu_seconds_per_gigabyte: f64,
    neighbour_p99: f64,
}

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    let [store, direct] = with_ethernet_mtu(|| measure_paths(run))?;
    let row = |metric: &str, unit, figure: fn(&Measured) -> f64, target: Target<'_>| {
        let figures: Vec<f64> = store.iter().map(figure).collect();
        Row::new(format!("through a bucket, {metric}"), unit, &figures, &[], target)
    };
    let against_direct = |metric: &str, unit, figure: fn(&Measured) -> f64, most| {
        let limits: Vec<f64> = direct.iter().map(figure).collect();
        row(metric, unit, figure, Target::OfLimitAtMost(most, &limits))
    };
    Ok(vec![
        row("load", "MB/s", |it| it.megabytes_per_second, Target::AtLeast(20.0)),
        against_direct("traffic between zones", "MB/GB", |it| it.traffic * 1e3, 0.02),
        row("produce p50", "ms", |it| it.p50, Target::AtMost(400.0)),
        row("produce p99", "ms", |it| it.p99, Target::AtMost(1_000.0)),
        against_direct("CPU of all brokers", "CPU-s/GB", |it| it.cpu_seconds_per_gigabyte, 1.0),
        against_direct("p99 of a direct topic beside it", "ms", |it| it.neighbour_p99, 1.5),
    ])
}

/// The rounds of each of [`PATHS`].
fn measure_paths(run: &Run) -> Result<[Vec<Measured>; 2]> {
    Cmd::new("nft").args(["-f", "-"]).input(COUNTER).output()?;
    let store = Store::start()?;
    let dir = run.empty_directory()?;
    run.strandline.prepare_cluster(dir.path())?;
    let brokers = cluster::spawn_with(cluster::NODES, |node| {
        run.strandline.spawn_in_zone(dir.path(), node, vec![format!("{URL}={}", store.url())])
    })?;
    let system = Running::new(&run.strandline, brokers, dir);
    let time = Duration::from_secs(if run.quick { 8 } else { 20 });
    create_replicated_topic(&system.brokers, NEIGHBOUR.topic, PARTITIONS, &[])?;
    for path in PATHS {
        create_replicated_topic(&system.brokers, path, PARTITIONS, &[(PATH, path)])?;
        // The first pass pays for connections, new memory and new journal files.
        load(path).run(&system.brokers, time)?;
    }
    let mut measured = [Vec::new(), Vec::new()];
    for at in order(PATHS.len(), run.rounds()) {
        PATHS.iter().try_for_each(|topic| delete_records(&system, topic, PARTITIONS))?;
        measured[at].push(measure(&system, PATHS[at], time)?);
    }
    Ok(measured)
}

/// 25 MB/s.
fn load(topic: &str) -> Periodic<'_> {
    let interval = Duration::from_secs(1);
    Periodic { topic, partitions: PARTITIONS, producers: 96, records_per_batch: 252, interval }
}

fn measure(system: &Running, topic: &str, time: Duration) -> Result<Measured> {
    let brokers = &system.brokers;
    let cpu = || brokers.iter().map(|broker| cpu_time(broker.pid())).sum::<Result<Duration>>();
    let traffic_before = bytes_between_zones()?;
    let cpu_before = cpu()?;
    let produced = load(topic).run(brokers, time)?;
    let bytes = produced.bytes as f64;
    let cpu_seconds_per_gigabyte = (cpu()? - cpu_before).as_secs_f64() / (bytes / 1e9);
    let traffic = (bytes_between_zones()? - traffic_before) / bytes;
    // In a pass of its own, because its records cross zones and cost CPU time.
    let neighbour = std::thread::scope(|scope| {
        let neighbour = scope.spawn(|| NEIGHBOUR.run(brokers, time));
        load(topic).run(brokers, time)?;
        neighbour.join().expect("no producer panics")
    })?;
    let p50 = median(&produced.latencies);
    let p99 = share_of(&produced.latencies, 0.99);
    eprintln!(
        "    {topic}: p50 {p50:.1} ms, p99 {p99:.1} ms, {cpu_seconds_per_gigabyte:.1} CPU-s/GB"
    );
    Ok(Measured {
        megabytes_per_second: produced.megabytes_per_second(),
        traffic,
        p50,
        p99,
        cpu_seconds_per_gigabyte,
        neighbour_p99: share_of(&neighbour.latencies, 0.99),
    })
}

/// As the kernel counts them, with headers, heartbeats and the metadata.
fn bytes_between_zones() -> Result<f64> {
    let listed = Cmd::new("nft").args(["--json", "list counter ip zones between"]).output()?;
    let listed: Value = serde_json::from_str(&listed)?;
    let mut items = listed["nftables"].as_array().into_iter().flatten();
    items.find_map(|item| item["counter"]["bytes"].as_f64()).context("nft lists no counter")
}
