//! Goal: a compacted log has the last committed record of every key, and nothing that was deleted comes back, whatever
//! happens to the journal; producers and leader epochs are those of a log that was never compacted (I2, I3, I4, I17,
//! I18). Method: random keyed records, deletions and transactions go to two logs. One is compacted, copied forward, cut,
//! and loses its power at random steps of the disk; the other only takes the same batches. Both are read as a consumer
//! with read_committed does. The settings of the topic change all the time, and those of the broker between starts.
#![allow(missing_docs, clippy::unwrap_used, clippy::print_stdout)]

#[path = "../journal/support.rs"]
#[allow(dead_code)]
mod support;

mod consumer;
mod damage;
mod purge;
mod settings;
mod start;
mod world;

use strandline_seeds::{check_seeds, seed_count};

use crate::support::sim_options;
use crate::world::Coverage;

const SEEDS: u64 = 400;

#[test]
fn a_compacted_log_says_the_same_as_one_that_is_not() {
    let options = sim_options();
    let count = seed_count(10, SEEDS);
    let coverage = Coverage::default();
    check_seeds(count, |seed| world::run(seed, &options, &coverage));
    println!("{count} seeds: {coverage:?}");
    assert!(count < SEEDS || coverage.is_complete(), "not reached: {coverage:?}");
}
