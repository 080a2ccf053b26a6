//! Reads everything from a read-only replica, from the local disks after a restart, through the
//! admin API, over HTTP, and from the store alone.

use anyhow::{Context, Result};
use rand::rngs::SmallRng;

use super::evict::evict;
use super::follow::follow;
use super::transact::decide_all;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::World;

pub(super) const OPERATION: Operation = Operation {
    name: "every-path",
    role: Role::Closing,
    needs: Needs::Everything,
    after: None,
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    follow(world)?;
    world.replica = None;
    world.cluster.kill_all()?;
    world.heal()?;
    world.compare().context("after a restart")?;
    world.compare_api()?;
    world.compare_http()?;
    decide_all(world, random)?;
    let topics = world.reference().topics.iter();
    let tiered = topics.filter(|(_, topic)| topic.is_tiered() && !topic.is_linked);
    let names: Vec<_> = tiered.map(|(name, _)| name.clone()).collect();
    evict(world, &names).context("from the store alone")?;
    world.compare_http().context("from the store alone")?;
    Ok(Done::Yes)
}
