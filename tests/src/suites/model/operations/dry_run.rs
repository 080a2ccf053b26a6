//! Dry runs change nothing in the metadata or the store, and are refused if their commands are.

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use rand::rngs::SmallRng;
use strandline_harness::command::{Cmd, Finished};
use strandline_harness::tools;

use super::delete::{delete, is_dispensable};
use super::{Done, Needs, Operation, Role};
use crate::shared::common::files;
use crate::shared::undo_points::undo_points;
use crate::suites::model::reference::{Mismatch, split};
use crate::suites::model::world::{World, persist, pick};

pub(super) const OPERATION: Operation = Operation {
    name: "dry-run",
    role: Role::Optional,
    needs: Needs::Everything,
    after: Some("snapshot"),
    run,
};

/// Who sends a command, and to which port.
#[derive(Debug, Clone, Copy)]
enum Sender<'a> {
    AdminPort,
    Client,
    OwnerOf(&'a str),
}

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    // The former release has no dry runs on the broker.
    let (Some((name, topic)), None) = (world.pick_topic(random, |_| true), tools::mixed_program()?)
    else {
        return Ok(Done::NotApplicable);
    };
    let alive = pick(random, world.cluster.live()).context("no broker is up")?.id;
    let (local, owner) = (split(&name).1, Sender::OwnerOf(&name));
    for sender in [Sender::AdminPort, Sender::Client] {
        check_refused(world, sender, "cluster drain 99")?;
        check_refused(world, sender, &format!("cluster remove {alive}"))?;
        check_refused(world, sender, &format!("cluster replace {alive}"))?;
        check_accepted(world, sender, &format!("cluster drain {alive}"))?;
    }
    check_refused(world, Sender::Client, "group delete unknown")?;
    for words in [
        "plan set small --based-on small",
        "plan set small --limit topcs=5",
        "tenant alter acme --plan unknown",
        "schema delete unknown",
    ] {
        check_refused(world, Sender::AdminPort, words)?;
    }
    let policy = topic.config("cleanup.policy");
    let keeps_local = ["tier.local.copy", "remote.log.copy.disable"].map(|name| topic.config(name));
    let can_offload = topic.is_tiered() && !keeps_local.contains(&"true");
    for (is_accepted, sender, words) in [
        (policy.contains("delete"), owner, format!("topic empty {local}")),
        (policy.contains("compact"), Sender::AdminPort, format!("topic forget {name}")),
        (can_offload, Sender::AdminPort, format!("tier offload {name}")),
        (true, owner, format!("topic alter {local} --set retention.bytes=1")),
    ] {
        match is_accepted {
            true => check_accepted(world, sender, &words)?,
            false => check_refused(world, sender, &words)?,
        }
    }
    if world.has_tenant() {
        check_accepted(world, Sender::AdminPort, "tenant delete acme")?;
        // The reference does not know whether the plan has obstacles.
        dry_run(world, Sender::AdminPort, "tenant restore acme --at 0s")?;
    }
    for words in ["plan set trial --limit topics=5", "plan delete trial"] {
        check_accepted(world, Sender::AdminPort, words)?;
        command(world, Sender::AdminPort, words)?.output()?;
    }
    check_accepted(world, owner, &format!("topic delete {local}"))?;
    world.compare()?;
    if is_dispensable(world, &topic) {
        delete(world, &name)?;
    }
    Ok(Done::Yes)
}

fn command(world: &World, sender: Sender<'_>, words: &str) -> Result<Cmd> {
    match sender {
        Sender::AdminPort => world.cluster.admin(words),
        Sender::Client => world.cluster.client(words),
        Sender::OwnerOf(topic) => world.client_of(topic, words),
    }
}

fn check_accepted(world: &World, sender: Sender<'_>, words: &str) -> Result<()> {
    persist(|| dry_run(world, sender, words)?.succeeded()).map(drop)
}

/// Both the dry run and the command must fail.
fn check_refused(world: &World, sender: Sender<'_>, words: &str) -> Result<()> {
    let dry = dry_run(world, sender, words)?;
    let real = command(world, sender, words)?.finish()?;
    if dry.is_success() || real.is_success() {
        let detail = format!("`{words}`: {} and then {}", dry.all(), real.all());
        return Err(Mismatch::wrong("a dry run or its command is not refused", detail).into());
    }
    Ok(())
}

/// Brokers also change the metadata and the store by themselves, so this needs one run during which
/// they do not. Only previews make points for undos, so no run may add one.
fn dry_run(world: &World, sender: Sender<'_>, words: &str) -> Result<Finished> {
    world.note(format_args!("dry run by {sender:?}: {words}"));
    persist(|| {
        let (points, before) = (undo_points(&world.cluster.store)?, state(world)?);
        let finished = command(world, sender, &format!("{words} --dry-run"))?.finish()?;
        if undo_points(&world.cluster.store)? > points {
            return Err(
                Mismatch::wrong("a dry run has made a restore point", words.to_owned()).into()
            );
        }
        let after = state(world)?;
        ensure!(after.index == before.index, "the metadata changes during `{words}`");
        let changed = &after.objects ^ &before.objects;
        ensure!(changed.is_empty(), "{changed:?} change during `{words}`");
        Ok(finished)
    })
}

struct State {
    /// The last entry of the metadata that any broker has applied.
    index: f64,
    objects: BTreeSet<PathBuf>,
}

fn state(world: &World) -> Result<State> {
    let mut index = 0.0_f64;
    for node in world.cluster.live() {
        index = index.max(node.ports.metric("strandline_metadata_applied_index")?);
    }
    ensure!(index > 0.0, "no broker reports its metadata index");
    Ok(State { index, objects: files(&world.cluster.store)?.into_iter().collect() })
}
