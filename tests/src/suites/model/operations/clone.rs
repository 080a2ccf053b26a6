//! `topic clone`, of a topic as it is now or as it was at a restore point.

use anyhow::{Context as _, Result};
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{CONTEXT_CONFIG, Reference, TENANT, qualified, split};
use crate::suites::model::world::{World, now, persist, pick};

pub(super) const OPERATION: Operation = Operation {
    name: "clone",
    role: Role::Optional,
    needs: Needs::Store,
    after: Some("snapshot"),
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let points = world.timeline.points().filter(|(time, _)| !is_too_old(world, *time));
    let (at, state) = match pick(random, points).filter(|_| random.random_bool(0.7)) {
        Some((time, state)) => (Some(time), state),
        None => (None, world.reference()),
    };
    let tiered = state.topics.iter().filter(|(_, topic)| topic.is_tiered());
    let Some((source, _)) = pick(random, tiered) else {
        return Ok(Done::NotApplicable);
    };
    let Some(name) = world.pick_free_name(random, split(source).0) else {
        return Ok(Done::NotApplicable);
    };
    let (source, state) = (source.clone(), state.clone());
    let is_made = clone_topic(world, &source, &name, (at, &state))?;
    Ok(if is_made { Done::Yes } else { Done::NotApplicable })
}

/// Clones `source` as it is in `state`, which the cluster had at a time or has now. Returns false
/// if that state has become too old.
pub(super) fn clone_topic(
    world: &mut World,
    source: &str,
    name: &str,
    (at, state): (Option<i64>, &Reference),
) -> Result<bool> {
    let option = at.map(|time| format!(" --at {time}")).unwrap_or_default();
    let words = format!("topic clone {source} {}{option}", split(name).1);
    let topic = state.topics.get(source).context("no topic")?;
    if !create_from_store(world, &words, name, at)? {
        return Ok(false);
    }
    if topic.config(CONTEXT_CONFIG).is_empty() {
        world.timeline.change().clone_subject(&state.subjects, source, name);
    }
    let clone = topic.copy(world.next_number());
    world.put_topic(name, clone)?;
    Ok(true)
}

/// The product refuses states that expire soon.
pub(super) fn is_too_old(world: &World, time: i64) -> bool {
    now() - time > world.cluster.retention_ms / 2
}

/// Runs a command that creates the topic `name` from its state at a time. Returns false if that
/// state has become too old.
pub(super) fn create_from_store(
    world: &mut World,
    words: &str,
    name: &str,
    at: Option<i64>,
) -> Result<bool> {
    let as_tenant = world.is_tenants_turn(name);
    world.note(format_args!("{words}, as its tenant: {as_tenant}"));
    let command = || match as_tenant {
        true => world.as_tenant(world.cluster.admin(&words.replace(&qualified(TENANT, ""), ""))?),
        false => world.cluster.admin(words),
    };
    persist(|| {
        let Err(error) = command()?.output() else {
            return Ok(true);
        };
        world.note(format_args!("{error:#}"));
        // The command may have lost only its answer.
        let (session, name) = world.cluster.address().owner_of(name)?;
        if session.topics()?.contains_key(name) {
            return Ok(true);
        }
        if at.is_some_and(|time| is_too_old(world, time)) { Ok(false) } else { Err(error) }
    })
}
