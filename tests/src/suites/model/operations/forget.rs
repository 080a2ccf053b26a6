//! Overwrites keys, deletes one with `topic forget`, and searches all files for what it says is gone.
//!
//! Some values are below the log start by then, and some are shared with a clone.

use anyhow::{Context as _, Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use rand::seq::IteratorRandom as _;
use serde_json::Value;

use super::clone::clone_topic;
use super::delete_records::delete_each;
use super::produce::write_some;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Mismatch, Outcome, Record, Topic, split};
use crate::suites::model::world::{Producer, World, configs, now, persist};
use crate::suites::tenants::search;

pub(super) const OPERATION: Operation =
    Operation { name: "forget", role: Role::Optional, needs: Needs::Store, after: None, run };

/// The records that are searched for, besides those of [`PERSON`].
const SAMPLES: usize = 24;

/// With a longer retention, the history does not wait for restore points to expire.
const RETENTION_MAX_MS: i64 = 60_000;

/// The 32-bit key that is forgotten. Its bytes are valid UTF-8, as the reference needs them.
const PERSON: i32 = 1027;

/// Another person, whose key has the bytes of the text `1027`.
const OTHER: i32 = i32::from_be_bytes(*b"1027");

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let is_lasting = |topic: &Topic| !topic.is_expiring();
    let Some((name, _)) = world.pick_topic(random, is_lasting) else {
        return Ok(Done::NotApplicable);
    };
    let mut ids = fill(world, random, &name)?;
    let topic = world.topic(&name)?;
    ids.extend(topic.logs.iter().flat_map(|log| log.replaced_ids()).sample(random, SAMPLES));
    if !world.cluster.is_whole() {
        let ended = world.cluster.admin(&format!("topic forget {name}"))?.finish()?;
        ensure!(!ended.is_success(), "it succeeded while a broker is down: {}", ended.all());
    }
    world.heal()?;
    let clone = add_clone(world, random, &name)?;
    let flags = if clone.is_some() { " --except-clones" } else { "" };
    let names: Vec<String> = clone.into_iter().chain([name]).collect();
    names.iter().try_for_each(|name| delete_person(world, name))?;

    let forget_all = |wait: &str| {
        let all = names.iter().map(|name| forget(world, name, &format!("{flags}{wait}")));
        anyhow::Ok(all.collect::<Result<Vec<_>>>()?.concat())
    };
    let is_only_point = |holders: &[Value]| holders.iter().all(|it| it["until_ms"].is_i64());
    if names.len() > 1 {
        // The objects that they share are needed until both are compacted.
        forget_all("")?;
    }
    let mut holders = forget_all("")?;
    if is_only_point(&holders) && world.cluster.retention_ms <= RETENTION_MAX_MS {
        holders = forget_all(" --wait")?;
    }
    world.note(format_args!("forget {names:?}: {} samples, held by {holders:?}", ids.len()));
    // Restore points keep nothing on the disks.
    let disks =
        world.cluster.nodes.iter().map(|node| &node.dir).filter(|_| is_only_point(&holders));
    for dir in disks.chain(holders.is_empty().then_some(&world.cluster.store)) {
        if let Some(file) = search(dir, &ids)?.first() {
            let detail = format!("{} has one of {ids:?}", file.display());
            return Err(Mismatch::wrong("replaced records are left", detail).into());
        }
    }
    // The reference has only the tombstones of that person, so this finds any other change.
    world.compare()?;
    Ok(Done::Yes)
}

fn key_of(person: i32) -> String {
    String::from_utf8_lossy(&person.to_be_bytes()).into_owned()
}

