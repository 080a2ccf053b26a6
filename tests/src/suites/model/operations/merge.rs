//! Gives a topic enough small objects for a merge, and reads it while they are merged. A broker may
//! be killed meanwhile.

use std::time::Duration;

use anyhow::{Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use strandline_harness::http;

use super::evict::evict;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::split;
use crate::suites::model::world::{Producer, World, configs, draw_records, persist};

pub(super) const OPERATION: Operation =
    Operation { name: "merge", role: Role::Optional, needs: Needs::Everything, after: None, run };

/// Each batch becomes an object that is kept long enough to be worth a merge.
const SMALL_OBJECTS: [(&str, &str); 2] = [("retention.ms", "-1"), ("segment.ms", "1")];

/// So many adjacent small objects are merged.
const FAN_IN: usize = 24;

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let picked = world.pick_topic(random, |topic| {
        // An open transaction holds back uploads.
        topic.is_tiered()
            && topic.config("cleanup.policy") == "delete"
            && topic.logs[0].first_open().is_none()
    });
    let Some((name, topic)) = picked else {
        return Ok(Done::NotApplicable);
    };
    world.configure(&name, &configs(&SMALL_OBJECTS))?;
    let mut producer = Producer::idempotent(&world.cluster.address(), split(&name).0)?;
    let (point, batches) = (random.random_range(0..2 * FAN_IN), FAN_IN + 4);
    for number in 0..batches {
        let batch = producer.batch((&name, 0), draw_records(random), random)?;
        world.write(&producer, &batch)?;
        if number == point {
            world.snapshot()?;
        }
    }
    if random.random_bool(0.5) {
        let index = random.random_range(0..world.cluster.nodes.len());
        std::thread::sleep(Duration::from_millis(random.random_range(0..2_000)));
        world.note(format_args!("kill broker {}", world.cluster.nodes[index].id));
        world.cluster.nodes[index].kill()?;
        world.heal()?;
    }
    evict(world, std::slice::from_ref(&name))?;
    persist(|| {
        world.compare()?;
        let count = objects_above(world, &name, topic.logs[0].end())?;
        ensure!(count < FAN_IN, "{name}-0 has {count} new objects");
        Ok(())
    })?;
    Ok(Done::Yes)
}

/// The number of segment objects of the first partition that end above `offset`.
fn objects_above(world: &World, name: &str, offset: i64) -> Result<usize> {
    let segments = http::segments(&world.cluster.any().admin(), name)?;
    Ok(segments
        .iter()
        .filter(|segment| segment["partition"] == 0 && segment["end"].as_i64() > Some(offset))
        .count())
}
