//! Checks that the model detects each deliberate bug in compaction.

use strandline_log::{JournalOptions, Sabotage};
use strandline_seeds::{first_failure, first_seed};

use crate::support::sim_options;
use crate::world::{Coverage, run};

/// Seeds within which a broken build must be caught.
const SEEDS: u64 = 2_000;

fn caught(sabotage: Sabotage) {
    let options = JournalOptions { sabotage: Some(sabotage), ..sim_options() };
    let failure =
        first_failure(first_seed(), SEEDS, |seed| run(seed, &options, &Coverage::default()));
    let (seed, error) = failure.unwrap_or_else(|| panic!("{sabotage:?} was not noticed"));
    println!("{sabotage:?} caught by seed {seed}: {error}");
}

#[test]
fn records_that_replace_others_although_they_were_aborted_are_caught() {
    caught(Sabotage::CompactAborted);
}

#[test]
fn keys_that_are_forgotten_are_caught() {
    caught(Sabotage::CompactUnlearned);
}