/// Writes to a topic, and may delete its oldest records. Returns the ids of the person's records.
fn fill(world: &mut World, random: &mut SmallRng, name: &str) -> Result<Vec<String>> {
    let deletes = random.random_bool(0.5);
    let policy = if deletes { "compact,delete" } else { "compact" };
    // The reference learns of the tombstones by reading them.
    let changes = [("cleanup.policy", policy), ("delete.retention.ms", "86400000")];
    world.configure(name, &configs(&changes))?;
    write_some(world, random, name)?;
    let mut ids = write_people(world, random, name)?;
    write_some(world, random, name)?;
    if deletes {
        let topic = world.topic(name)?;
        delete_each(world, name, &topic, |log| random.random_range(log.start..=log.end()))?;
    }
    ids.extend(write_people(world, random, name)?);
    Ok(ids)
}

/// Writes both people to every partition. Returns the ids of the records of [`PERSON`].
fn write_people(world: &mut World, random: &mut SmallRng, name: &str) -> Result<Vec<String>> {
    let (mut producer, mut ids) = (Producer::plain(split(name).0), Vec::new());
    for partition in (0..).take(world.topic(name)?.logs.len()) {
        let records = [PERSON, OTHER].map(|person| {
            let id = format!("{:016x}", random.random::<u64>());
            Record { key: key_of(person), value: Some(id.clone()), timestamp: now(), id }
        });
        ids.push(records[0].id.clone());
        let batch = producer.batch((name, partition), records.into(), random)?;
        world.write(&producer, &batch)?;
    }
    Ok(ids)
}

/// Sometimes clones a topic that has no other copy, which `--except-clones` would leave out too.
fn add_clone(world: &mut World, random: &mut SmallRng, source: &str) -> Result<Option<String>> {
    let (topic, state) = (world.topic(source)?, world.reference().clone());
    let is_alone = state.topics.values().filter(|it| it.family == topic.family).count() == 1;
    let is_wanted = is_alone && topic.is_tiered() && random.random_bool(0.5);
    let name = world.pick_free_name(random, split(source).0).filter(|_| is_wanted);
    let Some(name) = name else { return Ok(None) };
    Ok(clone_topic(world, source, &name, (None, &state))?.then_some(name))
}

/// Lets the topic's owner write the tombstones, and adds them to the reference.
fn delete_person(world: &mut World, name: &str) -> Result<()> {
    let run = |flags: &str| {
        let words = format!("topic forget {} --key {PERSON}{flags}", split(name).1);
        world.note(format_args!("{words}, for {name}"));
        world.client_of(name, &words)?.args(["--admin", &world.cluster.any().admin()]).finish()
    };
    persist(|| run(" --key-encoding int32 --dry-run")?.succeeded())?;
    let refused = run("")?;
    let names_other = refused.stderr.contains(&OTHER.to_string());
    ensure!(!refused.is_success() && names_other, "{}", refused.all());
    // It fails while something holds the values, and for a tenant.
    let said = run(" --key-encoding int32")?.all();
    for (log, index) in world.topic(name)?.logs.iter().zip(0_usize..) {
        let partition = i32::try_from(index)?;
        let seen = persist(|| {
            let (session, local) = world.cluster.address().owner_of(name)?;
            session.read_log(local, partition)
        })?;
        let written = seen.uncommitted.records.into_iter().rfind(|(offset, record)| {
            *offset >= log.end() && record.key == key_of(PERSON) && record.value.is_none()
        });
        let (offset, tombstone) =
            written.with_context(|| format!("{name}-{partition} has no tombstone: {said}"))?;
        let topic = world.timeline.change().topics.get_mut(name).context("no topic")?;
        topic.logs[index].append(offset, &[tombstone], Outcome::Plain)?;
    }
    Ok(())
}

/// Returns what holds the values.
fn forget(world: &World, name: &str, flags: &str) -> Result<Vec<Value>> {
    let (ended, result) = persist(|| {
        let ended =
            world.cluster.admin(&format!("topic forget {name} -o json{flags}"))?.finish()?;
        let result: Value = serde_json::from_str(&ended.stdout).with_context(|| ended.all())?;
        Ok((ended, result))
    })?;
    let holders = result["holders"].as_array().with_context(|| ended.all())?;
    ensure!(ended.is_success() == holders.is_empty(), "{}", ended.all());
    Ok(holders.clone())
}
