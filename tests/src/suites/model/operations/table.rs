//! Turns Iceberg tables on, some with upsert. [`EVERY_TABLE`] compares all tables with their topics,
//! whatever has happened to those since.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use serde_json::Value;

use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Mismatch, Read, Topic};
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

/// The reference does not have this config, because the checks change it.
pub(super) const REBUILD: &str = "table.upsert.rebuild";

pub(super) fn has_table(topic: &Topic) -> bool {
    topic.configs.contains_key("table.mode")
}

pub(super) fn is_upsert(topic: &Topic) -> bool {
    topic.configs.contains_key("table.upsert")
}

fn has_topic_keys(topic: &Topic) -> bool {
    topic.configs.get("table.upsert.scope").is_some_and(|scope| scope == "topic")
}

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    let topics = world.reference().topics.iter().filter(|(_, topic)| !has_table(topic));
    let topics: Vec<_> = topics.map(|(name, topic)| (name.clone(), topic.is_linked)).collect();
    for (name, is_linked) in &topics {
        let mut table = vec![
            ("table.mode", "raw"),
            ("table.commit.interval", "1000"),
            ("table.snapshot.retention.ms", "10000"),
        ];
        // The source of a link decides about the cleanup policy.
        if !is_linked && random.random_bool(0.4) {
            table.extend([("table.upsert", "true"), ("cleanup.policy", "compact,delete")]);
            table.extend(random.random_bool(0.6).then_some(("table.upsert.deletes", "true")));
            // Keys are in all partitions, which would block a table without a scope.
            let scope = if random.random_bool(0.5) { "topic" } else { "partition" };
            table.push(("table.upsert.scope", scope));
        } else {
            let spec = ["day(timestamp)", "partition", "none"][random.random_range(0..3)];
            table.push(("table.partition.by", spec));
        }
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
        topics.iter().zip(logs).zip(rows).try_for_each(|(((name, topic), logs), rows)| {
            compare(topic, &logs, &rows).context(format!("the table of {name}"))
        })
    })?;
    Ok(Done::Yes)
}

/// The ids of the records that a topic's table has, once it has caught up.
pub(super) fn row_ids(world: &World, name: &str) -> Result<BTreeSet<String>> {
    let node = world.cluster.live().next().context("no broker is up")?;
    let rows = rows_of(&node.table_lines()?, &[caught_up(world, name)?])?.concat();
    rows.iter().map(id_of).collect()
}

/// The committed records of each partition.
pub(super) fn committed(world: &World, name: &str, topic: &Topic) -> Result<Vec<Read>> {
    let (session, local) = world.cluster.address().owner_of(name)?;
    let read = |partition: usize| Ok(session.read_log(local, partition.try_into()?)?.committed);
    (0..topic.logs.len()).map(read).collect()
}

/// The name of a topic's table, if that claims to have all records.
fn caught_up(world: &World, name: &str) -> Result<String> {
    let details = world.operator()?.get(&format!("/v1/tables/{}", name.replace('/', "%2F")))?;
    let has_all = |of: &Value| of["topic_end"].as_i64().is_some_and(|end| of["table_end"] == end);
    let partitions = details["partitions"].as_array().context("no partitions")?;
    follow_remedy(world, name, details["table"]["problem"].as_str().unwrap_or_default())?;
    ensure!(
        partitions.iter().all(has_all) && details["table"]["state"] == "following",
        "{details}"
    );
    let part = |field: &str| details["table"][field].as_str().context("no name");
    Ok(format!("{}.{}", part("namespace")?, part("name")?))
}

/// Solves the problems that a restore or a clone causes by design.
pub(super) fn follow_remedy(world: &World, name: &str, problem: &str) -> Result<()> {
    // A restore keeps a table that was created after its point, perhaps with other settings.
    let has_other_settings = problem.starts_with("the table was created with");
    if has_other_settings || problem.contains(REBUILD) {
        world.note(format!("{name}: {problem}"));
        world.cluster.address().configure(name, &configs(&[(REBUILD, "lossy")]))?;
    }
    if has_other_settings {
        world.cluster.admin(&format!("table drop {name} --yes"))?.output()?;
    }
    Ok(())
}

