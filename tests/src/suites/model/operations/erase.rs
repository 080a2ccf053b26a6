//! Erases a topic with its clones, possibly while a broker is down. Once the erasure is said to be
//! completed, no file may have its records, and no restore may ever bring them back.

use anyhow::{Context, Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use serde_json::{Value, json};

use super::transact::decide_all;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Erased, Mismatch};
use crate::suites::model::world::{World, persist, pick};
use crate::suites::tenants::search;

pub(super) const OPERATION: Operation = Operation {
    name: "erase",
    role: Role::Optional,
    needs: Needs::Store,
    after: Some("create"),
    run,
};

/// The records that are searched for.
const SAMPLES: usize = 12;

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    // The erasure of a copy spares its source, and that of a name covers the deleted topics of that
    // name for as long as the cluster remembers them.
    let candidates = world.reference().topics.iter().filter(|(name, topic)| {
        let mut namesakes = world.timeline.all_topics().filter(|(other, _)| other == name);
        topic.is_original
            && namesakes.all(|(_, other)| other.family == topic.family)
            && world.timeline.keeps_tiered_topic(Erased::Family(topic.family))
    });
    let Some((name, topic)) = pick(random, candidates) else {
        return Ok(Done::NotApplicable);
    };
    let (name, erased) = (name.clone(), Erased::Family(topic.family));
    let topics = world.reference().topics.iter();
    let clones = topics.filter(|(other, topic)| **other != name && erased.covers(other, topic));
    let clones: Vec<&String> = clones.map(|(name, _)| name).collect();
    world.note(format_args!("erase {name} with {clones:?}"));
    let line = format!("POST /v1/topics/{}/erase", name.replace('/', "%2F"));
    let body = json!({ "clones": clones });
    let erasure = persist(|| world.operator()?.expect(202, &line, &body))?;
    complete(world, random, &erasure, erased)?;
    Ok(Done::Yes)
}

/// Waits for an erasure that has begun, and checks it.
pub(super) fn complete(
    world: &mut World,
    random: &mut SmallRng,
    erasure: &Value,
    erased: Erased,
) -> Result<()> {
    let topics = world.timeline.all_topics().filter(|(name, topic)| erased.covers(name, topic));
    let mut ids: Vec<String> =
        topics.flat_map(|(_, topic)| &topic.logs).flat_map(|log| log.ids()).cloned().collect();
    ids.sort();
    ids.dedup();
    ids.truncate(SAMPLES);
    world.timeline.erase(erased);
    let path = format!("/v1/erasures/{}", erasure["id"].as_str().context("no id")?);
    if !world.cluster.is_whole() {
        let found = persist(|| world.operator()?.get(&path))?;
        ensure!(found["state"] != "completed", "completed while a broker is down: {found}");
    }
    if random.random_bool(0.3) {
        world.note("kill all brokers during the erasure");
        world.cluster.kill_all()?;
    }
    world.heal()?;
    persist(|| {
        let found = world.operator()?.get(&path)?;
        ensure!(found["state"] == "completed", "the erasure is {found}");
        Ok(())
    })?;
    let dirs = world.cluster.nodes.iter().map(|node| &node.dir).chain([&world.cluster.store]);
    for dir in dirs {
        if let Some(file) = search(dir, &ids)?.first() {
            let detail = format!("{} has one of {ids:?}", file.display());
            return Err(Mismatch::wrong("erased records are left", detail).into());
        }
    }
    if random.random_bool(0.5) {
        decide_all(world, random)?;
    }
    world.compare()
}
