//! `zones`: replication through a bucket, with three brokers in three zones.
//!
//! `STRANDLINE_TEST_PARTS=TEXT` runs only the checks whose names contain the text.

mod brokers;
mod bucket;
mod load;
mod objects;
mod outages;
mod refusals;
mod site;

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
    run,
};

type Check = fn(&Path) -> Result<()>;

const CHECKS: &[(&str, Check)] = &[
    ("outages", outages::check),
    ("restarts and transfers", brokers::restarts_and_transfers),
    ("switches and acks", brokers::switches_and_acks),
    ("different settings", brokers::different_settings),
    ("objects", objects::check),
    ("refused settings", refusals::settings),
    ("former level", refusals::former_level),
];

/// Checks that run side by side. They mostly wait.
const THREADS: usize = 2;

fn run(run: &mut Run) -> Result<()> {
    let selected = std::env::var("STRANDLINE_TEST_PARTS").unwrap_or_default();
    let checks: Vec<_> = CHECKS.iter().filter(|(name, _)| name.contains(&selected)).collect();
    let dir = run.dir().to_owned();
    let outcomes =
        parallel::map(&checks, THREADS, |(name, check)| check(&dir.join(name.replace(' ', "-"))));
    for ((name, _), outcome) in checks.into_iter().zip(outcomes) {
        run.check(name, outcome);
    }
    Ok(())
}
