//! Shortens the retention of an idle topic, which must delete what the dry run has announced.

use anyhow::Result;
use rand::rngs::SmallRng;
use serde_json::Value;
use strandline_client::EARLIEST;

use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Mismatch, SHORT_RETENTION, Topic, split};
use crate::suites::model::world::{World, configs, persist};

pub(super) const OPERATION: Operation = Operation {
    name: "preview",
    role: Role::Optional,
    needs: Needs::Everything,
    after: Some("snapshot"),
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let is_idle = |topic: &Topic| {
        topic.config("cleanup.policy") == "delete"
            && topic.logs.iter().all(|log| log.first_open().is_none())
    };
    let Some((name, topic)) = world.pick_topic(random, is_idle) else {
        return Ok(Done::NotApplicable);
    };
    // It returns when the markers of all decided transactions are written.
    world.compare()?;
    let starts = |world: &World| {
        let (session, local) = world.cluster.address().owner_of(&name)?;
        (0..)
            .take(topic.logs.len())
            .map(|partition| session.offset(local, partition, EARLIEST))
            .sum::<Result<i64>>()
    };
    let words = format!(
        "topic alter {} --set retention.ms={SHORT_RETENTION} --dry-run --output json",
        split(&name).1
    );
    let (before, announced) = persist(|| {
        let before = starts(world)?;
        let said: Value = serde_json::from_str(&world.client_of(&name, &words)?.output()?)?;
        let loss = &said[0]["loss"];
        anyhow::ensure!(
            loss["unknown_partitions"].as_i64().unwrap_or(0) == 0 && starts(world)? == before,
            "{said}"
        );
        Ok((before, loss["offsets"].as_i64().unwrap_or(0)))
    })?;
    world.note(format_args!("a short retention would delete {announced} offsets of {name}"));
    let is_deleted = |world: &World| {
        persist(|| {
            Ok(Mismatch::unless_equal(
                "other offsets than in the preview",
                &name,
                &announced,
                &(starts(world)? - before),
            )?)
        })
    };
    world.configure(&name, &configs(&[("retention.ms", SHORT_RETENTION)]))?;
    is_deleted(world)?;
    world.configure(&name, &configs(&[("retention.ms", topic.config("retention.ms"))]))?;
    is_deleted(world)?;
    Ok(Done::Yes)
}
