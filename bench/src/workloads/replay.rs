//! Replays of long history, from the store of the cloud profile and with empty caches.
//!
//! A broker writes the history itself, while the store has no latency. The timestamps of its batches
//! are an hour apart, and each batch becomes an object.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bytes::Bytes;
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;
use strandline_protocol::clock::{Clock as _, SystemClock};
use strandline_protocol::compression::Codec;
use tempfile::TempDir;

use super::history::{CONFIGS, Tiered, beside_replays, raw_gets};
use super::produce::{PARTITIONS, load};
use super::replicated::LARGE;
use super::{TOPIC, grouped, share_of};
use crate::cloud::Store;
use crate::compare::Run;
use crate::load::{
    ProduceLoad, Stream, consume, create_topic, json_events, offsets_at, produce, wait_until_served,
};
use crate::machine::prefault_free;
use crate::process::usage;
use crate::rounds::order;
use crate::row::{Row, Target, median};

const HOUR_MS: i64 = 3_600_000;

const THREE_YEARS: i64 = 3 * 365 * 24;

const HISTORY: &str = "history";
const EVENTS: &str = "events";

/// Each batch becomes an object, and is then read from the store.
const HOURLY: [(&str, &str); 4] = [CONFIGS[0], CONFIGS[1], CONFIGS[3], ("segment.ms", "1")];

/// An hour passes with each upload, so nothing has to wait for its age or for the rate.
const MERGE_AT_ONCE: [&str; 3] =
    ["tier.merge.min.age=0", "tier.merge.rate=10GiB", "log.retention.check.interval.ms=20"];

const MERGE_TIMEOUT: Duration = Duration::from_secs(600);

/// A broker with a store of its own.
struct Aged<'a> {
    run: &'a Run,
    tiered: Tiered,
    store: Store,
    data: PathBuf,
    _dir: TempDir,
}

impl<'a> Aged<'a> {
    fn start(run: &'a Run, settings: &[&str]) -> Result<Self> {
        let dir = tempfile::Builder::new().prefix("bench-").tempdir_in(&run.dir)?;
        let (store, data) = (Store::start()?, dir.path().join("data"));
        store.set_latency(false);
        let tiered = Tiered::start(run, &data, &store.url(), settings)?;
        Ok(Self { run, tiered, store, data, _dir: dir })
    }

    fn bootstrap(&self) -> &str {
        &self.tiered.broker.bootstrap
    }

    /// Writes `events` for each of the last `hours` to each partition.
    fn write_hours(&self, partitions: i32, hours: i64, events: i64) -> Result<Vec<Bytes>> {
        let (mut wire, mut random) = (Wire::connect(self.bootstrap())?, SmallRng::seed_from_u64(0));
        wire.create_topic(HISTORY, partitions, &HOURLY)?;
        wait_until_served(self.bootstrap(), HISTORY, (0..partitions).collect())?;
        let mut batches = Vec::new();
        for hour in 0..hours {
            let start_ms = hours_ago(hours - hour + 1);
            let batch =
                json_events(&mut random, start_ms..start_ms + HOUR_MS, events, Codec::None)?;
            for partition in 0..partitions {
                wire.produce_anywhere(HISTORY, partition, &batch)?;
            }
            batches.push(batch);
            // The next hour must not begin in the same millisecond.
            std::thread::sleep(Duration::from_millis(2));
        }
        self.tiered.wait_until_evicted(HISTORY, partitions)?;
        Ok(batches)
    }

    /// Empties the caches, and gives the store its latency.
    fn restart(&mut self, partitions: i32, settings: &[&str]) -> Result<()> {
        self.tiered.broker.kill()?;
        self.store.set_latency(true);
        self.tiered = Tiered::start(self.run, &self.data, &self.store.url(), settings)?;
        wait_until_served(self.bootstrap(), HISTORY, (0..partitions).collect())
    }

