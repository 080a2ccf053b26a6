//! Kills a broker in the middle of writes. It stays down until a step needs all brokers.

use std::time::Duration;

use anyhow::{Context, Result};
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::produce::write_some;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::World;

pub(super) const OPERATION: Operation =
    Operation { name: "kill", role: Role::Optional, needs: Needs::Everything, after: None, run };

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let index = random.random_range(0..world.cluster.nodes.len());
    let delay = Duration::from_millis(random.random_range(0..30));
    world.note(format_args!("kill broker {}", world.cluster.nodes[index].id));
    let mut process = world.cluster.nodes[index].detach()?;
    std::thread::scope(|scope| {
        let killer = scope.spawn(move || {
            std::thread::sleep(delay);
            process.kill()
        });
        if let Some((name, _)) = world.pick_topic(random, |_| true) {
            write_some(world, random, &name)?;
        }
        killer.join().ok().context("the thread has panicked")?
    })?;
    Ok(Done::Yes)
}
