//! Restores a copy of the cluster as it was at some time, and compares it with the reference.
//!
//! Any time within `tier.trash.retention` must work, however long ago the point before it was made.

use anyhow::{Context, Result};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use serde_json::Value;

use super::restore::usable_points;
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Mismatch, Reference, Seen, Window};
use crate::suites::model::world::{
    Node, OTHER_RETENTION, Ports, World, now, persist, pick, report_of, set,
};

pub(super) const OPERATION: Operation = Operation {
    name: "restore-copy",
    role: Role::Optional,
    needs: Needs::Store,
    after: Some("snapshot"),
    run,
};

/// The product's clock and the model's may differ by this much about when a point expires.
const EXPIRY_SLACK_MS: i64 = 1_000;

/// No broker of the cluster has had this id.
const COPY_ID: i32 = 1_000;

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some((first, _)) = world.timeline.points().next() else {
        return Ok(Done::NotApplicable);
    };
    let earliest = first.max(now() - world.cluster.retention_ms / 2);
    let any = random.random_range(earliest..=now().max(earliest));
    let at = pick(random, usable_points(world)).filter(|_| random.random_bool(0.6));
    check_copy(world, Some(at.unwrap_or(any)), |world, at| Ok(may_have_expired(world, at)))?;
    Ok(Done::Yes)
}

pub(super) fn may_have_expired(world: &World, time: i64) -> bool {
    time < now() - world.cluster.retention_ms + EXPIRY_SLACK_MS
}

pub(super) fn restore_words(at: Option<i64>) -> String {
    let option = at.map(|time| format!(" --at {time}")).unwrap_or_default();
    format!("cluster restore --yes --output json{option}")
}

/// Restores a copy and checks it, unless the time `is_gone` by the end of the restore.
pub(super) fn check_copy(
    world: &mut World,
    at: Option<i64>,
    is_gone: impl Fn(&World, i64) -> Result<bool>,
) -> Result<()> {
    if at.is_some_and(|at| !world.timeline.is_known(at)) {
        return Ok(());
    }
    let number = world.next_number();
    world.note(format_args!("copy-{number} at {at:?}"));
    let (dir, store) = (world.dir.join(format!("copy-{number}")), world.dir.join("store-of-copy"));
    let mut node = Node::new(COPY_ID, world.ports.scratch, dir);
    let command = node.command(&restore_words(at), &store)?.args(set(&[OTHER_RETENTION]));
    let report = report_of(command.arg("--copy-of").arg(&world.cluster.store));
    if !at.map_or(Ok(false), |at| is_gone(world, at))? {
        let checked = report.and_then(|report| {
            node.spawn(node.command("server", &store)?.args(set(&[OTHER_RETENTION])))?;
            node.wait_until_ready()?;
            identify(world, &world.timeline.window(at), node.ports, &report)
        });
        checked.with_context(|| format!("copy-{number}, restored at {at:?}"))?;
        node.kill()?;
    }
    [&node.dir, &store]
        .into_iter()
        .filter(|dir| dir.exists())
        .try_for_each(std::fs::remove_dir_all)?;
    Ok(())
}

/// Finds the state that a restored cluster has, and checks what the restore has reported about it.
/// A tenant that is suspended in that state is resumed, so that it can be read.
pub(super) fn identify(
    world: &World,
    window: &Window<'_>,
    ports: Ports,
    report: &str,
) -> Result<Reference> {
    let rows: Vec<Value> = serde_json::from_str(report).with_context(|| report.to_owned())?;
    let source = world.source.as_ref().map(|source| &source.topic);
    let terms = persist(|| ports.terms())?;
    if terms.is_suspended {
        persist(|| ports.check_locked_out())?;
        persist(|| ports.set_suspended(false))?;
    }
    let observe =
        || anyhow::Ok(Seen { terms, subjects: ports.subjects()?, ..ports.address().observe()? });
    let state = persist(|| Ok(window.identify(&observe()?, source)?));
    let state =
        state.with_context(|| format!("the restore reported {}", Value::from(rows.clone())))?;
    // A link may have created its topic again since.
    for (name, topic) in state.topics.iter().filter(|(_, it)| it.is_tiered() && !it.is_linked) {
        let row = rows.iter().find(|row| row["topic"] == **name);
        let reported = row.map(|row| (row["partitions"].clone(), row["missing"].clone()));
        let expected = Some((topic.logs.len().into(), 0.into()));
        Mismatch::unless_equal(
            "a wrong report of partitions and missing offsets",
            name,
            &expected,
            &reported,
        )?;
    }
    Ok(state)
}
