//! Creates the tenant, and a topic within it under a name that the operator may use as well.

use anyhow::{Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use serde_json::json;

use super::create::create;
use super::grant::create_user;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::TENANT;
use crate::suites::model::world::{PASSWORD, TENANT_ADMIN, World, persist};

pub(super) const OPERATION: Operation = Operation {
    name: "tenant",
    role: Role::Optional,
    needs: Needs::Nothing,
    after: Some("tenant"),
    run,
};

pub(super) fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    create_tenant(world, random)?;
    let Some(name) = world.pick_free_name(random, TENANT) else {
        return Ok(Done::NotApplicable);
    };
    create(world, random, &name, true)?;
    Ok(Done::Yes)
}

/// Creates the tenant unless it exists: as an object, or only by the name of a user.
pub(super) fn create_tenant(world: &mut World, random: &mut SmallRng) -> Result<()> {
    if world.has_tenant() {
        return Ok(());
    }
    if world.has_deleted_tenant {
        // A restored cluster repeats the erasure, and refuses the name until that is completed.
        world.heal()?;
    }
    if world.has_deleted_tenant || random.random_bool(0.7) {
        world.note("create the tenant");
        let tenant = json!({ "name": TENANT, "password": PASSWORD }).to_string();
        persist(|| {
            let api = world.operator()?;
            let answer = api.send("POST /v1/tenants", &tenant)?;
            // An earlier attempt may have lost only its answer.
            let found = api.get(&format!("/v1/tenants/{TENANT}"));
            ensure!(found.is_ok_and(|found| found["state"] == "active"), "{answer:?}");
            Ok(())
        })?;
    }
    create_user(world, TENANT_ADMIN)
}
