//! Drops an upsert table with `table.upsert.rebuild=exact`. That is refused, or changes no row.

use anyhow::Result;
use rand::rngs::SmallRng;

use super::table::{REBUILD, committed, is_upsert, row_ids};
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::Mismatch;
use crate::suites::model::world::{World, configs, persist};

pub(super) const OPERATION: Operation = Operation {
    name: "rebuild-table",
    role: Role::Optional,
    needs: Needs::Store,
    after: Some("table"),
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some((name, topic)) = world.pick_topic(random, is_upsert) else {
        return Ok(Done::NotApplicable);
    };
    let bounds = || {
        let logs = committed(world, &name, &topic)?;
        let last = |records: &[(i64, _)]| records.last().map(|(offset, _)| *offset);
        Ok(logs.iter().map(|log| (log.start, last(&log.records))).collect::<Vec<_>>())
    };
    let (former_bounds, former) = (persist(bounds)?, persist(|| row_ids(world, &name))?);
    let is_dropped = persist(|| {
        world.cluster.address().configure(&name, &configs(&[(REBUILD, "exact")]))?;
        match world.cluster.admin(&format!("table drop {name} --yes"))?.output() {
            Err(error) if format!("{error:#}").contains(REBUILD) => Ok(false),
            dropped => dropped.map(|_| true),
        }
    })?;
    world.note(format_args!("rebuild the table of {name}: allowed={is_dropped}"));
    let rows = persist(|| row_ids(world, &name))?;
    // Retention, or the timeout of a transaction, may have changed the topic meanwhile.
    if persist(bounds)? == former_bounds {
        Mismatch::unless_equal("a rebuild has changed rows", &name, &former, &rows)?;
    }
    Ok(Done::Yes)
}