    /// The seconds that a consumer takes for the one partition, in each round.
    fn replays(&mut self, records: i64) -> Result<Vec<f64>> {
        let rounds = self.run.rounds();
        let once = |_| {
            self.restart(1, &[])?;
            let consumed = consume(self.bootstrap(), HISTORY, 1)?;
            ensure!(consumed.records == records.unsigned_abs(), "{consumed:?}");
            Ok(consumed.elapsed.as_secs_f64())
        };
        (0..rounds).map(once).collect()
    }

    fn objects(&self) -> Result<usize> {
        Ok(self.tiered.segments(HISTORY)?.len())
    }

    fn produce_p99(&self) -> Result<f64> {
        let bytes = if self.run.quick { 128 << 20 } else { 1 << 30 };
        Ok(share_of(&produce(self.bootstrap(), &load(bytes))?.latencies, 0.99))
    }
}

fn hours_ago(hours: i64) -> i64 {
    SystemClock::default().unix_millis() - hours * HOUR_MS
}

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    let mut rows = merged(run)?;
    rows.extend([unmerged(run)?, seek(run)?]);
    rows.extend(json(run)?);
    Ok(rows)
}

/// The commands that read history, with empty caches.
pub(crate) fn command_rows(run: &Run) -> Result<Vec<Row>> {
    let (mut aged, partitions) = (Aged::start(run, &["tier.merge.rate=0"])?, 100);
    aged.write_hours(partitions, 4, 10)?;
    let (mut in_a_row, out) = (Vec::new(), aged.data.with_file_name("replayed"));
    for _ in 0..run.rounds() {
        aged.restart(partitions, &["tier.merge.rate=0"])?;
        aged.store.take_gets_in_a_row();
        let replay = run.strandline.command().args(["replay", HISTORY, "-b", aged.bootstrap()]);
        replay.arg("--out").arg(&out).output()?;
        in_a_row.push(f64::from(aged.store.take_gets_in_a_row()));
        ensure!(std::fs::read_to_string(&out)?.lines().count() == 4_000, "records are missing");
        std::fs::remove_file(&out)?;
    }
    let metric = "`replay` of 100 partitions, GETs in a row";
    let replay = Row::new(metric, "GETs", &in_a_row, &[], Target::AtMost(9.0));
    Ok(vec![replay, current(&mut aged)?, without_unpacking(run)?])
}

/// The broker's CPU time for `replay`, which takes zstd batches, and for a consumer of the originals.
fn without_unpacking(run: &Run) -> Result<Row> {
    let (mut aged, hours, events) = (Aged::start(run, &["tier.merge.rate=0"])?, 200, 6_000);
    let bytes: usize = aged.write_hours(1, hours, events)?.iter().map(Bytes::len).sum();
    let (out, records) = (aged.data.with_file_name("replayed"), (hours * events).unsigned_abs());
    let mut seconds = [Vec::new(), Vec::new()];
    for at in order(2, run.warm_rounds()) {
        aged.restart(1, &["tier.merge.rate=0"])?;
        let (pid, replay) = (aged.tiered.broker.pid(), run.strandline.command());
        let before = usage(pid)?.cpu;
        if at == 0 {
            replay.args(["replay", HISTORY, "-b", aged.bootstrap(), "--out"]).arg(&out).output()?;
        } else {
            ensure!(
                consume(aged.bootstrap(), HISTORY, 1)?.records == records,
                "records are missing"
            );
        }
        seconds[at].push(usage(pid)?.cpu.saturating_sub(before).as_secs_f64() * 1e9 / bytes as f64);
        if at == 0 {
            let lines = std::fs::read_to_string(&out)?.lines().count();
            ensure!(lines as u64 == records, "records are missing");
            std::fs::remove_file(&out)?;
        }
    }
    let metric = "`replay` of JSON: the broker's CPU time, against a consumer of the originals";
    Ok(Row::new(metric, "CPU-s/GB", &seconds[0], &[], Target::OfLimitAtMost(0.3, &seconds[1])))
}

