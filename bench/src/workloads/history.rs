//! Operations on the history in MinIO: a clone, a restore, and replays. Kafka has no counterpart.

use std::fs::File;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use object_store::aws::AmazonS3Builder;
use object_store::{GetOptions, ObjectMeta, ObjectStore as _};
use strandline_harness::http;
use strandline_harness::minio::{ACCESS_KEY, Minio, SECRET_KEY};
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;

use super::produce::{PARTITIONS, load};
use super::{TOPIC, grouped, share_of};
use crate::compare::Run;
use crate::load::{ProduceLoad, consume, create_topic, end_offsets, produce, wait_until_served};
use crate::row::{Row, Target, median};
use crate::system::{Broker, free_port};

/// Everything goes to the store at once, and is read from there.
pub(super) const CONFIGS: [(&str, &str); 4] = [
    ("retention.ms", "-1"),
    ("local.retention.ms", "1"),
    ("segment.bytes", "134217728"),
    ("tier.seal.max.age", "5000"),
];

/// `ListOffsets`: the first offset on the local disk.
const EARLIEST_LOCAL: i64 = -4;

/// What the raw reader asks for at once, and the numbers of parallel GETs that it tries.
const RANGE_BYTES: u64 = 8 << 20;
const GETS: [usize; 3] = [8, 16, 48];

const UPLOAD_TIMEOUT: Duration = Duration::from_secs(3_600);

/// A broker with a bucket of its own.
pub(super) struct Tiered {
    pub(super) broker: Broker,
    pub(super) admin: String,
}

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    with_minio(run, |dir, minio| replay(run, dir, minio))
}

pub(crate) fn restore_rows(run: &Run) -> Result<Vec<Row>> {
    Ok(vec![with_minio(run, |dir, minio| restore(run, dir, minio))?])
}

fn with_minio<T>(run: &Run, measure: impl FnOnce(&Path, &Minio) -> Result<T>) -> Result<T> {
    let dir = tempfile::Builder::new().prefix("bench-").tempdir_in(&run.dir)?;
    let minio = Minio::start(&dir.path().join("minio"))?;
    measure(dir.path(), &minio)
}

fn store(minio: &Minio) -> String {
    minio.tier("bench", "tier")
}

impl Tiered {
    /// With empty caches, also if `data` was used before.
    pub(super) fn start(run: &Run, data: &Path, url: &str, more: &[&str]) -> Result<Self> {
        let cache = data.join("chunk-cache");
        if cache.exists() {
            std::fs::remove_dir_all(cache)?;
        }
        let [bootstrap, admin] =
            [free_port()?, free_port()?].map(|port| format!("127.0.0.1:{port}"));
        let settings = [
            format!("data.dir={}", data.display()),
            format!("listeners=PLAINTEXT://{bootstrap}"),
            format!("admin.listener={admin}"),
            format!("tier.url={url}"),
            "tier.create.bucket=true".to_owned(),
        ];
        let command = run.strandline.command().arg("server");
        let settings = settings.iter().map(String::as_str).chain(more.iter().copied());
        let command = command.args(settings.flat_map(|setting| ["--set", setting]));
        let spawned = Instant::now();
        let child = command.spawn(&File::create(data.with_extension("txt"))?)?;
        let mut broker = Broker::new(child, bootstrap, spawned);
        broker.wait_until_listening()?;
        Ok(Self { broker, admin })
    }

    /// Writes a load to a new topic several times, and waits until nothing of it is on the local disk.
    pub(super) fn fill(
        &self,
        load: &ProduceLoad<'_>,
        times: usize,
        configs: &[(&str, &str)],
    ) -> Result<()> {
        let (bootstrap, partitions) =
            (&self.broker.bootstrap, i32::try_from(load.partitions.len())?);
        Wire::connect(bootstrap)?.create_topic(load.topic, partitions, configs)?;
        wait_until_served(bootstrap, load.topic, load.partitions.clone())?;
        for _ in 0..times {
            produce(bootstrap, load)?;
        }
        self.wait_until_evicted(load.topic, partitions)
    }

    pub(super) fn wait_until_evicted(&self, topic: &str, partitions: i32) -> Result<()> {
        let bootstrap = &self.broker.bootstrap;
        let mut wire = Wire::connect(bootstrap)?;
        (0..).zip(end_offsets(bootstrap, topic, partitions)?).try_for_each(|(partition, end)| {
            wait_until("everything is uploaded", UPLOAD_TIMEOUT, || {
                Ok(wire.list_offset(topic, partition, EARLIEST_LOCAL)? == end)
            })
        })
    }

