//! `tier move` to another directory. The old store is deleted, so everything must have come along.

use std::path::PathBuf;

use anyhow::Result;
use rand::rngs::SmallRng;

use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::{World, persist};

pub(super) const OPERATION: Operation = Operation {
    name: "move-tier",
    role: Role::Optional,
    needs: Needs::Everything,
    after: None,
    run,
};

fn run(world: &mut World, _: &mut SmallRng) -> Result<Done> {
    let old = move_to_directory(world)?;
    persist(|| Ok(std::fs::remove_dir_all(&old)?))?;
    Ok(Done::Yes)
}

/// Moves to a new directory, and returns the old store.
pub(super) fn move_to_directory(world: &mut World) -> Result<PathBuf> {
    let number = world.next_number();
    let store = world.dir.join(format!("store-{number}"));
    std::fs::create_dir(&store)?;
    move_to(world, store)
}

/// Moves to a directory or URL, and returns the old store.
pub(super) fn move_to(world: &mut World, store: PathBuf) -> Result<PathBuf> {
    persist(|| world.cluster.admin("tier move")?.arg(&store).output())?;
    // A replica must be restarted with the new location.
    world.replica = None;
    Ok(std::mem::replace(&mut world.cluster.store, store))
}
