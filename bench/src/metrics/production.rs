//! The configuration that people run: three replicas with `acks=all`, an MTU of 1,500, the store of the cloud profile,
//! JSON events, and a consumer that follows. Kafka encrypts its replication too, and has no uploads.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;
use strandline_harness::http::{get_ok, metric_sum};
use strandline_harness::wait::wait_until;

use super::{TOPIC, cluster};
use crate::cloud::Store;
use crate::compare::Run;
use crate::connection::Connection;
use crate::load::{Events, Stream, create_replicated_topic, set_topic_config};
use crate::machine::{prefault_free, with_ethernet_mtu};
use crate::process::{cpu_time, thread_cpu_time};
use crate::rounds::order;
use crate::row::{Row, Target};
use crate::system::{Broker, System, node_admin_address};

const UPLOAD_TIMEOUT: Duration = Duration::from_secs(300);

/// The tail cache has its full size after this, with the memory that [`System::spawn_encrypted_node`] allows.
const WARM_UP_BYTES: usize = 1_200 << 20;

/// Kafka compiles for minutes on two cores. It is warm when a pass takes at least this share of the CPU time of the
/// one before.
const WARM_SHARE: f64 = 0.9;

/// The threads through which all bytes of a broker pass. On a larger machine, `bulk` has several.
const STAGES: [&str; 3] = ["journal-writer", "journal-disk", "bulk"];

/// How a topic is written.
#[derive(Clone, Copy)]
pub(super) struct Shape {
    name: &'static str,
    pub(super) partitions: i32,
    pub(super) events_per_batch: i64,
}

pub(super) const LARGE: Shape =
    Shape { name: "64 KiB batches", partitions: 12, events_per_batch: 480 };
const SMALL: Shape =
    Shape { name: "1 KiB batches in 200 partitions", partitions: 200, events_per_batch: 7 };

#[derive(Clone, Copy)]
struct Setup<'a> {
    system: &'a dyn System,
    brokers: usize,
    has_store: bool,
}

/// Round by round.
#[derive(Default)]
struct Measured {
    megabytes_per_second: Vec<f64>,
    cpu_seconds_per_gigabyte: Vec<f64>,
    /// The age of the oldest record that was only on the disks when the load ended.
    recovery_point_seconds: Vec<f64>,
    /// The MB/s that a broker would write if one of [`STAGES`] had a whole core.
    ceilings: [Vec<f64>; STAGES.len()],
}

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    let setup = |system, brokers, has_store| Setup { system, brokers, has_store };
    let (ours, other) = (&run.strandline as &dyn System, &*run.other);
    let three = [setup(ours, 3, true), setup(ours, 3, false), setup(other, 3, !other.is_kafka())];
    let [with, without, theirs] = three;
    let [with, without, theirs, one_with, one] = measure_all(
        run,
        LARGE,
        [with, without, theirs, setup(ours, 1, true), setup(ours, 1, false)],
    )?;
    let mut rows = compared(LARGE, [&with, &without, &theirs]);
    let per_replica: Vec<f64> =
        without.cpu_seconds_per_gigabyte.iter().map(|cpu| cpu / 3.0).collect();
    let against_one = |metric: &str, cpu: &[f64], most| {
        let target = Target::OfLimitAtMost(most, &one.cpu_seconds_per_gigabyte);
        Row::new(format!("production, {metric}"), "CPU-s/GB", cpu, &[], target)
    };
    rows.push(against_one(
        "one broker with uploads, against none",
        &one_with.cpu_seconds_per_gigabyte,
        3.0,
    ));
    rows.push(against_one("each of three replicas, against one broker", &per_replica, 1.7));
    rows.extend(compared(SMALL, measure_all(run, SMALL, three)?.each_ref()));
    Ok(rows)
}

/// The limits of a large machine, from each serial stage's own CPU time. `--dir` should be on tmpfs.
pub(crate) fn ceiling_rows(run: &Run) -> Result<Vec<Row>> {
    let mut rows = Vec::new();
    for shape in [LARGE, SMALL] {
        let [measured] = measure_all(
            run,
            shape,
            [Setup { system: &run.strandline, brokers: 3, has_store: false }],
        )?;
        rows.extend(STAGES.iter().zip(&measured.ceilings).map(|(stage, ceilings)| {
            let metric = format!("ceiling of one thread `{stage}`, {}", shape.name);
            Row::new(metric, "MB/s", ceilings, &[], Target::AtLeast(1_000.0))
        }));
    }
    Ok(rows)
}

fn compared(shape: Shape, [with, without, theirs]: [&Measured; 3]) -> Vec<Row> {
    let name = |metric: &str| format!("production, {}, {metric}", shape.name);
    let rate = |metric, ours: &Measured| {
        let (ours, theirs) = (&ours.megabytes_per_second, &theirs.megabytes_per_second);
        Row::new(name(metric), "MB/s", ours, theirs, Target::RatioAtLeast(1.0))
    };
    let cpu = |metric, ours: &Measured, most| {
        let (ours, theirs) = (&ours.cpu_seconds_per_gigabyte, &theirs.cpu_seconds_per_gigabyte);
        Row::new(name(metric), "CPU-s/GB", ours, theirs, Target::RatioAtMost(most))
    };
    let (ours, theirs) = (&with.recovery_point_seconds, &theirs.recovery_point_seconds);
    vec![
        rate("with uploads", with),
        rate("without uploads", without),
        cpu("CPU with uploads", with, 1.0),
        cpu("CPU without uploads", without, 0.5),
        // The default of `tier.tail.interval`.
        Row::new(name("recovery point"), "s", ours, theirs, Target::AtMost(30.0)),
    ]
}

