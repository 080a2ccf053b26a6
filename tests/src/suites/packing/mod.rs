//! `packing`: leaders pack uncompressed batches, and consumers get exactly what was produced.

mod sizes;
mod tenants;

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, RandomState};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use serde_json::{Value, json};
use strandline_harness::batch::{TIMESTAMP, batch, content_hash, json_batch};
use strandline_harness::broker::Broker;
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::http::metric_sum;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::{Body, Wire, api, batches};
use strandline_protocol::ErrorCode;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::{BatchHeader, BatchIter, RecordBatch, RecordBatchBuilder};

use crate::shared::parts::run_parts;
use crate::suite::{Class, Run, Suite, When};
use crate::suites::admin::Api;

pub(crate) const SUITE: Suite = Suite {
    name: "packing",
    about: "packed batches: configs, limits on size, links, tenants, the store and compaction",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 150,
    needs: &[],
    inputs: &[],
    run,
};

const TIMEOUT: Duration = Duration::from_secs(120);

const PACKED: &str = "strandline_packed_batches_total";
const UNPACKED: &str = "strandline_unpacked_batches_total";
const BYTES_OUT: &str = "strandline_topic_out_bytes_total";

/// Events in a batch of about 18 kB.
const EVENTS: usize = 200;

const FOREVER: (&str, &str) = ("retention.ms", "-1");

struct Site {
    cluster: Cluster,
    api: Api,
}

fn run(run: &mut Run) -> Result<()> {
    run_parts(
        run,
        &[
            ("cluster", cluster),
            ("retention", sizes::retention),
            ("objects", sizes::objects),
            ("memory", sizes::memory),
            ("tenants", tenants::new_cluster),
        ],
    )
}

fn cluster(run: &mut Run) -> Result<()> {
    let settings = [("log.cleaner.backoff.ms", "200")];
    let cluster = Cluster::start(&run.dir().join("cluster"), &settings)?;
    let api = Api::new(cluster.admin_address(NODES[0])?);
    let mut site = Site { cluster, api };
    run.check("all kinds of topics are packed", all_kinds(&site));
    run.check("configs turn it off and on", configs(&site));
    run.check("a producer cannot send a packed batch", forgery(&site));
    run.check("readers with zstd get the packed frames", readers_with_zstd(&site));
    run.check("each batch of a request gets its own result", mixed_request(&site));
    run.check("every copy serves the originals within the limits", copies(&mut site));
    run.check("compaction is enabled later", compaction(&site));
    run.check("clean stop", site.cluster.stop());
    Ok(())
}

impl Site {
    fn wire(&self) -> Result<Wire> {
        Wire::connect(self.cluster.bootstrap())
    }

    fn create(&self, topic: &str, configs: &[(&str, &str)]) -> Result<()> {
        let configs = [&[FOREVER], configs].concat();
        self.wire()?.create_topic_on(topic, &NODES, &configs)
    }

    fn configure(&self, topic: &str, configs: &Value) -> Result<()> {
        let line = format!("PATCH /v1/topics/{topic}/configs");
        self.api.expect(204, &line, &json!({ "configs": configs })).map(drop)
    }

    fn count(&self, counter: &str) -> Result<f64> {
        Ok(metric_sum(&self.cluster.metrics()?, counter, &[]))
    }

    /// Writes a batch, checks that it is read back unchanged, and returns whether it was packed.
    fn packs(&self, topic: &str, sent: &[u8]) -> Result<bool> {
        let (mut wire, before) = (self.wire()?, self.count(PACKED)?);
        let offset = wire.produce_anywhere(topic, 0, sent)?;
        let read = wire.fetch(topic, 0, offset, 1)?.records;
        ensure!(content_hash(&read) == content_hash(sent), "{topic} has another batch at {offset}");
        Ok(self.count(PACKED)? > before)
    }

    /// Waits until the leader has applied a change.
    fn wait_until_packs(&self, topic: &str, expected: bool) -> Result<()> {
        let mut rounds = 0..;
        wait_until(&format!("packing in {topic} is {expected}"), TIMEOUT, || {
            Ok(self.packs(topic, &keyed_batch(rounds.next().unwrap_or(0))?)? == expected)
        })
    }

    /// All batches of a topic, by fetches of at most `max_bytes`.
    fn read(&self, topic: &str, max_bytes: i32) -> Result<Vec<Bytes>> {
        let (mut wire, mut read, mut offset) = (self.wire()?, Vec::new(), 0);
        wait_until(&format!("{topic} is read"), TIMEOUT, || {
            let fetched = wire.fetch(topic, 0, offset, max_bytes)?;
            ensure!(fetched.error == 0, "error {} at offset {offset}", fetched.error);
            let bytes = fetched.records.len();
            let fits = bytes <= usize::try_from(max_bytes)? || batches(&fetched.records).len() == 1;
            ensure!(fits, "a fetch of {max_bytes} bytes at offset {offset} got {bytes}");
            for batch in BatchIter::new(fetched.records.into()) {
                let batch = batch?;
                batch.verify_crc()?;
                ensure!(!batch.is_packed(), "a consumer got a packed batch at offset {offset}");
                offset = batch.header().end_offset();
                read.push(batch.into_bytes());
            }
            Ok(offset == fetched.high_watermark)
        })?;
        Ok(read)
    }
}

