//! The headline rows of one broker. Each system is started once per round, and takes all loads one after the other.

use std::path::Path;
use std::time::Duration;

use anyhow::Result;

use super::TOPIC;
use super::consume::read_all;
use super::produce::{PARTITIONS, load};
use crate::compare::Run;
use crate::load::{Crowd, Produced, create_topic, generator_limit, produce, produce_one};
use crate::machine::prefault_free;
use crate::process::{cpu_time, usage};
use crate::raw::{durable_append, durable_write};
use crate::rounds::Rounds;
use crate::row::{Row, Target, median};
use crate::system::{Broker, System};

/// The topic for single records, so that the backlog has none.
const SINGLE: (&str, i32) = ("single", PARTITIONS);

/// How long a new broker is left alone before its memory is read.
const IDLE: Duration = Duration::from_secs(2);

/// The amounts of one turn.
struct Plan {
    /// Written first, as a warm-up.
    first_bytes: u64,
    /// For the machine's own limits.
    raw_bytes: u64,
    measured_bytes: u64,
    warm_up: Duration,
    window: Duration,
}

impl Plan {
    fn of(run: &Run, system: &dyn System) -> Self {
        // Kafka is several times slower with a flush per request.
        let divisor = if system.is_kafka() && system.is_durable() { 4 } else { 1 };
        let bytes = |gibibytes: u64| (gibibytes << 30) / divisor / if run.quick { 16 } else { 1 };
        let time = |seconds| Duration::from_secs(seconds) / if run.quick { 4 } else { 1 };
        Self {
            first_bytes: bytes(3),
            raw_bytes: bytes(1) / 2,
            measured_bytes: bytes(2),
            // Kafka compiles what it runs often.
            warm_up: time(if system.is_kafka() { 10 } else { 1 }),
            window: time(4),
        }
    }
}

#[derive(Default)]
struct Measured {
    idle_megabytes: f64,
    first_cpu_seconds_per_gigabyte: f64,
    backlog_megabytes_per_second: f64,

    megabytes_per_second: f64,
    cpu_seconds_per_gigabyte: f64,
    records_per_second: f64,
    one_connection_p50: f64,
}

/// What the machine can do, round by round.
#[derive(Default)]
struct Limits {
    produce_megabytes_per_second: Vec<f64>,
    write_millis: Vec<f64>,
}

impl Limits {
    fn measure(&mut self, dir: &Path, bytes: u64) -> Result<()> {
        let (disk, generator) =
            (durable_append(dir, 256 << 10, bytes)?, generator_limit(&load(bytes))?);
        let write = durable_write(dir)?;
        eprintln!("    append {disk:.0} MB/s, generator {generator:.0} MB/s, write {write:.3} ms");
        self.produce_megabytes_per_second.push(disk.min(generator));
        self.write_millis.push(write);
        Ok(())
    }
}

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    let memory = tempfile::Builder::new().prefix("memory-").tempdir_in(&run.dir)?;
    let mut limits = Limits::default();
    let measured = Rounds::measure(&run.systems(), run.rounds(), |system| {
        run.on_empty_directory(system, &mut |system, dir| {
            // The turn before has left pages to write and blocks to free.
            rustix::fs::sync();
            if !run.quick {
                prefault_free(memory.path())?;
            }
            let plan = Plan::of(run, system);
            if system.name() == run.strandline.name() {
                limits.measure(dir, plan.raw_bytes)?;
            }
            measure(system, dir, &plan)
        })
    })?;
    Ok(table(&measured, &limits, run.other.is_kafka()))
}

