//! `tenant restore` to an acknowledged point. Nothing outside the tenant may change.

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::clone::is_too_old;
use super::produce::write_some;
use super::restore::check_offsets_are_skipped;
use super::table::{has_table, is_upsert, row_ids};
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Mismatch, Reference, TENANT, is_tenants};
use crate::suites::model::world::{TENANT_ADMIN, World, past_now, persist, pick};

pub(super) const OPERATION: Operation = Operation {
    name: "restore-tenant",
    role: Role::Optional,
    needs: Needs::Everything,
    after: Some("tenant"),
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    // The former release always takes the old users and ACLs.
    let has_former = world.cluster.live().any(|node| !matches!(node.former_program(), Ok(None)));
    if !world.has_tenant() || has_former {
        return Ok(Done::NotApplicable);
    }
    let mut topics = world.reference().topics.iter();
    let table =
        topics.find(|(name, topic)| is_tenants(name) && has_table(topic) && !is_upsert(topic));
    // Only a table has the rows of expired records, so they are compared with a new point.
    let table = table.map(|(name, _)| name.clone()).filter(|_| random.random_bool(0.5));
    let rows = table.as_ref().map(|name| persist(|| row_ids(world, name))).transpose()?;
    let since =
        if candidates(world).is_empty() || table.is_some() { world.snapshot()? } else { 0 };
    let points =
        candidates(world).into_iter().filter(|(time, _)| table.is_none() || *time >= since);
    let Some((at, former)) = pick(random, points) else {
        return Ok(Done::NotApplicable);
    };
    let own = world.reference().topics.keys().filter(|name| is_tenants(name));
    if let Some(name) = pick(random, own.cloned()) {
        write_some(world, random, &name)?;
    }
    world.set_suspended(true)?;
    let takes_old_access = random.random_bool(0.3);
    let flag = if takes_old_access { " --old-access" } else { "" };
    let (began, words) = (past_now(), format!("tenant restore {TENANT} --at {at}{flag}"));
    world.note(&words);
    let is_restored = persist(|| match world.cluster.admin(&words)?.output() {
        Ok(_) => Ok(true),
        Err(error) => {
            world.note(format_args!("{error:#}"));
            if is_too_old(world, at) { Ok(false) } else { Err(error) }
        }
    })?;
    world.set_suspended(false)?;
    if is_restored {
        let mut state = world.reference().clone();
        state.restore_tenant(&former, || world.next_number());
        let seen = check_offsets_are_skipped(world, &state)?;
        for (name, topic) in state.topics.iter_mut().filter(|(name, _)| is_tenants(name)) {
            seen.topics.get(name).into_iter().for_each(|seen| topic.follow_skipping_groups(seen));
        }
        if takes_old_access {
            state.take_tenants_access(&former);
        }
        *world.timeline.change() = state;
        world.transactions.retain(|_, producer| producer.tenant != TENANT);
    }
    for name in former.topics.keys().filter(|name| is_tenants(name)) {
        world.adopt_denial(name)?;
    }
    // The restore replaces one thing after the other, in an order that it does not promise.
    let ended = world.snapshot()?;
    world.timeline.forget(began..ended);
    world.compare()?;
    if let Some((name, before)) = table.zip(rows) {
        let after = persist(|| row_ids(world, &name))?;
        if let Some(lost) = before.difference(&after).next() {
            return Err(Mismatch::wrong(
                "the restore of a tenant has lost a row",
                format!("{name}: {lost}"),
            )
            .into());
        }
    }
    Ok(if is_restored { Done::Yes } else { Done::NotApplicable })
}

/// The points at which the tenant existed, and had no more than it may have now.
fn candidates(world: &World) -> Vec<(i64, Reference)> {
    let unused = Reference { terms: world.reference().terms, ..Reference::default() };
    let points = world.timeline.points().filter(|(time, state)| {
        let (topics, partitions) = state.used();
        state.users.contains(TENANT_ADMIN)
            && unused.has_room(TENANT_ADMIN, topics, partitions)
            && !is_too_old(world, *time)
    });
    points.map(|(time, state)| (time, state.clone())).collect()
}