/// Looks up the last key of a partition whose other records are in the store.
fn current(aged: &mut Aged<'_>) -> Result<Row> {
    let (mut wire, run) = (Wire::connect(aged.bootstrap())?, aged.run);
    aged.store.set_latency(false);
    wire.create_topic(TOPIC, 1, &CONFIGS)?;
    wait_until_served(aged.bootstrap(), TOPIC, vec![0])?;
    produce(
        aged.bootstrap(),
        &ProduceLoad { connections: 1, ..ProduceLoad::of_64_kib_batches(TOPIC, 0..1, 256 << 20) },
    )?;
    let command = |aged: &Aged<'_>, name| {
        run.strandline.command().args([name, TOPIC, "-b", aged.bootstrap()])
    };
    command(aged, "produce").arg("--key-separator=:").input("last:value\n").output()?;
    aged.tiered.wait_until_evicted(TOPIC, 1)?;
    let once = |_| {
        aged.restart(1, &[])?;
        let started = Instant::now();
        ensure!(
            command(aged, "consume").args(["--key=last", "--current"]).output()?.trim() == "value"
        );
        Ok(started.elapsed().as_secs_f64())
    };
    let times = (0..run.rounds()).map(once).collect::<Result<Vec<_>>>()?;
    let metric = "`consume --key --current`, the last key of 256 MiB in the store";
    Ok(Row::new(metric, "s", &times, &[], Target::AtMost(0.5)))
}

fn quiet_hours(run: &Run) -> i64 {
    if run.quick { 60 * 24 } else { THREE_YEARS }
}

fn merged(run: &Run) -> Result<Vec<Row>> {
    let (mut aged, hours) = (Aged::start(run, &MERGE_AT_ONCE)?, quiet_hours(run));
    aged.write_hours(1, hours, 10)?;
    let (objects, days) = (aged.objects()? as f64, hours / 24);
    let count = format!("objects of a partition with ten records an hour, after {days} days");
    Ok(vec![
        Row::new(count, "objects", &[objects], &[], Target::AtMost(99.0)),
        Row::new("its replay", "s", &aged.replays(hours * 10)?, &[], Target::AtMost(3.0)),
    ])
}

fn unmerged(run: &Run) -> Result<Row> {
    let (mut aged, hours) = (Aged::start(run, &[])?, quiet_hours(run));
    aged.write_hours(1, hours, 10)?;
    let objects = aged.objects()?;
    // A twentieth of one request after another.
    let target = Target::AtMost(objects as f64 * 0.03 / 20.0);
    let metric = format!("its replay from {} objects that are not merged", grouped(objects));
    Ok(Row::new(metric, "s", &aged.replays(hours * 10)?, &[], target))
}

fn seek(run: &Run) -> Result<Row> {
    let (mut aged, partitions) = (Aged::start(run, &[])?, if run.quick { 100 } else { 1_000 });
    aged.write_hours(partitions, 20, 10)?;
    let once = |_| {
        aged.restart(partitions, &[])?;
        let (all, started) = (Vec::from_iter(0..partitions), Instant::now());
        let found = offsets_at(aged.bootstrap(), HISTORY, &all, hours_ago(15))?;
        let took = started.elapsed().as_secs_f64();
        ensure!(found.iter().all(|(_, offset)| (60..70).contains(offset)), "{found:?}");
        Ok(took)
    };
    let times = (0..run.rounds()).map(once).collect::<Result<Vec<_>>>()?;
    let metric = format!("seek by time in {} partitions", grouped(usize::try_from(partitions)?));
    Ok(Row::new(metric, "s", &times, &[], Target::AtMost(3.0)))
}

