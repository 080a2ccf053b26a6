//! Creates a topic that is not tiered, or turns tiering on for one. While a topic does not say which it
//! wants, the health report names it.

use anyhow::{Context as _, Result};
use rand::rngs::SmallRng;
use strandline_harness::tools;
use strandline_protocol::messages::IncrementalAlterConfigsRequest;
use strandline_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};

use super::create::create;
use super::{Done, Needs, Operation, Role, health};
use crate::suites::model::world::{World, check, configs, persist};

pub(super) const OPERATION: Operation =
    Operation { name: "untiered", role: Role::Optional, needs: Needs::Nothing, after: None, run };

const TIERED: &str = "remote.storage.enable";

/// Kafka's numbers for a topic as a resource, and for the deletion of a config.
const TOPIC: i8 = 2;
const DELETE: i8 = 1;

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    if let Some((name, _)) = world.pick_topic(random, |topic| !topic.is_tiered()) {
        // The former release does not report it, and a plan may not allow it.
        if world.cluster.is_whole() && !name.contains('/') && tools::mixed_program()?.is_none() {
            unset_tiering(world, &name)?;
            health::expect(world, &["bucket"])?;
        }
        world.configure(&name, &configs(&[(TIERED, "true")]))?;
        return Ok(Done::Yes);
    }
    let Some(name) = world.pick_free_name(random, "") else {
        return Ok(Done::NotApplicable);
    };
    create(world, random, &name, false)?;
    Ok(Done::Yes)
}

fn unset_tiering(world: &mut World, name: &str) -> Result<()> {
    let mut topic = world.topic(name)?;
    topic.configs.remove(TIERED);
    world.put_topic(name, topic)?;
    let unset = AlterableConfig { name: TIERED.into(), config_operation: DELETE, value: None };
    let resources = vec![AlterConfigsResource {
        resource_type: TOPIC,
        resource_name: name.into(),
        configs: vec![unset],
    }];
    let request = IncrementalAlterConfigsRequest { resources, ..Default::default() };
    persist(|| {
        let (session, _) = world.cluster.address().owner_of(name)?;
        check(session.ask(&request)?.responses.pop().context("no answer")?.error_code, &[])
    })
}

/// Follows the remedy for the topics that a restore has brought back without the config.
pub(super) fn decide_tiering(world: &mut World) -> Result<()> {
    let topics = world.reference().topics.iter();
    let undecided = topics.filter(|(_, topic)| topic.config(TIERED).is_empty());
    let names: Vec<String> = undecided.map(|(name, _)| name.clone()).collect();
    names.iter().try_for_each(|name| world.configure(name, &configs(&[(TIERED, "false")])))
}
