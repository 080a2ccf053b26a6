//! The brokers stop one after another, and the last one loses its disk. Whatever the product advises
//! then must keep every record that another disk or the store has.

use anyhow::{Result, ensure};
use rand::rngs::SmallRng;
use rand::seq::SliceRandom as _;

use super::produce::write_some;
use super::restore::wait_for_tails;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::world::{World, persist};

pub(super) const OPERATION: Operation = Operation {
    name: "lose-last",
    role: Role::Optional,
    needs: Needs::Everything,
    after: None,
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    // With two replicas, the last broker may be alone with the new records until they are uploaded.
    let Some((name, topic)) = world.pick_topic(random, |it| it.replicas > 2 || it.is_tiered())
    else {
        return Ok(Done::NotApplicable);
    };
    let mut order = [0, 1, 2];
    order.shuffle(random);
    let ([first, second, last], ids) = (order, order.map(|index| world.cluster.nodes[index].id));
    world.note(format_args!("brokers {ids:?} stop, and the last one loses its disk"));
    world.cluster.nodes[first].stop()?;
    write_some(world, random, &name)?;
    if topic.replicas == 2 {
        wait_for_tails(world)?;
    }
    world.cluster.nodes[second].stop()?;
    world.cluster.start_in_slot_of(last)?;
    follow_advice(world, &ids[2..], "")?;
    write_some(world, random, &name)?;
    world.compare()?;
    Ok(Done::Yes)
}

/// Runs the `cluster replace` commands that the status or `said` names, until the `lost` brokers are
/// gone and the cluster is healthy.
pub(super) fn follow_advice(world: &mut World, lost: &[i32], said: &str) -> Result<()> {
    persist(|| {
        let status = world.cluster.json("cluster status")?;
        let brokers = status["brokers"].as_array().into_iter().flatten();
        let mut left =
            brokers.filter_map(|broker| lost.iter().find(|id| broker["id"] == **id)).peekable();
        let (is_done, advice) = (left.peek().is_none(), format!("{status} {said}"));
        for id in left {
            let remedies = [" --unclean", "\n"].map(|end| format!("cluster replace {id}{end}"));
            if let Some(words) = remedies.iter().find(|words| advice.contains(*words)) {
                let finished = world.cluster.client(words.trim_end())?.finish()?;
                world.note(format_args!("{words}: {}", finished.all()));
            }
        }
        ensure!(is_done, "the status is {status}");
        Ok(())
    })?;
    world.heal()
}
