//! Where the path is refused.

use std::path::Path;

use anyhow::{Result, ensure};
use strandline_harness::carriers::URL;
use strandline_harness::cluster::NODES;

use super::site::{PREFIX, Site, TIMEOUT};

pub(super) fn settings(dir: &Path) -> Result<()> {
    let tier = dir.join("tier").display().to_string();
    let mut site = Site::start_direct(dir, &[("tier.url", &tier)])?;
    let node = NODES[2];
    site.cluster.stop_one(node)?;
    for (name, wrong, right) in [
        (URL, &*format!("{tier}/replication"), &*site.bucket.url(PREFIX)),
        ("replica.lag.time.max.ms", "4999", "5000"),
    ] {
        site.cluster.set(node, name, wrong)?;
        let finished = site.cluster.start_command(node).timeout(TIMEOUT).finish()?;
        let has_failed = finished.status.is_some_and(|status| !status.success());
        let said = finished.all();
        ensure!(has_failed && said.contains(name), "with {name}={wrong}, the broker said: {said}");
        site.cluster.set(node, name, right)?;
    }
    site.cluster.start_again(node)?;
    site.cluster.stop()
}
