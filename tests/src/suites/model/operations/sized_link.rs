//! Links a topic with `retention.bytes` to another cluster, with packing on either side or on both.
//! If the verification finds no difference, the copy must keep all that the source has to keep.

use anyhow::{Context, Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use serde_json::Value;
use strandline_client::{EARLIEST, LATEST};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_protocol::compression::Codec;

use super::delete_records::delete_each;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Log, Mismatch, Record, Topic};
use crate::suites::model::world::{Producer, Session, World, configs, now, persist, strandline};

pub(super) const OPERATION: Operation = Operation {
    name: "sized-link",
    role: Role::Optional,
    needs: Needs::Everything,
    after: None,
    run,
};

/// `retention.bytes`, and the smallest `segment.bytes`.
const LIMIT: i64 = 1 << 20;

/// The records have three times the limit, and far less than it when they are packed.
const BATCHES: i64 = 48;
const RECORDS_PER_BATCH: i64 = 40;
const VALUE_BYTES: i64 = 1_600;

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some(name) = world.pick_free_name(random, "") else {
        return Ok(Done::NotApplicable);
    };
    let source_packs = random.random_bool(0.6);
    fill(world, random, &name, source_packs)?;
    world.configure(&name, &configs(&[("retention.bytes", &LIMIT.to_string())]))?;
    let log = world.topic(&name)?.logs.swap_remove(0);
    // A batch has a few more bytes than its values.
    let needed_from = if source_packs { 0 } else { log.end() - LIMIT / (VALUE_BYTES + 100) };
    for copy_packs in [true, false] {
        if !source_packs {
            // A link copies this config, which takes precedence over the default of its cluster.
            world.configure(&name, &configs(&[("packing.enable", &copy_packs.to_string())]))?;
        }
        world.note(format_args!("link {name}; packed here: {source_packs}, there: {copy_packs}"));
        let dir = world.dir.join(format!("copy-{}", random.random::<u32>()));
        let options = BrokerOptions::new(&dir).set("default.packing.enable", copy_packs);
        let mut copy = options.set("log.retention.check.interval.ms", 200).start()?;
        let (from, admin) = (world.cluster.address().plain, copy.admin());
        let words = format!("link create old --from {from} --topics {name} --admin {admin}");
        persist(|| strandline(&words)?.output())?;
        compare(&copy, &name, (&log, needed_from), copy_packs || !source_packs)?;
        copy.kill()?;
        std::fs::remove_dir_all(dir)?;
    }
    let start = persist(|| world.cluster.address().open(None)?.offset(&name, 0, EARLIEST))?;
    expect_start("the source", start, needed_from)?;
    world.configure(&name, &configs(&[("retention.bytes", "-1")]))?;
    // Every later comparison would read them again.
    delete_each(world, &name, &world.topic(&name)?, Log::end)?;
    Ok(Done::Yes)
}

fn fill(world: &mut World, random: &mut SmallRng, name: &str, packs: bool) -> Result<()> {
    let all = configs(&[
        ("remote.storage.enable", "true"),
        ("retention.ms", "-1"),
        ("cleanup.policy", "delete"),
        ("min.insync.replicas", "2"),
        ("segment.bytes", &LIMIT.to_string()),
        // Without a limit, a leader stops packing while it waits for its first sample.
        ("retention.bytes", &(1_000 * LIMIT).to_string()),
    ]);
    let topic = Topic::new(world.next_number(), 1, 3, all);
    persist(|| world.cluster.address().create_topic(name, &topic))?;
    world.put_topic(name, topic)?;
    if !packs {
        world.configure(name, &configs(&[("packing.enable", "false")]))?;
    }
    let mut producer = Producer::idempotent(&world.cluster.address(), "")?;
    for _ in 0..BATCHES {
        let record = |_| {
            let id = format!("{:016x}", random.random::<u64>());
            let value = Some(id.repeat(VALUE_BYTES as usize / id.len()));
            Record { key: id.clone(), value, timestamp: now(), id }
        };
        let records = (0..RECORDS_PER_BATCH).map(record).collect();
        let batch = producer.batch_with(Codec::None, (name, 0), records)?;
        world.write(&producer, &batch)?;
    }
    Ok(())
}

fn compare(
    copy: &Broker,
    name: &str,
    (log, needed_from): (&Log, i64),
    is_ordinary: bool,
) -> Result<()> {
    let session = || Session::connect(copy.bootstrap(), None);
    persist(|| {
        let end = session()?.offset(name, 0, LATEST)?;
        Ok(Mismatch::unless_equal("the copy has another end", name, &log.end(), &end)?)
    })?;
    persist(|| {
        let words = format!("link verify --full --output json --admin {}", copy.admin());
        let verified = strandline(&words)?.finish()?;
        let report: Value = serde_json::from_str(&verified.stdout).context(verified.all())?;
        if verified.is_success() && !is_ordinary {
            return Err(Mismatch::wrong("a copy that loses records passes", verified.all()).into());
        }
        let has_other_start = report["differences"][0]["kind"] == "starts";
        ensure!(if is_ordinary { verified.is_success() } else { has_other_start }, "{report}");
        Ok(())
    })?;
    let seen = persist(|| session()?.read_log(name, 0))?;
    log.compare(&seen).map_err(|mismatch| mismatch.of("the copy"))?;
    if is_ordinary {
        expect_start("a verified copy", seen.committed.start, needed_from)
    } else {
        Ok(())
    }
}

fn expect_start(subject: &str, start: i64, needed_from: i64) -> Result<()> {
    if start > needed_from {
        let detail = format!("{subject} starts at {start}, and has to keep {needed_from}");
        return Err(Mismatch::wrong("retention.bytes has deleted too much", detail).into());
    }
    Ok(())
}
