//! Creates a tiered topic, possibly under the name of a deleted one.

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::configure::CHOICES;
use super::produce::write_some;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::Topic;
use crate::suites::model::world::{World, configs, persist};

pub(super) const OPERATION: Operation =
    Operation { name: "create", role: Role::Common, needs: Needs::Nothing, after: None, run };

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some(name) = world.pick_free_name(random, "") else {
        return Ok(Done::NotApplicable);
    };
    create(world, random, &name, true)?;
    Ok(Done::Yes)
}

/// Creates a topic with random configs, and writes to it.
pub(super) fn create(
    world: &mut World,
    random: &mut SmallRng,
    name: &str,
    is_tiered: bool,
) -> Result<()> {
    let topic = draw_topic(world, random, is_tiered);
    create_drawn(world, random, name, topic)
}

pub(super) fn draw_topic(world: &mut World, random: &mut SmallRng, is_tiered: bool) -> Topic {
    let replicas = random.random_range(2..=3);
    let mut all = configs(&[
        ("remote.storage.enable", &is_tiered.to_string()),
        ("retention.ms", if random.random_bool(0.7) { "-1" } else { "604800000" }),
        ("min.insync.replicas", &(replicas - 1).to_string()),
    ]);
    for (config, values) in CHOICES {
        all.extend(configs(&[(config, values[random.random_range(0..values.len())])]));
    }
    Topic::new(world.next_number(), random.random_range(1..=2), replicas, all)
}

pub(super) fn create_drawn(
    world: &mut World,
    random: &mut SmallRng,
    name: &str,
    topic: Topic,
) -> Result<()> {
    world.note(format_args!("create {name} with {} replicas: {:?}", topic.replicas, topic.configs));
    let mut asked = topic.clone();
    // The brokers' setting is the same.
    if topic.config("retention.ms") == "-1" && !name.contains('/') && random.random_bool(0.5) {
        asked.configs.remove("retention.ms");
    }
    persist(|| world.cluster.address().create_topic(name, &asked))?;
    world.put_topic(name, topic)?;
    write_some(world, random, name)
}
