//! The topics of tenants: storage counts stored bytes, traffic original ones, and no upgrade changes that.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use strandline_harness::batch::json_batch;
use strandline_harness::broker::BrokerOptions;
use strandline_harness::http::metric_sum;
use strandline_harness::wire::Wire;

use super::sizes::rows_with_schemas;
use super::{EVENTS, FOREVER, PACKED};
use crate::suite::Run;
use crate::suites::tenants::site::strandline;
use crate::suites::tenants::{OPERATOR, Site, Store, eventually};

const ADMIN: &str = "acme/admin";

/// They have 1.8 MB.
const BATCHES: u64 = 100;

fn start(run: &Run) -> Result<Site> {
    let settings =
        [("tenant.usage.interval", "200"), ("tenant.link.allowed.addresses", "127.0.0.1")];
    let site = Site::start(&run.dir().join("tenants"), 1, Store::Directory, &settings)?;
    site.create_tenant("acme", Some("medium"))?;
    let topic = json!({ "name": "events", "partitions": 1, "configs": { "retention.ms": "-1" } });
    site.api(ADMIN).expect(201, "POST /v1/topics", &topic)?;
    Ok(site)
}

fn packed(site: &Site) -> Result<f64> {
    Ok(metric_sum(&site.api(OPERATOR).send("GET /metrics", "")?.body, PACKED, &[]))
}

pub(super) fn new_cluster(run: &mut Run) -> Result<()> {
    let site = start(run)?;
    site.admin(OPERATOR, "tenant alter acme --limit stored.bytes=1MiB")?.output()?;
    let (session, mut sent) = (site.kafka(ADMIN)?, 0);
    for seed in 0..BATCHES {
        let batch = json_batch(EVENTS, seed);
        sent += batch.len() as u64;
        session.produce("events", 0, batch).context("the limit counts original bytes")?;
    }
    ensure!(session.values("events", 0)?.len() == BATCHES as usize * EVENTS, "records are missing");
    eventually(|| {
        let usage = site.api(OPERATOR).get("/v1/tenants")?["items"][0].clone();
        let bytes = |name: &str| usage[name].as_u64().unwrap_or(0);
        ensure!(bytes("in_bytes") == sent && bytes("out_bytes") >= sent, "{sent} sent: {usage}");
        ensure!((1..sent / 3).contains(&bytes("local_bytes")), "{sent} sent: {usage}");
        Ok(())
    })?;
    let cached = || {
        let metrics = site.api(OPERATOR).send("GET /metrics", "")?.body;
        anyhow::Ok(metric_sum(&metrics, "strandline_memory_used_bytes", &[r#"pool="responses""#]))
    };
    ensure!(cached()? > 0.0, "no originals are cached");
    site.client(ADMIN, "topic delete events --erase --yes --wait")?.output()?;
    ensure!(cached()? == 0.0, "originals are cached after their erasure");
    repeated_rows(&site)?;
    import(run, &site)
}

/// The bucket would compress them better unpacked, but the tenant would pay for their full size.
fn repeated_rows(site: &Site) -> Result<()> {
    let configs = json!({ "retention.ms": "-1", "remote.storage.enable": "true" });
    let topic = json!({ "name": "rows", "partitions": 1, "configs": configs });
    site.api(ADMIN).expect(201, "POST /v1/topics", &topic)?;
    let (session, before) = (site.kafka(ADMIN)?, packed(site)?);
    for number in 0..BATCHES {
        session.produce("rows", 0, rows_with_schemas(number)?)?;
    }
    let packed = packed(site)? - before;
    ensure!(packed == BATCHES as f64, "{packed} of a tenant's {BATCHES} batches are packed");
    Ok(())
}

/// A tenant cannot see the sizes that the verification of its copy needs.
fn import(run: &Run, site: &Site) -> Result<()> {
    let mut source = BrokerOptions::new(run.dir().join("tenants-source")).start()?;
    let mut wire = Wire::connect(source.bootstrap())?;
    wire.create_topic("limited", 1, &[FOREVER, ("retention.bytes", "1000000")])?;
    wire.produce_anywhere("limited", 0, &json_batch(EVENTS, 0))?;
    let before = packed(site)?;
    let (from, admin) = (source.bootstrap(), site.admin_address(1));
    let import = strandline(&format!("import --from {from} --topics limited --admin {admin}"))?;
    import.arg("--admin-config").arg(site.properties(ADMIN)?).output()?;
    ensure!(packed(site)? > before, "the link of a tenant does not pack");
    source.stop()
}
