//! Deletes the beginning of each partition of a topic, or all of its records.

use anyhow::{Context, Result};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use strandline_client::LATEST;
use strandline_protocol::messages::DeleteRecordsRequest;
use strandline_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};

use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Log, Topic, split};
use crate::suites::model::world::{Address, TIMEOUT_MS, To, World, check, persist};

pub(super) const OPERATION: Operation = Operation {
    name: "delete-records",
    role: Role::Optional,
    needs: Needs::Nothing,
    after: Some("snapshot"),
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some((name, topic)) = world.pick_topic(random, allows_deletion) else {
        return Ok(Done::NotApplicable);
    };
    let deletes_all = random.random_bool(0.6);
    if deletes_all && ends_with_records(world, &name, &topic)? {
        let words = format!("topic empty {}", split(&name).1);
        world.note(&words);
        persist(|| world.client_of(&name, &words)?.output())?;
        let topic = world.timeline.change().topics.get_mut(&name).context("no topic")?;
        topic.logs.iter_mut().for_each(|log| log.start = log.end());
        return Ok(Done::Yes);
    }
    let offset = |log: &Log| {
        if deletes_all { log.end() } else { random.random_range(log.start..=log.end()) }
    };
    delete_each(world, &name, &topic, offset)?;
    Ok(Done::Yes)
}

/// Deletes the records of each partition before the offset that is chosen for it.
pub(super) fn delete_each(
    world: &mut World,
    name: &str,
    topic: &Topic,
    mut choose: impl FnMut(&Log) -> i64,
) -> Result<()> {
    for (log, partition) in topic.logs.iter().zip(0..) {
        let offset = choose(log);
        world.note(format_args!("delete {name}-{partition} before {offset}"));
        persist(|| delete_before(&world.cluster.address(), name, partition, offset))?;
        let topic = world.timeline.change().topics.get_mut(name).context("no topic")?;
        topic.logs[usize::try_from(partition)?].start = offset;
    }
    Ok(())
}

/// Whether there is one partition, and no marker follows its last record. The reference knows
/// neither the offsets of markers nor the order in which a command empties several partitions.
fn ends_with_records(world: &World, name: &str, topic: &Topic) -> Result<bool> {
    let [log] = &topic.logs[..] else { return Ok(false) };
    persist(|| {
        let (session, local) = world.cluster.address().owner_of(name)?;
        Ok(session.offset(local, 0, LATEST)? == log.end())
    })
}

pub(super) fn delete_before(
    address: &Address,
    name: &str,
    partition: i32,
    offset: i64,
) -> Result<()> {
    let (session, name) = address.owner_of(name)?;
    let partitions =
        vec![DeleteRecordsPartition { partition_index: partition, offset, ..Default::default() }];
    let topics = vec![DeleteRecordsTopic { name: name.into(), partitions }];
    let request = DeleteRecordsRequest { topics, timeout_ms: TIMEOUT_MS };
    let answer = session.send(To::Leader(name, partition), &request, i16::MAX)?;
    let result = answer.topics.iter().flat_map(|topic| &topic.partitions).next();
    check(result.context("no answer")?.error_code, &[])
}

pub(super) fn allows_deletion(topic: &Topic) -> bool {
    topic.config("cleanup.policy").contains("delete")
}
