//! Where the path is refused.

use std::path::Path;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use strandline_harness::carriers::{PATH, Route, URL};
use strandline_harness::cluster::NODES;

use super::site::{PREFIX, Site, TIMEOUT, TOPIC};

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

/// Topics cannot ask for the path below level 7, and the brokers' default begins to apply with it.
pub(super) fn former_level(dir: &Path) -> Result<()> {
    let settings = [("metadata.initial.level", "6"), ("default.replication.path", "store")];
    let mut site = Site::start_direct(dir, &settings)?;
    let api = site.api(NODES[0])?;
    let alter = format!("PATCH /v1/topics/{TOPIC}/configs");
    let change = json!({ "configs": { PATH: "store" } });
    let topic = json!({ "name": "new", "configs": { PATH: "store" } });
    api.expect(400, &alter, &change)?;
    api.expect(400, "POST /v1/topics", &topic)?;
    site.undisturbed(|site, load| {
        ensure!(Route::Any.bytes(&site.cluster.metrics()?) == 0.0, "level 6 uses the bucket");
        api.expect(200, "POST /v1/cluster/level", &Value::Null)?;
        site.wait_for_only(Route::Store, load)
    })?;
    api.expect(204, &alter, &change)?;
    api.expect(201, "POST /v1/topics", &topic)?;
    site.cluster.stop()
}
