//! `link cutover`. When it exits with status 0, the records and the group offsets must be here.

use anyhow::{Context, Result};
use rand::Rng as _;
use rand::rngs::SmallRng;

use super::commit::commit;
use super::link::{LINK, decide, follow_source, links, status_of};
use super::produce::write_some;
use super::transact::draw_outcome;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::Topic;
use crate::suites::model::world::{World, persist};

pub(super) const OPERATION: Operation = Operation {
    name: "cutover",
    role: Role::Optional,
    needs: Needs::Everything,
    after: Some("link"),
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let linked = world.reference().topics.iter().find(|(_, topic)| topic.is_linked);
    let Some(name) = linked.map(|(name, _)| name.clone()) else {
        return Ok(Done::NotApplicable);
    };
    let source = world.source.as_mut().context("no source")?;
    decide(source, draw_outcome(random))?;
    follow_source(world)?;
    let source = world.source.as_mut().context("no source")?;
    if random.random_bool(0.5) {
        commit(&source.address, random, &name, &mut source.topic)?;
    }
    source.register_schema()?;
    let offsets = source.topic.offsets.clone();
    // A command that is repeated after it lost its answer finds nothing to do.
    persist(|| {
        let done = world.cluster.admin(&format!("link cutover {name}"))?.output();
        if done.is_err() && status_of(world, &name)?.is_none() { Ok(()) } else { done.map(drop) }
    })?;
    let topic = Topic { is_linked: false, offsets, ..world.topic(&name)? };
    world.put_topic(&name, topic)?;
    delete_link(world)?;
    persist(|| {
        world.source.iter().try_for_each(|source| source.check_schemas(world.cluster.any()))
    })?;
    world.compare()?;
    // Readers cannot tell whether a topic is linked, so a restore must not have to guess.
    world.snapshot()?;
    write_some(world, random, &name)?;
    Ok(Done::Yes)
}

pub(super) fn delete_link(world: &World) -> Result<()> {
    persist(|| {
        let done = world.cluster.admin(&format!("link delete {LINK}"))?.output();
        if done.is_err() && links(world)?.is_empty() { Ok(()) } else { done.map(drop) }
    })
}
