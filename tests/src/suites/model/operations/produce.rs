//! Writes a few batches with a plain or an idempotent producer, some with odd timestamps.

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Mismatch, split};
use crate::suites::model::world::{Producer, World, draw_records, persist, pick_partition};

pub(super) const OPERATION: Operation =
    Operation { name: "produce", role: Role::Common, needs: Needs::Nothing, after: None, run };

/// Within what a topic accepts by default.
const AHEAD_MS: i64 = 30 * 60_000;

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some((name, _)) = world.pick_topic(random, |_| true) else {
        return Ok(Done::NotApplicable);
    };
    write_some(world, random, &name)?;
    Ok(Done::Yes)
}

pub(super) fn write_some(world: &mut World, random: &mut SmallRng, name: &str) -> Result<()> {
    let (topic, tenant, is_idempotent) =
        (world.topic(name)?, split(name).0, random.random_bool(0.5));
    let mut producer = match is_idempotent {
        true => Producer::idempotent(&world.cluster.address(), tenant)?,
        false => Producer::plain(tenant),
    };
    for _ in 0..random.random_range(1..=4) {
        let mut records = draw_records(random);
        // Retention would be right to delete old records.
        if random.random_bool(0.2) && topic.config("retention.ms") == "-1" {
            for record in &mut records {
                let odd = [0, 1, 1_000_000_000_000, record.timestamp + AHEAD_MS];
                record.timestamp = odd[random.random_range(0..odd.len())];
            }
        }
        let batch = producer.batch((name, pick_partition(random, &topic).0), records, random)?;
        let offset = world.write(&producer, &batch)?;
        if is_idempotent && random.random_bool(0.3) {
            let again = persist(|| producer.send(&world.cluster.address(), &batch))?;
            Mismatch::unless_equal("a repeated batch has another offset", name, &offset, &again)?;
        }
    }
    Ok(())
}
