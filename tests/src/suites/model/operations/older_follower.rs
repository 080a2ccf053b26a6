//! Restarts one broker from an older copy of its disk, while the controller stays in office and
//! remembers entries that the broker no longer has.

use anyhow::{Context as _, Result};
use rand::rngs::SmallRng;
use strandline_harness::command::Cmd;

use super::commit::commit;
use super::produce::write_some;
use super::rolling_restart::wait_until_synced;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::{World, persist, pick};

pub(super) const OPERATION: Operation = Operation {
    name: "older-follower",
    role: Role::Optional,
    needs: Needs::Everything,
    after: None,
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some((name, _)) = world.pick_topic(random, |_| true) else {
        return Ok(Done::NotApplicable);
    };
    let controller = persist(|| world.cluster.any().metric("strandline_controller_id"))?;
    let nodes = world.cluster.nodes.iter().enumerate();
    let followers = nodes.filter(|(_, node)| f64::from(node.id) != controller);
    let (index, node) = pick(random, followers).context("no follower")?;
    let (dir, copy) = (node.dir.clone(), node.dir.with_extension("older"));
    world.note(format_args!("broker {} returns with an older disk", node.id));
    world.cluster.nodes[index].stop()?;
    Cmd::new("cp").arg("-a").arg(&dir).arg(&copy).output()?;
    world.heal()?;
    write_some(world, random, &name)?;
    let mut topic = world.topic(&name)?;
    commit(&world.cluster.address(), random, &name, &mut topic)?;
    world.timeline.change().topics.insert(name, topic);
    // Another copy of each record must exist.
    world.heal()?;
    world.cluster.nodes[index].kill()?;
    std::fs::remove_dir_all(&dir)?;
    std::fs::rename(&copy, &dir)?;
    world.heal()?;
    wait_until_synced(world, &world.cluster.nodes[index])?;
    Ok(Done::Yes)
}
