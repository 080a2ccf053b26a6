//! Tests of the protocol crate as its users see it: one binary.

#![allow(
    clippy::unwrap_used,
    clippy::print_stdout,
    clippy::too_many_lines,
    reason = "a test panics, prints its seed, and tells one story"
)]

mod hostile;
mod messages;
mod oracle;
mod sources;

/// Seed of everything random here; `STRANDLINE_TEST_SEED` replaces it.
fn seed() -> u64 {
    let seed = strandline_seeds::first_seed();
    println!("STRANDLINE_TEST_SEED={seed}");
    seed
}
