//! Goal: every restore point that is called complete restores to the reference, with and without the
//! records that were uploaded after it.
//!
//! Method: one broker runs the real uploads of segments and tails, restore points, compaction, merges,
//! retention, recovery and the collector, side by side in paused time. Its disk is simulated, and its
//! metadata applies commands without Raft. Its store delays, reorders, fails and never answers requests.
//! Meanwhile a random history writes, decides transactions, deletes records and holds elections. Now and
//! then a copy of the store is restored, and what a consumer reads is compared with a plain list.
//!
//! `tests/seeds` has the variables that choose histories; `STRANDLINE_TRACE=1` prints the steps. A seed
//! fixes the steps and the store's faults, but not the order of blocking work within one millisecond.

mod broker;
mod consumer;
mod reference;
mod restores;
mod scenarios;
mod steps;
mod store;
mod world;

use std::collections::BTreeMap;

use parking_lot::Mutex;
use strandline_seeds::{check_seeds, seed_count};

use self::world::World;

const THOROUGH_SEEDS: u64 = 300;

/// What the thorough run must have been through.
const REACHED: [&str; 11] = [
    "commit revoked",
    "compacted",
    "deleted records back",
    "incomplete point",
    "later records",
    "merged",
    "objects collected",
    "purged before the upload",
    "records lost in an election",
    "retention",
    "segment named",
];

#[test]
fn every_complete_point_restores_to_the_reference() {
    let count = seed_count(20, THOROUGH_SEEDS);
    let reached = Mutex::new(BTreeMap::<&str, u64>::new());
    check_seeds(count, |seed| {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_time().start_paused(true).build().unwrap();
        let events = runtime.block_on(Box::pin(World::play(seed)))?;
        events.iter().for_each(|event| *reached.lock().entry(event).or_default() += 1);
        Ok(())
    });
    let reached = reached.into_inner();
    println!("{count} histories: {reached:?}");
    assert!(count < THOROUGH_SEEDS || reached.keys().eq(&REACHED), "only {reached:?}");
}
