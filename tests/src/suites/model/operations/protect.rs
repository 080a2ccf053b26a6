//! Protects a topic, and tries every way to take records from it, also after faults.

use anyhow::{Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use serde_json::json;
use strandline_protocol::ErrorCode;

use super::delete_records::delete_before;
use super::produce::write_some;
use super::{Done, Needs, Operation, Role, kill, power_cut};
use crate::suites::model::reference::{Mismatch, Topic, split};
use crate::suites::model::world::{Node, World, configs, persist};

pub(super) const OPERATION: Operation = Operation {
    name: "protect",
    role: Role::Optional,
    // It may kill a broker.
    needs: Needs::Everything,
    after: Some("create"),
    run,
};

const PROTECTION: &str = "deletion.protection";

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let deletes = |topic: &Topic| topic.config("cleanup.policy") == "delete";
    let Some((name, _)) = world.pick_topic(random, deletes) else {
        return Ok(Done::NotApplicable);
    };
    world.configure(&name, &configs(&[(PROTECTION, "true")]))?;
    write_some(world, random, &name)?;
    match random.random_range(0..3) {
        0 => drop((kill::OPERATION.run)(world, random)?),
        1 => drop((power_cut::OPERATION.run)(world, random)?),
        _ => {}
    }
    world.cluster.live().try_for_each(|node| try_to_delete(world, node, &name))?;
    world.compare()?;
    world.configure(&name, &configs(&[(PROTECTION, "false")]))?;
    // Other operations delete what they like, also after a restore, which would keep the protection.
    world.heal()?;
    world.snapshot()?;
    Ok(Done::Yes)
}

pub(super) fn has_level(world: &World, wanted: i64) -> bool {
    let level = persist(|| world.operator()?.get("/v1/cluster/level"));
    level.is_ok_and(|level| level["current"].as_i64() >= Some(wanted))
}

fn try_to_delete(world: &World, node: &Node, name: &str) -> Result<()> {
    let address = node.ports.address();
    let is_refused = |what: &str, attempt: &dyn Fn() -> Result<()>| {
        persist(|| match attempt() {
            Ok(()) => Err(Mismatch::wrong(
                "a protected topic has accepted it",
                format!("{what} of {name}"),
            )
            .into()),
            Err(error) if format!("{error:#}").contains(ErrorCode::PolicyViolation.name()) => {
                Ok(())
            }
            Err(error) => Err(error),
        })
    };
    is_refused("the deletion", &|| address.delete_topic(name, true))?;
    is_refused("the deletion by the operator", &|| address.delete_topic(name, false))?;
    is_refused("DeleteRecords", &|| delete_before(&address, name, 0, -1))?;
    for change in [
        &[("retention.ms", "1")][..],
        &[("retention.bytes", "1")],
        &[("cleanup.policy", "compact")],
        &[(PROTECTION, "false"), ("retention.ms", "1")],
    ] {
        is_refused("a change of configs", &|| address.configure(name, &configs(change)))?;
    }
    for config in ["remote.log.copy.disable", "unclean.leader.election.enable"] {
        is_refused(config, &|| address.configure(name, &configs(&[(config, "true")])))?;
    }
    let erasure = format!("POST /v1/topics/{}/erase", name.replace('/', "%2F"));
    persist(|| world.operator()?.expect(409, &erasure, &json!({})))?;
    let tenant = split(name).0;
    if !tenant.is_empty() {
        let answer =
            persist(|| world.operator()?.send(&format!("DELETE /v1/tenants/{tenant}"), ""))?;
        ensure!(answer.status >= 400, "the tenant of the protected {name} was deleted");
    }
    Ok(())
}
