//! One load on one system: the warm-up, the measured time, and whether the result counts.

use std::fmt::Write as _;
use std::sync::atomic::Ordering::SeqCst;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use strandline_harness::http::metric_sum;

use super::clients::{LAG_BYTES_MAX, Progress, Traffic};
use super::options::{Clients, Load, Side};
use super::stages::{Snapshot, Stages};
use crate::cloud::{Received, Store};
use crate::compare::Run;
use crate::load::{Events, create_replicated_topic, delete_topic, trim};
use crate::machine::device_written_bytes;
use crate::process::{machine_cpu_time, system_calls};
use crate::row::number;
use crate::warm::{FLAT_PASSES, Running, Series};
use crate::workloads::replicated::expositions;

/// How often each partition seals a segment in the measured time.
const SEALS: u32 = 5;

/// The measured time has this many samples, unless they would be closer than [`TICK_MIN`].
const TICKS: u32 = 60;
const TICK_MIN: Duration = Duration::from_millis(250);

/// The ticks of one pass of Kafka's warm-up.
const PASS_TICKS: usize = 3;

/// By how much the mean of the second half may exceed that of the first: the upload backlog as a share of the bytes
/// that were stored, and the recovery point in seconds. Both rise and fall with every upload.
const BACKLOG_GROWTH_MAX: f64 = 0.025;
const RECOVERY_POINT_GROWTH_MAX: f64 = 2.0;

/// A turn fails before it fills the disk.
const FREE_BYTES_MIN: u64 = 5_000_000_000;

/// The brokers of one system, which serve all of its turns.
pub(super) struct Cluster {
    pub(super) side: Side,
    pub(super) running: Running,
    pub(super) store: Option<Store>,
    pub(super) turns: usize,
}

/// The counters and gauges at one moment.
#[derive(Debug, Clone, Copy, Default)]
struct Sample {
    seconds: f64,
    records: f64,
    /// Of the brokers, and of their compilers.
    cpu: (f64, f64),
    machine_cpu: f64,
    disk_bytes: f64,
    /// Of one replica.
    journal_bytes: f64,
    /// Of all brokers.
    durable_writes: f64,
    upload_backlog: f64,
    recovery_point: f64,
    received: Received,
}

/// The result of a turn. Bytes of records count before compression.
#[derive(Debug)]
pub(super) struct Measured {
    /// The rate, the median latency of a single client, or the p99 of a paced load.
    pub(super) figure: f64,
    pub(super) unit: &'static str,
    pub(super) cpu_per_gigabyte: f64,
    /// What each replica has written to the disk per byte of records.
    pub(super) disk_per_byte: f64,
    pub(super) disk_megabytes_per_second: f64,
    /// A broker's CPU time divided by that of its busiest serial stage.
    pub(super) usable_cores: f64,
    /// Of all brokers, for each batch. System calls are counted only for a paced load.
    pub(super) wake_ups: f64,
    pub(super) system_calls: f64,
    /// All that was observed, for the reader.
    pub(super) summary: String,
    /// Why the result does not count.
    pub(super) objections: Vec<String>,
}

pub(super) struct Turn<'a> {
    pub(super) run: &'a Run,
    pub(super) cluster: &'a Cluster,
    pub(super) side: Side,
    pub(super) load: Load,
    pub(super) events: &'a Events,
    pub(super) time: Duration,
    pub(super) paced_rate: Option<f64>,
}

