//! Offloads, faults of the store, the demo, and what Kafka's clients meet in `dev`.

use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Result, ensure};
use serde_json::Value;
use strandline_harness::batch::batch_at;
use strandline_harness::broker::refuses;
use strandline_harness::http::{get_ok, metric_sum};
use strandline_harness::process::Process;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::{Body, Wire};

use super::{Dev, Laptop, TIMEOUT};
use crate::suites::model::now;

const METADATA: i16 = 3;

fn metric(admin: &str, name: &str, labels: &[&str]) -> Result<f64> {
    Ok(metric_sum(&get_ok(admin, "/metrics")?, &format!("strandline_{name}"), labels))
}

fn json(laptop: &Laptop, dev: &Dev, words: &str) -> Result<Value> {
    Ok(serde_json::from_str(&laptop.client(dev, &format!("{words} --output json")).output()?)?)
}

/// A producer writes meanwhile, so that the followers' segments end elsewhere than the leader's.
pub(super) fn cluster(laptop: &Laptop) -> Result<()> {
    let dev = Laptop::start(laptop.strandline("dev --ephemeral --free-ports --nodes 3"))?;
    laptop.client(&dev, "topic create t -p 1").output()?;
    let (mut wire, is_done) = (Wire::connect(dev.all("bootstrap"))?, AtomicBool::new(false));
    let mut write = || wire.produce_anywhere("t", 0, &batch_at(now(), 1, 10, 0));
    write()?;
    let (offloaded, last) = std::thread::scope(|scope| {
        let writing = scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                write()?;
            }
            write()
        });
        let offloaded = json(laptop, &dev, "tier offload t");
        is_done.store(true, Ordering::Relaxed);
        (offloaded, writing.join().expect("it does not panic"))
    });
    let (end, last) = (offloaded?["partitions"][0]["end"].as_i64().unwrap_or(0), last?);
    ensure!(end > 0 && wire.list_offset("t", 0, -4)? >= end, "offsets below {end} are local");
    laptop.client(&dev, "tier offload t").output()?;
    for admin in dev.all("admin").split(',') {
        let bytes = metric(admin, "topic_local_bytes", &["\"t\""])?;
        ensure!(bytes == 0.0, "the broker at {admin} has {bytes} bytes");
    }
    let read = laptop.client(&dev, "consume t --output json").output()?.lines().count();
    ensure!(i64::try_from(read)? == last + 1, "{read} records of {} were read", last + 1);
    laptop.client(&dev, "topic create kept --set tier.local.copy=true").output()?;
    refuses(laptop.client(&dev, "tier offload kept"), "tier.local.copy")?;
    refuses(laptop.client(&dev, "tier offload typo"), "no topic")?;
    dev.stop()
}

pub(super) fn faults(laptop: &Laptop) -> Result<()> {
    let dev = Laptop::start(laptop.strandline("dev --ephemeral --free-ports"))?;
    let run = |words: &str| laptop.client(&dev, words).input("old\n").output();
    // The second offload empties the cache that the read has filled.
    for words in ["topic create t", "produce t", "tier offload t", "consume t", "tier offload t"] {
        run(words)?;
    }
    run("dev fault unavailable --for 1h")?;
    let mut consumer =
        Process::start("the consumer", laptop.client(&dev, "consume t -n 1 --follow"))?;
    let failed = || metric(dev.first("admin"), "tier_request_errors_total", &["\"get\""]);
    let before = failed()?;
    wait_until("reads fail", TIMEOUT, || Ok(failed()? > before))?;
    run("produce t")?;
    refuses(laptop.client(&dev, "tier offload t"), "not offloaded")?;
    ensure!(!consumer.has_ended()?, "it has read without the store: {:?}", consumer.lines());
    run("dev fault clear")?;
    run("tier offload t")?;
    consumer.wait_for("it has the record", TIMEOUT, |line| (line == "old").then_some(()))?;
    dev.stop()?;
    let options = "--set listeners=PLAINTEXT://127.0.0.1:0 --set admin.listener=127.0.0.1:0";
    let server = format!("server --data server --set journal.prealloc=16MiB {options}");
    let server = Laptop::start(laptop.strandline(&server))?;
    refuses(laptop.client(&server, "dev fault unavailable"), "only the brokers of")?;
    server.stop()
}

/// The second start must not write the history again.
pub(super) fn demo(laptop: &Laptop) -> Result<()> {
    for _ in 0..2 {
        let dev = Laptop::start(laptop.strandline("dev --free-ports --demo"))?;
        dev.process.wait_for("its hints", TIMEOUT, |line| line.contains("Ctrl-C").then_some(()))?;
        let lines = dev.process.lines();
        let hints =
            lines.iter().filter_map(|line| line.strip_prefix("  ")?.split_once("strandline "));
        let hints: Vec<&str> = hints.map(|(_, words)| words).collect();
        let has_group = || Ok(laptop.client(&dev, "group list").output()?.contains("demo-billing"));
        wait_until("the group has joined", TIMEOUT, has_group)?;
        ensure!(hints.len() == 5, "it suggests {hints:?}");
        hints.iter().try_for_each(|words| laptop.client(&dev, words).output().map(drop))?;
        let replayed = std::fs::read_to_string(laptop.dir.join("last-week.jsonl"))?.lines().count();
        ensure!((297..=303).contains(&replayed), "a day has {replayed} orders");
        std::fs::remove_file(laptop.dir.join("last-week.jsonl"))?;
        for key in laptop
            .client(&dev, "consume demo-orders -n 10 --format %k,")
            .output()?
            .split_terminator(',')
        {
            laptop.client(&dev, &format!("consume demo-orders --key {key} --current")).output()?;
        }
        let mut wire = Wire::connect(dev.all("bootstrap"))?;
        ensure!(
            wire.list_offset("demo-orders", 0, -4)? == 3_000,
            "the history is not in the store"
        );
        let end = wire.list_offset("demo-orders", 0, -1)?;
        wait_until("orders arrive", TIMEOUT, || Ok(wire.list_offset("demo-orders", 0, -1)? > end))?;
        dev.stop()?;
    }
    Ok(())
}

pub(super) fn kafka_clients(laptop: &Laptop) -> Result<()> {
    let dev = Laptop::start(laptop.strandline("dev --ephemeral --free-ports"))?;
    let mut wire = Wire::connect(dev.all("bootstrap"))?;
    wire.call(METADATA, 1, &Body::new().i32(1).string("__consumer_offsets"))?;
    let is_hint = |line: &str| line.contains("OffsetFetch").then_some(());
    dev.process.wait_for("what to use instead", TIMEOUT, is_hint)?;
    wire.create_topic(
        "units",
        1,
        &[("table.commit.interval", "2s"), ("tier.seal.max.age", "1min")],
    )?;
    let topics = laptop.client(&dev, "topic list").output()?;
    ensure!(topics.contains("units") && !topics.contains("__consumer"), "it lists: {topics}");
    let configs = get_ok(dev.first("admin"), "/v1/topics/units/configs")?;
    ensure!(configs.contains("\"2000\"") && configs.contains("\"60000\""), "{configs}");
    dev.stop()
}
