//! New leaders continue the tails of the former ones. When they report that the store has all
//! records, the cluster is destroyed and restored.

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::produce::write_some;
use super::restore::{restore, wait_for_tails};
use super::{Done, Needs, Operation, Role, kill};
use crate::suites::model::reference::Topic;
use crate::suites::model::world::{World, configs};

pub(super) const OPERATION: Operation = Operation {
    name: "inherit-tails",
    role: Role::Optional,
    needs: Needs::Everything,
    after: None,
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some((name, _)) = world.pick_topic(random, Topic::is_tiered) else {
        return Ok(Done::NotApplicable);
    };
    // Otherwise segments would take the place of the tails within a second.
    world.configure(&name, &configs(&[("tier.seal.max.age", "3600000")]))?;
    write_some(world, random, &name)?;
    world.snapshot()?;
    for _ in 0..2 {
        write_some(world, random, &name)?;
        if random.random_bool(0.5) {
            (kill::OPERATION.run)(world, random)?;
        } else {
            world.cluster.kill_all()?;
        }
        world.heal()?;
    }
    wait_for_tails(world)?;
    restore(world, None, true)?;
    world.heal()?;
    world.configure(&name, &configs(&[("tier.seal.max.age", "1000")])).map(|()| Done::Yes)
}
