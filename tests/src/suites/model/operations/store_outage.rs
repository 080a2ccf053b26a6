//! Makes the store unavailable, and writes meanwhile. It returns when a step needs it.

use std::time::Duration;

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::produce::write_some;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::World;

pub(super) const OPERATION: Operation = Operation {
    name: "store-outage",
    role: Role::Optional,
    needs: Needs::Nothing,
    after: None,
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    world.expects_errors = true;
    world.cluster.set_store_away(true)?;
    if let Some((name, _)) = world.pick_topic(random, |_| true) {
        write_some(world, random, &name)?;
    }
    // Long enough for uploads to fail.
    std::thread::sleep(Duration::from_millis(random.random_range(0..2_000)));
    Ok(Done::Yes)
}
