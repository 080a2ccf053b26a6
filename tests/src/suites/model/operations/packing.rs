//! Turns the packing of a topic's batches off and on, and checks by the counters that leaders follow.

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;
use strandline_harness::http::{get_ok, metric_sum};
use strandline_harness::wait::wait_until;

use super::produce::write_some;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::{TIMEOUT, World, configs, pick};

pub(super) const OPERATION: Operation =
    Operation { name: "packing", role: Role::Optional, needs: Needs::Everything, after: None, run };

const ENABLE: &str = "packing.enable";

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let topics = world.reference().topics.iter().filter(|(_, topic)| {
        !topic.is_linked && ["", "producer"].contains(&topic.config("compression.type"))
    });
    let name = pick(random, topics).map(|(name, _)| name.clone());
    let Some(name) = name else {
        return Ok(Done::NotApplicable);
    };
    if random.random_bool(0.5) {
        world.configure(&name, &configs(&[(ENABLE, "false")]))?;
        write_some(world, random, &name)?;
    }
    world.configure(&name, &configs(&[(ENABLE, "true")]))?;
    let before = packed_batches(world)?;
    wait_until("a leader packs a batch", TIMEOUT, || {
        write_some(world, random, &name)?;
        Ok(packed_batches(world)? > before)
    })?;
    Ok(Done::Yes)
}

fn packed_batches(world: &World) -> Result<f64> {
    let metrics = world.cluster.live().map(|node| get_ok(&node.ports.admin(), "/metrics"));
    Ok(metric_sum(&metrics.collect::<Result<String>>()?, "strandline_packed_batches_total", &[]))
}