impl Turn<'_> {
    pub(super) fn measure(&self) -> Result<Measured> {
        let Self { run, load, events, .. } = *self;
        let running = &self.cluster.running;
        let (topic, brokers) =
            (format!("{}-{}", load.name, self.cluster.turns), &running.brokers[..load.replicas]);
        let configs = self.configs();
        let configs: Vec<_> = configs.iter().map(|(name, value)| (*name, &**value)).collect();
        create_replicated_topic(brokers, &topic, load.partitions, &configs)?;
        // The turn before has left pages to write and blocks to free.
        rustix::fs::sync();
        let backlog_bytes: usize = if run.quick { 256 << 20 } else { 2 << 30 };
        let traffic = Traffic {
            load,
            topic: &topic,
            leaders: brokers.iter().map(|broker| &*broker.bootstrap).collect(),
            events,
            stagger: self.segment_time(),
            started: Instant::now(),
            backlog_batches: events.batches_in(backlog_bytes / usize::try_from(load.partitions)?),
            paced_rate: self.paced_rate,
            progress: Progress::default(),
        };
        let measured = traffic.prepare().and_then(|()| {
            std::thread::scope(|scope| {
                let stop = || traffic.progress.is_stopped.store(true, SeqCst);
                let clients = scope.spawn(|| {
                    traffic.run().inspect_err(|_| traffic.progress.is_stopped.store(true, SeqCst))
                });
                let measured = self.watch(&traffic);
                stop();
                clients.join().expect("no client panics").and(measured)
            })
        });
        if let Err(error) = delete_topic(running, &topic, load.partitions) {
            run.failed.borrow_mut().push(format!("cannot delete topic {topic}: {error:#}"));
        }
        measured
    }

    fn segment_time(&self) -> Duration {
        (self.time / SEALS).max(Duration::from_secs(1))
    }

    fn is_writing(&self) -> bool {
        !matches!(self.load.clients, Clients::Backlog { .. })
    }

    /// Makes segments seal, and then leave the disk.
    fn configs(&self) -> Vec<(&'static str, String)> {
        let mut configs =
            Vec::from_iter(self.load.config.map(|(name, value)| (name, value.into())));
        if matches!(self.side, Side::KafkaFlush | Side::KafkaEqual) {
            configs.push(("flush.messages", "1".to_owned()));
        }
        if !self.is_writing() {
            return configs;
        }
        if self.cluster.running.is_kafka {
            // Kafka takes the age of a segment from the timestamps of its records, which repeat here.
            let bytes =
                ((1_536_i64 << 20) / i64::from(self.load.partitions)).clamp(16 << 20, 1 << 30);
            configs.push(("segment.bytes", bytes.to_string()));
            configs.push(("retention.bytes", (bytes / 3).to_string()));
            return configs;
        }
        // By time, which is the same whether or not a build compresses what it stores.
        configs.push(("segment.ms", self.segment_time().as_millis().to_string()));
        configs.push(match self.load.has_uploads {
            true => ("local.retention.ms", "1".to_owned()),
            false => ("remote.storage.enable", "false".to_owned()),
        });
        configs
    }

    /// Samples the running load until it is warm, and then for the measured time.
    fn watch(&self, traffic: &Traffic<'_>) -> Result<Measured> {
        let is_kafka = self.cluster.running.is_kafka;
        // New brokers of ours also have to get their memory and their journal's files.
        let segments = if self.cluster.turns == 0 && !is_kafka { 3.0 } else { 1.1 };
        let shortest = self.segment_time().as_secs_f64() * segments;
        let longest = self.run.production.warm_up_max as f64;
        let warm_up = self.sample_until(traffic, |samples, seconds| {
            seconds >= shortest && (!is_kafka || seconds >= longest || is_warm(samples, PASS_TICKS))
        })?;
        traffic.progress.latencies().clear();
        let threads = Snapshot::take(&self.cluster.running)?;
        let samples =
            self.sample_until(traffic, |_, seconds| seconds >= self.time.as_secs_f64())?;
        let stages = Snapshot::take(&self.cluster.running)?.since(&threads);
        let mut latencies = traffic.progress.latencies().clone();
        latencies.sort_by(f64::total_cmp);
        let mut measured = self.evaluate(&samples, &latencies, &stages)?;
        if self.load.clients == Clients::Paced {
            measured.system_calls = self.system_calls_per_batch(traffic)?;
        }
        let seconds = warm_up[warm_up.len() - 1].seconds - warm_up[0].seconds;
        write!(measured.summary, "; warm-up {seconds:.0} s")?;
        let sixth = (samples.len() - 1) / (2 * FLAT_PASSES);
        if is_kafka && !is_warm(&warm_up, PASS_TICKS) && !is_warm(&samples, sixth.max(1)) {
            measured.objections.push("Kafka is not warm".to_owned());
        }
        Ok(measured)
    }

    /// In a window of its own, because counting costs CPU time.
    fn system_calls_per_batch(&self, traffic: &Traffic<'_>) -> Result<f64> {
        let (calls, records) = system_calls(&self.cluster.running.pids(), || {
            let before = traffic.progress.records.load(SeqCst);
            std::thread::sleep(self.segment_time());
            Ok(traffic.progress.records.load(SeqCst) - before)
        })?;
        Ok(calls as f64 * self.events.per_batch as f64 / records as f64)
    }

    /// `is_done` gets the samples so far, and the seconds that they span.
    fn sample_until(
        &self,
        traffic: &Traffic<'_>,
        is_done: impl Fn(&[Sample], f64) -> bool,
    ) -> Result<Vec<Sample>> {
        let (started, tick) = (Instant::now(), (self.time / TICKS).max(TICK_MIN));
        let mut samples = vec![self.sample(traffic)?];
        while !is_done(&samples, samples[samples.len() - 1].seconds - samples[0].seconds) {
            let due = tick * u32::try_from(samples.len())? + Duration::from_millis(1);
            std::thread::sleep(due.saturating_sub(started.elapsed()));
            ensure!(!traffic.progress.is_stopped.load(SeqCst), "the clients have stopped");
            samples.push(self.sample(traffic)?);
            let disk = rustix::fs::statvfs(&self.run.dir)?;
            ensure!(disk.f_bavail * disk.f_frsize > FREE_BYTES_MIN, "the disk is almost full");
            let running = &self.cluster.running;
            if !self.load.has_uploads && !running.is_kafka && samples.len() % PASS_TICKS == 0 {
                #[expect(clippy::cast_possible_truncation, reason = "a count of records")]
                let unread = (2.0 * LAG_BYTES_MAX / self.events.record_bytes()) as i64;
                trim(&running.brokers, traffic.topic, self.load.partitions, unread)?;
            }
        }
        Ok(samples)
    }

    fn sample(&self, traffic: &Traffic<'_>) -> Result<Sample> {
        let Cluster { running, store, .. } = self.cluster;
        let sample = Sample {
            seconds: traffic.started.elapsed().as_secs_f64(),
            records: traffic.progress.records.load(SeqCst) as f64,
            cpu: running.cpu_seconds()?,
            machine_cpu: machine_cpu_time()?.as_secs_f64(),
            disk_bytes: device_written_bytes(&self.run.dir).unwrap_or(0) as f64,
            ..Sample::default()
        };
        let Some(store) = store else { return Ok(sample) };
        let texts = expositions(running)?;
        let values = |name| texts.iter().map(move |text| metric_sum(text, name, &[]));
        let journals: f64 = values("strandline_journal_written_bytes_total").sum();
        Ok(Sample {
            journal_bytes: journals / self.load.replicas as f64,
            durable_writes: values("strandline_journal_groups_total").sum(),
            upload_backlog: values("strandline_tier_upload_debt_bytes").sum(),
            recovery_point: values("strandline_tier_recovery_point_seconds").fold(0.0, f64::max),
            received: store.received(),
            ..sample
        })
    }

    /// `latencies` are sorted.
    fn evaluate(&self, samples: &[Sample], latencies: &[f64], stages: &Stages) -> Result<Measured> {
        let (first, last) = samples.first().zip(samples.last()).context("no samples")?;
        let added = |of: fn(&Sample) -> f64| of(last) - of(first);
        let (seconds, records) = (added(|it| it.seconds), added(|it| it.records));
        ensure!(records > 0.0, "no record was written or read");
        let bytes = records * self.events.record_bytes();
        let permille = |n: usize| latencies.get(latencies.len() * n / 1_000).map_or(0.0, |it| *it);
        let (figure, unit) = match self.load.clients {
            Clients::Singles(1) => (permille(500), "ms"),
            Clients::Paced => (permille(990), "ms"),
            Clients::Singles(_) => (records / seconds, "1/s"),
            _ => (bytes / 1e6 / seconds, "MB/s"),
        };
        let (cpu, disk) = (added(|it| it.cpu.0), added(|it| it.disk_bytes));
        let (cpu_per_gigabyte, disk_per_byte, disk_megabytes_per_second) =
            (cpu / (bytes / 1e9), disk / self.load.replicas as f64 / bytes, disk / 1e6 / seconds);
        let mut summary = format!(
            "{} {unit}, {} CPU-s/GB; cores: brokers {:.2}, machine {:.2}; \
             disk: {disk_megabytes_per_second:.0} MB/s, {disk_per_byte:.2} per byte and replica",
            number(figure),
            number(cpu_per_gigabyte),
            cpu / seconds,
            added(|it| it.machine_cpu) / seconds,
        );
        if self.load.clients == Clients::Paced {
            let (rate, [p50, p999]) = (bytes / 1e6 / seconds, [500, 999].map(permille));
            write!(
                summary,
                "; at {rate:.0} MB/s: p50 {p50:.1}, p99 {figure:.1}, p99.9 {p999:.1} ms"
            )?;
        }
        let batches = records / self.events.per_batch as f64;
        let wake_ups = stages.wake_ups as f64 / batches;
        write!(summary, "; per batch: {wake_ups:.1} wake-ups")?;
        let usable_cores = cpu / self.cluster.running.brokers.len() as f64 / stages.serial_seconds;
        if !self.cluster.running.is_kafka {
            let (writes, busiest) = (added(|it| it.durable_writes) / batches, &stages.busiest);
            write!(summary, ", {writes:.2} durable writes; {usable_cores:.1} times {busiest:?}")?;
        }
        let mut objections = Vec::new();
        if self.cluster.running.is_kafka {
            write!(summary, "; compilers {:.0} %", 1e2 * added(|it| it.cpu.1).max(0.0) / cpu)?;
        } else if self.load.has_uploads && self.is_writing() {
            summary += &upload_summary(samples, bytes);
            objections = upload_objections(samples);
        }
        Ok(Measured {
            figure,
            unit,
            cpu_per_gigabyte,
            disk_per_byte,
            disk_megabytes_per_second,
            usable_cores,
            wake_ups,
            system_calls: f64::NAN,
            summary,
            objections,
        })
    }
}

