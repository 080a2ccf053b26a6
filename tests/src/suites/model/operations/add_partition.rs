//! Adds a partition to a topic, and writes to the topic. One producer begins before the partition exists.

use anyhow::{Context, Result, ensure};
use rand::rngs::SmallRng;
use strandline_harness::tools;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::CreatePartitionsRequest;
use strandline_protocol::messages::create_partitions_request::CreatePartitionsTopic;

use super::produce::write_some;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Mismatch, Topic, split};
use crate::suites::model::world::{
    PARTITIONS_MAX, Producer, TIMEOUT_MS, To, World, check, draw_records, persist,
};

pub(super) const OPERATION: Operation = Operation {
    name: "add-partition",
    role: Role::Optional,
    needs: Needs::Nothing,
    after: None,
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let has_room = |topic: &Topic| topic.logs.len() < PARTITIONS_MAX;
    let picked = world.pick_topic(random, has_room);
    let Some((name, mut topic)) = picked.filter(|(name, _)| world.reference().has_room(name, 0, 1))
    else {
        return Ok(Done::NotApplicable);
    };
    topic.add_partition();
    let count = i32::try_from(topic.logs.len())?;
    world.note(format_args!("{name} gets {count} partitions"));
    let mut early = Producer::idempotent(&world.cluster.address(), split(&name).0)?;
    let first = early.batch((&name, count - 1), draw_records(random), random)?;
    let second = early.batch((&name, count - 1), draw_records(random), random)?;
    for node in world.cluster.live() {
        persist(|| {
            let answer = early.send_to(&node.ports.address(), To::Any, &first);
            let code = answer.as_ref().err().map(|error| error.root_cause().to_string());
            ensure!(
                code.as_deref() == Some(ErrorCode::UnknownTopicOrPartition.name()),
                "{answer:?}"
            );
            Ok(())
        })?;
    }
    persist(|| {
        let (session, name) = world.cluster.address().owner_of(&name)?;
        let topics = vec![CreatePartitionsTopic { name: name.into(), count, assignments: None }];
        let request =
            CreatePartitionsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only: false };
        let result = session.ask(&request)?.results.pop().context("no answer")?;
        // That error means that an earlier attempt has added it.
        check(result.error_code, &[ErrorCode::InvalidPartitions])
            .with_context(|| format!("{:?}", result.error_message))
    })?;
    world.put_topic(&name, topic)?;
    // The former release accepts it.
    if tools::mixed_program()?.is_none() {
        let offset = early.send(&world.cluster.address(), &second).ok();
        Mismatch::unless_equal("a batch has overtaken a refused one", &name, &None, &offset)?;
    }
    world.write(&early, &first)?;
    world.write(&early, &second)?;
    write_some(world, random, &name)?;
    Ok(Done::Yes)
}
