//! The headline rows of one broker. Each system is started once, and is warmed with each load.

use std::time::{Duration, Instant};

use anyhow::Result;

use super::TOPIC;
use super::consume::read_all;
use super::produce::{PARTITIONS, load};
use crate::compare::Run;
use crate::load::{Crowd, ProduceLoad, create_topic, delete_records, generator_limit, produce};
use crate::process::usage;
use crate::raw::{durable_append, durable_write};
use crate::row::{Row, Target, median};
use crate::warm::{self, Pass, Running, Series, Writes};

const BACKLOG: &str = "backlog";

/// The time of a pass that has no fixed amount.
const WINDOW: Duration = Duration::from_secs(3);

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    let systems = Running::singles(run)?;
    let systems: Vec<_> = systems.iter().collect();
    let resident =
        |at: usize| usage(systems[at].brokers[0].pid()).map(|it| [it.resident_bytes as f64 / 1e6]);
    let metric = "resident memory of a new, idle broker";
    let memory = Row::new(metric, "MB", &resident(0)?, &resident(1)?, Target::RatioAtMost(1.0));
    let many = single_records(run, &systems, 64)?;
    let one = single_records(run, &systems, 1)?;
    let write = durable_write(systems[0].dir.path())?;
    let kafka_and_write: Vec<f64> = one[1].figures.iter().map(|kafka| kafka + write).collect();
    // Last, because they leave work behind: Kafka's pages are written back, and our cache grows.
    let bytes: u64 = if run.quick { 1 << 30 } else { 2 << 30 };
    let read = backlog(run, &systems, bytes)?;
    let written = batches(run, &systems, bytes)?;
    let disk = durable_append(systems[0].dir.path(), 256 << 10, bytes / 2)?;
    let limits = vec![disk.min(generator_limit(&load(bytes / 2))?); run.warm_rounds()];
    let row = |all: &[Series], metric, unit, column, target: Target<'_>| {
        let target = if run.other.is_kafka() { target } else { target.for_other_build() };
        all[0].row(&all[1..], metric, unit, column, target)
    };
    let figures: fn(&Series) -> &[f64] = |it| &it.figures;
    let cpu: fn(&Series) -> &[f64] = |it| &it.cpu;
    let mut rows = vec![
        row(
            &written,
            "produce, 64 KiB batches",
            "MB/s",
            figures,
            Target::OfLimitAtLeast(0.9, &limits),
        ),
        row(
            &written,
            "produce, 64 KiB batches, broker CPU",
            "CPU-s/GB",
            cpu,
            Target::RatioAtMost(0.2),
        ),
        row(&read, "read a backlog", "MB/s", figures, Target::RatioAtLeast(1.3)),
        row(&many, "single records, 64 clients", "1/s", figures, Target::EveryRatioAtLeast(1.2)),
        row(
            &one,
            "single records, one client, p50",
            "ms",
            figures,
            Target::OfLimitAtMost(1.1, &kafka_and_write),
        ),
    ];
    rows.extend((!run.other.is_kafka()).then_some(memory));
    Ok(rows)
}

/// The figure is the median latency for one client, and the rate for more. CPU time is in µs per record.
fn single_records(run: &Run, systems: &[&Running], clients: usize) -> Result<Vec<Series>> {
    let connect = |system: &&Running| Crowd::connect_in_turn(system.bootstrap(), clients);
    let mut crowds = systems.iter().map(connect).collect::<Result<Vec<_>>>()?;
    let pass = |at: usize| {
        let answered = crowds[at].produce((TOPIC, PARTITIONS), None, WINDOW)?;
        let figure = if clients == 1 { median(&answered.latencies) } else { answered.per_second };
        Ok(Pass { work: answered.latencies.len() as f64 / 1e6, figure })
    };
    warm::measure(run, systems, Writes::Many, pass, |_| Ok(()))
}

fn batches(run: &Run, systems: &[&Running], bytes: u64) -> Result<Vec<Series>> {
    let pass = |at: usize| {
        let produced = produce(systems[at].bootstrap(), &load(bytes))?;
        Ok(Pass { work: produced.bytes as f64 / 1e9, figure: produced.megabytes_per_second() })
    };
    warm::measure(run, systems, Writes::Many, pass, |at| {
        delete_records(systems[at], TOPIC, PARTITIONS)
    })
}

/// Both systems have the records in memory.
fn backlog(run: &Run, systems: &[&Running], bytes: u64) -> Result<Vec<Series>> {
    let write = |system: &&Running| {
        create_topic(system.bootstrap(), BACKLOG, PARTITIONS)?;
        Ok(produce(system.bootstrap(), &ProduceLoad { topic: BACKLOG, ..load(bytes) })?.records)
    };
    let records = systems.iter().map(write).collect::<Result<Vec<_>>>()?;
    let pass = |at: usize| {
        let started = Instant::now();
        let mut read = 0.0;
        while started.elapsed() < WINDOW {
            read += read_all(systems[at].bootstrap().into(), BACKLOG, records[at])?.bytes as f64;
        }
        Ok(Pass { work: read / 1e9, figure: read / 1e6 / started.elapsed().as_secs_f64() })
    };
    warm::measure(run, systems, Writes::Many, pass, |_| Ok(()))
}
