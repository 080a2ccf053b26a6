//! Links a topic of Apache Kafka, or writes more to it there: plain records, and transactions that
//! are committed, aborted or left open. The first link of a history begins without groups.

use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::{Context, Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use serde_json::Value;
use strandline_client::LATEST;
use strandline_harness::broker::BrokerOptions;
use strandline_harness::http;

use super::transact::{PRODUCERS, draw_outcome};
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{CONTEXT_CONFIG, Mismatch, Outcome, Topic};
use crate::suites::model::world::{
    CONTEXT, Producer, Source, World, configs, draw_records, persist, pick_partition,
};

pub(super) const OPERATION: Operation =
    Operation { name: "link", role: Role::Optional, needs: Needs::Store, after: Some("link"), run };

pub(super) const LINK: &str = "old";

pub(super) const ALL_GROUPS: [&str; 2] = ["--groups", "*"];

/// The number of the source's transactional producer in the reference.
const PRODUCER: usize = PRODUCERS;

/// Makes the names of topics unique in the Kafka that all histories share.
static TOPICS: AtomicU32 = AtomicU32::new(0);

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let is_new = world.source.is_none();
    let mut source = match world.source.take() {
        Some(source) => source,
        None => create_source(world, random)?,
    };
    let linked = world.reference().topics.get(&source.name).map(|topic| topic.is_linked);
    if linked != Some(false) {
        write_to_source(&mut source, random)?;
    }
    if is_new {
        add_reader(&mut source, random)?;
    }
    world.source = Some(source);
    match linked {
        Some(false) => return Ok(Done::NotApplicable),
        Some(true) => follow_source(world)?,
        None => {
            if is_new {
                create_link(world, &[])?;
                follow_source(world)?;
                expect_full_comparison(world)?;
                expect_refusal(world)?;
            }
            create_link(world, &ALL_GROUPS)?;
            follow_source(world)?;
            // Readers cannot tell whether a topic is linked, so a restore must not have to guess.
            world.snapshot()?;
        }
    }
    Ok(Done::Yes)
}

/// Creates the link, or changes it.
pub(super) fn create_link(world: &World, options: &[&str]) -> Result<()> {
    let Source { name, address, registry, .. } = world.source.as_ref().context("no source")?;
    let words = format!(
        "link create {LINK} --from {} --topics {name} --schema-registry http://{}/registry \
         --schema-context {CONTEXT}",
        address.plain,
        registry.admin()
    );
    persist(|| world.cluster.admin(&words)?.args(options).output().map(drop))
}

/// Gives the source a group with unread records, which may follow an open transaction.
fn add_reader(source: &mut Source, random: &mut SmallRng) -> Result<()> {
    let mut producer = Producer::idempotent(&source.address, "")?;
    let batch = producer.batch((&source.name, 0), draw_records(random), random)?;
    producer.write(&source.address, &batch, &mut source.topic.logs[0])?;
    persist(|| source.address.commit(&source.name, &(source.reader(), 0), &(0, String::new())))
}

/// A full verification that finds no difference must have compared all records.
fn expect_full_comparison(world: &World) -> Result<()> {
    let Source { name, topic, .. } = world.source.as_ref().context("no source")?;
    let found = persist(|| world.cluster.json(&format!("link verify {name} --full")))?;
    let wanted: usize = topic.logs.iter().map(|log| log.lasting_records()).sum();
    if found["records"].as_u64() < Some(wanted as u64) {
        let detail = format!("{name} has {wanted} records: {found}");
        return Err(Mismatch::wrong("a full verification leaves records out", detail).into());
    }
    Ok(())
}

/// A link without groups must not begin a cutover after which the reader would skip records.
fn expect_refusal(world: &World) -> Result<()> {
    let source = world.source.as_ref().context("no source")?;
    persist(|| {
        let words = format!("link cutover {} --output json", source.name);
        let finished = world.cluster.admin(&words)?.finish()?;
        if finished.is_success() {
            return Err(Mismatch::wrong("a cutover forgets a group", finished.all()).into());
        }
        let result: Value = serde_json::from_str(&finished.stdout).context(finished.all())?;
        ensure!(result["refused"][0]["name"] == source.reader(), "{}", finished.all());
        Ok(())
    })
}

