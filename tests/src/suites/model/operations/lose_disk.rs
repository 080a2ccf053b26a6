//! A broker loses its disk. The one that starts in its slot replaces it without a command.

use anyhow::{Context, Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::rolling_restart::wait_until_synced;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::World;

pub(super) const OPERATION: Operation = Operation {
    name: "lose-disk",
    role: Role::Optional,
    needs: Needs::Everything,
    after: None,
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let index = random.random_range(0..world.cluster.nodes.len());
    let lost = world.cluster.nodes[index].id;
    world.note(format_args!("broker {lost} loses its disk"));
    world.cluster.start_in_slot_of(index)?;
    wait_until_synced(world, world.cluster.nodes.last().context("no broker")?)?;
    let status = world.cluster.json("cluster status")?;
    let brokers = status["brokers"].as_array().context("no brokers")?;
    ensure!(brokers.iter().all(|broker| broker["id"] != lost), "it is not replaced: {status}");
    world.heal()?;
    Ok(Done::Yes)
}
