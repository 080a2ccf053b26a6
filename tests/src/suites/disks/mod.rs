//! `disks`: more history than disk. The brokers have the README's configuration, with files and reserves that
//! fit a very small disk.

mod full;
mod machine;
mod read_cache;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use rand::rngs::SmallRng;
use rand::{Rng as _, RngExt as _, SeedableRng as _};
use strandline_checksum::crc32c;
use strandline_client::whole_batches;
use strandline_harness::batch::TIMESTAMP;
use strandline_harness::command::Cmd;
use strandline_harness::http::{get_ok, metric_sum};
use strandline_harness::latency::LatencyProxy;
use strandline_harness::minio::Minio;
use strandline_harness::ports::{free_pair, free_port};
use strandline_harness::process::Process;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;

use super::healing::site::{FOREVER, TIMEOUT, wait_for_health};
use crate::shared::common::strandline;
use crate::suite::{Need, Run, Suite};
use crate::suites::admin::Api;

pub(crate) const SUITE: Suite = Suite {
    name: "disks",
    about: "three brokers take twenty times their disks; a slow store; full and failing disks",
    needs: &[Need::Root, Need::Minio],
    budget_seconds: 720,
    run,
    ..super::healing::SUITE
};

const DISK_BYTES: u64 = 96 << 20;
const VALUE_BYTES: usize = 100_000;
/// The bytes per second that all producers offer.
const RATE: u64 = 12 << 20;
const OUTAGE: Duration = Duration::from_secs(3);
/// The live records of the compacted topic are larger than a disk.
const KEYS: u32 = 1_200;

/// One producer writes to each.
const PARTITIONS: [(&str, i32); 4] = [("events", 0), ("events", 1), ("events", 2), ("state", 0)];

const SCALED: [&str; 4] = [
    "journal.file.size=4MiB",
    "journal.prealloc=16MiB",
    "metadata.reserve=16MiB",
    "journal.direct.io=false",
];

/// A file system in memory.
struct Disk(PathBuf);

impl Disk {
    fn mount(path: PathBuf, bytes: u64) -> Result<Self> {
        std::fs::create_dir_all(&path)?;
        Cmd::new("mount")
            .args(["-t", "tmpfs", "-o", &format!("size={bytes}"), "tmpfs"])
            .arg(&path)
            .output()?;
        Ok(Self(path))
    }

    fn resize(&self, bytes: u64) -> Result<()> {
        Cmd::new("mount")
            .args(["-o", &format!("remount,size={bytes}")])
            .arg(&self.0)
            .output()
            .map(drop)
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        let _ = Cmd::new("umount").arg("--lazy").arg(&self.0).finish();
    }
}

struct Server {
    process: Option<Process>,
    disk: Disk,
    address: String,
    admin: String,
    settings: Vec<String>,
}

impl Server {
    fn new(dir: PathBuf, disk_bytes: u64, url: impl Fn(&str) -> String) -> Result<Self> {
        let local = || anyhow::Ok(format!("127.0.0.1:{}", free_port()?));
        let (address, admin, disk) = (local()?, local()?, Disk::mount(dir, disk_bytes)?);
        let mut settings = vec![
            format!("data.dir={}", disk.0.display()),
            format!("cluster.listener=127.0.0.1:{}", free_pair()?),
            format!("cluster.join={}", url("cluster")),
            format!("tier.url={}", url("tier")),
            "default.replication.factor=3".to_owned(),
            "min.insync.replicas=2".to_owned(),
            format!("listeners=PLAINTEXT://{address}"),
            format!("admin.listener={admin}"),
        ];
        settings.extend(SCALED.map(str::to_owned));
        Ok(Self { process: None, disk, address, admin, settings })
    }

    fn command(&self, words: &str) -> Result<Cmd> {
        let settings = self.settings.iter().flat_map(|setting| ["--set", setting]);
        Ok(strandline(words)?.args(settings))
    }

    fn start(&mut self) -> Result<()> {
        self.spawn()?;
        self.wait_until_ready()
    }

    fn spawn(&mut self) -> Result<()> {
        let process = Process::start("a broker", self.command("server")?)?;
        process.log_to(&self.disk.0.with_extension("log"))?;
        self.process = Some(process);
        Ok(())
    }

