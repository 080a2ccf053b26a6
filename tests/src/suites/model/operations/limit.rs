//! Sets a limit of the tenant close to what it uses, and creates topics until one must be refused.
//! The limit often stays, and the other operations then keep within it.

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;
use serde_json::json;
use strandline_protocol::ErrorCode;

use super::create::{create_drawn, draw_topic};
use super::tenant::create_tenant;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Mismatch, TENANT, Topic};
use crate::suites::model::world::{World, persist, pick};

pub(super) const OPERATION: Operation =
    Operation { name: "limit", role: Role::Optional, needs: Needs::Nothing, after: None, run };

const PLAN: &str = "model";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Limit {
    /// It is set in the tenant's plan.
    Topics,
    /// It is the tenant's own.
    Partitions,
}

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    create_tenant(world, random)?;
    let (topics, partitions) = world.reference().used();
    let (limit, used) = match random.random_bool(0.5) {
        true => (Limit::Topics, topics),
        false => (Limit::Partitions, partitions),
    };
    set_limit(world, limit, Some((used + random.random_range(0..=2)).saturating_sub(1).max(1)))?;
    while let Some(name) = pick(random, world.unused_names(TENANT)) {
        let topic = draw_topic(world, random, true);
        if !world.reference().has_room(&name, 1, topic.logs.len()) {
            check_refused(world, &name, &topic)?;
            break;
        }
        create_drawn(world, random, &name, topic)?;
    }
    for node in world.cluster.live() {
        persist(|| {
            let (expected, found) = (world.reference().used(), node.ports.used()?);
            Ok(Mismatch::unless_equal("other counts", TENANT, &expected, &found)?)
        })?;
    }
    if random.random_bool(0.5) {
        set_limit(world, limit, None)?;
    }
    Ok(Done::Yes)
}

fn set_limit(world: &mut World, limit: Limit, max: Option<usize>) -> Result<()> {
    world.note(format_args!("the limit of {limit:?} is {max:?}"));
    let value = max.map_or_else(|| "none".to_owned(), |max| max.to_string());
    let patch = |path: &str, body| {
        persist(|| {
            let answer =
                world.operator()?.send(&format!("PATCH /v1/{path}"), &format!("{body}"))?;
            anyhow::ensure!(answer.status < 300, "{path}: {answer:?}");
            Ok(())
        })
    };
    let tenant = format!("tenants/{TENANT}");
    if limit == Limit::Topics {
        patch(&format!("plans/{PLAN}"), json!({ "limits": { "topics": value } }))?;
        patch(&tenant, json!({ "plan": PLAN }))?;
        world.timeline.change().terms.topics_max = max;
    } else {
        patch(&tenant, json!({ "limits": { "partitions": value } }))?;
        world.timeline.change().terms.partitions_max = max;
    }
    Ok(())
}

/// Every broker must refuse the topic, also one that has not heard of the limit yet.
fn check_refused(world: &World, name: &str, topic: &Topic) -> Result<()> {
    world.note(format_args!("{name} with {} partitions is refused", topic.logs.len()));
    world.cluster.live().try_for_each(|node| {
        persist(|| {
            let (code, message) = node.ports.address().try_to_create_topic(name, topic)?;
            if code == ErrorCode::None.code() {
                return Err(Mismatch::wrong("a limit is exceeded", name.to_owned()).into());
            }
            let refused = ErrorCode::PolicyViolation.code();
            Ok(Mismatch::unless_equal("another refusal", &message, &refused, &code)?)
        })
    })
}
