//! Reads everything from a read-only replica, which keeps following the cluster from then on.

use anyhow::{Context, Result};
use rand::rngs::SmallRng;

use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Mismatch, Path, Seen};
use crate::suites::model::world::{Node, World, persist, set};

pub(super) const OPERATION: Operation = Operation {
    name: "follow",
    role: Role::Optional,
    needs: Needs::Store,
    after: Some("follow"),
    run,
};

fn run(world: &mut World, _: &mut SmallRng) -> Result<Done> {
    follow(world)?;
    Ok(Done::Yes)
}

pub(super) fn follow(world: &mut World) -> Result<()> {
    // A replica takes everything but records from the newest point.
    world.snapshot()?;
    if world.replica.is_none() {
        let number = world.next_number();
        let mut node =
            Node::new(1, world.ports.replica, world.dir.join(format!("replica-{number}")));
        // It polls ten times per interval.
        let command = node.command("server --read-only", &world.cluster.store)?;
        node.spawn(command.args(set(&["tier.tail.interval=5000"])))?;
        node.wait_until_ready()?;
        world.replica = Some(node);
    }
    let compared = persist(|| {
        let replica = world.ports.replica;
        let seen = Seen { subjects: replica.subjects()?, ..replica.address().observe()? };
        Ok(world.reference().compare(&seen, Path::Replica).map_err(Mismatch::for_now)?)
    });
    compared
        .and_then(|()| world.compare_certificates(world.ports.replica))
        .context("the read-only replica")
}
