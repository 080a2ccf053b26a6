//! `healing`: a cluster repairs damage without an operator.

mod advice;
mod backup;
mod damage;
mod leader_zones;
pub(super) mod site;
mod traffic;
mod upkeep;

use std::path::Path;

use anyhow::Result;
use strandline_harness::parallel;

pub(super) use self::site::{check_remedies, flip};
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "healing",
    about: "each kind of damage is repaired from another copy; blocked ports, zones and recoveries",
    when: When::Changed,
    class: Class::Waiting,
    budget_seconds: 240,
    needs: &[Need::Root, Need::Nftables, Need::Minio],
    inputs: &[],
    run,
};

pub(super) type Check = fn(&Path) -> Result<()>;

const CHECKS: &[(&str, Check)] = &[
    ("journal data", damage::journal_data),
    ("journal footer and tail", damage::journal_footer_and_tail),
    ("objects and pages", damage::objects_and_pages),
    ("clone", damage::clone),
    ("discard", damage::discard),
    ("unproven batches", damage::unproven),
    ("blocked port", advice::blocked_port),
    ("point with a blocked port", backup::point_with_a_blocked_port),
    ("offload on a new cluster", backup::offload_on_a_new_cluster),
    ("recovery point without a leader", backup::recovery_point_without_a_leader),
    ("recovery point after a restart", backup::recovery_point_after_a_restart),
    ("crowded zone", advice::crowded_zone),
    ("leaders in their zones", leader_zones::run),
    ("leaders follow traffic", traffic::created),
    ("a cluster opts in", traffic::turned_off),
    ("reads in the own zone are no leader's traffic", traffic::nearby_reads),
    ("traffic between zones", advice::zone_traffic),
    ("replication is compressed", advice::compressed_replication),
    ("groups after a recovery", advice::groups_after_a_recovery),
    ("two snapshots", advice::two_snapshots),
    ("silent store", advice::silent_store),
    ("cache size", upkeep::cache_size),
    ("deleted topics", upkeep::deleted_topics),
    ("interrupted verification", upkeep::interrupted_verification),
];

/// Checks that run side by side. They mostly wait.
const THREADS: usize = 4;

fn run(run: &mut Run) -> Result<()> {
    let dir = run.dir().to_owned();
    let outcomes =
        parallel::map(CHECKS, THREADS, |(name, check)| check(&dir.join(name.replace(' ', "-"))));
    for ((name, _), outcome) in CHECKS.iter().zip(outcomes) {
        run.check(name, outcome);
    }
    Ok(())
}
