//! Loads an export with `strandline produce`, whose count must be what has arrived. A dry run
//! before it must count the same, and write nothing.

use anyhow::Result;
use rand::rngs::SmallRng;
use serde_json::{Value, json};
use strandline_client::LATEST;

use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Mismatch, Outcome, Record, split};
use crate::suites::model::world::{World, draw_records, persist, pick_partition};

pub(super) const OPERATION: Operation =
    Operation { name: "load", role: Role::Optional, needs: Needs::Everything, after: None, run };

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let Some((name, topic)) = world.pick_topic(random, |_| true) else {
        return Ok(Done::NotApplicable);
    };
    // It returns when the markers of all decided transactions are written.
    world.compare()?;
    let ((partition, index), records) = (pick_partition(random, &topic), draw_records(random));
    let line = |Record { key, value, timestamp, id }: &Record| {
        let record =
            json!({ "key": key, "value": value, "timestamp": timestamp, "headers": [["id", id]] });
        format!("{record}\r\n")
    };
    let file = format!("\u{feff}{}", records.iter().map(line).collect::<String>());
    let file: Vec<u8> = file.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let end = persist(|| {
        let (session, local) = world.cluster.address().owner_of(&name)?;
        session.offset(local, partition, LATEST)
    })?;
    let words = format!("produce {} -p {partition} --input json -o json", split(&name).1);
    let dry_run =
        world.client_of(&name, &format!("{words} --dry-run"))?.input(file.clone()).finish()?;
    if dry_run.is_success() {
        let checked = serde_json::from_str::<Value>(&dry_run.stdout)?["checked"].take();
        Mismatch::unless_equal(
            "a dry run counts other records",
            &name,
            &json!(records.len()),
            &checked,
        )?;
    }
    let ended = world.client_of(&name, &words)?.input(file).finish()?;
    let Some(log) = world.timeline.change().topics.get_mut(&name).map(|it| &mut it.logs[index])
    else {
        return Ok(Done::NotApplicable);
    };
    if !ended.is_success() {
        log.allow(&records);
        return Ok(Done::NotApplicable);
    }
    let written = serde_json::from_str::<Value>(&ended.stdout)?["records"].take();
    Mismatch::unless_equal("produce counts other records", &name, &json!(records.len()), &written)?;
    log.append(end, &records, Outcome::Plain).map_err(|it| it.of(&name))?;
    world.note(format_args!("loaded {} records at {end} of {name}-{partition}", records.len()));
    Ok(Done::Yes)
}