    /// Keys of the segments of a topic.
    pub(super) fn segments(&self, topic: &str) -> Result<Vec<String>> {
        let segments = http::segments(&self.admin, topic)?;
        Ok(segments
            .iter()
            .filter_map(|segment| segment["key"].as_str())
            .map(str::to_owned)
            .collect())
    }
}

fn replay(run: &Run, dir: &Path, minio: &Minio) -> Result<Vec<Row>> {
    let (one, four, live) = if run.quick {
        (250_000_000, 500_000_000, 128 << 20)
    } else {
        (2_000_000_000, 10_000_000_000, 1 << 30)
    };
    let start = || Tiered::start(run, &dir.join("data"), &store(minio), &[]);
    let mut tiered = start()?;
    let mut rows = Vec::new();
    for (topic, partitions, bytes) in [("one", 1, one), ("four", 4, four)] {
        let connections = usize::try_from(partitions)?;
        tiered.fill(
            &ProduceLoad {
                connections,
                ..ProduceLoad::of_64_kib_batches(topic, 0..partitions, bytes)
            },
            1,
            &CONFIGS,
        )?;
        let (mut ours, mut raw) = (Vec::new(), Vec::new());
        for _ in 0..run.rounds() {
            raw.push(raw_gets(&minio.endpoint(), &tiered.segments(topic)?)?);
            tiered.broker.kill()?;
            tiered = start()?;
            let bootstrap = &tiered.broker.bootstrap;
            wait_until_served(bootstrap, topic, (0..partitions).collect())?;
            ours.push(consume(bootstrap, topic, partitions)?.megabytes_per_second());
        }
        // The share is asked for with four partitions only.
        let (raw, share) = (median(&raw), if partitions == 1 { 0.0 } else { 0.6 });
        let metric = format!("replay from MinIO against raw range GETs, partitions: {partitions}");
        rows.push(
            Row::new(metric, "MB/s", &ours, &[], Target::AtLeast(share * raw)).with_raw_limit(raw),
        );
    }
    let bootstrap = &tiered.broker.bootstrap;
    let clone = |number| {
        let (name, started) = (format!("clone-{number}"), Instant::now());
        run.strandline
            .command()
            .args(["topic", "clone", "four", &name, "--admin", &tiered.admin])
            .output()?;
        wait_until_served(bootstrap, &name, (0..4).collect())?;
        let took = started.elapsed().as_secs_f64() * 1e3;
        ensure!(
            end_offsets(bootstrap, &name, 4)? == end_offsets(bootstrap, "four", 4)?,
            "the clone has fewer records than the original"
        );
        Ok(took)
    };
    let clones = (0..run.rounds()).map(clone).collect::<Result<Vec<_>>>()?;
    let metric = format!("clone of {} GB until it is served", four as f64 / 1e9);
    rows.push(Row::new(metric, "ms", &clones, &[], Target::AtMost(1_000.0)));
    create_topic(bootstrap, TOPIC, PARTITIONS)?;
    // The first gigabyte of a broker is slower.
    produce(bootstrap, &load(live))?;
    let p99 = || anyhow::Ok(share_of(&produce(bootstrap, &load(live))?.latencies, 0.99));
    let ratio = |_| Ok(beside_replays(bootstrap, &[("one", 1), ("four", 4)], p99)? / p99()?);
    let ratios = (0..run.rounds()).map(ratio).collect::<Result<Vec<_>>>()?;
    let metric = "produce p99 while two consumers replay, against alone";
    rows.push(Row::new(metric, "ratio", &ratios, &[], Target::AtMost(1.5)));
    Ok(rows)
}

/// Measures while each of these topics, with its number of partitions, is read from its beginning again and again.
pub(super) fn beside_replays(
    bootstrap: &str,
    topics: &[(&str, i32)],
    measure: impl FnOnce() -> Result<f64>,
) -> Result<f64> {
    let is_over = &AtomicBool::new(false);
    std::thread::scope(|scope| {
        let consumers = topics.iter().map(|&(topic, partitions)| {
            scope.spawn(move || {
                while !is_over.load(Ordering::Relaxed) {
                    consume(bootstrap, topic, partitions)?;
                }
                anyhow::Ok(())
            })
        });
        let consumers: Vec<_> = consumers.collect();
        let measured = measure();
        is_over.store(true, Ordering::Relaxed);
        for consumer in consumers {
            consumer.join().expect("a consumer panicked")?;
        }
        measured
    })
}

