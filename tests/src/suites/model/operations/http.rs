//! Writes and reads records over HTTP. The reference believes what a response says about each record.

use anyhow::{Context as _, Result, ensure};
use rand::rngs::SmallRng;
use serde_json::json;

use super::{Done, Needs, Operation, Role};
use crate::suites::http::Fate;
use crate::suites::model::reference::{Mismatch, Outcome, Record, split};
use crate::suites::model::world::{World, draw_records, persist, pick_partition};

pub(super) const WRITE: Operation = Operation {
    name: "http-write",
    role: Role::Optional,
    needs: Needs::Nothing,
    after: None,
    run: write,
};

/// It also opens the history, so that its cursors meet all other operations.
pub(super) const READ: Operation = Operation {
    name: "http-read",
    role: Role::Optional,
    needs: Needs::Store,
    after: Some("http-read"),
    run: |world, _| world.compare_http().map(|()| Done::Yes),
};

fn write(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some((name, topic)) = world.pick_topic(random, |_| true) else {
        return Ok(Done::NotApplicable);
    };
    let (tenant, local) = split(&name);
    let Some(api) = world.http_of(tenant)? else { return Ok(Done::NotApplicable) };
    let (partition, index) = pick_partition(random, &topic);
    let line = |Record { key, value, timestamp, id }: &Record| {
        json!({
            "partition": partition, "key": key, "value": value, "timestamp": timestamp,
            "headers": [["id", id]],
        })
    };
    persist(|| {
        let records = draw_records(random);
        let log =
            &mut world.timeline.change().topics.get_mut(&name).context("no topic")?.logs[index];
        let fates = api.try_to_write(local, &records.iter().map(line).collect::<Vec<_>>());
        let fates = fates
            .map_err(|it| Mismatch::wrong("a response contradicts itself", format!("{it:#}")))?;
        for (record, fate) in records.chunks(1).zip(&fates) {
            match fate {
                Fate::Written(place) => {
                    log.append(place.offset, record, Outcome::Plain).map_err(|it| it.of(&name))?
                }
                Fate::Unknown => log.allow(record),
                Fate::NotWritten => {}
            }
        }
        world.note(format_args!("over HTTP to {name}: {fates:?}"));
        ensure!(fates.iter().all(Fate::is_written), "{name}: {fates:?}");
        Ok(Done::Yes)
    })
}
