//! The topic is created on a broker that is alone, and the cluster then grows and shrinks.

use std::path::Path;

use anyhow::{Result, ensure};

use super::OFFSETS_TOPIC;
use crate::suites::tenants::site::{OPERATOR, Site, Store, eventually};

pub(super) fn run(dir: &Path) -> Result<()> {
    let settings = [("offsets.topic.enable", "true"), ("default.replication.factor", "1")];
    let mut site = Site::start(dir, 1, Store::Directory, &settings)?;
    wait_for_replicas(&site, 1)?;
    site.grow_to(3)?;
    wait_for_replicas(&site, 3)?;
    for broker in 1..=3 {
        eventually(|| site.admin(OPERATOR, &format!("cluster can-stop {broker}"))?.output())?;
    }
    site.admin(OPERATOR, "cluster drain 3")?.output()?;
    wait_for_replicas(&site, 2)?;
    let erase = site.admin(OPERATOR, &format!("topic delete {OFFSETS_TOPIC} --erase --yes"))?;
    let said = erase.finish()?.succeeded()?.all();
    ensure!(said.contains("Restart the monitors"), "{said}");
    site.check_logs(&[])
}

fn wait_for_replicas(site: &Site, count: usize) -> Result<()> {
    eventually(|| {
        let session = site.kafka(OPERATOR)?;
        let topics = session.block_on(session.client().metadata(Some(&[OFFSETS_TOPIC])))?.topics;
        let partitions = topics.iter().flat_map(|topic| &topic.partitions);
        let sizes =
            Vec::from_iter(partitions.map(|it| [it.replica_nodes.len(), it.isr_nodes.len()]));
        ensure!(sizes == [[count; 2]; 50], "replicas, and those in sync: {sizes:?}");
        Ok(())
    })
}
