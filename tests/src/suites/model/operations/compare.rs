//! Reads everything from the cluster, and compares it with the reference.

use anyhow::Result;
use rand::rngs::SmallRng;

use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::World;

pub(super) const OPERATION: Operation =
    Operation { name: "compare", role: Role::Closing, needs: Needs::Store, after: None, run };

fn run(world: &mut World, _: &mut SmallRng) -> Result<Done> {
    world.compare()?;
    super::offsets_topic::compare(world)?;
    world.cluster.live().try_for_each(|node| world.compare_certificates(node.ports))?;
    Ok(Done::Yes)
}
