//! Creates a topic that is not tiered, or turns tiering on for one. A topic that does not say which it
//! wants is tiered by the brokers.

use anyhow::{Context as _, Result, ensure};
use rand::rngs::SmallRng;
use strandline_harness::tools;
use strandline_protocol::messages::IncrementalAlterConfigsRequest;
use strandline_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};

use super::create::create;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::{World, check, configs, persist};

pub(super) const OPERATION: Operation =
    Operation { name: "untiered", role: Role::Optional, needs: Needs::Nothing, after: None, run };

const TIERED: &str = "remote.storage.enable";

/// Kafka's numbers for a topic as a resource, and for the deletion of a config.
const TOPIC: i8 = 2;
const DELETE: i8 = 1;

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    if let Some((name, _)) = world.pick_topic(random, |topic| !topic.is_tiered()) {
        // The former release does not tier it, and a plan may not allow it.
        if world.cluster.is_whole() && !name.contains('/') && tools::mixed_program()?.is_none() {
            unset_tiering(world, &name)?;
            persist(|| {
                let configs = world.cluster.address().owner_of(&name)?.0.configs(&name)?;
                ensure!(configs[TIERED] == "true", "{name} is not tiered without the config");
                Ok(())
            })?;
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

fn unset_tiering(world: &World, name: &str) -> Result<()> {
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