/// Whether a JVM is warm, judged by passes of `ticks` that end with the last sample.
fn is_warm(samples: &[Sample], ticks: usize) -> bool {
    let ends: Vec<_> = samples.iter().rev().step_by(ticks).collect();
    let mut series = Series::default();
    for pass in ends.windows(2).rev() {
        series.add_cpu(pass[0].records - pass[1].records, pass[1].cpu, pass[0].cpu);
    }
    series.is_warm()
}

/// What was stored for `bytes` of records, and how far the uploads fell behind.
fn upload_summary(samples: &[Sample], bytes: f64) -> String {
    let (first, last) = (&samples[0], &samples[samples.len() - 1]);
    let per_byte = |figure: fn(&Sample) -> f64| (figure(last) - figure(first)) / bytes;
    let highest = |figure: fn(&Sample) -> f64| samples.iter().map(figure).fold(0.0, f64::max);
    format!(
        "; per byte: journal {:.2}, tails {:.2}, segments {:.2}; \
         highest upload backlog {:.0} MB, recovery point {:.1} s",
        per_byte(|it| it.journal_bytes),
        per_byte(|it| it.received.tail_bytes as f64),
        per_byte(|it| it.received.segment_bytes as f64),
        highest(|it| it.upload_backlog) / 1e6,
        highest(|it| it.recovery_point),
    )
}

