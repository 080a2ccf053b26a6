//! The configuration that people run: three replicas in three zones with `acks=all`, an MTU of 1,500, the store of the
//! cloud profile, JSON events, and a consumer that follows. Kafka has no uploads. Bytes count before compression.

use std::time::{Duration, Instant};

use anyhow::Result;
use strandline_harness::http::{get_ok, metric_sum};
use strandline_harness::wait::wait_until;
use strandline_protocol::compression::Codec;

use super::cluster;
use crate::cloud::Store;
use crate::compare::Run;
use crate::load::{Events, Stream, create_replicated_topic, delete_records};
use crate::machine::with_ethernet_mtu;
use crate::process::thread_cpu_time;
use crate::row::{Row, Target};
use crate::system::{System, node_admin_address};
use crate::warm::{self, Pass, Running};

const UPLOAD_TIMEOUT: Duration = Duration::from_secs(300);

/// The threads through which all bytes of a broker pass. On a larger machine, `bulk` has several.
const STAGES: [&str; 3] = ["journal-writer", "journal-disk", "bulk"];

/// How a topic is written.
#[derive(Clone, Copy)]
pub(super) struct Shape {
    name: &'static str,
    pub(super) partitions: i32,
    events_per_batch: i64,
    codec: Codec,
}

pub(super) const LARGE: Shape =
    Shape { name: "64 KiB batches", partitions: 12, events_per_batch: 480, codec: Codec::None };
pub(super) const LZ4: Shape = Shape { name: "64 KiB batches with lz4", codec: Codec::Lz4, ..LARGE };
const SMALL: Shape = Shape {
    name: "1 KiB batches in 200 partitions",
    partitions: 200,
    events_per_batch: 7,
    ..LARGE
};

impl Shape {
    pub(super) fn events(self) -> Result<Events> {
        Events::new(self.events_per_batch, self.codec)
    }
}

/// Against Kafka's default, which replicates in plaintext.
pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    compare(run, "production", false, &[LARGE, LZ4])
}

pub(crate) fn tls_rows(run: &Run) -> Result<Vec<Row>> {
    compare(run, "production against TLS", true, &[LARGE, LZ4])
}

pub(crate) fn small_rows(run: &Run) -> Result<Vec<Row>> {
    compare(run, "production", false, &[SMALL])
}

/// The limits of a large machine, from each serial stage's own CPU time. `--dir` should be on tmpfs.
pub(crate) fn ceiling_rows(run: &Run) -> Result<Vec<Row>> {
    with_ethernet_mtu(|| {
        let ours = start(run, &run.strandline, true, None)?;
        let times = || STAGES.map(|stage| thread_cpu_time(ours.brokers[0].pid(), stage));
        let mut rows = Vec::new();
        for shape in [LARGE, SMALL] {
            let mut load = Load::new(run, &ours, shape, None)?;
            // The first passes fill the tail cache.
            (0..2).try_for_each(|_| load.pass().map(drop))?;
            let before = times();
            let megabytes = load.pass()?.work * 1e3;
            for ((stage, before), after) in STAGES.iter().zip(before).zip(times()) {
                let metric = format!("ceiling of one thread `{stage}`, {}", shape.name);
                let ceiling = megabytes / after?.saturating_sub(before?).as_secs_f64();
                rows.push(Row::new(metric, "MB/s", &[ceiling], &[], Target::AtLeast(1_000.0)));
            }
        }
        Ok(rows)
    })
}

fn compare(run: &Run, group: &str, has_tls: bool, shapes: &[Shape]) -> Result<Vec<Row>> {
    with_ethernet_mtu(|| {
        let store = Store::start()?;
        let other_store = (!run.other.is_kafka()).then(Store::start).transpose()?;
        let ours = start(run, &run.strandline, true, Some(&store))?;
        let other = start(run, &*run.other, has_tls, other_store.as_ref())?;
        let mut rows = Vec::new();
        for &shape in shapes {
            let mut loads = vec![
                Load::new(run, &ours, shape, Some(&store))?,
                Load::new(run, &ours, shape, None)?,
                Load::new(run, &other, shape, other_store.as_ref())?,
            ];
            if !other.is_kafka {
                loads.push(Load::new(run, &other, shape, None)?);
            }
            rows.extend(measure(run, &format!("{group}, {}", shape.name), &mut loads)?);
        }
        Ok(rows)
    })
}

