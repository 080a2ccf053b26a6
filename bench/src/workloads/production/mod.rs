//! Steady loads on the configuration that people run: three replicas in three zones with `acks=all`, an MTU of 1,500,
//! and the store of the cloud profile. Kafka has no uploads. Bytes count before compression.
//!
//! Each system's cluster is started once. For each load, the systems take turns in several rounds, and each result is printed at once.

mod clients;
mod options;
mod paced;
mod stages;
mod turn;

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

pub(crate) use self::options::Options;
use self::options::{Clients, Load, NO_PACKING, Selection, Side};
use self::turn::{Cluster, Measured, Turn};
use super::replicated::start;
use crate::apache_kafka::ApacheKafka;
use crate::cloud::Store;
use crate::compare::Run;
use crate::load::Events;
use crate::machine::with_ethernet_mtu;
use crate::pause;
use crate::raw::durable_append;
use crate::rounds::order;
use crate::row::{Row, Target, median};
use crate::system::System;

/// Long enough for a broker to read each upload back.
const CONTENT_LIFETIME: Duration = Duration::from_secs(15);

/// The rate of the load `paced`, as a share of the saturated one.
const PACED_SHARE: f64 = 0.2;

/// The least number of cores that a broker should be able to use.
const USABLE_CORES_MIN: f64 = 20.0;

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    let plan: Vec<_> = run.production.loads.iter().map(|it| (it, sides(run, it))).collect();
    let all_sides = || plan.iter().flat_map(|(_, sides)| sides.iter().copied());
    let has_old = all_sides().any(|side| side == Side::Old);
    ensure!(!has_old || !run.other.is_kafka(), "the system `old` needs `--against`");
    let first = |name| plan.iter().position(|(it, _)| it.load.name == name).unwrap_or(usize::MAX);
    let has_rate = run.production.paced_rate.is_some() || first("json") <= first("paced");
    ensure!(has_rate, "the load `paced` needs `--paced-rate`, or `json` before it");
    let disk_limit = durable_append(&run.dir, 256 << 10, 512 << 20)?;
    eprintln!("  the disk alone takes {disk_limit:.0} MB/s of durable writes");
    with_ethernet_mtu(|| {
        let mut clusters: Vec<Cluster> = Vec::new();
        for side in all_sides().map(Side::cluster) {
            if clusters.iter().all(|cluster| cluster.side != side) {
                clusters.push(start_cluster(run, side)?);
            }
        }
        let (mut rows, mut paced_rate) = (Vec::new(), run.production.paced_rate.map(f64::from));
        for (selection, sides) in &plan {
            let results = take_turns(run, selection, sides, paced_rate, &mut clusters)?;
            if let Some((_, ours)) = results.iter().find(|(side, _)| *side == Side::New)
                && selection.load.name == "json"
            {
                paced_rate
                    .get_or_insert_with(|| median(&column(ours, |it| it.figure)) * PACED_SHARE);
            }
            rows.extend(compare(&selection.load, &results, disk_limit));
        }
        Ok(rows)
    })
}

/// The systems that get a load.
fn sides(run: &Run, selection: &Selection) -> Vec<Side> {
    if !selection.sides.is_empty() {
        return selection.sides.clone();
    }
    let mut sides = run.production.systems.clone();
    if sides.is_empty() {
        sides.push(Side::New);
        sides.extend((!run.other.is_kafka()).then_some(Side::Old));
        sides.push(Side::Kafka);
        sides.extend(selection.load.is_latency().then_some(Side::KafkaFlush));
    }
    sides.retain(|side| *side == Side::New || selection.load.config != Some(NO_PACKING));
    sides
}

fn start_cluster(run: &Run, side: Side) -> Result<Cluster> {
    let (running, store) = if matches!(side, Side::New | Side::NewLarge | Side::Old) {
        let store = Store::start()?;
        store.forget_after(CONTENT_LIFETIME);
        let large = run.strandline.with_many_threads();
        let system: &dyn System = match side {
            Side::New => &run.strandline,
            Side::NewLarge => &large,
            _ => &*run.other,
        };
        (start(run, system, true, Some(&store))?, Some(store))
    } else {
        (start(run, &ApacheKafka::assemble()?, side == Side::KafkaTls, None)?, None)
    };
    Ok(Cluster { side, running, store, turns: 0 })
}

