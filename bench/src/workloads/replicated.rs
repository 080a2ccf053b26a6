//! Three brokers in three zones, and passes that write a fixed amount to them without uploads. Bytes count before
//! compression.

use std::time::Instant;

use anyhow::Result;
use strandline_harness::http::{get_ok, metric_sum};
use strandline_protocol::compression::Codec;

use super::cluster;
use crate::cloud::Store;
use crate::compare::Run;
use crate::load::{Events, Stream, create_replicated_topic, delete_records};
use crate::machine::with_ethernet_mtu;
use crate::process::thread_cpu_time;
use crate::row::{Row, Target};
use crate::system::{System, node_admin_address};
use crate::warm::{Pass, Running};

/// The threads through which all bytes of a broker pass. On a larger machine, `bulk` has several.
const STAGES: [&str; 3] = ["journal-writer", "journal-disk", "bulk"];

/// How a topic is written.
#[derive(Debug, Clone, Copy)]
pub(super) struct Shape {
    name: &'static str,
    pub(super) partitions: i32,
    events_per_batch: i64,
    codec: Codec,
}

pub(super) const LARGE: Shape =
    Shape { name: "64 KiB batches", partitions: 12, events_per_batch: 480, codec: Codec::None };
pub(super) const LZ4: Shape = Shape { name: "64 KiB batches with lz4", codec: Codec::Lz4, ..LARGE };
pub(super) const SMALL: Shape = Shape {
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

/// The limits of a large machine, from each serial stage's own CPU time. `--dir` should be on tmpfs.
pub(crate) fn ceiling_rows(run: &Run) -> Result<Vec<Row>> {
    with_ethernet_mtu(|| {
        let ours = start(run, &run.strandline, true, None)?;
        let times = || STAGES.map(|stage| thread_cpu_time(ours.brokers[0].pid(), stage));
        let mut rows = Vec::new();
        for shape in [LARGE, SMALL] {
            let mut load = Load::new(run, &ours, shape)?;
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

/// Starts three brokers. Only Kafka can do without TLS between them.
pub(super) fn start(
    run: &Run,
    system: &dyn System,
    has_tls: bool,
    store: Option<&Store>,
) -> Result<Running> {
    let (dir, system) = (run.empty_directory()?, &*system.pausable());
    system.prepare_cluster(dir.path())?;
    run.strandline.create_certificates(dir.path())?;
    let brokers = cluster::spawn_with(cluster::NODES, |node| {
        if system.is_kafka() && !has_tls {
            return system.spawn_node(dir.path(), node);
        }
        system.spawn_encrypted_node(dir.path(), node, store.map(Store::url).as_deref())
    })?;
    Ok(Running::new(system, brokers, dir))
}

/// The producers and consumers of one topic.
pub(super) struct Load<'a> {
    system: &'a Running,
    shape: Shape,
    topic: String,
    events: Events,
    /// What each partition gets in a pass, before compression.
    partition_bytes: usize,
    passes: usize,
}

impl<'a> Load<'a> {
    pub(super) fn new(run: &Run, system: &'a Running, shape: Shape) -> Result<Self> {
        let pass_bytes: usize = if run.quick { 384 << 20 } else { 768 << 20 };
        let partition_bytes = pass_bytes / shape.partitions.unsigned_abs() as usize;
        let topic = shape.name.replace(' ', "-");
        create_replicated_topic(&system.brokers, &topic, shape.partitions, &[])?;
        Ok(Self { system, shape, topic, events: shape.events()?, partition_bytes, passes: 0 })
    }

    /// The gigabytes and the MB/s.
    pub(super) fn pass(&mut self) -> Result<Pass> {
        let started = Instant::now();
        self.write()?;
        self.passes += 1;
        let bytes = self.partition_bytes as f64 * f64::from(self.shape.partitions);
        Ok(Pass { work: bytes / 1e9, figure: bytes / 1e6 / started.elapsed().as_secs_f64() })
    }

    /// Returns a function that frees the disks of the records.
    pub(super) fn clean_up(&self) -> impl Fn() -> Result<()> + use<'a> {
        let Self { system, shape, .. } = *self;
        let topic = self.topic.clone();
        move || delete_records(system, &topic, shape.partitions)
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
                let mut stream =
                    Stream { leader: (&broker.bootstrap).into(), topic, partitions, written };
                scope.spawn(move || stream.run(events, batches))
            });
            let streams: Vec<_> = streams.collect();
            streams.into_iter().map(|stream| stream.join().expect("no stream panics")).sum()
        })
    }
}

/// The sum of a metric over all brokers, for the labels that contain `label`.
pub(super) fn sum(system: &Running, metric: &str, label: &str) -> Result<f64> {
    Ok(expositions(system)?.iter().map(|text| metric_sum(text, metric, &[label])).sum())
}

/// The metrics of each broker.
pub(super) fn expositions(system: &Running) -> Result<Vec<String>> {
    let exposition = |node| get_ok(&node_admin_address(system.dir.path(), node)?, "/metrics");
    (0..system.brokers.len()).map(exposition).collect()
}
