//! `simulation`: the histories of `tests/simulation/cluster`, from the seed of the run on.

use std::time::Duration;

use anyhow::Result;
use strandline_harness::workspace::cargo;

use crate::shared::cargo_test;
use crate::suite::{Class, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "simulation",
    about: "whole clusters under random faults, in virtual time",
    when: When::Always,
    class: Class::Cpu,
    budget_seconds: 120,
    needs: &[],
    inputs: &[],
    run,
};

fn run(run: &mut Run) -> Result<()> {
    // The long form simulates about 25 hours, which is enough to reach every named situation.
    let tests = [
        ("the_metadata_survives_random_faults", run.amount(16_u32, 2_000)),
        ("a_seed_repeats_its_history_exactly", run.amount(2, 200)),
        ("random_seeds_pass", run.amount(44, 660)),
        ("a_seed_repeats_its_history_of_whole_nodes_exactly", run.amount(4, 100)),
    ];
    for (test, seeds) in tests {
        let finished = cargo()
            .args(["test", "--profile", "ci", "--workspace", "--test", "simulation", test])
            .env("STRANDLINE_TEST_SEED", run.seed().to_string())
            .env("STRANDLINE_SEEDS", seeds.to_string())
            .timeout(Duration::from_secs(3 * 3_600))
            .finish()?;
        cargo_test::record(run, finished);
    }
    Ok(())
}
