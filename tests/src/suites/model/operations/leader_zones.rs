//! Names the zones of a topic's leaders. Later steps meet the preference, also when its brokers are gone.

use anyhow::{Context as _, Result};
use rand::rngs::SmallRng;
use rand::seq::SliceRandom as _;
use strandline_harness::tools;

use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Mismatch, split};
use crate::suites::model::world::{World, configs, persist};

pub(super) const OPERATION: Operation = Operation {
    name: "leader-zones",
    role: Role::Optional,
    needs: Needs::Everything,
    after: None,
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    // A tenant's plan may forbid it.
    let picked = world.pick_topic(random, |_| true).filter(|(name, _)| split(name).0.is_empty());
    let (Some((name, _)), None) = (picked, tools::mixed_program()?) else {
        return Ok(Done::NotApplicable);
    };
    // Each broker has a zone of its own.
    let mut order: Vec<i32> = world.cluster.nodes.iter().map(|node| node.id).collect();
    order.shuffle(random);
    let zones: Vec<_> = order.iter().map(|id| format!("zone-{id}")).collect();
    world.configure(&name, &configs(&[("leader.zones", &zones.join(","))]))?;
    persist(|| {
        let (session, local) = world.cluster.address().owner_of(&name)?;
        for partition in session.topics()?.remove(local).context("the topic is gone")? {
            let expected = order[..partition.replica_nodes.len().min(order.len())].to_vec();
            Mismatch::unless_equal(
                "replicas outside their zones",
                &name,
                &expected,
                &partition.replica_nodes,
            )?;
        }
        Ok(())
    })?;
    Ok(Done::Yes)
}
