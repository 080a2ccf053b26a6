//! `leader.zones` and its default.

use std::path::Path;

use anyhow::Result;
use strandline_harness::cluster::NODES;
use strandline_harness::wait::wait_until;

use super::site::{Site, TIMEOUT, TOPIC};
use crate::suites::restore::fails;

pub(super) fn run(dir: &Path) -> Result<()> {
    let mut site =
        Site::start(dir, &[("balancer.enable", "true"), ("default.leader.zones", "typo,b")])?;
    for (node, zone) in NODES.into_iter().zip(["a", "b", "c"]) {
        site.restart(node, &[("broker.rack", zone)])?;
    }
    site.cluster.wait_for_live(NODES.len())?;
    site.client(&format!("topic create {TOPIC} --partitions 6 --set retention.ms=-1"))?.output()?;
    let alter =
        |zones: &str| site.client(&format!("topic alter {TOPIC} --set leader.zones={zones}"));
    wait_for_leaders(&site, 2)?;
    site.wait_for_report("unknown_zone")?;
    fails(alter("c,d")?, "the zones are a, b, c")?;
    fails(site.client("topic create other --set leader.zones=d")?, "the zones are a, b, c")?;

    alter("c,a")?.output()?;
    site.write(10, 1_000)?;
    wait_for_leaders(&site, 3)?;
    site.cluster.kill(3)?;
    wait_for_leaders(&site, 1)?;
    site.write(10, 1_000)?;
    site.cluster.start_again(3)?;
    wait_for_leaders(&site, 3)?;
    site.client(&format!("topic alter {TOPIC} --set leader.zones=a"))?.output()?;
    wait_for_leaders(&site, 1)?;
    site.read_all()?;
    site.wait_until_healthy()?;
    site.cluster.stop()
}

fn wait_for_leaders(site: &Site, node: i32) -> Result<()> {
    wait_until(&format!("broker {node} leads all partitions"), TIMEOUT, || {
        let placements = site.wire()?.placements(TOPIC).unwrap_or_default();
        Ok(!placements.is_empty() && placements.iter().all(|it| it.leader == node))
    })
}
