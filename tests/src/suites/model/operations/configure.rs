//! Changes one config of a topic.

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::table::is_upsert;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::Topic;
use crate::suites::model::world::{World, configs};

pub(super) const OPERATION: Operation =
    Operation { name: "configure", role: Role::Optional, needs: Needs::Nothing, after: None, run };

/// Configs whose values can follow each other in any order.
pub(super) const CHOICES: [(&str, &[&str]); 8] = [
    ("cleanup.policy", &["delete", "delete", "compact", "compact,delete"]),
    ("compression.type", &["producer", "producer", "uncompressed", "zstd"]),
    ("delete.retention.ms", &["500", "86400000"]),
    ("local.retention.ms", &["1", "-2"]),
    ("min.cleanable.dirty.ratio", &["0.01", "0.5"]),
    ("segment.ms", &["1000", "604800000", "604800000"]),
    ("tier.local.copy", &["false", "false", "false", "true"]),
    ("tier.seal.max.age", &["1000", "3600000"]),
];

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some((name, topic)) = world.pick_topic(random, |_| true) else {
        return Ok(Done::NotApplicable);
    };
    world.configure(&name, &configs(&[draw_change(random, &topic)]))?;
    Ok(Done::Yes)
}

/// A config and a value that `topic` accepts.
pub(super) fn draw_change(random: &mut SmallRng, topic: &Topic) -> (&'static str, &'static str) {
    let (config, values) = CHOICES[random.random_range(0..CHOICES.len())];
    match (config, values[random.random_range(0..values.len())]) {
        ("cleanup.policy", "delete") if is_upsert(topic) => (config, "compact,delete"),
        change => change,
    }
}
