//! `tenants` and `plans`: a cluster that is run as a service for customers.
//!
//! `STRANDLINE_TEST_PARTS=NAME,NAME tests/run plans` runs only these of its [`PARTS`].

mod apply;
mod bucket;
mod commands;
mod customer;
mod deletions;
mod erasure;
mod forget;
mod forget_copies;
mod forget_keys;
mod kafka;
mod life_cycle;
mod limits;
mod links;
mod manual;
mod metering;
mod rates;
mod search;
mod self_service;
mod site;
mod support;
mod tables;
mod traces;

use anyhow::{Result, ensure};

pub(super) use self::search::search;
pub(super) use self::site::{OPERATOR, Site, Store, TIMEOUT, eventually};
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "tenants",
    about: "a customer from creation to erasure through the admin API, on three brokers with kills",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 120,
    needs: &[Need::Minio],
    inputs: &[],
    run: life_cycle::run,
};

pub(crate) const PLANS_SUITE: Suite = Suite {
    name: "plans",
    about: "limits, rates, bills, self-service and erasure of tenants, one by one; their manual",
    when: When::Changed,
    class: Class::Waiting,
    budget_seconds: 420,
    needs: &[Need::Minio, Need::Faketime],
    inputs: &["docs/operations/tenants.md"],
    run: |run| run_parts(run, PARTS),
};

pub(crate) const FORGET_SUITE: Suite = Suite {
    name: "forget",
    about: "a value with a tombstone leaves all disks and object versions, on request and by itself",
    when: When::Changed,
    class: Class::Waiting,
    budget_seconds: 420,
    needs: &[Need::Minio, Need::Python],
    inputs: &[],
    run: |run| run_parts(run, FORGET_PARTS),
};

const SELECTED: &str = "STRANDLINE_TEST_PARTS";

/// A name, and checks that start their own brokers.
type Part = (&'static str, fn(&mut Run) -> Result<()>);

const PARTS: &[Part] = &[
    ("manual", manual::run),
    ("bucket", bucket::run),
    ("links", links::run),
    ("rates", rates::run),
    ("metering", metering::run),
    ("erasure", erasure::run),
    ("deletions", deletions::run),
    ("commands", commands::run),
    ("self_service", self_service::run),
    ("limits", limits::run),
    ("traces", traces::run),
    ("support", support::run),
    ("tables", tables::run),
    ("apply", apply::run),
];

const FORGET_PARTS: &[Part] = &[
    ("holders", forget::run),
    ("copies", forget_copies::run),
    ("deadlines", forget_copies::run_deadlines),
];

fn run_parts(run: &mut Run, parts: &[Part]) -> Result<()> {
    let selected = std::env::var(SELECTED).unwrap_or_default();
    let selected: Vec<&str> = selected.split_terminator(',').collect();
    for name in &selected {
        ensure!(parts.iter().any(|part| part.0 == *name), "{SELECTED}: there is no part `{name}`");
    }
    for (name, part) in parts {
        if selected.is_empty() || selected.contains(name) {
            let outcome = part(run);
            run.check(name, outcome);
        }
    }
    Ok(())
}
