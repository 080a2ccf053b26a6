//! `tenants` and `plans`: a cluster that is run as a service for customers.
//!
//! `STRANDLINE_TEST_PARTS=NAME,NAME tests/run plans` runs only these of its [`PARTS`].

mod kafka;
mod search;
mod site;

use anyhow::{Result, ensure};

use crate::suite::{Class, Run, Suite, When};

pub(crate) const PLANS_SUITE: Suite = Suite {
    name: "plans",
    about: "limits, rates, bills, self-service and erasure of tenants, one by one; their manual",
    when: When::Changed(&["broker", "docs/operations/tenants.md", "tests/src/suites/tenants"]),
    class: Class::Waiting,
    budget_seconds: 300,
    needs: &[],
    inputs: &["docs/operations/tenants.md"],
    run: run_parts,
};

const SELECTED: &str = "STRANDLINE_TEST_PARTS";

/// A name, and checks that start their own brokers.
type Part = (&'static str, fn(&mut Run) -> Result<()>);

const PARTS: &[Part] = &[
];

fn run_parts(run: &mut Run) -> Result<()> {
    let selected = std::env::var(SELECTED).unwrap_or_default();
    let selected: Vec<&str> = selected.split_terminator(',').collect();
    for name in &selected {
        ensure!(PARTS.iter().any(|part| part.0 == *name), "{SELECTED}: there is no part `{name}`");
    }
    for (name, part) in PARTS {
        if selected.is_empty() || selected.contains(name) {
            let outcome = part(run);
            run.check(name, outcome);
        }
    }
    Ok(())
}
