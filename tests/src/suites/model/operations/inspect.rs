//! Looks at a topic as a person would: for the records of a key, and for the lag of its groups.

use anyhow::{Context, Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use serde_json::{Value, json};

use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{TENANT, Topic, is_tenants, split};
use crate::suites::model::world::{GROUPS, World, persist, pick};

pub(super) const OPERATION: Operation = Operation {
    name: "inspect",
    role: Role::Optional,
    needs: Needs::Store,
    after: Some("commit"),
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    // A link copies offsets when it likes.
    let Some((name, topic)) = world.pick_topic(random, |topic| !topic.is_linked) else {
        return Ok(Done::NotApplicable);
    };
    let key = format!("k{}", random.random_range(0..4));
    let node = pick(random, world.cluster.live()).context("no broker is up")?;
    world.note(format_args!("inspect {key} of {name}, with broker {}", node.id));
    let (api, local) = (node.api_of(split(&name).0)?, split(&name).1);
    persist(|| {
        let (records, ranges) = read(world, &name, &topic, &key)?;
        let words = format!("consume {local} --key {key} --isolation read_committed");
        let printed = world.client_of(&name, &words)?.args(["--format", "%p %o\n"]).output()?;
        let mut found: Vec<_> = printed.lines().collect();
        found.sort_unstable();
        ensure!(found == records, "`{words}` finds {found:?} instead of {records:?}");
        check_current(world, &name, &key)?;
        for group in
            GROUPS.into_iter().filter(|group| topic.offsets.keys().any(|(of, _)| of == group))
        {
            let lag = |((start, end), partition): (&(i64, i64), i32)| {
                let committed = topic.offsets.get(&(group.to_owned(), partition));
                // These groups have no members, so only their commits tell what they read.
                committed.map_or(0, |(offset, _)| (end - offset.max(start)).max(0))
            };
            let expected = json!(ranges.iter().zip(0..).map(lag).sum::<i64>());
            let lags: Value = api.get(&format!("/v1/group-lags?group={group}&topic={local}"))?;
            ensure!(lags["items"][0]["lag"] == expected, "the lag is {expected}, not {lags}");
            if is_tenants(&name) {
                let (operator, path) = (node.api_of("")?, "/v1/group-lags?group");
                let named = operator.get(&format!("{path}={TENANT}/{group}&topic={name}"))?;
                let within = operator.with(&format!("Strandline-Tenant: {TENANT}"));
                let within = within.get(&format!("{path}={group}&topic={local}"))?;
                for lags in [named, within] {
                    ensure!(lags["items"][0]["lag"] == expected, "the operator sees {lags}");
                }
            }
        }
        Ok(())
    })?;
    Ok(Done::Yes)
}

/// `--current` prints the last committed record of `key` in the first partition, unless that is a tombstone.
fn check_current(world: &World, name: &str, key: &str) -> Result<()> {
    let (session, local) = world.cluster.address().owner_of(name)?;
    let records = session.read_log(local, 0)?.committed.records;
    let last = records.iter().rfind(|(_, record)| record.key == key);
    let expected =
        last.filter(|(_, record)| record.value.is_some()).map(|(offset, _)| offset.to_string());
    let words = format!("consume {local} --key {key} --partition 0 --current --format %o");
    let found = world.client_of(name, &words)?.output().ok();
    ensure!(found == expected, "`{words}` finds {found:?} instead of {expected:?}");
    Ok(())
}

/// The start and the end of a partition.
type Range = (i64, i64);

/// The committed records of `key`, each as its partition and offset, and the ranges of the partitions.
/// The next comparison checks such a read against the reference.
fn read(world: &World, name: &str, topic: &Topic, key: &str) -> Result<(Vec<String>, Vec<Range>)> {
    let (session, local) = world.cluster.address().owner_of(name)?;
    let (mut records, mut ranges) = (Vec::new(), Vec::new());
    for partition in 0..i32::try_from(topic.logs.len())? {
        let seen = session.read_log(local, partition)?;
        let own = seen.committed.records.iter().filter(|(_, record)| record.key == key);
        records.extend(own.map(|(offset, _)| format!("{partition} {offset}")));
        ranges.push((seen.uncommitted.start, seen.uncommitted.end));
    }
    records.sort_unstable();
    Ok((records, ranges))
}
