//! What packing means for sizes: limits on size keep their records, also in the copy of a link, and
//! neither objects nor the memory of fetches grow.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use strandline_harness::batch::{TIMESTAMP, json_batch};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::http::metric_sum;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::{Wire, api, batches, fetch_body};
use strandline_protocol::record_batch::RecordBatchBuilder;

use super::{EVENTS, FOREVER, PACKED, TIMEOUT};
use crate::shared::common::{files, for_broker};
use crate::suite::Run;
use crate::suites::link::commands::Admin;

const SEGMENTS: (&str, &str) = ("segment.bytes", "1048576");

/// The batches of a topic. They have 5.4 MB, and about an eighth of that when they are packed.
const BATCHES: u64 = 300;
const OFFSETS: i64 = BATCHES as i64 * EVENTS as i64;

/// Holds all packed batches, but less than half of the originals.
const LIMIT: (&str, &str) = ("retention.bytes", "1500000");

const EARLIEST: i64 = -2;
const LATEST: i64 = -1;

fn options(run: &Run, name: &str) -> BrokerOptions {
    let options = BrokerOptions::new(run.dir().join(name)).allow_warnings();
    options.set("log.retention.check.interval.ms", 200)
}

fn command(broker: &Broker, words: &str) -> Result<String> {
    Ok(for_broker(words, broker.bootstrap(), broker.admin())?.finish()?.succeeded()?.all())
}

fn fill(broker: &Broker, topic: &str, configs: &[(&str, &str)]) -> Result<()> {
    let mut wire = Wire::connect(broker.bootstrap())?;
    wire.create_topic(topic, 1, &[&[FOREVER, SEGMENTS], configs].concat())?;
    (0..BATCHES)
        .try_for_each(|seed| wire.produce_anywhere(topic, 0, &json_batch(EVENTS, seed)).map(drop))
}

fn start_of(broker: &Broker, topic: &str) -> Result<i64> {
    Wire::connect(broker.bootstrap())?.list_offset(topic, 0, EARLIEST)
}

fn wait_for_deletion(broker: &Broker, topic: &str) -> Result<()> {
    wait_until(&format!("retention deletes from {topic}"), TIMEOUT, || {
        Ok(start_of(broker, topic)? > 0)
    })
}

/// Links all topics and groups of `source`, and waits until `topics` are copied.
fn link(source: &Broker, copy: &Broker, topics: &[&str]) -> Result<()> {
    let selected = topics.join(",");
    command(
        copy,
        &format!("link create old --from {} --topics {selected} --groups *", source.bootstrap()),
    )?;
    topics.iter().try_for_each(|topic| {
        wait_until(&format!("{topic} is copied"), TIMEOUT, || {
            Ok(Wire::connect(copy.bootstrap())?.list_offset(topic, 0, LATEST).ok() == Some(OFFSETS))
        })
    })
}

pub(super) fn retention(run: &mut Run) -> Result<()> {
    let mut source = options(run, "source").start()?;
    fill(&source, "packed", &[LIMIT])?;
    // Its deletion shows that retention has run since the other topic was filled.
    fill(&source, "full", &[LIMIT, ("packing.enable", "false")])?;
    wait_for_deletion(&source, "full")?;
    ensure!(start_of(&source, "packed")? == 0, "retention.bytes counts original bytes");
    let said = command(&source, "topic alter packed --set packing.enable=false --dry-run")?;
    ensure!(said.contains("no longer be packed"), "turning packing off says: {said}");
    command(&source, "group reset billing --topic packed --to earliest --execute")?;
    let outcome = packed_copy(run, &source);
    run.check("a link packs, and a full topic is cut over", outcome);
    let outcome = unpacked_copy(run, &source);
    run.check("a copy that has deleted what its source keeps is refused", outcome);
    let outcome = before_retention(run, &source);
    run.check("an import into a copy that will delete such records fails", outcome);
    source.stop()
}

fn packed_copy(run: &Run, source: &Broker) -> Result<()> {
    let mut copy = options(run, "packed-copy").start()?;
    link(source, &copy, &["packed", "full"])?;
    let packed = metric_sum(&copy.metrics()?, PACKED, &[]);
    ensure!(packed == BATCHES as f64, "the link has packed {packed} batches");
    command(&copy, "link cutover packed full --full")?;
    ensure!(start_of(&copy, "packed")? == 0, "the copy has deleted records");
    copy.stop()
}

fn unpacked_copy(run: &Run, source: &Broker) -> Result<()> {
    let mut copy = options(run, "unpacked-copy").set("default.packing.enable", false).start()?;
    link(source, &copy, &["packed"])?;
    wait_for_deletion(&copy, "packed")?;
    let admin = Admin(copy.admin().to_owned());
    let verified = admin.command("link verify --full --output json")?.finish()?;
    let report: Value = serde_json::from_str(&verified.stdout).context(verified.all())?;
    let found = report["differences"].as_array().context("no differences")?;
    let starts: Vec<_> = found.iter().filter(|it| it["kind"] == "starts").collect();
    let names: Vec<_> = starts.iter().map(|it| it["name"].as_str()).collect();
    ensure!(!verified.is_success() && names == [Some("billing"), None], "{report}");
    admin.fails("link cutover packed", "[starts]")?;
    admin.fails("link verify", "set default.packing.enable=true")?;
    command(&copy, "cluster config --set default.packing.enable=true")?;
    command(&copy, "topic delete packed --yes")?;
    link(source, &copy, &["packed"])?;
    admin.run("link cutover packed --full")?;
    ensure!(start_of(&copy, "packed")? == 0, "the advice has not brought the records back");
    copy.stop()
}

