//! Goal: a consumer gets the same answer from the disk, a follower and the bucket.
//!
//! Method: random histories drive real journals on simulated disks and a real tier over a store in
//! memory, one step at a time and with a simulated clock. After each step, a consumer reads from a random
//! offset with random limits and filters as a Kafka client does. What it gets is compared with a plain
//! list. `tests/seeds` has the variables that choose histories; `STRANDLINE_TRACE=1` prints the steps.

#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a test panics, and prints its steps")]

mod consumer;
mod gaps;
#[allow(dead_code, clippy::too_many_lines, reason = "it belongs to the tests of the tier")]
#[path = "../../../../../tiering/tests/tier/memory_log.rs"]
mod memory_log;
mod reference;
mod steps;
mod world;

use std::collections::BTreeMap;

use parking_lot::Mutex;
use strandline_seeds::{check_seeds, seed_count};

use crate::world::World;

const THOROUGH_SEEDS: u64 = 1_000;

/// What the thorough run must have been through.
const REACHED: [&str; 16] = [
    "aborted records hidden",
    "batch above the limit",
    "gap at the end",
    "gap skipped",
    "journal compacted",
    "marker removed",
    "merged",
    "packed before compaction",
    "read from a follower",
    "read from the store",
    "repaired",
    "retention",
    "store compacted",
    "unpacked",
    "sent as zstd",
    "unset timestamp stored",
];

#[test]
fn every_copy_gives_the_same_answer() {
    let count = seed_count(100, THOROUGH_SEEDS);
    let reached = Mutex::new(BTreeMap::<&str, u64>::new());
    check_seeds(count, |seed| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let world = runtime.block_on(World::play(seed))?;
        world.reached.iter().for_each(|event| *reached.lock().entry(event).or_default() += 1);
        Ok(())
    });
    let reached = reached.into_inner();
    println!("{count} histories: {reached:?}");
    assert!(count < THOROUGH_SEEDS || reached.keys().eq(&REACHED), "only {reached:?}");
}
