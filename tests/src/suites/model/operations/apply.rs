//! Applies an export of the cluster with `--prune`, which must change nothing, and then a file that
//! changes a config of a topic.

use anyhow::{Result, ensure};
use rand::rngs::SmallRng;
use serde_json::{Value, json};

use super::configure::draw_change;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::split;
use crate::suites::model::world::{World, configs, persist};

pub(super) const OPERATION: Operation =
    Operation { name: "apply", role: Role::Optional, needs: Needs::Nothing, after: None, run };

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    // All brokers must agree first, because the two commands ask different ones.
    world.compare_api()?;
    persist(|| {
        let exported = world.cluster.admin("export")?.output()?;
        let plan = world.cluster.admin("apply --file - --prune --dry-run --output json")?;
        let plan: Value = serde_json::from_str(&plan.input(exported.as_str()).output()?)?;
        ensure!(plan == json!([]), "the export differs from the cluster by {plan}:\n{exported}");
        Ok(())
    })?;
    let picked = world.pick_topic(random, |_| true);
    let Some((name, mut topic)) = picked.filter(|(name, _)| split(name).0.is_empty()) else {
        return Ok(Done::Yes);
    };
    let changes = configs(&[draw_change(random, &topic)]);
    let file = json!({ "topics": { &name: { "configs": changes } } }).to_string();
    world.note(format_args!("apply {file}"));
    persist(|| world.cluster.admin("apply --file -")?.input(file.as_str()).output())?;
    topic.configure(&changes);
    world.put_topic(&name, topic)?;
    Ok(Done::Yes)
}
