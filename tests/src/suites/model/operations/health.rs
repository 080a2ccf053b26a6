//! The health report, in both directions: every broker's report has a fault that lasts, and all
//! reports become empty once everything works.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::produce::write_some;
use super::{Done, Needs, Operation, Role};
use crate::suites::healing::check_remedies;
use crate::suites::model::reference::{Mismatch, split};
use crate::suites::model::world::{Node, World, persist};

pub(super) const OPERATION: Operation =
    Operation { name: "health", role: Role::Optional, needs: Needs::Everything, after: None, run };

pub(super) const HEALTHY: Operation = Operation {
    name: "healthy",
    role: Role::Closing,
    needs: Needs::Everything,
    after: None,
    run: |world, _| expect_healthy(world).map(|()| Done::Yes),
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    world.expects_errors = true;
    if world.reference().topics.values().any(|topic| topic.is_linked) {
        lose_source(world)?;
    }
    lose_store(world, random)?;
    world.heal()?;
    lose_brokers(world, random)?;
    world.heal()?;
    expect_healthy(world).map(|()| Done::Yes)
}

/// The link also copies schemas, from a registry that belongs to this history alone.
fn lose_source(world: &mut World) -> Result<()> {
    world
        .source
        .as_mut()
        .context("a link without a source")?
        .registry
        .process()
        .signal(Signal::STOP)?;
    let reported = expect(world, &["link"]);
    world.source.as_mut().context("no source")?.registry.process().signal(Signal::CONT)?;
    reported
}

fn lose_store(world: &mut World, random: &mut SmallRng) -> Result<()> {
    let has_table = |topic: &_| super::table::has_table(topic);
    let with_table = world.pick_topic(random, has_table);
    let Some((name, topic)) = with_table.or_else(|| world.pick_topic(random, |it| it.is_tiered()))
    else {
        return Ok(());
    };
    world.cluster.set_store_away(true)?;
    let ends = |world: &World| Ok::<_, anyhow::Error>(format!("{:?}", world.topic(&name)?.logs));
    let before = ends(world)?;
    write_some(world, random, &name)?;
    // A tenant's limit may have refused the records.
    if ends(world)? == before || !topic.is_tiered() {
        return Ok(());
    }
    expect(world, &["uploads", "restore_points"])?;
    // Behind an open transaction, a table has nothing to write.
    if has_table(&topic) && world.transactions.is_empty() {
        expect(world, &["table"])?;
    }
    Ok(())
}

/// Without one broker its only replicas are offline, and without two no offset is committed.
fn lose_brokers(world: &mut World, random: &mut SmallRng) -> Result<()> {
    let count = world.cluster.nodes.len();
    let first = random.random_range(0..count);
    world.cluster.nodes[first].kill()?;
    persist(|| {
        let mut kinds = vec!["broker_down"];
        for name in world.reference().topics.keys() {
            let api = world.cluster.live().next().context("no broker")?.api_of(split(name).0)?;
            let path = format!("/v1/topics/{}/partitions", split(name).1);
            if api.column(&path, "leader").is_ok_and(|leaders| leaders.contains(&Value::Null)) {
                kinds.push("offline");
            }
        }
        check(world, &kinds)
    })?;
    if count == 3 {
        world.cluster.nodes[(first + 1) % count].kill()?;
        expect(world, &["no_majority", "broker_down"])?;
    }
    Ok(())
}

fn findings(world: &World) -> Result<Vec<(i32, Value)>> {
    let read = |node: &Node| {
        let mut health = node.api_of("")?.get("/v1/health")?;
        // The former release does not list its remedies.
        if node.former_program()?.is_none() {
            check_remedies(&health)
                .map_err(|error| Mismatch::wrong("dangerous advice", error.to_string()))?;
        }
        Ok((node.id, health["findings"].take()))
    };
    world.cluster.live().map(read).collect()
}

pub(super) fn expect(world: &World, kinds: &[&str]) -> Result<()> {
    world.note(format_args!("every report has {kinds:?}"));
    persist(|| check(world, kinds))
}

/// Waits until every report has a finding about `subject`, or until none has.
pub(super) fn expect_subject(world: &World, subject: &str, is_expected: bool) -> Result<()> {
    world.note(format_args!("every report has {subject:?}: {is_expected}"));
    persist(|| {
        for (id, found) in findings(world)? {
            let has_it = found.as_array().into_iter().flatten().any(|it| it["subject"] == subject);
            ensure!(has_it == is_expected, "broker {id} is wrong about {subject:?}: {found}");
        }
        Ok(())
    })
}

fn check(world: &World, kinds: &[&str]) -> Result<()> {
    for (id, found) in findings(world)? {
        let reported: BTreeSet<_> =
            found.as_array().into_iter().flatten().filter_map(|it| it["kind"].as_str()).collect();
        let has_all = kinds.iter().all(|kind| reported.contains(kind));
        ensure!(has_all, "the report of broker {id} lacks one of {kinds:?}: {found}");
    }
    Ok(())
}

fn expect_healthy(world: &mut World) -> Result<()> {
    persist(|| {
        for (id, mut found) in findings(world)? {
            let all = found.as_array_mut().context("no findings")?;
            // In a mixed cluster, the former release reports a full tenant to the operator too.
            if strandline_harness::tools::mixed_program()?.is_some() {
                all.retain(|it| it["kind"] != "tenant_limit");
            }
            // These stay until the check that they name has passed.
            for (kind, remedy) in [("drill", "tier drill"), ("damaged_objects", "tier verify")] {
                if all.iter().any(|it| it["kind"] == kind) {
                    world.cluster.admin(remedy)?.output()?;
                }
            }
            if all.iter().any(|it| it["subject"] == "offsets_topic_off") {
                super::offsets_topic::enable(world, true)?;
            }
            for table in all.iter().filter(|it| it["kind"] == "table_differs") {
                let topic = table["topic"].as_str().unwrap_or_default();
                world.cluster.admin(&format!("table acknowledge {topic}"))?.output()?;
            }
            for table in all.iter().filter(|it| it["kind"] == "table") {
                let text = |field: &str| table[field].as_str().unwrap_or_default();
                super::table::follow_remedy(world, text("topic"), text("cause"))?;
            }
            ensure!(found == json!([]), "everything works, but broker {id} reports {found}");
        }
        Ok(())
    })
}
