//! Destroys all brokers and restores the cluster: to its newest state, to an earlier point, or to an
//! earlier point and then to a later one.

use std::time::Duration;

use anyhow::{Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use strandline_harness::http::{get_ok, metric_sum};

use super::produce::write_some;
use super::restore_copy::{identify, may_have_expired, restore_words};
use super::{Done, Needs, Operation, Role};
use crate::suites::model::reference::{Reference, Seen};
use crate::suites::model::world::{World, now, past_now, persist, pick};

pub(super) const OPERATION: Operation = Operation {
    name: "restore",
    role: Role::Optional,
    needs: Needs::Store,
    after: Some("snapshot"),
    run,
};

fn run(world: &mut World, random: &mut SmallRng) -> Result<Done> {
    if random.random_bool(0.3) {
        restore_newest(world, random)?;
    } else {
        let earlier = match pick(random, usable_points(world)) {
            Some(time) => time,
            None => world.snapshot()?,
        };
        if let Some((name, _)) = world.pick_topic(random, |_| true) {
            write_some(world, random, &name)?;
        }
        let later = random.random_bool(0.6).then(|| world.snapshot()).transpose()?;
        restore(world, Some(earlier), false)?;
        if later.is_some() {
            // The cluster in between gets time to delete what it does not need itself.
            std::thread::sleep(Duration::from_millis(random.random_range(0..6_000)));
            restore(world, later, false)?;
        }
    }
    world.heal()?;
    Ok(Done::Yes)
}

/// The times of the acknowledged points that will not expire soon.
pub(super) fn usable_points(world: &World) -> Vec<i64> {
    let oldest = now() - world.cluster.retention_ms / 2;
    world.timeline.points().map(|(time, _)| time).filter(|time| *time > oldest).collect()
}

fn restore_newest(world: &mut World, random: &mut SmallRng) -> Result<()> {
    if world.timeline.points().next().is_none() {
        world.snapshot()?;
    }
    let checks_claim = random.random_bool(0.5);
    if checks_claim {
        world.heal()?;
        wait_for_tails(world)?;
    }
    restore(world, None, checks_claim).map(drop)
}

/// Waits until every broker claims that the store has all of its records.
pub(super) fn wait_for_tails(world: &World) -> Result<()> {
    world.cluster.live().try_for_each(|node| {
        persist(|| {
            let metrics = get_ok(&node.ports.admin(), "/metrics")?;
            let age = metric_sum(&metrics, "strandline_tier_recovery_point_seconds", &[]);
            ensure!(age == 0.0, "the recovery point of broker {} is {age} s", node.id);
            Ok(())
        })
    })
}

/// `has_all_records` says that the brokers have reported a recovery point of zero. Returns `at`,
/// unless that point may have expired and the newest one was restored.
pub(super) fn restore(
    world: &mut World,
    at: Option<i64>,
    has_all_records: bool,
) -> Result<Option<i64>> {
    world.cluster.kill_all()?;
    world.transactions.clear();
    // On a slow machine the point may have expired by now.
    let at = at.filter(|time| !may_have_expired(world, *time));
    world.note(format_args!("restore at {at:?}, with all records: {has_all_records}"));
    world.timeline.rest(past_now());
    let old_access_at = at.filter(|_| world.next_number().is_multiple_of(4));
    let flag = if old_access_at.is_some() { " --old-access" } else { "" };
    let report = world.cluster.found(&format!("{}{flag}", restore_words(at)))?;
    world.end_certificates_since(old_access_at.unwrap_or(i64::MAX));
    let mut window = world.timeline.window(at);
    window.has_all_records = has_all_records;
    window.takes_old_access = old_access_at.is_some();
    let mut state = identify(world, &window, world.cluster.any(), &report)?;
    check_offsets_are_skipped(world, &state)?;
    for topic in state.topics.values_mut() {
        topic.history = world.next_number();
    }
    *world.timeline.change() = state;
    if !world.has_tenant() {
        world.end_certificates_since(0);
    }
    if world.reference().terms.is_suspended {
        world.set_suspended(false)?;
    }
    // From here on the newest point is one of the restored cluster.
    world.snapshot().map(|_| at)
}

/// Compares the topics of the `restored` state with those that they replace, and returns what it saw.
pub(super) fn check_offsets_are_skipped(world: &World, restored: &Reference) -> Result<Seen> {
    let seen = persist(|| world.cluster.address().observe())?;
    for (name, former) in &world.reference().topics {
        // A link copies the lost records again.
        let is_own = restored.topics.get(name).is_some_and(|it| !it.is_linked && !former.is_linked);
        if let Some(seen) = seen.topics.get(name).filter(|_| is_own) {
            former.check_offsets_are_skipped(name, seen)?;
        }
    }
    Ok(seen)
}