    fn wait_until_ready(&mut self) -> Result<()> {
        self.process.as_mut().context("the broker is down")?.wait_for(
            "it was ready",
            TIMEOUT,
            |line| line.starts_with("ready ").then_some(()),
        )
    }

    fn stop(&mut self) -> Result<()> {
        let status = self.process.take().context("the broker is down")?.stop(TIMEOUT)?;
        ensure!(status.success(), "a broker stopped with {status}");
        Ok(())
    }

    fn metric(&self, name: &str) -> Result<f64> {
        Ok(metric_sum(&get_ok(&self.admin, "/metrics")?, name, &[]))
    }
}

/// What one producer has written: by key, the offset and the checksum of the last value.
#[derive(Default)]
struct Written(BTreeMap<u32, (i64, u32)>);

impl Written {
    /// Writes its share of `bytes` at its share of [`RATE`]. Only a change of leaders is retried.
    fn produce(
        &mut self,
        bootstrap: &str,
        (topic, partition): (&str, i32),
        bytes: u64,
    ) -> Result<()> {
        let mut random = SmallRng::seed_from_u64(
            bytes + partition.unsigned_abs() as u64 + topic.len() as u64 * 10,
        );
        let (mut wire, mut value) = (Wire::connect(bootstrap)?, vec![0; VALUE_BYTES]);
        let share = VALUE_BYTES as u64 * PARTITIONS.len() as u64;
        let (mut due, pause) =
            (Instant::now(), Duration::from_secs_f64(share as f64 / RATE as f64));
        for _ in 0..bytes.div_ceil(share) {
            let key = if topic == "state" {
                random.random_range(0..KEYS)
            } else {
                u32::try_from(self.0.len())?
            };
            random.fill_bytes(&mut value);
            let mut builder = RecordBatchBuilder::new(Codec::None);
            builder.append(TIMESTAMP, Some(&key.to_be_bytes()), Some(&value), &[])?;
            let batch: Bytes = builder.build()?;
            self.0.insert(key, (wire.produce_anywhere(topic, partition, &batch)?, crc32c(&value)));
            // A producer that was held up does not make up for it.
            due = (due + pause).max(Instant::now());
            std::thread::sleep(due.saturating_duration_since(Instant::now()));
        }
        Ok(())
    }

    fn read(&self, bootstrap: &str, (topic, partition): (&str, i32)) -> Result<()> {
        let (mut wire, mut wanted) =
            (Wire::connect(bootstrap)?, self.0.values().copied().collect::<BTreeMap<_, _>>());
        while let Some((offset, _)) = wanted.first_key_value() {
            let (offset, before) = (*offset, wanted.len());
            wait_until(&format!("{topic}-{partition} is read at {offset}"), TIMEOUT, || {
                let fetched = wire.fetch(topic, partition, offset, 8 << 20)?;
                ensure!(
                    fetched.error == 0,
                    "error {} at {offset} of {topic}-{partition}",
                    fetched.error
                );
                let is_empty = fetched.records.is_empty();
                // Compaction changes batches, so their records are compared.
                for batch in whole_batches(&Bytes::from(fetched.records).into()).batches() {
                    for record in &batch?.records(usize::MAX)? {
                        let record = record?;
                        let is_same = wanted
                            .remove(&record.offset)
                            .is_none_or(|sum| Some(sum) == record.value.map(crc32c));
                        ensure!(is_same, "offset {} of {topic}-{partition} differs", record.offset);
                    }
                }
                ensure!(
                    is_empty || !wanted.contains_key(&offset),
                    "{topic}-{partition} lacks {offset}"
                );
                Ok(wanted.len() < before)
            })?;
        }
        Ok(())
    }
}

/// Runs `meanwhile` beside the producers. Returns the bytes per second that they achieved.
fn produce(
    bootstrap: &str,
    written: &mut [Written],
    bytes: u64,
    meanwhile: impl FnOnce() -> Result<()>,
) -> Result<f64> {
    let began = Instant::now();
    std::thread::scope(|scope| {
        let spawn = |(written, partition): (_, _)| {
            scope.spawn(move || Written::produce(written, bootstrap, partition, bytes))
        };
        let producers: Vec<_> = written.iter_mut().zip(PARTITIONS).map(spawn).collect();
        let result = meanwhile();
        producers
            .into_iter()
            .try_for_each(|it| it.join().ok().context("a producer has panicked")?)
            .and(result)
    })?;
    Ok(bytes as f64 / began.elapsed().as_secs_f64())
}

