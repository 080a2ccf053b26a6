//! Work and space that a single broker must not waste.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use strandline_harness::batch::batch;
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::latency::LatencyProxy;
use strandline_harness::minio::Minio;
use strandline_harness::process::Process;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;

use super::site::{FOREVER, TIMEOUT, TOPIC};
use crate::shared::common::{files, remove_objects};
use crate::suites::admin::Api;

pub(super) fn cache_size(dir: &Path) -> Result<()> {
    let mut broker = BrokerOptions::new(dir).set("tier.cache.size", "256MiB").start()?;
    let mut wire = Wire::connect(broker.bootstrap())?;
    wire.create_topic(TOPIC, 1, &[FOREVER])?;
    wire.produce_anywhere(TOPIC, 0, &batch(2, 10, 0))?;
    Api::new(broker.admin()).command(&format!("tier offload {TOPIC}"))?.output()?;
    let cache_bytes = || -> Result<u64> {
        files(&dir.join("chunk-cache"))?.iter().map(|path| Ok(path.metadata()?.len())).sum()
    };
    for (size, bytes_max) in [("64MiB", 64 << 20), ("0", 0)] {
        // The first read from the store creates the files.
        wait_until("the cache has files to free", TIMEOUT, || {
            Wire::connect(broker.bootstrap())?.fetch(TOPIC, 0, 0, 1)?;
            Ok(cache_bytes()? > bytes_max)
        })?;
        broker.stop()?;
        broker.start_again_with(|options| options.set("tier.cache.size", size))?;
        ensure!(cache_bytes()? <= bytes_max, "a cache of {size} takes {} bytes", cache_bytes()?);
    }
    broker.stop()
}

/// A broker whose store is behind a proxy.
fn distant(dir: &Path, settings: &[(&str, &str)]) -> Result<(Minio, LatencyProxy, Broker)> {
    let minio = Minio::start(&dir.join("minio"))?;
    let address = minio.endpoint().replace("http://", "");
    let proxy = LatencyProxy::start(address.parse()?)?;
    let url = minio.tier("healing", "tier").replace(&address, &proxy.address().to_string());
    let options = BrokerOptions::new(dir.join("broker")).tier(url).allow_warnings().with_minio();
    let broker = settings.iter().fold(options, |it, (name, value)| it.set(name, value)).start()?;
    Ok((minio, proxy, broker))
}

/// They can be undeleted, and need no tail for that.
pub(super) fn deleted_topics(dir: &Path) -> Result<()> {
    let mut broker =
        BrokerOptions::new(dir.join("broker")).tier(dir.join("store").to_string_lossy()).start()?;
    let (mut wire, api) = (Wire::connect(broker.bootstrap())?, Api::new(broker.admin()));
    wire.create_topic(TOPIC, 1, &[FOREVER])?;
    wire.create_topic("short", 1, &[FOREVER])?;
    for seed in 0..3 {
        [TOPIC, "short"]
            .iter()
            .try_for_each(|topic| wire.produce_anywhere(topic, 0, &batch(2, 10, seed)).map(drop))?;
        api.command("tier snapshot")?.output()?;
    }
    api.expect(204, "DELETE /v1/topics/short", &Value::Null)?;
    api.command(&format!("tier offload {TOPIC}"))?.output()?;
    api.command("tier snapshot")?.output()?;
    let mut tails = files(&dir.join("store"))?;
    tails.retain(|path| path.extension().is_some_and(|it| it == "tail"));
    ensure!(tails.len() >= 3, "{tails:?}");
    remove_objects(tails)?;
    api.command("topic undelete short")?.output()?;
    let end = wire.list_offset("short", 0, -1)?;
    ensure!(end == 6, "the topic is back up to {end}");
    broker.stop()
}

pub(super) fn interrupted_verification(dir: &Path) -> Result<()> {
    const OBJECTS: u64 = 150;
    let (minio, proxy, mut broker) = distant(dir, &[])?;
    let mut wire = Wire::connect(broker.bootstrap())?;
    wire.create_topic(TOPIC, 1, &[FOREVER, ("segment.ms", "1")])?;
    for seed in 0..OBJECTS {
        std::thread::sleep(std::time::Duration::from_millis(3));
        wire.produce_anywhere(TOPIC, 0, &batch(1, 10, seed))?;
    }
    Api::new(broker.admin()).command(&format!("tier offload {TOPIC}"))?.output()?;
    let verify =
        |broker: &Broker| Api::new(broker.admin()).command(&format!("tier verify {TOPIC}"));
    proxy.set_delay_ms(200);
    let _first = Process::start("the verification", verify(&broker)?)?;
    let cursor = broker.data().join("scrub/verification");
    wait_until("a third is verified", TIMEOUT, || {
        let text = std::fs::read_to_string(&cursor).unwrap_or_default();
        Ok(text.split(' ').nth(3).and_then(|offset| offset.parse().ok()) > Some(OBJECTS / 3))
    })?;
    broker.kill()?;
    proxy.set_delay_ms(0);
    broker.start_again()?;
    // An object that is not read again cannot fail the verification.
    let first = minio.objects("healing")?.into_iter().find(|key| key.ends_with(".segment"));
    minio.request("DELETE", &format!("healing/{}", first.context("no object")?), &[], "")?;
    verify(&broker)?.output().context("it did not continue")?;
    ensure!(
        !verify(&broker)?.finish()?.is_success(),
        "the next one did not start from the beginning"
    );
    broker.kill()
}
