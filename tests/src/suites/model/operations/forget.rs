//! Overwrites keys, runs `topic forget`, and searches all files for what it says is gone.

use anyhow::{Context as _, Result, ensure};
use rand::rngs::SmallRng;
use rand::seq::IteratorRandom as _;
use serde_json::Value;

use super::produce::write_some;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::Mismatch;
use crate::suites::model::world::{World, configs, persist};
use crate::suites::tenants::search;

pub(super) const OPERATION: Operation =
    Operation { name: "forget", role: Role::Optional, needs: Needs::Store, after: None, run };

/// The records that are searched for.
const SAMPLES: usize = 24;

/// With a longer retention, the history does not wait for restore points to expire.
const RETENTION_MAX_MS: i64 = 60_000;

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some((name, _)) = world.pick_topic(random, |topic| !topic.is_linked) else {
        return Ok(Done::NotApplicable);
    };
    world.configure(&name, &configs(&[("cleanup.policy", "compact")]))?;
    write_some(world, random, &name)?;
    write_some(world, random, &name)?;
    let topic = world.topic(&name)?;
    let ids = topic.logs.iter().flat_map(|log| log.replaced_ids()).choose_multiple(random, SAMPLES);
    if !world.cluster.is_whole() {
        let ended = world.cluster.admin(&format!("topic forget {name}"))?.finish()?;
        ensure!(!ended.is_success(), "it succeeded while a broker is down: {}", ended.all());
    }
    world.heal()?;
    let is_only_point = |holders: &[Value]| holders.iter().all(|it| it["until_ms"].is_i64());
    let mut holders = forget(world, &name, "")?;
    if is_only_point(&holders) && world.cluster.retention_ms <= RETENTION_MAX_MS {
        holders = forget(world, &name, " --wait")?;
    }
    world.note(format_args!("forget {name}: {} samples, held by {holders:?}", ids.len()));
    // Restore points keep nothing on the disks.
    let disks =
        world.cluster.nodes.iter().map(|node| &node.dir).filter(|_| is_only_point(&holders));
    for dir in disks.chain(holders.is_empty().then_some(&world.cluster.store)) {
        if let Some(file) = search(dir, &ids)?.first() {
            let detail = format!("{} has one of {ids:?}", file.display());
            return Err(Mismatch::wrong("replaced records are left", detail).into());
        }
    }
    world.compare()?;
    Ok(Done::Yes)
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
