//! Lets a topic replicate through a bucket, which may fail for a while. The topic mostly keeps that
//! path, so that the other operations and faults meet it.

use anyhow::{Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use rustix::fs::{CWD, RenameFlags, renameat_with};
use strandline_harness::carriers::{PATH, Route};
use strandline_harness::http::get_ok;
use strandline_harness::wait::wait_until;

use super::produce::write_some;
use super::{Done, Needs, Operation, Role};
use crate::shared::common::files;
use crate::suites::model::reference::split;
use crate::suites::model::world::{TIMEOUT, World, configs, persist, pick};

pub(super) const OPERATION: Operation = Operation {
    name: "replication-path",
    role: Role::Optional,
    needs: Needs::Everything,
    after: Some("replication-path"),
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    // The tenant's plan may not allow the path.
    let topics =
        world.reference().topics.iter().filter(|(name, topic)| {
            split(name).0.is_empty() && !topic.is_linked && topic.replicas > 1
        });
    let name = pick(random, topics).map(|(name, _)| name.clone());
    let Some(name) = name else {
        return Ok(Done::NotApplicable);
    };
    world.configure(&name, &configs(&[(PATH, "store")]))?;
    write_by(Route::Store, world, random, &name)?;
    if random.random_bool(0.5) {
        world.note("a file takes the place of the bucket for replication");
        let bucket = world.cluster.carriers();
        let aside = bucket.with_extension("aside");
        std::fs::write(&aside, "")?;
        let exchange = || renameat_with(CWD, &bucket, CWD, &aside, RenameFlags::EXCHANGE);
        exchange()?;
        write_by(Route::Fallback, world, random, &name)?;
        exchange()?;
    }
    if random.random_bool(0.2) {
        world.configure(&name, &configs(&[(PATH, "direct")]))?;
        write_some(world, random, &name)?;
    }
    Ok(Done::Yes)
}

/// Writes until the counters show that records have taken `route`.
fn write_by(route: Route, world: &mut World, random: &mut SmallRng, name: &str) -> Result<()> {
    let sent = |world: &World| {
        let metrics = world.cluster.live().map(|node| get_ok(&node.ports.admin(), "/metrics"));
        anyhow::Ok(route.bytes(&metrics.collect::<Result<String>>()?))
    };
    let before = sent(world)?;
    wait_until(&format!("records take the route {route:?}"), TIMEOUT, || {
        write_some(world, random, name)?;
        Ok(sent(world)? > before)
    })
}

/// Waits until the bucket is empty, whichever brokers were killed or lost.
pub(super) fn wait_for_sweep(world: &World) -> Result<()> {
    persist(|| {
        let mut left = files(&world.cluster.carriers())?;
        // A broker that is killed during an upload leaves a file that is not an object.
        left.retain(|path| !path.to_string_lossy().contains('#'));
        ensure!(left.is_empty(), "the bucket for replication still has {left:?}");
        Ok(())
    })
}
