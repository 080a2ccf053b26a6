//! Offloads a topic, and checks the claim that its records are then read from the store.

use anyhow::{Result, ensure};
use rand::rngs::SmallRng;

use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::{World, configs, persist};

pub(super) const OPERATION: Operation =
    Operation { name: "offload", role: Role::Optional, needs: Needs::Everything, after: None, run };

/// ListOffsets: the first offset on the local disk.
const EARLIEST_LOCAL: i64 = -4;

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    // An open transaction holds back uploads.
    let picked = world.pick_topic(random, |topic| {
        topic.is_tiered() && topic.logs.iter().all(|log| log.first_open().is_none())
    });
    let Some((name, topic)) = picked else {
        return Ok(Done::NotApplicable);
    };
    world.configure(&name, &configs(&[("tier.local.copy", "false")]))?;
    persist(|| world.cluster.admin(&format!("tier offload {name}"))?.output())?;
    for (log, partition) in topic.logs.iter().zip(0..) {
        let first = persist(|| {
            let (session, local) = world.cluster.address().owner_of(&name)?;
            session.offset(local, partition, EARLIEST_LOCAL)
        })?;
        ensure!(first >= log.end(), "{name}-{partition} is on the disk from {first} on");
    }
    world.compare()?;
    Ok(Done::Yes)
}