/// The store's best rate for these objects, in MB/s.
pub(super) fn raw_gets(endpoint: &str, keys: &[String]) -> Result<f64> {
    GETS.iter().try_fold(0.0, |best, gets| Ok(parallel_gets(endpoint, keys, *gets)?.max(best)))
}

/// Megabytes a second with which the objects come in ranges, `gets` at a time, and nothing is done with them.
fn parallel_gets(endpoint: &str, keys: &[String], gets: usize) -> Result<f64> {
    let store = AmazonS3Builder::new()
        .with_endpoint(endpoint)
        .with_allow_http(true)
        .with_region("us-east-1")
        .with_bucket_name("bench")
        .with_access_key_id(ACCESS_KEY)
        .with_secret_access_key(SECRET_KEY)
        .build()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let mut objects: Vec<ObjectMeta> = store.list(None).try_collect().await?;
        objects.retain(|object| keys.iter().any(|key| object.location.as_ref().ends_with(key)));
        ensure!(
            objects.len() == keys.len(),
            "the store has {} of {} segments",
            objects.len(),
            keys.len()
        );
        let ranges = objects.iter().flat_map(|object| {
            let starts = (0..object.size.div_ceil(RANGE_BYTES)).map(|number| number * RANGE_BYTES);
            starts.map(move |start| (&object.location, start..object.size.min(start + RANGE_BYTES)))
        });
        let started = Instant::now();
        let reads = stream::iter(ranges).map(async |(key, range)| {
            let body = store.get_opts(key, GetOptions::new().with_range(Some(range))).await?;
            body.into_stream().try_fold(0, async |sum, piece| Ok(sum + piece.len())).await
        });
        let bytes =
            reads.buffer_unordered(gets).try_fold(0, async |sum, read| Ok(sum + read)).await?;
        Ok(bytes as f64 / 1e6 / started.elapsed().as_secs_f64())
    })
}

/// From the command until a new broker answers for every partition.
fn restore(run: &Run, dir: &Path, minio: &Minio) -> Result<Row> {
    let (partitions, segments) = if run.quick { (100, 500) } else { (1_000, 100_000) };
    let mut tiered = Tiered::start(run, &dir.join("data"), &store(minio), &[])?;
    // Each round gives every partition one small segment.
    let configs = [CONFIGS[0], CONFIGS[1], CONFIGS[3], ("segment.ms", "1")];
    let all =
        ProduceLoad::of_64_kib_batches(TOPIC, 0..partitions, 1_000 * u64::try_from(partitions)?);
    let round = ProduceLoad { record_bytes: 930, records_per_batch: 1, connections: 1, ..all };
    tiered.fill(&round, segments / usize::try_from(partitions)?, &configs)?;
    let ends = end_offsets(&tiered.broker.bootstrap, TOPIC, partitions)?;
    let stored = tiered.segments(TOPIC)?.len();
    run.strandline.command().args(["tier", "snapshot", "--admin", &tiered.admin]).output()?;
    tiered.broker.kill()?;
    let once = |number| {
        let (data, started) = (dir.join(format!("restored-{number}")), Instant::now());
        let command =
            run.strandline.command().args(["cluster", "restore", "--yes", "--from", &store(minio)]);
        command.arg("--set").arg(format!("data.dir={}", data.display())).output()?;
        let restored = Tiered::start(run, &data, &store(minio), &[])?;
        wait_until_served(&restored.broker.bootstrap, TOPIC, (0..partitions).collect())?;
        let took = started.elapsed().as_secs_f64();
        ensure!(
            end_offsets(&restored.broker.bootstrap, TOPIC, partitions)? == ends,
            "records are missing"
        );
        drop(restored);
        std::fs::remove_dir_all(&data).context("remove the restored broker")?;
        Ok(took)
    };
    let times = (0..run.rounds()).map(once).collect::<Result<Vec<_>>>()?;
    let (partitions, stored) = (grouped(usize::try_from(partitions)?), grouped(stored));
    let metric =
        format!("restore of {partitions} partitions with {stored} segments until they are served");
    Ok(Row::new(metric, "s", &times, &[], Target::AtMost(10.0)))
}
