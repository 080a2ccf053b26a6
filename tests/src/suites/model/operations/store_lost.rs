//! Empties the store while the brokers have all records locally, and runs `tier adopt`. The next
//! restore point must be complete again.

use anyhow::Result;
use rand::rngs::SmallRng;
use rustix::fs::{CWD, RenameFlags, renameat_with};

use super::produce::write_some;
use super::restore_copy::{check_copy, may_have_expired};
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::split;
use crate::suites::model::world::{World, configs, persist};

pub(super) const OPERATION: Operation = Operation {
    name: "store-lost",
    role: Role::Optional,
    needs: Needs::Everything,
    after: None,
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    // The configs of a linked topic are its source's.
    if world.reference().topics.values().any(|topic| topic.is_linked) {
        return Ok(Done::NotApplicable);
    }
    let topics = world.reference().topics.clone();
    for (name, _) in topics.iter().filter(|(_, topic)| topic.is_tiered()) {
        world.configure(name, &configs(&[("tier.local.copy", "true")]))?;
        download(world, name)?;
    }
    world.snapshot()?;
    world.expects_errors = true;
    world.replica = None;
    let (number, store) = (world.next_number(), world.cluster.store.clone());
    let lost = world.dir.join(format!("store-lost-{number}"));
    std::fs::create_dir(&lost)?;
    renameat_with(CWD, &store, CWD, &lost, RenameFlags::EXCHANGE)?;
    world.timeline.lose_points();
    world.timeline.change().deleted.clear();
    if let Some((name, _)) = world.pick_topic(random, |_| true) {
        write_some(world, random, &name)?;
    }
    persist(|| world.cluster.admin("tier adopt --execute")?.output())?;
    let time = world.snapshot()?;
    check_copy(world, Some(time), |world, at| Ok(may_have_expired(world, at)))?;
    Ok(Done::Yes)
}

/// `tier home`, as the owner of the topic.
fn download(world: &World, name: &str) -> Result<()> {
    let words = format!("tier home {}", split(name).1);
    persist(|| world.client_of(name, &words)?.output().map(drop))
}
