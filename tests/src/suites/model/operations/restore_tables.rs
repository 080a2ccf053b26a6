//! Restores the cluster to a point at which only the tables had the rows of deleted records. They
//! must have the same rows again, although later records have replaced some.

use std::collections::BTreeMap;

use anyhow::Result;
use rand::rngs::SmallRng;

use super::delete_records::{allows_deletion, delete_each};
use super::produce::write_some;
use super::restore::restore;
use super::table::{has_table, row_ids};
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Log, Mismatch};
use crate::suites::model::world::{World, persist};

pub(super) const OPERATION: Operation = Operation {
    name: "restore-tables",
    role: Role::Optional,
    needs: Needs::Everything,
    after: Some("table"),
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let mut topics = world.reference().topics.clone();
    topics.retain(|_, it| has_table(it) && it.is_tiered() && !it.is_linked && allows_deletion(it));
    if topics.is_empty() {
        return Ok(Done::NotApplicable);
    }
    let mut before = BTreeMap::new();
    for (name, topic) in &topics {
        persist(|| row_ids(world, name))?;
        // No record is left behind an open transaction, whose end would add rows.
        delete_each(world, name, topic, Log::end)?;
        before.insert(name, persist(|| row_ids(world, name))?);
    }
    let point = world.snapshot()?;
    for name in topics.keys() {
        write_some(world, random, name)?;
        persist(|| row_ids(world, name))?;
    }
    let is_at_point = restore(world, Some(point), false)?.is_some();
    world.heal()?;
    if !is_at_point {
        return Ok(Done::NotApplicable);
    }
    for (name, before) in before {
        world.note(format_args!("the table of {name} had {} rows", before.len()));
        let rows = persist(|| row_ids(world, name))?;
        Mismatch::unless_equal("a restore has changed rows", name, &before, &rows)?;
    }
    Ok(Done::Yes)
}
