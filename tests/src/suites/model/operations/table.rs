//! Turns the Iceberg table of a topic on. [`EVERY_TABLE`] compares all tables with their topics,
//! whatever has happened to those since.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use rand::Rng as _;
use rand::rngs::SmallRng;
use serde_json::Value;

use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Mismatch, Topic};
use crate::suites::model::world::{World, configs, persist};
use crate::suites::tables::rows_of;

pub(super) const OPERATION: Operation = Operation {
    name: "table",
    role: Role::Optional,
    needs: Needs::Store,
    after: Some("table"),
    run,
};

pub(super) const EVERY_TABLE: Operation = Operation {
    name: "every-table",
    role: Role::Closing,
    needs: Needs::Everything,
    after: None,
    run: compare_all,
};

fn has_table(topic: &Topic) -> bool {
    topic.configs.contains_key("table.mode")
}

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    // The plans of tenants forbid tables.
    let topics = world
        .reference()
        .topics
        .iter()
        .filter(|(name, topic)| !name.contains('/') && !has_table(topic));
    let names: Vec<String> = topics.map(|(name, _)| name.clone()).collect();
    for name in &names {
        let spec = ["day(timestamp)", "partition", "none"][random.random_range(0..3)];
        let table = [
            ("table.mode", "raw"),
            ("table.commit.interval", "1000"),
            ("table.snapshot.retention.ms", "10000"),
            ("table.partition.by", spec),
        ];
        world.configure(name, &configs(&table))?;
    }
    compare_all(world, random)
}

fn compare_all(world: &mut World, _: &mut SmallRng) -> Result<Done> {
    let topics: Vec<_> =
        world.reference().topics.iter().filter(|(_, topic)| has_table(topic)).collect();
    if topics.is_empty() {
        return Ok(Done::NotApplicable);
    }
    world.note("compare the tables with their topics");
    persist(|| {
        // A link keeps adding records, and compaction removing them, so the logs are read first.
        let logs: Vec<_> = topics
            .iter()
            .map(|(name, topic)| committed(world, name, topic))
            .collect::<Result<_>>()?;
        let tables: Vec<_> =
            topics.iter().map(|(name, _)| caught_up(world, name)).collect::<Result<_>>()?;
        let node = world.cluster.live().next().context("no broker is up")?;
        let rows = rows_of(&node.table_lines()?, &tables)?;
        topics.iter().zip(logs).zip(rows).try_for_each(|(((name, topic), log), rows)| {
            compare(topic, log, &rows).context(format!("the table of {name}"))
        })
    })?;
    Ok(Done::Yes)
}

/// The ids of the committed records, by partition and offset.
type Ids = BTreeMap<(usize, i64), String>;

fn committed(world: &World, name: &str, topic: &Topic) -> Result<Ids> {
    let ((session, local), mut ids) = (world.cluster.address().owner_of(name)?, Ids::new());
    for partition in 0..topic.logs.len() {
        let records = session.read_log(local, partition.try_into()?)?.committed.records;
        ids.extend(records.into_iter().map(|(offset, record)| ((partition, offset), record.id)));
    }
    Ok(ids)
}

/// The name of a topic's table, if that claims to have all records.
fn caught_up(world: &World, name: &str) -> Result<String> {
    let details = world.operator()?.get(&format!("/v1/tables/{name}"))?;
    let has_all = |of: &Value| of["topic_end"].as_i64().is_some_and(|end| of["table_end"] == end);
    let partitions = details["partitions"].as_array().context("no partitions")?;
    ensure!(
        partitions.iter().all(has_all) && details["table"]["state"] == "following",
        "{details}"
    );
    Ok(format!("topics.{}", details["table"]["name"].as_str().context("no name")?))
}

fn compare(topic: &Topic, mut missing: Ids, rows: &[Value]) -> Result<()> {
    let mut seen = Ids::new();
    for row in rows {
        let place = (
            row["partition"].as_u64().context("no partition")?.try_into()?,
            row["offset"].as_i64().context("no offset")?,
        );
        let hex = row["headers"][0]["value"].as_str().context("no header")?.as_bytes().chunks(2);
        let id = hex
            .map(|digits| anyhow::Ok(char::from(u8::from_str_radix(str::from_utf8(digits)?, 16)?)))
            .collect::<Result<String>>()?;
        let is_right = match missing.remove(&place) {
            Some(own) => own == id,
            None => topic.logs.get(place.0).is_some_and(|log| log.may_have_had(place.1, &id)),
        };
        if !is_right || seen.insert(place, id).is_some() {
            return Err(Mismatch::wrong(
                "a row is no committed record, or is there twice",
                row.to_string(),
            )
            .into());
        }
    }
    // Unless retention has deleted them meanwhile.
    missing.first_key_value().map_or(Ok(()), |record| {
        Err(Mismatch::behind("a record has no row", format!("{record:?}")).into())
    })
}
