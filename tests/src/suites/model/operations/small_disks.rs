//! Restarts the brokers as if their disks had no room for uploaded records. Those must leave the
//! disks, except where a topic has to keep them.

use anyhow::{Result, ensure};
use rand::rngs::SmallRng;

use super::evict::EARLIEST_LOCAL;
use super::produce::write_some;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::Topic;
use crate::suites::model::world::{World, configs, persist, set};

pub(super) const OPERATION: Operation = Operation {
    name: "small-disks",
    role: Role::Optional,
    needs: Needs::Everything,
    after: None,
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some((name, _)) = world.pick_topic(random, Topic::is_tiered) else {
        return Ok(Done::NotApplicable);
    };
    let kept =
        [("local.retention.ms", "-2"), ("tier.local.copy", "false"), ("tier.seal.max.age", "1000")];
    world.configure(&name, &configs(&kept))?;
    // Records leave only with their file, which a restart ends.
    write_some(world, random, &name)?;
    world.cluster.kill_all()?;
    world.cluster.start_nodes_with(|command| command.args(set(&["tier.local.disk.percent=0"])))?;

    let local_start = |name: &str, partition| {
        let (session, local) = world.cluster.address().owner_of(name)?;
        session.offset(local, partition, EARLIEST_LOCAL)
    };
    // An open transaction holds back uploads.
    for (log, partition) in
        world.topic(&name)?.logs.iter().zip(0..).filter(|(log, _)| log.first_open().is_none())
    {
        persist(|| {
            let first = local_start(&name, partition)?;
            ensure!(first >= log.end(), "{name}-{partition} is on the disk from {first} on");
            Ok(())
        })?;
    }
    // A topic that has just asked for a local copy gets it back from the store.
    let copies =
        world.reference().topics.iter().filter(|(_, it)| it.config("tier.local.copy") == "true");
    for (name, topic) in copies {
        for (log, partition) in topic.logs.iter().zip(0..) {
            persist(|| {
                let (session, local) = world.cluster.address().owner_of(name)?;
                let start =
                    session.offset(local, partition, strandline_client::EARLIEST)?.max(log.start);
                ensure!(
                    local_start(name, partition)? <= start,
                    "{name}-{partition} has no local copy"
                );
                Ok(())
            })?;
        }
    }
    world.compare()?;
    world.cluster.kill_all()?;
    world.heal().map(|()| Done::Yes)
}