/// Returns the rounds of each system for which all of them count. The others fail the run in the end.
fn take_turns(
    run: &Run,
    selection: &Selection,
    sides: &[Side],
    paced_rate: Option<f64>,
    clusters: &mut [Cluster],
) -> Result<Vec<(Side, Vec<Measured>)>> {
    let load = selection.load;
    let seconds = selection.seconds.or(run.production.seconds);
    let time = Duration::from_secs(seconds.unwrap_or(if run.quick { 20 } else { 60 }));
    let events = &match (load.shape, load.clients) {
        (Some(shape), _) => shape.events()?,
        (None, Clients::Singles(_)) => Events::random(1)?,
        (None, _) => Events::random(62)?,
    };
    let mut results: Vec<_> = sides.iter().map(|side| (*side, Vec::new())).collect();
    for turn in order(sides.len(), run.rounds()) {
        let side = sides[turn];
        let at = clusters.iter().position(|cluster| cluster.side == side.cluster());
        let (at, started) = (at.expect("all clusters are started"), Instant::now());
        pause::all_but(&clusters.iter().map(|it| &it.running).collect::<Vec<_>>(), at)?;
        let cluster = &mut clusters[at];
        let measured = Turn { run, cluster, side, load, events, time, paced_rate }.measure();
        cluster.turns += 1;
        let (name, took) = (format!("{}, {}", load.name, side.name()), started.elapsed().as_secs());
        let problem = match measured {
            Ok(measured) => {
                eprintln!("  {name}: {}; took {took} s", measured.summary);
                if measured.objections.is_empty() {
                    results[turn].1.push(measured);
                    continue;
                }
                format!("{name} does not count: {}", measured.objections.join("; "))
            }
            Err(error) => format!("{name} failed: {error:#}"),
        };
        eprintln!("  {problem}");
        run.failed.borrow_mut().push(problem);
    }
    results.retain(|(_, rounds)| rounds.len() == run.rounds());
    Ok(results)
}

fn column(rounds: &[Measured], figure: fn(&Measured) -> f64) -> Vec<f64> {
    rounds.iter().map(figure).collect()
}

/// The rows of this build against each other system, or alone.
fn compare(load: &Load, results: &[(Side, Vec<Measured>)], disk_limit: f64) -> Vec<Row> {
    let Some((own_side, ours)) =
        results.iter().find(|(side, _)| matches!(side, Side::New | Side::NewLarge))
    else {
        return Vec::new();
    };
    let (mut rows, unit) = (Vec::new(), ours[0].unit);
    for (side, theirs) in results.iter().filter(|(side, _)| side != own_side) {
        let (rate_min, cpu_max) = match side {
            Side::Old => (load.old_rate_min, 1.0 / load.old_rate_min),
            _ => (load.kafka_rate_min, load.kafka_cpu_max),
        };
        let mut row = |what: &str, unit, figure: fn(&Measured) -> f64, target| {
            let metric = format!("production, {}: {what}, against {}", load.name, side.name());
            let mut row =
                Row::new(metric, unit, &column(ours, figure), &column(theirs, figure), target);
            row.is_warm = true;
            rows.push(row);
        };
        if load.is_latency() {
            row("p50", unit, |it| it.figure, Target::RatioAtMost(1.0 / rate_min));
        } else {
            match load.clients {
                Clients::Paced => row("p99", unit, |it| it.figure, Target::RatioAtMost(1.0)),
                _ => row("rate", unit, |it| it.figure, Target::RatioAtLeast(rate_min)),
            }
            row("CPU", "CPU-s/GB", |it| it.cpu_per_gigabyte, Target::RatioAtMost(cpu_max));
        }
    }
    rows.extend(own_rows(load, (*own_side, ours), rows.is_empty(), disk_limit));
    rows
}

/// The rows that need no other system.
fn own_rows(
    load: &Load,
    (side, ours): (Side, &[Measured]),
    is_alone: bool,
    disk_limit: f64,
) -> Vec<Row> {
    let mut rows = Vec::new();
    let mut row = |what: &str, unit, figure: fn(&Measured) -> f64, target: Target<'_>| {
        let metric = format!("production, {}: {what}", load.name);
        rows.push(Row::new(metric, unit, &column(ours, figure), &[], target));
    };
    let limits = vec![disk_limit; ours.len()];
    if is_alone {
        row("result", ours[0].unit, |it| it.figure, Target::AtLeast(0.0));
        row("CPU", "CPU-s/GB", |it| it.cpu_per_gigabyte, Target::AtLeast(0.0));
    }
    if load.clients == Clients::Paced {
        row("wake-ups per batch", "count", |it| it.wake_ups, Target::AtMost(14.0));
        row("system calls per batch", "count", |it| it.system_calls, Target::AtMost(40.0));
    }
    if side == Side::NewLarge {
        let what = "CPU time over that of the busiest serial stage";
        row(what, "ratio", |it| it.usable_cores, Target::AtLeast(USABLE_CORES_MIN));
    }
    // On tmpfs, nothing is written to a disk.
    if let Some(most) = load.disk_max.filter(|_| ours[0].disk_per_byte > 0.0) {
        let what = "bytes written to the disk per byte and replica";
        row(what, "ratio", |it| it.disk_per_byte, Target::AtMost(most));
        let target = Target::OfLimitAtMost(1.0, &limits);
        row("written to the disk", "MB/s", |it| it.disk_megabytes_per_second, target);
    }
    rows
}
