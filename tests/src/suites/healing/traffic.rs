//! Three hot partitions on one broker: `cluster status` and `top` name them, and their leaders
//! spread once the cluster balances by traffic.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Result, anyhow, ensure};
use strandline_harness::batch::batch;
use strandline_harness::cluster::NODES;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;

use super::site::{Site, TIMEOUT, TOPIC};

const HOT: [usize; 3] = [0, 3, 6];
const MOVED_FOR_TRAFFIC: &str = "the traffic is uneven";

const SETTINGS: [(&str, &str); 3] = [
    ("balancer.enable", "true"),
    ("balancer.traffic.window", "5000"),
    ("balancer.traffic.min", "4096"),
];

/// It is off in a cluster that was created below level 8, too.
pub(super) fn turned_off(dir: &Path) -> Result<()> {
    let mut site = start(dir, &[("balancer.traffic.enable", "false")])?;
    while_writing(&site, opt_in)?;
    site.cluster.stop()
}

pub(super) fn created(dir: &Path) -> Result<()> {
    let mut site = start(dir, &[])?;
    while_writing(&site, wait_for_spread)?;
    site.cluster.stop()
}

/// They would otherwise follow each leader that moves into their zone, and drive it away again.
pub(super) fn nearby_reads(dir: &Path) -> Result<()> {
    let selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
    let settings = [
        ("broker.rack", "a"),
        ("replica.selector.class", selector),
        ("balancer.traffic.window", "600000"),
    ];
    let mut site = start(dir, &settings)?;
    let mut wire = Wire::connect(&site.cluster.address(NODES[0])?)?;
    wire.produce_anywhere(TOPIC, 0, &batch(100, 1_000, 0))?;
    for (rack, counts) in [("a", false), ("elsewhere", true)] {
        ensure!(wire.fetch_in_rack(TOPIC, 0, rack)?.2 > 0, "nothing was read in `{rack}`");
        let traffic = site.api()?.get("/v1/cluster/traffic")?;
        ensure!((traffic["brokers"][0]["out_bytes_per_second"] != 0) == counts, "{traffic}");
    }
    site.cluster.stop()
}

fn opt_in(site: &Site) -> Result<()> {
    let show = |words: &str| site.api()?.command(words)?.output();
    wait_until("the skew is reported", TIMEOUT, || {
        let status = show("cluster status")?;
        Ok(names_skew(&status) && status.contains("traffic     broker 3: 0 B/s in"))
    })?;
    // It takes two windows, in which the balancer would have acted.
    let top = show("top -n 2 --interval 5s")?;
    ensure!(names_skew(&top) && top.contains("Leaders do not follow traffic"), "{top}");
    ensure!(hot_leaders(site)? == BTreeSet::from([NODES[0]]));

    site.client("cluster config --set balancer.traffic.enable=true")?.output()?;
    wait_for_spread(site)?;
    wait_until("the skew is gone", TIMEOUT, || {
        let status = show("cluster status")?;
        Ok(status.contains("traffic     broker 3") && !status.contains("% of the traffic"))
    })
}

/// Every broker leads three partitions, and the first one all of [`HOT`].
fn start(dir: &Path, settings: &[(&str, &str)]) -> Result<Site> {
    let site = Site::start(dir, &[&SETTINGS[..], settings].concat())?;
    let replicas = [[1, 2, 3], [2, 3, 1], [3, 1, 2]].repeat(3);
    site.wire()?.create_topic_at(TOPIC, &replicas, &[])?;
    wait_until("all brokers know the topic", TIMEOUT, || {
        let knows = |node| {
            let wire = site.cluster.address(node).and_then(|address| Wire::connect(&address));
            wire.and_then(|mut wire| wire.placements(TOPIC)).is_ok()
        };
        Ok(NODES.into_iter().all(knows))
    })?;
    Ok(site)
}

fn names_skew(text: &str) -> bool {
    text.contains("Broker 1 has 100% of the traffic")
        && HOT.iter().all(|partition| text.contains(&format!("{TOPIC}-{partition} (")))
}

fn hot_leaders(site: &Site) -> Result<BTreeSet<i32>> {
    let placements = site.wire()?.placements(TOPIC)?;
    Ok(HOT.iter().map(|partition| placements[*partition].leader).collect())
}

/// Each broker leads one hot partition after two moves, and idle ones make the numbers equal again.
fn wait_for_spread(site: &Site) -> Result<()> {
    wait_until("the hot partitions are spread", TIMEOUT, || {
        let placements = site.wire()?.placements(TOPIC)?;
        let leads_three =
            |node: &i32| placements.iter().filter(|now| now.leader == *node).count() == 3;
        Ok(hot_leaders(site)?.len() == NODES.len()
            && NODES.iter().all(leads_three)
            && site.cluster.log()?.matches(MOVED_FOR_TRAFFIC).count() >= 2)
    })?;
    let log = site.cluster.log()?;
    let moves: Vec<&str> = log.lines().filter(|line| line.contains(MOVED_FOR_TRAFFIC)).collect();
    ensure!(moves.len() == 2 && moves.iter().all(|line| line.contains(TOPIC)), "{moves:?}");
    Ok(())
}

/// Writes equally much to each hot partition while `check` runs. No write may fail.
fn while_writing(site: &Site, check: fn(&Site) -> Result<()>) -> Result<()> {
    let bootstrap = site.cluster.bootstrap();
    let has_ended = AtomicBool::new(false);
    let write = || {
        let mut wire = Wire::connect(bootstrap)?;
        let records = batch(4, 1_000, 0);
        wait_until("the check has ended", 4 * TIMEOUT, || {
            for partition in HOT {
                wire.produce_anywhere(TOPIC, i32::try_from(partition)?, &records)?;
            }
            Ok(has_ended.load(Ordering::Relaxed))
        })
    };
    std::thread::scope(|scope| {
        let writer = scope.spawn(write);
        let checked = check(site);
        has_ended.store(true, Ordering::Relaxed);
        writer.join().map_err(|_| anyhow!("the writer has panicked"))?.and(checked)
    })
}
