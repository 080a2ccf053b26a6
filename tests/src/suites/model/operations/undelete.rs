//! `topic undelete`, of a topic that an earlier step has deleted or that is deleted for it.

use std::collections::BTreeSet;

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::clone::{create_from_store, is_too_old};
use super::delete::delete;
use super::delete_records::{allows_deletion, delete_each};
use super::produce::write_some;
use super::table::{has_table, is_upsert, row_ids};
use super::transact::decide_all;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Log, Mismatch, Topic};
use crate::suites::model::world::{World, persist, pick};

pub(super) const OPERATION: Operation =
    Operation { name: "undelete", role: Role::Optional, needs: Needs::Store, after: None, run };

/// The table of the topic has rows whose records are gone.
pub(super) const OF_TABLE: Operation = Operation {
    name: "undelete-table",
    role: Role::Optional,
    needs: Needs::Everything,
    after: Some("table"),
    run: run_with_table,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    if candidates(world).is_empty()
        && let Some((name, _)) = world.pick_topic(random, Topic::is_tiered)
    {
        world.heal()?;
        delete(world, &name)?;
    }
    match pick(random, candidates(world)) {
        Some((name, deleted)) => undelete(world, random, &name, deleted),
        None => Ok(Done::NotApplicable),
    }
}

fn run_with_table(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let keeps_rows =
        |it: &Topic| has_table(it) && !is_upsert(it) && it.is_tiered() && allows_deletion(it);
    let Some((name, topic)) = world.pick_topic(random, keeps_rows) else {
        return Ok(Done::NotApplicable);
    };
    let before = persist(|| row_ids(world, &name))?;
    delete_each(world, &name, &topic, Log::end)?;
    if random.random_bool(0.5) {
        write_some(world, random, &name)?;
    }
    world.snapshot()?;
    delete(world, &name)?;
    let Some((_, deleted)) = candidates(world).into_iter().find(|(other, _)| *other == name) else {
        return Ok(Done::NotApplicable);
    };
    let done = undelete(world, random, &name, deleted)?;
    if done == Done::Yes {
        let lost = &before - &persist(|| row_ids(world, &name))?;
        Mismatch::unless_equal("an undelete removes rows", &name, &BTreeSet::new(), &lost)?;
    }
    Ok(done)
}

fn undelete(
    world: &mut World,
    random: &mut SmallRng,
    name: &str,
    (topic, time): (Topic, i64),
) -> Result<Done> {
    // The undelete would abort those that have records in its topic.
    decide_all(world, random)?;
    if !create_from_store(world, &format!("topic undelete {name}"), name, Some(time))? {
        return Ok(Done::NotApplicable);
    }
    let topic = Topic { offsets: topic.offsets.clone(), ..topic.copy(world.next_number()) };
    let reference = world.timeline.change();
    reference.deleted.remove(name);
    reference.topics.insert(name.to_owned(), topic);
    world.adopt_denial(name)?;
    world.wait_for_brokers(name)?;
    Ok(Done::Yes)
}

fn candidates(world: &World) -> Vec<(String, (Topic, i64))> {
    let deleted = world.reference().deleted.clone().into_iter();
    deleted.filter(|(name, (_, time))| world.is_free(name) && !is_too_old(world, *time)).collect()
}