/// Large replays by one consumer that does nothing with the records.
pub(crate) fn bulk_rows(run: &Run) -> Result<Vec<Row>> {
    let mut aged = Aged::start(run, &[])?;
    let bytes: usize = if run.quick { 1_000 } else { 2_000 } << 20;
    let all = ProduceLoad::of_64_kib_batches(HISTORY, 0..1, bytes as u64);
    aged.tiered.fill(&ProduceLoad { connections: 1, ..all }, 1, &CONFIGS)?;
    let events = LARGE.events()?;
    Wire::connect(aged.bootstrap())?.create_topic(EVENTS, 1, &CONFIGS)?;
    wait_until_served(aged.bootstrap(), EVENTS, vec![0])?;
    Stream { leader: aged.bootstrap().into(), topic: EVENTS, partitions: vec![0], written: 0 }
        .run(&events, events.batches_in(bytes))?;
    aged.tiered.wait_until_evicted(EVENTS, 1)?;
    prepare_producer(&aged)?;
    prefault_free(run.memory.path())?;
    let [mut random, mut json, mut raw, mut ratios] = [const { Vec::new() }; 4];
    for _ in 0..run.warm_rounds() {
        aged.restart(1, &[])?;
        raw.push(raw_gets(&aged.store.endpoint(), &aged.tiered.segments(HISTORY)?)?);
        random.push(consume(aged.bootstrap(), HISTORY, 1)?.megabytes_per_second());
        json.push(consume(aged.bootstrap(), EVENTS, 1)?.megabytes_per_second());
        aged.restart(1, &[])?;
        wait_until_served(aged.bootstrap(), TOPIC, (0..PARTITIONS).collect())?;
        let p99 = || aged.produce_p99();
        p99()?;
        ratios.push(beside_replays(aged.bootstrap(), &[(EVENTS, 1)], p99)? / p99()?);
    }
    let target = Target::OfLimitAtLeast(0.85, &raw);
    let metric =
        |records| format!("replay of one partition of {records}, against the store's best rate");
    Ok(vec![
        Row::new(metric("random bytes"), "MB/s", &random, &[], target),
        Row::new(metric("JSON events"), "MB/s", &json, &[], target),
        Row::new(
            "produce p99 during that replay, against none",
            "ratio",
            &ratios,
            &[],
            Target::AtMost(1.3),
        ),
    ])
}

/// The first gigabyte of a broker is slower.
fn prepare_producer(aged: &Aged<'_>) -> Result<()> {
    create_topic(aged.bootstrap(), TOPIC, PARTITIONS)?;
    aged.produce_p99().map(drop)
}

fn json(run: &Run) -> Result<Vec<Row>> {
    let (mut aged, hours) = (Aged::start(run, &[])?, if run.quick { 600 } else { 1_200 });
    let batches = aged.write_hours(1, hours, 6_000)?.concat();
    let ratio =
        aged.store.uploaded().bytes as f64 / zstd::bulk::compress(&batches, 3)?.len() as f64;
    let metric = "bucket size of JSON events, against zstd -3";
    let size = Row::new(metric, "ratio", &[ratio], &[], Target::AtMost(1.15));
    prepare_producer(&aged)?;
    let mut ratios = Vec::new();
    for _ in 0..run.rounds() {
        let mut p99 = Vec::new();
        for settings in [&[MERGE_AT_ONCE[0], MERGE_AT_ONCE[2]][..], &[]] {
            aged.restart(1, settings)?;
            let before = aged.objects()?;
            let has_begun = || Ok(settings.is_empty() || aged.objects()? < before);
            wait_until("a merge is made", MERGE_TIMEOUT, has_begun)?;
            p99.push(median(&[aged.produce_p99()?, aged.produce_p99()?, aged.produce_p99()?]));
        }
        ensure!(aged.objects()? > 48, "the merges have ended before the measurement");
        ratios.push(p99[0] / p99[1]);
    }
    let metric = "produce p99 while they are merged, against none";
    Ok(vec![size, Row::new(metric, "ratio", &ratios, &[], Target::AtMost(1.3))])
}
