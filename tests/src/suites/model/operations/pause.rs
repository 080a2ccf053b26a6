//! Lets time pass, so that the brokers upload, compact and delete in the background, or pauses the
//! uploads of a topic.

use std::time::Duration;

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;
use strandline_harness::tools;

use super::create::{create_drawn, draw_topic};
use super::restore_copy::check_copy;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::{World, configs, persist};

pub(super) const OPERATION: Operation =
    Operation { name: "pause", role: Role::Common, needs: Needs::Nothing, after: None, run };

pub(super) const UPLOADS: Operation = Operation {
    name: "pause-uploads",
    role: Role::Optional,
    needs: Needs::Store,
    after: None,
    run: pause_uploads,
};

const PAUSED: &str = "remote.log.copy.disable";
const SEAL_AGE: &str = "tier.seal.max.age";

fn run(_: &mut World, random: &mut SmallRng) -> Result<Done> {
    std::thread::sleep(Duration::from_millis(random.random_range(300..2_500)));
    Ok(Done::Yes)
}

/// The records of the topic are only in tails, and a point from after the pause must still have them.
fn pause_uploads(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    // The former release drops those tails.
    let (Some(name), None) = (world.pick_free_name(random, ""), tools::mixed_program()?) else {
        return Ok(Done::NotApplicable);
    };
    let mut topic = draw_topic(world, random, true);
    // A paused topic cannot have a local retention.
    topic.configs.retain(|config, _| !config.starts_with("local.retention."));
    topic.configure(&configs(&[(SEAL_AGE, "3600000")]));
    create_drawn(world, random, &name, topic)?;
    let since = world.snapshot()?;
    world.configure(&name, &configs(&[(PAUSED, "true")]))?;
    persist(|| world.cluster.admin("tier snapshot")?.output())?;
    check_copy(world, None, |_, _| Ok(false))?;
    world.configure(&name, &configs(&[(PAUSED, "false"), (SEAL_AGE, "1000")]))?;
    let until = world.snapshot()?;
    // Other operations expect to clone and to upload every tiered topic of the state that they pick.
    world.timeline.forget(since + 1..until);
    Ok(Done::Yes)
}
