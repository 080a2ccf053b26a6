//! Removes the records of a topic from the local disks, and reads them from the store alone.

use anyhow::{Result, ensure};
use rand::rngs::SmallRng;

use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::Topic;
use crate::suites::model::world::{World, configs, now, persist};

pub(super) const OPERATION: Operation =
    Operation { name: "evict", role: Role::Optional, needs: Needs::Store, after: None, run };

/// ListOffsets: the first offset on the local disk.
pub(super) const EARLIEST_LOCAL: i64 = -4;

const REMOTE: [(&str, &str); 3] =
    [("local.retention.ms", "1"), ("tier.local.copy", "false"), ("tier.seal.max.age", "1000")];

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some((name, _)) = world.pick_topic(random, Topic::is_tiered) else {
        return Ok(Done::NotApplicable);
    };
    evict(world, &[name])?;
    Ok(Done::Yes)
}

pub(super) fn evict(world: &mut World, names: &[String]) -> Result<()> {
    names.iter().try_for_each(|name| world.configure(name, &configs(&REMOTE)))?;
    for name in names {
        for (log, partition) in world.topic(name)?.logs.iter().zip(0..) {
            // An open transaction holds back uploads, and local retention goes by timestamps.
            if log.first_open().is_some() || log.has_record_after(now()) {
                continue;
            }
            persist(|| {
                let (session, local) = world.cluster.address().owner_of(name)?;
                let first = session.offset(local, partition, EARLIEST_LOCAL)?;
                ensure!(first >= log.end(), "{name}-{partition} is on the disk from {first} on");
                Ok(())
            })?;
        }
    }
    world.compare()
}
