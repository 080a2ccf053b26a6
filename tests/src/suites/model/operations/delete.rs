//! Deletes a topic.

use anyhow::Result;
use rand::rngs::SmallRng;

use super::protect::has_level;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::Topic;
use crate::suites::model::world::{World, now, persist};

pub(super) const OPERATION: Operation = Operation {
    name: "delete",
    role: Role::Optional,
    needs: Needs::Store,
    after: Some("create"),
    run,
};

/// How long a deletion waits for the newest records to reach the store.
const UPLOAD_WAIT_MS: i64 = 10_000;

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some((name, _)) = world.pick_topic(random, |topic| is_dispensable(world, topic)) else {
        return Ok(Done::NotApplicable);
    };
    delete(world, &name)?;
    Ok(Done::Yes)
}

/// A cluster without a tiered topic has nothing to make a restore point of.
pub(super) fn is_dispensable(world: &World, topic: &Topic) -> bool {
    let tiered = world.reference().topics.values().filter(|topic| topic.is_tiered()).count();
    tiered > 1 || !topic.is_tiered()
}

pub(super) fn delete(world: &mut World, name: &str) -> Result<()> {
    let (topic, began) = (world.topic(name)?, now());
    let as_tenant = world.is_tenants_turn(name);
    world.note(format_args!("delete {name}, as its tenant: {as_tenant}"));
    persist(|| world.cluster.address().delete_topic(name, as_tenant))?;
    let is_stored = topic.is_tiered() && world.cluster.is_whole() && now() - began < UPLOAD_WAIT_MS;
    let mut deleted = topic.copy(topic.history);
    if has_level(world, 10) {
        deleted.offsets = topic.offsets;
    }
    let reference = world.timeline.change();
    reference.topics.remove(name);
    reference.deleted.remove(name);
    if is_stored {
        reference.deleted.insert(name.to_owned(), (deleted, began));
    }
    world.wait_for_brokers(name)
}
