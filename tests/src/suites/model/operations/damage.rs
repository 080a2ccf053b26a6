//! Damages a segment or a tail object for a moment. If `tier verify` or `tier drill` finds nothing
//! wrong, a restore must be complete.

use anyhow::{Context, Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::restore_copy::check_copy;
use super::{Done, Needs, Operation, Role};
use crate::shared::common::files;
use crate::suites::healing::flip;
use crate::suites::model::world::{World, pick};

pub(super) const OPERATION: Operation =
    Operation { name: "damage", role: Role::Optional, needs: Needs::Everything, after: None, run };

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    world.snapshot()?;
    let kind = if random.random_bool(0.5) { "segment" } else { "tail" };
    let mut objects = files(&world.cluster.store)?;
    objects.retain(|path| path.extension().is_some_and(|extension| extension == kind));
    let Some((length, path)) =
        pick(random, objects).and_then(|path| Some((path.metadata().ok()?.len(), path)))
    else {
        return Ok(Done::NotApplicable);
    };
    world.expects_errors = true;
    world.note(format_args!("damage {}", path.display()));
    // Records come first in an object. Its last bytes describe them.
    let at = length / 4;
    // The object may be deleted at any time.
    if flip(&path, at).is_err() {
        return Ok(Done::NotApplicable);
    }
    let mut is_claimed_intact = false;
    for words in ["tier verify", "tier drill"] {
        let is_success = world.cluster.admin(words)?.finish()?.is_success();
        world.note(format_args!("{words} succeeds: {is_success}"));
        is_claimed_intact |= is_success;
    }
    if is_claimed_intact {
        check_copy(world, None, |_, _| Ok(false)).context("the store was said to be intact")?;
    }
    if let Err(error) = flip(&path, at) {
        ensure!(!path.exists(), error);
    }
    Ok(Done::Yes)
}
