//! Writes to several partitions in a transaction. It is committed, aborted, or left open for a
//! later step to decide.

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Outcome, split};
use crate::suites::model::world::{Producer, World, draw_records, pick_partition};

pub(super) const OPERATION: Operation =
    Operation { name: "transact", role: Role::Optional, needs: Needs::Nothing, after: None, run };

/// Transactions that can be open at once.
pub(super) const PRODUCERS: usize = 2;

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let number = random.random_range(0..PRODUCERS);
    decide(world, random, number)?;
    let Some((first, _)) = world.pick_topic(random, |_| true) else {
        return Ok(Done::NotApplicable);
    };
    let (tenant, id) = (split(&first).0, format!("writer-{number}"));
    let mut producer = Producer::transactional(&world.cluster.address(), tenant, &id, number)?;
    for _ in 0..random.random_range(1..=4) {
        let other = world.pick_topic(random, |_| true).map(|(name, _)| name);
        let name = other.as_ref().filter(|name| split(name).0 == tenant).unwrap_or(&first);
        let partition = pick_partition(random, &world.topic(name)?).0;
        let batch = producer.batch((name, partition), draw_records(random), random)?;
        world.write(&producer, &batch)?;
    }
    world.transactions.insert(number, producer);
    if random.random_bool(0.5) {
        decide(world, random, number)?;
    }
    Ok(Done::Yes)
}

pub(super) fn decide_all(world: &mut World, random: &mut SmallRng) -> Result<()> {
    (0..PRODUCERS).try_for_each(|number| decide(world, random, number))
}

pub(super) fn draw_outcome(random: &mut SmallRng) -> Outcome {
    if random.random_bool(0.5) { Outcome::Committed } else { Outcome::Aborted }
}

fn decide(world: &mut World, random: &mut SmallRng, number: usize) -> Result<()> {
    if let Some(producer) = world.transactions.remove(&number) {
        let outcome = draw_outcome(random);
        world.note(format_args!("transaction {number}: {outcome:?}"));
        producer.end(&world.cluster.address(), outcome)?;
        world.timeline.change().decide(number, outcome);
    }
    Ok(())
}
