//! What operators do to brokers and topics while records go through the bucket.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use strandline_client::LATEST;
use strandline_harness::batch::batch_at;
use strandline_harness::carriers::{Route, URL};
use strandline_harness::cluster::NODES;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::{Body, Wire, api};

use super::bucket::Fault;
use super::load::Retries;
use super::site::{Site, TIMEOUT, TOPIC, set_path};
use crate::suites::model::now;

pub(super) fn restarts_and_transfers(dir: &Path) -> Result<()> {
    let mut site = Site::start(dir)?;
    let [first, second, follower] = NODES;
    site.elect([first, second, first])?;
    let changes = site.isr_changes()?;
    site.under_load(Retries::Never, |site, load| {
        site.wait_for_only(Route::Store, load)?;
        site.cluster.kill(follower)?;
        load.wait_for_progress()?;
        site.cluster.start_again(follower)?;
        site.cluster.wait_for_sync()?;
        site.wait_for_only(Route::Store, load)
    })
    .context("a follower is killed")?;
    ensure!(site.isr_changes()? > changes, "the log does not show that the follower has rejoined");

    for fault in [None, Some(Fault::Silent)] {
        site.under_load(Retries::ForNewLeader, |site, load| {
            site.elect(NODES)?;
            site.wait_for_only(Route::Store, load)?;
            site.bucket.set_fault(fault);
            site.cluster.stop_one(first)?;
            load.wait_for_progress()?;
            site.cluster.start_again(first)?;
            site.cluster.wait_for_sync()
        })
        .with_context(|| format!("a leader is restarted, and the bucket's fault is {fault:?}"))?;
    }
    site.bucket.set_fault(None);
    site.compare_copies()?;
    site.cluster.stop()
}

pub(super) fn switches_and_acks(dir: &Path) -> Result<()> {
    let mut site = Site::start_direct(dir, &[])?;
    site.undisturbed(|site, load| {
        let sent = || anyhow::Ok(Route::Any.bytes(&site.cluster.metrics()?));
        ensure!(sent()? == 0.0, "the default path is not direct");
        for _ in 0..3 {
            set_path(&site.cluster, TOPIC, "store")?;
            site.wait_for_only(Route::Store, load)?;
            set_path(&site.cluster, TOPIC, "direct")?;
            wait_until("all records go directly", TIMEOUT, || {
                let before = sent()?;
                load.wait_for_progress()?;
                Ok(sent()? == before)
            })?;
        }
        // These follow each other while records are still on the former path.
        let mut paths = ["direct", "store"].into_iter().cycle().take(20);
        paths.try_for_each(|path| set_path(&site.cluster, TOPIC, path))?;
        site.wait_for_only(Route::Store, load)
    })?;
    site.compare_copies()?;
    acks_from_the_leader(&site)?;
    site.cluster.stop()
}

/// A record that is acknowledged with `acks=1` is already below the high watermark.
fn acks_from_the_leader(site: &Site) -> Result<()> {
    let leader = Wire::connect(site.cluster.bootstrap())?.placements(TOPIC)?[0].leader;
    let mut wire = Wire::connect(&site.cluster.address(leader)?)?;
    let acks = 1;
    for seed in 0..10 {
        let before = wire.list_offset(TOPIC, 0, LATEST)?;
        let head = Body::new().i16(-1).i16(acks).i32(30_000).i32(1).string(TOPIC).i32(1).i32(0);
        wire.call(api::PRODUCE, 7, &head.bytes(&batch_at(now(), 1, 100, seed)))?;
        let after = wire.list_offset(TOPIC, 0, LATEST)?;
        ensure!(after == before + 1, "acks=1 was answered before offset {before} was replicated");
    }
    Ok(())
}

/// One broker lacks the bucket, or has another one. It leads and follows, and the others save what they can.
pub(super) fn different_settings(dir: &Path) -> Result<()> {
    let mut site = Site::start(dir)?;
    let odd = NODES[2];
    let elsewhere = dir.join("elsewhere");
    std::fs::create_dir(&elsewhere)?;
    for url in [None, Some(format!("file://{}", elsewhere.display()))] {
        site.cluster.stop_one(odd)?;
        match &url {
            Some(url) => site.cluster.set(odd, URL, url)?,
            None => site.cluster.unset(odd, URL)?,
        }
        site.cluster.start_again(odd)?;
        site.under_load(Retries::ForNewLeader, |site, _| site.elect(NODES))?;
        site.undisturbed(|site, load| {
            site.wait_for_finding(true)?;
            load.wait_for_progress()?;
            Route::Store.wait_for_more(&site.cluster)
        })
        .with_context(|| format!("{URL} of broker {odd} is {url:?}"))?;
    }
    site.cluster.stop()
}
