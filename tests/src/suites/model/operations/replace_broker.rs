//! Adds a broker, and drains and removes another one or replaces it after its loss.

use anyhow::{Context, Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::{World, persist};

pub(super) const OPERATION: Operation = Operation {
    name: "replace-broker",
    role: Role::Optional,
    needs: Needs::Everything,
    after: None,
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let index = random.random_range(0..world.cluster.nodes.len());
    let (id, is_lost) = (world.cluster.nodes[index].id, random.random_bool(0.5));
    world.note(format_args!("replace broker {id}, lost: {is_lost}"));
    world.cluster.add_nodes(1)?;
    let words = if is_lost {
        world.cluster.nodes.remove(index).kill()?;
        format!("cluster replace {id}")
    } else {
        persist(|| world.cluster.client(&format!("cluster drain {id}"))?.output())?;
        world.cluster.nodes.remove(index).stop()?;
        format!("cluster remove {id}")
    };
    persist(|| {
        let removed = world.cluster.client(&words)?.output();
        // A command that is repeated after it lost its answer finds no such broker.
        let status = world.cluster.json("cluster status")?;
        let brokers = status["brokers"].as_array().context("no brokers")?;
        ensure!(brokers.iter().all(|broker| broker["id"] != id), "{removed:?}, and then {status}");
        Ok(())
    })?;
    world.heal()?;
    Ok(Done::Yes)
}
