//! Goal: nothing that was committed is lost or changed, whatever brokers, connections and proposals do (I1, I2, I5 to I9).
//! Method: random steps over the real state machines, with the checks of [`World`]; `STRANDLINE_SEEDS` sets how many
//! histories, `STRANDLINE_SEED` repeats one.

#![allow(missing_docs, reason = "tests")]

use std::hash::{BuildHasher as _, RandomState};

use strandline_replica::rules::{Rule, break_rule};
use strandline_simulation::{Sabotage, World};

const STEPS: usize = 1_500;

fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

fn run(seed: u64, sabotage: Option<Sabotage>) -> Result<(), String> {
    let mut world = World::new(seed, sabotage);
    for step in 0..STEPS {
        world.step().map_err(|error| format!("step {step}: {error}"))?;
    }
    world.heal()?;
    world.lose_one()
}

#[test]
fn committed_records_stay() {
    let first = number("STRANDLINE_SEED").or_else(|| number("STRANDLINE_TEST_SEED"));
    let first = first.unwrap_or_else(|| RandomState::new().hash_one(0));
    let seeds = if number("STRANDLINE_SEED").is_some() {
        1
    } else {
        number("STRANDLINE_SEEDS").unwrap_or(2_000)
    };
    for seed in (0..seeds).map(|seed| first.wrapping_add(seed)) {
        if let Err(error) = run(seed, None) {
            panic!("{error}; repeat it with STRANDLINE_SEED={seed}");
        }
    }
}

#[test]
fn broken_rules_are_noticed() {
    let mut missed = Vec::new();
    for rule in Rule::ALL {
        break_rule(Some(rule));
        match (0..5_000).find_map(|seed| Some((seed, run(seed, None).err()?))) {
            Some((seed, error)) => println!("{rule:?}, seed {seed}: {error}"),
            None => missed.push(rule),
        }
    }
    assert!(missed.is_empty(), "nobody notices {missed:?}");
}

#[test]
fn broken_metadata_are_noticed() {
    for sabotage in Sabotage::ALL {
        // `SameSessionNumbers` needs a late frame from a former leader, which few histories have.
        let found = (0..50_000).find(|seed| run(*seed, Some(sabotage)).is_err());
        println!(
            "{sabotage:?}, seed {}",
            found.unwrap_or_else(|| panic!("{sabotage:?} was not found"))
        );
    }
}