fn start(dir: &Path, disks: [u64; 3], url: impl Fn(&str) -> String) -> Result<Vec<Server>> {
    strandline("tier setup --yes")?.arg(url("tier")).output()?;
    let new = |(number, bytes)| Server::new(dir.join(format!("broker-{number}")), bytes, &url);
    let mut servers = (1..).zip(disks).map(new).collect::<Result<Vec<_>>>()?;
    servers[0].command("cluster init")?.output()?;
    servers.iter_mut().try_for_each(Server::start)?;
    let api = Api::new(&servers[0].admin);
    wait_until("all brokers vote", TIMEOUT, || {
        Ok(api.command("cluster can-stop 1")?.finish()?.is_success())
    })?;
    let mut wire = Wire::connect(&servers[0].address)?;
    wire.create_topic("events", 3, &[FOREVER])?;
    wire.create_topic("state", 1, &[FOREVER, ("cleanup.policy", "compact")])?;
    wait_for_health(&api, |health| health["is_healthy"] == true)?;
    Ok(servers)
}

fn run(run: &mut Run) -> Result<()> {
    let selected = std::env::var("STRANDLINE_TEST_PARTS").unwrap_or_default();
    let checks = [read_cache::CHECKS, machine::CHECKS, full::CHECKS].into_iter().flatten();
    for (name, check) in checks.filter(|(name, _)| name.contains(&selected)) {
        let outcome = check(&run.dir().join(name.replace(' ', "-")));
        run.check(name, outcome);
    }
    if "twenty disks".contains(&selected) { twenty_disks(run) } else { Ok(()) }
}

fn twenty_disks(run: &mut Run) -> Result<()> {
    let mut minio = Minio::start(&run.dir().join("minio"))?;
    let address = minio.endpoint().replace("http://", "");
    let proxy = LatencyProxy::start(address.parse()?)?;
    let mut servers = start(run.dir(), [DISK_BYTES; 3], |prefix| {
        minio.tier("disks", prefix).replace(&address, &proxy.address().to_string())
    })?;
    let bootstrap = servers.iter().map(|it| it.address.as_str()).collect::<Vec<_>>().join(",");
    let mut written = PARTITIONS.map(|_| Written::default());
    let api = Api::new(&servers[0].admin);
    let wait_for_written = |server: &Server, disks: u64| {
        wait_until("the producers get on", 2 * TIMEOUT, || {
            Ok(server.metric("strandline_journal_written_bytes_total")?
                > (disks * DISK_BYTES) as f64)
        })
    };

    let rate = produce(&bootstrap, &mut written, 20 * DISK_BYTES, || {
        wait_for_written(&servers[0], 4)?;
        servers[2].stop()?;
        servers[2].start()?;
        wait_for_written(&servers[0], 10)?;
        minio.pause()?;
        std::thread::sleep(OUTAGE);
        minio.resume()
    })?;
    run.note(format_args!("twenty disks at {:.1} MB/s", rate / 1e6));
    run.add_passed(1);

    // On a slow machine, the producers achieve less than they offer.
    proxy.set_rate((rate / 2.0) as u64);
    let slow = produce(&bootstrap, &mut written, 3 * DISK_BYTES, || {
        wait_for_health(&api, |health| health["findings"].to_string().contains("throttled"))
            .map(drop)
    })?;
    run.note(format_args!("{:.1} MB/s with a store that takes {:.1} MB/s", slow / 1e6, rate / 2e6));
    run.add_passed(1);

    proxy.set_rate(0);
    let read = written
        .iter()
        .zip(PARTITIONS)
        .try_for_each(|(written, partition)| written.read(&bootstrap, partition));
    run.check("everything is read back", read);
    let recovered = wait_for_health(&api, |health| {
        health["is_healthy"] == true && health["recovery_point_seconds"].is_u64()
    });
    run.check("the cluster is healthy again", recovered.map(drop));
    servers.iter_mut().try_for_each(Server::stop)
}
