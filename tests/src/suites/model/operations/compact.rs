//! Makes a topic compact eagerly, and overwrites its keys.

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::produce::write_some;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::{World, configs};

pub(super) const OPERATION: Operation =
    Operation { name: "compact", role: Role::Optional, needs: Needs::Store, after: None, run };

const EAGER: [(&str, &str); 4] = [
    ("cleanup.policy", "compact"),
    ("min.cleanable.dirty.ratio", "0.01"),
    ("delete.retention.ms", "500"),
    ("tier.seal.max.age", "1000"),
];

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some((name, _)) = world.pick_topic(random, |_| true) else {
        return Ok(Done::NotApplicable);
    };
    // A restore point in the middle of a segment that is compacted later.
    if random.random_bool(0.7) {
        world.configure(
            &name,
            &configs(&[("tier.seal.max.age", "3600000"), ("segment.ms", "604800000")]),
        )?;
        write_some(world, random, &name)?;
        world.snapshot()?;
    }
    write_some(world, random, &name)?;
    world.configure(&name, &configs(&EAGER))?;
    write_some(world, random, &name)?;
    Ok(Done::Yes)
}
