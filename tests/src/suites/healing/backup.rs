//! The backup continues during faults of single brokers, or says that it does not.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use strandline_harness::broker::BrokerOptions;
use strandline_harness::cluster::NODES;
use strandline_harness::network::Network;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;

use super::site::{FOREVER, Site, TIMEOUT, TOPIC, wait_for_health};
use crate::suites::admin::Api;

/// The blocked broker leads a partition, so the point needs its answer.
pub(super) fn point_with_a_blocked_port(dir: &Path) -> Result<()> {
    let mut site = Site::start(dir, &[])?;
    site.wire()?.create_topic_at(TOPIC, &[[NODES[2]]], &[FOREVER])?;
    site.write(5, 10)?;
    let network = Network::of(&site.cluster)?;
    network.block_replication(NODES[2])?;
    site.api()?.command("tier snapshot")?.output()?;
    ensure!(!site.objects(".tail")?.is_empty(), "the records are not in the store");
    network.heal()?;
    site.cluster.stop()
}

/// Brokers that join wait for two sessions before they claim the store.
pub(super) fn offload_on_a_new_cluster(dir: &Path) -> Result<()> {
    let mut site = Site::start(dir, &[("broker.session.timeout.ms", "15000")])?;
    site.create(&[])?;
    site.write(5, 10)?;
    site.api()?.command(&format!("tier offload {TOPIC}"))?.output()?;
    site.read_all()?;
    site.cluster.stop()
}

pub(super) fn recovery_point_without_a_leader(dir: &Path) -> Result<()> {
    let mut site = Site::start(dir, &[])?;
    site.wire()?.create_topic_at(TOPIC, &[[NODES[2]]], &[FOREVER])?;
    site.write(5, 10)?;
    site.cluster.kill(NODES[2])?;
    site.cluster.wait_for_live(2)?;
    let api = site.api()?;
    ensure_unknown(&api)?;
    let page = api.command("cluster status")?.output()?;
    ensure!(page.contains("recovery    unknown"), "{page}");
    site.cluster.start_again(NODES[2])?;
    wait_for_health(&api, |health| health["recovery_point_seconds"] == 0)?;
    site.cluster.allow("restore point").stop()
}

/// The record has a timestamp of 1970, and the store is unavailable after the restart.
pub(super) fn recovery_point_after_a_restart(dir: &Path) -> Result<()> {
    let store = dir.join("store");
    let options = BrokerOptions::new(dir.join("broker")).tier(store.to_string_lossy());
    let mut broker = options.allow_warnings().start()?;
    let mut wire = Wire::connect(broker.bootstrap())?;
    wire.create_topic(TOPIC, 1, &[FOREVER])?;
    Api::new(broker.admin()).command("tier snapshot")?.output()?;
    let mut batch = RecordBatchBuilder::new(Codec::None);
    batch.append(1_000, None, Some(b"old"), &[])?;
    wire.produce_anywhere(TOPIC, 0, &batch.build()?)?;
    let health = Api::new(broker.admin()).get("/v1/health")?;
    let age = health["recovery_point_seconds"].as_u64().context("no recovery point")?;
    ensure!(age < 3 * 3_600, "{health}");
    broker.kill()?;
    let owner = std::fs::read(store.join("owner"))?;
    std::fs::write(store.join("owner"), "unreadable")?;
    broker.start_again()?;
    let api = Api::new(broker.admin());
    let health = wait_for_health(&api, |health| health["is_healthy"] == false)?;
    let mut findings = health["findings"].as_array().into_iter().flatten();
    ensure!(findings.all(|it| it["subject"] != "behind"), "{health}");
    ensure_unknown(&api)?;
    std::fs::write(store.join("owner"), owner)?;
    wait_until("the store has the record", TIMEOUT, || {
        Ok(api.get("/v1/health")?["recovery_point_seconds"] == 0)
    })?;
    broker.kill()
}

fn ensure_unknown(api: &Api) -> Result<()> {
    let health = api.get("/v1/health")?;
    let is_unknown = health["is_recovery_point_unknown"] == true;
    ensure!(is_unknown && health["recovery_point_seconds"].is_null(), "{health}");
    Ok(())
}
