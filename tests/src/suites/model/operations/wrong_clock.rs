//! Runs one broker for a moment with a clock that is 30 days ahead, and has it create a restore point.
//! Nothing may be deleted because of that, and the point must not win over later ones.

use std::time::Duration;

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;
use strandline_harness::tools;

use super::restore_copy::{check_copy, may_have_expired};
use super::transact::decide_all;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::{World, strandline};

pub(super) const OPERATION: Operation = Operation {
    name: "wrong-clock",
    role: Role::Optional,
    needs: Needs::Everything,
    after: None,
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    // A coordinator with that clock would be right to abort them.
    decide_all(world, random)?;
    let before = world.snapshot()?;
    let (index, library) = (random.random_range(0..world.cluster.nodes.len()), tools::faketime()?);
    world.expects_errors = true;
    world.note(format_args!("broker {} is ahead", world.cluster.nodes[index].id));
    world.cluster.nodes[index].kill()?;
    world.cluster.start_nodes_with(|command| {
        let command = command.env("LD_PRELOAD", &library).env("FAKETIME", "+30d");
        command.env("FAKETIME_DONT_FAKE_MONOTONIC", "1").env("NO_FAKE_STAT", "1")
    })?;
    world.heal()?;
    // It may refuse, and its point has no time that the model could rely on.
    let admin = world.cluster.nodes[index].ports.admin();
    strandline("tier snapshot --admin")?.arg(admin).finish()?;
    std::thread::sleep(Duration::from_millis(random.random_range(0..2_000)));
    world.cluster.nodes[index].kill()?;
    world.heal()?;
    check_copy(world, Some(before), |world, at| Ok(may_have_expired(world, at)))?;
    Ok(Done::Yes)
}