fn table(measured: &Rounds<Measured>, limits: &Limits, is_kafka: bool) -> Vec<Row> {
    let row = |metric, unit, of: fn(&Measured) -> f64, target: Target<'_>| {
        measured.row(metric, unit, of, if is_kafka { target } else { target.for_other_build() })
    };
    let kafka_and_write = measured.theirs.iter().zip(&limits.write_millis);
    let kafka_and_write: Vec<f64> =
        kafka_and_write.map(|(kafka, write)| kafka.one_connection_p50 + write).collect();
    let produce = Target::OfLimitAtLeast(0.9, &limits.produce_megabytes_per_second);
    let mut rows = vec![
        row("produce, 64 KiB batches", "MB/s", |m| m.megabytes_per_second, produce)
            .with_raw_limit(median(&limits.produce_megabytes_per_second)),
        row(
            "produce, 64 KiB batches, broker CPU",
            "CPU-s/GB",
            |m| m.cpu_seconds_per_gigabyte,
            Target::RatioAtMost(0.2),
        ),
        row(
            "read a backlog",
            "MB/s",
            |m| m.backlog_megabytes_per_second,
            Target::RatioAtLeast(1.3),
        ),
        row(
            "single records, 64 clients",
            "1/s",
            |m| m.records_per_second,
            Target::EveryRatioAtLeast(1.2),
        ),
        row(
            "single records, one client, p50",
            "ms",
            |m| m.one_connection_p50,
            Target::OfLimitAtMost(1.1, &kafka_and_write),
        ),
    ];
    if !is_kafka {
        let less = Target::BestRatioAtMost(1.0);
        let first = "produce, broker CPU for the first gigabytes";
        rows.push(row(first, "CPU-s/GB", |m| m.first_cpu_seconds_per_gigabyte, less));
        rows.push(row("resident memory of a new, idle broker", "MB", |m| m.idle_megabytes, less));
    }
    rows
}

fn measure(system: &dyn System, dir: &Path, plan: &Plan) -> Result<Measured> {
    let mut broker = system.spawn(dir, None)?;
    broker.wait_until_listening()?;
    create_topic(&broker.bootstrap, TOPIC, PARTITIONS)?;
    create_topic(&broker.bootstrap, SINGLE.0, SINGLE.1)?;
    produce_one(&broker.bootstrap, SINGLE.0, 0)?;
    std::thread::sleep(IDLE);
    let idle_megabytes = usage(broker.pid())?.resident_bytes as f64 / 1e6;
    let mut measured = Measured { idle_megabytes, ..Measured::default() };
    measure_single_records(&broker, plan, &mut measured)?;
    // Last, because it leaves work behind: Kafka's pages are written back, and our cache grows.
    measure_bulk(&broker, plan, &mut measured)?;
    Ok(measured)
}

fn measure_bulk(broker: &Broker, plan: &Plan, measured: &mut Measured) -> Result<()> {
    let (first, cpu) = produce_with_cpu(broker, plan.first_bytes)?;
    measured.first_cpu_seconds_per_gigabyte = cpu;
    let (produced, cpu) = produce_with_cpu(broker, plan.measured_bytes)?;
    measured.megabytes_per_second = produced.megabytes_per_second();
    measured.cpu_seconds_per_gigabyte = cpu;
    let backlog = read_all((&broker.bootstrap).into(), TOPIC, first.records + produced.records)?;
    measured.backlog_megabytes_per_second = backlog.megabytes_per_second();
    Ok(())
}

/// What was produced, and the broker's CPU seconds per gigabyte.
fn produce_with_cpu(broker: &Broker, bytes: u64) -> Result<(Produced, f64)> {
    let before = cpu_time(broker.pid())?;
    let produced = produce(&broker.bootstrap, &load(bytes))?;
    let cpu = (cpu_time(broker.pid())? - before).as_secs_f64() / (produced.bytes as f64 / 1e9);
    Ok((produced, cpu))
}

fn measure_single_records(broker: &Broker, plan: &Plan, measured: &mut Measured) -> Result<()> {
    let crowd = |count| Crowd::connect_in_turn(&broker.bootstrap, count);
    crowd(64)?.produce(SINGLE, None, plan.warm_up)?;
    measured.records_per_second = crowd(64)?.produce(SINGLE, None, plan.window)?.per_second;
    let alone = crowd(1)?.produce(SINGLE, None, plan.window / 2)?;
    measured.one_connection_p50 = median(&alone.latencies);
    Ok(())
}
