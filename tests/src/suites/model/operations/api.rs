//! Changes a topic's configs or a group's offsets through the admin API of any broker, and reads the
//! cluster through the admin API of all of them.

use anyhow::{Context, Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use serde_json::{Value, json};

use super::configure::draw_change;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Topic, split};
use crate::suites::model::world::{GROUPS, World, configs, persist, pick};

pub(super) const OPERATION: Operation =
    Operation { name: "api", role: Role::Optional, needs: Needs::Nothing, after: None, run };

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some((name, mut topic)) = world.pick_topic(random, |_| true) else {
        return Ok(Done::NotApplicable);
    };
    let node = pick(random, world.cluster.live()).context("no broker is up")?;
    let (api, local) = (node.api_of(split(&name).0)?, split(&name).1);
    let send = |status, line: String, body: Value| {
        world.note(format_args!("{line} {body} for {name}"));
        persist(|| api.expect(status, &line, &body))
    };
    if random.random_bool(0.5) {
        let changes = configs(&[draw_change(random, &topic)]);
        send(204, format!("PATCH /v1/topics/{local}/configs"), json!({ "configs": changes }))?;
        topic.configure(&changes);
    } else {
        let group = GROUPS[random.random_range(0..GROUPS.len())];
        let body = json!({ "topic": local, "to": "latest" });
        record_reset(
            &mut topic,
            group,
            &send(200, format!("POST /v1/groups/{group}/offsets"), body)?,
        )?;
    }
    world.put_topic(&name, topic)?;
    world.compare_api()?;
    Ok(Done::Yes)
}

/// From now on, the group must have the offsets that the response has reported.
fn record_reset(topic: &mut Topic, group: &str, response: &Value) -> Result<()> {
    let changes = response["partitions"].as_array().context("no partitions")?;
    ensure!(changes.len() == topic.logs.len(), "the reset has left out partitions: {response}");
    for change in changes {
        let partition = i32::try_from(change["partition"].as_i64().context("no partition")?)?;
        let offset = change["after"].as_i64().context("no offset")?;
        topic.offsets.insert((group.to_owned(), partition), (offset, String::new()));
    }
    Ok(())
}