/// Whether the last record of `key` in `partition` can decide about its row.
///
/// Across partitions, the highest timestamp that the table has read decides. It has read the records
/// that are left, and perhaps those that are gone.
fn may_decide(topic: &Topic, logs: &[Read], partition: usize, key: &str) -> bool {
    let left = logs.iter().flat_map(|log| &log.records).filter(|(_, record)| record.key == key);
    topic.logs[partition].timestamp_max(key) >= left.map(|(_, record)| record.timestamp).max()
}

/// The ids of the records that must have a row, by partition and offset.
fn expected(topic: &Topic, logs: &[Read]) -> BTreeMap<(usize, i64), String> {
    let mut ids = BTreeMap::new();
    for (partition, log) in logs.iter().enumerate() {
        let mut later_keys = BTreeSet::new();
        let has_rival = |key: &str| {
            has_topic_keys(topic)
                && (0..logs.len()).any(|at| at != partition && may_decide(topic, logs, at, key))
        };
        for (offset, record) in log.records.iter().rev() {
            let is_last = later_keys.insert(&record.key);
            let has_row = if is_upsert(topic) {
                is_last && record.value.is_some() && !has_rival(&record.key)
            } else {
                // The table may have read a compacted log, of which a restore has an earlier state.
                is_last || !topic.logs[partition].may_be_compacted
            };
            if has_row {
                ids.insert((partition, *offset), record.id.clone());
            }
        }
    }
    ids
}

fn compare(topic: &Topic, logs: &[Read], rows: &[Value]) -> Result<()> {
    let (mut missing, mut places, mut keys) =
        (expected(topic, logs), BTreeSet::new(), BTreeSet::new());
    for row in rows {
        let partition: usize = row["partition"].as_u64().context("no partition")?.try_into()?;
        let offset = row["offset"].as_i64().context("no offset")?;
        let (id, key) = (id_of(row)?, text(&row["key"])?);
        let is_right = match missing.remove(&(partition, offset)) {
            Some(own) => own == id,
            // A row outlives its record, but not a later record of its key that the table could read.
            None => {
                topic.logs.get(partition).zip(logs.get(partition)).is_some_and(|(log, read)| {
                    log.may_have_had(offset, &id)
                        && !(is_upsert(topic) && log.had_key_from(read.start.max(offset + 1), &key))
                        && (!has_topic_keys(topic) || may_decide(topic, logs, partition, &key))
                })
            }
        };
        let scope = (!has_topic_keys(topic)).then_some(partition);
        let is_single =
            places.insert((partition, offset)) && (keys.insert((scope, key)) || !is_upsert(topic));
        if !is_right || !is_single {
            let what = "a row is no committed record, is outdated, or is there twice";
            return Err(Mismatch::wrong(what, row.to_string()).into());
        }
    }
    // Unless retention has deleted them meanwhile.
    missing.first_key_value().map_or(Ok(()), |record| {
        Err(Mismatch::behind("a record has no row", format!("{record:?}")).into())
    })
}

fn id_of(row: &Value) -> Result<String> {
    row["headers"].get(0).map_or_else(|| Ok(String::new()), |header| text(&header["value"]))
}

/// The text in a column of bytes, which is printed as hexadecimal digits.
fn text(column: &Value) -> Result<String> {
    let pairs = column.as_str().context("a column is null")?.as_bytes().chunks(2);
    let bytes = pairs.map(|digits| anyhow::Ok(u8::from_str_radix(str::from_utf8(digits)?, 16)?));
    Ok(String::from_utf8(bytes.collect::<Result<_>>()?)?)
}