/// With the default interval, retention first runs after the import has ended.
fn before_retention(run: &Run, source: &Broker) -> Result<()> {
    let options = options(run, "late-copy").set("log.retention.check.interval.ms", "1h");
    let mut copy = options.set("default.packing.enable", false).start()?;
    let words = format!("import --from {} --topics packed --groups billing", source.bootstrap());
    let admin = Admin(copy.admin().to_owned());
    admin.fails(&words, "retention.bytes keeps only")?;
    admin.run(&format!("{words} --accept starts"))?;
    copy.stop()
}

/// A batch of two rows, each with a long schema that no other part of it repeats.
pub(super) fn rows_with_schemas(number: u64) -> Result<bytes::Bytes> {
    let field =
        |at: u64| format!(r#"{{"type":"int64","field":"{:x}"}}"#, at.wrapping_mul(0x9e37_79b9));
    let schema = (0..70).map(field).collect::<Vec<_>>().join(",");
    let mut builder = RecordBatchBuilder::default();
    for id in [2 * number, 2 * number + 1] {
        let row = format!(
            r#"{{"schema":[{schema}],"payload":{{"id":{id},"cents":{}}}}}"#,
            id * id % 9_973
        );
        builder.append(TIMESTAMP, None, Some(row.as_bytes()), &[])?;
    }
    Ok(builder.build()?)
}

pub(super) fn objects(run: &mut Run) -> Result<()> {
    let store = run.dir().join("objects-store");
    let mut broker = options(run, "objects").tier(store.display().to_string()).start()?;
    let mut wire = Wire::connect(broker.bootstrap())?;
    let mut write = |topic: &str, config: (&str, &str)| {
        let segments = || {
            let all = files(&store)?.into_iter();
            let segments = all.filter(|path| path.extension().is_some_and(|it| it == "segment"));
            segments.map(|path| Ok(path.metadata()?.len() as f64)).sum::<Result<f64>>()
        };
        let packed = || anyhow::Ok(metric_sum(&broker.metrics()?, PACKED, &[]));
        let before = (segments()?, packed()?);
        wire.create_topic(topic, 1, &[FOREVER, config])?;
        for number in 0..BATCHES {
            wire.produce_anywhere(topic, 0, &rows_with_schemas(number)?)?;
        }
        command(&broker, &format!("tier offload {topic}"))?;
        anyhow::Ok((segments()? - before.0, packed()? - before.1))
    };
    let (with, _) = write("with", ("packing.enable", "true"))?;
    let (without, _) = write("without", ("packing.enable", "false"))?;
    ensure!(with <= 1.25 * without, "{with} bytes with packing, and {without} without it");
    let (_, packed) = write("limited", LIMIT)?;
    ensure!(packed == BATCHES as f64, "{packed} batches are packed under a limit on size");
    broker.stop()
}

/// Consumers that do not read their responses fetch batches far above `max.message.bytes`.
pub(super) fn memory(run: &mut Run) -> Result<()> {
    const MEMORY_BYTES: u64 = 128 << 20;
    const COUNT: i64 = 20;
    let store = run.dir().join("memory-store").display().to_string();
    let mut broker = options(run, "memory").tier(store).set("memory", MEMORY_BYTES).start()?;
    let mut wire = Wire::connect(broker.bootstrap())?;
    let mut large = RecordBatchBuilder::default();
    large.append(TIMESTAMP, None, Some(&vec![0; 4_000_000]), &[])?;
    let large = large.build()?;
    let topics = [("packed", "true"), ("plain", "false")];
    for (topic, packs) in topics {
        let configs = [FOREVER, ("max.message.bytes", "4200000"), ("packing.enable", packs)];
        wire.create_topic(topic, 1, &configs)?;
        (0..COUNT).try_for_each(|_| wire.produce_anywhere(topic, 0, &large).map(drop))?;
        command(&broker, &format!("tier offload {topic}"))?;
        command(&broker, &format!("topic alter {topic} --set max.message.bytes=100000 --yes"))?;
    }
    broker.stop()?;
    broker.start_again()?;
    for (topic, _) in topics {
        let mut slow = Vec::new();
        for number in 0..100 {
            let mut wire = Wire::connect(broker.bootstrap())?;
            wire.send(api::FETCH, 4, &fetch_body(topic, 0, number % COUNT, 1 << 20))?;
            slow.push(wire);
        }
        // The first bytes of a response show that the broker has built it.
        slow.iter_mut().try_for_each(|wire| wire.receive_raw(&mut [0; 4]).map(drop))?;
        drop(slow);
        wait_until("a consumer gets a large batch", TIMEOUT, || {
            let fetched = Wire::connect(broker.bootstrap())?.fetch(topic, 0, 3, 1 << 20)?;
            Ok(batches(&fetched.records).first().is_some_and(|it| it.bytes.len() == large.len()))
        })?;
    }
    let process = broker.process();
    let peak = process.status_bytes("VmHWM")? - process.status_bytes("RssFile")?;
    run.note(format_args!("a peak of {} MiB", peak >> 20));
    ensure!(peak <= MEMORY_BYTES * 3 / 2, "a peak of {} MiB", peak >> 20);
    broker.stop()
}