/// Records with values of their own. Half of their keys are the same in every round.
fn keyed_batch(round: usize) -> Result<Bytes> {
    let mut builder = RecordBatchBuilder::default();
    for number in 0..EVENTS {
        let key = if number % 2 == 0 { format!("{number}") } else { format!("{round}-{number}") };
        let account = RandomState::new().hash_one(number);
        let value = format!(r#"{{"type":"a change of an account","account":"{account:x}"}}"#);
        builder.append(TIMESTAMP, Some(key.as_bytes()), Some(value.as_bytes()), &[])?;
    }
    Ok(builder.build()?)
}

fn all_kinds(site: &Site) -> Result<()> {
    for (topic, config) in [
        ("plain", ("cleanup.policy", "delete")),
        ("limited", ("retention.bytes", "1000000000")),
        ("compacted", ("cleanup.policy", "compact")),
    ] {
        site.create(topic, &[config])?;
        site.wait_until_packs(topic, true)?;
    }
    Ok(())
}

fn configs(site: &Site) -> Result<()> {
    site.create("configs", &[])?;
    site.wait_until_packs("configs", true)?;
    for packs in [false, true] {
        site.configure("configs", &json!({ "packing.enable": packs.to_string() }))?;
        site.wait_until_packs("configs", packs)?;
    }
    ensure!(!site.packs("configs", &json_batch(10, 0))?, "a small batch is packed");
    ensure!(!site.packs("configs", &batch(20, 1_000, 0))?, "random bytes are packed");
    Ok(())
}

fn forgery(site: &Site) -> Result<()> {
    site.create("forgery", &[])?;
    site.wait_until_packs("forgery", true)?;
    let forged = RecordBatch::parse(&json_batch(EVENTS, 0))?.pack(usize::MAX).context("packing")?;
    let mut leader = Wire::connect(&site.cluster.address(NODES[0])?)?;
    let (error, _) = leader.produce("forgery", 0, forged.bytes())?;
    ensure!(error == ErrorCode::UnsupportedCompressionType.code(), "the answer is {error}");
    Ok(())
}

fn readers_with_zstd(site: &Site) -> Result<()> {
    site.create("zstd", &[])?;
    site.wait_until_packs("zstd", true)?;
    // More than the cache of originals holds.
    let (mut wire, sent) = (site.wire()?, json_batch(8_000, 0));
    let first = wire.produce_anywhere("zstd", 0, &sent)?;
    (1..80).try_for_each(|_| wire.produce_anywhere("zstd", 0, &sent).map(drop))?;
    let command = |words: &str| {
        Broker::command_line()?
            .args(words.split(' '))
            .args(["-b", site.cluster.bootstrap()])
            .output()
    };
    let (unpacked, out) = (site.count(UNPACKED)?, site.count(BYTES_OUT)?);
    let printed = command(&format!("consume zstd --from-offset {first}"))?;
    ensure!(printed.lines().count() == 80 * 8_000, "{} lines", printed.lines().count());
    ensure!(site.count(UNPACKED)? == unpacked, "the broker has unpacked batches for `consume`");
    let counted = site.count(BYTES_OUT)? - out;
    ensure!(counted >= 80.0 * sent.len() as f64, "only {counted} bytes count as traffic");

    site.read("zstd", 1 << 20)?;
    ensure!(site.count(UNPACKED)? > unpacked, "the cache had all originals");

    site.create("zstd-copy", &[])?;
    command(&format!("replay zstd --from {first} --to {} --into zstd-copy", first + 8_000))?;
    let copied = site.read("zstd-copy", 1 << 20)?;
    let codec = BatchHeader::parse(&copied[0])?.attributes.codec()?;
    ensure!(codec == Codec::None, "`replay --into` has changed the codec");

    let mut leader = Wire::connect(&site.cluster.address(NODES[0])?)?;
    let mut bytes_of_version_11 = || anyhow::Ok(leader.fetch_in_rack("zstd", 0, "")?.2);
    ensure!(bytes_of_version_11()? > sent.len(), "any consumer gets zstd");
    site.configure("zstd", &json!({ "compression.type": "zstd" }))?;
    wait_until("the topic sends zstd", TIMEOUT, || {
        Ok((1..sent.len() / 2).contains(&bytes_of_version_11()?))
    })?;
    let with_version_4 = wire.fetch("zstd", 0, first, 1)?.records;
    ensure!(content_hash(&with_version_4) == content_hash(&sent), "an old consumer gets zstd");
    Ok(())
}

fn mixed_request(site: &Site) -> Result<()> {
    let mut damaged = json_batch(EVENTS, 2).to_vec();
    *damaged.last_mut().context("no bytes")? ^= 1;
    let sent = [
        (json_batch(3, 0).to_vec(), ErrorCode::None),
        (json_batch(EVENTS, 1).to_vec(), ErrorCode::None),
        (damaged, ErrorCode::CorruptMessage),
        (batch(20, 1_000, 3).to_vec(), ErrorCode::None),
        (json_batch(8_000, 4).to_vec(), ErrorCode::None),
        (json_batch(3, 5).to_vec(), ErrorCode::None),
    ];
    let mut leader = Wire::connect(&site.cluster.address(NODES[0])?)?;
    leader.create_topic_at("mixed", &[[NODES[0]]; 6], &[("retention.ms", "-1")])?;
    let mut request = Body::new().i16(-1).i16(-1).i32(30_000).i32(1).string("mixed").i32(6);
    for (partition, (batch, _)) in (0..).zip(&sent) {
        wait_until("the broker leads the partition", TIMEOUT, || {
            Ok(leader.fetch("mixed", partition, 0, 1)?.error == 0)
        })?;
        request = request.i32(partition).bytes(batch);
    }
    let packed_before = site.count(PACKED)?;
    let mut answer = leader.call(api::PRODUCE, 3, &request)?;
    ensure!((answer.i32()?, &*answer.string()?, answer.i32()?) == (1, "mixed", 6));
    for (batch, expected) in &sent {
        let partition = answer.i32()?;
        let error = answer.i16()?;
        let _offset_and_time = (answer.i64()?, answer.i64()?);
        ensure!(error == expected.code(), "partition {partition} has the error {error}");
        if error == 0 {
            let read = leader.fetch("mixed", partition, 0, 1)?.records;
            ensure!(content_hash(&read) == content_hash(batch), "partition {partition} differs");
        }
    }
    let packed = site.count(PACKED)? - packed_before;
    ensure!(packed == 2.0, "{packed} batches are packed");
    Ok(())
}

fn copies(site: &mut Site) -> Result<()> {
    site.create("copies", &[])?;
    let sizes = [EVENTS, EVENTS, 3, EVENTS, 8_000].into_iter().cycle();
    let sent: Vec<_> = sizes.zip(0..20).map(|(events, seed)| json_batch(events, seed)).collect();
    let (mut wire, packed_before) = (site.wire()?, site.count(PACKED)?);
    sent.iter().try_for_each(|batch| wire.produce_anywhere("copies", 0, batch).map(drop))?;
    let packed = site.count(PACKED)? - packed_before;
    ensure!(packed == 16.0, "{packed} batches are packed");
    let unpacked = unpackings_of_readers(site, &sent)?;
    ensure!(unpacked == 0.0, "readers that follow the leader caused {unpacked} unpackings");
    for is_offloaded in [false, true] {
        if is_offloaded {
            site.api.expect(200, "POST /v1/topics/copies/offload", &Value::Null)?;
        }
        site.cluster.stop_one(NODES[0])?;
        site.cluster.start_again(NODES[0])?;
        let unpacked = unpackings_of_readers(site, &sent)?;
        ensure!(unpacked == packed, "three readers of {packed} batches unpacked {unpacked}");
    }
    Ok(())
}

/// Compares what three readers get with `sent`, and returns how many batches were unpacked for them.
fn unpackings_of_readers(site: &Site, sent: &[Bytes]) -> Result<f64> {
    let hashes = |all: &[Bytes]| all.iter().map(|batch| content_hash(batch)).collect::<Vec<_>>();
    let before = site.count(UNPACKED)?;
    for max_bytes in [1, 40_000, 1 << 20] {
        let read = site.read("copies", max_bytes)?;
        ensure!(hashes(&read) == hashes(sent), "other batches with fetches of {max_bytes} bytes");
    }
    Ok(site.count(UNPACKED)? - before)
}

fn compaction(site: &Site) -> Result<()> {
    const ROUNDS: usize = 10;
    site.create("later", &[("segment.ms", "1000"), ("min.cleanable.dirty.ratio", "0.01")])?;
    let mut expected = BTreeMap::new();
    for round in 0..ROUNDS {
        let sent = keyed_batch(round)?;
        ensure!(site.packs("later", &sent)?, "a batch is not packed");
        expected.extend(entries(&[sent])?);
    }
    site.configure("later", &json!({ "cleanup.policy": "compact" }))?;
    wait_until("only the last record of each key is left", TIMEOUT, || {
        let found = entries(&site.read("later", 10_000)?)?;
        let count = found.len();
        ensure!(found.into_iter().collect::<BTreeMap<_, _>>() == expected, "the values differ");
        Ok(count == expected.len())
    })
}

/// The keys and values of batches, in their order.
fn entries(batches: &[Bytes]) -> Result<Vec<(Vec<u8>, Vec<u8>)>> {
    let mut entries = Vec::new();
    for batch in batches {
        for record in &RecordBatch::parse(batch)?.records(usize::MAX)? {
            let record = record?;
            let [key, value] = [record.key, record.value].map(|it| it.unwrap_or_default().to_vec());
            entries.push((key, value));
        }
    }
    Ok(entries)
}
