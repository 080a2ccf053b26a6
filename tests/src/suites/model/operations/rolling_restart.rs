//! Restarts each broker as an orchestrator would, and writes while it is down.

use anyhow::{Result, ensure};
use rand::rngs::SmallRng;
use strandline_harness::http;

use super::produce::write_some;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::Mismatch;
use crate::suites::model::world::{Node, World, persist};

pub(super) const OPERATION: Operation = Operation {
    name: "rolling-restart",
    role: Role::Optional,
    needs: Needs::Everything,
    after: None,
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    for index in 0..world.cluster.nodes.len() {
        let id = world.cluster.nodes[index].id;
        world.note(format_args!("restart broker {id}"));
        world.cluster.admin(&format!("cluster can-stop {id} --wait 30s"))?.output()?;
        world.cluster.nodes[index].stop()?;
        if let Some((name, _)) = world.pick_topic(random, |_| true) {
            write_some(world, random, &name)?;
        }
        world.cluster.start_nodes()?;
        wait_until_synced(world, &world.cluster.nodes[index])?;
    }
    Ok(Done::Yes)
}

/// Waits for the probe of rolling updates, and checks at once what it claims.
pub(super) fn wait_until_synced(world: &World, node: &Node) -> Result<()> {
    persist(|| http::get_ok(&node.ports.admin(), "/readyz/synced"))?;
    for name in world.reference().topics.keys() {
        let (session, local) = node.ports.address().owner_of(name)?;
        let partitions = session.topics()?.remove(local).unwrap_or_default();
        ensure!(!partitions.is_empty(), "broker {} does not know {name}", node.id);
        let own = partitions.iter().filter(|it| it.replica_nodes.contains(&node.id));
        let behind = own.filter(|it| !it.isr_nodes.contains(&node.id)).count();
        Mismatch::unless_equal("a synced broker is not in sync", name, &0, &behind)?;
    }
    Ok(())
}