/// The loads are ours with and without uploads, and then the other system's.
fn measure(run: &Run, name: &str, loads: &mut [Load<'_>]) -> Result<Vec<Row>> {
    eprintln!("  {name}");
    let systems: Vec<_> = loads.iter().map(|load| load.system).collect();
    let clean_ups: Vec<_> = loads.iter().map(Load::clean_up).collect();
    let between_zones = || sum(systems[0], "strandline_zone_traffic_bytes_total", "replication");
    let before = between_zones()?;
    let all = warm::measure(run, &systems, |at| loads[at].pass(), |at| clean_ups[at]())?;
    let copied = 2.0 * (loads[0].sent_bytes + loads[1].sent_bytes) as f64;
    let zone_share = (between_zones()? - before) / copied;
    let mut rows = Vec::new();
    for (ours, theirs, kind, cpu_max) in
        [(&all[0], &all[2..3], "with", 0.8), (&all[1], &all[all.len() - 1..], "without", 0.6)]
    {
        let metric = format!("{name}, {kind} uploads");
        rows.push(ours.row(theirs, &metric, "MB/s", |it| &it.figures, Target::RatioAtLeast(1.25)));
        let metric = format!("{name}, CPU {kind} uploads");
        rows.push(ours.row(
            theirs,
            &metric,
            "CPU-s/GB",
            |it| &it.cpu,
            Target::RatioAtMost(cpu_max),
        ));
    }
    let metric = format!("{name}, bytes between zones per replicated byte");
    let most = if loads[0].shape.codec == Codec::None { 0.3 } else { 1.01 };
    rows.push(Row::new(metric, "ratio", &[zone_share], &[], Target::AtMost(most)));
    // The default of `tier.tail.interval`.
    let metric = format!("{name}, recovery point");
    rows.push(Row::new(metric, "s", &loads[0].recovery_points, &[], Target::AtMost(30.0)));
    Ok(rows)
}

/// Starts three brokers. Only Kafka can do without TLS between them.
pub(super) fn start(
    run: &Run,
    system: &dyn System,
    has_tls: bool,
    store: Option<&Store>,
) -> Result<Running> {
    let dir = run.empty_directory()?;
    system.prepare_cluster(dir.path())?;
    run.strandline.create_certificates(dir.path())?;
    let brokers = cluster::spawn_with(cluster::NODES, |node| {
        if system.is_kafka() && !has_tls {
            return system.spawn_node(dir.path(), node);
        }
        system.spawn_encrypted_node(dir.path(), node, store.map(Store::url).as_deref())
    })?;
    Ok(Running { name: system.name(), is_kafka: system.is_kafka(), brokers, dir })
}

/// The producers and consumers of one topic.
pub(super) struct Load<'a> {
    run: &'a Run,
    system: &'a Running,
    shape: Shape,
    store: Option<&'a Store>,
    topic: String,
    events: Events,
    /// What each partition gets in a pass, before compression.
    partition_bytes: usize,
    passes: usize,
    sent_bytes: u64,
    /// The age of the oldest record that was only on the disks, when each pass had written all.
    recovery_points: Vec<f64>,
}

