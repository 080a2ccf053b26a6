//! Commands that reach only some brokers or partitions.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::cluster::Cluster;

use super::shell::Shell;
use crate::suites::tenants::eventually;

pub(super) fn run(dir: &Path) -> Result<()> {
    let mut cluster = Cluster::start(&dir.join("cluster"), &[])?;
    let shell = Shell::new(dir, &cluster.address(1)?, cluster.admin_address(1)?)?;
    shell.run("cluster config --broker 2 --set log.retention.ms=1h")?;
    eventually(|| {
        let said = shell.run("cluster config --set log.retention.ms=60d")?;
        ensure!(said.contains("until you unset it: 2."), "{said}");
        Ok(())
    })?;

    shell.run("topic create single -p 3 -r 1 -c remote.storage.enable=false")?;
    (0..3).try_for_each(|at| shell.produce(&format!("single -p {at}"), "kept\n"))?;
    shell.run("group reset shop --topic single --to 0 --execute")?;
    cluster.kill(3)?;
    let describe = shell.command("group describe shop -o json")?;
    let described = std::thread::scope(|scope| {
        let described = scope.spawn(|| describe.finish());
        shell.refuses("topic empty single", "nothing of single was deleted")?;
        described.join().ok().context("it has panicked")?
    })?;
    let offsets =
        serde_json::from_str::<Value>(&described.stdout).with_context(|| described.all())?;
    let known = (0..3).filter(|at| offsets["offsets"][at]["lag"] == 1).count();
    ensure!(!described.is_success() && (1..3).contains(&known), "{described:?}");
    let added = shell.json("cluster add 2")?;
    ensure!(added["brokers_down"] == json!([3]), "{added}");
    cluster.start_again(3)?;
    eventually(|| shell.expect("consume single", &"kept\n".repeat(3)))
}
