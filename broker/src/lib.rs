//! Strandline's broker: everything that faces a client, and the composition of a node.

// Proving that a future is `Send` descends into the deeply nested ones of the AWS libraries.
#![recursion_limit = "256"]
#![allow(missing_docs, reason = "the library of one binary, not of others")]
#![cfg_attr(
    test,
    allow(
        clippy::unwrap_used,
        clippy::too_many_lines,
        clippy::type_complexity,
        reason = "a test panics, and tells one story"
    )
)]

// The fixture of tests/ names this crate as tests do.
#[cfg(test)]
extern crate self as strandline_broker;

pub mod admin;
pub mod api;
pub mod diagnostics;
pub mod node;
pub mod server;
