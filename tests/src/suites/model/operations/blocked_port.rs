//! Blocks the replication port of one broker, and writes to every topic meanwhile.

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;
use strandline_harness::needs::Need;
use strandline_harness::network::Network;

use super::produce::write_some;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::{Node, World};

pub(super) const OPERATION: Operation = Operation {
    name: "blocked-port",
    role: Role::Optional,
    needs: Needs::Everything,
    after: None,
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    if Need::Root.provide().is_err() {
        return Ok(Done::NotApplicable);
    }
    let nodes = &world.cluster.nodes;
    let network = Network::between(
        nodes.iter().map(|node: &Node| (node.id, node.ports.cluster_port())).collect(),
    )?;
    let blocked = nodes[random.random_range(0..nodes.len())].id;
    world.expects_errors = true;
    world.note(format_args!("block the replication port of broker {blocked}"));
    network.block_replication(blocked)?;
    let topics = world.reference().topics.iter().filter(|(_, topic)| !topic.is_linked);
    for name in topics.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
        write_some(world, random, &name)?;
    }
    network.heal()?;
    world.heal()?;
    world.compare().map(|()| Done::Yes)
}
