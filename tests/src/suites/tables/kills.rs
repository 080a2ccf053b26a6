//! All formats and upsert, from a backfill on, while schemas change and processes are killed.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use rustix::process::{Pid, Signal, kill_process};
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::minio::Minio;
use strandline_harness::ports::free_port;
use strandline_harness::process::Process;
use strandline_harness::wait::wait_until;

use super::Setting;
use super::site::{Site, TIMEOUT, options};
use crate::suites::admin::Api;

/// With the configs that turn their tables on.
const TOPICS: [(&str, &str); 9] = [
    ("avro", "table.mode=schema"),
    ("proto", "table.mode=schema table.partition.by=bucket(4,id)"),
    ("json", "table.mode=schema table.partition.by=hour(timestamp),select"),
    ("raw", "table.mode=raw table.partition.by=partition"),
    ("latest", "table.mode=latest table.partition.by=none"),
    ("avro-upsert", "table.mode=schema table.upsert=true"),
    ("raw-upsert", "table.mode=raw table.upsert=true"),
    ("avro-upsert-deletes", "table.mode=schema table.upsert=true table.upsert.deletes=true"),
    ("raw-upsert-topic", "table.mode=raw table.upsert=true table.upsert.scope=topic"),
];

const WRITER: &str = "strandline-table-writer";

pub(super) fn on_minio(setting: Setting<'_>) -> Result<()> {
    let mut minio = Minio::start(&setting.dir.join("minio"))?;
    let tier = minio.tier("tables", "prefix");
    let settings = [
        ("tier.url", &*tier),
        ("log.retention.check.interval.ms", "300"),
        ("journal.prealloc", "16MiB"),
    ];
    let mut cluster = Cluster::start(&setting.dir.join("cluster"), &settings)?.allow("");
    let site = Site {
        bootstrap: cluster.bootstrap().to_owned(),
        admin: cluster.admin_address(1)?.to_owned(),
    };
    play(setting, &site, |phase, random| {
        let node = NODES[random.random_range(0..NODES.len())];
        if phase == 2 {
            minio.kill()?;
        }
        cluster.kill(node)?;
        cluster.start_again(node)?;
        if phase == 2 {
            minio.start_again()?;
        }
        cluster.wait_for_sync()
    })?;
    cluster.stop()
}

pub(super) fn on_directory(setting: Setting<'_>) -> Result<()> {
    let admin = format!("127.0.0.1:{}", free_port()?);
    let mut broker = options(setting.dir).set("admin.listener", admin).allow_warnings().start()?;
    let site = Site::of(&broker);
    play(setting, &site, |_, _| broker.kill().and_then(|()| broker.start_again()))?;
    let last = writers(setting.dir)?;
    ensure!(last.len() == 1, "the broker has the writers {last:?}");
    broker.kill()?;
    let program = format!("/proc/{}/exe", last[0].as_raw_nonzero());
    wait_until("the writer has ended with its broker", TIMEOUT, || {
        Ok(std::fs::read_link(&program).is_err())
    })?;
    broker.check_diagnostics()
}

/// `disturb` kills a broker during a phase, and starts it again.
fn play(
    setting: Setting<'_>,
    site: &Site,
    mut disturb: impl FnMut(u32, &mut SmallRng) -> Result<()>,
) -> Result<()> {
    let (topics, mut random) =
        (TOPICS.map(|(topic, _)| topic), SmallRng::seed_from_u64(setting.seed));
    for topic in topics {
        let policy = if topic.contains("upsert") { "compact" } else { "delete" };
        let evicted = "remote.storage.enable=true local.retention.ms=1 tier.seal.max.age=1000";
        site.create(
            topic,
            3,
            &format!("cleanup.policy={policy} {evicted} table.snapshot.retention.ms=20000"),
        )?;
    }
    site.workload(setting, 1, &topics)?.output()?;
    wait_until("the first records are only in the store", TIMEOUT, || {
        let partitions = Api::new(&site.admin).get("/v1/topics/avro/partitions")?;
        Ok(partitions["items"][0]["offsets"]["local_start"]
            .as_i64()
            .context(partitions.to_string())?
            > 0)
    })?;
    TOPICS.iter().try_for_each(|(topic, configs)| site.set(topic, configs))?;
    // The columns that come first keep their names.
    topics.iter().try_for_each(|topic| site.caught_up(topic).map(drop))?;
    let mut kills = 0;
    for phase in [2, 3] {
        // Plain payloads are decoded with the schema of the moment, so all of them must have the same.
        let topics: Vec<_> =
            topics.into_iter().filter(|topic| phase == 2 || *topic != "latest").collect();
        let mut workload = Process::start("the workload", site.workload(setting, phase, &topics)?)?;
        workload.wait_for("it has started", TIMEOUT, |line| (line == "started").then_some(()))?;
        for _ in 0..3 {
            std::thread::sleep(Duration::from_millis(random.random_range(300..1_200)));
            for writer in writers(setting.dir)? {
                kills += usize::from(kill_process(writer, Signal::KILL).is_ok());
            }
        }
        disturb(phase, &mut random)?;
        ensure!(
            workload.wait_end(TIMEOUT)?.success(),
            "the workload has failed: {:?}",
            workload.lines()
        );
    }
    ensure!(kills > 0, "no writer was killed");
    site.compare(setting.engines, &topics)?;
    let table = site.table("avro")?;
    ensure!(
        table["notes"].to_string().contains("new column id_2") && table["skipped_offsets"] == 0,
        "{table}"
    );
    Ok(())
}

/// The writers that the brokers of a check have started: their parents name its directory.
fn writers(dir: &Path) -> Result<Vec<Pid>> {
    let is_own = |pid: &i32| {
        let read = |path: String| std::fs::read_to_string(path).unwrap_or_default();
        let status = read(format!("/proc/{pid}/status"));
        let parent =
            status.lines().find_map(|line| line.strip_prefix("PPid:")).unwrap_or_default().trim();
        read(format!("/proc/{pid}/cmdline")).contains(WRITER)
            && read(format!("/proc/{parent}/cmdline")).contains(&*dir.to_string_lossy())
    };
    let pids = std::fs::read_dir("/proc")?
        .flatten()
        .filter_map(|of| of.file_name().to_str()?.parse().ok());
    Ok(pids.filter(is_own).filter_map(Pid::from_raw).collect())
}
