//! `stall`: the disk of one of three brokers finishes no write for a while, as a volume in a cloud may. Producers go on
//! with the others within seconds, the broker says why it serves nobody, and it comes back by itself.
//! Then one disk is only slow, and another broker dies meanwhile.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use strandline_harness::clients::Client;
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::command::Cmd;
use strandline_harness::http;
use strandline_harness::wait::wait_until;

use super::crash::image::Image;
use crate::shared::witnesses::{Witnesses, pause};
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "stall",
    about: "the disk of a leader, a follower and the metadata's leader hangs, or is slow: others take over",
    when: When::Always,
    class: Class::Timed,
    budget_seconds: 130,
    needs: &[Need::Root, Need::Ext4, Need::Java, Need::Python],
    inputs: &[],
    run,
};

/// Bytes of each disk.
const DISK_BYTES: u64 = 512 << 20;

/// Producers have to go on with all partitions within this time.
const TAKE_OVER: Duration = Duration::from_secs(5);

/// Longest wait for a state after the disk goes on.
const PATIENCE: Duration = Duration::from_secs(30);

/// A disk that can stop in the middle of its work: its image lies on a file system that can be frozen.
struct Disk {
    image: Image,
    // After the image, which lies on it.
    below: Image,
}

impl Disk {
    fn create(dir: &Path, name: &str) -> Result<Self> {
        let below = Image::create(dir, &format!("below-{name}"), 2 * DISK_BYTES)?;
        let image = Image::create(below.path(), name, DISK_BYTES)?;
        Ok(Self { image, below })
    }

    fn hang(&self, hangs: bool) -> Result<()> {
        let how = if hangs { "--freeze" } else { "--unfreeze" };
        Cmd::new("fsfreeze").arg(how).arg(self.below.path()).output().map(drop)
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // An error means that it goes on already. Otherwise the broker could not end.
        let _ = self.hang(false);
    }
}

fn run(run: &mut Run) -> Result<()> {
    for client in [Client::Java, Client::Confluent] {
        client.install()?;
    }
    let data = run.dir().join("cluster");
    std::fs::create_dir(&data)?;
    let mut disks = Vec::new();
    for broker in NODES {
        let disk = Disk::create(run.dir(), &format!("disk-{broker}"))?;
        let directory = disk.image.path().join("data");
        std::fs::create_dir(&directory)?;
        std::os::unix::fs::symlink(directory, data.join(format!("node-{broker}")))?;
        disks.push((broker, disk));
    }
    let settings = [
        ("metadata.reserve", "32MiB"),
        ("journal.prealloc", "64MiB"),
        // Who was relieved of its leaderships only follows afterwards.
        ("auto.leader.rebalance.enable", "false"),
    ];
    let mut cluster = Cluster::start(&data, &settings)?.allow("a disk write is stalled");
    let witnesses = Witnesses::start(cluster.bootstrap(), "stall", &[("retention.ms", "-1")])?;
    let length = Duration::from_secs(run.amount(10, 60));
    let controller = cluster.controller()?;
    let other = NODES.into_iter().find(|node| *node != controller).context("three brokers")?;
    for (role, broker) in [("a leader", other), ("a follower", other), ("controller", controller)] {
        let disk = disks.iter().find(|(node, _)| *node == broker).context("a disk")?;
        let outcome = stall(run, &cluster, &witnesses, (broker, &disk.1), length);
        if !run.check(format_args!("the disk of broker {broker} hangs, {role}"), outcome) {
            break;
        }
    }
    let outcome = slow_disk(&mut cluster, &witnesses);
    run.check("a slow disk is set aside, and another broker is killed", outcome);
    witnesses.judge(run)?;
    run.check("clean stop", cluster.stop());
    Ok(())
}

/// Lets the disk of a broker hang for a while, and waits until everything is as before.
fn stall(
    run: &Run,
    cluster: &Cluster,
    witnesses: &Witnesses,
    (broker, disk): (i32, &Disk),
    length: Duration,
) -> Result<()> {
    disk.hang(true)?;
    let began = Instant::now();
    let relieved = relieve(cluster, witnesses, broker);
    let took_over = began.elapsed();
    std::thread::sleep(length.saturating_sub(took_over));
    disk.hang(false)?;
    relieved?;
    run.note(format_args!("producers went on {took_over:.1?} after the disk of broker {broker}"));
    let deadline = Instant::now() + PATIENCE;
    while http::get(cluster.admin_address(broker)?, "/readyz")?.0 != 200 {
        ensure!(Instant::now() < deadline, "it is not ready though its disk goes on");
        pause(20);
    }
    cluster.wait_for_live(NODES.len())?;
    cluster.wait_for_sync()
}

fn slow_disk(cluster: &mut Cluster, witnesses: &Witnesses) -> Result<()> {
    let slow = cluster.controller()?;
    let others: Vec<i32> = NODES.into_iter().filter(|node| *node != slow).collect();
    let mut delay = cluster.slow_disk(slow, Duration::from_millis(500))?;
    let is_aside = |cluster: &Cluster| {
        let health: Value = serde_json::from_str(&cluster.admin(others[0], "/v1/health")?)?;
        let mut findings = health["findings"].as_array().context("no findings")?.iter();
        Ok(findings.any(|finding| finding["subject"] == format!("slow_disk {slow}")))
    };
    wait_until("it is set aside", PATIENCE, || is_aside(cluster))?;
    wait_until("it is not the controller", PATIENCE, || Ok(cluster.controller()? != slow))?;
    witnesses.wait_for_all_partitions(PATIENCE)?;
    cluster.kill(others[1])?;
    pause(100);
    witnesses.wait_for_all_partitions(PATIENCE).context("it does not return")?;
    delay.stop(PATIENCE)?;
    cluster.start_again(others[1])?;
    wait_until("it has recovered", 2 * PATIENCE, || Ok(!is_aside(cluster)?))?;
    cluster.wait_for_sync()
}

/// Producers reach all partitions without a broker, which says why it serves nobody.
fn relieve(cluster: &Cluster, witnesses: &Witnesses, broker: i32) -> Result<()> {
    // What was on its way is acknowledged within this time.
    pause(100);
    witnesses.wait_for_all_partitions(TAKE_OVER).context("producers stand")?;
    for (path, expected) in [("/readyz", 503), ("/healthz", 200)] {
        let (status, text) = http::get(cluster.admin_address(broker)?, path)?;
        let says = status == expected && text.contains("not finished a write");
        ensure!(says, "{path} answers {status}: {text}");
    }
    Ok(())
}
