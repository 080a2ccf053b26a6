//! Suspends the tenant for a moment. Its connections must end, it must stay locked out through a
//! restart and in a restore point, and afterwards it must have all that it had.

use anyhow::{Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::{TENANT_ADMIN, World, persist};

pub(super) const OPERATION: Operation = Operation {
    name: "suspend",
    role: Role::Optional,
    needs: Needs::Store,
    after: Some("tenant"),
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    if !world.has_tenant() {
        return Ok(Done::NotApplicable);
    }
    let session = persist(|| world.cluster.address().open(Some(TENANT_ADMIN)))?;
    world.set_suspended(true)?;
    persist(|| {
        ensure!(session.topics().is_err(), "a connection of the suspended tenant is still open");
        Ok(())
    })?;
    if random.random_bool(0.5) {
        world.snapshot()?;
    }
    if random.random_bool(0.3) {
        world.cluster.kill_all()?;
        world.cluster.start_nodes()?;
        world.cluster.live().try_for_each(|node| persist(|| node.ports.check_locked_out()))?;
    }
    world.set_suspended(false)?;
    Ok(Done::Yes)
}
