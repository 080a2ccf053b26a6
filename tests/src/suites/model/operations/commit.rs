//! Commits an offset of a group, with metadata.

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::Topic;
use crate::suites::model::world::{Address, GROUPS, World, persist, pick_partition};

pub(super) const OPERATION: Operation =
    Operation { name: "commit", role: Role::Optional, needs: Needs::Nothing, after: None, run };

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some((name, mut topic)) = world.pick_topic(random, |_| true) else {
        return Ok(Done::NotApplicable);
    };
    commit(&world.cluster.address(), random, &name, &mut topic)?;
    world.note(format_args!("offsets of {name}: {:?}", topic.offsets));
    world.timeline.change().topics.insert(name, topic);
    Ok(Done::Yes)
}

/// An offset never goes back, because a link would not follow that.
pub(super) fn commit(
    address: &Address,
    random: &mut SmallRng,
    name: &str,
    topic: &mut Topic,
) -> Result<()> {
    let (partition, index) = pick_partition(random, topic);
    let key = (GROUPS[random.random_range(0..GROUPS.len())].to_owned(), partition);
    let former = topic.offsets.get(&key).map_or(0, |(offset, _)| *offset);
    let offset = random.random_range(former..=topic.logs[index].end().max(former));
    let value = (offset, format!("at {offset}"));
    persist(|| address.commit(name, &key, &value))?;
    topic.offsets.insert(key, value);
    Ok(())
}
