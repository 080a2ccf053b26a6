//! The product's own nodes in one process, in virtual time and from one seed.
//! `docs/design/simulation.md` says how to run it.
//!
//! `simulator` has the processes, the network and the faults, and knows nothing of what runs on
//! them. `metadata_group` runs the metadata group there.

// Elsewhere the standard library takes its random numbers from other functions.
#![cfg(target_os = "linux")]
#![allow(missing_docs, reason = "tests")]
#![expect(clippy::unwrap_used, reason = "a failed step fails its test")]

mod metadata_group;
mod simulator;

/// Runs one history in this process. The other tests start it, and a failure prints its command.
#[test]
#[ignore = "it needs a process of its own, and STRANDLINE_SEED"]
fn one_history() {
    simulator::seeds::run_chosen(metadata_group::HISTORIES);
}
