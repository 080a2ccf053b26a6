//! Two of the three brokers are lost for good, and `cluster recover` continues with the third. The
//! newest records of partitions without a replica there are only in the store's tails.

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::lose_last::follow_advice;
use super::produce::write_some;
use super::restore::wait_for_tails;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Outcome, Topic};
use crate::suites::model::world::World;

pub(super) const OPERATION: Operation = Operation {
    name: "lose-majority",
    role: Role::Optional,
    needs: Needs::Everything,
    after: None,
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let has_other_copy = |topic: &Topic| topic.replicas > 2 || topic.is_tiered();
    let picked = world.pick_topic(random, |topic| topic.replicas == 2);
    let picked = picked.or_else(|| world.pick_topic(random, |_| true));
    let (Some((name, _)), true) = (picked, world.reference().topics.values().all(has_other_copy))
    else {
        return Ok(Done::NotApplicable);
    };
    write_some(world, random, &name)?;
    wait_for_tails(world)?;
    // The survivor dies last, so that it has all metadata.
    world.cluster.nodes.rotate_left(random.random_range(0..3));
    world.cluster.kill_all()?;
    let lost = [0, 1].map(|index| world.cluster.nodes[index].id);
    let words = format!("cluster recover --yes --lost {},{}", lost[0], lost[1]);
    let said = world.cluster.command_of(2, &words)?.finish()?.succeeded()?.all();
    world.note(format_args!("{words}: {said}"));
    for number in std::mem::take(&mut world.transactions).into_keys() {
        world.timeline.change().decide(number, Outcome::Aborted);
    }
    world.cluster.nodes.drain(..2);
    world.cluster.add_nodes(2)?;
    follow_advice(world, &lost, &said)?;
    write_some(world, random, &name)?;
    world.compare()?;
    Ok(Done::Yes)
}