/// Ends the open transaction of the source, if there is one.
pub(super) fn decide(source: &mut Source, outcome: Outcome) -> Result<()> {
    if let Some(producer) = source.transaction.take() {
        producer.end(&source.address, outcome)?;
        source.topic.decide(PRODUCER, outcome);
    }
    Ok(())
}

/// Waits until the copy has all that the source has, which it must as soon as it shows no lag.
pub(super) fn follow_source(world: &mut World) -> Result<()> {
    let history = world.next_number();
    let Source { name, topic: source, .. } = world.source.as_ref().context("no source")?;
    let mut topic = world.topic(name).unwrap_or_else(|_| {
        let mut topic = Topic { history, replicas: 3, is_linked: true, ..source.clone() };
        topic.is_original = false;
        topic.configure(&configs(&[("remote.storage.enable", "true"), (CONTEXT_CONFIG, CONTEXT)]));
        topic
    });
    topic.logs.clone_from(&source.logs);
    let name = name.clone();
    world.note(format_args!("{name} follows its source"));
    world.put_topic(&name, topic.clone())?;
    persist(|| {
        let status = status_of(world, &name)?.context("the link does not list the topic")?;
        ensure!(status["lag"] == 0, "the status is {status}");
        let session = world.cluster.address().open(None)?;
        for (log, partition) in topic.logs.iter().zip(0..) {
            let end = session.offset(&name, partition, LATEST)?;
            if end < log.end() {
                let detail = format!("{name}-{partition} ends at {end}, not {}", log.end());
                return Err(Mismatch::wrong("a lag of 0 is not true", detail).into());
            }
        }
        world.source.iter().try_for_each(|source| source.check_schemas(world.cluster.any()))
    })?;
    world.compare()
}

/// What `link status` shows, without the second that it takes to measure rates.
pub(super) fn links(world: &World) -> Result<Vec<Value>> {
    http::list(&world.cluster.any().admin(), "/v1/links")
}

pub(super) fn status_of(world: &World, name: &str) -> Result<Option<Value>> {
    let links = links(world)?;
    let mut topics = links.iter().filter_map(|link| link["topics"].as_array()).flatten();
    Ok(topics.find(|topic| topic["topic"] == name).cloned())
}

fn create_source(world: &World, random: &mut SmallRng) -> Result<Source> {
    let name = format!("old-{}", TOPICS.fetch_add(1, Ordering::Relaxed));
    let all = configs(&[
        ("retention.ms", "-1"),
        ("cleanup.policy", if random.random_bool(0.5) { "compact" } else { "delete" }),
        ("min.cleanable.dirty.ratio", "0.01"),
    ]);
    let (address, topic) = (
        world.kafka.clone().context("Apache Kafka is not running")?,
        Topic::new(0, random.random_range(1..=2), 1, all),
    );
    persist(|| address.create_topic(&name, &topic))?;
    let registry =
        BrokerOptions::new(world.dir.join("source-registry")).allow_warnings().start()?;
    Ok(Source { address, name, topic, transaction: None, registry, schemas: Vec::new() })
}

fn write_to_source(source: &mut Source, random: &mut SmallRng) -> Result<()> {
    source.register_schema()?;
    for _ in 0..random.random_range(2..=4) {
        decide(source, draw_outcome(random))?;
        let is_transactional = random.random_bool(0.7);
        let mut producer = match is_transactional {
            true => Producer::transactional(&source.address, "", &source.name, PRODUCER)?,
            false => Producer::idempotent(&source.address, "")?,
        };
        for _ in 0..random.random_range(1..=3) {
            let (partition, index) = pick_partition(random, &source.topic);
            let batch = producer.batch((&source.name, partition), draw_records(random), random)?;
            producer.write(&source.address, &batch, &mut source.topic.logs[index])?;
        }
        source.transaction = is_transactional.then_some(producer);
    }
    if random.random_bool(0.6) {
        decide(source, draw_outcome(random))?;
    }
    Ok(())
}
