//! Runs all brokers without `tier.url` for a while. They report it, deny no offset, and lose nothing.
//! A topic that they create meanwhile is tiered. While only some lack it, all report the difference.

use anyhow::{Context as _, Result, ensure};
use rand::rngs::SmallRng;
use strandline_harness::tools;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::FetchRequest;
use strandline_protocol::messages::fetch_request::{FetchPartition, FetchTopic};

use super::create::draw_topic;
use super::produce::write_some;
use super::{Done, Needs, Operation, Role, health};
use crate::suites::model::reference::Mismatch;
use crate::suites::model::world::{To, World, check, persist};

pub(super) const OPERATION: Operation = Operation {
    name: "missing-store",
    role: Role::Optional,
    needs: Needs::Everything,
    after: Some("offload"),
    run,
};

/// The last version of Fetch with topic names.
const FETCH_BY_NAME: i16 = 12;

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let picked = world.pick_topic(random, |it| it.is_tiered() && it.config("retention.ms") == "-1");
    // The former release says that the offsets are gone.
    let (Some((name, topic)), None) = (picked, tools::mixed_program()?) else {
        return Ok(Done::NotApplicable);
    };
    world.expects_errors = true;
    restart_all(world, true)?;
    health::expect(world, &["reads"])?;
    for partition in 0..i32::try_from(topic.logs.len())? {
        persist(|| fetch_oldest(world, &name, partition))?;
    }
    write_some(world, random, &name)?;
    create_by_default(world, random)?;
    restart_all(world, false)?;
    world.compare().map(|()| Done::Yes)
}

fn create_by_default(world: &mut World, random: &mut SmallRng) -> Result<()> {
    let Some(name) = world.pick_free_name(random, "") else { return Ok(()) };
    let topic = draw_topic(world, random, true);
    let mut asked = topic.clone();
    asked.configs.remove("remote.storage.enable");
    world.note(format_args!("create {name} without a store: {:?}", asked.configs));
    persist(|| world.cluster.address().create_topic(&name, &asked))?;
    world.put_topic(&name, topic)?;
    write_some(world, random, &name)
}

fn restart_all(world: &mut World, lacks_store: bool) -> Result<()> {
    let count = world.cluster.nodes.len();
    for index in 0..count {
        world.cluster.nodes[index].stop()?;
        world.cluster.nodes[index].lacks_store = lacks_store;
        world.heal()?;
        health::expect_subject(world, "setting tier.url", index + 1 < count)?;
    }
    Ok(())
}

fn fetch_oldest(world: &World, topic: &str, partition: i32) -> Result<()> {
    let (session, name) = world.cluster.address().owner_of(topic)?;
    let oldest = session.client().offset_at(name, partition, strandline_client::EARLIEST);
    let fetch_offset = session.block_on(oldest)?.context("no log start")?;
    let partitions = vec![FetchPartition { partition, fetch_offset, ..Default::default() }];
    let topics = vec![FetchTopic { topic: name.into(), partitions, ..Default::default() }];
    let request = FetchRequest { topics, ..Default::default() };
    let answer = session.send(To::Leader(name, partition), &request, FETCH_BY_NAME)?;
    let found = answer.responses.iter().flat_map(|topic| &topic.partitions).next();
    let code = found.context("no answer")?.error_code;
    ensure!(
        code != ErrorCode::OffsetOutOfRange.code(),
        Mismatch::wrong("the log start is out of range", format!("{topic}-{partition}"))
    );
    check(code, &[ErrorCode::KafkaStorageError])
}
