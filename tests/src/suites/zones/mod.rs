//! `zones`: replication through a bucket, with three brokers in three zones.
//!
//! `STRANDLINE_TEST_PARTS=TEXT` runs only the checks whose names contain the text.

mod brokers;
pub(super) mod bucket;
mod load;
mod objects;
mod outages;
mod refusals;
pub(super) mod site;

use std::path::Path;

use anyhow::Result;
use strandline_harness::parallel;

pub(super) use self::site::set_path;
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "zones",
    about: "replication through a bucket: its outages, its objects, restarts and switches under load",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 240,
    needs: &[Need::Minio],
    inputs: &[],
    run: |run| run_checks(run, CHECKS, THREADS),
};

pub(super) type Check = fn(&Path) -> Result<()>;

const CHECKS: &[(&str, Check)] = &[
    ("outages", outages::check),
    ("restarts and transfers", brokers::restarts_and_transfers),
    ("switches and acks", brokers::switches_and_acks),
    ("different settings", brokers::different_settings),
    ("objects", objects::check),
    ("refused settings", refusals::settings),
];

/// Checks that run side by side. They mostly wait.
const THREADS: usize = 2;

pub(super) fn run_checks(run: &mut Run, checks: &[(&str, Check)], threads: usize) -> Result<()> {
    let selected = std::env::var("STRANDLINE_TEST_PARTS").unwrap_or_default();
    let checks: Vec<_> = checks.iter().filter(|(name, _)| name.contains(&selected)).collect();
    let dir = run.dir().to_owned();
    let outcomes =
        parallel::map(&checks, threads, |(name, check)| check(&dir.join(name.replace(' ', "-"))));
    for ((name, _), outcome) in checks.into_iter().zip(outcomes) {
        run.check(name, outcome);
    }
    Ok(())
}
