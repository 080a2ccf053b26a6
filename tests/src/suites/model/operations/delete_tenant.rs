//! Deletes the tenant, which erases it. A new tenant of that name must inherit nothing.

use anyhow::{Context, Result};
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::erase::complete;
use super::{Done, Needs, Operation, Role, tenant};
use crate::suites::model::reference::{Erased, TENANT};
use crate::suites::model::world::{World, persist};

pub(super) const OPERATION: Operation = Operation {
    name: "delete-tenant",
    role: Role::Optional,
    needs: Needs::Store,
    after: Some("tenant"),
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    if !world.has_tenant() || !world.timeline.keeps_tiered_topic(Erased::Tenant) {
        return Ok(Done::NotApplicable);
    }
    world.note("delete the tenant");
    let erasure = persist(|| {
        let api = world.operator()?;
        let answer = api.send(&format!("DELETE /v1/tenants/{TENANT}"), "")?;
        // An earlier attempt may have lost only its answer.
        let is_deleted = api.get(&format!("/v1/tenants/{TENANT}"))?["state"] == "deleted";
        let list = api.get("/v1/erasures")?;
        let newest = list["items"].as_array().and_then(|items| items.last());
        newest.filter(|_| is_deleted).cloned().with_context(|| format!("{answer:?}"))
    })?;
    world.has_deleted_tenant = true;
    world.end_certificates_since(0);
    world.schema_ids.remove(TENANT);
    world.transactions.retain(|_, producer| producer.tenant != TENANT);
    complete(world, random, &erasure, Erased::Tenant)?;
    if random.random_bool(0.7) {
        tenant::run(world, random)?;
    }
    Ok(Done::Yes)
}