fn measure_all<const N: usize>(
    run: &Run,
    shape: Shape,
    setups: [Setup<'_>; N],
) -> Result<[Measured; N]> {
    let (mut all, events) =
        (setups.map(|_| Measured::default()), Events::new(shape.events_per_batch)?);
    let memory = tempfile::Builder::new().prefix("memory-").tempdir_in(&run.dir)?;
    for at in order(N, run.rounds()) {
        rustix::fs::sync();
        prefault_free(memory.path())?;
        with_ethernet_mtu(|| {
            run.on_empty_cluster(setups[at].system, &mut |_, dir| {
                measure(run, setups[at], dir, (shape, &events), &mut all[at])
            })
        })?;
    }
    Ok(all)
}

fn measure(
    run: &Run,
    Setup { system, brokers, has_store }: Setup<'_>,
    dir: &Path,
    (shape, events): (Shape, &Events),
    measured: &mut Measured,
) -> Result<()> {
    let store = Store::start()?;
    let url = has_store.then(|| store.url());
    run.strandline.create_certificates(dir)?;
    let brokers = cluster::spawn_with(brokers, |node| {
        system.spawn_encrypted_node(dir, node, url.as_deref())
    })?;
    create_replicated_topic(&brokers, TOPIC, shape.partitions)?;
    let pass_bytes: usize = if run.quick { 384 << 20 } else { 768 << 20 };
    let partition_bytes = pass_bytes / shape.partitions.unsigned_abs() as usize;
    if has_store {
        // Each pass seals one segment of every partition, shortly before it ends. So every byte is uploaded twice, in
        // a tail and in a segment, as with the default size and hours of load.
        let (mut connection, bytes) =
            (Connection::open(&brokers[0].bootstrap)?, partition_bytes * 98 / 100);
        set_topic_config(&mut connection, TOPIC, "segment.bytes", &bytes.to_string())?;
    }
    let mut streams = streams(&brokers, shape.partitions);
    let cpu = || brokers.iter().map(|broker| cpu_time(broker.pid())).sum::<Result<Duration>>();
    let tiered = if has_store { 0..brokers.len() } else { 0..0 };
    let admins = tiered.map(|node| node_admin_address(dir, node)).collect::<Result<Vec<_>>>()?;
    let mut last_cpu = f64::INFINITY;
    for pass in 1.. {
        let (before, stages_before, started) = (cpu()?, stage_times(&brokers[0])?, Instant::now());
        let bytes = run_all(&mut streams, events, events.batches_in(partition_bytes))? as f64;
        let rate = bytes / 1e6 / started.elapsed().as_secs_f64();
        let behind = highest(&admins, "strandline_tier_recovery_point_seconds")?;
        wait_until("all sealed segments are uploaded", UPLOAD_TIMEOUT, || {
            let sealed = pass * shape.partitions.unsigned_abs() as usize;
            let backlog = || highest(&admins, "strandline_tier_upload_debt_bytes");
            Ok(!has_store || (store.uploaded().segments >= sealed && backlog()? == 0.0))
        })?;
        let cpu = (cpu()? - before).as_secs_f64() / (bytes / 1e9);
        let stored = store.uploaded().bytes as f64 / bytes / pass as f64;
        eprintln!(
            "    {} brokers, {rate:.0} MB/s, {cpu:.1} CPU-s/GB, {stored:.3} in segments",
            brokers.len()
        );
        if pass * pass_bytes > WARM_UP_BYTES && cpu >= WARM_SHARE * last_cpu {
            measured.megabytes_per_second.push(rate);
            measured.cpu_seconds_per_gigabyte.push(cpu);
            measured.recovery_point_seconds.extend(has_store.then_some(behind));
            let times = stage_times(&brokers[0])?.into_iter().zip(stages_before);
            for (ceilings, (after, before)) in measured.ceilings.iter_mut().zip(times) {
                ceilings.push(bytes / 1e6 / after.saturating_sub(before).as_secs_f64());
            }
            break;
        }
        last_cpu = cpu;
    }
    Ok(())
}

fn stage_times(broker: &Broker) -> Result<Vec<Duration>> {
    STAGES.iter().map(|stage| thread_cpu_time(broker.pid(), stage)).collect()
}

fn streams(brokers: &[Broker], partitions: i32) -> Vec<Stream<'_>> {
    let stream = |(first, leader)| {
        let partitions = (first..partitions).step_by(brokers.len()).collect();
        Stream { leader, topic: TOPIC, partitions, written: 0 }
    };
    (0..).zip(brokers.iter().map(|broker| &*broker.bootstrap)).map(stream).collect()
}

/// Returns the bytes of all streams.
fn run_all(streams: &mut [Stream<'_>], events: &Events, batches: usize) -> Result<u64> {
    std::thread::scope(|scope| {
        let running: Vec<_> = streams
            .iter_mut()
            .map(|stream| scope.spawn(move || stream.run(events, batches)))
            .collect();
        running.into_iter().map(|stream| stream.join().expect("no stream panics")).sum()
    })
}

/// The highest value of a metric among the brokers with these admin addresses.
fn highest(admins: &[String], metric: &str) -> Result<f64> {
    admins.iter().try_fold(0.0, |most: f64, admin| {
        Ok(most.max(metric_sum(&get_ok(admin, "/metrics")?, metric, &[])))
    })
}
