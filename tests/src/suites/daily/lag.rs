//! The lag of groups in `group describe`, the admin API and `/metrics`.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_client::{Client, ClientOptions, GroupConsumer};
use strandline_harness::broker::Broker;
use strandline_harness::http::metric_sum;
use strandline_harness::wire::Wire;

use super::shell::Shell;
use crate::suites::admin::Api;
use crate::suites::model::now;
use crate::suites::tenants::eventually;

const HOUR_MS: i64 = 3_600_000;

pub(super) fn run(dir: &Path) -> Result<()> {
    let (shell, mut broker) = Shell::with_broker(dir)?;
    shell.run("topic create orders --partitions 2")?;
    let record = json!({ "partition": 0, "timestamp": now() - HOUR_MS, "value": "old" });
    shell.produce("orders --input json", &format!("{record}\n").repeat(100))?;
    shell.produce("orders --partition 1", &"new\n".repeat(30))?;

    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let member = runtime.block_on(async {
        let client = Client::connect(broker.bootstrap(), ClientOptions::default()).await?;
        GroupConsumer::join(Arc::new(client), "fresh", &["orders".to_owned()]).await
    })?;
    let fresh = shell.json("group describe fresh")?["offsets"].take();
    let row = |at: usize| json!([fresh[at]["committed"], fresh[at]["lag"]]);
    ensure!([row(0), row(1)] == [json!([null, 100]), json!([null, 30])], "no commit yet: {fresh}");
    let behind = fresh[0]["lag_seconds"].as_i64().context("no lag in time")?;
    ensure!((3_600..4_000).contains(&behind), "{fresh}");
    // The admin API has samples that are up to a second old.
    eventually(|| {
        (reported(&broker, "fresh")? == 130).then_some(()).context("the admin API differs")
    })?;
    runtime.block_on(member.leave())?;

    shell.run("group reset idle --topic orders --to 10 --execute")?;
    expect(&shell, &broker, 110).context("without members")?;
    Wire::connect(broker.bootstrap())?.delete_records("orders", 0, 60)?;
    expect(&shell, &broker, 60).context("after records were deleted")?;
    let explained = shell.json("group explain idle")?;
    let causes = json!([explained["findings"][0]["cause"], explained["findings"][1]["cause"]]);
    ensure!(causes == json!(["no-consumer", "deleted-records"]), "{explained}");
    shell.run("topic empty orders")?;
    shell.expect("consume orders", "")?;
    expect(&shell, &broker, 0).context("of an emptied topic")?;
    broker.stop()
}

fn reported(broker: &Broker, group: &str) -> Result<Value> {
    let lags = Api::new(broker.admin()).get(&format!("/v1/group-lags?group={group}"))?;
    Ok(lags["items"][0]["lag"].clone())
}

fn expect(shell: &Shell, broker: &Broker, lag: u32) -> Result<()> {
    let described = shell.json("group describe idle")?;
    let offsets = described["offsets"].as_array().context("no offsets")?;
    let sum: Option<u64> = offsets.iter().map(|of| of["lag"].as_u64()).sum();
    ensure!(sum == Some(lag.into()), "{described}");
    eventually(|| {
        let (reported, metrics) = (reported(broker, "idle")?, broker.metrics()?);
        let line = format!("strandline_group_lag{{group=\"idle\"}} {lag}");
        let has_metric = metrics.lines().any(|of| of.trim_end_matches(".0") == line);
        let metric = metric_sum(&metrics, "strandline_group_lag", &[]);
        ensure!(reported == lag && has_metric, "{reported} and {metric} instead of {lag}");
        Ok(())
    })
}
