//! `link cutover`. When it exits with status 0, the records, and the offsets and configs of groups,
//! must be here.

use anyhow::{Context, Result};
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::commit::commit;
use super::link::{ALL_GROUPS, LINK, create_link, decide, follow_source, links, status_of};
use super::produce::write_some;
use super::transact::draw_outcome;
use super::{Done, Needs, Operation, Role};
use crate::shared::group_configs;
use crate::suites::model::reference::{Mismatch, Topic};
use crate::suites::model::world::{World, persist};

pub(super) const OPERATION: Operation = Operation {
    name: "cutover",
    role: Role::Optional,
    needs: Needs::Everything,
    after: Some("link"),
    run,
};

const CONFIG: &str = "consumer.session.timeout.ms";
const VALUE: &str = "54321";

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let linked = world.reference().topics.iter().find(|(_, topic)| topic.is_linked);
    let Some(name) = linked.map(|(name, _)| name.clone()) else {
        return Ok(Done::NotApplicable);
    };
    let source = world.source.as_mut().context("no source")?;
    decide(source, draw_outcome(random))?;
    follow_source(world)?;
    // A restore may have brought back the link without groups. The second command must keep them.
    create_link(world, &ALL_GROUPS)?;
    create_link(world, &[])?;
    let source = world.source.as_mut().context("no source")?;
    if random.random_bool(0.5) {
        commit(&source.address, random, &name, &mut source.topic)?;
    }
    source.register_schema()?;
    let reader = source.reader();
    persist(|| group_configs::set(&source.address.plain, &reader, CONFIG, VALUE))?;
    expect_config(&source.address.plain, &reader)?;
    let offsets = source.topic.offsets.clone();
    // A command that is repeated after it lost its answer finds nothing to do.
    persist(|| {
        let done = world.cluster.admin(&format!("link cutover {name}"))?.output();
        if done.is_err() && status_of(world, &name)?.is_none() { Ok(()) } else { done.map(drop) }
    })?;
    let topic = Topic { is_linked: false, offsets, ..world.topic(&name)? };
    world.put_topic(&name, topic)?;
    delete_link(world)?;
    expect_config(&world.cluster.address().plain, &reader)?;
    persist(|| {
        world.source.iter().try_for_each(|source| source.check_schemas(world.cluster.any()))
    })?;
    world.compare()?;
    // Readers cannot tell whether a topic is linked, so a restore must not have to guess.
    world.snapshot()?;
    write_some(world, random, &name)?;
    Ok(Done::Yes)
}

fn expect_config(bootstrap: &str, group: &str) -> Result<()> {
    persist(|| {
        let found = group_configs::get(bootstrap, group, CONFIG)?;
        Ok(Mismatch::unless_equal("another config", group, &VALUE, &found.as_str())?)
    })
}

pub(super) fn delete_link(world: &World) -> Result<()> {
    persist(|| {
        let done = world.cluster.admin(&format!("link delete {LINK}"))?.output();
        if done.is_err() && links(world)?.is_empty() { Ok(()) } else { done.map(drop) }
    })
}
