//! Sets `retention.ms` far too low by mistake, and corrects it a moment later.

use std::time::Duration;

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::delete_records::allows_deletion;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::SHORT_RETENTION;
use crate::suites::model::world::{World, configs};

pub(super) const OPERATION: Operation = Operation {
    name: "expire",
    role: Role::Optional,
    needs: Needs::Nothing,
    after: Some("snapshot"),
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some((name, topic)) = world.pick_topic(random, allows_deletion) else {
        return Ok(Done::NotApplicable);
    };
    let former = configs(&[("retention.ms", topic.config("retention.ms"))]);
    world.configure(&name, &configs(&[("retention.ms", SHORT_RETENTION)]))?;
    // How much is deleted in this time is the product's choice.
    std::thread::sleep(Duration::from_millis(random.random_range(500..2_000)));
    world.configure(&name, &former)?;
    Ok(Done::Yes)
}