/// The reasons to doubt that the uploads would keep up forever.
fn upload_objections(samples: &[Sample]) -> Vec<String> {
    let (first, last) = (samples[0], samples[samples.len() - 1]);
    let (early, late) = samples.split_at(samples.len() / 2);
    let growth = |of: fn(&Sample) -> f64| {
        let mean = |half: &[Sample]| half.iter().map(of).sum::<f64>() / half.len() as f64;
        mean(late) - mean(early)
    };
    let (backlog, point) = (growth(|it| it.upload_backlog), growth(|it| it.recovery_point));
    let mut objections = Vec::new();
    if backlog > BACKLOG_GROWTH_MAX * (last.journal_bytes - first.journal_bytes) {
        objections.push(format!("the upload backlog grew by {:.0} MB", backlog / 1e6));
    }
    if point > RECOVERY_POINT_GROWTH_MAX {
        objections.push(format!("the recovery point grew by {point:.1} s"));
    }
    if last.received.segment_bytes == first.received.segment_bytes {
        objections.push("no segment was uploaded".to_owned());
    }
    if last.received.late_reads > first.received.late_reads {
        objections.push("a broker read an object that the store no longer held".to_owned());
    }
    objections
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A minute at 100 MB/s, with the upload backlog in MB and the recovery point of each second.
    fn objections(backlog: fn(f64) -> f64, point: fn(f64) -> f64) -> Vec<String> {
        let sample = |second: usize| Sample {
            journal_bytes: second as f64 * 1e8,
            upload_backlog: backlog(second as f64) * 1e6,
            recovery_point: point(second as f64),
            received: Received { segment_bytes: second, ..Received::default() },
            ..Sample::default()
        };
        upload_objections(&(0..60).map(sample).collect::<Vec<_>>())
    }

    #[test]
    fn run_counts_only_if_the_backlog_and_the_recovery_point_do_not_grow() {
        assert!(objections(|second| second % 7.0 * 50.0, |second| second % 4.0).is_empty());
        assert_eq!(
            objections(|second| second * 10.0, |_| 3.0),
            ["the upload backlog grew by 300 MB"]
        );
        assert_eq!(
            objections(|_| 0.0, |second| second / 10.0),
            ["the recovery point grew by 3.0 s"]
        );
    }
}
