//! An upgrade leaves nothing that the former release would misread, or could not change.

use anyhow::{Result, ensure};
use serde_json::json;
use strandline_harness::batch::json_batch;
use strandline_harness::broker::BrokerOptions;
use strandline_harness::http::metric_sum;
use strandline_harness::wire::Wire;

use super::{EVENTS, FOREVER, PACKED};
use crate::suite::Run;
use crate::suites::admin::Api;
use crate::suites::tenants::eventually;

pub(super) fn check(run: &mut Run) -> Result<()> {
    let [store, aside] = ["store", "store-aside"].map(|name| run.dir().join(name));
    let options = BrokerOptions::new(run.dir().join("level-7")).tier(store.display().to_string());
    let mut broker = options.set("metadata.initial.level", 7).start()?;
    let (api, mut wire) = (Api::new(broker.admin()), Wire::connect(broker.bootstrap())?);
    wire.create_topic("events", 1, &[FOREVER])?;
    let off = json!({ "packing.enable": "false" });
    for (line, body) in [
        ("PATCH /v1/topics/events/configs", json!({ "configs": off })),
        ("POST /v1/topics", json!({ "name": "other", "configs": off })),
    ] {
        let answer = api.send(line, &body.to_string())?;
        ensure!(answer.status >= 400 && answer.body.contains("--finalize"), "{line}: {answer:?}");
    }
    let removal = json!({ "configs": { "packing.enable": null, "retention.ms": "-1" } });
    api.expect(204, "PATCH /v1/topics/events/configs", &removal)?;
    api.command("restore-point create")?.output()?;
    let mut packs = |seed| {
        wire.produce_anywhere("events", 0, &json_batch(EVENTS, seed))?;
        anyhow::Ok(metric_sum(&broker.metrics()?, PACKED, &[]) > 0.0)
    };
    // With a file in its place, every request to the store fails.
    std::fs::rename(&store, &aside)?;
    std::fs::write(&store, "")?;
    let said = api.command("cluster upgrade --finalize")?.output()?;
    ensure!(said.contains("wait for the next restore point"), "{said}");
    ensure!(!packs(0)?, "a batch is packed before the first restore point of its level");
    std::fs::remove_file(&store)?;
    std::fs::rename(&aside, &store)?;
    eventually(|| api.command("restore-point create")?.output())?;
    ensure!(
        api.get("/v1/cluster/level")?["awaits_restore_point"] == false,
        "the formats still wait"
    );
    ensure!(packs(1)?, "a batch is not packed after that restore point");
    broker.stop()
}
