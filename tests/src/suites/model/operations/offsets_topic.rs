//! Turns on `__consumer_offsets`, or turns it off for a while. Once it exists, every comparison
//! checks that it shows the offsets of the groups without a tenant, and nothing else.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};
use rand::rngs::SmallRng;
use strandline_harness::tools;

use super::{Done, Needs, Operation, Role, commit, delete, health};
use crate::suites::model::reference::{Mismatch, split};
use crate::suites::model::world::{GROUPS, World, persist};
use crate::suites::monitors::{Monitor, OFFSETS_TOPIC};

pub(super) const OPERATION: Operation = Operation {
    name: "offsets-topic",
    role: Role::Optional,
    needs: Needs::Everything,
    after: Some("commit"),
    run: |world, _| turn_on(world),
};

pub(super) const PAUSE: Operation = Operation {
    name: "offsets-topic-off",
    role: Role::Optional,
    needs: Needs::Everything,
    after: Some("offsets-topic"),
    run: pause,
};

/// The disks can only become empty without the topic.
pub(super) const REMOVE: Operation = Operation {
    name: "offsets-topic-removed",
    role: Role::Closing,
    needs: Needs::Everything,
    after: None,
    run: |world, _| remove(world).map(|()| Done::Yes),
};

fn turn_on(world: &World) -> Result<Done> {
    if tools::mixed_program()?.is_some() {
        return Ok(Done::NotApplicable);
    }
    enable(world, true)?;
    persist(|| {
        ensure!(exists(world)?, "no broker has created {OFFSETS_TOPIC}");
        Ok(())
    })?;
    compare(world).map(|()| Done::Yes)
}

/// Offsets are committed and deleted while no broker writes the topic.
fn pause(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    if !persist(|| exists(world))? {
        return Ok(Done::NotApplicable);
    }
    enable(world, false)?;
    health::expect(world, &["job"])?;
    for operation in [commit::OPERATION, delete::OPERATION, commit::OPERATION] {
        (operation.run)(world, random)?;
    }
    compare(world).map(|()| Done::Yes)
}

fn remove(world: &World) -> Result<()> {
    if persist(|| exists(world))? {
        compare(world)?;
        enable(world, false)?;
        persist(|| world.cluster.address().delete_topic(OFFSETS_TOPIC, false))?;
    }
    Ok(())
}

/// Does nothing without the topic.
pub(super) fn compare(world: &World) -> Result<()> {
    if !persist(|| exists(world))? {
        return Ok(());
    }
    // A restore may have returned to a time when it was off.
    enable(world, true)?;
    persist(|| {
        let (address, mut monitor) = (world.cluster.address(), Monitor::default());
        let session = address.open(None)?;
        monitor.poll(&session)?;
        let mut found = BTreeMap::new();
        for (name, group) in monitor.groups {
            for ((topic, partition), offset) in group.offsets {
                found.insert((name.clone(), topic, partition), offset);
            }
        }
        // Links and other operations have groups of their own, so the cluster is asked.
        let groups = found.keys().map(|(group, ..)| group.as_str()).chain(GROUPS);
        let mut expected = BTreeMap::new();
        for group in groups.collect::<BTreeSet<_>>() {
            expected.extend(session.committed(group)?);
        }
        let own = world.reference().topics.iter().filter(|(name, _)| split(name).0.is_empty());
        for (name, topic) in own.filter(|(_, topic)| !topic.is_linked) {
            for ((group, partition), offset) in &topic.offsets {
                expected.insert((group.clone(), name.clone(), *partition), offset.clone());
            }
        }
        Ok(Mismatch::unless_equal("other offsets", OFFSETS_TOPIC, &expected, &found)?)
    })
}

pub(super) fn enable(world: &World, value: bool) -> Result<()> {
    let words = format!("cluster config --set offsets.topic.enable={value}");
    persist(|| world.cluster.client(&words)?.output()).map(drop)
}

fn exists(world: &World) -> Result<bool> {
    let session = world.cluster.address().open(None)?;
    let topics = session.block_on(session.client().metadata(None))?.topics;
    Ok(topics.iter().any(|topic| topic.is_internal))
}