impl<'a> Load<'a> {
    pub(super) fn new(
        run: &'a Run,
        system: &'a Running,
        shape: Shape,
        store: Option<&'a Store>,
    ) -> Result<Self> {
        let events = shape.events()?;
        let pass_bytes: usize = if run.quick { 384 << 20 } else { 768 << 20 };
        let partition_bytes = pass_bytes / shape.partitions.unsigned_abs() as usize;
        // Each pass seals one segment of every partition, shortly before it ends. So bytes are uploaded twice, in a
        // tail and in a segment, as with the default size and hours of load.
        let segment_bytes = (events.compressed(partition_bytes) * 98 / 100).to_string();
        let (kind, configs) = match store {
            Some(_) => (
                "tiered",
                vec![("segment.bytes", &*segment_bytes), ("local.retention.ms", "60000")],
            ),
            None => ("local", vec![("remote.storage.enable", "false")]),
        };
        let topic = format!("{kind}-{}", shape.name.replace(' ', "-"));
        create_replicated_topic(&system.brokers, &topic, shape.partitions, &configs)?;
        let recovery_points = Vec::new();
        Ok(Self {
            run,
            system,
            shape,
            store,
            topic,
            events,
            partition_bytes,
            passes: 0,
            sent_bytes: 0,
            recovery_points,
        })
    }

    /// The gigabytes and the MB/s. The time ends when the segments are in the store, because a lasting
    /// load has to share the machine with their uploads.
    pub(super) fn pass(&mut self) -> Result<Pass> {
        let partitions = self.shape.partitions.unsigned_abs() as usize;
        let sealed = self.store.map_or(0, |store| store.uploaded().segments) + partitions;
        let started = Instant::now();
        self.sent_bytes += self.write()?;
        self.passes += 1;
        if let Some(store) = self.store {
            let behind = values(self.system, "strandline_tier_recovery_point_seconds", "")?;
            self.recovery_points.extend(behind.into_iter().reduce(f64::max));
            wait_until("all sealed segments are uploaded", UPLOAD_TIMEOUT, || {
                Ok(store.uploaded().segments >= sealed
                    && sum(self.system, "strandline_tier_upload_debt_bytes", "")? == 0.0)
            })?;
        }
        let bytes = (self.partition_bytes * partitions) as f64;
        let figure = bytes / 1e6 / started.elapsed().as_secs_f64();
        if self.store.is_some() {
            // The last tails belong to the CPU time of this pass.
            let admin = node_admin_address(self.system.dir.path(), 0)?;
            self.run.strandline.command().args(["tier", "snapshot", "--admin", &admin]).output()?;
        }
        Ok(Pass { work: bytes / 1e9, figure })
    }

    /// Returns a function that frees the disks of the records that are not uploaded.
    pub(super) fn clean_up(&self) -> impl Fn() -> Result<()> + use<'a> {
        let Self { system, shape, store, .. } = *self;
        let topic = self.topic.clone();
        move || match store {
            Some(_) => Ok(()),
            None => delete_records(system, &topic, shape.partitions),
        }
    }

    /// Returns the bytes of the batches.
    fn write(&self) -> Result<u64> {
        let Self { events, topic, .. } = self;
        let brokers = &self.system.brokers;
        let batches = events.batches_in(self.partition_bytes);
        let written = self.passes * batches;
        std::thread::scope(|scope| {
            let streams = (0..).zip(brokers).map(|(first, broker)| {
                let partitions = (first..self.shape.partitions).step_by(brokers.len()).collect();
                let mut stream = Stream { leader: &broker.bootstrap, topic, partitions, written };
                scope.spawn(move || stream.run(events, batches))
            });
            let streams: Vec<_> = streams.collect();
            streams.into_iter().map(|stream| stream.join().expect("no stream panics")).sum()
        })
    }
}

/// The sum of [`values`].
pub(super) fn sum(system: &Running, metric: &str, label: &str) -> Result<f64> {
    Ok(values(system, metric, label)?.iter().sum())
}

/// Each broker's value of a metric, for the labels that contain `label`.
fn values(system: &Running, metric: &str, label: &str) -> Result<Vec<f64>> {
    let value = |node| {
        let admin = node_admin_address(system.dir.path(), node)?;
        Ok(metric_sum(&get_ok(&admin, "/metrics")?, metric, &[label]))
    };
    (0..system.brokers.len()).map(value).collect()
}
